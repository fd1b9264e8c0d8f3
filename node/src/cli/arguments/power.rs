//! Arguments of `hearten power`.

use super::{ChangeOptions, values::parse_name};
use clap::{Args, Subcommand};
use protocol::types::id::Name;

#[derive(Debug, Subcommand)]
pub(crate) enum PowerCommand {
    /// Let neighbors power-cycle a host that has died.
    ///
    /// It asks for what is missing, reads the power state of each host as a test, and signs a runbook. It switches nothing.
    /// Run it again for new hosts.
    Add(AddPowerOptions),
}

#[derive(Debug, Args)]
pub(crate) struct AddPowerOptions {
    /// What controls the power.
    pub(crate) kind: PowerKind,
    /// Parameters of the fence agent, such as username=ops, or the url of a cloud's API. Leave out the password or the
    /// token: the command asks for it, and stores it as a secret.
    #[arg(value_name = "KEY=VALUE", value_parser = parse_pair)]
    pub(crate) values: Vec<(String, String)>,
    /// Only this host, with the address of its controller or the ID of its machine. Can be repeated.
    #[arg(long = "host", value_name = "NAME=ID", value_parser = parse_pair)]
    pub(crate) hosts: Vec<(String, String)>,
    /// Tells several accounts apart. Default: the kind.
    #[arg(long, value_parser = parse_name)]
    pub(crate) name: Option<Name>,
    /// Also accept a machine that seems to be another one, or that would lose a disk or its address.
    #[arg(long, requires = "hosts")]
    pub(crate) force: bool,
    #[command(flatten)]
    pub(crate) change: ChangeOptions,
}

#[derive(Debug, Clone, Copy, clap::ValueEnum)]
pub(crate) enum PowerKind {
    Ipmi,
    Proxmox,
    Aws,
    Hetzner,
    Digitalocean,
}

fn parse_pair(text: &str) -> Result<(String, String), &'static str> {
    let pair = text.split_once('=').filter(|(key, value)| !key.is_empty() && !value.is_empty());
    let (key, value) = pair.ok_or("write a name, \"=\" and a value")?;
    Ok((key.to_owned(), value.to_owned()))
}
