//! The commands for operators and reviews.

use super::{
    common::{KeyOption, Shown},
    values::{parse_message, parse_one_label, parse_some_time},
};
use clap::{Args, Subcommand};
use node_setup::operator_key::parse_public;
use protocol::types::{id::Name, operators::Role, time::parse_span};
use std::{path::PathBuf, time::Duration};

#[derive(Debug, Subcommand)]
pub(crate) enum OperatorCommand {
    /// Print your public key. An admin needs it to add you.
    Key {
        /// Create the key if it doesn't exist.
        #[arg(long)]
        create: bool,
        #[command(flatten)]
        key: KeyOption,
    },
    /// List the operators and browsers, and how many signatures a change needs.
    List(Shown),
    /// Add an operator.
    Add(NewOperator),
    /// Let an operator work from machines outside the mesh, and print the command that sets one up.
    Remote {
        #[arg(value_parser = Name::parse)]
        name: Name,
        /// End the remote access of this operator.
        #[arg(long)]
        off: bool,
        #[command(flatten)]
        key: KeyOption,
    },
    /// Set how many operators must sign a change.
    Require(ThresholdOptions),
    /// Print a link and a QR code that let one browser take actions, and wait until it is used.
    Invite(InviteOptions),
    /// Remove an operator or a browser. Their documents stay valid.
    Remove {
        #[arg(value_parser = Name::parse)]
        name: Name,
        #[command(flatten)]
        key: KeyOption,
    },
    /// Replace your key. The old one and its join tokens stop working at once.
    Rotate {
        /// The file for the new key. It is created if it doesn't exist.
        #[arg(value_name = "NEW_FILE", required_unless_present = "recovery_key")]
        new: Option<PathBuf>,
        /// Replace the recovery key instead, and print the new one.
        #[arg(long, conflicts_with = "new")]
        recovery_key: bool,
        #[command(flatten)]
        key: KeyOption,
    },
    /// Replace a lost key with the one in --key, which is created if it doesn't exist. Reads the
    /// recovery key from the terminal or from standard input.
    Recover {
        /// The operator whose key is lost.
        #[arg(value_parser = Name::parse)]
        name: Name,
        #[command(flatten)]
        key: KeyOption,
    },
}

#[derive(Debug, Args)]
pub(crate) struct NewOperator {
    /// The name of the person.
    #[arg(value_parser = Name::parse)]
    pub(crate) name: Name,
    /// The output of their `hearten operator key`, their public SSH key, or a file with one of them.
    #[arg(value_parser = parse_key)]
    pub(crate) public_key: [u8; 32],
    /// One of viewer, approver, author and admin. Each role includes the ones before it.
    #[arg(long, value_parser = parse_role)]
    pub(crate) role: Role,
    /// The role applies only to hosts with this label. Can be repeated for different labels.
    #[arg(long = "where", value_name = "KEY=VALUE", value_parser = parse_one_label)]
    pub(crate) scope: Vec<(String, String)>,
    /// Replace the key, the role and the scope of an existing operator.
    #[arg(long)]
    pub(crate) replace: bool,
    #[command(flatten)]
    pub(crate) key: KeyOption,
}

#[derive(Debug, Args)]
pub(crate) struct InviteOptions {
    /// The name of the person or the device. An earlier browser with this name is replaced.
    #[arg(value_parser = Name::parse)]
    pub(crate) name: Name,
    /// The address at which the browser reaches a host. Default: `web_url` of the mesh,
    /// or the HTTP address of this host.
    #[arg(long)]
    pub(crate) url: Option<String>,
    /// How long the link is valid.
    #[arg(long, default_value = "10m", value_parser = parse_span)]
    pub(crate) ttl: Duration,
    #[command(flatten)]
    pub(crate) key: KeyOption,
    /// Let this host and the voters serve invited browsers over HTTPS on port 4329, and link notifications to them. With
    /// --url, only this host does.
    #[arg(long, display_order = 0)]
    pub(crate) phone: bool,
}

#[derive(Debug, Args)]
pub(crate) struct ThresholdOptions {
    /// Approvers, to approve a step, run a runbook, close an incident, unfreeze, or change maintenance.
    #[arg(long, value_name = "COUNT", required_unless_present_any = ["documents", "trust"])]
    pub(crate) actions: Option<u32>,
    /// Authors, to change documents.
    #[arg(long, value_name = "COUNT")]
    pub(crate) documents: Option<u32>,
    /// Admins, to change operators, voters and hosts.
    #[arg(long, value_name = "COUNT")]
    pub(crate) trust: Option<u32>,
    #[command(flatten)]
    pub(crate) key: KeyOption,
}

#[derive(Debug, Args)]
pub(crate) struct ReviewOptions {
    /// The proposal to show. Default: list all.
    pub(crate) id: Option<String>,
    /// Sign it. With the last signature, the change takes effect.
    #[arg(long, requires = "id")]
    pub(crate) approve: bool,
    /// Reject it, or withdraw your own.
    #[arg(long, value_name = "REASON", requires = "id", conflicts_with = "approve", value_parser = parse_message)]
    pub(crate) reject: Option<String>,
    #[command(flatten)]
    pub(crate) key: KeyOption,
    #[command(flatten)]
    pub(crate) shown: Shown,
    /// Replay the incidents of this time with proposed documents.
    #[arg(long, value_name = "DURATION", default_value = "30d", value_parser = parse_some_time, display_order = 0)]
    pub(crate) rehearse: Duration,
}

fn parse_role(text: &str) -> Result<Role, &'static str> {
    let found = Role::WORDS.into_iter().find(|(word, _)| *word == text);
    found.map(|(_, role)| role).ok_or("the roles are viewer, approver, author and admin")
}

fn parse_key(text: &str) -> Result<[u8; 32], &'static str> {
    parse_public(text).or_else(|| parse_public(&simulator::user_files::read_text(text).ok()?)).ok_or(
        "this is neither a public Ed25519 key nor a file with one: `hearten operator key --create` prints one",
    )
}

#[derive(Debug, Args)]
pub(crate) struct ConnectOptions {
    /// What `hearten operator remote` has printed. Without it, this shows and tries the present connection.
    pub(crate) address: Option<node_setup::connection::MeshAddress>,
    /// Another address of a host, such as a name in DNS or a forwarded port. Can be repeated.
    #[arg(long, value_name = "HOST:PORT")]
    pub(crate) via: Vec<String>,
    /// Delete the connection of this machine.
    #[arg(long, conflicts_with_all = ["address", "via"])]
    pub(crate) forget: bool,
    #[command(flatten)]
    pub(crate) key: KeyOption,
    #[command(flatten)]
    pub(crate) shown: Shown,
}
