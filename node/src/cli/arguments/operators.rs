//! The commands for the keys of operators.

use super::common::{KeyOption, Shown};
use clap::Subcommand;
use protocol::types::{id::Name, time::parse_span};
use std::{path::PathBuf, time::Duration};

#[derive(Debug, Subcommand)]
pub enum OperatorCommand {
    /// Print your public key, which runbooks use to name approvers.
    Key(KeyOption),
    /// List the operator key and the browsers that may take actions.
    List(Shown),
    /// Print a link and a QR code that let one browser take actions, and wait until it is used.
    Invite {
        /// The name of the person or the device. An earlier browser with this name is replaced.
        #[arg(value_parser = Name::parse)]
        name: Name,
        /// The address at which the browser reaches this host. Default: `web_url` of the mesh,
        /// or the HTTP address of this host.
        #[arg(long)]
        url: Option<String>,
        /// How long the link is valid.
        #[arg(long, default_value = "10m", value_parser = parse_span)]
        ttl: Duration,
        #[command(flatten)]
        key: KeyOption,
    },
    /// Take away the rights of a browser.
    Remove {
        #[arg(value_parser = Name::parse)]
        name: Name,
        #[command(flatten)]
        key: KeyOption,
    },
    /// Replace your key. The old one, its join tokens and all browsers stop working at once.
    Rotate {
        /// The file for the new key. It is created if it doesn't exist.
        #[arg(value_name = "NEW_FILE")]
        new: PathBuf,
        #[command(flatten)]
        key: KeyOption,
    },
}
