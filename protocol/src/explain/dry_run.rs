//! Dry run: the steps that a runbook would take on a host now, and whether each repair rule allows
//! the first one.

use crate::{
    document::{Action, Power, Step, command::Command},
    ledger::{Ledger, repair_rules::RULES},
    types::{
        id::{Name, PeerId},
        refusal::Refusal,
        time::{Timestamp, format_span},
    },
};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlannedStep {
    pub step: String,
    pub does: String,
    /// `affected`, `neighbor` or `leader`.
    pub by: &'static str,
    pub notes: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Answer {
    pub rule: &'static str,
    /// Why the rule forbids the first step now. `None`: the rule allows it.
    pub refusal: Option<Refusal>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Plan {
    pub steps: Vec<PlannedStep>,
    /// Every rule, in evaluation order.
    pub answers: Vec<Answer>,
}

/// Plans this runbook for this peer as if an operator had ordered it at `at`.
///
/// It applies the order to a copy of the ledger, and then calls the same functions as the leader.
///
/// # Errors
/// The [`Refusal`] of the order: the runbook does not exist, is not for this peer, or is already
/// open there.
pub fn plan(ledger: &Ledger, runbook: &Name, peer: PeerId, at: Timestamp) -> Result<Plan, Refusal> {
    let (copy, id) = ledger.as_if_ordered(runbook, peer, at)?;
    let incident = copy.incidents().get(&id).ok_or(Refusal::UnknownIncident { incident: id })?;
    let steps = incident.plan.iter().flat_map(|plan| &plan.steps);
    let answers = RULES
        .iter()
        .map(|rule| Answer { rule: rule.name, refusal: rule.permits(&copy, incident, at).err() });
    Ok(Plan { steps: steps.map(planned).collect(), answers: answers.collect() })
}

/// Describes a step in words.
pub fn planned(step: &Step) -> PlannedStep {
    let mut notes = vec![format!("at most {}", format_span(step.timeout))];
    notes.extend(step.settle.map(|it| format!("settles for {}", format_span(it))));
    notes.extend(step.privileges.user.iter().map(|user| format!("as user {user}")));
    notes.extend(step.secrets.all().map(|secret| format!("with secret \"{secret}\"")));
    notes.extend(step.without_quorum.then(|| "also without a quorum".to_owned()));
    if let Some(approve) = &step.approve {
        notes.push(format!("needs approval within {}", format_span(approve.within)));
    }
    for (written, note) in [(&step.verify, "verified by"), (&step.undo, "undone by")] {
        if let Some(command) = written {
            notes.push(format!("{note} {}", in_words(command)));
        }
    }
    let does = match &step.action {
        Action::Run(command) => {
            notes.extend(step.umask.map(|mask| format!("umask {mask:03o}")));
            notes.extend(step.replaces_host.then(|| "replaces the host".to_owned()));
            format!("runs {}", in_words(command))
        }
        Action::Notify(notifier) => {
            notes.clear();
            format!("notifies a person through notifier \"{notifier}\"")
        }
        Action::RestartContainer(Some(name)) => format!("restarts the container {name}"),
        Action::RestartContainer(None) => "restarts the container of the check".to_owned(),
        Action::Heal => "runs the heal phase of the check's plugin".to_owned(),
        Action::Http(call) => format!("requests {} {}", call.method, call.url),
        Action::Fence(fence) => match fence.power {
            Power::Off => format!("powers the host off with {} and verifies it", fence.agent),
            Power::On => format!("powers the host on with {} and verifies it", fence.agent),
            Power::Reboot => {
                format!("powers the host off and on with {} and verifies both", fence.agent)
            }
        },
        Action::Wake(_) => "wakes the host with Wake-on-LAN".to_owned(),
        Action::Ssh(ssh) => {
            format!("runs over ssh, as {} on the host: {}", ssh.user, ssh.command)
        }
    };
    PlannedStep { step: step.name.clone(), does, by: step.by.as_str(), notes }
}

fn in_words(command: &Command) -> String {
    match command {
        Command::Script(script) => match script.trim().split_once('\n') {
            Some((first, _)) => format!("{first} …"),
            None => script.trim().to_owned(),
        },
        Command::Argv(argv) => argv.join(" "),
    }
}
