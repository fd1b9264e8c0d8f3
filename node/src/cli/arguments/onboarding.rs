//! Arguments of the commands that write the first documents: `discover`, `recipe` and `import`.

use super::{
    common::Shown,
    documents::ChangeOptions,
    values::{parse_name, parse_one_label},
};
use clap::{Args, Subcommand};
use protocol::types::id::Name;
use std::path::PathBuf;

#[derive(Debug, Clone, Args)]
pub(crate) struct RecipeFolder {
    /// A folder with your own recipes. Default: /etc/hearten/recipes.
    #[arg(long, value_name = "DIR", env = "HEARTEN_RECIPES")]
    pub(crate) recipes: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub(crate) struct DiscoverOptions {
    /// Show the changes and sign them, instead of printing the documents.
    #[arg(long)]
    pub(crate) apply: bool,
    /// The runbooks only record what they would do.
    #[arg(long)]
    pub(crate) shadow: bool,
    /// Also use a recipe that is only used on request, such as `rolling`. Can be repeated.
    #[arg(long, value_name = "RECIPE")]
    pub(crate) with: Vec<String>,
    #[command(flatten)]
    pub(crate) folder: RecipeFolder,
    #[command(flatten)]
    pub(crate) change: ChangeOptions,
}

#[derive(Debug, Subcommand)]
pub(crate) enum RecipeCommand {
    /// List the recipes.
    List {
        #[command(flatten)]
        folder: RecipeFolder,
        #[command(flatten)]
        shown: Shown,
    },
    /// Print a recipe.
    Show {
        name: String,
        #[command(flatten)]
        folder: RecipeFolder,
    },
    /// Run the tests of recipes in virtual time. Nothing is executed.
    Test {
        /// Default: all recipes.
        names: Vec<String>,
        #[command(flatten)]
        folder: RecipeFolder,
    },
}

#[derive(Debug, Subcommand)]
pub(crate) enum ImportCommand {
    /// Translate a control file of Monit, with its includes.
    Monit(ImportOptions),
    /// Write a check for each job of a crontab, and the lines that report the jobs.
    Cron {
        file: PathBuf,
        /// The host of the crontab. Default: this one.
        #[arg(long, value_parser = parse_name)]
        host: Option<Name>,
        /// The owner of a user's crontab, whose lines have no column for the user.
        #[arg(long)]
        user: Option<String>,
        /// The lines name their users, as in /etc/crontab. This is usually recognized.
        #[arg(long, conflicts_with = "user")]
        system: bool,
        #[command(flatten)]
        shown: Shown,
    },
    /// Translate the commands in a configuration of NRPE, with its includes.
    Nrpe(ImportOptions),
}

#[derive(Debug, Args)]
pub(crate) struct ImportOptions {
    pub(crate) file: PathBuf,
    /// The checks are for the hosts with this label. Can be repeated. Default: all hosts.
    #[arg(long = "where", value_name = "KEY=VALUE", value_parser = parse_one_label)]
    pub(crate) labels: Vec<(String, String)>,
    #[command(flatten)]
    pub(crate) shown: Shown,
}
