//! The options of `hearten pause` and `hearten unpause`.

use super::{common::OtherHost, values::parse_some_time};
use clap::Args;
use std::time::Duration;

pub(crate) const REASON_OF_ROOT: &str = "root works on this host";

#[derive(Debug, Args)]
pub(crate) struct PauseOptions {
    /// How long the pause lasts, at most 2h.
    #[arg(long = "for", value_name = "TIME", default_value = "10m", value_parser = parse_some_time)]
    pub(crate) lasts: Duration,
    /// The reason, which is shown in the status and in the audit log.
    #[arg(long, default_value = REASON_OF_ROOT)]
    pub(crate) reason: String,
    /// Changes the pause of apt, and leaves a manual one alone.
    #[arg(long, hide = true)]
    pub(crate) apt: bool,
    /// Also hold the messages about the services of this host. Afterward, you hear what is still broken.
    #[arg(long, conflicts_with_all = ["host", "apt"], display_order = 0)]
    pub(crate) quiet: bool,
    #[command(flatten, next_display_order = 1)]
    pub(crate) other: OtherHost,
}

#[derive(Debug, Args)]
pub(crate) struct UnpauseOptions {
    /// Also end the pauses that other scripts and people have started on this host.
    #[arg(long, conflicts_with = "host")]
    pub(crate) all: bool,
    #[command(flatten)]
    pub(crate) other: OtherHost,
}
