//! Arguments of the commands for alerts, jobs, agentless hosts and streams.

use super::values::{parse_name, parse_one_label, parse_some_time};
use crate::cli::arguments::common::{KeyOption, Shown};
use clap::{Args, Subcommand};
use protocol::types::{alert::AlertId, id::Name};
use std::time::Duration;

#[derive(Debug, Subcommand)]
pub(crate) enum AlertCommand {
    /// List active alerts, and the checks that fail because of them.
    List(Shown),
    /// Raise an alert from this host, for checks that watch alerts.
    Raise(RaiseOptions),
    /// Clear an alert that was raised with the same name and labels.
    Clear(ClearOptions),
    /// End an alert whose sender no longer exists. If the sender repeats it, it is active again.
    End(EndAlertOptions),
}

/// What identifies an alert that a program on this host raises.
#[derive(Debug, Clone, Args)]
pub(crate) struct AlertArguments {
    /// The name of the alert, which becomes the label alertname.
    pub(crate) name: String,
    /// The affected host. Default: this host.
    #[arg(long)]
    pub(crate) host: Option<String>,
    /// The label severity, such as critical or warning.
    #[arg(long)]
    pub(crate) severity: Option<String>,
    /// Another label. Can be repeated.
    #[arg(long = "label", value_name = "KEY=VALUE", value_parser = parse_one_label)]
    pub(crate) labels: Vec<(String, String)>,
    #[command(flatten)]
    pub(crate) shown: Shown,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct RaiseOptions {
    #[command(flatten)]
    pub(crate) alert: AlertArguments,
    /// A short description for people.
    #[arg(long, default_value = "")]
    pub(crate) summary: String,
    /// How long the alert stays active if it isn't cleared. Default: the mesh's `alerts_expire_after`.
    #[arg(long = "for", value_name = "DURATION", value_parser = parse_some_time)]
    pub(crate) lasts: Option<Duration>,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct ClearOptions {
    #[command(flatten)]
    pub(crate) alert: AlertArguments,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct EndAlertOptions {
    /// The id shown by `hearten alert list`.
    #[arg(value_name = "ID", value_parser = AlertId::parse)]
    pub(crate) id: AlertId,
    /// The reason, which is stored in the log.
    #[arg(long, value_name = "TEXT")]
    pub(crate) reason: String,
    #[command(flatten)]
    pub(crate) key: KeyOption,
    #[command(flatten)]
    pub(crate) shown: Shown,
}

#[derive(Debug, Subcommand)]
pub(crate) enum AgentlessCommand {
    /// List agentless hosts and the operations that wait for them.
    List(Shown),
    /// Print a document for a new agentless host, and the application id for its surgeon. Changes
    /// nothing.
    New(NewAgentlessHostOptions),
}

#[derive(Debug, Clone, Args)]
pub(crate) struct NewAgentlessHostOptions {
    /// The name of the host.
    #[arg(value_name = "NAME", value_parser = parse_name)]
    pub(crate) name: Name,
    /// A label of the host. Can be repeated.
    #[arg(long, value_name = "KEY=VALUE", value_parser = parse_one_label)]
    pub(crate) label: Vec<(String, String)>,
    /// The IP address of the host.
    #[arg(long, value_name = "IP")]
    pub(crate) address: Option<std::net::IpAddr>,
    #[command(flatten)]
    pub(crate) shown: Shown,
}

#[derive(Debug, Subcommand)]
pub(crate) enum StreamCommand {
    /// List Kafka topics with their offsets, skipped messages and problems.
    List(Shown),
}

#[derive(Debug, Subcommand)]
pub(crate) enum JobCommand {
    /// List jobs, their deadlines, and the checks that watch them.
    List(Shown),
    /// Show one job, with its latest check-ins and the address that it calls.
    Show {
        name: String,
        #[command(flatten)]
        shown: Shown,
    },
    /// Stop expecting a job until it is resumed or checks in.
    Pause { name: String },
    /// Expect a job again.
    Resume { name: String },
    /// Run a command, and report its start, its exit code and its last output as a job.
    Run {
        name: String,
        /// It also runs if the agent doesn't answer. Its exit code becomes that of `hearten`.
        #[arg(last = true, required_unless_present = "cron")]
        command: Vec<std::ffi::OsString>,
        /// Print the shell code that wraps the rest of a cron job's line. `hearten watch --cron` writes such lines.
        #[arg(long, conflicts_with = "command")]
        cron: bool,
    },
}
