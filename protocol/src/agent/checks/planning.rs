//! Selects the checks that this host runs, and runs them again after repairs.

use super::{Verifying, quiet_time};
use crate::{
    agent::{Agent, BOOT_ID, Observation, Output, TICK, context::AgentContext, environment},
    document::{Check, Probe},
    ledger::incident::Subject,
    record::Trigger,
    types::{
        id::Name, incident_state::IncidentState, outcome::Outcome, time::Now, verdict::Verdict,
    },
};

impl Agent {
    pub(in crate::agent) fn run_checks(&mut self, now: Now, out: &mut Vec<Output>) {
        self.notice_boot();
        let revision = self.context.ledger.documents().revision();
        let mut removed = false;
        let has_name_label =
            !self.context.ledger.with_name_label(Default::default(), &self.context.info).is_empty();
        let mut changed = self.checks_of != Some((revision, has_name_label));
        if changed || self.suspended.due <= now.mono {
            changed |= self.suspended.update(&self.context, now);
            changed |= self.choose_viewpoints();
        }
        if changed {
            self.checks_of = Some((revision, has_name_label));
            let mut mine = self.context.own_checks();
            mine.retain(|check| !self.suspended.names.contains(&check.name));
            mine.retain_mut(|check| {
                if check.from.take().is_none() {
                    return true;
                }
                let is_chosen = self.viewpoints.1.contains(&check.name);
                check.name = check.name.remote();
                is_chosen
            });
            self.items.expand(&mut mine);
            let (ledger, labels) = (&self.context.ledger, self.context.labels());
            let ignored = self.context.ignored(&self.context.info.name, &labels);
            mine.retain(|check| !ledger.ignores(ignored, &check.name, check));
            removed = self.checks.set(mine.into_iter(), now.mono, self.context.info.id.bits());
            let documents = ledger.documents_for(self.context.info.id);
            removed |= self.checks.set_remedies(|check| super::dependencies::Remedies {
                has_repair: documents.has_repair(check, &labels),
                has_undo: documents.has_undo(check, &labels),
            });
        }
        self.rest_during_undos(now);
        let at = self.context.clock.now(now);
        if self.checks.expire(now.mono, at) || removed {
            self.tell(now, out);
        }
        for check in self.checks.start_due(now.mono) {
            let mut variables = environment::for_check(&self.context, &check);
            let repair = self.checks.tracked.get(&check.name).and_then(|tracked| tracked.verifying);
            if let (Probe::Log(_), Some(repair)) =
                (&check.probe, repair.filter(|it| it.has_succeeded && !it.is_bystander))
            {
                let value = format!("{}/{}", repair.incident, repair.attempt);
                variables.insert(environment::LAST_REPAIR.to_owned(), value);
            }
            out.push(Output::RunCheck { check: Box::new(check.clone()), variables });
        }
    }

    /// An undo runs its check itself. A pass says nothing yet, because the files may be put back.
    fn rest_during_undos(&mut self, now: Now) {
        let failing = self.checks.tracked.values_mut().filter(|it| it.fails());
        for tracked in failing {
            let subject = Subject::Check(tracked.check.name.clone());
            let latest = self.context.ledger.incidents.latest_about(self.context.info.id, subject);
            if latest.is_some_and(|it| it.is_undoing() && !it.state.is_over()) {
                (tracked.due, tracked.heard_at) = (tracked.due.max(now.mono + TICK), now.mono);
            }
        }
    }

    /// Returns whether this host now runs other checks with `from`.
    fn choose_viewpoints(&mut self) -> bool {
        let (context, index) = (&self.context, self.context.ledger.position().index);
        if self.viewpoints.0 == index {
            return false;
        }
        let checks = context.ledger.documents().checks();
        let chosen = checks.filter(|check| context.viewpoints(check).contains(&context.info.id));
        let chosen = chosen.map(|check| check.name.clone()).collect();
        std::mem::replace(&mut self.viewpoints, (index, chosen)).1 != self.viewpoints.1
    }

    /// Whether it has this revision or a later one, and each check of services and sites has run.
    pub fn has_run_checks_of(&self, revision: u64) -> bool {
        let mut of_recipes = self
            .checks
            .tracked
            .values()
            .filter(|it| it.check.items().is_some() || it.check.name.item().is_some());
        self.checks_of.is_some_and(|it| it.0 >= revision) && of_recipes.all(|it| it.began.is_some())
    }

    /// The checks and items that this host runs.
    pub fn own_checks(&self) -> impl Iterator<Item = &Name> {
        self.checks.tracked.keys()
    }

    /// What to run for an [`Output::RunCheck`]. `None` if it was removed since.
    pub fn scheduled_check(&self, name: &Name) -> Option<&Check> {
        self.checks.tracked.get(name).map(|tracked| &tracked.check)
    }

    /// The checks of this host whose service serves. One failed probe must not take a check out of a trial.
    pub fn passing_checks(&self) -> Vec<Name> {
        let passing = self.checks.tracked.iter().filter(|(_, tracked)| {
            let state = tracked.state.as_ref();
            !tracked.details.is_absent && state.is_some_and(|it| it.verdict == Verdict::Pass)
        });
        passing.map(|(name, _)| name.clone()).collect()
    }

    /// Whether this host runs a check or an item with this name.
    pub fn runs_check(&self, name: &Name) -> bool {
        self.checks.tracked.contains_key(name)
    }

    /// The host has booted if the log knows another boot. This lasts only until the new one is announced.
    fn notice_boot(&mut self) {
        let own = self.context.ledger.roster().member(self.context.info.id);
        let boots = own.and_then(|own| own.boot_id.as_ref()).zip(self.facts.get(BOOT_ID));
        self.has_booted |= boots.is_some_and(|(known, current)| known != current);
    }

    /// Runs checks again after the log shows that a repair attempt has ended.
    pub(in crate::agent) fn verify_repairs(&mut self, now: Now) {
        let me = self.context.info.id;
        // A check verifies one repair at a time.
        let mut has_canary = false;
        for incident in self.context.ledger.open_incidents() {
            let (IncidentState::Verifying, Some(attempt)) =
                (incident.state, incident.last_attempt())
            else {
                continue;
            };
            if !incident.may_clear() {
                continue;
            }
            let settle = self.context.ledger.settle_after(incident);
            let has_succeeded = attempt.outcome() != Some(Outcome::Refused)
                && quiet_time::last_step_succeeded(incident) == Some(true);
            if let Some(check) = incident.trigger.check() {
                self.checks.verify(
                    &check.remote(),
                    (incident.id, attempt.number),
                    now.mono,
                    settle,
                );
            }
            let checks = incident.trigger.checks(incident.peer).filter(|(peer, _)| *peer == me);
            for (_, check) in checks {
                // For an aggregate, verify the underlying check on this host.
                let check =
                    match self.context.ledger.documents().check(check).map(|check| &check.probe) {
                        Some(Probe::Aggregate(aggregate)) => &aggregate.check,
                        Some(_) | None => check,
                    };
                self.checks.verify_step(
                    check,
                    (incident.id, attempt.number),
                    now.mono,
                    settle,
                    has_succeeded,
                );
            }
            if incident.peer == me
                && incident.is_in_rollout()
                && !std::mem::replace(&mut has_canary, true)
            {
                let own = self
                    .context
                    .ledger
                    .open_incidents()
                    .filter(|other| other.peer == me && other.is_under_repair());
                let repaired: Vec<&Name> = own.filter_map(|other| other.trigger.check()).collect();
                let others = self.checks.tracked.iter().filter(|(name, tracked)| {
                    !repaired.contains(name)
                        && !name.is_remote()
                        && !matches!(tracked.check.probe, Probe::Alert(_))
                });
                let (from, settled_at) = (now.mono, now.mono + settle);
                let verifying = Verifying {
                    incident: incident.id,
                    attempt: attempt.number,
                    from,
                    settled_at,
                    is_bystander: true,
                    has_succeeded,
                };
                for name in others.map(|(name, _)| name.clone()).collect::<Vec<_>>() {
                    self.checks.start_verifying(&name, verifying);
                }
            }
        }
    }

    /// Dates passing checks later than the incidents that they opened. The clock of this host may
    /// have been set back, and a restarted agent does not remember its earlier verdicts. Without
    /// this, the incident would stay open until the clock has caught up.
    pub(in crate::agent) fn outlive_incidents(&mut self, now: Now, out: &mut Vec<Output>) {
        let me = self.context.info.id;
        let mut redated = false;
        for incident in self.context.ledger.open_incidents().filter(|incident| incident.peer == me)
        {
            if let Trigger::Check { check, verdict, since, .. } = &incident.trigger {
                redated |= self.checks.bump_since_after(check, *verdict, *since);
            }
        }
        if redated {
            self.tell(now, out);
        }
    }
}

impl Agent {
    pub(in crate::agent) fn check_observed(
        &mut self,
        now: Now,
        name: &Name,
        observation: Observation,
    ) {
        let Some(tracked) = self.checks.tracked.get_mut(name) else { return };
        match observation {
            Observation::Crash => tracked.finds_crash(),
            // The result of the run says it again.
            Observation::Starting => {}
            Observation::Refusal => tracked.events.was_refused = true,
            Observation::Items(items) => {
                let own = self
                    .context
                    .ledger
                    .open_incidents()
                    .filter(|one| one.peer == self.context.info.id);
                let open = own.filter_map(|incident| incident.trigger.check());
                if self.items.update(&self.checks, (name, &items), open, now.mono) {
                    self.checks_of = None;
                }
            }
        }
    }
}

impl AgentContext {
    /// The checks that this host runs: their selector matches its labels, and enough operators
    /// signed them.
    fn own_checks(&self) -> Vec<Check> {
        let (documents, labels) = (self.ledger.documents_for(self.info.id), self.labels());
        documents
            .checks()
            .filter(|check| check.selector.fits(&labels))
            .filter(|check| !matches!(check.probe, Probe::Aggregate(_) | Probe::Job(_)))
            .filter(|check| self.is_signed_check(self.info.id, check))
            .map(|check| check.for_host(&labels).clone())
            .collect()
    }
}
