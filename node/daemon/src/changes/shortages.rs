//! Lets a check fail before its disk or the memory runs out, and carries out `hearten repair clean` and `block`.

use super::diagnoses;
use crate::{checks::check_runner, context::Daemon, steps::step_error::StepError};
use node_probes::checks::Judged;
use node_system::{HostResult, services::uptime};
use protocol::{
    agent::{Observation, WorkOrder},
    document::{
        Check, Probe, Step,
        parse::standing_approval::StandingApproval,
        repair::{RepairAction, is_for_backend},
    },
    ledger::incident::Subject,
    types::{
        healing::{RepairClaim, RepairKind},
        verdict::Verdict,
    },
};
use protocol_watch::{Input, shortage::ReliefPlan};
use std::{collections::BTreeSet, time::Duration};
use tokio::time::Instant;

const CUT_AGAIN_EVERY: Duration = Duration::from_secs(5);
const SAMPLE_EVERY: Duration = Duration::from_secs(20);
/// A host with many connections waits so many times as long as a sample takes.
const REST_FACTOR: u32 = 4_000;
/// A build can take all memory for so long.
const PEAK_LASTS: Duration = Duration::from_secs(35);
/// While a flood goes on, a site must answer for so long.
const SERVED_FOR: Duration = Duration::from_secs(120);

/// Completes the result of a run. Only a check whose runbook can do something about it fails early.
pub(crate) async fn look_ahead(
    daemon: &Daemon,
    check: &Check,
    judged: &mut Judged,
) -> HostResult<()> {
    let (shortages, facts) = (&daemon.host.changes.shortages, &daemon.host.facts);
    let has = |fits: fn(&Step) -> bool| {
        check.items().is_none()
            && check_runner::with_runbook(daemon, &check.name, |it| it.steps.iter().any(fits))
                == Some(true)
    };
    let is_measured = !judged.run.data.is_empty();
    let forecast = if let Probe::Disk(disk) = &check.probe
        && is_measured
        && has(|it| it.has_action(RepairAction::Cleanup))
    {
        shortages.follow_disk(facts, &mount_of(daemon, check).await?, disk.used).await?
    } else if let Probe::Memory(memory) = &check.probe
        && has(is_for_backend)
    {
        let leak = shortages.follow_memory(facts, memory.percent).await?;
        if leak.is_none() {
            wait_out_peak(daemon, check, judged);
        }
        leak
    } else if let Probe::Site(_) = check.probe {
        return hold_all_clear(daemon, check, judged).await;
    } else {
        return Ok(());
    };
    let Some(forecast) = forecast else { return Ok(()) };
    if judged.run.verdict != Verdict::Fail {
        (judged.run.summary, judged.details.has_time) = (forecast.summary, forecast.has_time);
    }
    // The trend has confirmed it already.
    (judged.run.verdict, judged.observation) = (Verdict::Fail, Some(Observation::Crash));
    Ok(())
}

/// This takes the place of `fail_after`, which would also delay the repair of a leak.
fn wait_out_peak(daemon: &Daemon, check: &Check, judged: &mut Judged) {
    let has_incident = {
        let (agent, subject) = (daemon.agent(), Subject::Check(check.name.clone()));
        agent
            .ledger()
            .incidents
            .latest_about(daemon.me, subject)
            .is_some_and(|it| !it.state.is_over())
    };
    let (mut peaks, now) = (daemon.checks.investigated.peaks.lock(), uptime());
    if judged.run.verdict != Verdict::Fail || check.fail_after.is_some() || has_incident {
        peaks.remove(&check.name);
    } else if now < *peaks.entry(check.name.clone()).or_insert(now) + PEAK_LASTS {
        judged.run.verdict = Verdict::Warn;
    }
}

/// A flooded site answers now and then.
async fn hold_all_clear(daemon: &Daemon, check: &Check, judged: &mut Judged) -> HostResult<()> {
    let (flooded, now) = (&daemon.checks.investigated.flooded, uptime());
    if !daemon.agent().view().details(daemon.me, &check.name).is_flooded {
        flooded.lock().remove(&check.name);
    } else if judged.run.verdict == Verdict::Fail {
        flooded.lock().insert(check.name.clone(), now);
    } else if now < *flooded.lock().entry(check.name.clone()).or_insert(now) + SERVED_FOR
        && daemon.host.changes.shortages.flood(&daemon.host.facts, |_| true).await?.is_some()
    {
        judged.run.verdict = Verdict::Fail;
        judged.run.summary =
            format!("{} only answers now and then", check.name.item().unwrap_or("it"));
    }
    Ok(())
}

async fn mount_of(daemon: &Daemon, check: &Check) -> HostResult<String> {
    let Probe::Disk(disk) = &check.probe else {
        return Err("`hearten repair clean` needs a runbook for a `disk` check".to_owned().into());
    };
    match check.name.item() {
        Some(_) => Ok(disk.path.clone()),
        None => node_changes::mount_of(&daemon.host.facts, disk.path.as_ref()).await,
    }
}

/// The plan that the person has seen. A new agent may have to find it again.
async fn approved_plan(
    daemon: &Daemon,
    order: &WorkOrder,
    check: &Check,
) -> Result<ReliefPlan, StepError> {
    let approved = daemon.agent().approved_change(order);
    let approved = approved.ok_or(StepError::declined("no approval names what it would do"))?;
    let is_approved = |it: &ReliefPlan| it.digest() == approved;
    let told = diagnoses::told(daemon, order.incident).and_then(|it| it.relief).filter(is_approved);
    let plan = match told {
        None => diagnoses::investigate_check(daemon, &check.name).await?.and_then(|it| it.relief),
        told => told,
    };
    let plan = plan.filter(is_approved);
    let plan =
        plan.ok_or(StepError::declined(format!("{approved} is not what this host offers now")))?;
    let has_risk = matches!(&plan, ReliefPlan::Cleanup(it) if !it.is_routine());
    if has_risk && daemon.agent().is_approved_in_chat(order) {
        return Err(StepError::declined("it has a risk here, so it needs the key of an operator"));
    }
    Ok(plan)
}

/// `standing_approvals` is `Some` if those take the place of a person.
pub(crate) async fn relieve(
    daemon: &Daemon,
    (order, check): (&WorkOrder, &Check),
    action: RepairAction,
    standing_approvals: Option<&[StandingApproval]>,
) -> Result<String, StepError> {
    let result = Box::pin(carry_out(daemon, (order, check), action, standing_approvals)).await;
    daemon
        .host
        .facts
        .services()
        .tell(Input::OfferEnded { check: check.name.clone(), incident: order.incident.0 });
    result
}

async fn carry_out(
    daemon: &Daemon,
    (order, check): (&WorkOrder, &Check),
    action: RepairAction,
    standing_approvals: Option<&[StandingApproval]>,
) -> Result<String, StepError> {
    let (shortages, facts) = (&daemon.host.changes.shortages, &daemon.host.facts);
    if action == RepairAction::Block {
        let ReliefPlan::Block(flood) = approved_plan(daemon, order, check).await? else {
            return Err(StepError::declined("no few addresses flood it"));
        };
        shortages.block(&flood).await?;
        return Ok(format!(
            "blocked {} on port {} for an hour",
            flood.named_culprits(),
            flood.port
        ));
    }
    let mount = mount_of(daemon, check).await?;
    let plan = match standing_approvals {
        _ if !daemon.agent().has_approval(order) => None,
        None => Some(approved_plan(daemon, order, check).await?),
        Some(all) => {
            let (service, repair) = (mount.clone(), RepairKind::Cleanup);
            let claim = RepairClaim { service, repair, edit: None, prevents_start: false };
            let found =
                diagnoses::investigate_check(daemon, &check.name).await?.and_then(|it| it.relief);
            let is_covered = |it: &ReliefPlan| {
                matches!(it, ReliefPlan::Cleanup(plan) if plan.is_routine())
                    && all.iter().any(|it| it.covers(&claim))
            };
            Some(
                found
                    .filter(is_covered)
                    .ok_or(StepError::declined("no standing approval covers this cleanup"))?,
            )
        }
    };
    let done = match plan {
        None => shortages.free_caches(facts, &mount).await?,
        Some(ReliefPlan::Cleanup(plan)) => shortages.clean(facts, &mount, &plan).await?,
        Some(ReliefPlan::Restart { .. } | ReliefPlan::Block(_)) => Vec::new(),
    };
    if done.is_empty() {
        return Err(StepError::declined("nothing of that is left, or the disk has room again"));
    }
    Ok(done.join("\n"))
}

/// An approval to cut a log lasts for a day. Like any step, that waits during a pause or a freeze. Never returns.
pub(super) async fn keep_logs_short(daemon: &Daemon) {
    let (shortages, facts) = (&daemon.host.changes.shortages, &daemon.host.facts);
    loop {
        let is_needed = shortages.has_approved_cuts();
        daemon.clock.tick(if is_needed { CUT_AGAIN_EVERY } else { SAMPLE_EVERY }).await;
        let now = daemon.now();
        if !shortages.has_approved_cuts() || !daemon.agent().hold_backs(now).is_empty() {
            continue;
        }
        let _turn = daemon.host.turn_to_act.read().await;
        match Box::pin(shortages.cut_again(facts)).await {
            Ok(done) => {
                done.iter().for_each(|line| tracing::info!(line, "an approved cut was repeated"))
            }
            Err(why) => tracing::warn!(%why, "an approved cut could not be repeated"),
        }
    }
}

/// Learns the usual traffic of a host with sites. Never returns.
pub(super) async fn keep_sampling_visitors(daemon: &Daemon) {
    let (shortages, facts) = (&daemon.host.changes.shortages, &daemon.host.facts);
    let mut pause = CUT_AGAIN_EVERY;
    loop {
        daemon.clock.tick(pause).await;
        pause = SAMPLE_EVERY;
        if !facts.services().ask(|it| it.has_sites()) {
            continue;
        }
        let mesh = {
            let agent = daemon.agent();
            BTreeSet::from_iter(
                agent
                    .ledger()
                    .roster()
                    .members()
                    .map(|(_, it)| it.info().address.ip().to_canonical()),
            )
        };
        let began = Instant::now();
        if let Err(why) = shortages.sample_visitors(facts, mesh).await {
            tracing::debug!(%why, "the visitors of this host are not known");
        }
        pause = (began.elapsed() * REST_FACTOR).clamp(SAMPLE_EVERY, 3 * SAMPLE_EVERY);
    }
}
