//! Arguments of `hearten secret`.

use super::{
    common::Shown,
    documents::ChangeOptions,
    values::{parse_name, parse_one_label},
};
use clap::{Args, Subcommand};
use protocol::types::id::Name;

#[derive(Debug, Subcommand)]
pub(crate) enum SecretCommand {
    /// Read a value, encrypt it for some hosts, and sign their keys.
    Set(SetSecretOptions),
    /// List the secrets, and the hosts that can read them.
    List(Shown),
    /// Remove a secret.
    Remove {
        #[arg(value_parser = parse_name)]
        name: Name,
        #[command(flatten)]
        change: ChangeOptions,
    },
}

#[derive(Debug, Args)]
pub(crate) struct SetSecretOptions {
    /// Documents refer to it as secret:NAME. The value comes from the terminal or standard input.
    #[arg(value_parser = parse_name)]
    pub(crate) name: Name,
    /// Only for the hosts that have this label now. Can be repeated. Default: all hosts.
    #[arg(long = "where", value_name = "KEY=VALUE", value_parser = parse_one_label)]
    pub(crate) labels: Vec<(String, String)>,
    #[command(flatten)]
    pub(crate) change: ChangeOptions,
}
