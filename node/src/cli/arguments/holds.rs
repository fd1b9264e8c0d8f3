//! Arguments of `hearten hold`.

use super::{
    common::{KeyOption, Shown},
    values::parse_some_time,
};
use clap::Subcommand;
use std::time::Duration;

#[derive(Debug, Subcommand)]
pub(crate) enum HoldCommand {
    /// List the versions that similar hosts leave out.
    List {
        /// Only those that this host leaves out.
        #[arg(long)]
        here: bool,
        #[command(flatten)]
        shown: Shown,
    },
    /// Let all hosts install a held package again, and those that were held with it.
    Lift {
        /// Its name, as `hearten hold list` shows it.
        package: String,
        #[command(flatten)]
        key: KeyOption,
    },
    /// Put off the next try of a held package, and the daily question about it.
    Extend {
        /// Its name, as `hearten hold list` shows it.
        package: String,
        /// How much longer it is held.
        #[arg(long = "for", value_name = "DURATION", default_value = "3d", value_parser = parse_some_time)]
        lasts: Duration,
        #[command(flatten)]
        key: KeyOption,
    },
    /// apt and the units of automatic updates call this.
    #[command(hide = true)]
    Hook {
        /// Where they are.
        stage: HookStage,
    },
}

#[derive(Debug, Clone, Copy, clap::ValueEnum)]
pub(crate) enum HookStage {
    NewLists,
    AutomaticUpdate,
    Installation,
}
