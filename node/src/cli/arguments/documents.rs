//! Arguments of the commands for documents, checks, runbooks, notifiers and maintenance.

use super::{
    later,
    values::{parse_message, parse_name, parse_one_label, parse_period, parse_some_time},
};
use crate::cli::arguments::common::{KeyOption, Shown};
use clap::{Args, Subcommand};
use protocol::{
    history::Period,
    types::{document_key::DocumentKey, id::Name},
};
use std::{path::PathBuf, time::Duration};

#[derive(Debug, Clone, Args)]
pub struct ApplyOptions {
    /// TOML files, or directories whose *.toml files are used.
    #[arg(required = true, value_name = "FILE|DIR")]
    pub files: Vec<PathBuf>,
    /// Also remove all documents of the mesh that are not in these files, except for secrets.
    #[arg(long)]
    pub prune: bool,
    /// Start the changed checks and runbooks only on these hosts. To reach all hosts, apply the files
    /// again without this option.
    #[arg(long, value_name = "HOST,HOST", value_delimiter = ',', value_parser = parse_name, conflicts_with = "dry_run")]
    pub canary: Vec<Name>,
    #[command(flatten)]
    pub change: ChangeOptions,
}

/// Options of every command that changes documents.
#[derive(Debug, Clone, Default, Args)]
pub struct ChangeOptions {
    /// Show what would change, and change nothing.
    #[arg(long)]
    pub dry_run: bool,
    /// Change nothing until another author approves it with `hearten review`.
    #[arg(long, conflicts_with = "dry_run")]
    pub propose: bool,
    /// The reason for the change, shown by `hearten document history`.
    #[arg(short, long, value_parser = parse_message, default_value = "", hide_default_value = true)]
    pub message: String,
    #[command(flatten)]
    pub key: KeyOption,
    #[command(flatten)]
    pub shown: Shown,
}

#[derive(Debug, Subcommand)]
pub enum DocumentCommand {
    /// List the active documents.
    List(Shown),
    /// Show a document as its operator wrote it.
    Show {
        #[arg(value_name = "KIND/NAME", value_parser = DocumentKey::from_text)]
        document: DocumentKey,
        #[command(flatten)]
        output: Shown,
    },
    /// List all revisions: who changed which documents, and when.
    History(Shown),
    /// Show the differences between two revisions.
    Diff {
        /// The earlier revision. 0 is the empty mesh.
        #[arg(value_name = "REVISION")]
        from: u64,
        /// The later revision. Default: the latest one.
        #[arg(value_name = "REVISION")]
        to: Option<u64>,
        #[command(flatten)]
        output: Shown,
    },
    /// Restore the documents of an earlier revision, as a new revision.
    Rollback(RollbackOptions),
    /// Rewrite files from the first release with today's words. Comments stay.
    Upgrade {
        /// TOML files, or directories that contain them.
        #[arg(required = true, value_name = "FILE|DIR")]
        files: Vec<PathBuf>,
    },
    /// Check files without changing anything. Works without an agent.
    Validate {
        /// TOML files, or directories whose *.toml files are used.
        #[arg(required = true, value_name = "FILE|DIR")]
        files: Vec<PathBuf>,
    },
}

#[derive(Debug, Clone, Args)]
pub struct RollbackOptions {
    /// The revision to restore.
    pub revision: u64,
    #[command(flatten)]
    pub change: ChangeOptions,
}

#[derive(Debug, Subcommand)]
pub enum CheckCommand {
    /// List the active checks.
    List(Shown),
    /// Show the availability of a check, its verdicts on each host, and charts of its metrics.
    Show {
        /// The check, or `CHECK:ITEM` for one item of a check with a pattern.
        #[arg(value_parser = Name::parse_derived)]
        name: Name,
        /// Only this host. Default: all hosts, with the metrics of the first.
        #[arg(long)]
        host: Option<String>,
        /// Only the hosts with this label. Can be repeated.
        #[arg(long = "where", value_name = "KEY=VALUE", value_parser = parse_one_label)]
        labels: Vec<(String, String)>,
        /// hour, day, week or month.
        #[arg(long, default_value = "day", value_parser = parse_period)]
        period: Period,
        #[command(flatten)]
        output: Shown,
    },
    /// Run a check once, on this host or on others. Exits with 7 if it doesn't pass.
    #[command(args = later::declared::<later::LaterCheckOptions>())]
    Run {
        /// The check, or `CHECK:ITEM` for one item of a check with a pattern.
        #[arg(value_parser = Name::parse_derived)]
        name: Name,
        #[command(flatten)]
        output: Shown,
    },
}

#[derive(Debug, Subcommand)]
pub enum RunbookCommand {
    /// List the active runbooks.
    List(Shown),
    /// Show a runbook as its operator wrote it.
    Show {
        #[arg(value_parser = parse_name)]
        name: Name,
        #[command(flatten)]
        output: Shown,
    },
    /// Run a runbook now: for one host, or for many in turn. All limits still apply.
    Run(RunOptions),
    /// Show how often each step helped, and whether the runbook deserves more trust.
    Record {
        #[arg(value_parser = parse_name)]
        name: Name,
        #[command(flatten)]
        output: Shown,
    },
    /// Change the mode from `shadow` to `ask`, or from `ask` to `auto`. It shows the document first.
    Promote(super::PromoteOptions),
}

#[derive(Debug, Subcommand)]
pub enum NotifierCommand {
    /// Ask for what is missing, send a test message, and apply the notifier.
    Add(AddNotifierOptions),
    /// Send a test message through a notifier from this host, and print the receiver's answer.
    Test {
        #[arg(value_parser = parse_name)]
        name: Name,
        #[command(flatten)]
        output: Shown,
    },
}

#[derive(Debug, Clone, Args)]
#[command(args = later::declared::<later::LaterRunOptions>())]
pub struct RunOptions {
    #[arg(value_name = "RUNBOOK", value_parser = parse_name)]
    pub name: Name,
    /// The host to repair, by name or id.
    #[arg(long, default_value = "", hide_default_value = true, required_unless_present_any = ["labels", "all"])]
    pub host: String,
    /// The reason, which is stored in the incident log.
    #[arg(long, default_value = "started by hand")]
    pub reason: String,
    /// Show the steps and whether each rule permits them, and do nothing.
    #[arg(long)]
    pub dry_run: bool,
    #[command(flatten)]
    pub key: KeyOption,
    #[command(flatten)]
    pub shown: Shown,
}

#[derive(Debug, Subcommand)]
pub enum MaintenanceCommand {
    /// Start maintenance: nothing is repaired, and silent hosts open no incident.
    Start(MaintenanceOptions),
    /// List active and scheduled maintenance.
    List(Shown),
    /// End maintenance that was started by hand.
    End {
        #[arg(value_parser = parse_name)]
        name: Name,
        #[command(flatten)]
        key: KeyOption,
    },
}

#[derive(Debug, Clone, Args)]
pub struct MaintenanceOptions {
    /// A name for this maintenance.
    #[arg(value_parser = parse_name)]
    pub name: Name,
    /// How long it lasts, such as 30m or 2h.
    #[arg(long = "for", value_name = "DURATION", value_parser = parse_some_time)]
    pub lasts: Duration,
    /// A host, by name or id. Can be repeated.
    #[arg(long = "host", value_name = "HOST", conflicts_with = "labels")]
    pub hosts: Vec<String>,
    /// All hosts with this label. Default: all hosts of the mesh.
    #[arg(long = "where", value_name = "KEY=VALUE", value_parser = parse_one_label)]
    pub labels: Vec<(String, String)>,
    /// The reason, which is shown in the status.
    #[arg(long)]
    pub reason: String,
    #[command(flatten)]
    pub key: KeyOption,
}

#[derive(Debug, Args)]
#[non_exhaustive]
pub struct AddNotifierOptions {
    /// ntfy, telegram, discord, teams, matrix, pushover, gotify, slack, pagerduty, smtp or webhook.
    pub kind: String,
    /// Keys of the notifier, such as url=https://ntfy.sh/my-topic. Leave out tokens and passwords:
    /// the command asks for them, and stores them as secrets.
    #[allow(rustdoc::bare_urls, reason = "this is the text of --help")]
    #[arg(value_name = "KEY=VALUE")]
    pub values: Vec<String>,
    /// The name of the notifier. Default: its kind.
    #[arg(long, value_parser = parse_name)]
    pub name: Option<Name>,
    #[command(flatten)]
    pub change: ChangeOptions,
}
