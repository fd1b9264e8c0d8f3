//! Commands that came after a release. Its enums of commands can't get variants.

use super::{
    ChangeOptions, Cli, Since,
    common::{KeyOption, Shown},
    values::{parse_name, parse_since, parse_some_time},
};
use clap::{ArgMatches, Args, Command, CommandFactory, FromArgMatches, Subcommand};
use protocol::types::id::Name;
use std::path::PathBuf;

/// Watch a service, a site, or the jobs of cron.
///
/// A service is watched on every host that runs it, now or later. Several hosts ask a site.
#[derive(Debug, Args)]
pub(crate) struct WatchOptions {
    /// A unit of systemd, `container:NAME`, or the address of a site.
    #[arg(
        value_name = "UNIT|CONTAINER|URL",
        required_unless_present = "cron",
        default_value = "",
        hide_default_value = true
    )]
    pub(crate) subject: String,
    /// The address at which the service shows its health, such as `http://127.0.0.1:8000/health`.
    #[arg(value_name = "URL")]
    pub(crate) health: Option<String>,
    /// Watch the jobs in these crontabs, or in all of this host. It shows how it edits their lines, and asks.
    #[arg(long, value_name = "FILE", num_args = 0.., conflicts_with_all = ["subject", "propose"])]
    pub(crate) cron: Option<Vec<PathBuf>>,
    /// Don't ask before editing a crontab.
    #[arg(long, requires = "cron")]
    pub(crate) yes: bool,
    #[command(flatten)]
    pub(crate) change: ChangeOptions,
}

/// Leave a service alone on one host: no checks, repairs or messages.
#[derive(Debug, Args)]
pub(crate) struct IgnoreOptions {
    /// A service or a site, as `hearten status` shows it, a check, or the ID of a risk.
    pub(crate) name: String,
    /// Another host than this one.
    #[arg(long)]
    pub(crate) host: Option<String>,
    /// Watch it again.
    #[arg(long)]
    pub(crate) undo: bool,
    #[command(flatten)]
    pub(crate) change: ChangeOptions,
}

/// Remove what `hearten watch` has added for a service or a site.
///
/// If it has added nothing, this removes your own checks for it, with their runbooks. Recipes stay.
#[derive(Debug, Args)]
pub(crate) struct UnwatchOptions {
    /// As you gave it to `hearten watch`, or as `hearten status` shows it.
    #[arg(required_unless_present = "cron", default_value = "", hide_default_value = true)]
    pub(crate) name: String,
    /// Restore the lines that `hearten watch --cron` has edited in these crontabs, or in all of this host.
    #[arg(long, value_name = "FILE", num_args = 0.., conflicts_with_all = ["name", "propose"])]
    pub(crate) cron: Option<Vec<PathBuf>>,
    #[command(flatten)]
    pub(crate) change: ChangeOptions,
}

/// Remove a notifier, and the secrets that were added with it.
#[derive(Debug, Args)]
pub(crate) struct RemoveNotifierOptions {
    /// Its name, as `hearten notifier list` shows it.
    #[arg(value_parser = parse_name)]
    pub(crate) name: Name,
    #[command(flatten)]
    pub(crate) change: ChangeOptions,
}

/// Write the active documents into a directory, for Git.
#[derive(Debug, Args)]
pub(crate) struct ExportOptions {
    /// It is created if necessary. An earlier export in it is updated, but your own files and edits stay.
    #[arg(value_name = "DIR")]
    pub(crate) folder: PathBuf,
}

/// List what has changed on this host, newest first.
///
/// It covers /etc, the files of the watched services, the packages, the mounts and the firewall. Passwords are left out.
#[derive(Debug, Args)]
pub(crate) struct ChangesOptions {
    /// Only changes since this time (RFC 3339), or within this duration (2h).
    #[arg(long, value_name = "TIME|DURATION", value_parser = parse_since, default_value = "7d")]
    pub(crate) since: Since,
    /// Also print the changed lines.
    #[arg(long)]
    pub(crate) diff: bool,
    #[command(flatten)]
    pub(crate) shown: Shown,
}

/// Take back a change on this host.
///
/// It shows the real difference, and asks. If the service then fails, the present files return. Run it again to take
/// back the undo.
#[derive(Debug, Args)]
pub(crate) struct UndoOptions {
    /// A service, a file or a folder. A path begins with `/` or `./`.
    #[arg(value_name = "SERVICE|PATH", required = true)]
    pub(crate) targets: Vec<String>,
    /// Go back to this time (RFC 3339), or by this duration (2h). By default, only the latest change goes back.
    #[arg(long, value_name = "TIME|DURATION", value_parser = parse_since)]
    pub(crate) to: Option<Since>,
    /// Also restore files that may have got another password, key or list of users.
    #[arg(long)]
    pub(crate) passwords: bool,
    /// Only show the difference.
    #[arg(long, conflicts_with = "yes")]
    pub(crate) show: bool,
    /// Don't ask.
    #[arg(long)]
    pub(crate) yes: bool,
    #[command(flatten)]
    pub(crate) shown: Shown,
}

/// Let neighbors power-cycle a host that has died.
///
/// It asks for what is missing, reads the power state of each host as a test, and signs a runbook. It switches nothing.
/// Run it again for new hosts.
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

/// List or lift the holds of packages that have broken a host.
#[derive(Debug, Subcommand)]
pub(crate) enum HoldCommand {
    /// List the versions that similar hosts leave out.
    List {
        /// Only those that this host leaves out.
        #[arg(long)]
        here: bool,
        #[command(flatten)]
        shown: Shown,
    },
    /// Let all hosts install a held package again, and those that were held with it.
    Lift {
        /// Its name, as `hearten hold list` shows it.
        package: String,
        #[command(flatten)]
        key: KeyOption,
    },
    /// Put off the next try of a held package, and the daily question about it.
    Extend {
        /// Its name, as `hearten hold list` shows it.
        package: String,
        /// How much longer it is held.
        #[arg(long = "for", value_name = "DURATION", default_value = "3d", value_parser = parse_some_time)]
        lasts: std::time::Duration,
        #[command(flatten)]
        key: KeyOption,
    },
    /// apt and the units of automatic updates call this.
    #[command(hide = true)]
    Hook {
        /// Where they are.
        stage: HookStage,
    },
}

#[derive(Debug, Clone, Copy, clap::ValueEnum)]
pub(crate) enum HookStage {
    NewLists,
    AutomaticUpdate,
    Installation,
}

#[derive(Debug)]
pub(crate) enum LaterCommand {
    Hold(HoldCommand),
    Watch(WatchOptions),
    Unwatch(UnwatchOptions),
    Ignore(IgnoreOptions),
    ListNotifiers(Shown),
    RemoveNotifier(RemoveNotifierOptions),
    Export(ExportOptions),
    Changes(ChangesOptions),
    Undo(UndoOptions),
    AddPower(AddPowerOptions),
}

/// All commands.
pub(crate) fn root() -> Command {
    let watch = WatchOptions::augment_args(Command::new("watch"));
    let export = ExportOptions::augment_args(Command::new("export"));
    let changes = ChangesOptions::augment_args(Command::new("changes"));
    let undo = UndoOptions::augment_args(Command::new("undo"));
    let power = Command::new("power")
        .about("Let neighbors power-cycle dead hosts")
        .subcommand_required(true)
        .arg_required_else_help(true)
        .subcommand(AddPowerOptions::augment_args(Command::new("add")));
    let hold = HoldCommand::augment_subcommands(Command::new("hold"))
        .subcommand_required(true)
        .arg_required_else_help(true);
    let unwatch = UnwatchOptions::augment_args(Command::new("unwatch"));
    let ignore = IgnoreOptions::augment_args(Command::new("ignore"));
    let notifiers = [
        Shown::augment_args(Command::new("list")).about("List the notifiers").long_about(None),
        RemoveNotifierOptions::augment_args(Command::new("remove")),
    ];
    Cli::command()
        .subcommands([watch, unwatch, ignore, changes, undo, power, hold])
        .mut_subcommand("notifier", |all| all.subcommands(notifiers))
        .mut_subcommand("document", |all| all.subcommand(export))
}

impl LaterCommand {
    /// `None` for a released command.
    pub(crate) fn of(matches: &ArgMatches) -> Option<Self> {
        let (name, own) = matches.subcommand()?;
        let read = match (name, own.subcommand()) {
            ("watch", _) => WatchOptions::from_arg_matches(own).map(Self::Watch),
            ("unwatch", _) => UnwatchOptions::from_arg_matches(own).map(Self::Unwatch),
            ("ignore", _) => IgnoreOptions::from_arg_matches(own).map(Self::Ignore),
            ("notifier", Some(("list", own))) => {
                Shown::from_arg_matches(own).map(Self::ListNotifiers)
            }
            ("notifier", Some(("remove", own))) => {
                RemoveNotifierOptions::from_arg_matches(own).map(Self::RemoveNotifier)
            }
            ("changes", _) => ChangesOptions::from_arg_matches(own).map(Self::Changes),
            ("undo", _) => UndoOptions::from_arg_matches(own).map(Self::Undo),
            ("document", Some(("export", own))) => {
                ExportOptions::from_arg_matches(own).map(Self::Export)
            }
            ("hold", _) => HoldCommand::from_arg_matches(own).map(Self::Hold),
            ("power", Some((_, own))) => AddPowerOptions::from_arg_matches(own).map(Self::AddPower),
            _ => return None,
        };
        Some(read.unwrap_or_else(|error| error.exit()))
    }
}
