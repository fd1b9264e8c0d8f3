//! Finds the units that do one piece of another service's work. Their failure is routine, so `*` leaves them out.

use super::{client::Systemd, error::SystemdError, unit::UnitState};
use std::{collections::BTreeSet, ops::RangeInclusive};

/// With these exit codes, systemd says that it could not run the program; see systemd.exec(5).
const CANNOT_RUN: RangeInclusive<i32> = 200..=245;

/// So many failed connections are examined, which bounds the work for a socket on the internet.
const EXAMINED_MAX: usize = 32;

/// Removes them from these names. If the program for a socket can't run at all, one of its units stays.
pub async fn without(systemd: &Systemd, names: Vec<String>) -> Result<Vec<String>, SystemdError> {
    let sockets = systemd.known_units(|unit| unit.name.ends_with(".socket")).await?;
    let accepting =
        BTreeSet::from_iter(sockets.iter().filter(|it| it.accept).map(|it| it.name.clone()));
    let (mut kept, mut broken, mut examined) = (Vec::new(), BTreeSet::new(), 0);
    for name in names {
        let socket = name.split_once('@').map(|(prefix, _)| format!("{prefix}.socket"));
        let counts = match socket.filter(|socket| accepting.contains(socket)) {
            Some(socket) => {
                examined += 1;
                examined <= EXAMINED_MAX
                    && CANNOT_RUN.contains(&systemd.known_unit(&name).await?.exec_main_status)
                    && broken.insert(socket)
            }
            None => !is_health_check(&*systemd.known_unit(&name).await?),
        };
        kept.extend(counts.then_some(name));
    }
    Ok(kept)
}

/// Podman runs each health check as a unit. The check of its container knows what a failure means.
fn is_health_check(state: &UnitState) -> bool {
    state.unit_file_state == "transient"
        && state.exec_start.iter().any(|command| {
            command.program.ends_with("/podman")
                && command.words.iter().any(|it| it == "healthcheck")
        })
}
