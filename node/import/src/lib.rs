//! Translates the configuration of other programs into documents.
//!
//! Nothing is dropped silently: each line is translated exactly, or has a [`Note`]. All documents
//! that come out are valid, because `output` reads each one as the mesh would.

mod cron;
mod cron_script;
mod crontab_edit;
mod files;
mod monit;
mod nrpe;
mod output;
#[cfg(test)]
mod tests;

pub use cron::{CronOptions, cron};
pub use monit::monit;
pub use nrpe::nrpe;
pub use output::{Import, Note, NoteKind};

/// Items for Hearten's own crates.
#[doc(hidden)]
pub mod internal {
    pub use crate::crontab_edit::{CrontabEdit, unwatched_crontab, watched_crontab};
}
