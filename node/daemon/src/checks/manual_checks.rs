//! Runs a check once for an operator, on this host or another one. The result is shown, but has no other effect.

use crate::{checks::check_runner, cluster::peer_client, context::Daemon};
use futures::{StreamExt, stream};
use node_api::{
    Answer, Exit, Failure, Request,
    peer_messages::{PeerRequest, PeerResponse},
    views,
};
use node_probes::checks::CheckRun;
use node_system::environment::Environment;
use protocol::{
    agent::{Observation, checks::manual_run::ManualRunError, output::Variables},
    document::{Check, Probe},
    record::check_request::SignedCheckRequest,
    trigger::description::shortened,
    types::{id::Name, operators::Scope, verdict::Verdict},
};

const ITEMS_AT_ONCE: usize = 8;

pub(crate) async fn run_anywhere(daemon: &Daemon, signed: SignedCheckRequest) -> Answer {
    let host = signed.request.host;
    if host == daemon.me {
        return run_signed(daemon, "this host", &signed).await;
    }
    let labels =
        daemon.agent().ledger().roster().member(host).map(|member| Scope(member.labels.clone()));
    let allowed = signed.verify_signer(&daemon.trust.chain(), &labels.unwrap_or_default());
    allowed.map_err(|denied| Failure::new(Exit::NotAllowed, denied.to_string()))?;
    let within = Request::RunCheck { name: signed.request.check.clone() }.patience();
    let answer = peer_client::ask(daemon, host, &PeerRequest::RunCheck(signed), within).await?;
    let PeerResponse::CheckRan(answer) = answer else { return Err(peer_client::unexpected()) };
    serde_json::from_str(&answer?).map_err(|_malformed| peer_client::unexpected())
}

pub(crate) async fn run_signed(
    daemon: &Daemon,
    caller: &str,
    signed: &SignedCheckRequest,
) -> Answer {
    let labels = Scope(daemon.agent().context().labels());
    signed.verify(&daemon.trust.chain(), (daemon.me, &labels), daemon.log_now()).map_err(
        |denied| {
            daemon.reject("check", caller, &denied.to_string());
            Failure::new(Exit::NotAllowed, denied.to_string())
        },
    )?;
    let mut answer = run_here(daemon, &signed.request.check).await?;
    // The output leaves this host.
    mask_texts(&daemon.host.secrets.mask(), &mut answer);
    Ok(answer)
}

fn mask_texts(mask: &node_system::secrets::Mask, answer: &mut serde_json::Value) {
    for field in ["summary", "stdout", "stderr", "long_output"] {
        if let Some(text) = answer[field].as_str() {
            answer[field] = String::from(mask.redact(text)).into();
        }
    }
}

pub(crate) async fn run_here(daemon: &Daemon, name: &Name) -> Answer {
    if daemon
        .agent()
        .ledger()
        .documents()
        .check(name)
        .is_some_and(|check| matches!(check.probe, Probe::Aggregate(_)))
    {
        daemon.need_whole_ledger().await?;
        daemon.cluster.health.refresh().await;
    }
    let (tried, count, peer) = {
        let agent = daemon.agent();
        let tried = agent.signed_check(name);
        let count = tried.as_ref().ok().and_then(|(check, _)| agent.context().count_hosts(check));
        (tried, count, agent.info().name.to_string())
    };
    let (check, variables) = tried.map_err(|why| {
        let exit = match &why {
            ManualRunError::Unknown { .. } => Exit::NotFound,
            ManualRunError::NotMeant { .. } | ManualRunError::NotAuthorised { .. } => {
                Exit::NotAllowed
            }
        };
        Failure::new(exit, why.to_string())
    })?;
    let (environment, tools) = (Environment::from(variables.clone()), daemon.tools());
    let (at, check_models) = (daemon.now().wall, daemon.checks.models.lock().clone());
    let run = match count {
        // The result of an aggregate check, from this host's knowledge of the group.
        Some(count) => CheckRun::new(count.verdict(), count.summary()),
        None => {
            // Cached facts could hide what the author of the check has just changed.
            tools.facts.forget();
            let mut run = tokio::select! {
                run = Box::pin(run_with_items(daemon, &check, variables)) => run,
                () = daemon.shutdown.cancel_commands.cancelled() => {
                    return Err(Failure::unavailable("the agent is stopping"));
                }
            };
            // Judges the result as in a regular run, but learns nothing from it.
            let text = (run.verdict, run.summary.as_str());
            (run.verdict, run.summary) = check_models.clone().judge(&check, text, &run.data, at);
            run
        }
    };
    Ok(views::checks::of_run(
        &check,
        &peer,
        &environment,
        &run,
        &check_models.expectations(&check, at),
    ))
}

/// A check with a pattern gets the verdict of its worst item, because its own run only lists them.
async fn run_with_items(daemon: &Daemon, check: &Check, variables: Variables) -> CheckRun {
    let (listing, observed) = check_runner::judge(daemon, check, variables).await.without_grace();
    let Some(Observation::Items(items)) = observed.filter(|_| listing.verdict == Verdict::Pass)
    else {
        return listing;
    };
    let names: Vec<Name> = items.iter().filter_map(|item| check.name.with_item(item)).collect();
    let runs = stream::iter(names).map(|name| run_item(daemon, name)).buffered(ITEMS_AT_ONCE);
    let mut problems: Vec<(Name, CheckRun)> = runs.collect().await;
    problems.retain(|(_, run)| run.verdict != Verdict::Pass);
    let verdict = problems.iter().map(|(_, run)| run.verdict).fold(Verdict::Pass, Verdict::worse);
    let Some(place) = problems.iter().position(|(_, run)| run.verdict == verdict) else {
        return listing;
    };
    let (name, worst) = problems.remove(place);
    let mut summary = format!("{name}: {}", worst.summary);
    if !problems.is_empty() {
        let others = shortened(problems.iter().map(|(name, _)| name.to_string()));
        summary += &format!("; also not passing: {others}");
    }
    CheckRun { verdict, summary, ..listing }
}

async fn run_item(daemon: &Daemon, name: Name) -> (Name, CheckRun) {
    let signed = daemon.agent().signed_check(&name);
    let run = match signed {
        Ok((check, variables)) => {
            check_runner::judge(daemon, &check, variables).await.without_grace().0
        }
        Err(why) => CheckRun::new(Verdict::Unknown, why.to_string()),
    };
    (name, run)
}
