//! Options that a command has got after its release.
//!
//! Programs can build the released types of options field by field, so these get no new fields.

use clap::{Arg, ArgMatches, Args, FromArgMatches};

#[derive(Debug, Clone, Args)]
pub(crate) struct LaterUpOptions {
    /// Install the agent as a service of systemd, start it, and return.
    #[arg(long)]
    pub(crate) service: bool,
}

/// For `#[command(args = ...)]`.
pub(super) fn declared<T: Args>() -> Vec<Arg> {
    T::augment_args(clap::Command::new("later")).get_arguments().cloned().collect()
}

/// The arguments of the innermost command.
#[derive(Debug, Clone)]
pub(crate) struct Later<'a>(&'a ArgMatches);

impl<'a> Later<'a> {
    pub(crate) fn of(matches: &'a ArgMatches) -> Self {
        matches.subcommand().map_or(Self(matches), |(_, inner)| Self::of(inner))
    }

    /// The command must have declared these options.
    pub(crate) fn options<T: FromArgMatches>(&self) -> T {
        T::from_arg_matches(self.0).unwrap_or_else(|error| error.exit())
    }
}
