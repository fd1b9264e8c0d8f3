//! Arguments of the commands that set up, join and inspect a mesh.

use super::values::{parse_name, parse_one_label, parse_some_time};
use crate::cli::arguments::common::{KeyOption, Shown};
use clap::{Args, Subcommand};
use node_setup::{address::EVERYWHERE, config::Http};
use protocol::types::id::Name;
use std::{net::SocketAddr, path::PathBuf, time::Duration};

/// Options of `hearten up`, `hearten init` and `hearten join`.
#[derive(Debug, Clone, Args)]
pub struct HostArguments {
    /// The name of this host. It must be unique in the mesh. Default: the host name.
    #[arg(long, env = "HEARTEN_NAME", value_parser = parse_name)]
    pub name: Option<Name>,
    /// The UDP address to listen on. The default covers IPv4 and IPv6. Port 0 selects a free port.
    #[arg(long, env = "HEARTEN_LISTEN", value_name = "IP:PORT", default_value_t = EVERYWHERE)]
    pub listen: SocketAddr,
    /// The address that other hosts use to reach this one. Detected by default.
    #[arg(long, env = "HEARTEN_ADVERTISE", value_name = "IP[:PORT]", value_parser = node_setup::address::parse_advertised)]
    pub advertise: Option<SocketAddr>,
    /// The address of the HTTP server, or "off".
    #[arg(long, env = "HEARTEN_HTTP", value_name = "IP:PORT|off", default_value_t)]
    pub http: Http,
    /// A label of this host. Can be repeated. The label "zone" names its failure domain.
    #[arg(
        long = "label",
        env = "HEARTEN_LABELS",
        value_name = "KEY=VALUE",
        value_delimiter = ',',
        value_parser = parse_one_label
    )]
    pub labels: Vec<(String, String)>,
    /// This host may be shut down for good at any time, so no one is notified of that. Sets the
    /// label "ephemeral".
    #[arg(long)]
    pub ephemeral: bool,
}

#[derive(Debug, Clone, Args)]
pub struct NewMesh {
    /// The name of a new mesh.
    #[arg(long, env = "HEARTEN_MESH", default_value = "mesh", value_parser = parse_name)]
    pub mesh: Name,
    /// Your name as the first operator of a new mesh.
    #[arg(long, env = "SUDO_USER", hide_env_values = true, default_value = "admin")]
    pub operator: String,
    #[command(flatten)]
    pub key: KeyOption,
}

#[derive(Debug, Clone, Args)]
pub struct InitOptions {
    #[command(flatten)]
    pub host: HostArguments,
    #[command(flatten)]
    pub mesh: NewMesh,
}

/// Where the join token is.
#[derive(Debug, Clone, Args)]
pub struct TokenArguments {
    /// The token, or "-" to read it from standard input.
    #[arg(env = "HEARTEN_TOKEN", hide_env_values = true)]
    pub token: Option<String>,
    /// A file that contains the token.
    #[arg(long, value_name = "FILE", conflicts_with = "token")]
    pub token_file: Option<PathBuf>,
    /// The address of any host in the mesh. Can be repeated. Default: the addresses in the token.
    #[arg(long = "via", value_name = "HOST:PORT")]
    pub via: Vec<String>,
}

#[derive(Debug, Clone, Args)]
pub struct JoinOptions {
    #[command(flatten)]
    pub token: TokenArguments,
    #[command(flatten)]
    pub host: HostArguments,
}

#[derive(Debug, Clone, Args)]
pub struct UpOptions {
    #[command(flatten)]
    pub token: TokenArguments,
    #[command(flatten)]
    pub host: HostArguments,
    #[command(flatten)]
    pub mesh: NewMesh,
}

#[derive(Debug, Subcommand)]
pub enum TokenCommand {
    /// Create a token that lets hosts join. Only the token is printed.
    Create(TokenOptions),
}

#[derive(Debug, Clone, Args)]
pub struct TokenOptions {
    /// How long the token is valid.
    #[arg(long, default_value = "1h", value_name = "DURATION", value_parser = parse_some_time)]
    pub ttl: Duration,
    /// How many hosts can join with it.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
    pub uses: u32,
    /// Only accept a host with this name.
    #[arg(long, value_parser = parse_name)]
    pub name: Option<Name>,
    /// Hosts that join with this token never vote. By default, they do until three hosts may vote.
    #[arg(long)]
    pub member: bool,
    #[command(flatten)]
    pub key: KeyOption,
}

#[derive(Debug, Clone, Args)]
pub struct StatusOptions {
    /// Answer like a monitoring plugin: one line, and exit code 0 (ok), 1 (warning), 2 (critical)
    /// or 3 (unknown).
    #[arg(long)]
    pub check: bool,
    #[command(flatten)]
    pub shown: Shown,
}

#[derive(Debug, Subcommand)]
pub enum HostCommand {
    /// List all hosts.
    List(Shown),
    /// Show one host: its properties, its checks, and why it is considered silent.
    Show {
        /// The name or id of the host.
        name: String,
        #[command(flatten)]
        output: Shown,
    },
    /// Set and remove labels in the `[[host]]` document of a host.
    Label {
        /// The name or id of the host.
        name: String,
        /// KEY=VALUE sets a label, and KEY- removes one.
        #[arg(required = true, value_name = "KEY=VALUE", value_parser = LabelChange::parse)]
        labels: Vec<LabelChange>,
        #[command(flatten)]
        change: super::ChangeOptions,
    },
    /// Give a host another name. It keeps its vote and its history, and its agent restarts.
    Rename {
        /// The name or id of the host.
        name: String,
        #[arg(value_parser = parse_name)]
        new_name: Name,
        #[command(flatten)]
        key: KeyOption,
    },
    /// Let a host vote. The mesh then chooses up to `voters_max` voters among these hosts.
    Promote {
        /// The name or id of the host.
        name: String,
        #[command(flatten)]
        key: KeyOption,
    },
    /// Don't let a host vote any more. It stays a member of the mesh.
    Demote {
        /// The name or id of the host.
        name: String,
        #[command(flatten)]
        key: KeyOption,
    },
    /// Remove a host that is lost for good.
    Remove {
        /// The name or id of the host.
        name: String,
        /// Remove it even if it is running. Its connections are closed immediately.
        #[arg(long)]
        force: bool,
        #[command(flatten)]
        key: KeyOption,
    },
}

#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct LabelChange {
    pub key: String,
    /// `None` removes the label.
    pub value: Option<String>,
}

impl LabelChange {
    fn parse(text: &str) -> Result<Self, String> {
        let removed = text.strip_suffix('-').filter(|_| !text.contains('='));
        let (key, value) =
            parse_one_label(&removed.map_or(text.to_owned(), |key| format!("{key}=x")))?;
        Ok(Self { key, value: removed.is_none().then_some(value) })
    }
}

#[derive(Debug, Subcommand)]
pub enum DebugCommand {
    /// Show the members of the Raft group.
    Raft(Shown),
    /// Show the network counters of this agent.
    Network(Shown),
    /// Print the version of this binary and the formats that it supports, as JSON.
    Release,
}

#[derive(Debug, Clone, Args)]
pub struct UpgradeOptions {
    /// The new binary of Hearten.
    pub binary: PathBuf,
    /// How long each host is watched before the next one is upgraded.
    #[arg(long, value_name = "DURATION", default_value = "10s", value_parser = parse_some_time)]
    pub watch: Duration,
    /// How long a new agent may be unhealthy before its host rolls back, and how long a broken check is observed.
    #[arg(long, value_name = "DURATION", default_value = "60s", value_parser = parse_some_time)]
    pub timeout: Duration,
    #[command(flatten)]
    pub key: KeyOption,
}

#[derive(Debug, Clone, Args)]
pub struct DemoOptions {
    /// The number of agents.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u16).range(3..=50))]
    pub hosts: u16,
    /// Keep the mesh running until Ctrl-C, and keep its data.
    #[arg(long)]
    pub keep: bool,
}

/// Arguments that an agent passes to the watchdog of a command.
#[derive(Debug, Args)]
pub struct GuardOptions {
    /// The id that marks all processes of the command.
    pub run: String,
    /// The time limit, in milliseconds.
    pub millis: u64,
    /// Also end processes that the command leaves running.
    #[arg(long)]
    pub leftovers_end: bool,
}

#[derive(Debug, Clone, Args)]
pub struct DemoServiceOptions {
    #[arg(long)]
    pub listen: SocketAddr,
    #[arg(long)]
    pub pid_file: PathBuf,
}

pub(crate) const REASON_OF_ROOT: &str = "root works on this host";

#[derive(Debug, Args)]
pub struct PauseOptions {
    /// How long the pause lasts, at most 2h.
    #[arg(long = "for", value_name = "TIME", default_value = "10m", value_parser = super::values::parse_some_time)]
    pub lasts: Duration,
    /// The reason, which is shown in the status and in the audit log.
    #[arg(long, default_value = REASON_OF_ROOT)]
    pub reason: String,
    /// Changes the pause of apt, and leaves a manual one alone.
    #[arg(long, hide = true)]
    pub apt: bool,
}

#[derive(Debug, Clone, Args)]
pub struct MigrateOptions {
    /// The old data directory. The new one is `--data-dir`.
    #[arg(value_name = "OLD_DIR")]
    pub old: PathBuf,
    /// The ticket that the first host has written. Without it, this host is the first one.
    #[arg(long, value_name = "FILE")]
    pub ticket: Option<PathBuf>,
    #[command(flatten)]
    pub key: KeyOption,
}
