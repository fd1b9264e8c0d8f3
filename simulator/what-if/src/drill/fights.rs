//! Finds runbooks that undo each other: one stops a unit for good, and the other one starts it again.
//!
//! The commands only name the candidates. The simulation shows whether the second runbook really acts.

use super::{
    choice::failing_name,
    fault::{Part, Place, Repair, Stage, event},
    judge::end_of_step,
};
use crate::script::{Script, check_says, row};
use protocol::{
    document::{Mode, Probe, Runbook, Step, careful_steps::is_built_in},
    drill_report::{Surprise, SurpriseKind},
    types::id::Name,
};
use std::time::Duration;

const STOPS: [&str; 4] = ["stop", "disable", "mask", "kill"];
pub(super) const STARTS: [&str; 5] =
    ["start", "restart", "reload-or-restart", "try-restart", "enable"];

#[derive(Debug)]
pub(super) struct Candidate<'a> {
    stopper: &'a Runbook,
    step: &'a Step,
    unit: String,
    starter: &'a Runbook,
    host: &'a Name,
}

/// The units to which a step does one of these things.
pub(super) fn units(step: &Step, verbs: &[&str]) -> Vec<String> {
    let script = step
        .action
        .command()
        .map(|command| command.texts().map(String::as_str).collect::<Vec<_>>().join(" "))
        .unwrap_or_default();
    let mut units = Vec::new();
    for command in script.split(['\n', ';', '&', '|']) {
        let words = command
            .split_whitespace()
            .map(|word| word.trim_matches(['"', '\'']))
            .filter(|word| !word.starts_with('-'));
        let words: Vec<&str> = words
            .map(|word| word.rsplit('/').next().unwrap_or(word))
            .skip_while(|word| !["systemctl", "service"].contains(word))
            .collect();
        match words[..] {
            ["systemctl", verb, ref all @ ..] if verbs.contains(&verb) => {
                units.extend(all.iter().copied())
            }
            ["service", unit, verb, ..] if verbs.contains(&verb) => units.push(unit),
            _ => {}
        }
    }
    units.into_iter().map(|unit| unit.trim_end_matches(".service").to_owned()).collect()
}

pub(super) fn candidates<'a>(stage: &Stage<'a>) -> Vec<Candidate<'a>> {
    let acting = || stage.catalog.runbooks().filter(|runbook| runbook.mode != Mode::Shadow);
    let check_of =
        |runbook: &Runbook| runbook.on.check().and_then(|name| stage.catalog.check(name));
    let mut found = Vec::new();
    for stopper in acting() {
        let mut words =
            stopper.steps.iter().filter_map(|step| step.action.command()).flat_map(|it| it.texts());
        if words.any(|text| text.contains("hearten pause") || text.contains("hearten maintenance"))
        {
            continue;
        }
        for (place, step) in stopper.steps.iter().enumerate() {
            let comes_back = |unit: &String| {
                stopper.steps[place..]
                    .iter()
                    .any(|later| later.reboot || units(later, &STARTS).contains(unit))
            };
            for unit in units(step, &STOPS).into_iter().filter(|unit| !comes_back(unit)) {
                let starts = |other: &&Runbook| {
                    let watches = check_of(other).is_some_and(|it| matches!(&it.probe, Probe::Unit(it) if !it.only_failed && it.name.trim_end_matches(".service") == unit));
                    // A recipe leaves a stopped service alone.
                    let mut commands = other.steps.iter().filter_map(|it| it.action.command());
                    let watches = watches && !commands.any(is_built_in);
                    other.name != stopper.name
                        && check_of(other).is_some()
                        && (watches
                            || other.steps.iter().any(|it| units(it, &STARTS).contains(&unit)))
                };
                for starter in acting().filter(starts) {
                    let selectors = [stopper, starter]
                        .into_iter()
                        .flat_map(|it| {
                            [Some(&it.selector), check_of(it).map(|check| &check.selector)]
                        })
                        .flatten();
                    let host = stage.mesh.hosts.iter().find(|host| {
                        host.is_up && selectors.clone().all(|it| it.fits(&host.labels))
                    });
                    found.extend(host.map(|host| Candidate {
                        stopper,
                        step,
                        unit: unit.clone(),
                        starter,
                        host: &host.name,
                    }));
                }
            }
        }
    }
    found
}

pub(super) fn play(
    stage: &Stage<'_>,
    candidate: &Candidate<'_>,
) -> Result<Option<Surprise>, String> {
    let Candidate { stopper, step, ref unit, starter, host } = *candidate;
    let [cause, victim] =
        [stopper, starter].map(|it| it.on.check().and_then(|name| stage.catalog.check(name)));
    let (Some(victim), Some(first)) =
        (victim.and_then(failing_name), starter.steps.iter().find(|it| it.tells().is_none()))
    else {
        return Ok(None);
    };
    let checks: Vec<&Name> = cause.iter().map(|it| &it.name).chain([&victim]).collect();
    let slice = stage.catalog.slice(&checks, &[&stopper.name], false);
    let fault = format!("runbook \"{}\" stops {unit} on {host}", stopper.name);
    let mut script =
        Script::new(fault.clone(), slice.mesh_for(stage.mesh, &[host], false), stage.starts);
    let begins = match cause.and_then(failing_name) {
        Some(check) => event(
            &Part::Check {
                check,
                hosts: vec![host.clone()],
                place: Place::Hosts,
                repair: Repair::Helps,
            },
            cause,
        ),
        None => row!["host" = host.as_str(), "run" = stopper.name.as_str()],
    };
    script.given.push((Duration::from_secs(5), begins));
    script.steps.push(row![
        "runbook" = stopper.name.as_str(),
        "step" = step.name.as_str(),
        "helps" = true
    ]);
    script.expectations = vec![(
        "expect_no",
        vec![row!["runbook" = starter.name.as_str(), "step" = first.name.as_str()]],
    )];
    let player = slice.player(&script.mesh, false)?;
    let play = |script: &mut Script, runbook: &Runbook, step: &Step| {
        let slowest = checks
            .iter()
            .filter_map(|name| stage.catalog.check(name))
            .map(|it| it.every * (it.runs_to_fail() + 1))
            .max();
        script.lasts += stage.within + slowest.unwrap_or_default();
        let ended =
            |trial: &simulator::trial::Trial<'_>| end_of_step(trial, &runbook.name, &step.name);
        Ok::<_, String>(player.play(&script.test()?, &[], |trial| ended(trial).is_some(), ended))
    };
    let Some(stopped) = play(&mut script, stopper, step)? else { return Ok(None) };
    script.given.push((stopped, check_says(&victim, host.as_str().into(), "fail")));
    Ok(play(&mut script, starter, first)?.map(|_| Surprise {
        kind: SurpriseKind::Fight,
        fault,
        effect: format!(
            "\"{}\" then fails, and runbook \"{}\" starts {unit} again",
            victim.base(),
            starter.name
        ),
        remedy: format!(
            "start {unit} again in runbook \"{}\", or run `hearten pause` in step \"{}\"",
            stopper.name, step.name
        ),
        faults: 1,
        other_checks: Vec::new(),
        test: script.text(),
    }))
}
