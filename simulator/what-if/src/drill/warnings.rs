//! Finds harm, and checks and runbooks that never act. A fault with one of these can still seem to end well.

use super::{
    Drill,
    choice::{failing_name, hosts_of},
    fault::{Fault, Part, Place, Repair, Stage, time_to_notice},
    fights::{STARTS, units},
    judge, start_time,
    stops::ASK_A_SERVICE,
};
use protocol::{
    document::{By, Check, Document, Mode, Runbook, Selector},
    drill_report::{Warning, WarningKind},
    ledger::past::runs,
    types::{
        id::Labels,
        time::{Timestamp, format_span},
    },
};
use std::time::Duration;

/// Reboots that begin within this time overlap.
const REBOOT_TAKES: Duration = Duration::from_secs(60);

const HALF_HOUR: Duration = Duration::from_secs(1_800);

/// With one of these, a command can reach another host.
const REMOTE: [&str; 4] = ["HEARTEN_", "ssh", " -H", "--host"];

pub(super) fn of(drill: &Drill<'_>, stage: &Stage<'_>) -> Result<Vec<Warning>, String> {
    let mut all = Vec::from_iter(drill.catalog.checks().filter_map(|it| of_check(drill, it)));
    for runbook in drill.catalog.runbooks() {
        let check = runbook.on.check().and_then(|name| drill.catalog.check(name));
        let idle = idle(drill, runbook, check);
        if let Some(check) = check.filter(|check| idle.is_none() && is_on_hosts(check)) {
            all.extend(on_wrong_host(runbook));
            all.extend(reboots_at_once(stage, runbook, check)?);
        }
        all.extend(idle);
    }
    all.extend(drill.catalog.documents().filter_map(|it| of_maintenance(drill, it)));
    Ok(all)
}

fn is_on_hosts(check: &Check) -> bool {
    !check.is_judged_by_leader() && check.from.is_none()
}

/// Selectors that only exclude hosts are switched off on purpose, and fit the next host that joins.
fn fits_no_host(drill: &Drill<'_>, selectors: &[&Selector]) -> bool {
    let fit = |labels: &Labels| selectors.iter().all(|it| it.fits(labels));
    let agentless = drill.catalog.documents().any(|it| matches!(it, Document::AgentlessHost(_)));
    !agentless && !fit(&Labels::new()) && !drill.mesh.hosts.iter().any(|host| fit(&host.labels))
}

fn of_check(drill: &Drill<'_>, check: &Check) -> Option<Warning> {
    let name = (!check.is_judged_by_leader()).then_some(&check.name)?;
    if fits_no_host(drill, &[&check.selector]) {
        let effect = format!("check \"{name}\" runs nowhere: no host has {}", check.selector);
        return Some(Warning::new(WarningKind::NeverActs, effect, "correct its `where`"));
    }
    let mut own = drill.catalog.runbooks().filter(|it| it.on.check() == Some(name));
    let starts = own.any(|it| it.steps.iter().any(|step| !units(step, &STARTS).is_empty()));
    let takes = time_to_notice(check, false);
    (starts && ASK_A_SERVICE.contains(&check.probe.kind()) && takes > drill.within).then(|| {
        let effect =
            format!("check \"{name}\" can take {} to notice an outage", format_span(takes));
        Warning::new(WarningKind::Blind, effect, "lower its `every` or `fail_after`")
    })
}

fn idle(drill: &Drill<'_>, runbook: &Runbook, check: Option<&Check>) -> Option<Warning> {
    let (name, of_check) = (&runbook.name, check.map(|check| &check.selector));
    let both = Vec::from_iter(of_check.into_iter().chain([&runbook.selector]));
    // A check without hosts has its own warning.
    let has_hosts = of_check.is_none_or(|it| !fits_no_host(drill, &[it]));
    if check.is_none_or(is_on_hosts) && has_hosts && fits_no_host(drill, &both) {
        let hosts = if check.is_some() { "no host of its check" } else { "no host" };
        let effect = format!("runbook \"{name}\" never acts: {hosts} has {}", runbook.selector);
        return Some(Warning::new(WarningKind::NeverActs, effect, "correct its `where`"));
    }
    (runbook.mode == Mode::Shadow).then(|| {
        let effect = format!("runbook \"{name}\" never acts: it is in shadow mode");
        Warning::new(WarningKind::Shadow, effect, &format!("hearten runbook record {name}"))
    })
}

/// A step without `where` can run on any host.
fn on_wrong_host(runbook: &Runbook) -> Option<Warning> {
    runbook.steps.iter().find_map(|step| {
        let words = Vec::from_iter(step.action.command()?.texts().map(String::as_str)).join(" ");
        let is_local = !REMOTE.iter().any(|word| words.contains(word));
        let is_elsewhere = step.by != By::Affected && step.selector.0.is_empty();
        let unit = units(step, &STARTS).pop().filter(|_| is_local && is_elsewhere)?;
        let effect = format!(
            "step \"{}\" of runbook \"{}\" starts {unit} on another host than the affected one",
            step.name, runbook.name
        );
        Some(Warning::new(WarningKind::Harm, effect, "remove its `by`"))
    })
}

/// Lets the check fail everywhere, for a reason that no step removes.
fn reboots_at_once(
    stage: &Stage<'_>,
    runbook: &Runbook,
    check: &Check,
) -> Result<Option<Warning>, String> {
    let hosts = Vec::from_iter(hosts_of(stage, check).iter().map(|host| host.name.clone()));
    let (all, reboots) = (hosts.len(), runbook.steps.iter().any(|step| step.reboot));
    let Some(check) = failing_name(check).filter(|_| reboots && all > 1) else { return Ok(None) };
    let part = Part::Check { check, hosts, place: Place::Everywhere, repair: Repair::IsUseless };
    let most = judge::play_and_read(stage, &Fault(vec![part]), |_, trial| {
        let own = trial.ledger().incidents().values().filter_map(|one| {
            one.plan.as_ref().filter(|plan| plan.name == runbook.name)?;
            runs(one).find(|(_, step)| step.reboot).map(|(attempt, _)| attempt.assigned_at)
        });
        let times = Vec::from_iter(own);
        let from = |first: Timestamp| {
            times.iter().filter(|at| (first..first.plus(REBOOT_TAKES)).contains(*at)).count()
        };
        times.iter().copied().map(from).max().unwrap_or(0)
    })?;
    Ok((most * 2 > all).then(|| {
        let effect = format!(
            "runbook \"{}\" reboots {most} of {all} hosts at once if its check fails everywhere",
            runbook.name
        );
        Warning::new(WarningKind::Harm, effect, "lower `at_once` or `share_percent` in its limits")
    }))
}

fn of_maintenance(drill: &Drill<'_>, document: &Document) -> Option<Warning> {
    let Document::Maintenance(window) = document else { return None };
    let covered =
        start_time::week(drill.now).filter(|hour| window.schedule.covers(*hour).is_some());
    // A maintenance at every full hour may be short.
    let hours =
        covered.filter(|hour| window.schedule.covers(hour.plus(HALF_HOUR)).is_some()).count();
    (hours > 7 * 12).then(|| {
        let effect = format!(
            "maintenance \"{}\" hides all problems for {hours} hours of the week",
            window.name
        );
        Warning::new(WarningKind::Blind, effect, "shorten its `lasts`")
    })
}
