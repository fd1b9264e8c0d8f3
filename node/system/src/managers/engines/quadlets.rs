//! Finds out who has ended a container that a unit runs. For systemd, `podman stop` looks like a crash.
//!
//! Podman logs no stop for a container that is removed at its end. But the journal knows which process has logged
//! each event, and after a crash, the unit removes the container itself.

use super::answers::Details;
use crate::{
    facts::{Facts, processes::Process, service_memory::uptime},
    managers::systemd::journal,
};
use protocol_watch::{
    ServiceId,
    life::{Life, ServiceRun},
};
use serde::Deserialize;
use std::time::Duration;

/// A variable of the unit, and a label of its container.
pub(super) const UNIT: &str = "PODMAN_SYSTEMD_UNIT";

/// Engines log a stop after the end of the container. A step waits this long for that.
pub(super) const LOGGED_WITHIN: Duration = Duration::from_secs(3);

pub(crate) fn is_named_in(environment: &[String]) -> bool {
    environment.iter().any(|variable| variable.split('=').next() == Some(UNIT))
}

/// For a container in the state "stopping".
pub(super) fn record_stopping(facts: &Facts, details: &Details) {
    if let Some(unit) = details.label(UNIT) {
        facts.services().live(&ServiceId::unit(unit), Life::Stopping);
    }
}

/// Call this right after the end of a container. The command that has stopped it still waits for that end.
pub async fn record_waiting_stop(facts: &Facts, details: &Details) {
    if details.label(UNIT).is_none() {
        return;
    }
    facts.forget();
    let stops = |one: &Process| {
        one.uid == 0
            && one.name == "podman"
            && is_stop(&one.command, details.name.trim_start_matches('/'), &details.id)
    };
    if facts.processes().await.iter().flatten().any(stops) {
        record_stopping(facts, details);
    }
}

fn is_stop(command: &str, name: &str, id: &str) -> bool {
    // A shorter number is the time limit.
    let is_id = |word: &str| word.len() > 3 && id.starts_with(word);
    let mut arguments = command.split(' ').skip_while(|word| *word != "stop").skip(1);
    arguments.any(|word| [name, "-a", "--all"].contains(&word) || is_id(word))
}

/// Reads the events of a unit that has failed, once for each run.
pub(crate) async fn record_stop(
    facts: &Facts,
    unit: &ServiceId,
    run: ServiceRun,
    down_for: Duration,
) {
    if facts.services().get(unit).was_stopped.is_some() {
        return;
    }
    tokio::time::sleep(LOGGED_WITHIN.saturating_sub(down_for)).await;
    let matches = ["_UID=0", "PODMAN_EVENT=died", "PODMAN_EVENT=stop", "PODMAN_EVENT=remove"];
    let was_stopped = was_stopped(
        &unit.name,
        journal::entries(&matches, uptime().saturating_sub(run.started)).await,
    );
    facts.services().live(unit, Life::QuadletEnded { run: run.id, was_stopped });
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Logged {
    #[serde(rename = "PODMAN_EVENT")]
    event: String,
    /// In JSON.
    #[serde(rename = "PODMAN_LABELS")]
    labels: String,
    /// A busy journal lacks this if the process has ended first.
    #[serde(rename = "_SYSTEMD_CGROUP")]
    cgroup: Option<String>,
    #[serde(rename = "_CMDLINE")]
    command: String,
}

/// `None` if the author of the removal is unknown.
fn was_stopped(unit: &str, mut events: Vec<Logged>) -> Option<bool> {
    events.retain(|one| {
        serde_json::from_str::<serde_json::Value>(&one.labels).is_ok_and(|labels| labels[UNIT] == unit)
            // Any command of Podman can be the first to see a death.
            && (one.event != "died" || one.command.split(' ').any(|word| word == "stop"))
    });
    let is_foreign =
        |one: &Logged| one.cgroup.as_ref().map(|path| path.split('/').all(|part| part != unit));
    let authors = Vec::from_iter(events.iter().map(is_foreign));
    if authors.contains(&Some(true)) {
        Some(true)
    } else {
        (!authors.contains(&None)).then_some(false)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stop_of_another_container_is_no_stop() {
        let stops = |command| is_stop(command, "shop", "10ab77");
        assert!(
            ["podman stop shop", "podman container stop -a", "podman stop 10ab"]
                .into_iter()
                .all(stops)
        );
        assert!(
            !["podman stop -t 10 shop-2", "podman exec shop stop", "podman ps -a"]
                .into_iter()
                .any(stops)
        );
    }

    #[test]
    fn author_of_an_event_tells_a_stop_from_a_crash() {
        for (event, unit, cgroup, command, expected) in [
            ("remove", "a", Some("/system.slice/a/runtime"), "", Some(false)),
            ("remove", "a", Some("/user.slice"), "", Some(true)),
            ("remove", "b", Some("/user.slice"), "", Some(false)),
            ("remove", "a", None, "", None),
            ("died", "a", Some("/user.slice"), "podman ps", Some(false)),
            ("died", "a", Some("/user.slice"), "podman stop a", Some(true)),
        ] {
            let (labels, cgroup) =
                (serde_json::json!({ UNIT: unit }).to_string(), cgroup.map(str::to_owned));
            let logged =
                Logged { event: event.to_owned(), labels, cgroup, command: command.to_owned() };
            assert_eq!(was_stopped("a", vec![logged]), expected, "{event} {command}");
        }
    }
}
