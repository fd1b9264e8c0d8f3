//! Decides whether a host gets a budget, and what the budgets reserve.

use crate::{
    Ledger,
    apply::incident_lifecycle,
    budgets::{Budget, reservations::obstacle},
    incident::Incident,
    outcome::Context,
    repair_rules,
};

use protocol_records::{Position, Trigger, budget::BudgetRequest};
use protocol_types::{
    id::{IncidentId, Name, PeerId},
    refusal::Refusal,
    time::Timestamp,
    verdict::Verdict,
};

/// How many budgets can be valid at once. Each one is renewed in the log.
const BUDGETS_MAX: usize = 1_000;

impl Ledger {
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
        let is_lost = |budget: &Budget| self.incidents.is_silent(budget.incident.peer);
        self.open_incidents().any(|one| {
            matches!(one.held, Some(Refusal::Reserved { .. }))
                && obstacle(self, one, self.last_at, is_lost).is_none()
        })
    }

    /// The incident that a host would work on without a quorum.
    pub fn local_incident(
        &self,
        id: IncidentId,
        peer: PeerId,
        trigger: &Trigger,
        at: Timestamp,
    ) -> Result<Incident, Refusal> {
        let position = Position { index: id.0, ..self.position };
        let incident =
            incident_lifecycle::draft(self, &Context { position, at, by: peer }, peer, trigger)?;
        let check = trigger.check().and_then(|check| self.documents_for(peer).check(check));
        let needs_leader = check.is_none_or(|check| check.is_judged_by_leader());
        if needs_leader || incident.local_steps().next().is_none() {
            return Err(Refusal::no_budget("no step may run without a quorum"));
        }
        match self.incidents.under_repair(at).find(|other| other.latest_target() == peer) {
            Some(other) => Err(Refusal::AlreadyOpen { incident: other.id }),
            None => Ok(incident),
        }
    }

    /// The budget that this request would get. All rules must allow its repair now.
    pub fn grantable(
        &self,
        id: IncidentId,
        peer: PeerId,
        request: &BudgetRequest,
        at: Timestamp,
    ) -> Result<Budget, Refusal> {
        if !self.roster.is_running(peer) {
            return Err(Refusal::PeerNotRunning);
        }
        if self.recalls_budgets() {
            return Err(Refusal::no_budget("another repair waits for the budgets"));
        }
        let (check, summary) = (request.check.clone(), String::new());
        let trigger = Trigger::Check { check, verdict: Verdict::Fail, since: at, summary };
        let incident = self.local_incident(id, peer, &trigger, at)?;
        let old = self.budget_for(peer, &request.check);
        let is_outdated = |old: &Budget| {
            old.expired_at.is_some()
                || old.request.agent != request.agent
                || (old.incident.revision, &old.incident.plan)
                    != (incident.revision, &incident.plan)
        };
        if old.map(|old| old.incident.id) != request.renews || old.is_some_and(is_outdated) {
            return Err(Refusal::no_budget("the request does not match the host's last budget"));
        }
        if old.is_none() && self.reserved().count() >= BUDGETS_MAX {
            return Err(Refusal::no_budget("the mesh has the maximum number of budgets"));
        }
        repair_rules::check_all(self, &incident, at)?;
        let lifetime = self.settings().budget_lifetime;
        Ok(Budget { incident, request: request.clone(), lifetime, expired_at: None })
    }
}
