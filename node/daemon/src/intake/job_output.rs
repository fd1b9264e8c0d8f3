//! Keeps the output of `hearten job run` on this host. It may have anything that the job's user can read.

use super::job_spool::digest;
use node_api::views::jobs::JobView;
use node_disk::durable_file::{create_private_dir, read_if_present, write_durably};
use protocol::types::{job::Signal, time::Timestamp};
use serde::{Deserialize, Serialize};
use std::{
    io,
    path::{Path, PathBuf},
};

const FOLDER: &str = "job-output";
const LATEST: &str = "latest";
const FAILED: &str = "failed";

/// The accounts of people. The system has those below, and `nobody`.
const PEOPLE_FROM: u32 = 1000;
const NOBODY: u32 = 65_534;

#[derive(Serialize, Deserialize)]
struct KeptOutput {
    /// The time of its report in the log.
    at: Timestamp,
    text: String,
}

/// The error of a person's own job is not the business of the operators.
pub(crate) fn may_quote(user: u32, agent: u32) -> bool {
    user < PEOPLE_FROM || user == NOBODY || user == agent
}

fn path(data: &Path, job: &str, kind: &str) -> PathBuf {
    data.join(FOLDER).join(format!("{}.{kind}", digest(job.as_bytes())))
}

pub(crate) fn keep(
    data: &Path,
    job: &str,
    signal: Signal,
    at: Timestamp,
    text: String,
) -> io::Result<()> {
    create_private_dir(&data.join(FOLDER))?;
    let bytes = serde_json::to_vec(&KeptOutput { at, text })?;
    if matches!(signal, Signal::Fail(_)) {
        write_durably(&path(data, job, FAILED), &bytes, 0o600)?;
    }
    write_durably(&path(data, job, LATEST), &bytes, 0o600)
}

/// Puts in the texts that this host has, unless a later report has come in another way.
pub fn add_to(view: &mut JobView, data: &Path) -> io::Result<()> {
    for (kind, events, text) in [
        (LATEST, &["success", "fail"][..], &mut view.body),
        (FAILED, &["fail"], &mut view.failed_with),
    ] {
        let Some(bytes) = read_if_present(&path(data, &view.row.name, kind))? else { continue };
        let kept: KeptOutput = serde_json::from_slice(&bytes)?;
        let latest = view.recent.iter().rfind(|it| events.contains(&it.event.as_str()));
        if !text.is_empty() && latest.is_none_or(|it| it.at <= kept.at) {
            *text = kept.text;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn job_of_a_person_is_never_quoted_unless_the_agent_is_theirs() {
        assert_eq!(
            [0, 33, 1000, NOBODY, 70_000].map(|user| may_quote(user, 0)),
            [true, true, false, true, false]
        );
        assert!(may_quote(1000, 1000));
    }
}
