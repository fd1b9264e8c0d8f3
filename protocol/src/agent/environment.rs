//! The environment variables of checks, steps and evidence commands, such as `HEARTEN_HOST`.

use super::output::Variables;
use crate::{
    agent::context::AgentContext,
    document::{Check, Probe, Scope, spec::ServiceName},
    ledger::incident::{Attempt, Incident, Subject},
    record::Trigger,
    types::{id::PeerId, incident_state::IncidentState, outcome::Part},
};

/// The umask of a step, in octal digits.
pub const UMASK: &str = "HEARTEN_UMASK";

/// Only set for a step that replaces its host. The value is empty, and the worker fills it in.
pub const JOIN_TOKEN: &str = "HEARTEN_JOIN_TOKEN";

/// The container of the check, and the API of its engine if the check names one.
pub const CONTAINER: &str = "HEARTEN_CONTAINER";
pub const CONTAINER_SOCKET: &str = "HEARTEN_CONTAINER_SOCKET";

/// Only for `log` checks: the latest repair. When it changes, earlier lines no longer count.
pub const LAST_REPAIR: &str = "HEARTEN_LAST_REPAIR";

/// Only for checks that learn what is normal: their latest incident, if an operator has closed it. That
/// accepts what it was about.
pub const LAST_CLOSED: &str = "HEARTEN_LAST_CLOSED";

pub(super) fn for_check(context: &AgentContext, check: &Check) -> Variables {
    let mut variables = about_peer(context, context.info.id, context.info.id);
    set(&mut variables, "CHECK", check.name.base().to_string());
    if let Some(item) = check.name.item().filter(|_| check.each.is_some()) {
        set(&mut variables, "ITEM", item.to_owned());
    }
    if check.service.is_some() || check.probe.is_learned() {
        let subject = Subject::Check(check.name.clone());
        let latest = context.ledger.incidents.latest_about(context.info.id, subject);
        let closed = latest.filter(|incident| incident.state == IncidentState::Closed);
        variables.extend(closed.map(|incident| (LAST_CLOSED.to_owned(), incident.id.to_string())));
    }
    variables
}

/// The variables of a step, or of the evidence commands before the first step.
pub(super) fn for_incident(
    context: &AgentContext,
    incident: &Incident,
    attempt: Option<&Attempt>,
) -> Variables {
    let step = attempt.and_then(|attempt| incident.step(attempt.step));
    let level = step.and_then(|step| step.level.as_ref());
    let target = level.and_then(|level| level.target).unwrap_or(incident.peer);
    let worker = attempt.map_or(context.info.id, |attempt| attempt.worker);
    let mut variables = about_peer(context, worker, target);
    set(&mut variables, "INCIDENT", incident.id.to_string());
    if let Some(plan) = &incident.plan {
        let runbook = level.map_or(&plan.name, |level| &level.runbook);
        set(&mut variables, "RUNBOOK", runbook.to_string());
        let values = context.facts(worker, incident.peer).and_then(|facts| {
            let (trigger, reported) = (&incident.trigger, &incident.source_labels);
            crate::trigger::parameters::resolve(&plan.params, &facts, trigger, reported)
        });
        // The step would not have been assigned if a parameter had no valid value.
        for (name, value) in values.into_iter().flatten() {
            set(&mut variables, &format!("PARAM_{}", name.to_ascii_uppercase()), value);
        }
    }
    if let Some((peer, check)) = incident.trigger.checks(incident.peer).next() {
        set(&mut variables, "CHECK", check.base().to_string());
        if let Some(item) = check.item() {
            set(&mut variables, "ITEM", item.to_owned());
        }
        let known = context.ledger.check_for(peer, check);
        let of_item = known.zip(check.item()).and_then(|(known, item)| known.for_item(item));
        if let Some(Probe::Container(container)) =
            of_item.as_ref().or(known).map(|known| &known.probe)
            && !container.name.contains('*')
        {
            variables.insert(CONTAINER.to_owned(), container.name.clone());
            variables.extend(
                container.socket.clone().map(|socket| (CONTAINER_SOCKET.to_owned(), socket)),
            );
        } else if let Some(ServiceName::Container(name)) = known.and_then(|it| it.watched_service())
        {
            variables.insert(CONTAINER.to_owned(), name);
        }
    }
    if let Some(verdict) = incident.trigger.properties().verdict {
        set(&mut variables, "VERDICT", verdict.to_owned());
    }
    if let Trigger::Job { job, .. } = &incident.trigger {
        set(&mut variables, "JOB", job.clone());
    }
    if let Some((ladder, _)) = incident.ladder() {
        set(&mut variables, "LADDER", ladder.to_string());
        let meant = context.ledger.documents().ladder(ladder);
        let number = level.map_or(0, |level| level.number);
        if let Some(Scope::Group(label)) = meant.and_then(|l| l.level(number)).map(|l| &l.scope) {
            let member = context.ledger.roster().current_or_former(target);
            let value = member.and_then(|member| member.labels.get(label));
            set(&mut variables, "GROUP", value.cloned().unwrap_or_default());
        }
    }
    if let Some(level) = level {
        set(&mut variables, "LEVEL", level.number.to_string());
    }
    if let Some(attempt) = attempt {
        set(&mut variables, "ATTEMPT", attempt.number.to_string());
        if attempt.part != Part::Act {
            set(&mut variables, "PART", attempt.part.as_str().to_owned());
        }
    }
    if let Some(step) = step {
        set(&mut variables, "STEP", step.name.clone());
        let umask = context.ledger.umask_of(step);
        variables.extend(umask.map(|mask| (UMASK.to_owned(), format!("{mask:03o}"))));
        if step.replaces_host && attempt.is_some_and(|one| one.part == Part::Act) {
            variables.insert(JOIN_TOKEN.to_owned(), String::new());
        }
    }
    variables
}

fn about_peer(context: &AgentContext, worker: PeerId, peer: PeerId) -> Variables {
    let mut variables = Variables::new();
    set(&mut variables, "WORKER", context.info.name.to_string());
    let Ok(facts) = context.facts(worker, peer) else { return variables };
    set(&mut variables, "HOST", facts.name.to_string());
    if let Some(address) = facts.address {
        set(&mut variables, "HOST_ADDRESS", address.to_string());
    }
    for (key, value) in facts.labels {
        set(&mut variables, &format!("LABEL_{}", key.to_ascii_uppercase()), value.clone());
    }
    variables
}

fn set(variables: &mut Variables, name: &str, value: String) {
    variables.insert(format!("HEARTEN_{name}"), value);
}
