//! Finds the files with settings that an error names.

use super::configuration::changed_at;
use crate::managers::systemd::journal_stream::Line;
use protocol::types::time::Timestamp;
use protocol_watch::Complaint;
use std::{path::Path, time::UNIX_EPOCH};

const SETTINGS: [&str; 2] = ["/etc", "/usr/local/etc"];

/// This call blocks.
pub(super) fn complaints_in(error: &Line) -> impl Iterator<Item = Complaint> {
    let words = error.text.split(|c: char| !c.is_alphanumeric() && !"/._-@+".contains(c));
    let paths = words.filter(|word| !word.contains("..")).map(|word| word.trim_end_matches('.'));
    paths.filter_map(|path| {
        Some(Complaint { edited: edited_at(path)?, path: path.to_owned(), at: error.at })
    })
}

/// For a missing file, it is the time of its folder. `None` outside of the settings.
pub(super) fn edited_at(path: &str) -> Option<Timestamp> {
    let is_setting =
        |it: &&Path| SETTINGS.iter().any(|top| it.starts_with(top) && *it != Path::new(top));
    let file =
        Path::new(path).ancestors().take(2).filter(is_setting).find_map(|it| it.metadata().ok())?;
    Some(Timestamp::default().plus(changed_at(&file).duration_since(UNIX_EPOCH).ok()?))
}
