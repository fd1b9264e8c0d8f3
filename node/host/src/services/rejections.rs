//! Notices a service that keeps running although it has rejected a new configuration.

use super::configuration::changed_at;
use crate::{managers::systemd::journal_stream::Line, system::service_memory::uptime};
use protocol::service::Rejection;
use std::{
    path::{Path, PathBuf},
    time::{Duration, SystemTime},
};

const SETTINGS: [&str; 2] = ["/etc", "/usr/local/etc"];
const EDITED_WITHIN: Duration = Duration::from_secs(600);

#[derive(Debug)]
pub(super) struct Rejections {
    /// Earlier edits and reloads don't count. The service may always have complained about them.
    pub(super) watched_since: Duration,
    /// With the time of the edit.
    latest: Option<(Rejection, PathBuf, SystemTime)>,
}

impl Default for Rejections {
    fn default() -> Self {
        Self { watched_since: uptime(), latest: None }
    }
}

impl Rejections {
    /// Remembers an error that names a file which was edited before. This call blocks.
    pub(super) fn add(&mut self, error: &Line, started: Duration) {
        let date = |at: Duration| SystemTime::now() - uptime().saturating_sub(at);
        let recent =
            date(self.watched_since.max(error.at.saturating_sub(EDITED_WITHIN)))..date(error.at);
        let words = error.text.split(|c: char| !c.is_alphanumeric() && !"/._-@+".contains(c));
        let paths = words
            .filter(|word| !word.contains(".."))
            .map(|word| Path::new(word.trim_end_matches('.')));
        let found = paths
            .filter_map(|path| Some((path, edited_at(path)?)))
            .find(|(_, at)| recent.contains(at));
        let Some((path, edited)) = found.filter(|_| error.at >= started) else { return };
        match &mut self.latest {
            Some((known, _, at)) if *at == edited && known.first >= started => {
                known.last = error.at
            }
            other => *other = Some((Rejection::at(error.at), path.to_owned(), edited)),
        }
    }

    /// This call blocks.
    pub(super) fn forget_corrected(&mut self) {
        self.latest.take_if(|(_, path, edited)| edited_at(path) != Some(*edited));
    }

    pub(super) fn latest(&self) -> Option<(Rejection, &Path)> {
        self.latest.as_ref().map(|(rejection, path, _)| (*rejection, path.as_path()))
    }
}

/// For a missing file, it is the time of its folder. `None` outside of the settings.
fn edited_at(path: &Path) -> Option<SystemTime> {
    let is_setting =
        |it: &&Path| SETTINGS.iter().any(|top| it.starts_with(top) && *it != Path::new(top));
    path.ancestors()
        .take(2)
        .filter(is_setting)
        .find_map(|it| Some(changed_at(&it.metadata().ok()?)))
}
