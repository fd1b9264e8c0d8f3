//! The options of `hearten status` and `hearten doctor`.

use super::{
    common::{KeyOption, Shown},
    values::{parse_period, parse_some_time},
};
use clap::Args;
use protocol::history::Period;
use std::{path::PathBuf, time::Duration};

#[derive(Debug, Default, Args)]
pub(crate) struct StatusOptions {
    /// Answer like a monitoring plugin: one line, and exit code 0 (ok), 1 (warning), 2 (critical)
    /// or 3 (unknown).
    #[arg(long)]
    pub(crate) check: bool,
    #[command(flatten)]
    pub(crate) shown: Shown,
    /// Show one service or site: its version, risks, dependencies and history. For a host, show who has its disks and its memory.
    #[arg(conflicts_with_all = ["check", "wait"])]
    pub(crate) service: Option<String>,
    #[command(flatten, next_display_order = 0)]
    pub(crate) page: ServicePageOptions,
    #[command(flatten)]
    pub(crate) deploy: DeployOptions,
}

#[derive(Debug, Default, Args)]
pub(crate) struct ServicePageOptions {
    /// Its host. Default: the one on which it does worst, or this one.
    #[arg(long, requires = "service")]
    pub(crate) host: Option<String>,
    /// Its history: hour, day, week or month. Default: day.
    #[arg(long, value_parser = parse_period, requires = "service")]
    pub(crate) period: Option<Period>,
    /// Also show the last lines of its log. Unless you are root on its host, this needs an operator's key.
    #[arg(long, requires = "service")]
    pub(crate) log: bool,
    #[command(flatten)]
    pub(crate) key: KeyOption,
}

#[derive(Debug, Default, Args)]
pub(crate) struct DeployOptions {
    /// For a deploy: wait until all services of this host have served for this long, such as 30s. Otherwise, print the
    /// cause, and exit with 7.
    #[arg(long, value_name = "DURATION", value_parser = parse_some_time, conflicts_with = "check")]
    pub(crate) wait: Option<Duration>,
    /// How long the services may take to start.
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = parse_some_time, requires = "wait")]
    pub(crate) timeout: Duration,
    /// A service or a check that need not serve. Can be repeated.
    #[arg(long, value_name = "NAME", requires = "wait")]
    pub(crate) except: Vec<String>,
}

#[derive(Debug, Args)]
pub(crate) struct DoctorOptions {
    /// Also write diagnostics without secrets to this file, or to hearten-doctor.json.
    #[arg(long, value_name = "FILE", num_args = 0..=1, default_missing_value = "hearten-doctor.json")]
    pub(crate) bundle: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) shown: Shown,
    /// Only ask whether the services of this host would come back after a reboot. If not, exit with 7.
    #[arg(long, conflicts_with = "bundle", display_order = 0)]
    pub(crate) before_reboot: bool,
}
