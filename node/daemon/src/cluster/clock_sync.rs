//! Compares the clocks of this host with those of the voters.
//!
//! A host has two clocks: the system clock, and the agent's clock, which ignores steps of the system
//! clock until they have held for a while on most voters. If the system clock is wrong, the host reports it and does not lead. If the agent's
//! clock is wrong, it is set to the time of the voters, so that the host can still run steps.

use crate::{cluster::clock_comparison::Comparison, monitoring::problem_board::Problems};
use consensus::Consensus;
use node_agent::{clock::Clock, shared_agent::SharedAgent};
use node_api::peer_messages::{PeerRequest, PeerResponse};
use node_net::{Net, StreamKind};
use node_setup::pinned_trust::PinnedTrust;
use protocol::{
    agent::clock_check::{ClockVerdict, SKEW_MAX},
    codec,
    types::{health_report::CLOCK_PROBLEM, id::PeerId, time::Timestamp},
};
use std::{
    collections::BTreeSet,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio_util::sync::CancellationToken;

/// Time limit for each answer. A comparison can be wrong by half of it.
const ASK_WITHIN: Duration = Duration::from_secs(1);

/// How often the agent checks whether a comparison is due.
const LOOK_EVERY: Duration = Duration::from_secs(2);

/// Clocks drift slowly, and a step of the system clock causes a comparison at once.
const WHILE_RIGHT: Duration = Duration::from_secs(600);
const WHILE_UNSURE: Duration = Duration::from_secs(5);

/// A larger change between the two clocks of this host counts as a step.
const STEP_MILLIS: u64 = 1_000;

/// The agent's clock follows a step of the voters' system clocks when it has held for this long.
const STEP_HOLDS: Duration = Duration::from_secs(30);

/// Compares the clock with those of the voters.
pub(crate) struct ClockSync {
    pub(crate) agent: SharedAgent,
    pub(crate) clock: Clock,
    pub(crate) stop: CancellationToken,
    pub(crate) me: PeerId,
    pub(crate) problems: Problems,
    pub(crate) consensus: Consensus,
    pub(crate) net: Net,
    pub(crate) uplink: Arc<super::uplink::Uplink>,
    pub(crate) trust: Arc<PinnedTrust>,
    pub(crate) last: tokio::sync::Mutex<Option<Comparison>>,
}

/// Compares the clocks whenever the result may have changed.
pub(crate) async fn run(sync: Arc<ClockSync>) {
    while sync.stop.run_until_cancelled(sync.clock.tick(LOOK_EVERY)).await.is_some() {
        let is_due = sync.last.lock().await.as_ref().is_none_or(|last| {
            Instant::now() >= last.again_at
                || last.gap_millis.abs_diff(gap_millis(&sync)) > STEP_MILLIS
                || last.voters != voters(&sync)
        });
        if is_due {
            compare(&sync).await;
        }
    }
}

/// Asks the voters for their time, and acts on the result. Returns whether any of them has answered.
pub(crate) async fn compare(sync: &ClockSync) -> bool {
    // Held until the end, so that no correction is made twice.
    let mut last = sync.last.lock().await;
    let (voters, gap_millis) = (voters(sync), gap_millis(sync));
    let answers = ask_voters(sync, &voters).await;
    let has_answer = answers.iter().any(Option::is_some);
    let own = voters.contains(&sync.me).then_some((0, 0));
    let offsets: (Vec<i64>, Vec<i64>) = answers.into_iter().flatten().chain(own).unzip();
    let mut system = ClockVerdict::of(&offsets.0, voters.len());
    let mut agent = ClockVerdict::of(&offsets.1, voters.len());
    let is_right = (system, agent) == (ClockVerdict::Right, ClockVerdict::Right);
    if system == ClockVerdict::Right && matches!(agent, ClockVerdict::Undecided { .. }) {
        // The agents started with different clocks, which were set later.
        agent = ClockVerdict::Wrong { offset_millis: gap_millis };
    }
    let has_gap = Duration::from_millis(gap_millis.unsigned_abs()) > SKEW_MAX;
    let gap_since =
        last.as_ref().filter(|last| last.gap_millis.abs_diff(gap_millis) <= STEP_MILLIS);
    let gap_since = gap_since.map_or_else(Instant::now, |last| last.gap_since);
    if system == ClockVerdict::Right && has_gap && gap_since.elapsed() >= STEP_HOLDS {
        agent = ClockVerdict::Wrong { offset_millis: gap_millis };
    } else if system == ClockVerdict::Right
        && !has_gap
        && gap_since.elapsed() < STEP_HOLDS
        && last.as_ref().is_some_and(|last| last.has_followed)
    {
        // The other agents are about to follow their system clocks too.
        agent = ClockVerdict::Right;
    }
    let has_followed = agent == ClockVerdict::Wrong { offset_millis: gap_millis }
        || last.as_ref().is_some_and(|last| last.has_followed);
    let is_right = is_right && !has_gap;
    sync.agent.lock().confirm_clock(is_right);
    if let ClockVerdict::Wrong { offset_millis } = agent {
        tracing::warn!(offset_millis, "the agent takes its time from the voters");
        sync.clock.adjust(offset_millis);
        agent = ClockVerdict::Right;
    }
    if let Some(last) = &*last {
        (system, agent) = (last.system.followed_by(system), last.agent.followed_by(agent));
    }
    // Only the agent's clock affects the log, so a mere doubt about the other one blocks nothing.
    let decided = matches!(system, ClockVerdict::Wrong { .. }).then_some(system);
    let wrong = decided.into_iter().chain([agent]).find(|verdict| !verdict.may_lead());

    sync.problems.set(CLOCK_PROBLEM, wrong.map(describe));
    let again_at = Instant::now() + if is_right { WHILE_RIGHT } else { WHILE_UNSURE };
    *last =
        Some(Comparison { system, agent, voters, gap_millis, gap_since, has_followed, again_at });
    has_answer
}

/// The one voter that a member of a large mesh usually talks to.
pub(crate) fn own_voter(sync: &ClockSync) -> Option<PeerId> {
    if !sync.net.book().is_large() || sync.trust.chain().may_vote(sync.me) {
        return None;
    }
    sync.uplink.voter().or_else(|| {
        protocol::uplink::preferred_voters(sync.agent.lock().context()).first().copied()
    })
}

/// In a large mesh, a member asks the other voters only if its own one has another time.
async fn ask_voters(sync: &ClockSync, voters: &BTreeSet<PeerId>) -> Vec<Option<(i64, i64)>> {
    if let Some(own) = own_voter(sync) {
        let answer = ask(sync, own).await;
        if answer.is_none_or(|(system, agent)| {
            system.unsigned_abs().max(agent.unsigned_abs()) <= STEP_MILLIS
        }) {
            return vec![answer; voters.len()];
        }
    }
    futures::future::join_all(
        voters.iter().filter(|peer| **peer != sync.me).map(|peer| ask(sync, *peer)),
    )
    .await
}

fn describe(wrong: ClockVerdict) -> String {
    let is_behind = matches!(wrong, ClockVerdict::Wrong { offset_millis: 1.. });
    format!(
        "the clock is more than {} s {} the voters, so this host avoids leading: set the clock, for example with `chronyc makestep`",
        SKEW_MAX.as_secs(),
        if is_behind { "behind" } else { "ahead of" }
    )
}

/// The hosts that may vote, and those that still do.
fn voters(sync: &ClockSync) -> BTreeSet<PeerId> {
    let in_group = sync.consensus.status().borrow().voters.clone();
    sync.trust.chain().voters().into_keys().chain(in_group.into_keys()).collect()
}

/// Returns how far the system clock and the agent's clock of another host are ahead.
async fn ask(sync: &ClockSync, peer: PeerId) -> Option<(i64, i64)> {
    let (own_system, before) = (sync.clock.wall(), sync.clock.now());
    let request = codec::encode(&PeerRequest::Clocks);
    let answer = sync.net.request(peer, StreamKind::Forward, &request, ASK_WITHIN).await.ok()?;
    let Ok(PeerResponse::Clocks { system, agent }) = codec::decode(&answer) else { return None };
    let took = sync.clock.now().mono.saturating_sub(before.mono);
    // If this process was paused, the answer is old.
    (took <= ASK_WITHIN).then(|| {
        (minus(system, own_system.plus(took / 2)), minus(agent, before.wall.plus(took / 2)))
    })
}

fn gap_millis(sync: &ClockSync) -> i64 {
    minus(sync.clock.wall(), sync.clock.now().wall)
}

fn minus(one: Timestamp, other: Timestamp) -> i64 {
    one.millis().checked_signed_diff(other.millis()).unwrap_or(i64::MAX)
}

pub(crate) fn clocks(sync: &ClockSync) -> PeerResponse {
    PeerResponse::Clocks { system: sync.clock.wall(), agent: sync.clock.now().wall }
}

/// Reports the time of this host, and the last log entry that it has applied.
pub(crate) fn time(sync: &ClockSync) -> PeerResponse {
    let applied = sync.agent.lock().ledger().position().index;
    PeerResponse::Time(sync.clock.wall(), applied)
}
