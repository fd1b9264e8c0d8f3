//! Carries out `hearten repair undo`: restores the files that a person has approved, and puts the replaced ones back
//! unless the service then serves, and all that has passed before still does.

use super::diagnoses;
use crate::{checks::check_runner, context::Daemon, steps::step_error::StepError};
use futures::{StreamExt, stream};
use node_disk::blocking::run_blocking;
use node_host::{
    changes::{Explanation, Store, Undo},
    checks::{Judged, forget_page_errors},
    internal::{ask_watch, check_undo, record_useless_undo},
    services::uptime,
};
use protocol::{
    agent::{Observation, output::Variables},
    document::spec::{CheckSpec, ProbeSpec},
    internal::EditId,
    types::{id::IncidentId, verdict::Verdict},
};
use protocol_watch::internal::{Decision, Harm, Proof, Recovery};
use std::time::{Duration, SystemTime};
use tokio::time::{Instant, sleep};

const CHECK_EVERY: Duration = Duration::from_secs(2);
const CHECKS_AT_ONCE: usize = 8;

/// A step waits for this part of its time limit while its service starts. The undo needs the rest.
const WAIT_PARTS: u32 = 4;

type Check = (CheckSpec, Variables);

/// A manager starts a broken service again and again, so an approval can arrive during a start. Only the end of that
/// start shows whether the undo is still needed.
pub(crate) async fn verdict_after_start(
    daemon: &Daemon,
    (check, variables): &Check,
    step_timeout: Duration,
) -> Verdict {
    let (facts, deadline) = (&daemon.host.facts, Instant::now() + step_timeout / WAIT_PARTS);
    loop {
        facts.forget();
        let Judged { run, observation, details, .. } =
            Box::pin(check_runner::judge(daemon, check, variables.clone())).await;
        let is_on_trial = run.verdict == Verdict::Warn
            && !details.is_stopped()
            && facts.services().is_on_trial(&details.service);
        let is_starting = is_on_trial || observation == Some(Observation::Starting);
        if !is_starting || Instant::now() >= deadline {
            return run.verdict;
        }
        sleep(CHECK_EVERY).await;
    }
}

/// Returns the output of the step. `approved` is the digest in the approval.
pub(crate) async fn run(
    daemon: &Daemon,
    incident: IncidentId,
    approved: Option<String>,
    check: &Check,
) -> Result<String, StepError> {
    let (changes, facts) = (&daemon.host.changes, &daemon.host.facts);
    let approved = approved
        .ok_or(StepError::declined("no approval names a change, and the step needs `approve`"))?;
    let shared = EditId::parse(&approved);
    let is_approved = |it: &Explanation| {
        !it.undo.is_empty()
            && (it.diagnosis.change == approved || (shared.is_some() && it.edit == shared))
    };
    let present = async || {
        diagnoses::investigate_check(daemon, &check.0.name).await.map(|it| it.filter(is_approved))
    };
    let offer = match changes.explanation(incident).filter(is_approved) {
        // The question has shown the difference of another host.
        None if shared.is_some() => present().await?,
        known => known,
    };
    let mut offer = offer.ok_or(StepError::declined(format!(
        "change {approved} is not the one that this host offers now"
    )))?;
    if let Some(path) = changes.changed_again(&offer.undo).await? {
        return Err(StepError::declined(format!("{path} has changed again since the question")));
    }
    if !offer.is_careful {
        offer = present().await?.ok_or(StepError::declined(format!(
            "an earlier release has offered change {approved}, which may hold data or other edits"
        )))?;
    }
    let Explanation { undo, involved, .. } = offer;
    let (store, all) = (Store::of(&daemon.data), undo.clone());
    let checked = run_blocking(move || check_undo(&store, &all)).await;
    checked.map_err(|error| error.to_string())?.map_err(StepError::declined)?;
    changes.compare_passwords(&undo).await.map_err(StepError::declined)?;
    if let Some(path) = changes.other_edit(facts, &involved, &undo).await? {
        return Err(StepError::declined(format!("that would also load the edit of {path}")));
    }
    let others = passing_checks(daemon, &check.0);
    let kept = changes.keep_versions(incident, &undo).await;
    let kept = kept
        .map_err(|why| StepError::declined(format!("the present files can't be saved: {why}")))?;
    let kept = format!("Both versions are in {}", kept.display());
    let edited_at = changes.edited_at(&undo).await;

    let (restored, error) = changes.restore(&undo).await;
    let paths =
        Vec::from_iter(restored.iter().map(|one| one.path.trim_end_matches("/.git"))).join(", ");
    let why = match error {
        Some(error) => error,
        None => match recover(daemon, &involved, &restored, edited_at, (check, &others)).await {
            Ok(done) => return Ok(format!("restored {paths}{done}. {kept}")),
            Err(why) => why,
        },
    };
    withdraw_offer(daemon, undo).await;
    if restored.is_empty() {
        return Err(format!("nothing was restored: {why}").into());
    }
    let reversed: Vec<Undo> = restored.iter().rev().map(Undo::reversed).collect();
    let other_edit = changes.other_edit(facts, &involved, &restored).await;
    let (put_back, error) = changes.restore(&reversed).await;
    let loaded = match other_edit {
        Ok(None) => changes.load(facts, &involved, &put_back, edited_at).await,
        Ok(Some(path)) => Err(format!("{path} was edited meanwhile")),
        Err(why) => Err(why),
    };
    // A service that couldn't start before fails here again.
    if let Err(why) = loaded {
        tracing::info!(%incident, why, "a service has not loaded the files that were put back");
    }
    let end = error.map_or("the replaced version is back".to_owned(), |why| {
        format!("not all is put back ({why})")
    });
    Err(format!("restoring {paths} did not help, and {end}: {why}. {kept}").into())
}

async fn withdraw_offer(daemon: &Daemon, undo: Vec<Undo>) {
    let (store, all) = (Store::of(&daemon.data), undo.clone());
    let saved = run_blocking(move || record_useless_undo(&store, all)).await;
    if !matches!(saved, Ok(Ok(()))) {
        tracing::warn!(?saved, "an undo that has not helped may be offered again");
    }
    daemon.checks.investigated.checks.lock().retain(|_, known| known.found.undo != undo);
}

/// Returns what was done to the services, as the end of a sentence.
async fn recover(
    daemon: &Daemon,
    involved: &[String],
    restored: &[Undo],
    edited_at: Option<SystemTime>,
    ((check, variables), others): (&Check, &[Check]),
) -> Result<String, String> {
    let (facts, began) = (&daemon.host.facts, uptime());
    let done = daemon.host.changes.load(facts, involved, restored, edited_at).await?;
    let done = String::from_iter(done.iter().map(|done| format!(", {done}")));
    forget_page_errors(facts, check).await;
    let (loaded_at, mut proof) = (Instant::now(), Proof::default());
    let harm = async || {
        let of_check = first_harm(daemon, check, others).await.map(Harm::Confirmed);
        of_check.or_else(|| ask_watch(facts.services(), |it| it.harm_since(began, uptime())))
    };
    loop {
        facts.forget();
        let Judged { run, details, .. } =
            Box::pin(check_runner::judge(daemon, check, variables.clone())).await;
        let recovery = match run.verdict {
            Verdict::Pass if !details.is_absent => Recovery::Serves(harm().await),
            // A service is not called stable for a while after a crash loop.
            Verdict::Warn if is_on_trial(daemon, involved) => Recovery::Serves(harm().await),
            Verdict::Pass | Verdict::Unknown
                if ask_watch(facts.services(), |it| it.is_unproven(&check.name)) =>
            {
                Recovery::Unproven(harm().await)
            }
            Verdict::Pass | Verdict::Warn | Verdict::Fail | Verdict::Unknown => {
                Recovery::Fails(run.summary)
            }
        };
        match proof.record(loaded_at.elapsed(), recovery) {
            Some(Decision::Keep) => return Ok(done),
            Some(Decision::KeepUnproven) => return Ok(done + ", but no client has come since"),
            Some(Decision::PutBack(why)) => return Err(why),
            None => sleep(CHECK_EVERY).await,
        }
    }
}

/// The other checks of services that pass now. The watcher follows their `work` meanwhile.
fn passing_checks(daemon: &Daemon, own: &CheckSpec) -> Vec<Check> {
    use ProbeSpec::{Command, Container, Dns, Http, Listener, Process, Program, Site, Tcp, Unit};
    let agent = daemon.agent();
    let all = agent.passing_checks().into_iter().filter_map(|name| agent.signed_check(&name).ok());
    all.filter(|(check, _)| {
        check.name != own.name
            && check.items().is_none()
            && matches!(
                check.probe,
                Command(_)
                    | Container(_)
                    | Dns(_)
                    | Http(_)
                    | Listener(_)
                    | Process(_)
                    | Program(_)
                    | Site(_)
                    | Tcp(_)
                    | Unit(_)
            )
    })
    .collect()
}

/// Names one of these checks that no longer passes.
async fn first_harm(daemon: &Daemon, own: &CheckSpec, checks: &[Check]) -> Option<String> {
    let harm = |(check, variables): Check| async move {
        let Judged { run, details, .. } =
            Box::pin(check_runner::judge(daemon, &check, variables)).await;
        // One site must not return at the cost of another. A job or a session may end at any time.
        let is_gone = details.is_absent
            && [own, &check].iter().all(|it| matches!(it.probe, ProbeSpec::Site(_)));
        (run.verdict == Verdict::Fail || details.is_starting || details.is_stopped() || is_gone)
            .then(|| format!("check \"{}\" no longer passed: {}", check.name, run.summary))
    };
    let found: Vec<Option<String>> =
        stream::iter(checks.to_vec()).map(harm).buffered(CHECKS_AT_ONCE).collect().await;
    found.into_iter().flatten().next()
}

fn is_on_trial(daemon: &Daemon, involved: &[String]) -> bool {
    involved.first().is_some_and(|service| daemon.host.facts.services().is_on_trial(service))
}
