//! Arguments of the commands for documents, checks, runbooks, notifiers and maintenance.

use super::values::{parse_message, parse_name, parse_one_label, parse_period, parse_some_time};
use crate::cli::arguments::common::{KeyOption, ManyHosts, OtherHost, Shown};
use clap::{Args, Subcommand};
use protocol::{
    history::Period,
    types::{document_key::DocumentKey, id::Name},
};
use std::{path::PathBuf, time::Duration};

#[derive(Debug, Default, Args)]
pub(crate) struct ApplyOptions {
    /// TOML files, or directories whose *.toml files are used.
    #[arg(required = true, value_name = "FILE|DIR")]
    pub(crate) files: Vec<PathBuf>,
    /// Also remove all documents of the mesh that are not in these files, except for secrets.
    #[arg(long)]
    pub(crate) prune: bool,
    /// Start the changed checks and runbooks only on these hosts. To reach all hosts, apply the files
    /// again without this option.
    #[arg(long, value_name = "HOST,HOST", value_delimiter = ',', value_parser = parse_name, conflicts_with = "dry_run")]
    pub(crate) canary: Vec<Name>,
    #[command(flatten)]
    pub(crate) change: ChangeOptions,
    /// Like --dry-run, but exit with 9 if anything would change.
    #[arg(long, conflicts_with_all = ["propose", "canary"], display_order = 0)]
    pub(crate) check: bool,
    /// Replay the incidents of this time, such as 30d, with the present and the new documents. It applies nothing,
    /// but works with --propose.
    #[arg(long, value_name = "DURATION", value_parser = parse_some_time, conflicts_with_all = ["check", "canary"], display_order = 1)]
    pub(crate) rehearse: Option<Duration>,
    /// Let --prune remove everything if the files contain no document.
    #[arg(long, requires = "prune", display_order = 2)]
    pub(crate) allow_empty: bool,
}

/// Options of every command that changes documents.
#[derive(Debug, Clone, Default, Args)]
pub(crate) struct ChangeOptions {
    /// Show what would change, and change nothing.
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Change nothing until another author approves it with `hearten review`.
    #[arg(long, conflicts_with = "dry_run")]
    pub(crate) propose: bool,
    /// The reason for the change, shown by `hearten document history`.
    #[arg(short, long, value_parser = parse_message, default_value = "", hide_default_value = true)]
    pub(crate) message: String,
    #[command(flatten)]
    pub(crate) key: KeyOption,
    #[command(flatten)]
    pub(crate) shown: Shown,
}

#[derive(Debug, Subcommand)]
pub(crate) enum DocumentCommand {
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
    /// Write the active documents into a directory, for Git.
    Export {
        /// It is created if necessary. An earlier export in it is updated, but your own files and edits stay.
        #[arg(value_name = "DIR")]
        folder: PathBuf,
    },
}

#[derive(Debug, Clone, Args)]
pub(crate) struct RollbackOptions {
    /// The revision to restore.
    pub(crate) revision: u64,
    #[command(flatten)]
    pub(crate) change: ChangeOptions,
}

#[derive(Debug, Subcommand)]
pub(crate) enum CheckCommand {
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
    Run(RunCheckOptions),
}

#[derive(Debug, Args)]
pub(crate) struct RunCheckOptions {
    /// The check, or `CHECK:ITEM` for one item of a check with a pattern.
    #[arg(value_parser = Name::parse_derived)]
    pub(crate) name: Name,
    #[command(flatten)]
    pub(crate) shown: Shown,
    #[command(flatten, next_display_order = 0)]
    pub(crate) one: OtherHost,
    #[command(flatten)]
    pub(crate) many: ManyHosts,
}

#[derive(Debug, Subcommand)]
pub(crate) enum RunbookCommand {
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

#[derive(Debug, Args)]
pub(crate) struct TrustNotifierOptions {
    #[arg(value_parser = parse_name)]
    pub(crate) name: Name,
    /// The IDs of all users of Telegram who may answer. Default: the user of a private chat.
    #[arg(value_name = "USER")]
    pub(crate) users: Vec<u64>,
    /// Take the buttons away. Those of earlier messages stop working too.
    #[arg(long, conflicts_with = "users")]
    pub(crate) withdraw: bool,
    #[command(flatten)]
    pub(crate) change: ChangeOptions,
}

#[derive(Debug, Subcommand)]
pub(crate) enum NotifierCommand {
    /// Ask for what is missing, send a test message, and apply the notifier.
    Add(AddNotifierOptions),
    /// Send a test message through a notifier from this host, and print the receiver's answer.
    Test {
        #[arg(value_parser = parse_name)]
        name: Name,
        #[command(flatten)]
        output: Shown,
    },
    /// Let people approve, deny and acknowledge with the buttons of a message, in Telegram or ntfy.
    Trust(TrustNotifierOptions),
    /// List the notifiers.
    List(Shown),
    /// Remove a notifier, and the secrets that were added with it.
    Remove(RemoveNotifierOptions),
}

#[derive(Debug, Clone, Args)]
pub(crate) struct RunOptions {
    #[arg(value_name = "RUNBOOK", value_parser = parse_name)]
    pub(crate) name: Name,
    /// The host to repair, by name or id.
    #[arg(long, required_unless_present_any = ["labels", "all"])]
    pub(crate) host: Option<String>,
    /// The reason, which is stored in the incident log.
    #[arg(long, default_value = "started by hand")]
    pub(crate) reason: String,
    /// Show the steps and whether each rule permits them, and do nothing.
    #[arg(long)]
    pub(crate) dry_run: bool,
    #[command(flatten)]
    pub(crate) key: KeyOption,
    #[command(flatten)]
    pub(crate) shown: Shown,
    #[command(flatten, next_display_order = 0)]
    pub(crate) rolling: RollingOptions,
}

/// How a runbook runs on many hosts in turn.
#[derive(Debug, Clone, Args)]
pub(crate) struct RollingOptions {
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

#[derive(Debug, Subcommand)]
pub(crate) enum MaintenanceCommand {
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
pub(crate) struct MaintenanceOptions {
    /// A name for this maintenance.
    #[arg(value_parser = parse_name)]
    pub(crate) name: Name,
    /// How long it lasts, such as 30m or 2h.
    #[arg(long = "for", value_name = "DURATION", value_parser = parse_some_time)]
    pub(crate) lasts: Duration,
    /// A host, by name or id. Can be repeated.
    #[arg(long = "host", value_name = "HOST", conflicts_with = "labels")]
    pub(crate) hosts: Vec<String>,
    /// All hosts with this label. Default: all hosts of the mesh.
    #[arg(long = "where", value_name = "KEY=VALUE", value_parser = parse_one_label)]
    pub(crate) labels: Vec<(String, String)>,
    /// The reason, which is shown in the status.
    #[arg(long)]
    pub(crate) reason: String,
    #[command(flatten)]
    pub(crate) key: KeyOption,
}

#[derive(Debug, Args)]
pub(crate) struct AddNotifierOptions {
    /// ntfy, telegram, discord, teams, matrix, pushover, gotify, slack, pagerduty, smtp or webhook.
    pub(crate) kind: String,
    /// Keys of the notifier, such as url=https://ntfy.sh/my-topic. Leave out tokens and passwords:
    /// the command asks for them, and stores them as secrets.
    #[allow(rustdoc::bare_urls, reason = "this is the text of --help")]
    #[arg(value_name = "KEY=VALUE")]
    pub(crate) values: Vec<String>,
    /// The name of the notifier. Default: its kind.
    #[arg(long, value_parser = parse_name)]
    pub(crate) name: Option<Name>,
    #[command(flatten)]
    pub(crate) change: ChangeOptions,
}

#[derive(Debug, Args)]
pub(crate) struct RemoveNotifierOptions {
    /// Its name, as `hearten notifier list` shows it.
    #[arg(value_parser = parse_name)]
    pub(crate) name: Name,
    #[command(flatten)]
    pub(crate) change: ChangeOptions,
}
