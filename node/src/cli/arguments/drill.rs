//! The options of `hearten drill` and `hearten runbook promote`.

use super::{
    common::{KeyOption, Shown},
    values::{parse_name, parse_some_time},
};
use clap::Args;
use protocol::types::id::Name;
use std::{path::PathBuf, time::Duration};

#[derive(Debug, Args)]
pub(crate) struct DrillOptions {
    /// Use these files or directories instead of the documents of the mesh. Without a mesh, their `[[host]]` documents are the hosts.
    #[arg(long, value_name = "DIR", num_args = 1..)]
    pub(crate) documents: Vec<PathBuf>,
    /// Only show what happens if this host dies now.
    #[arg(long, value_name = "NAME", value_parser = parse_name)]
    pub(crate) host: Option<Name>,
    /// How soon a problem that is not repaired has to reach a person.
    #[arg(long, value_name = "DURATION", default_value = "15m", value_parser = parse_some_time)]
    pub(crate) within: Duration,
    /// Write a test for each surprise into this new file.
    #[arg(long, value_name = "FILE")]
    pub(crate) tests: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) shown: Shown,
}

#[derive(Debug, Args)]
pub(crate) struct PromoteOptions {
    #[arg(value_parser = parse_name)]
    pub(crate) name: Name,
    /// Sign without asking.
    #[arg(long)]
    pub(crate) yes: bool,
    /// Promote it although its record doesn't recommend that.
    #[arg(long)]
    pub(crate) force: bool,
    /// Change nothing until another author approves it with `hearten review`.
    #[arg(long)]
    pub(crate) propose: bool,
    #[command(flatten)]
    pub(crate) key: KeyOption,
}
