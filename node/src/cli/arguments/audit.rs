//! The options of `hearten audit`.

use super::{
    Since,
    common::Shown,
    values::{parse_incident, parse_since},
};
use clap::{Args, Subcommand};
use node_api::audit::LIMIT_MAX;
use protocol::types::id::IncidentId;

#[derive(Debug, Args)]
pub(crate) struct AuditOptions {
    #[command(subcommand)]
    pub(crate) command: Option<AuditCommand>,
    /// Only the actions that this person has signed.
    #[arg(long, value_name = "NAME")]
    pub(crate) operator: Option<String>,
    /// Only the actions about this incident.
    #[arg(long, value_name = "ID", value_parser = parse_incident)]
    pub(crate) incident: Option<IncidentId>,
    /// Only what this host has received or rejected.
    #[arg(long, value_name = "NAME")]
    pub(crate) host: Option<String>,
    /// Only entries since then, such as 2h or 2026-11-21T02:00:00Z.
    #[arg(long, value_name = "TIME", value_parser = parse_since)]
    pub(crate) since: Option<Since>,
    /// Only entries until then.
    #[arg(long, value_name = "TIME", value_parser = parse_since)]
    pub(crate) until: Option<Since>,
    /// How many of the newest actions and rejections to show, up to 1,000 each.
    #[arg(long, default_value_t = 50, value_parser = clap::value_parser!(u16).range(1..=i64::from(LIMIT_MAX)))]
    pub(crate) limit: u16,
    #[command(flatten)]
    pub(crate) shown: Shown,
}

#[derive(Debug, Subcommand)]
pub(crate) enum AuditCommand {
    /// Find changed, missing, reordered or forged entries in the audit log of this host.
    Verify(Shown),
    /// Set the audit log of this host aside, and copy the one that most voters sign.
    Repair(Shown),
}
