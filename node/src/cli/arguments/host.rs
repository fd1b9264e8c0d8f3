//! Arguments of the commands that set up, join and inspect a mesh.

use super::values::{parse_name, parse_one_label, parse_some_time};
use crate::cli::arguments::common::{KeyOption, Shown};
use clap::{Args, Subcommand};
use node_setup::{address::EVERYWHERE, config::Http};
use protocol::types::id::Name;
use std::{net::SocketAddr, path::PathBuf, time::Duration};

/// Options of `hearten up`, `hearten init` and `hearten join`.
#[derive(Debug, Clone, Args)]
pub(crate) struct HostArguments {
    /// The name of this host. It must be unique in the mesh. Default: the host name.
    #[arg(long, env = "HEARTEN_NAME", value_parser = parse_name)]
    pub(crate) name: Option<Name>,
    /// The UDP address to listen on. The default covers IPv4 and IPv6. Port 0 selects a free port.
    #[arg(long, env = "HEARTEN_LISTEN", value_name = "IP:PORT", default_value_t = EVERYWHERE)]
    pub(crate) listen: SocketAddr,
    /// The address that other hosts use to reach this one. Detected by default.
    #[arg(long, env = "HEARTEN_ADVERTISE", value_name = "IP[:PORT]", value_parser = node_setup::address::parse_advertised)]
    pub(crate) advertise: Option<SocketAddr>,
    /// The address of the HTTP server, or "off".
    #[arg(long, env = "HEARTEN_HTTP", value_name = "IP:PORT|off", default_value_t)]
    pub(crate) http: Http,
    /// A label of this host. Can be repeated. The label "zone" names its failure domain.
    #[arg(
        long = "label",
        env = "HEARTEN_LABELS",
        value_name = "KEY=VALUE",
        value_delimiter = ',',
        value_parser = parse_one_label
    )]
    pub(crate) labels: Vec<(String, String)>,
    /// This host may be shut down for good at any time, so no one is notified of that. Sets the
    /// label "ephemeral".
    #[arg(long)]
    pub(crate) ephemeral: bool,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct NewMesh {
    /// The name of a new mesh.
    #[arg(long, env = "HEARTEN_MESH", default_value = "mesh", value_parser = parse_name)]
    pub(crate) mesh: Name,
    /// Your name as the first operator of a new mesh.
    #[arg(long, env = "SUDO_USER", hide_env_values = true, default_value = "admin")]
    pub(crate) operator: String,
    #[command(flatten)]
    pub(crate) key: KeyOption,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct InitOptions {
    #[command(flatten)]
    pub(crate) host: HostArguments,
    #[command(flatten)]
    pub(crate) mesh: NewMesh,
}

/// Where the join token is.
#[derive(Debug, Clone, Args)]
pub(crate) struct TokenArguments {
    /// The token, or "-" to read it from standard input.
    #[arg(env = "HEARTEN_TOKEN", hide_env_values = true)]
    pub(crate) token: Option<String>,
    /// A file that contains the token.
    #[arg(long, value_name = "FILE", conflicts_with = "token")]
    pub(crate) token_file: Option<PathBuf>,
    /// The address of any host in the mesh. Can be repeated. Default: the addresses in the token.
    #[arg(long = "via", value_name = "HOST:PORT")]
    pub(crate) via: Vec<String>,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct JoinOptions {
    #[command(flatten)]
    pub(crate) token: TokenArguments,
    #[command(flatten)]
    pub(crate) host: HostArguments,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct UpOptions {
    #[command(flatten)]
    pub(crate) token: TokenArguments,
    #[command(flatten)]
    pub(crate) host: HostArguments,
    #[command(flatten)]
    pub(crate) mesh: NewMesh,
    /// Install the agent as a service of systemd, start it, and return.
    #[arg(long, display_order = 0)]
    pub(crate) service: bool,
}

#[derive(Debug, Subcommand)]
pub(crate) enum TokenCommand {
    /// Create a token that lets hosts join. Only the token is printed.
    Create(TokenOptions),
}

#[derive(Debug, Clone, Args)]
pub(crate) struct TokenOptions {
    /// How long the token is valid.
    #[arg(long, default_value = "1h", value_name = "DURATION", value_parser = parse_some_time)]
    pub(crate) ttl: Duration,
    /// How many hosts can join with it.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) uses: u32,
    /// Only accept a host with this name.
    #[arg(long, value_parser = parse_name)]
    pub(crate) name: Option<Name>,
    /// Hosts that join with this token never vote. By default, they do until three hosts may vote.
    #[arg(long)]
    pub(crate) member: bool,
    #[command(flatten)]
    pub(crate) key: KeyOption,
}

#[derive(Debug, Subcommand)]
pub(crate) enum HostCommand {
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
pub(crate) struct LabelChange {
    pub(crate) key: String,
    /// `None` removes the label.
    pub(crate) value: Option<String>,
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
pub(crate) enum DebugCommand {
    /// Show the members of the Raft group.
    Raft(Shown),
    /// Show the network counters of this agent.
    Network(Shown),
    /// Print the version of this binary and the formats that it supports, as JSON.
    Release,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct UpgradeOptions {
    /// The new binary of Hearten.
    pub(crate) binary: PathBuf,
    /// How long each host is watched before the next one is upgraded.
    #[arg(long, value_name = "DURATION", default_value = "10s", value_parser = parse_some_time)]
    pub(crate) watch: Duration,
    /// How long a new agent may be unhealthy before its host rolls back, and how long a broken check is observed.
    #[arg(long, value_name = "DURATION", default_value = "60s", value_parser = parse_some_time)]
    pub(crate) timeout: Duration,
    #[command(flatten)]
    pub(crate) key: KeyOption,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct DemoOptions {
    /// The number of agents.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u16).range(3..=50))]
    pub(crate) hosts: u16,
    /// Keep the mesh running until Ctrl-C, and keep its data.
    #[arg(long)]
    pub(crate) keep: bool,
}

/// Arguments that an agent passes to the watchdog of a command.
#[derive(Debug, Args)]
pub(crate) struct GuardOptions {
    /// The id that marks all processes of the command.
    pub(crate) run: String,
    /// The time limit, in milliseconds.
    pub(crate) millis: u64,
    /// Also end processes that the command leaves running.
    #[arg(long)]
    pub(crate) leftovers_end: bool,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct DemoServiceOptions {
    #[arg(long)]
    pub(crate) listen: SocketAddr,
    #[arg(long)]
    pub(crate) pid_file: PathBuf,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct MigrateOptions {
    /// The old data directory. The new one is `--data-dir`.
    #[arg(value_name = "OLD_DIR")]
    pub(crate) old: PathBuf,
    /// The ticket that the first host has written. Without it, this host is the first one.
    #[arg(long, value_name = "FILE")]
    pub(crate) ticket: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) key: KeyOption,
}
