//! Brings the gate each fact that it asks for, until it has decided.

use super::{Repair, check_of, confirm_failure};
use crate::{
    changes::{diagnoses, risks},
    steps::step_error::StepError,
};
use node_changes::unloaded_edit;
use node_system::services::{Target, healing::Running, uptime};
use protocol::{
    agent::{self, service_steps::may_heal},
    document::Probe,
    types::healing::{Relief, RepairClaim, RepairKind},
};
use protocol_watch::{
    Act, Ask, Input, Output, ReasonToAsk, Step, Suspect,
    gate::{Consent, Evidence, Fact, Failure, LastLook, Question, Wish},
    life::{Phase, ServiceState},
};
use std::{collections::BTreeSet, time::Duration};

/// What a step wants to do with a service.
pub(super) struct Request<'a> {
    pub(super) wish: Wish,
    pub(super) heals: bool,
    /// Further paths of its settings, and those that an undo has just restored.
    pub(super) configuration: &'a [String],
    pub(super) undone: BTreeSet<String>,
}

impl Request<'_> {
    pub(super) const fn to(wish: Wish) -> Self {
        Self { wish, heals: false, configuration: &[], undone: BTreeSet::new() }
    }
}

impl Repair<'_> {
    /// Returns what to do, or `None` if its processes may only go on. `name` is that in the step.
    ///
    /// After a slow decision, the target has the latest facts.
    pub(super) async fn pass_gate(
        &self,
        name: &str,
        target: &mut Target,
        request: Request<'_>,
    ) -> Result<Option<Wish>, StepError> {
        let (host, mut step) = (&self.daemon.host, self.step(name, target, &request).await?);
        let (facts, mut suspect) = (&host.facts, None);
        loop {
            let input = Input::Wished { id: target.id(), step: step.clone().into() };
            let mut outputs = facts.services().tell(input);
            let answer = outputs.pop();
            if let Some(Output::Ask(Ask::Checks(due))) = outputs.pop() {
                self.daemon.agent.send(agent::Input::ChecksDue(due)).await;
            }
            let question = match answer {
                Some(Output::Act(Act::Repair(wish))) => return Ok(Some(wish)),
                Some(Output::Act(Act::Continue)) => return Ok(None),
                Some(Output::Act(Act::Decline(reason))) => {
                    return Err(self.decline(name, target, reason).await);
                }
                Some(Output::Ask(Ask::Fact(question))) => question,
                other => unreachable!("a step gets no {other:?}"),
            };
            let evidence = &mut step.evidence;
            match question {
                Question::Rivals => evidence.rivals = target.rival().await.into(),
                Question::Unloaded => {
                    let Request { configuration, undone, .. } = &request;
                    let found =
                        unloaded_edit((&host.changes, facts), target, configuration, undone);
                    evidence.unloaded = Box::pin(found).await.into();
                }
                Question::Suspension => {
                    evidence.suspension = target.running().suspension(facts).await.into();
                }
                Question::Tenants => evidence.tenants = target.tenants(facts).await.into(),
                Question::StartRisk => {
                    evidence.start_risk = match target.missing_part() {
                        None => risks::of_start(self.daemon, target.name()).await.into(),
                        missing => Fact::Known(missing),
                    };
                }
                Question::Failure => {
                    evidence.failure = Box::pin(self.failure(target, &mut suspect)).await.into();
                }
                Question::Progress => {
                    let running = target.running();
                    let alone = || running.suspect(facts, Suspect::default());
                    let suspect = suspect.clone().unwrap_or_else(alone);
                    evidence.progress = running.progress(facts, &suspect).await.into();
                }
                Question::LastLook => {
                    let last_look = Box::pin(self.last_look(target, suspect.as_ref())).await.into();
                    let (rivals, unloaded, tenants) = Default::default();
                    *evidence =
                        Evidence { last_look, rivals, unloaded, tenants, ..evidence.clone() };
                }
            }
        }
    }

    fn is_for_leak(&self, service: &str) -> bool {
        check_of(self.daemon, self.order).is_ok_and(|(check, _)| {
            let details = self.daemon.agent().view().details(self.daemon.me, &check.name);
            details.relief == Some(Relief::Leak) && details.restart_of == service
        })
    }

    async fn step(
        &self,
        name: &str,
        target: &Target,
        request: &Request<'_>,
    ) -> Result<Step, String> {
        let (facts, down) = (target.facts(), target.down_facts(&self.daemon.host.facts).await?);
        let (now, is_for_site) = (self.daemon.now(), self.is_for_site());
        let down_for = if let Phase::Ended(end) = facts.phase { end.age } else { Duration::ZERO };
        let claim = RepairClaim {
            service: name.to_owned(),
            repair: if self.is_for_leak(name) { RepairKind::Leak } else { RepairKind::Restart },
            edit: None,
            prevents_start: false,
        };
        let consent = match &self.standing_approvals {
            // The undo has found its own approval.
            Some(all) => Consent::StandingApproval {
                names_service: request.wish == Wish::LoadUndo
                    || all.iter().any(|it| it.covers(&claim)),
            },
            None if self.has_approval() => Consent::Person,
            None => Consent::None,
        };
        let agent = self.daemon.agent();
        Ok(Step {
            wish: request.wish,
            consent,
            heals: request.heals,
            asks_first: !may_heal(&agent),
            was_paused: agent.was_paused(now, self.order, down_for),
            is_for_site,
            facts: facts.clone(),
            down,
            is_started_by_system: target.is_started_by_system(),
            forbids_restart: target.forbids_restart(),
            evidence: Evidence::default(),
        })
    }

    /// Investigates the check of the incident. `suspect` gets the sites and the probe that show the failure.
    async fn failure(
        &self,
        target: &Target,
        suspect: &mut Option<Suspect>,
    ) -> Result<Result<Failure, ReasonToAsk>, String> {
        let (facts, (check, _)) = (&self.daemon.host.facts, check_of(self.daemon, self.order)?);
        let found = diagnoses::find_restart(self.daemon, &check.name).await?;
        let Some(found) = found.filter(|it| it.suspect.id.name == target.name()) else {
            let state = target.facts().state(target.history(), uptime());
            let is_vague = state == ServiceState::Serving;
            return Ok(Err(if is_vague {
                ReasonToAsk::NoSuspect
            } else {
                ReasonToAsk::State(state)
            }));
        };
        if let Some(reason) = found.reason_to_ask {
            return Ok(Err(reason));
        }
        let is_probe = matches!(check.probe, Probe::Http(_) | Probe::Container(_));
        let own = Suspect { probe: is_probe.then_some(check.name), ..found.suspect };
        let own = suspect.insert(target.running().suspect(facts, own));
        let stall = Running::stall_since(facts, own, Duration::ZERO).await;
        Ok(stall.map(|stall| Failure { stall, is_spent: found.is_spent }))
    }

    /// A long job may have ended meanwhile, or a person may have taken over.
    async fn last_look(
        &self,
        target: &mut Target,
        suspect: Option<&Suspect>,
    ) -> Result<LastLook, String> {
        let (facts, since) = (&self.daemon.host.facts, uptime());
        facts.forget();
        let recovery = match suspect {
            Some(suspect) => Running::stall_since(facts, suspect, since).await.err(),
            // Its processes have only just been observed.
            None if self.standing_approvals.is_some() => None,
            None => match confirm_failure(self.daemon, self.order).await {
                Ok(()) => None,
                Err(StepError::Declined { .. }) => Some(ReasonToAsk::Recovered),
                Err(StepError::Failed(why) | StepError::Unfinished(_, why)) => return Err(why),
            },
        };
        let before = std::mem::replace(target, target.again(facts).await?);
        let now = self.daemon.now();
        Ok(LastLook {
            is_same_run: target.runs() && target.history().run() == before.history().run(),
            is_free_to_act: self.daemon.agent().hold_backs(now).is_empty(),
            recovery,
        })
    }

    async fn decline(&self, name: &str, target: &Target, reason: ReasonToAsk) -> StepError {
        let quotes = matches!(reason, ReasonToAsk::State(state) if state.has_cause_in_log());
        let log = match target {
            Target::Unit(it) if quotes => self.excerpt(name, it.last_lines().await).await,
            Target::Container(it) if quotes => {
                self.excerpt(name, it.last_lines().await.map_err(Into::into)).await
            }
            Target::Unit(_) | Target::Container(_) | Target::Program(_) => None,
        };
        StepError::Declined { reason: format!("{name} {reason}"), log }
    }
}
