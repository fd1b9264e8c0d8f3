//! Records in the data directory that this host is no longer a member of its mesh.
//!
//! The log entry about it may not arrive, because the other hosts stop answering a host that has
//! left. With this marker, the agent does not start again, and can explain why.

use crate::SetupError;
use node_disk::durable_file;
use protocol::types::time::Timestamp;
use std::{fmt, path::Path};

/// The file's name in the data directory. The systemd unit does not start the agent if it exists.
pub(crate) const FILE: &str = "farewell";

/// Why the host is no longer a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DepartureMarker {
    /// An operator ran `hearten leave` on it.
    Left,
    /// An operator removed it with `hearten host remove`, at this time if it is known.
    Removed(Option<Timestamp>),
    /// Its data directory was copied, and another agent has the same key.
    Copied,
}

impl DepartureMarker {
    /// Writes the marker to the data directory.
    pub fn keep(self, data: &Path) -> Result<(), SetupError> {
        let path = data.join(FILE);
        let text = match self {
            Self::Left => "left\n".to_owned(),
            Self::Removed(None) => "removed\n".to_owned(),
            Self::Copied => "copied confirmed\n".to_owned(),
            Self::Removed(Some(at)) => format!("removed {at}\n"),
        };
        durable_file::write_durably(&path, text.as_bytes(), durable_file::PRIVATE)
            .map_err(SetupError::file(&path))
    }

    /// Reads the marker. Returns `None` if there is none.
    pub fn of(data: &Path) -> Result<Option<Self>, SetupError> {
        let path = data.join(FILE);
        let bytes = durable_file::read_if_present(&path).map_err(SetupError::file(&path))?;
        let Some(bytes) = bytes else { return Ok(None) };
        let text = String::from_utf8_lossy(&bytes);
        let mut words = text.split_whitespace();
        Ok(match words.next() {
            Some("left") => Some(Self::Left),
            Some("copied") => Some(Self::Copied),
            Some("removed") => {
                Some(Self::Removed(words.next().and_then(|at| Timestamp::from_rfc3339(at).ok())))
            }
            Some(_) | None => None,
        })
    }
}

impl fmt::Display for DepartureMarker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Left => f.write_str("has left its mesh for good"),
            Self::Removed(None) => f.write_str("was removed from its mesh by an operator"),
            Self::Copied => {
                f.write_str("has given way to another agent that uses a copy of this directory")
            }
            Self::Removed(Some(at)) => {
                write!(f, "was removed from its mesh by an operator at {at}")
            }
        }
    }
}

/// Fails if the host in this directory has left its mesh or was removed from it.
///
/// # Errors
/// [`SetupError::Gone`] or a file error.
pub fn is_none(data: &Path) -> Result<(), SetupError> {
    match DepartureMarker::of(data)? {
        Some(how) => Err(SetupError::Gone { path: data.to_owned(), how }),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::data_dir;

    #[test]
    fn departure_error_explains_the_reason_and_how_to_rejoin() {
        let folder = tempfile::tempdir().unwrap();
        assert!(is_none(folder.path()).is_ok());
        let at = Timestamp::from_millis(1_795_226_400_000);
        for (how, reported) in [
            (DepartureMarker::Left, "has left".to_owned()),
            (DepartureMarker::Removed(None), "was removed".to_owned()),
            (DepartureMarker::Copied, "uses a copy".to_owned()),
            (DepartureMarker::Removed(Some(at)), format!("by an operator at {at}")),
        ] {
            how.keep(folder.path()).unwrap();
            assert_eq!(DepartureMarker::of(folder.path()).unwrap(), Some(how));
            let message = is_none(folder.path()).unwrap_err().to_string();
            assert!(
                message.contains(&reported) && message.contains("delete the data directory"),
                "{message}"
            );
        }
    }

    #[test]
    fn systemd_does_not_start_the_agent_of_a_departed_host() {
        let unit = include_str!("../../packaging/hearten.service");
        let script = unit.lines().find_map(|it| it.strip_prefix("ExecCondition=")).unwrap();
        let folder = tempfile::tempdir().unwrap();
        let script = script.replace(data_dir::DEFAULT, folder.path().to_str().unwrap());
        let starts =
            || std::process::Command::new("sh").args(["-c", &script]).status().unwrap().success();
        assert!(starts());
        for how in [DepartureMarker::Left, DepartureMarker::Removed(None), DepartureMarker::Copied]
        {
            how.keep(folder.path()).unwrap();
            assert!(!starts(), "{how}");
        }
        std::fs::write(folder.path().join(FILE), "copied\n").unwrap();
        assert!(starts(), "0.4.0 may have been wrong");
    }
}
