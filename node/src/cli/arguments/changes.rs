//! The options of `hearten changes`, `hearten undo` and `hearten try`.

use super::{Since, common::Shown, values::parse_since};
use clap::Args;
use std::ffi::OsString;

#[derive(Debug, Args)]
pub(crate) struct ChangesOptions {
    /// Only changes since this time (RFC 3339), or within this duration (2h).
    #[arg(long, value_name = "TIME|DURATION", value_parser = parse_since, default_value = "7d")]
    pub(crate) since: Since,
    /// Also print the changed lines.
    #[arg(long)]
    pub(crate) diff: bool,
    #[command(flatten)]
    pub(crate) shown: Shown,
}

#[derive(Debug, Args)]
pub(crate) struct UndoOptions {
    /// A service, a file or a folder. A path begins with `/` or `./`.
    #[arg(value_name = "SERVICE|PATH", required = true)]
    pub(crate) targets: Vec<String>,
    /// Go back to this time (RFC 3339), or by this duration (2h). By default, only the latest change goes back.
    #[arg(long, value_name = "TIME|DURATION", value_parser = parse_since)]
    pub(crate) to: Option<Since>,
    /// Also restore files that may have got another password, key or list of users.
    #[arg(long)]
    pub(crate) passwords: bool,
    /// Only show the difference.
    #[arg(long, conflicts_with = "yes")]
    pub(crate) show: bool,
    /// Don't ask.
    #[arg(long)]
    pub(crate) yes: bool,
    #[command(flatten)]
    pub(crate) shown: Shown,
}

#[derive(Debug, Args)]
pub(crate) struct TryOptions {
    /// Go back to the earlier code even if the new one may have migrated a database.
    #[arg(long)]
    pub(crate) accept_migration: bool,
    /// The command that makes the change, with its arguments. It gets the input and the output.
    #[arg(value_name = "COMMAND", required = true, last = true)]
    pub(crate) command: Vec<OsString>,
}
