//! Carries out `hearten repair undo`: restores the files that a person has approved, and puts the replaced ones back
//! if the check doesn't recover.

use crate::{checks::check_runner, context::Daemon};
use node_host::{
    changes::{Explanation, Undo},
    checks::forget_page_errors,
};
use protocol::{
    agent::output::Variables,
    document::spec::CheckSpec,
    explain::cause::DECLINED,
    types::{id::IncidentId, verdict::Verdict},
};
use std::time::{Duration, SystemTime};
use tokio::time::{Instant, sleep};

/// How long a service has to recover, and how long its check must then pass.
const RECOVERS_WITHIN: Duration = Duration::from_secs(90);
const PASSES_FOR: Duration = Duration::from_secs(10);
const CHECK_EVERY: Duration = Duration::from_secs(2);

/// Returns the output of the step. `approved` is the digest in the approval.
pub(crate) async fn run(
    daemon: &Daemon,
    incident: IncidentId,
    approved: Option<String>,
    check: &(CheckSpec, Variables),
) -> Result<String, String> {
    let (changes, facts) = (&daemon.host.changes, &daemon.host.facts);
    let approved = approved
        .ok_or(format!("{DECLINED}no approval names a change, and the step needs `approve`"))?;
    let offer = changes
        .explanation(incident)
        .filter(|it| it.diagnosis.change == approved && !it.undo.is_empty());
    let Explanation { undo, involved, .. } = offer
        .ok_or(format!("{DECLINED}change {approved} is not the one that this host offers now"))?;
    if let Some(path) = changes.changed_again(&undo).await? {
        return Err(format!("{DECLINED}{path} has changed again since the question"));
    }
    let kept = changes.keep_versions(incident, &undo).await;
    let kept = kept.map_err(|why| format!("{DECLINED}the present files can't be saved: {why}"))?;
    let kept = format!("Both versions are in {}", kept.display());
    let edited_at = changes.edited_at(&undo).await;
    let (restored, error) = changes.restore(&undo).await;
    let paths = Vec::from_iter(restored.iter().map(|one| one.path.as_str())).join(", ");
    let why = match error {
        Some(error) => error,
        None => match recover(daemon, &involved, &restored, edited_at, check).await {
            Ok(done) => return Ok(format!("restored {paths}{done}. {kept}")),
            Err(why) => why,
        },
    };
    if restored.is_empty() {
        return Err(format!("nothing was restored: {why}"));
    }
    let reversed: Vec<Undo> = restored.iter().rev().map(Undo::reversed).collect();
    let (put_back, error) = changes.restore(&reversed).await;
    // A service that couldn't start before fails here again.
    if let Err(why) = changes.load(facts, &involved, &put_back, edited_at).await {
        tracing::info!(%incident, why, "a service has not loaded the files that were put back");
    }
    let end = error.map_or("the replaced version is back".to_owned(), |why| {
        format!("not all is put back ({why})")
    });
    Err(format!("restoring {paths} did not help, and {end}: {why}. {kept}"))
}

/// Returns what was done to the services, as the end of a sentence.
async fn recover(
    daemon: &Daemon,
    involved: &[String],
    restored: &[Undo],
    edited_at: Option<SystemTime>,
    (check, variables): &(CheckSpec, Variables),
) -> Result<String, String> {
    let facts = &daemon.host.facts;
    let done = daemon.host.changes.load(facts, involved, restored, edited_at).await?;
    forget_page_errors(facts, check).await;
    let (deadline, mut passes_since) = (Instant::now() + RECOVERS_WITHIN, None);
    loop {
        facts.forget();
        let (run, _) = Box::pin(check_runner::run(daemon, check, variables.clone())).await;
        // A service is not called stable for a while after a crash loop.
        if run.verdict == Verdict::Pass
            || (run.verdict == Verdict::Warn && is_on_trial(daemon, involved))
        {
            if passes_since.get_or_insert_with(Instant::now).elapsed() >= PASSES_FOR {
                return Ok(done.iter().map(|done| format!(", {done}")).collect());
            }
        } else if Instant::now() >= deadline {
            return Err(run.summary);
        } else {
            passes_since = None;
        }
        sleep(CHECK_EVERY).await;
    }
}

fn is_on_trial(daemon: &Daemon, involved: &[String]) -> bool {
    involved.first().is_some_and(|service| daemon.host.facts.services().is_on_trial(service))
}
