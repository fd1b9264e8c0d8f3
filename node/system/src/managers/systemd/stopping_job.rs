//! Finds the job that has stopped a unit or a container, and still runs. No manager records who has asked for a stop.

use crate::facts::{
    Facts,
    processes::{self, Process},
};
use node_disk::{blocking::run_blocking, file_names::read_with_names};
use std::{fs, path::Path, time::Duration};

/// A script that has begun earlier is rather a server, or a loop.
const BEGUN_WITHIN: Duration = Duration::from_secs(3_600);
const SCRIPT_BYTES_MAX: u64 = 64 << 10;

/// Words that follow "was stopped". `stopped` is the time from the boot to the stop.
pub async fn stopping_job(facts: &Facts, name: &str, stopped: Duration) -> Option<String> {
    match running_script(facts, name.to_owned(), stopped).await {
        None if facts.places().systemd.exists() => running_unit(facts, name).await,
        found => found,
    }
}

/// A unit may have several commands, so the process of the stop may have ended.
async fn running_unit(facts: &Facts, name: &str) -> Option<String> {
    let all = facts.systemd().list().await.ok()?;
    for job in all.iter().filter(|it| it.sub == "start" && it.name != name) {
        let Ok(state) = facts.systemd().unit(&job.name).await else { continue };
        if state.commands().any(|it| has_stop(&it.words.join(" "), name)) {
            return Some(format!("probably by {}, which still runs", job.name));
        }
    }
    None
}

async fn running_script(facts: &Facts, name: String, stopped: Duration) -> Option<String> {
    let (all, proc) = (facts.processes().await, facts.places().proc.clone());
    let begun = stopped.saturating_sub(BEGUN_WITHIN).as_secs()..=stopped.as_secs();
    let search = move || {
        let mut recent = all
            .as_ref()
            .as_ref()
            .ok()?
            .iter()
            .filter(|it| begun.contains(&it.started_after_seconds));
        recent.find_map(|process| {
            let script = script_that_stops(&proc, process, &name)?;
            let unit = processes::unit_of(&proc, process.pid).map(|it| format!(" in {it}"));
            let (unit, pid) = (unit.unwrap_or_default(), process.pid);
            Some(format!("probably by {script}{unit}, which still runs as PID {pid}"))
        })
    };
    run_blocking(search).await.ok()?
}

/// A command line can have a password, so only the name of its program is returned.
fn script_that_stops(proc: &Path, process: &Process, unit: &str) -> Option<String> {
    let mut words = process.command.split(' ');
    let (program, path) =
        (words.next()?.rsplit('/').next()?, words.find(|it| !it.starts_with('-')));
    // An editor has the same arguments.
    let is_run = |text: &str| {
        text.lines().next().is_some_and(|it| it.starts_with("#!") && it.contains(program))
    };
    let file = path.map(|it| proc.join(format!("{}/cwd", process.pid)).join(it));
    let is_small =
        |it: &_| fs::metadata(it).is_ok_and(|it| it.is_file() && it.len() <= SCRIPT_BYTES_MAX);
    let text = file.filter(is_small).and_then(|it| read_with_names(it).ok());
    match path.filter(|_| text.is_some_and(|it| is_run(&it) && has_stop(&it, unit))) {
        Some(path) => Some(path.to_owned()),
        None => has_stop(&process.command, unit).then(|| format!("a command of {}", process.name)),
    }
}

fn has_stop(script: &str, unit: &str) -> bool {
    let names = [unit, unit.trim_end_matches(".service")];
    let lines = script.lines().filter(|it| !it.trim_start().starts_with('#'));
    lines.flat_map(|it| it.split([';', '&', '|'])).any(|command| {
        let words = Vec::from_iter(command.split([' ', '\t', '"', '\'']));
        words.contains(&"stop") && words.iter().any(|it| names.contains(it))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_command_that_stops_this_unit_counts() {
        for (script, expected) in [
            ("#!/bin/sh\nsystemctl stop cart shop\ntar -c /srv", true),
            ("sh -c service shop stop && rsync", true),
            ("systemctl stop 'shop.service'", true),
            ("# systemctl stop shop", false),
            ("systemctl stop cart; tar -c shop", false),
            ("systemctl stop shop-worker", false),
        ] {
            assert_eq!(has_stop(script, "shop.service"), expected, "{script}");
        }
    }
}
