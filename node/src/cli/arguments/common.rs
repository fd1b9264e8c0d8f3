//! Options that several commands have.

use super::values::parse_one_label;
use clap::{ArgMatches, Args, ValueEnum};
use std::path::PathBuf;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum Format {
    /// For people.
    #[default]
    Table,
    Json,
    Yaml,
}

#[derive(Debug, Clone, Copy, Default, Args)]
pub(crate) struct Shown {
    /// The output format.
    #[arg(short = 'o', long = "output", value_enum, default_value_t)]
    output: Format,
    /// The same as -o json.
    #[arg(long, conflicts_with = "output")]
    json: bool,
}

impl Shown {
    pub(crate) const fn format(self) -> Format {
        if self.json { Format::Json } else { self.output }
    }
}

#[derive(Debug, Clone, Default, Args)]
pub(crate) struct KeyOption {
    /// Your key, or its public key if ssh-agent has it. Default: ~/.config/hearten/operator.key.
    #[arg(long, value_name = "FILE", env = KEY_VARIABLE)]
    pub(crate) key: Option<PathBuf>,
}

const KEY_VARIABLE: &str = "HEARTEN_OPERATOR_KEY";

/// The value of `--key` in any command, or of its variable if the command has no such option.
pub(crate) fn named_key(matches: &ArgMatches) -> Option<PathBuf> {
    if let Some((_, inner)) = matches.subcommand() {
        return named_key(inner);
    }
    let given = matches.try_get_one::<PathBuf>("key").ok().flatten().cloned();
    given.or_else(|| {
        std::env::var_os(KEY_VARIABLE).filter(|path| !path.is_empty()).map(PathBuf::from)
    })
}

#[derive(Debug, Clone, Default, Args)]
pub(crate) struct OtherHost {
    /// Another host than this one, by name or id. This needs the key of an approver.
    #[arg(long)]
    pub(crate) host: Option<String>,
    #[command(flatten)]
    pub(crate) key: KeyOption,
}

/// Chooses several hosts.
#[derive(Debug, Clone, Default, Args)]
pub(crate) struct ManyHosts {
    /// All hosts with this label. Can be repeated.
    #[arg(long = "where", value_name = "KEY=VALUE", value_parser = parse_one_label, conflicts_with = "host")]
    pub(crate) labels: Vec<(String, String)>,
    /// All hosts to which it applies.
    #[arg(long, conflicts_with_all = ["host", "labels"])]
    pub(crate) all: bool,
}

impl ManyHosts {
    pub(crate) const fn is_given(&self) -> bool {
        self.all || !self.labels.is_empty()
    }
}
