//! Commands that came after a release. Its enums of commands can't get variants.

use super::{ChangeOptions, Cli};
use clap::{ArgMatches, Args, Command, CommandFactory, FromArgMatches};
use std::path::PathBuf;

/// Watch a service or a site.
///
/// A service is watched on every host that runs it, now or later. Several hosts ask a site.
#[derive(Debug, Args)]
pub(crate) struct WatchOptions {
    /// A unit of systemd, `container:NAME`, or the address of a site.
    #[arg(value_name = "UNIT|CONTAINER|URL")]
    pub(crate) subject: String,
    /// The address at which the service shows its health, such as `http://127.0.0.1:8000/health`.
    #[arg(value_name = "URL")]
    pub(crate) health: Option<String>,
    #[command(flatten)]
    pub(crate) change: ChangeOptions,
}

/// Write the active documents into a directory, for Git.
#[derive(Debug, Args)]
pub(crate) struct ExportOptions {
    /// It is created if necessary, and must not contain *.toml files.
    #[arg(value_name = "DIR")]
    pub(crate) folder: PathBuf,
}

#[derive(Debug)]
pub(crate) enum LaterCommand {
    Watch(WatchOptions),
    Export(ExportOptions),
}

/// All commands.
pub(crate) fn root() -> Command {
    let watch = WatchOptions::augment_args(Command::new("watch"));
    let export = ExportOptions::augment_args(Command::new("export"));
    Cli::command().subcommand(watch).mut_subcommand("document", |all| all.subcommand(export))
}

impl LaterCommand {
    /// `None` for a released command.
    pub(crate) fn of(matches: &ArgMatches) -> Option<Self> {
        let (name, own) = matches.subcommand()?;
        let read = match (name, own.subcommand()) {
            ("watch", _) => WatchOptions::from_arg_matches(own).map(Self::Watch),
            ("document", Some(("export", own))) => {
                ExportOptions::from_arg_matches(own).map(Self::Export)
            }
            _ => return None,
        };
        Some(read.unwrap_or_else(|error| error.exit()))
    }
}
