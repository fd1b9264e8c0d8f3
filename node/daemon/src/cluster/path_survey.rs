//! Finds out how this host reaches the others while they are well.
//!
//! Each voter surveys all hosts, because it may lead next. That takes one ping if the path is open. Other hosts only
//! survey the paths that are in doubt.

use super::{
    peer_client,
    probe::{ask_witness, probe},
};
use crate::{context::Daemon, storage::pings};
use futures::{StreamExt, future::join_all, stream};
use node_api::{
    concern::{Area, Concern},
    peer_messages::PeerRequest,
};
use protocol::{
    agent::paths::{facts::Path, own::PathSurvey},
    record::ProbeResult,
    trigger::description::shortened,
    types::id::PeerId,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::{Duration, Instant},
};

const ROUND_EVERY: Duration = Duration::from_secs(5);
const HOSTS_PER_ROUND: usize = 128;
const ASKED_AT_ONCE: usize = 16;
const ANSWER_WITHIN: Duration = Duration::from_secs(3);
const WITNESSES_MAX: usize = 3;

/// When a host is asked again. It leaves time to report a new firewall within two minutes.
const AGAIN: Duration = Duration::from_secs(45);
const AGAIN_IF_BROKEN: Duration = Duration::from_secs(10);
const AGAIN_IF_LARGE: Duration = Duration::from_secs(600);

#[derive(Default)]
struct Schedule {
    next: BTreeMap<PeerId, Instant>,
    /// The hosts that could not call this one. Its calls keep a connection open for them.
    callers: BTreeSet<PeerId>,
}

impl Schedule {
    /// The hosts whose turn it is, each with whether its agent is called even if its kernel answers.
    fn due(&mut self, daemon: &Daemon, now: Instant) -> Vec<(PeerId, bool)> {
        let (trust, agent) = (daemon.trust.chain(), daemon.agent());
        let (context, votes) = (agent.context(), trust.may_vote(daemon.me));
        let mut called = BTreeSet::from_iter(context.doubtful_paths());
        called.retain(|peer| context.gossips_with(*peer));
        let is_newly_missed =
            |it: &PeerId| called.contains(it) && context.path(daemon.me, *it) != Path::Missing;
        self.next
            .retain(|it, due| now < *due && !(is_newly_missed(it) && now + AGAIN_IF_BROKEN < *due));
        self.callers.retain(|peer| context.path(*peer, daemon.me) != Path::Open);
        self.callers
            .extend(called.iter().filter(|it| context.path(**it, daemon.me) == Path::Missing));
        called.extend(&self.callers);
        if !votes && called.is_empty() {
            return Vec::new();
        }
        let hosts = agent.ledger().roster().running().map(|(peer, _)| peer);
        hosts
            .filter(|peer| *peer != daemon.me && !self.next.contains_key(peer))
            .filter(|peer| {
                (votes || called.contains(peer)) && agent.view().is_alive(*peer) == Some(true)
            })
            .map(|peer| (peer, called.contains(&peer) || trust.may_vote(peer)))
            .take(HOSTS_PER_ROUND)
            .collect()
    }
}

pub(crate) async fn run(daemon: Arc<Daemon>) {
    let surveying = async {
        let (mut schedule, mut saved) = (Schedule::default(), daemon.agent().pings());
        loop {
            daemon.clock.tick(ROUND_EVERY).await;
            if daemon.test_hooks.socket.is_some() {
                continue;
            }
            let now = Instant::now();
            let turns = stream::iter(schedule.due(&daemon, now)).map(|turn| record(&daemon, turn));
            let mut pauses = turns.buffer_unordered(ASKED_AT_ONCE);
            let mut has_surveyed = false;
            while let Some((peer, pause)) = pauses.next().await {
                schedule.next.insert(peer, now + pause);
                has_surveyed = true;
            }
            if has_surveyed && let Err(error) = pings::update(&daemon, &mut saved).await {
                tracing::warn!(%error, "the results of the pings could not be saved; will try again");
            }
        }
    };
    daemon.shutdown.stop.run_until_cancelled(Box::pin(surveying)).await;
}

/// Returns the time until the next survey.
async fn record(daemon: &Daemon, (peer, calls): (PeerId, bool)) -> (PeerId, Duration) {
    let survey = Box::pin(survey(daemon, peer, calls)).await;
    let (now, mut agent) = (daemon.now(), daemon.agent());
    let is_unconfirmed = survey.is_some_and(|survey| agent.record_survey(now, peer, survey));
    let pause = match (
        survey.map(|_| agent.context().path(daemon.me, peer)),
        agent.context().gossips_with(peer),
    ) {
        _ if is_unconfirmed => Duration::ZERO,
        (Some(Path::Open), false) => AGAIN_IF_LARGE,
        (Some(Path::Closed(_)) | None, true) => AGAIN_IF_BROKEN,
        (Some(Path::Open | Path::NoPing | Path::Missing), true) | (_, false) => AGAIN,
    };
    (peer, pause)
}

/// Silence counts only if the agent answers before and after it. Otherwise, the host may just have died.
async fn survey(daemon: &Daemon, peer: PeerId, calls: bool) -> Option<PathSurvey> {
    let (net, is_partner) = (daemon.net(), daemon.agent().context().gossips_with(peer));
    let kernel = |address| net.has_kernel_answered(address, ANSWER_WITHIN);
    // A request leaves a connection, for which a large mesh has no room.
    let is_well = async || match is_partner {
        true => peer_client::ask(daemon, peer, &PeerRequest::Time, ANSWER_WITHIN).await.is_ok(),
        false => probe(daemon, peer).await == ProbeResult::Reached,
    };
    let listed = net.book().address(peer)?;
    let is_elsewhere =
        || net.book().route(peer).into_iter().chain(net.seen_at(peer)).any(|it| it != listed);
    let reached =
        |open_at, has_kernel_answered| PathSurvey::Reached { listed, open_at, has_kernel_answered };
    let is_open = !is_elsewhere() && kernel(listed).await?;
    let was_open = daemon.agent().context().has_answered_as_listed(peer);
    if (calls || !is_open || (is_partner && was_open.is_none())) && !is_well().await {
        let is_missing = is_partner && is_reached_by_others(daemon, peer).await;
        return is_missing.then_some(PathSurvey::OnlyOthers);
    }
    if is_open && !is_elsewhere() {
        return Some(reached(Some(listed), true));
    }
    let entrance = match is_partner || is_elsewhere() {
        true => net.find_entrance(peer, ANSWER_WITHIN).await,
        false => Ok(None),
    };
    let entrance = entrance.inspect_err(|error| tracing::debug!(%error, "no survey")).ok()?;
    // A firewall may let only the agents take another way.
    if was_open == Some(true)
        && entrance != Some(listed)
        && is_elsewhere()
        && kernel(listed).await?
    {
        return Some(reached(Some(listed), true));
    }
    // A kernel at an address from which the agent doesn't send may belong to another machine.
    let route = net.book().route(peer)?;
    let is_its_own = entrance.is_some() || net.seen_at(peer).is_none_or(|seen| seen == route);
    let has_answered = is_its_own && kernel(route).await?;
    is_well().await.then(|| reached(entrance.or(has_answered.then_some(route)), has_answered))
}

async fn is_reached_by_others(daemon: &Daemon, peer: PeerId) -> bool {
    let witnesses = {
        let agent = daemon.agent();
        let mut all = Vec::from_iter(agent.context().gossiping_members().iter().map(|it| it.0));
        all.retain(|other| *other != peer && daemon.net().is_connected(*other));
        all.sort_by_cached_key(|it| (agent.context().are_apart(*it, peer), rand::random::<u8>()));
        all
    };
    let asking = witnesses.into_iter().take(WITNESSES_MAX).map(|it| ask_witness(daemon, it, peer));
    join_all(asking).await.contains(&Some(ProbeResult::Reached))
}

pub(crate) fn finding(daemon: &Daemon) -> Option<Concern> {
    let agent = daemon.agent();
    let roster = agent.ledger().roster();
    let mute = Vec::from_iter(agent.mute_kernels().filter(|peer| roster.is_running(*peer)));
    let names = shortened(mute.iter().map(|peer| roster.name(*peer).to_string()));
    let address = daemon.net().book().route(*mute.first()?)?.ip();
    let summary = format!(
        "no ping is answered by {names}, so a dead host looks like a hung agent, and is not reset: allow ping in the firewall"
    );
    Some(Area::Ports.warning(summary, format!("ping {address}")))
}
