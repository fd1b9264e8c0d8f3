//! Translates the configuration of other programs into documents.
//!
//! Nothing is dropped silently: each line is translated exactly, or has a [`Note`]. All documents
//! that come out are valid, because `output` reads each one as the mesh would.

mod cron;
mod cron_line;
mod cron_managers;
mod cron_quoted;
mod cron_script;
mod crontab_edit;
mod files;
mod monit;
mod nrpe;
mod output;
mod passwords;
mod shell;
#[cfg(test)]
mod tests;

pub use cron::{CronOptions, cron, without_crontab_lines};
pub use cron_line::{runs_twice, without_hook};
pub use cron_script::{discarded_errors, end_of_guards, job_programs};
pub use crontab_edit::{CrontabEdit, WatchedJob, unwatched_crontab, watched_crontab};
pub use monit::monit;
pub use nrpe::nrpe;
pub use output::{Import, Note, NoteKind};
pub use shell::command_words;
