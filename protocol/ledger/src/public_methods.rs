//! The public methods of [`Ledger`] that belong to a feature. The rules are in the module of that feature.

use crate::{
    Ledger,
    agentless_hosts::{AgentlessHosts, apply::claimable},
    alert_hosts::{alert_fits, lacks_host, unmatched_alerts},
    alert_silences::{
        StoredSilence,
        rules::{silenced, silences_of},
    },
    alerts::Alerts,
    apply::{
        approvals::as_if_ordered,
        assignments::assignable,
        formats::check_readable,
        notification_routing::calls_to_come,
        recovery::{Recovery, recover},
        reviews::check_open,
        silent_peers::attested,
    },
    blast_radius::{competing_repairs, unhealthy_siblings},
    budgets::{
        Budget,
        rules::{grantable, local_incident, recalls_budgets},
    },
    canary::{documents_for, revision_for},
    clock_correction::Correction,
    documents::{DocumentStore, apply::read_documents},
    host_names::unknown_host,
    incident::{Attempt, Incident, Subject},
    jobs::JobStore,
    pauses::rules::{check_pause, pauses_of},
    proposals::OpenProposal,
    replacements::{
        Replacement,
        rules::{check_not_replaced, replaceable},
    },
    revisions::revisions_in_use,
    statistics::{DAY, Grouping, Tally, statistics},
    step_facts::facts,
    storm_brake::{
        Brake, Extent,
        apply::{braking, fallen, likely_cause, silent_since_unfreeze, storm_among},
    },
    stream_offsets::Streams,
};
use protocol_documents::{
    AlertProbe, Check, Document, HostFacts, Step, bundle::Bundle, problem::Problems,
    signatures::SignedRevision,
};
use protocol_records::{
    self as record, Record, StormCause, Trigger, budget::BudgetRequest, pause::Pause,
    token::TokenId, trust_document::TrustDocument,
};
use protocol_types::{
    alert::Alert,
    document_key::DocumentKey,
    fault_injection::{self, InjectedBug},
    format::{Feature, Format},
    id::{IncidentId, Name, PeerId},
    member::Member,
    refusal::Refusal,
    schedule::{Schedule, older_formats},
    time::Timestamp,
};
use std::collections::{BTreeMap, BTreeSet};

impl Ledger {
    pub const fn agentless_hosts(&self) -> &AgentlessHosts {
        &self.agentless_hosts
    }

    /// Checks whether a surgeon may receive this attempt now.
    pub fn claimable(
        &self,
        id: IncidentId,
        number: u32,
        at: Timestamp,
    ) -> Result<&Attempt, Refusal> {
        claimable(self, id, number, at)
    }

    /// Whether a check includes this alert, and the alert is about this host.
    pub fn alert_fits(&self, probe: &AlertProbe, alert: &Alert, member: &Member) -> bool {
        alert_fits(self, probe, alert, member)
    }

    /// A check that selects this alert, if no such check knows its host.
    pub fn lacks_host(&self, alert: &Alert) -> Option<(&Name, &AlertProbe)> {
        lacks_host(self, alert)
    }

    /// The number of active alerts that make no check fail on any host.
    pub fn unmatched_alerts(&self, at: Timestamp) -> usize {
        unmatched_alerts(self, at)
    }

    /// By ID, including pending and recently expired ones.
    pub const fn silences(&self) -> &BTreeMap<Name, StoredSilence> {
        &self.silences
    }

    /// The maintenance window of a silence that covers this incident.
    pub fn silenced(&self, incident: &Incident, at: Timestamp) -> Option<Refusal> {
        silenced(self, incident, at)
    }

    /// The silences that cover an alert. There are none if it can still start a repair on some host.
    pub fn silences_of(&self, alert: &Alert, at: Timestamp) -> BTreeSet<&Name> {
        silences_of(self, alert, at)
    }

    pub const fn alerts(&self) -> &Alerts {
        &self.alerts
    }

    /// Returns a copy of the ledger in which an operator has ordered this runbook, and the id of
    /// the new incident.
    pub fn as_if_ordered(
        &self,
        runbook: &Name,
        peer: PeerId,
        at: Timestamp,
    ) -> Result<(Self, IncidentId), Refusal> {
        as_if_ordered(self, runbook, peer, at)
    }

    /// Checks whether the next step may be assigned to this worker now. The leader asks before it
    /// proposes the assignment, and [`Ledger::apply`] asks again when it is committed.
    pub fn assignable(
        &self,
        id: IncidentId,
        worker: PeerId,
        leader: PeerId,
        at: Timestamp,
    ) -> Result<&Step, Refusal> {
        assignable(self, id, worker, leader, at)
    }

    /// The format that the mesh uses. It never goes back.
    pub const fn format(&self) -> Format {
        self.format
    }

    /// Whether the format of the mesh has this feature.
    pub const fn has(&self, feature: Feature) -> bool {
        self.format.has(feature)
    }

    /// Whether the notifications of this incident name the ID of the mesh. Those of an older
    /// incident don't, so that its end still resolves the alert that an older release has opened.
    pub const fn has_unique_key(&self, incident: IncidentId) -> bool {
        self.has(Feature::LaterState) && incident.0 > self.later.since_index
    }

    /// Refuses what not all hosts of the mesh understand yet.
    pub fn check_feature(&self, feature: Feature) -> Result<(), Refusal> {
        let format = self.format;
        let why = || format!("the mesh still uses format {format}: upgrade all hosts first");
        self.has(feature).then_some(()).ok_or_else(|| Refusal::Forbidden { why: why() })
    }

    /// Refuses a schedule for which an older leader in the mesh would find no deadline.
    pub fn check_schedule(&self, schedule: &Schedule) -> Result<(), Refusal> {
        self.check_feature(Feature::MoreForms)
            .or_else(|refusal| older_formats::accept(schedule).then_some(()).ok_or(refusal))
    }

    /// Refuses a record that an older release in the mesh could not read.
    pub fn check_readable(&self, record: &Record) -> Result<(), Refusal> {
        check_readable(self, record)
    }

    /// Resolves the name of a notifier. A route is replaced by the notifiers that it selects for
    /// this incident.
    pub fn routed(&self, name: &Name, incident: &Incident) -> BTreeSet<Name> {
        let labels = self.roster.labels_of(incident);
        self.documents.routed(name, &labels, incident.severity, incident.plan.as_ref())
    }

    /// The notifications to repeat or escalate while no one acknowledges the incident, and when
    /// they are due. Includes those that have to report now, at `now`, that a repair is on hold.
    pub fn calls_to_come(&self, incident: &Incident, now: Timestamp) -> Vec<(Name, Timestamp)> {
        calls_to_come(self, incident, now)
    }

    /// Whether the order with this nonce was carried out. Nonces are kept until the order has
    /// expired.
    pub fn has_carried_out(&self, nonce: u64) -> bool {
        self.spent_orders.contains_key(&nonce)
    }

    /// The hosts that a proposal affects.
    pub fn scope_of(
        &self,
        proposal: &protocol_records::proposal::Proposal,
    ) -> protocol_types::operators::Scope {
        crate::apply::reviews::scope_of_proposal(self, proposal)
    }

    /// The hosts that an incident concerns. That can be more than its own host.
    pub fn scope_of_incident(&self, incident: IncidentId) -> protocol_types::operators::Scope {
        crate::apply::operator_commands::scope_of(
            self,
            &protocol_records::operator_command::Action::Acknowledge { incident },
        )
    }

    /// Turns this ledger into the first state of a new Raft group.
    pub fn recover(&mut self, recovery: Recovery) {
        recover(self, recovery)
    }

    pub fn proposals(&self) -> impl Iterator<Item = &OpenProposal> {
        self.proposals.values()
    }

    /// Checks that more signatures can still complete this proposal.
    ///
    /// # Errors
    /// [`Refusal::ProposalRefused`] if it was rejected, or is out of date.
    pub fn check_open(&self, open: &OpenProposal, at: Timestamp) -> Result<(), Refusal> {
        check_open(self, open, at)
    }

    /// Checks whether the leader and enough witnesses confirm that a peer is silent.
    ///
    /// The leader's own probe must have failed. At least `WITNESSES_MIN` other peers must have
    /// been asked, or all of them if there are fewer. Most of those that answer must confirm the
    /// silence; before format 6, one is enough. A single sign of life refutes it. Only peers that are
    /// running and not silent themselves count as witnesses.
    ///
    /// # Errors
    /// [`Refusal::NotAttested`] with the number of witnesses that agree.
    pub fn attested(
        &self,
        peer: PeerId,
        leader: PeerId,
        witnesses: &[record::WitnessReport],
    ) -> Result<(), Refusal> {
        attested(self, peer, leader, witnesses)
    }

    /// The other hosts of its runbook that keep the minimum of healthy hosts from being reached.
    pub fn unhealthy_siblings(&self, incident: &Incident) -> BTreeSet<PeerId> {
        unhealthy_siblings(self, incident)
    }

    /// The other repairs that count toward the limits.
    pub fn competing_repairs(&self, incident: &Incident, at: Timestamp) -> Vec<&Incident> {
        competing_repairs(self, incident, at)
    }

    /// All budgets, including the expired ones.
    pub fn budgets(&self) -> impl Iterator<Item = &Budget> {
        self.budgets.values()
    }

    /// The budgets that count toward the limits.
    pub fn reserved(&self) -> impl Iterator<Item = &Budget> {
        self.budgets().filter(|budget| budget.expired_at.is_none())
    }

    pub fn budget(&self, id: IncidentId) -> Option<&Budget> {
        self.budgets().find(|budget| budget.ids().any(|own| own == id))
    }

    pub fn budgets_of(&self, peer: PeerId) -> impl Iterator<Item = &Budget> {
        let from = self.budgets.range((peer, Name::LEAST)..);
        from.take_while(move |(key, _)| key.0 == peer).map(|(_, budget)| budget)
    }

    pub fn budget_for(&self, peer: PeerId, check: &Name) -> Option<&Budget> {
        self.budgets.get(&(peer, check.clone()))
    }

    /// Whether a repair waits until hosts return their budgets. This would not help a repair that
    /// the budgets of silent hosts block anyway.
    pub fn recalls_budgets(&self) -> bool {
        recalls_budgets(self)
    }

    /// The incident that a host would work on without a quorum.
    pub fn local_incident(
        &self,
        id: IncidentId,
        peer: PeerId,
        trigger: &Trigger,
        at: Timestamp,
    ) -> Result<Incident, Refusal> {
        local_incident(self, id, peer, trigger, at)
    }

    /// The budget that this request would get. All rules must allow its repair now.
    pub fn grantable(
        &self,
        id: IncidentId,
        peer: PeerId,
        request: &BudgetRequest,
        at: Timestamp,
    ) -> Result<Budget, Refusal> {
        grantable(self, id, peer, request, at)
    }

    /// The checks and runbooks of this host.
    pub fn documents_for(&self, peer: PeerId) -> &DocumentStore {
        documents_for(self, peer)
    }

    /// A check as this host runs it.
    pub fn check_for(&self, peer: PeerId, name: &Name) -> Option<&Check> {
        let check = self.documents_for(peer).check(name)?;
        Some(self.roster.current_or_former(peer).map_or(check, |host| check.for_host(&host.labels)))
    }

    pub fn revision_for(&self, peer: PeerId) -> u64 {
        revision_for(self, peer)
    }

    pub const fn correction(&self) -> Option<Correction> {
        self.later.correction
    }

    /// Whether the rules of this module replace the minimum of healthy hosts.
    pub fn has_default_limits(&self) -> bool {
        self.has(Feature::OneAtATime)
            && !self.documents.has_limits()
            && !fault_injection::is_active(InjectedBug::DeadServiceWaits)
    }

    /// Reads a bundle and returns the complete set of documents after the change.
    ///
    /// # Errors
    /// All mistakes in the texts, all conflicts between documents, and unknown hosts.
    pub fn read_documents(
        &self,
        bundle: &Bundle,
    ) -> Result<BTreeMap<DocumentKey, Document>, Problems> {
        read_documents(self, bundle)
    }

    /// Returns what to do if no host has this name, and if no document or open token contains it.
    pub fn unknown_host(
        &self,
        documents: &BTreeMap<DocumentKey, Document>,
        host: &str,
    ) -> Option<String> {
        unknown_host(self, documents, host)
    }

    pub const fn job_store(&self) -> &JobStore {
        &self.job_store
    }

    /// The active pauses of a host, with their ends.
    pub fn pauses_of(
        &self,
        peer: PeerId,
        at: Timestamp,
    ) -> impl Iterator<Item = (&Pause, Timestamp)> {
        pauses_of(self, peer, at)
    }

    /// Refuses the next step of an incident if this pause of `peer` holds it.
    pub fn check_pause(
        &self,
        incident: &Incident,
        peer: PeerId,
        pause: (&Pause, Timestamp),
    ) -> Result<(), Refusal> {
        check_pause(self, incident, peer, pause)
    }

    /// Refuses to treat a host as silent while a step replaces it.
    pub fn check_not_replaced(&self, peer: PeerId, at: Timestamp) -> Result<(), Refusal> {
        check_not_replaced(self, peer, at)
    }

    /// The host that this token replaces, or has replaced.
    pub fn replacement(&self, token: TokenId) -> Option<(PeerId, &Replacement)> {
        let found = self.later.replacements.iter().find(|(_, one)| one.token == token);
        found.map(|(host, replacement)| (*host, replacement))
    }

    /// Checks whether a machine with this name can use the token now. Returns the host that it
    /// replaces, and the incident.
    pub fn replaceable(
        &self,
        token: TokenId,
        name: &Name,
        at: Timestamp,
    ) -> Result<(PeerId, IncidentId), Refusal> {
        replaceable(self, token, name, at)
    }

    /// The revisions whose signatures hosts still verify: those of the current documents, and those of
    /// open incidents.
    pub fn revisions_in_use(&self) -> Vec<SignedRevision> {
        revisions_in_use(self)
    }

    /// Whether a check is suspended on a host. `host` is `None` for an aggregate.
    pub fn is_suspended(&self, check: &Check, host: Option<PeerId>, at: Timestamp) -> bool {
        let mut open = self.open_incidents().flat_map(|one| one.trigger.checks(one.peer));
        self.documents().closed_until(check, at).is_some()
            && !open.any(|(peer, name)| {
                name.base() == check.name
                    && (host.is_none_or(|host| host == peer)
                        || matches!(check.probe, protocol_documents::Probe::Remote(..)))
            })
    }

    /// The incidents that were opened in the last days, newest first.
    pub fn recent_incidents(&self, at: Timestamp, days: u32) -> impl Iterator<Item = &Incident> {
        self.incidents().values().rev().take_while(move |one| at.since(one.opened_at) < DAY * days)
    }

    /// The figures of the last days. Zones and labels are those that the hosts have now.
    pub fn statistics(&self, by: Grouping, at: Timestamp, days: u32) -> BTreeMap<String, Tally> {
        statistics(self, by, at, days)
    }

    /// What a step can use about a host. If another host runs it, only documents count, because a
    /// compromised host could report the address or the BMC of a healthy one.
    ///
    /// # Errors
    /// [`Refusal::UnknownPeer`]
    pub fn facts(&self, target: PeerId, runs_there: bool) -> Result<HostFacts<'_>, Refusal> {
        facts(self, target, runs_there)
    }

    pub const fn brake(&self) -> Option<&Brake> {
        self.brake.as_ref()
    }

    /// When the brake is released, unless another peer falls silent.
    pub fn calm_at(&self) -> Option<Timestamp> {
        self.brake.map(|brake| brake.latest.plus(self.documents.settings().storm_calm))
    }

    /// When an operator last unfroze the mesh or closed a storm. Peers that were silent then do not
    /// count as a new storm.
    pub const fn unfrozen_at(&self) -> Timestamp {
        self.storm_reset_at
    }

    /// The silent peers, according to the log, that fell silent after an operator last unfroze the
    /// mesh.
    pub fn silent_since_unfreeze(&self) -> BTreeSet<PeerId> {
        silent_since_unfreeze(self)
    }

    /// The peers that fell silent within the storm window before `at`, according to the log.
    pub fn fallen(&self, at: Timestamp) -> BTreeSet<PeerId> {
        fallen(self, at)
    }

    /// Whether these silent peers are enough for a storm, and how far it reaches.
    ///
    /// Only peers that are expected to answer count.
    pub fn storm_among(&self, silent: &BTreeSet<PeerId>) -> Option<Extent> {
        storm_among(self, silent)
    }

    /// The most likely cause of the silence, and the affected zone.
    pub fn likely_cause(&self, silent: &BTreeSet<PeerId>) -> (StormCause, Option<String>) {
        likely_cause(self, silent)
    }

    /// Refuses to act on a silent peer, or to notify people about one, while the brake is engaged.
    pub fn unbraked(&self, incident: &Incident) -> Result<(), Refusal> {
        match (&self.brake, &incident.trigger) {
            (Some(brake), Trigger::Silent { .. }) => Err(self.braking(brake)),
            (_, _) => Ok(()),
        }
    }

    pub fn braking(&self, brake: &Brake) -> Refusal {
        braking(self, brake)
    }

    pub const fn streams(&self) -> &Streams {
        &self.streams
    }

    /// Whether operators let this member vote.
    pub fn may_vote(&self, peer: PeerId) -> bool {
        self.mesh.as_ref().is_some_and(|mesh| mesh.trust.may_vote(peer))
            && self.roster.member(peer).is_some()
    }

    /// Whether a host has lost its Raft store repeatedly, and no operator has checked its disk yet.
    pub fn has_bad_store(&self, peer: PeerId) -> bool {
        self.incidents.latest_about(peer, Subject::Vote).is_some_and(|incident| {
            !incident.state.is_over()
                && matches!(incident.trigger, Trigger::VoterLost { store_failed: true, .. })
        })
    }

    /// The next version of the trust document, with the hosts that may vote now. An operator can
    /// change it, and has to sign it.
    pub fn next_trust(&self) -> Option<TrustDocument> {
        let mut next = self.mesh.as_ref()?.trust.next();
        next.voters.retain(|peer, _| self.roster.member(*peer).is_some());
        Some(next)
    }
}
