//! Turns an attempt into everything that its worker needs to run it.

use super::{Agent, Work, WorkOrder, context::AgentContext, environment};
use crate::{
    document::{Action, Step, spec::ClientSpec},
    ledger::{
        incident::{Attempt, Incident},
        step_facts::check_step,
    },
    types::{id::IncidentId, outcome::Part, refusal::Refusal},
};

impl Agent {
    /// The proxy and the certificates for the request of a step.
    pub fn client_of(&self, order: &WorkOrder) -> ClientSpec {
        let signed = || {
            let incident = self.incident_of_step(order.incident)?;
            let attempt = incident.attempts.iter().find(|one| one.number == order.attempt)?;
            Some(self.context.client_of(incident, incident.step(attempt.step)?))
        };
        signed().unwrap_or_default()
    }
}

impl AgentContext {
    /// The work order of an attempt. `None` if the attempt is over.
    pub(super) fn work_order_of(
        &self,
        (id, number): (IncidentId, u32),
    ) -> Option<Result<WorkOrder, Refusal>> {
        let incident = self.ledger.incidents().get(&id)?;
        let attempt = incident.in_flight().filter(|attempt| attempt.number == number)?;
        Some(self.work_order(incident, attempt))
    }

    /// Everything that the worker needs to run an attempt. It is the same on all hosts.
    pub(super) fn work_order(
        &self,
        incident: &Incident,
        attempt: &Attempt,
    ) -> Result<WorkOrder, Refusal> {
        let step = incident.step(attempt.step).ok_or(Refusal::NoRunbook)?;
        let mut variables = environment::for_incident(self, incident, Some(attempt));
        let worker = self.ledger.roster().name(attempt.worker);
        variables.insert("HEARTEN_WORKER".to_owned(), worker);
        Ok(WorkOrder {
            incident: incident.id,
            attempt: attempt.number,
            work: self.action_for(incident, step, attempt)?,
            timeout: step.timeout,
            variables,
            privileges: Box::new(step.privileges.clone()),
            secrets: step.secrets.clone(),
        })
    }

    /// Returns the work to do for one part of a step.
    fn action_for(
        &self,
        incident: &Incident,
        step: &Step,
        attempt: &Attempt,
    ) -> Result<Work, Refusal> {
        let (part, worker) = (attempt.part, attempt.worker);
        let why = format!("there is nothing to {} in this step", part.as_str());
        let nothing = Refusal::Misassigned { why };
        let facts = || self.facts(worker, incident.target_of(step));
        if part == Part::Act {
            check_step(step, &facts()?)?;
        }
        match (part, &step.action) {
            (Part::Verify, _) => step.verify.clone().map(Work::Command).ok_or(nothing),
            (Part::Undo, _) => step.undo.clone().map(Work::Command).ok_or(nothing),
            (Part::Act, Action::Run(command)) => Ok(Work::Command(command.clone())),
            (Part::Act, Action::Http(call)) => Ok(Work::Http(call.clone())),
            (Part::Act, Action::Heal) => {
                let check = incident.trigger.check();
                let check = check.and_then(|check| self.ledger.documents_for(worker).check(check));
                let Some(check) = check else { return Err(nothing) };
                // The `heal` phase of a plugin is a command too, so it runs only if enough
                // operators signed the check.
                let signed = self.is_signed_check(worker, check);
                let check = check.for_host(self.facts(worker, worker)?.labels);
                signed.then(|| Work::Heal(Box::new(check.clone()))).ok_or(nothing)
            }
            (Part::Act, Action::Fence(fence)) => {
                let (agent, power) = (fence.agent.clone(), fence.power);
                Ok(Work::Fence { agent, power, params: fence.resolve(&facts()?)? })
            }
            (Part::Act, Action::Wake(wake)) => {
                let (mac, broadcast) = wake.resolve(&facts()?)?;
                Ok(Work::Wake { mac, broadcast })
            }
            (Part::Act, Action::Ssh(ssh)) => Ok(Work::Ssh(ssh.clone())),
            (Part::Act, Action::RestartContainer(name)) => Ok(Work::RestartContainer(name.clone())),
            (Part::Act, Action::Notify(_)) => Err(nothing),
        }
    }
}
