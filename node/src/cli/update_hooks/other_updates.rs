//! Installs the other updates of an `apt-get upgrade` that a held version is about to stop.
//!
//! A hook can't change the plan of apt. So it repeats the command, with the held packages pinned, while the first apt
//! keeps its lock. A lasting pin would not do: it would also ignore `HEARTEN_IGNORE_HOLDS`, and outlast a hung agent.

use node_changes::updates;
use std::{
    fs::{self, File},
    io::{self, Write},
    process::{Command, Stdio},
};

/// The repeated command has it in its environment.
const IS_REPEATED: &str = "HEARTEN_OTHER_UPDATES";

const UPGRADES: [&str; 3] = ["upgrade", "dist-upgrade", "full-upgrade"];

/// The apt that has started this hook.
pub(super) struct Upgrade {
    /// Its folder in /proc.
    process: String,
    arguments: Vec<String>,
}

impl Upgrade {
    /// `None` unless it upgrades all packages. Those that an admin names may only work together.
    pub(super) fn calling() -> Option<Self> {
        let is_apt = |name: &str| ["apt", "apt-get"].contains(&name);
        let (process, _) =
            updates::callers().find(|(_, name)| name != "sh").filter(|it| is_apt(&it.1))?;
        let command = fs::read_to_string(format!("{process}/cmdline")).ok()?;
        let arguments = without_removals(command.split_terminator('\0').skip(1))?;
        std::env::var_os(IS_REPEATED).is_none().then_some(Self { process, arguments })
    }

    pub(super) fn repeat_without(&self, held: &[String]) -> io::Result<()> {
        let mut pins = tempfile::NamedTempFile::new()?;
        // The first entry for a package counts.
        for name in held {
            write!(pins, "Package: {name} {name}:any\nPin: version *\nPin-Priority: -1\n\n")?;
        }
        pins.write_all(&own_pins()?)?;
        // dpkg may ask about an edited file.
        let input = File::open(format!("{}/fd/0", self.process));
        let status = Command::new(fs::read_link(format!("{}/exe", self.process))?)
            .args(&self.arguments)
            .args(["--yes", "--no-remove", "-o", "Debug::NoLocking=true", "-o"])
            .arg(format!("Dir::Etc::Preferences={}", pins.path().display()))
            .envs([(IS_REPEATED, "1"), ("DPKG_FRONTEND_LOCKED", "true")])
            .current_dir(format!("{}/cwd", self.process))
            .stdin(input.map_or_else(|_| Stdio::null(), Stdio::from))
            .status()?;
        let error = || io::Error::other(format!("apt has ended with {status}"));
        status.success().then_some(()).ok_or_else(error)
    }
}

/// The pins of the admin, in the file that ours replaces.
fn own_pins() -> io::Result<Vec<u8>> {
    let shown =
        Command::new("apt-config").args(["shell", "A", "Dir::Etc::Preferences/f"]).output()?;
    let words = shlex::split(&String::from_utf8_lossy(&shown.stdout)).unwrap_or_default();
    let path = words.first().and_then(|it| it.strip_prefix("A="));
    match fs::read(path.ok_or_else(|| io::Error::other("apt-config names no file of pins"))?) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        other => other,
    }
}

/// A full upgrade could remove a held package to make way for the others. `None` for any other command, and for one
/// that may bring its own pins.
fn without_removals<'a>(arguments: impl Iterator<Item = &'a str>) -> Option<Vec<String>> {
    let mut all = Vec::from_iter(arguments.map(str::to_owned));
    let has_pins = |it: &String| {
        it.starts_with("-c")
            || it.starts_with("--config-file")
            || it.to_lowercase().contains("dir::etc::pref")
    };
    let is_command = |it: &String| {
        UPGRADES.contains(&it.as_str())
            || ["install", "reinstall", "remove", "purge"].contains(&it.as_str())
    };
    let place = all.iter().position(is_command).filter(|_| !all.iter().any(has_pins))?;
    if !UPGRADES.contains(&all[place].as_str()) {
        return None;
    } else if all[place] != "upgrade" {
        all.splice(place..=place, ["upgrade", "--with-new-pkgs"].map(str::to_owned));
    }
    Some(all)
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_an_upgrade_of_all_packages_is_repeated_and_it_removes_none() {
        for (command, expected) in [
            (
                "-qq -o Dpkg::Options::=--force-confold upgrade",
                Some("-qq -o Dpkg::Options::=--force-confold upgrade"),
            ),
            ("dist-upgrade -y", Some("upgrade --with-new-pkgs -y")),
            ("-y install shop tool", None),
            ("install upgrade", None),
            ("-o Dir::Etc::Preferences=/root/pins upgrade", None),
        ] {
            let found = super::without_removals(command.split(' ')).map(|it| it.join(" "));
            assert_eq!(found.as_deref(), expected);
        }
    }
}
