//! The agent's part of `hearten recover`: asks all hosts what they have, and starts the epoch that
//! admins have signed.

use super::{
    epoch_watch,
    switch::{OLD_LEDGER, Switch},
};
use crate::{recovery::epoch_watch::EpochWatcher, storage::saved_state};
use node_api::{Exit, Failure, peer_messages::EpochReport};
use node_net::{Contact, Contacts};
use protocol::{
    ledger::{Ledger, apply::recovery::Recovery},
    record::{
        Position,
        epoch::EpochId,
        trust_document::{SignedTrust, TrustChain},
    },
    types::{id::PeerId, refusal::Refusal, time::Timestamp},
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// No host is further ahead than this many entries or terms. A lie must not use up the numbers.
const AHEAD_MAX: u64 = 1 << 32;

/// Everything that is available for a recovery on this host.
#[derive(Debug, Serialize, Deserialize)]
pub struct Survey {
    pub host: PeerId,
    pub contact: Contact,
    pub own: EpochReport,
    pub now: Timestamp,
    /// All members, with this one.
    pub hosts: Vec<SurveyedHost>,
    /// The other epochs that this host has met.
    pub conflicts: BTreeSet<EpochId>,
    pub open_incidents: Vec<String>,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct SurveyedHost {
    pub id: PeerId,
    pub name: String,
    /// `None` if it does not answer.
    pub report: Option<EpochReport>,
}

impl Survey {
    pub fn reports(&self) -> impl Iterator<Item = &EpochReport> {
        self.hosts.iter().filter_map(|host| host.report.as_ref())
    }
}

/// Also returns the newest data of this host.
pub(crate) async fn survey(watcher: &EpochWatcher) -> Result<(Survey, Ledger), Failure> {
    let stored = watcher.consensus.ledger_with_pending().await;
    let stored = stored.map_err(|error| Failure::unavailable(error.to_string()))?;
    let followed = watcher.agent.lock().ledger().clone();
    if followed.is_slice() {
        return Err(node_uplinks::demand::only_a_slice(&watcher.agent));
    }
    let mut ledger = std::cmp::max_by_key(stored, followed, |ledger| {
        (ledger.position().term, ledger.position().index)
    });
    if ledger.mesh().is_none() {
        // The first voter of this epoch was lost before it sent its data.
        ledger = saved_state::load(&watcher.data, OLD_LEDGER);
    }
    let Some(mesh) = ledger.mesh().filter(|_| ledger.roster().member(watcher.me).is_some()) else {
        return Err(Failure::not_found(
            "this host has no data of the mesh: use another host, or `hearten restore FILE`",
        ));
    };
    let mut own = epoch_watch::report(watcher);
    (own.position, own.revision) = (ledger.position(), ledger.documents().revision());
    own.activity.last_at = ledger.last_at();
    let members: Vec<PeerId> = ledger.roster().members().map(|(id, _)| id).collect();
    let asking = members.into_iter().map(|id| {
        let (name, own) = (ledger.roster().name(id), &own);
        async move {
            let report = if id == watcher.me {
                Some(own.clone())
            } else {
                epoch_watch::ask(watcher, id).await
            };
            SurveyedHost { id, name, report }
        }
    });
    let mut hosts = futures::future::join_all(asking).await;
    hosts.sort_by(|one, other| one.name.cmp(&other.name));
    // A backup must not bring back operators that were removed since.
    let reported = hosts.iter().filter_map(|host| Some(&host.report.as_ref()?.trust));
    for other in reported.chain([&mesh.trust]) {
        learn(&mut own.trust, other);
    }
    let contact = Contact::from(watcher.agent.lock().info());
    let conflicts = watcher.epochs.conflicts().values().copied().collect();
    let open_incidents = ledger.open_incidents().map(|incident| incident.id.to_string()).collect();
    let (host, now) = (watcher.me, watcher.agent.log_now());
    Ok((Survey { host, contact, own, now, hosts, conflicts, open_incidents }, ledger))
}

fn learn(trust: &mut TrustChain, other: &TrustChain) {
    if trust.newest().epoch == other.newest().epoch
        && let Err(error) = trust.learn(other)
    {
        tracing::warn!(%error, "ignored a trust document that operators have not signed");
    }
}

/// Lets the agent restart as the only voter of a new epoch.
pub(crate) async fn start(watcher: &EpochWatcher, signed: SignedTrust) -> Result<(), Failure> {
    let (survey, mut ledger) = survey(watcher).await?;
    let mut trust = survey.own.trust.clone();
    trust.accept(signed).map_err(Refusal::TrustRefused)?;
    let epoch = &trust.newest().epoch;
    // Two hosts must never start the same epoch.
    if epoch.started_by != Some(watcher.me)
        || !epoch.follows(watcher.net.epoch())
        || epoch.revision != survey.own.revision
    {
        let message = "the new epoch was signed for other data: run `hearten recover` again";
        return Err(Failure::new(Exit::Conflict, message));
    }
    let highest = |number: fn(Position) -> u64| {
        let claimed = survey.reports().map(|report| number(report.position)).max();
        claimed.unwrap_or(0).min(number(survey.own.position) + AHEAD_MAX)
    };
    let recovery = Recovery {
        trust: trust.clone(),
        reached: Position { index: highest(|at| at.index), term: highest(|at| at.term) },
        endorsed: survey.reports().map(|report| report.endorsed.clone()).collect(),
        at: survey.now,
        host: watcher.me,
        reason: format!("the mesh was recovered with the data of {}", ledger.last_at()),
    };
    ledger.recover(recovery);
    let switch = Switch { trust, ledger: Some(ledger), contacts: Contacts::new() };
    let restarted = epoch_watch::restart_with(watcher, switch).await;
    restarted.map_err(|error| Failure::new(Exit::Failed, format!("{error:#}")))
}
