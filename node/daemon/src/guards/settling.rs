//! Waits until the services of this host have survived a change, or says why they have not.

use crate::{
    changes::{diagnoses, healthy_peer},
    context::Daemon,
    outgoing,
};
use node_api::host_requests::SettledView;
use protocol::agent::{
    TICK,
    checks::settling::{Settled, Settling},
};
use protocol::types::verdict::Verdict;
use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};

/// No incident may exist yet, so the command itself is not known.
const HOW_TO_UNDO: &str = ". To undo it, end any pause, and wait a minute for the question: \
                           it comes as a message, and `hearten incident list --open` shows it";

pub(super) async fn wait(
    daemon: &Daemon,
    (lasts, timeout): (Duration, Duration),
    except: BTreeSet<String>,
) -> Settled {
    let (began, mut settling, mut latest) = (Instant::now(), Settling::new(lasts, except), None);
    loop {
        let now = daemon.now();
        match daemon.agent().settle(now, &mut settling) {
            Settled::NotYet(check) => latest = check.or(latest),
            end @ (Settled::Yes(_) | Settled::No(_)) => return end,
        }
        if began.elapsed() >= timeout {
            return Settled::NotYet(latest);
        }
        daemon.clock.tick(TICK).await;
    }
}

pub(super) async fn explained(daemon: &Daemon, settled: Settled) -> SettledView {
    let is_final = matches!(settled, Settled::No(_));
    let (checks, check) = match settled {
        Settled::Yes(checks) => (Some(checks), None),
        Settled::NotYet(check) => (None, check),
        Settled::No(check) => (None, Some(check)),
    };
    let state = check.as_ref().and_then(|it| daemon.agent().view().check(daemon.me, it).cloned());
    let mut cause = String::new();
    if let Some(name) =
        check.as_ref().filter(|_| state.as_ref().is_some_and(|it| it.verdict == Verdict::Fail))
    {
        match diagnoses::investigate_check(daemon, name).await {
            Ok(Some(mut found)) => {
                healthy_peer::add_comparison(daemon, Some(name), &mut found).await;
                cause = outgoing::redacted(daemon, &found.diagnosis.text()).into();
                if !found.undo.is_empty() {
                    cause.push_str(HOW_TO_UNDO);
                }
            }
            Ok(None) => {}
            Err(why) => cause = format!("it could not be looked for: {why}"),
        }
    }
    let summary = match (checks, state) {
        (Some(0), _) => {
            "no check watches a service here: run `hearten discover --apply`".to_owned()
        }
        (Some(_), _) => String::new(),
        (None, Some(state)) => state.summary,
        (None, None) if is_final => {
            "it was removed; if you mean that, name it with --except".to_owned()
        }
        (None, None) => "not all checks had a result in time".to_owned(),
    };
    let (host, checks) = (daemon.agent().info().name.to_string(), checks.unwrap_or_default());
    SettledView {
        host,
        serves: checks > 0,
        checks,
        check: check.map(|it| it.to_string()),
        summary,
        cause,
    }
}
