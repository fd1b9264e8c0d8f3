//! The files of a supervised attempt, in the folder `steps` of the data directory.
//!
//! `INCIDENT.ATTEMPT.RUN.log` is the standard error of the supervisor and its watchdog. The agent
//! locks it before they inherit it, so the lock lasts as long as the command can run. If the file is
//! deleted, the supervisor ends the command.
//!
//! `INCIDENT.ATTEMPT.RUN.json` is the report. A newer version of the agent may have to read it.
//! `INCIDENT.ATTEMPT.RUN.out` has the output so far, while the command runs.

use super::secret_files;
use node_disk::durable_file::{PRIVATE, write_durably};
use protocol::{record::attempt_report::AttemptReport, types::id::IncidentId};
use serde::{Deserialize, Serialize};
use std::{
    fs::{self, DirBuilder, File, TryLockError},
    io,
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
    time::Duration,
};

/// Why an attempt has no report.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ReportError {
    #[error("the outcome of the step is unknown, because {reason}\n{log}")]
    OutcomeUnknown { reason: String, log: String },
}

pub(super) const FOLDER: &str = "steps";

/// How often the agent and the supervisor look at the files.
pub(super) const POLL_EVERY: Duration = Duration::from_millis(100);

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct AttemptFiles {
    folder: PathBuf,
    pub incident: IncidentId,
    pub attempt: u32,
    /// The value of `HEARTEN_RUN`.
    pub(super) run: String,
}

pub(super) fn new_run() -> String {
    format!("{:032x}", rand::random::<u128>())
}

impl AttemptFiles {
    pub fn new(data: &Path, incident: IncidentId, attempt: u32) -> Self {
        Self { folder: data.join(FOLDER), incident, attempt, run: new_run() }
    }

    /// Finds the attempts in a data directory. Creates the folder, because a full disk may not allow
    /// this later.
    pub fn list(data: &Path) -> io::Result<Vec<Self>> {
        let folder = data.join(FOLDER);
        DirBuilder::new().recursive(true).mode(0o700).create(&folder)?;
        let parse = |name: &str| {
            let [incident, attempt, run, "log"] = name.split('.').collect::<Vec<_>>()[..] else {
                return None;
            };
            let (incident, attempt) = (IncidentId::parse(incident).ok()?, attempt.parse().ok()?);
            Some(Self { folder: folder.clone(), incident, attempt, run: run.to_owned() })
        };
        let entries = fs::read_dir(&folder)?.collect::<io::Result<Vec<_>>>()?;
        Ok(entries.iter().filter_map(|entry| parse(entry.file_name().to_str()?)).collect())
    }

    fn path(&self, extension: &str) -> PathBuf {
        let Self { folder, incident, attempt, run } = self;
        folder.join(format!("{incident}.{attempt}.{run}.{extension}"))
    }

    pub(super) fn log(&self) -> PathBuf {
        self.path("log")
    }

    pub(super) fn save(&self, report: &[u8]) -> io::Result<()> {
        write_durably(&self.path("json"), report, PRIVATE)
    }

    /// A crash may lose it, because the report has the output too.
    pub(super) fn save_output(&self, text: &str) -> io::Result<()> {
        let mut file = tempfile::NamedTempFile::new_in(&self.folder)?;
        io::Write::write_all(&mut file, text.as_bytes())?;
        file.persist(self.path("out")).map(drop).map_err(|error| error.error)
    }

    /// What the command has printed so far, without secrets.
    pub fn output(&self) -> io::Result<String> {
        let bytes = node_disk::durable_file::read_if_present(&self.path("out"))?;
        Ok(protocol::text::decode_lossy(&bytes.unwrap_or_default()))
    }

    /// Whether the command may still run, or its report is not saved yet.
    pub fn is_locked(&self) -> bool {
        match File::open(self.log()) {
            Ok(log) => matches!(log.try_lock(), Err(TryLockError::WouldBlock)),
            Err(error) => error.kind() != io::ErrorKind::NotFound,
        }
    }

    /// Waits until the command has ended, and reads the report. An error says why there is none.
    pub async fn wait_for_report(&self) -> Result<AttemptReport, ReportError> {
        while self.is_locked() {
            tokio::time::sleep(POLL_EVERY).await;
        }
        // A supervisor that was killed has not done this.
        secret_files::remove(&self.run);
        let why = match fs::read(self.path("json")).map(|json| serde_json::from_slice(&json)) {
            Ok(Ok(report)) => return Ok(report),
            Ok(Err(error)) => format!("its report is damaged: {error}"),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                "its supervisor or its host stopped while it was running".to_owned()
            }
            Err(error) => format!("its report cannot be read: {error}"),
        };
        let log = fs::read_to_string(self.log()).unwrap_or_default();
        Err(ReportError::OutcomeUnknown { reason: why, log })
    }

    /// Deletes the files. This ends the command if it still runs.
    pub fn remove(&self) -> io::Result<()> {
        for extension in ["json", "out"] {
            match fs::remove_file(self.path(extension)) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                Ok(()) | Err(_) => {}
            }
        }
        fs::remove_file(self.log())
    }
}
