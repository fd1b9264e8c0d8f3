//! Options that a command has got after its release.
//!
//! Programs can build the released types of options field by field, so these get no new fields.

use super::{
    common::{KeyOption, Shown},
    values::{parse_one_label, parse_period, parse_some_time},
};
use clap::{Arg, ArgMatches, Args, FromArgMatches};
use protocol::history::Period;
use std::{path::PathBuf, time::Duration};

#[derive(Debug, Clone, Default, Args)]
pub(crate) struct LaterApplyOptions {
    /// Like --dry-run, but exit with 9 if anything would change.
    #[arg(long, conflicts_with_all = ["propose", "canary"])]
    pub(crate) check: bool,
    /// Replay the incidents of this time, such as 30d, with the present and the new documents. It applies nothing,
    /// but works with --propose.
    #[arg(long, value_name = "DURATION", value_parser = parse_some_time, conflicts_with_all = ["check", "canary"])]
    pub(crate) rehearse: Option<Duration>,
    /// Let --prune remove everything if the files contain no document.
    #[arg(long, requires = "prune")]
    pub(crate) allow_empty: bool,
}

#[derive(Debug, Clone, Default, Args)]
pub(crate) struct LaterReviewOptions {
    /// Replay the incidents of this time with proposed documents.
    #[arg(long, value_name = "DURATION", default_value = "30d", value_parser = parse_some_time)]
    pub(crate) rehearse: Duration,
}

#[derive(Debug, Clone, Default, Args)]
pub(crate) struct LaterApproveOptions {
    /// The change to undo, as the message or `hearten incident explain` names it.
    #[arg(long, value_name = "DIGEST")]
    pub(crate) change: Option<String>,
    /// Also approve this restart or undo for good. That changes the document of the host.
    #[arg(long, help_heading = STANDING_APPROVALS)]
    pub(crate) always: bool,
    /// In place of an incident: the service to approve a repair for in advance, or to withdraw.
    #[arg(long, value_name = "NAME", conflicts_with_all = ["id", "change", "step"], help_heading = STANDING_APPROVALS)]
    pub(crate) service: Option<String>,
    /// Its repair. Default: a restart, or both for --withdraw.
    #[arg(long, value_parser = ["restart", "undo"], requires = "service", help_heading = STANDING_APPROVALS)]
    pub(crate) repair: Option<String>,
    /// Its host. Default: this one.
    #[arg(long, requires = "service", help_heading = STANDING_APPROVALS)]
    pub(crate) host: Option<String>,
    /// How often it may be used in a day. Default: 10.
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..=100), requires = "always", help_heading = STANDING_APPROVALS)]
    pub(crate) times: Option<u32>,
    /// Still ask, and only go ahead if no one has answered for this long, such as 10m.
    #[arg(long, value_name = "DURATION", value_parser = parse_some_time, requires = "always", help_heading = STANDING_APPROVALS)]
    pub(crate) if_unanswered: Option<Duration>,
    /// End the standing approvals of --service.
    #[arg(long, requires = "service", conflicts_with = "always", help_heading = STANDING_APPROVALS)]
    pub(crate) withdraw: bool,
    /// Change nothing until another author approves it with `hearten review`.
    #[arg(long, help_heading = STANDING_APPROVALS)]
    pub(crate) propose: bool,
    /// List the standing approvals.
    #[arg(long, conflicts_with_all = ["id", "service", "always"], help_heading = STANDING_APPROVALS)]
    pub(crate) list: bool,
    #[command(flatten)]
    pub(crate) shown: Shown,
}

const STANDING_APPROVALS: &str = "Standing approvals";

#[derive(Debug, Clone, Default, Args)]
pub(crate) struct LaterStatusOptions {
    /// Show one service or site: its version, risks, dependencies and history.
    #[arg(conflicts_with_all = ["check", "wait"])]
    pub(crate) service: Option<String>,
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

#[derive(Debug, Clone, Default, Args)]
pub(crate) struct LaterInviteOptions {
    /// Let this host and the voters serve invited browsers over HTTPS on port 4329, and link notifications to them. With
    /// --url, only this host does.
    #[arg(long)]
    pub(crate) phone: bool,
}

#[derive(Debug, Clone, Default, Args)]
pub(crate) struct LaterDoctorOptions {
    /// Only ask whether the services of this host would come back after a reboot. If not, exit with 7.
    #[arg(long, conflicts_with = "bundle")]
    pub(crate) before_reboot: bool,
}

#[derive(Debug, Clone, Default, Args)]
pub(crate) struct LaterStatsOptions {
    /// Print the weekly letter, for the last seven days.
    #[arg(long, conflicts_with_all = ["by", "days"])]
    pub(crate) letter: bool,
}

/// Chooses several hosts.
#[derive(Debug, Clone, Default, Args)]
pub(crate) struct ManyHosts {
    /// All hosts with this label. Can be repeated.
    #[arg(long = "where", value_name = "KEY=VALUE", value_parser = parse_one_label, conflicts_with = "host")]
    pub(crate) labels: Vec<(String, String)>,
    /// All hosts to which it applies.
    #[arg(long, conflicts_with_all = ["host", "labels"])]
    pub(crate) all: bool,
}

impl ManyHosts {
    pub(crate) const fn is_given(&self) -> bool {
        self.all || !self.labels.is_empty()
    }
}

#[derive(Debug, Clone, Default, Args)]
pub(crate) struct OtherHost {
    /// Another host than this one, by name or id. This needs the key of an approver.
    #[arg(long)]
    pub(crate) host: Option<String>,
    #[command(flatten)]
    pub(crate) key: KeyOption,
}

#[derive(Debug, Clone, Default, Args)]
pub(crate) struct LaterPauseOptions {
    /// Also hold the messages about the services of this host. Afterward, you hear what is still broken.
    #[arg(long, conflicts_with_all = ["host", "apt"])]
    pub(crate) quiet: bool,
    #[command(flatten)]
    _other: OtherHost,
}

#[derive(Debug, Clone, Default, Args)]
pub(crate) struct LaterUnpauseOptions {
    /// Also end the pauses that other scripts and people have started on this host.
    #[arg(long, conflicts_with = "host")]
    pub(crate) all: bool,
    #[command(flatten)]
    _other: OtherHost,
}

#[derive(Debug, Clone, Default, Args)]
pub(crate) struct LaterCheckOptions {
    #[command(flatten)]
    pub(crate) one: OtherHost,
    #[command(flatten)]
    pub(crate) many: ManyHosts,
}

#[derive(Debug, Clone, Default, Args)]
pub(crate) struct LaterRunOptions {
    #[command(flatten)]
    pub(crate) hosts: ManyHosts,
    /// How many hosts are changed at the same time. At most one of them is a voter.
    #[arg(long, value_name = "NUMBER", default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..), conflicts_with = "host")]
    pub(crate) at_once: u16,
    /// How long the checks of a host may take to pass again.
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = parse_some_time, conflicts_with = "host")]
    pub(crate) recover_within: Duration,
    /// How long the runbook may take on one host, including the time on hold.
    #[arg(long, value_name = "DURATION", default_value = "1h", value_parser = parse_some_time, conflicts_with = "host")]
    pub(crate) timeout: Duration,
}

#[derive(Debug, Clone, Default, Args)]
pub(crate) struct LaterUpOptions {
    /// Install the agent as a service of systemd, start it, and return.
    #[arg(long)]
    pub(crate) service: bool,
}

/// For `#[command(args = ...)]`.
pub(super) fn declared<T: Args>() -> Vec<Arg> {
    T::augment_args(clap::Command::new("later")).get_arguments().cloned().collect()
}

/// The arguments of the innermost command.
#[derive(Debug, Clone, Default)]
pub(crate) struct Later(Option<ArgMatches>);

impl Later {
    pub(crate) fn of(matches: &ArgMatches) -> Self {
        matches
            .subcommand()
            .map_or_else(|| Self(Some(matches.clone())), |(_, inner)| Self::of(inner))
    }

    /// The command must have declared these options.
    pub(crate) fn options<T: FromArgMatches + Default>(&self) -> T {
        self.0.as_ref().map_or_else(T::default, |matches| {
            T::from_arg_matches(matches).unwrap_or_else(|error| error.exit())
        })
    }

    /// The value of `--key`, or of its variable if the command has no such option.
    pub(crate) fn key(&self) -> Option<PathBuf> {
        let given = self
            .0
            .as_ref()
            .and_then(|matches| matches.try_get_one::<PathBuf>("key").ok()?.cloned());
        given.or_else(|| {
            std::env::var_os("HEARTEN_OPERATOR_KEY")
                .filter(|path| !path.is_empty())
                .map(PathBuf::from)
        })
    }
}
