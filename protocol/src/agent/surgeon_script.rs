//! Creates the shell script that the surgeon of an agentless host runs for a step.
//!
//! A surgeon runs the script with `sh -c`, without a time limit and without our variables. The
//! script therefore exports the usual `HEARTEN_…` variables, and uses `timeout` if the host has it.
//! Values are quoted, so they never become code.

use super::{Agent, Work, output::Variables, start_rules};
use crate::{
    agent::context::AgentContext,
    document::command::{Command, quoted},
    types::{
        id::{IncidentId, PeerId},
        refusal::Refusal,
        time::Now,
    },
};
use std::time::Duration;

/// One attempt of a step, as the surgeon receives it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Operation {
    pub incident: IncidentId,
    pub attempt: u32,
    pub script: String,
}

impl AgentContext {
    pub fn agentless_host_of(&self, application_id: &str) -> Option<PeerId> {
        let agentless_host = self.ledger.documents().agentless_host_of(application_id)?;
        let mut agentless_hosts = self.ledger.roster().agentless_hosts();
        agentless_hosts
            .find(|(_, member)| member.info().name == agentless_host.name)
            .map(|(id, _)| id)
    }
}

impl Agent {
    /// Returns the step that a surgeon may receive now, from the oldest incident first. Hand it
    /// over only after its claim is committed.
    ///
    /// # Errors
    /// Returns the first [`Refusal`] if steps are waiting but none of them may be handed over.
    pub fn operation_for(
        &self,
        agentless_host: PeerId,
        now: Now,
    ) -> Result<Option<Operation>, Refusal> {
        let mut kept_back = None;
        for incident in self.context.ledger.open_incidents() {
            let Some(attempt) = incident.in_flight().filter(|given| given.worker == agentless_host)
            else {
                continue;
            };
            let claims = self.context.ledger.whole().map(|whole| whole.agentless_hosts());
            if !claims.is_some_and(|claims| claims.waits(incident.id, attempt.number)) {
                continue;
            }
            let at = self.context.clock.now(now);
            let made = self
                .context
                .ledger
                .claimable(incident.id, attempt.number, at)
                // The log only orders documents, operators authorize them. An agentless host cannot
                // verify signatures, so this agent does it.
                .and_then(|_| start_rules::as_signed(&self.context, incident))
                .and_then(|()| self.script_of(incident.id));
            match made {
                Ok(script) => {
                    let (incident, attempt) = (incident.id, attempt.number);
                    return Ok(Some(Operation { incident, attempt, script }));
                }
                Err(refusal) => kept_back = kept_back.or(Some(refusal)),
            }
        }
        kept_back.map_or(Ok(None), Err)
    }

    fn script_of(&self, id: IncidentId) -> Result<String, Refusal> {
        let incident = self
            .context
            .ledger
            .incidents()
            .get(&id)
            .ok_or(Refusal::UnknownIncident { incident: id })?;
        let attempt = incident.in_flight().ok_or(Refusal::IncidentOver { incident: id })?;
        let order = self.context.work_order(incident, attempt)?;
        let step = incident.step(attempt.step).ok_or(Refusal::NoRunbook)?;
        let (Work::Command(command), false) = (order.work, step.needs_agent()) else {
            return Err(Refusal::NotForSurgeons { step: step.name.clone() });
        };
        let mut variables = order.variables;
        let old = protocol_compat::variables::for_command(&command.words(), &variables);
        variables.extend(old);
        Ok(script(&command, &variables, order.timeout))
    }
}

/// A script that does the same as an agent would do with this command.
fn script(command: &Command, variables: &Variables, limit: Duration) -> String {
    let mut text = String::new();
    for (name, value) in variables {
        text.push_str(&format!("export {name}={}\n", quoted(value)));
    }
    let command = match command {
        Command::Script(script) => format!("sh -c {}", quoted(script)),
        Command::Argv(elements) => {
            let elements: Vec<String> =
                elements.iter().map(|element| argument(element, variables)).collect();
            elements.join(" ")
        }
    };
    // `timeout` takes whole seconds here, and 0 would mean no limit.
    let seconds = limit.as_secs().max(1);
    text.push_str(&format!(
        "if command -v timeout >/dev/null 2>&1; then\n  exec timeout -k 5 {seconds} {command}\nfi\n\
         exec {command}\n"
    ));
    text
}

/// Quotes an element of the command. An element that consists only of `$HEARTEN_…` is replaced by
/// the variable's value.
fn argument(element: &str, variables: &Variables) -> String {
    let value = element.strip_prefix('$').and_then(|name| variables.get(name));
    quoted(value.map_or(element, String::as_str))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(script: &str) -> (Option<i32>, String) {
        let out = std::process::Command::new("sh").arg("-c").arg(script).output().unwrap();
        (out.status.code(), String::from_utf8_lossy(&out.stdout).into_owned())
    }

    fn variables(value: &str) -> Variables {
        Variables::from([("HEARTEN_LABEL_ROLE".to_owned(), value.to_owned())])
    }

    #[test]
    fn variable_values_are_never_executed_as_code() {
        for value in ["web", "$(echo no)", "a'b\"c`d", "x; exit 3", "two\nlines", "", "\\"] {
            let print = Command::Script("printf %s \"$HEARTEN_LABEL_ROLE\"".to_owned());
            let text = script(&print, &variables(value), Duration::from_secs(9));
            assert_eq!(run(&text), (Some(0), value.to_owned()), "{text}");
            let array = ["printf", "%s", "$HEARTEN_LABEL_ROLE"].map(str::to_owned).to_vec();
            let text = script(&Command::Argv(array), &variables(value), Duration::from_secs(9));
            assert_eq!(run(&text), (Some(0), value.to_owned()), "{text}");
        }
    }

    #[test]
    fn script_passes_on_the_exit_code_and_enforces_the_timeout() {
        let text = |command: &str, seconds| {
            let command = Command::Script(command.to_owned());
            script(&command, &Variables::new(), Duration::from_secs(seconds))
        };
        assert_eq!(run(&text("echo 'it is'; exit 7", 9)), (Some(7), "it is\n".to_owned()));
        assert_eq!(run(&text("sleep 60", 1)).0, Some(124));
    }
}
