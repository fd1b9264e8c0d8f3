//! Options that several commands have.

use clap::{Args, ValueEnum};
use std::path::PathBuf;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, ValueEnum)]
pub enum Format {
    /// For people.
    #[default]
    Table,
    Json,
    Yaml,
}

#[derive(Debug, Clone, Copy, Default, Args)]
pub struct Shown {
    /// The output format.
    #[arg(short = 'o', long = "output", value_enum, default_value_t)]
    output: Format,
    /// The same as -o json.
    #[arg(long, conflicts_with = "output")]
    json: bool,
}

impl Shown {
    pub const fn format(self) -> Format {
        if self.json { Format::Json } else { self.output }
    }
}

#[derive(Debug, Clone, Default, Args)]
pub struct KeyOption {
    /// Your key, or its public key if ssh-agent has it. Default: ~/.config/hearten/operator.key.
    #[arg(long, value_name = "FILE", env = "HEARTEN_OPERATOR_KEY")]
    pub key: Option<PathBuf>,
}
