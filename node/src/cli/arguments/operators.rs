//! The commands for the keys of operators.

use super::common::KeyOption;
use clap::Subcommand;
use std::path::PathBuf;

#[derive(Debug, Subcommand)]
pub enum OperatorCommand {
    /// Print your public key, which runbooks use to name approvers.
    Key(KeyOption),
    /// Replace your key. The old one and its join tokens stop working at once.
    Rotate {
        /// The file for the new key. It is created if it doesn't exist.
        #[arg(value_name = "NEW_FILE")]
        new: PathBuf,
        #[command(flatten)]
        key: KeyOption,
    },
}
