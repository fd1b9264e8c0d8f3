//! Storm detection: checks whether many hosts are silent at once before a neighbor acts on any of
//! them.
//!
//! Silent hosts are confirmed one at a time. When a rack loses power, its first host is confirmed
//! before gossip even suspects the last one. Before the leader acts on a silent host, it therefore
//! probes the hosts that should respond, or a sample of them.
//! It continues when enough of them have answered that the
//! rest could not be a storm. In a healthy mesh, this takes one round trip. If too few answer, it
//! probes a second time, so that a few lost packets do not engage the storm brake. After many probes, it
//! also rechecks a few hosts at a time. Then it opens
//! the incident that engages the brake ([`crate::ledger::storm_brake`]).

use super::storm_sample::Sample;
use crate::{
    agent::{
        Output, Proposal,
        context::AgentContext,
        failure_detector::{
            storm_rounds::{ANSWERS_WITHIN, Look, NoStorm, Storms},
            suspicion::SuspicionTracker,
        },
        leader::proposals::PendingProposals,
    },
    ledger::incident::Incident,
    record::{Record, Trigger},
    types::{
        id::{IncidentId, PeerId},
        incident_state::IncidentState,
        refusal::Refusal,
        time::{Now, Timestamp, format_span},
    },
};
use std::{collections::BTreeSet, time::Duration};

/// How many times a host is probed before it counts as silent.
const ROUNDS: u32 = 2;

/// How long the result "no storm" is valid, unless another host falls silent. Two steps in quick
/// succession need only one round of probes.
const CLEAR_FOR: Duration = Duration::from_secs(10);

/// In a large mesh, suspects that appear within this time share a check. Each would take dozens of probes.
const CHECKS_APART: Duration = Duration::from_millis(500);

/// A host that takes longer to answer a probe is a bad choice as a worker. It may be cut off in one
/// direction.
const ANSWERS_SOON: Duration = Duration::from_millis(200);

/// Why a step against a silent host has to wait.
pub(crate) enum HoldReason {
    /// It does not have to wait.
    Not,
    For(Refusal),
    ProbesPending,
}

/// The suspects that appeared after an operator last unfroze the mesh.
fn suspects_since_unfreeze(
    suspicions: &SuspicionTracker,
    context: &AgentContext,
) -> BTreeSet<PeerId> {
    let mut suspects = suspicions.suspects(context);
    suspects.retain(|peer| !context.was_unfrozen(*peer));
    suspects
}

fn open_storm(
    proposals: &mut PendingProposals,
    context: &AgentContext,
    now: Now,
    silent: BTreeSet<PeerId>,
    out: &mut Vec<Output>,
) {
    let (cause, zone) = context.ledger.likely_cause(&silent);
    let since = context.clock.now(now);
    let silent = silent.into_iter().collect();
    let trigger = Trigger::Storm { silent, zone, cause, since };
    let record = Record::Opened { peer: context.info.id, trigger };
    proposals.propose(context, now, Proposal::OpenStorm, record, out);
}

impl Storms {
    /// Returns why the next step of this incident must wait. Applies only to silent hosts.
    pub(crate) fn before_a_silence_is_acted_on(
        &self,
        suspicions: &SuspicionTracker,
        context: &AgentContext,
        incident: &Incident,
    ) -> HoldReason {
        if !incident.trigger.is_silence() {
            return HoldReason::Not;
        }
        if let Some(whole) = context.ledger.whole()
            && let Err(refusal) = whole.unbraked(incident)
        {
            return HoldReason::For(refusal);
        }
        match &self.clear {
            Some(clear) if suspicions.suspects(context).is_subset(&clear.known) => HoldReason::Not,
            Some(_) | None => HoldReason::ProbesPending,
        }
    }

    /// Checks for a storm when a silent host needs a step, and opens a storm incident if there is
    /// one.
    pub(crate) fn watch_for_storms(
        &mut self,
        suspicions: &SuspicionTracker,
        proposals: &mut PendingProposals,
        context: &AgentContext,
        now: Now,
        out: &mut Vec<Output>,
    ) {
        self.rests_until.take_if(|until| *until <= now.mono);
        let is_late = |since: &Duration| now.mono >= *since + ANSWERS_SOON;
        let late = self.owing.iter().filter(|(_, since)| is_late(since));
        self.late = late.map(|(peer, _)| *peer).collect();
        if let Some(brake) = context.ledger.whole().and_then(|whole| whole.brake()) {
            let reported = brake.incident.is_some();
            let rechecking = self.look.take().filter(|look| look.rechecks.is_some());
            self.forget();
            if !reported {
                // The ledger has engaged the brake itself. The incident notifies people.
                let mut silent = context.ledger.silent_since_unfreeze();
                let missing = rechecking.iter().flat_map(|look| &look.sample.asked - &look.reached);
                silent.extend(missing.filter(|peer| !context.was_unfrozen(*peer)));
                open_storm(proposals, context, now, silent, out);
            }
            return;
        }
        // Starts with the first suspicion, so that it is finished when the silence is confirmed.
        let is_wanted = suspicions.is_looking()
            || context.ledger.open_incidents().any(|incident| {
                incident.trigger.is_silence()
                    && incident.state != IncidentState::HandedOver
                    && incident.in_flight().is_none()
                    && context.ledger.cut_off().is_none_or(|it| !it.silences.contains(&incident.id))
            });
        // Always finish a check that has started. Its result is also valid for the next suspicion.
        if !is_wanted && self.look.is_none() {
            return;
        }
        let unheard = suspicions.suspects(context);
        let is_clear = self
            .clear
            .as_ref()
            .is_some_and(|clear| clear.until > now.mono && unheard.is_subset(&clear.known));
        if is_clear {
            return;
        }
        self.clear = None;
        if self.look.is_none() && self.rests_until.is_none() {
            self.rests_until = context.gossip_core().map(|_| now.mono + CHECKS_APART);
            self.look =
                Some(Look { suspects: unheard, sample: Sample::new(context), ..Look::default() });
            self.begin_round(context, now, 1, out);
        }
        self.conclude_the_look(suspicions, proposals, context, now, out);
    }

    /// The first round probes the next wave, and a later one those that have not answered.
    fn begin_round(&mut self, context: &AgentContext, now: Now, round: u32, out: &mut Vec<Output>) {
        let Some(look) = &mut self.look else { return };
        look.open.append(&mut look.refused);
        if round == 1 {
            look.open = look.sample.next_wave(context, &look.suspects, &look.reached);
        }
        (look.round, look.ends) = (round, now.mono + ANSWERS_WITHIN + context.travel_time / 2);
        for peer in &look.open {
            out.push(Output::Probe { peer: *peer });
            self.owing.entry(*peer).or_insert(now.mono);
        }
    }

    fn conclude_the_look(
        &mut self,
        suspicions: &SuspicionTracker,
        proposals: &mut PendingProposals,
        context: &AgentContext,
        now: Now,
        out: &mut Vec<Output>,
    ) {
        let Some(look) = &self.look else { return };
        let waits = now.mono < look.ends && !look.open.is_empty();
        let (round, reached) = (look.round, look.reached.clone());
        let suspects = look.suspects.clone();
        let is_enough = look.sample.is_enough(context, &suspects, &reached);
        if waits && !is_enough {
            return;
        }
        let missing = &look.sample.asked - &reached;
        let at = context.clock.now(now);
        // The log knows when the confirmed silent hosts fell silent. The others count as new,
        // unless an operator unfroze the mesh after they fell silent.
        let is_new = |peer: &PeerId| {
            !context.ledger.incidents.is_silent(*peer) && !context.was_unfrozen(*peer)
        };
        let new: BTreeSet<PeerId> = missing.iter().copied().filter(is_new).collect();
        let with_new = |known: BTreeSet<PeerId>| -> BTreeSet<PeerId> {
            known.union(&new).copied().filter(|peer| !reached.contains(peer)).collect()
        };
        let fallen = with_new(context.ledger.fallen(at));
        let unheard = with_new(context.ledger.silent_since_unfreeze());
        let is_storm = context.ledger.storm_among(&fallen).is_some();
        let seems_calm = !is_storm && !context.ledger.roster().hears_a_minority(&unheard);
        if seems_calm && is_enough {
            // The hosts that have not answered yet cannot change the result, but they are not
            // confirmed silent either. The same is true for a host that answered and was suspected
            // afterwards. After rechecks, the first answers are too old to clear new suspects.
            let is_current = look.sample.is_whole() && look.rechecks.is_none();
            let mut known = suspicions.suspects(context);
            known.retain(|peer| suspects.contains(peer) || (is_current && !reached.contains(peer)));
            self.clear = Some(NoStorm { until: now.mono + CLEAR_FOR, known });
            self.look = None;
        } else if waits {
            // The missing answers may still show that there is no storm.
        } else if round < ROUNDS {
            self.begin_round(context, now, round + 1, out);
        } else if seems_calm {
            self.begin_round(context, now, 1, out);
        } else if let Some(look) = &mut self.look
            && let Some(hosts) = look.next_recheck(now.mono)
        {
            (look.open, look.refused) = (hosts, BTreeSet::new());
            self.begin_round(context, now, round, out);
        } else {
            self.look = None;
            open_storm(proposals, context, now, if is_storm { fallen } else { unheard }, out);
        }
    }

    /// Returns a description of the calm if the storm is over.
    pub(crate) fn storm_is_over(
        &self,
        suspicions: &SuspicionTracker,
        context: &AgentContext,
        storm: IncidentId,
        now: Now,
        at: Timestamp,
    ) -> Option<String> {
        let Some(brake) = context.ledger.whole()?.brake() else {
            return context
                .ledger
                .is_line_back(at)
                .then(|| "the site or zone answers again".to_owned());
        };
        let brake = Some(brake).filter(|brake| brake.incident == Some(storm))?;
        let calm = context.ledger.storm_calm();
        let lasted = |(latest, since): (Timestamp, Duration)| {
            latest == brake.latest && now.mono >= since.saturating_add(calm)
        };
        let is_calm = at >= brake.latest.plus(calm) && self.calm.is_some_and(lasted);
        // A leader that does not hear most of the mesh cannot tell whether the storm is over.
        let knows = !context
            .ledger
            .roster()
            .hears_a_minority(&suspects_since_unfreeze(suspicions, context));
        (is_calm && knows).then(|| format!("no other host fell silent for {}", format_span(calm)))
    }
}

impl AgentContext {
    /// Whether this host was already silent or unheard when an operator last unfroze the mesh.
    fn was_unfrozen(&self, peer: PeerId) -> bool {
        let unfrozen_at = self.ledger.unfrozen_at();
        let since = match self.ledger.incidents.silence_of(peer) {
            Some(silence) => Some(silence.opened_at),
            None => self.view.since(peer).filter(|_| self.view.is_alive(peer) == Some(false)),
        };
        since.is_some_and(|since| since <= unfrozen_at)
    }
}
