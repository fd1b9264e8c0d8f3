//! The services of Swarm, as a manager node lists them.

use super::{
    ContainerError,
    client::{Engine, docker},
    service::age,
};
use crate::facts::{Facts, Found, RECENT};
use protocol_watch::{SwarmTask, TaskState};
use serde_json::Value;
use std::collections::BTreeMap;

/// The ID of each lasting service, and how many replicas it should have.
#[derive(Debug, Default)]
pub struct SwarmServices(BTreeMap<String, (String, u64)>);

impl SwarmServices {
    pub fn names(&self) -> impl Iterator<Item = &String> {
        self.0.keys()
    }

    fn of(listed: &[Value]) -> Self {
        let is_lasting = |it: &&Value| {
            ["Replicated", "Global"].iter().any(|mode| it["Document"]["Mode"].get(mode).is_some())
        };
        let entry = |it: &Value| {
            let (name, id) = (it["Document"]["Name"].as_str()?, it["ID"].as_str()?);
            Some((name.to_owned(), (id.to_owned(), it["ServiceStatus"]["DesiredTasks"].as_u64()?)))
        };
        Self(listed.iter().filter(is_lasting).filter_map(entry).collect())
    }
}

/// Only a manager has it.
const MANAGER_SOCKET: &str = "/run/docker/swarm/control.sock";

/// Empty unless this host is a manager.
pub async fn services(facts: &Facts) -> Found<SwarmServices> {
    let collect = async {
        // Any other engine would log an error for each request.
        let engine = docker().filter(|_| std::path::Path::new(MANAGER_SOCKET).exists());
        let Some(engine) = engine else { return Ok(SwarmServices::default()) };
        // The check of its containers reports an engine that is down.
        let listed = engine.json::<Vec<Value>>("/services?status=true").await;
        let listed = listed.inspect_err(|error| tracing::trace!(%error, "no services of Swarm"));
        Ok(SwarmServices::of(&listed.unwrap_or_default().unwrap_or_default()))
    };
    facts.no_older_than(RECENT, collect).await
}

/// The wanted number of tasks, and all that it has. `None` if Swarm has no such service.
pub async fn replicas_of(
    facts: &Facts,
    name: &str,
) -> Result<Option<(u64, Vec<SwarmTask>)>, ContainerError> {
    let all = services(facts).await;
    let known = all.as_ref().as_ref().ok().and_then(|it| it.0.get(name));
    let Some((engine, (id, desired))) = docker().zip(known) else { return Ok(None) };
    Ok(tasks_of(&engine, id).await?.map(|tasks| (*desired, tasks)))
}

async fn tasks_of(engine: &Engine, id: &str) -> Result<Option<Vec<SwarmTask>>, ContainerError> {
    let path = format!("/tasks?filters={}", serde_json::json!({ "service": [id] }));
    Ok(engine.json::<Vec<Value>>(&path).await?.map(|all| all.iter().map(task).collect()))
}

fn task(answer: &Value) -> SwarmTask {
    let text = |key: &str| answer["Status"][key].as_str().unwrap_or_default();
    // A task on a node that is down keeps its last state.
    let is_wanted = answer["DesiredState"] == "running";
    let state = match text("State") {
        "running" if is_wanted => TaskState::Running,
        "failed" | "rejected" | "complete" => TaskState::Failed,
        "running" | "shutdown" | "orphaned" | "remove" => TaskState::Stopped,
        _ => TaskState::Pending,
    };
    let age = text("Timestamp").parse().map(age).unwrap_or_default();
    SwarmTask { state, age, error: text("Err").to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn job_is_no_service_and_a_task_on_a_lost_node_does_not_run() {
        let service = |name: &str, mode: &str| json!({ "ID": "a", "Document": { "Name": name, "Mode": { mode: {} } }, "ServiceStatus": { "DesiredTasks": 1 } });
        let all =
            SwarmServices::of(&[service("web", "Replicated"), service("backup", "ReplicatedJob")]);
        assert_eq!(Vec::from_iter(all.names()), ["web"]);
        let state = |wanted| {
            task(&json!({ "DesiredState": wanted, "Status": { "State": "running" } })).state
        };
        assert_eq!(["running", "shutdown"].map(state), [TaskState::Running, TaskState::Stopped]);
    }
}
