//! The options of `hearten approve`.

use super::{
    common::{KeyOption, Shown},
    values::{parse_incident, parse_some_time},
};
use clap::Args;
use protocol::types::id::IncidentId;
use std::time::Duration;

#[derive(Debug, Args)]
pub(crate) struct ApproveOptions {
    #[command(flatten)]
    pub(crate) approval: ApprovalOptions,
    #[command(flatten, next_display_order = 1)]
    pub(crate) standing: StandingApprovalOptions,
    #[command(flatten)]
    pub(crate) shown: Shown,
}

/// The answer to the question of one incident.
#[derive(Debug, Args)]
pub(crate) struct ApprovalOptions {
    #[arg(value_parser = parse_incident, required_unless_present_any = ["service", "list", "cleanup", "leaks"])]
    pub(crate) id: Option<IncidentId>,
    /// Approve only if the waiting step has this name.
    #[arg(long, value_name = "NAME")]
    pub(crate) step: Option<String>,
    /// The reason, which is signed and stored in the audit log.
    #[arg(long)]
    pub(crate) reason: Option<String>,
    #[command(flatten)]
    pub(crate) key: KeyOption,
    /// The change to undo, as the message or `hearten incident explain` names it.
    #[arg(long, value_name = "DIGEST", display_order = 0)]
    pub(crate) change: Option<String>,
}

impl ApprovalOptions {
    /// Panics with the options that take the place of an incident.
    pub(crate) const fn incident(&self) -> IncidentId {
        self.id.expect("clap requires an incident")
    }
}

#[derive(Debug, Default, Args)]
pub(crate) struct StandingApprovalOptions {
    /// Also approve this restart, undo or cleanup for good. That changes the document of the host.
    #[arg(long, help_heading = STANDING_APPROVALS)]
    pub(crate) always: bool,
    /// In place of an incident: the service to approve a repair for in advance, or to withdraw.
    #[arg(long, value_name = "NAME", conflicts_with_all = ["id", "change", "step"], help_heading = STANDING_APPROVALS)]
    pub(crate) service: Option<String>,
    /// In place of an incident: the removal of logs and unused images from a full disk, on all hosts.
    #[arg(long, conflicts_with_all = ["id", "change", "step", "service", "list"], help_heading = STANDING_APPROVALS)]
    pub(crate) cleanup: bool,
    /// In place of an incident: the restart of a service that is about to take all memory, on all hosts.
    #[arg(long, conflicts_with_all = ["id", "change", "step", "service", "list"], help_heading = STANDING_APPROVALS)]
    pub(crate) leaks: bool,
    /// Its repair. Default: a restart, or all for --withdraw.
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
    /// End the standing approvals of --service, --cleanup or --leaks.
    #[arg(long, conflicts_with_all = ["always", "id", "list"], help_heading = STANDING_APPROVALS)]
    pub(crate) withdraw: bool,
    /// Change nothing until another author approves it with `hearten review`.
    #[arg(long, help_heading = STANDING_APPROVALS)]
    pub(crate) propose: bool,
    /// List the standing approvals.
    #[arg(long, conflicts_with_all = ["id", "service", "always"], help_heading = STANDING_APPROVALS)]
    pub(crate) list: bool,
}

const STANDING_APPROVALS: &str = "Standing approvals";
