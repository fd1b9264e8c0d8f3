//! Looks for the risks of this host: for its report, for `hearten doctor` and `discover`, and before a restart.

use super::{SCAN_EVERY, processor_ticks};
use crate::context::Daemon;
use node_api::{
    Exit, Failure,
    views::risks::{RiskRow, RisksView},
};
use node_changes::{Outlook, local_undo::record_now, risks::TestPolicy};
use protocol::{
    agent::risks::{is_dismissed, report_latest_change, report_risks},
    types::risk::Risk,
};
use std::time::Duration;

/// The other parts of a survey must still arrive in time.
const SURVEY_WAITS: Duration = Duration::from_secs(8);

fn policy(daemon: &Daemon) -> TestPolicy {
    let may_run = protocol::agent::risks::may_run_programs(&daemon.agent());
    TestPolicy { may_run, mask: daemon.host.secrets.mask() }
}

fn redacted(daemon: &Daemon, mut risks: Vec<Risk>) -> Vec<Risk> {
    for risk in &mut risks {
        // The rest of an effect are our own words, and one of them may look like a password.
        let has_secret = *crate::outgoing::redacted(daemon, &risk.subject) != risk.subject;
        let effect = has_secret.then_some(&mut risk.effect);
        for text in [&mut risk.cause, &mut risk.command].into_iter().chain(effect) {
            *text = crate::outgoing::redacted(daemon, text).into();
        }
    }
    risks
}

pub(super) async fn keep_looking(daemon: &Daemon) {
    let host = &daemon.host;
    loop {
        daemon.clock.tick(SCAN_EVERY).await;
        let now = daemon.now();
        // A person who has paused the host is still at work.
        if !daemon.agent().pauses_of(daemon.me, now).is_empty() {
            continue;
        }
        let before = tracing::enabled!(tracing::Level::DEBUG).then(processor_ticks).flatten();
        match Box::pin(host.risks.routine((&host.changes, &host.facts), || policy(daemon))).await {
            Ok(None) => {}
            Ok(Some(risks)) => {
                let ticks = before.and_then(|before| processor_ticks()?.checked_sub(before));
                tracing::debug!(ticks, "looked for risks");
                let risks = redacted(daemon, risks);
                report_risks(&mut daemon.agent(), &risks);
                match host.changes.timeline().await {
                    Ok(all) => {
                        report_latest_change(&mut daemon.agent(), all.iter().map(|it| it.at).max())
                    }
                    Err(why) => tracing::info!(%why, "could not read the changes of this host"),
                }
            }
            Err(why) => tracing::info!(%why, "could not look for risks on this host"),
        }
    }
}

async fn outlook(daemon: &Daemon) -> Result<Outlook, String> {
    let host = &daemon.host;
    record_now(&host.changes, &host.facts).await?;
    let mut found = Box::pin(host.risks.now((&host.changes, &host.facts), &policy(daemon))).await?;
    {
        let agent = daemon.agent();
        let (context, labels) = (agent.context(), agent.context().labels());
        found.risks.retain(|it| !is_dismissed(context.ignored(&agent.info().name, &labels), it));
    }
    Ok(Outlook { risks: redacted(daemon, found.risks), ..found })
}

pub(crate) async fn view(daemon: &Daemon) -> Result<RisksView, Failure> {
    let failure = |why| Failure::new(Exit::Failed, format!("the host can't look for risks: {why}"));
    let Outlook { risks, unchecked } = outlook(daemon).await.map_err(failure)?;
    let host = daemon.agent().info().name.to_string();
    Ok(RisksView { risks: risks.iter().map(|it| RiskRow::of(&host, it)).collect(), unchecked })
}

/// A later look finds those that are left out here.
pub(crate) async fn for_survey(daemon: &Daemon) -> Vec<Risk> {
    match tokio::time::timeout(SURVEY_WAITS, Box::pin(outlook(daemon))).await {
        Ok(Ok(found)) => {
            found.risks.iter().take(protocol::types::risk::RISKS_MAX).map(Risk::bounded).collect()
        }
        failure => {
            tracing::info!(?failure, "a survey lacks the risks of this host");
            Vec::new()
        }
    }
}

/// Why this service would not start again.
pub(crate) async fn of_start(daemon: &Daemon, name: &str) -> Result<Option<String>, String> {
    let host = &daemon.host;
    record_now(&host.changes, &host.facts).await?;
    let found =
        Box::pin(host.risks.of_start((&host.changes, &host.facts), &policy(daemon), name)).await?;
    Ok(found.map(|it| it.cause))
}
