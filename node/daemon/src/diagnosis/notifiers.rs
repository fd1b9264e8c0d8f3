//! Checks that this host has the secrets of all notifiers, and reaches their servers. It sends no
//! message, because that could wake a person.

use crate::{context::Daemon, notifications::delivery};
use node_actions::{notifiers as notify, notifiers::Destination};
use node_api::concern::{Area, Concern, edit};
use protocol::{document::command::Command, types::id::Name};
use rustix::fs::{Access, access};

pub(super) async fn diagnose(daemon: &Daemon) -> Vec<Concern> {
    let area = Area::Notifiers;
    let names: Vec<Name> = daemon
        .agent()
        .ledger()
        .documents()
        .notifiers()
        .filter(|one| one.is_a_way())
        .map(|one| one.name.clone())
        .collect();
    let examined = futures::future::join_all(names.iter().map(|name| examine(daemon, name))).await;
    let overall = if names.is_empty() {
        area.warning(
            "there is none, so no person learns of failed repairs",
            "hearten help notifications",
        )
    } else {
        area.ok("this host has their secrets, and reaches their servers")
    };
    examined.into_iter().filter_map(Result::err).chain([overall]).collect()
}

async fn examine(daemon: &Daemon, name: &Name) -> Result<(), Concern> {
    let (now, test) = (daemon.now(), format!("hearten notifier test {name}"));
    let problem =
        |what: &str, command: &str| Area::Notifiers.problem(format!("{name} {what}"), command);
    let found = daemon.agent().test_message(name, now);
    let (notifier, message) = found.map_err(|why| problem("cannot be used", &test).because(why))?;
    let destination =
        notify::destination(&daemon.host.secrets, &notifier, &message).map_err(|error| {
            let command = format!("(umask 077; {})", edit(daemon.host.secrets.path()));
            problem("lacks a valid secret on this host", &command).because(error.why)
        })?;
    match destination {
        Destination::Server(address) => delivery::connect(daemon, &notifier, &message, &address)
            .await
            .map_err(|why| problem("cannot reach its server", &test).because(why)),
        Destination::Command(Command::Argv(words)) => {
            let missing = words
                .first()
                .filter(|path| path.starts_with('/') && access(*path, Access::EXEC_OK).is_err());
            missing
                .map_or(Ok(()), |path| Err(problem("cannot run its program", &test).because(path)))
        }
        Destination::Command(Command::Script(_)) => Ok(()),
    }
}
