//! Looks at the host after the command of a trial, and takes its change back if something no longer works.

use super::update_open;
use crate::{
    changes::{
        diagnoses,
        local_undo::{record_after_undo, wait_for_turn},
        restoration::{CHECK_EVERY, CHECKS_AT_ONCE, CheckCall, Restoration, is_about_a_service},
    },
    checks::check_runner,
    context::Daemon,
    guards::lockout::{self, NetworkEnd},
    outgoing,
    steps::step_error::StepError,
};
use futures::{StreamExt, stream};
use node_changes::{
    Symptom, age_of,
    trial::{Trial, TrialEnd, TrialEvidence, TrialRecord, TrialWayBack},
};
use node_probes::checks::watched::has_no_port;
use node_system::{HostResult, services::uptime};
use protocol::{
    document::Probe,
    types::{id::Name, service_health::ServiceHealth},
};
use protocol_watch::{TrialLook, TrialProof, TrialVerdict};
use std::{
    collections::BTreeSet,
    time::{Duration, SystemTime},
};
use tokio::time::{Instant, sleep};

/// Each search for the cause reads logs. One mistake can break a hundred sites.
const SEARCHES_MAX: usize = 3;

type Ending = (TrialEnd, Vec<String>);

fn reported_checks(daemon: &Daemon) -> BTreeSet<Name> {
    let agent = daemon.agent();
    agent.view().report(daemon.me).into_iter().flat_map(|it| it.checks.keys().cloned()).collect()
}

/// From the boot.
fn start_of(trial: &Trial) -> Duration {
    uptime().saturating_sub(age_of(trial.command.began_at))
}

/// Lets the watcher read the logs up to now, and returns that time. The next regular sample may come too late.
async fn sample_work(daemon: &Daemon) -> Duration {
    let calls = reported_checks(daemon).into_iter();
    let calls = calls.filter_map(|it| daemon.agent().signed_check(&it).ok());
    let of_work =
        calls.filter(|(it, _)| matches!(it.probe, Probe::Work(_)) && it.items().is_none());
    let run = |(check, variables): CheckCall| async move {
        Box::pin(check_runner::judge(daemon, &check, variables)).await;
    };
    stream::iter(Vec::from_iter(of_work)).for_each_concurrent(CHECKS_AT_ONCE, run).await;
    uptime()
}

/// One run of all checks.
#[derive(Debug, Default)]
struct Round {
    /// Those that have passed before, worst first.
    looks: Vec<(TrialLook, Option<Symptom>, Name)>,
    /// The services of which a check passes, and none fails.
    working: BTreeSet<String>,
}

impl Round {
    async fn run(daemon: &Daemon, trial: &Trial) -> Self {
        let facts = &daemon.host.facts;
        let names = &trial.passing | &reported_checks(daemon);
        facts.forget();
        let run = |name: Name| async move {
            let call = daemon.agent().signed_check(&name);
            // A new agent has not found its services yet.
            let Ok((check, variables)) = call else {
                return Some((TrialLook::Unclear, None, name, None));
            };
            if !is_about_a_service(&check) {
                return None;
            }
            let judged = Box::pin(check_runner::judge(daemon, &check, variables)).await;
            let (found, lacks_port) = (judged.finding(), has_no_port(facts, &check, &judged).await);
            let symptom = crate::changes::failures::symptom(&check, &found.details, &found.summary);
            let is_site = matches!(check.probe, Probe::Site(_));
            let is_proven =
                ServiceHealth::is_proven_by(found.verdict, &found.details) && !lacks_port;
            let look = facts.services().ask(|it| {
                it.look_in_trial((&name, &found), [is_site, lacks_port], start_of(trial))
            });
            Some((look, symptom, name, Some(is_proven)))
        };
        let all: Vec<_> = stream::iter(names).map(run).buffered(CHECKS_AT_ONCE).collect().await;
        let mut round = Self::default();
        for (look, symptom, name, is_proven) in all.into_iter().flatten() {
            round.working.extend(
                symptom
                    .as_ref()
                    .filter(|_| is_proven == Some(true))
                    .and_then(|it| it.service.clone()),
            );
            round.looks.extend(trial.passing.contains(&name).then_some((look, symptom, name)));
        }
        round.looks.sort_by(|a, b| b.0.cmp(&a.0));
        round
    }

    fn worst(&self, daemon: &Daemon, trial: &Trial) -> TrialLook {
        let memory = daemon.host.facts.services();
        let of_work = memory.ask(|it| it.fault_in_trial(start_of(trial), uptime()));
        of_work.max(self.looks.first().map(|it| it.0.clone())).unwrap_or(TrialLook::Works)
    }

    fn failing(&self) -> impl Iterator<Item = (&Option<Symptom>, &Name)> {
        self.looks.iter().filter(|it| it.0 > TrialLook::Unclear).map(|it| (&it.1, &it.2))
    }
}

async fn watch(daemon: &Daemon, trial: &Trial) -> (TrialVerdict, Round) {
    let (began, mut proof) = (Instant::now(), TrialProof::default());
    // The errors before this time may be those of a restart.
    let mut serves_since = None;
    loop {
        let round = Round::run(daemon, trial).await;
        let mut verdict = proof.record(began.elapsed(), round.worst(daemon, trial));
        match serves_since.take().filter(|_| proof.is_passing()) {
            Some(since) if verdict.is_some() => {
                serves_since = Some(sample_work(daemon).await);
                let deviation =
                    daemon.host.facts.services().ask(|it| it.new_deviation(start_of(trial), since));
                verdict = deviation.map_or(verdict, |why| proof.begin_again(began.elapsed(), why));
            }
            None if proof.is_passing() => serves_since = Some(sample_work(daemon).await),
            since => serves_since = since,
        }
        match verdict {
            Some(verdict) => return (verdict, round),
            None => sleep(CHECK_EVERY).await,
        }
    }
}

async fn tell(daemon: &Daemon, lines: Vec<String>) {
    let lines = Vec::from_iter(lines.iter().map(|it| String::from(outgoing::redacted(daemon, it))));
    update_open(daemon, |it| it.lines.extend(lines)).await;
}

pub(super) async fn judge(daemon: &Daemon, trial: Trial) -> HostResult<Ending> {
    if let Some(way_back) = trial.way_back.clone() {
        return Ok(Box::pin(take_back(daemon, &trial, way_back, true)).await);
    }
    // A host that is cut off also loses the servers that its services need, so its network comes first.
    let network = Box::pin(lockout::judge_for_trial(daemon, trial.was_paused)).await;
    let is_back = matches!(network, NetworkEnd::TakenBack(_));
    if let NetworkEnd::TakenBack(line) | NetworkEnd::StillCutOff(line) = &network {
        tell(daemon, vec![line.clone()]).await;
    }
    let (result, round) = Box::pin(watch(daemon, &trial)).await;
    let record =
        TrialRecord::read(&daemon.host.changes, &daemon.host.facts, &trial.command).await?;
    let loaded = daemon.host.facts.services().ask(|it| it.latest_loads(None, uptime())).changed;
    let has_load = loaded > start_of(&trial);
    let seen = |is_reached| TrialEvidence { working: round.working.clone(), has_load, is_reached };
    match (result, network) {
        (TrialVerdict::Unconfirmed(why), NetworkEnd::Unchanged | NetworkEnd::Changed { .. }) => {
            tell(daemon, vec![format!("not proven: {why}")]).await;
            return Ok((TrialEnd::NotProven, Vec::new()));
        }
        (TrialVerdict::Passes, NetworkEnd::Unchanged) => {
            return Ok(record.reach().await?.end(&seen(None)));
        }
        (TrialVerdict::Passes, NetworkEnd::Changed { is_reached }) => {
            return Ok(record.reach().await?.end(&seen(Some(is_reached))));
        }
        (TrialVerdict::Fails(why), _) => {
            tell(daemon, vec![format!("since this command, {why}")]).await
        }
        (_, NetworkEnd::StillCutOff(_)) => return Ok((TrialEnd::StillFails, Vec::new())),
        (_, NetworkEnd::TakenBack(_)) => {}
    }
    let mut failing = Box::pin(involved_in(daemon, &round)).await?;
    if failing.is_empty() && !is_back {
        // Only the work of a service shows it, or a check that names none.
        failing.extend(record.reach().await?.services);
    }
    let found = record.way_back(failing.clone()).await?;
    let check = round.failing().next().map(|it| it.1.clone());
    let memory = daemon.host.facts.services();
    let check = check.or_else(|| memory.ask(|it| it.work_check_in_trial(start_of(&trial))));
    if found.undo.is_empty() {
        let first = match &found.risks[..] {
            [] if is_back && check.is_none() => return Ok((TrialEnd::TakenBack, found.stays)),
            [] => "nothing was taken back, because the command has made no change that can go back",
            _ => {
                "nothing was taken back, because a person must decide: see `hearten undo`, or wait for the message"
            }
        };
        return Ok((
            TrialEnd::StillFails,
            [vec![first.to_owned()], found.risks, found.stays].concat(),
        ));
    }
    let others = Vec::from_iter(found.services.into_iter().filter(|it| !failing.contains(it)));
    let way_back = TrialWayBack {
        undo: found.undo,
        involved: [failing, others].concat(),
        check,
        stays: found.stays,
    };
    update_open(daemon, |it| it.way_back = Some(way_back.clone())).await;
    Ok(Box::pin(take_back(daemon, &trial, way_back, false)).await)
}

/// The services of the failing checks, and those that they use. It tells the caller what they log.
async fn involved_in(daemon: &Daemon, round: &Round) -> HostResult<Vec<String>> {
    let mut all = Vec::new();
    for (place, symptom) in round.failing().filter_map(|it| it.0.clone()).enumerate() {
        all.extend(symptom.service.clone());
        if place < SEARCHES_MAX {
            let found = Box::pin(diagnoses::investigate_symptom(daemon, symptom)).await?;
            let symptoms = Vec::from_iter(found.symptoms().iter().map(ToString::to_string));
            if place == 0 && !symptoms.is_empty() {
                tell(daemon, vec![symptoms.join("; ")]).await;
            }
            all.extend(found.involved);
        }
    }
    // A service must come before those that it uses.
    let mut seen = BTreeSet::new();
    let mut all = Vec::from_iter(all.into_iter().rev().filter(|it| seen.insert(it.clone())));
    all.reverse();
    Ok(all)
}

async fn take_back(
    daemon: &Daemon,
    trial: &Trial,
    way_back: TrialWayBack,
    is_resumed: bool,
) -> Ending {
    let TrialWayBack { undo, involved, check, stays } = way_back;
    let restoring = async {
        let _turn = wait_for_turn(daemon)
            .await
            .ok_or(StepError::declined("a step keeps running on this host"))?;
        if is_resumed {
            wait_for_checks(daemon, trial).await;
        }
        let check = check.and_then(|it| daemon.agent().signed_check(&it).ok());
        let began = SystemTime::now().checked_sub(age_of(trial.command.began_at));
        let restoration = Restoration {
            resumes_since: began.filter(|_| is_resumed),
            ..Restoration::of(daemon, undo, involved, check.as_ref())
        };
        let result = restoration.run(format!("trial-{}", trial.command.began_at), None).await;
        record_after_undo(daemon).await;
        result
    };
    let (end, mut lines) = match Box::pin(restoring).await {
        Ok(done) => {
            let round = Round::run(daemon, trial).await;
            match round.failing().next() {
                None => (
                    TrialEnd::TakenBack,
                    vec![done, "all that has worked before works again".to_owned()],
                ),
                Some((_, name)) => {
                    (TrialEnd::StillFails, vec![done, format!("check \"{name}\" still fails")])
                }
            }
        }
        Err(StepError::Declined { reason, .. }) => {
            (TrialEnd::StillFails, vec![format!("nothing was taken back: {reason}")])
        }
        Err(StepError::Failed(why) | StepError::Unfinished(_, why)) => {
            (TrialEnd::StillFails, vec![format!("the undo has failed: {why}")])
        }
    };
    lines.extend(stays);
    (end, lines)
}

/// A new agent must first find its services. One that is gone doesn't hold up the undo for long.
async fn wait_for_checks(daemon: &Daemon, trial: &Trial) {
    let deadline = Instant::now() + Duration::from_secs(20);
    while Instant::now() < deadline
        && trial.passing.iter().any(|it| daemon.agent().signed_check(it).is_err())
    {
        sleep(CHECK_EVERY).await;
    }
}
