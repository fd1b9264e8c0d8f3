//! Arguments of the commands for incidents.

use super::{
    RunOptions, Since,
    values::{parse_incident, parse_since},
};
use crate::cli::arguments::common::{KeyOption, Shown};
use clap::{Args, Subcommand};
use protocol::{
    ledger::statistics::{DAYS_MAX, Grouping},
    types::id::{IncidentId, Name},
};
use std::path::PathBuf;

#[derive(Debug, Subcommand)]
pub(crate) enum IncidentCommand {
    /// List incidents, newest first.
    List(IncidentListOptions),
    /// Show one incident, with its attempts and their output.
    Show {
        #[arg(value_parser = parse_incident)]
        id: IncidentId,
        #[command(flatten)]
        output: Shown,
    },
    /// Explain what happened, and why nothing is happening now.
    Explain {
        #[arg(value_parser = parse_incident)]
        id: IncidentId,
        #[command(flatten)]
        output: Shown,
    },
    /// Print events and the output of steps as they come. Exits with 7 if a person has to take over.
    Follow {
        #[arg(value_parser = parse_incident)]
        id: IncidentId,
    },
    /// Print a `[[test]]` that plays the incident again.
    Test {
        #[arg(value_parser = parse_incident)]
        id: IncidentId,
    },
    /// Print the evidence that was collected before the repair.
    Evidence(EvidenceOptions),
    /// Search the evidence of all hosts for a regular expression.
    Search(SearchOptions),
    /// Acknowledge an incident, so that its notifications are not repeated.
    Ack {
        #[arg(value_parser = parse_incident)]
        id: IncidentId,
        #[command(flatten)]
        key: KeyOption,
    },
    /// Open an incident by hand. The same as `hearten runbook run`.
    Open(RunOptions),
    /// Close an incident. No further step starts, but a running one continues until its time limit.
    Close {
        #[arg(value_parser = parse_incident)]
        id: IncidentId,
        /// The reason, which is stored in the incident log.
        #[arg(long)]
        reason: String,
        #[command(flatten)]
        key: KeyOption,
    },
}

#[derive(Debug, Clone, Args)]
pub(crate) struct IncidentListOptions {
    /// Only incidents that are not over.
    #[arg(long)]
    pub(crate) open: bool,
    /// Only incidents of this host.
    #[arg(long)]
    pub(crate) host: Option<String>,
    /// Only incidents opened since this time (RFC 3339), or within this duration (2h).
    #[arg(long, value_name = "TIME|DURATION", value_parser = parse_since)]
    pub(crate) since: Option<Since>,
    #[command(flatten)]
    pub(crate) shown: Shown,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct EvidenceOptions {
    #[arg(value_parser = parse_incident)]
    pub(crate) id: IncidentId,
    /// Write it to this file instead.
    #[arg(long, value_name = "FILE")]
    pub(crate) output: Option<PathBuf>,
    /// Get the complete copy of the file that had this path on the affected host.
    #[arg(long, value_name = "PATH", requires = "output", conflicts_with = "json")]
    pub(crate) file: Option<String>,
    /// Print JSON, including the hash, the files and the hosts that store a copy.
    #[arg(long)]
    pub(crate) json: bool,
    #[command(flatten)]
    pub(crate) key: KeyOption,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct SearchOptions {
    /// A regular expression for one line. Start it with (?i) to ignore case.
    pub(crate) pattern: regex::bytes::Regex,
    /// Only incidents of this host.
    #[arg(long)]
    pub(crate) host: Option<String>,
    /// Only incidents opened since this time (RFC 3339), or within this duration (2h).
    #[arg(long, value_name = "TIME|DURATION", value_parser = parse_since, default_value = "30d")]
    pub(crate) since: Since,
    /// Also download and search the complete files, and not only their beginning and end.
    #[arg(long)]
    pub(crate) files: bool,
    /// The most lines to show of each text or file.
    #[arg(long, value_name = "NUMBER", default_value_t = 10)]
    pub(crate) limit: usize,
    #[command(flatten)]
    pub(crate) key: KeyOption,
    #[command(flatten)]
    pub(crate) shown: Shown,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct ExplainOptions {
    /// The check that did not lead to a repair.
    #[arg(long, value_parser = Name::parse_derived)]
    pub(crate) check: Name,
    /// The name or id of the host.
    #[arg(long)]
    pub(crate) host: String,
    #[command(flatten)]
    pub(crate) shown: Shown,
}

#[derive(Debug, Args)]
pub(crate) struct StatsOptions {
    /// runbook, step, check, plugin, host, zone, label, day, or problem for recurring problems.
    #[arg(long, default_value = "runbook", value_parser = node_api::views::grouping)]
    pub(crate) by: Grouping,
    /// The period, up to 30 days.
    #[arg(long, default_value_t = DAYS_MAX, value_parser = clap::value_parser!(u32).range(1..=i64::from(DAYS_MAX)))]
    pub(crate) days: u32,
    #[command(flatten)]
    pub(crate) shown: Shown,
    /// Print the weekly letter, for the last seven days.
    #[arg(long, conflicts_with_all = ["by", "days"], display_order = 0)]
    pub(crate) letter: bool,
}
