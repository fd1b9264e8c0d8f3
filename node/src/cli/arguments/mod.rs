//! Every command and its options, as one tree below [`Cli`].
//!
//! The doc comments of variants and fields are the help. The reference lists commands and options as they are declared.
//! `--help` and the man pages sort them by their display order first, and then by name.

mod approvals;
mod audit;
mod changes;
pub(crate) mod common;
mod documents;
mod drill;
mod holds;
mod host;
mod incidents;
mod integrations;
mod onboarding;
mod operators;
mod pause;
mod power;
mod recovery;
mod secrets;
mod services;
mod status;
mod values;

pub(crate) use {
    approvals::*, audit::*, changes::*, documents::*, drill::*, holds::*, host::*, incidents::*,
    integrations::*, onboarding::*, operators::*, pause::*, power::*, recovery::*, secrets::*,
    services::*, status::*, values::Since,
};

use clap::{Parser, Subcommand};
use common::KeyOption;
use node_setup::data_dir;
use protocol::types::id::IncidentId;
use std::path::PathBuf;
use values::parse_incident;

/// Repairs your hosts while you sleep.
#[derive(Debug, Parser)]
#[command(name = "hearten", version, disable_help_subcommand = true, after_help = AFTER_HELP)]
pub(crate) struct Cli {
    /// The data directory of this host. It also contains the agent's control socket.
    #[arg(
        long,
        global = true,
        value_name = "DIR",
        env = "HEARTEN_DATA_DIR",
        default_value = data_dir::DEFAULT
    )]
    pub(crate) data_dir: PathBuf,
    /// The format of the agent's log, for `run` and `up`.
    #[arg(
        long,
        global = true,
        hide_short_help = true,
        env = "HEARTEN_LOG_FORMAT",
        default_value = "text"
    )]
    pub(crate) log_format: node_daemon::logging::LogFormat,
    #[command(subcommand)]
    pub(crate) command: Command,
}

const AFTER_HELP: &str = "\
Exit codes: 0 done, 1 failed, 2 wrong usage, 3 not found, 4 not allowed, 5 conflict,
6 no agent, no leader or no quorum, 7 a check or a test failed,
8 waits for more signatures, 9 the documents differ from the files,
10 a change is not proven.";

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Run a small mesh on this machine, break things, and show how it heals.
    Demo(DemoOptions),
    /// Start a new mesh, or join one with a token, and run the agent.
    Up(UpOptions),
    /// Start a new mesh on this host, without running the agent.
    Init(InitOptions),
    /// Create tokens that let hosts join.
    Token {
        #[command(subcommand)]
        command: TokenCommand,
    },
    /// Join a mesh with a token, without running the agent.
    Join(JoinOptions),
    /// Run the agent.
    Run,
    /// Remove this host from the mesh for good.
    Leave,
    /// Write an encrypted backup of the mesh and this host, while the agent runs.
    Backup(BackupOptions),
    /// Restore a host from its backup into an empty data directory.
    Restore(RestoreOptions),
    /// Continue a mesh that has lost its quorum for good, with the data of this host.
    Recover(RecoverOptions),
    /// Bring a new binary to all hosts, in waves, and roll back if one becomes unhealthy.
    Upgrade(UpgradeOptions),
    /// Convert the data directory of a stopped agent from format 1. The old directory stays unchanged.
    Migrate(MigrateOptions),
    /// Show the state of the mesh and its hosts, or of one service.
    Status(StatusOptions),
    /// Find problems with ports, clocks, disks, permissions, versions, certificates and notifiers, and list the risks.
    Doctor(DoctorOptions),
    /// Watch incidents and hosts in the terminal, and approve, close or freeze.
    Top(KeyOption),
    /// List, show, label, rename and remove hosts.
    Host {
        #[command(subcommand)]
        command: HostCommand,
    },
    /// Find the services of all hosts, and write checks and repairs for them.
    Discover(DiscoverOptions),
    /// List, show and test the recipes that `discover` uses.
    Recipe {
        #[command(subcommand)]
        command: RecipeCommand,
    },
    /// Translate the configuration of Monit, cron or NRPE into documents.
    Import {
        #[command(subcommand)]
        command: ImportCommand,
    },
    /// Check documents, sign them, and make them the next revision.
    Apply(ApplyOptions),
    /// List, read, approve or reject changes that wait for more signatures.
    Review(ReviewOptions),
    /// Try faults on a copy of the mesh, and show those that end badly. Exits with 7 if there are any.
    Drill(DrillOptions),
    /// Run the [[test]] tables of documents in virtual time. Works without an agent.
    Test(simulator::cli::TestArguments),
    /// Run failure scenarios in virtual time. Works without an agent.
    Simulate(simulator::cli::RunArguments),
    /// List checks, show their history, and run one by hand.
    Check {
        #[command(subcommand)]
        command: CheckCommand,
    },
    /// List, show and run runbooks.
    Runbook {
        #[command(subcommand)]
        command: RunbookCommand,
    },
    /// Store passwords and tokens, encrypted for the hosts that need them.
    Secret {
        #[command(subcommand)]
        command: SecretCommand,
    },
    /// List, follow, explain and close incidents.
    Incident {
        #[command(subcommand)]
        command: IncidentCommand,
    },
    /// Show how often repairs ran, how often they helped, and how long they took.
    Stats(StatsOptions),
    /// Show who signed which action, and which connections were rejected.
    #[command(args_conflicts_with_subcommands = true)]
    Audit(AuditOptions),
    /// Explain why a check on a host doesn't lead to a repair.
    Explain(ExplainOptions),
    /// Approve the step that an incident is waiting for.
    Approve(ApproveOptions),
    /// Reject the step that an incident is waiting for, and hand the incident to a person.
    Deny {
        #[arg(value_parser = parse_incident)]
        id: IncidentId,
        /// The reason, which is stored in the incident log.
        #[arg(long, default_value = "no reason given")]
        reason: String,
        #[command(flatten)]
        key: KeyOption,
    },
    /// Run, list and pause jobs that have to check in.
    Job {
        #[command(subcommand)]
        command: JobCommand,
    },
    /// List, raise and clear alerts.
    Alert {
        #[command(subcommand)]
        command: AlertCommand,
    },
    /// Show the Kafka topics that Hearten reads.
    Stream {
        #[command(subcommand)]
        command: StreamCommand,
    },
    /// Manage hosts without an agent.
    Agentless {
        #[command(subcommand)]
        command: AgentlessCommand,
    },
    /// Put repairs of some hosts on hold for a while.
    Maintenance {
        #[command(subcommand)]
        command: MaintenanceCommand,
    },
    /// Pause the repairs of a host. On the host itself, root needs no key.
    Pause(PauseOptions),
    /// End the pause of a host early.
    Unpause(UnpauseOptions),
    /// Stop all repairs in the mesh. A running step continues until its time limit.
    Freeze {
        /// The reason, which is shown in the status.
        #[arg(long)]
        reason: String,
        #[command(flatten)]
        key: KeyOption,
    },
    /// Allow repairs again, and release the storm brake.
    Unfreeze {
        #[command(flatten)]
        key: KeyOption,
    },
    /// Create a self-signed certificate, so that the web interface can use HTTPS.
    Certificate {
        /// The names and IP addresses at which browsers reach this host.
        #[arg(required = true)]
        names: Vec<String>,
    },
    /// Manage operators, their keys and their browsers.
    Operator {
        #[command(subcommand)]
        command: OperatorCommand,
    },
    /// Let this machine send commands to a mesh, without being a member.
    Connect(ConnectOptions),
    /// Show the Raft group and network counters.
    Debug {
        #[command(subcommand)]
        command: DebugCommand,
    },
    /// Show the manual, or one of its pages.
    Help {
        /// A page, such as "notifications"; or a kind of document, such as "check".
        topic: Option<String>,
    },
    /// Print a JSON Schema of the documents, for completion in editors.
    Schema,
    /// Print shell completions.
    Completions { shell: clap_complete::Shell },
    /// Write the manual pages for man(1).
    Man {
        #[arg(value_name = "DIR")]
        folder: PathBuf,
    },
    /// Watch a service, a site, or the jobs of cron.
    ///
    /// A service is watched on every host that runs it, now or later. Several hosts ask a site.
    Watch(WatchOptions),
    /// Remove what `hearten watch` has added for a service or a site.
    ///
    /// If it has added nothing, this removes your own checks for it, with their runbooks. Recipes stay.
    Unwatch(UnwatchOptions),
    /// Leave a service alone on one host: no checks, repairs or messages.
    Ignore(IgnoreOptions),
    /// List what has changed on this host, newest first.
    ///
    /// It covers /etc, the files of the watched services, the packages, the mounts and the firewall. Passwords are left out.
    Changes(ChangesOptions),
    /// Take back a change on this host.
    ///
    /// It shows the real difference, and asks. If the service then fails, the present files return. Run it again to take
    /// back the undo.
    Undo(UndoOptions),
    /// Run a command, and take its change back if that breaks a service.
    ///
    /// It exits with 0 once the touched services have worked for ten seconds, and with 1 if something has broken. It exits
    /// with 10 if nothing has loaded or watches the change. If only the command fails, it passes on that code.
    Try(TryOptions),
    /// Let neighbors power-cycle dead hosts.
    Power {
        #[command(subcommand)]
        command: PowerCommand,
    },
    /// List or lift the holds of packages that have broken a host.
    Hold {
        #[command(subcommand)]
        command: HoldCommand,
    },
    /// Add, list, test and remove notifiers.
    #[command(display_order = 28)]
    Notifier {
        #[command(subcommand)]
        command: NotifierCommand,
    },
    /// List, compare, check and restore documents.
    #[command(display_order = 24)]
    Document {
        #[command(subcommand)]
        command: DocumentCommand,
    },
    /// The service that the demo breaks.
    #[command(hide = true)]
    DemoService(DemoServiceOptions),
    /// Ends the command of a step on time, even if the agent that started it cannot.
    #[command(hide = true)]
    Guard(GuardOptions),
    /// Runs the command of a step for the agent, and saves its outcome.
    #[command(hide = true)]
    Supervise,
    /// Drops privileges, and then runs the command of a step.
    #[command(hide = true)]
    Launch { restrictions: String, command: Vec<String> },
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory;

    fn parse(line: &str) -> Result<Cli, clap::Error> {
        Cli::try_parse_from(line.split_whitespace())
    }

    #[test]
    fn command_definitions_are_valid() {
        Cli::command().debug_assert();
    }

    #[test]
    fn valid_command_lines_are_accepted() {
        for line in [
            "hearten demo --hosts 5 --keep",
            "hearten init --name db-1 --data-dir /d --listen 127.0.0.1:0 --http off --label zone=a",
            "hearten init --name db-1 --mesh prod --advertise 10.0.0.5:4327 --label a=b --label c=d",
            "hearten token create --ttl 1h --uses 1 --name web-1",
            "hearten join --name web-1 --via db-1:4327 --token-file /t",
            "hearten join hearten1-x",
            "hearten up",
            "hearten up hearten1-x --label role=web,zone=a",
            "hearten help notifications",
            "hearten test web.toml",
            "hearten join --name web-1 --via db-1:4327 --via 10.0.0.1:4327 -",
            "hearten run --data-dir /d",
            "hearten --data-dir /d run",
            "hearten leave",
            "hearten host remove web-1",
            "hearten status --check",
            "hearten status --json",
            "hearten host list -o yaml",
            "hearten host show web-1 -o json",
            "hearten apply a.toml b --dry-run",
            "hearten apply a.toml --key /k",
            "hearten document list --json",
            "hearten document show check/web-alive",
            "hearten document show limits",
            "hearten document history",
            "hearten document diff 3 4",
            "hearten document diff 3 --json",
            "hearten document rollback 3 --dry-run",
            "hearten document rollback 3 --key /k",
            "hearten document validate a.toml",
            "hearten check list --json",
            "hearten check run web-alive",
            "hearten check run web-alive --where role=web --where zone=a --key /k",
            "hearten check show web-alive --period week --host web-1",
            "hearten runbook run reboot --all --at-once 2",
            "hearten runbook run reboot --host web-1",
            "hearten host label web-1 role=web canary-",
            "hearten apply a.toml --check --prune",
            "hearten check run web-alive -o yaml",
            "hearten notifier test ops --json",
            "hearten incident list --open --host web-1 --since 2h",
            "hearten incident list --since 2026-11-21T02:00:00Z --json",
            "hearten incident show INC-42 --json",
            "hearten incident explain 42",
            "hearten incident evidence INC-42",
            "hearten incident evidence 42 --output evidence.txt",
            "hearten incident evidence 42 --json",
            "hearten incident close INC-42 --reason done",
            "hearten explain --check web-alive --host web-1 --json",
            "hearten freeze --reason storm",
            "hearten unfreeze",
            "hearten approve 42 --change abc --always",
            "hearten approve --service shop --withdraw",
            "hearten approve --list --json",
            "hearten status shop --period week --log",
            "hearten status --wait 30s --except cron",
            "hearten pause --host web-1",
            "hearten unpause --all",
            "hearten watch --cron",
            "hearten power add ipmi --host web-1=10.0.0.9",
            "hearten hold extend nginx --for 1d",
            "hearten notifier remove ops",
            "hearten document export out",
            "hearten debug raft",
            "hearten completions bash",
            "hearten man /tmp",
        ] {
            assert!(parse(line).is_ok(), "{line}: {}", parse(line).unwrap_err());
        }
    }

    #[test]
    fn invalid_command_lines_are_usage_errors() {
        for line in [
            "hearten",
            "hearten reboot",
            "hearten init --name a/b",
            "hearten init --name a --label x",
            "hearten join --name a --via b:1 x --token-file y",
            "hearten token create --ttl 0s",
            "hearten token create --uses 0",
            "hearten host list -o json --json",
            "hearten document show web-alive",
            "hearten document show chek/web-alive",
            "hearten incident show first",
            "hearten incident close 42",
            "hearten incident list --since yesterday",
            "hearten freeze",
            "hearten approve",
            "hearten approve --always",
            "hearten approve 42 --list",
            "hearten pause --quiet --host web-1",
            "hearten power",
            "hearten runbook run reboot",
            "hearten runbook run reboot --host a --where role=web",
            "hearten check run web-alive --host a --all",
            "hearten host label web-1 role",
            "hearten connect hearten-mesh-abc",
        ] {
            let error = parse(line).expect_err(line);
            assert_eq!(error.exit_code(), 2, "{line}");
        }
    }
}
