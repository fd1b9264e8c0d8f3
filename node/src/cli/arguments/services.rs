//! The options of `hearten watch`, `hearten unwatch` and `hearten ignore`.

use super::ChangeOptions;
use clap::Args;
use std::path::PathBuf;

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
