//! Tells a stop from a crash for a check without `service` whose runbook starts a program, as those from Monit do.
//!
//! Such a document doesn't say which manager knows the service. An init script, for example, only has a unit on some
//! hosts. So the host notes who runs the service while the check passes, and asks that manager when it fails.

use super::state::{Phase, ServiceState};
use protocol_documents::{Runbook, command::Command, spec::ServiceName};
use protocol_types::id::Name;

/// Each script of `hearten import monit` begins like this.
pub const IMPORTED_SCRIPT: &str = "exec /bin/sh <<'END'\nruns() ";

/// The names that the import gives to its steps.
const IMPORTED_STEPS: [&str; 3] = ["start", "restart", "run the program"];

/// The first step of a runbook starts the service of its check with a program of the user.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Launch {
    /// The unit or container that the program names.
    pub service: Option<ServiceName>,
}

impl Launch {
    /// `None` for other commands that a person has written. They may be meant to undo a stop.
    pub fn of(check: &Name, runbook: &Runbook) -> Option<Self> {
        let step = runbook.steps.first().filter(|it| !it.is_built_in_repair())?;
        let is_imported = runbook.name == *check && IMPORTED_STEPS.contains(&step.name.as_str());
        let (text, fits) = match step.action.command()? {
            Command::Script(text) => (text.clone(), text.starts_with(IMPORTED_SCRIPT)),
            Command::Argv(words) => (words.join(" "), words.first()?.starts_with('/')),
        };
        let words = text.split(|it: char| it.is_whitespace() || ";'\"".contains(it));
        let words = Vec::from_iter(words.filter(|it| !it.is_empty()));
        // A script starts its own service before those that depend on it.
        let service = (0..words.len()).find_map(|at| started_by(&words[at..]));
        (step.has_start_program() || (is_imported && fits)).then_some(Self { service })
    }
}

/// The service that a command line starts or restarts through a manager of the system.
fn started_by(words: &[&str]) -> Option<ServiceName> {
    let (path, rest) = words.split_first()?;
    let (folder, program) = path.rsplit_once('/').unwrap_or(("", path));
    let is_elsewhere = |it: &&str| ["--user", "-H", "-M"].contains(it);
    let mut arguments =
        rest.iter().copied().take_while(|it| !is_elsewhere(it)).filter(|it| !it.starts_with('-'));
    let (first, second) = (arguments.next()?, arguments.next());
    let (verb, service) = match program {
        _ if folder.ends_with("/init.d") => (first, ServiceName::unit(program)),
        "service" | "invoke-rc.d" => (second?, ServiceName::unit(first)),
        "systemctl" => (first, ServiceName::unit(second?)),
        "docker" | "podman" if first == "container" => {
            (second?, ServiceName::Container(arguments.next()?.to_owned()))
        }
        "docker" | "podman" => (first, ServiceName::Container(second?.to_owned())),
        _ => return None,
    };
    let is_name = service.as_str().chars().all(|it| it.is_alphanumeric() || "-_.@".contains(it));
    (is_name && ["start", "restart"].contains(&verb)).then_some(service)
}

/// The service that a command only starts, if its manager is sure to be there. `hearten repair` can do the same.
pub fn only_started_by(words: &[&str]) -> Option<ServiceName> {
    let [path, "start", _] = words else { return None };
    let has_manager = matches!(path.rsplit('/').next(), Some("systemctl" | "docker"));
    started_by(words).filter(|it| {
        has_manager && !matches!(it, ServiceName::Unit(name) if !name.ends_with(".service"))
    })
}

/// The facts about a service that has run in this boot, and whose check fails.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Absence<'a> {
    /// According to the manager that has run it. `None` if that doesn't follow its processes.
    pub(crate) managed: Option<(&'a Phase, ServiceState)>,
    /// The check names a pid file, and that is gone.
    pub(crate) lacks_pid_file: bool,
}

impl Absence<'_> {
    /// The state of a service that no step may start.
    pub(crate) fn stop(self) -> Option<ServiceState> {
        use ServiceState::{Disabled, Masked, Paused, Stopped};
        match self.managed {
            Some((Phase::Ended(_), state @ (Stopped | Disabled | Masked))) => Some(state),
            Some((Phase::Paused, _)) => Some(Paused),
            // systemd also removes the pid file after a crash.
            Some(_) => None,
            None => self.lacks_pid_file.then_some(Stopped),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::life::{End, Exit};
    use std::time::Duration;

    #[test]
    fn each_way_to_ask_a_manager_names_its_service() {
        for (line, expected, is_only_start) in [
            ("/usr/bin/systemctl start shop", Some("shop.service"), true),
            ("/usr/bin/systemctl start shop.target", Some("shop.target"), false),
            ("/bin/systemctl --no-block restart shop@1.service", Some("shop@1.service"), false),
            ("/usr/sbin/service shop start", Some("shop.service"), false),
            ("/etc/rc.d/init.d/shop restart", Some("shop.service"), false),
            ("/usr/bin/docker start shop", Some("container:shop"), true),
            ("/usr/bin/podman container restart shop", Some("container:shop"), false),
            ("/usr/bin/systemctl --user start shop", None, false),
            ("/usr/bin/systemctl stop shop", None, false),
            ("/usr/bin/systemctl start $UNIT", None, false),
            ("/srv/shop/bin/shop start", None, false),
        ] {
            let (words, expected) =
                (Vec::from_iter(line.split(' ')), expected.map(ServiceName::parse));
            assert_eq!(started_by(&words), expected, "{line}");
            assert_eq!(only_started_by(&words), expected.filter(|_| is_only_start), "{line}");
        }
    }

    #[test]
    fn pid_file_only_counts_without_a_manager() {
        use ServiceState::{Crashed, Masked, Serving, Stopped};
        let ended = Phase::Ended(End {
            was_requested: None,
            exit: Exit::Unknown,
            ran_for: Duration::from_secs(60),
            was_retried: false,
            age: Duration::ZERO,
        });
        for (managed, lacks_pid_file, expected) in [
            (None, true, Some(Stopped)),
            (None, false, None),
            (Some((&ended, Crashed)), true, None),
            (Some((&ended, Stopped)), false, Some(Stopped)),
            (Some((&Phase::Running(None), Serving)), true, None),
            (Some((&Phase::Running(None), Masked)), false, None),
        ] {
            let absence = Absence { managed, lacks_pid_file };
            assert_eq!(absence.stop(), expected, "{absence:?}");
        }
    }
}
