//! Checks and steps without processes. They use the same files as those of the real agents.

use async_trait::async_trait;
use node_daemon::EffectRunner;
use protocol::{
    agent::{Input, Output},
    record::attempt_report::AttemptReport,
    types::{outcome::Outcome, time::Timestamp, verdict::Verdict},
};
use std::{
    collections::BTreeMap,
    fs,
    io::{self, Write},
    path::Path,
    time::Duration,
};

/// With its name.
pub(crate) struct SimulatedHost(pub(crate) String);

pub(crate) fn append(file: &str, line: &str) -> io::Result<()> {
    fs::File::options()
        .create(true)
        .append(true)
        .open(file)?
        .write_all(format!("{line}\n").as_bytes())
}

async fn run_step(name: &str) -> io::Result<()> {
    append("steps", &format!("1 {name}"))?;
    tokio::time::sleep(Duration::from_secs(1)).await;
    append("steps", &format!("-1 {name}"))
}

#[async_trait]
impl EffectRunner for SimulatedHost {
    async fn carry_out(
        &self,
        output: Output,
        log_now: &(dyn Fn() -> Timestamp + Send + Sync),
    ) -> Option<Input> {
        if let Output::RunCheck { check, .. } = output {
            let fails = check.name.as_str() == "service"
                && Path::new(&format!("{}.broken", self.0)).exists();
            let verdict = if fails { Verdict::Fail } else { Verdict::Pass };
            return Some(Input::CheckRan {
                details: Default::default(),
                check: check.name,
                verdict,
                summary: "HTTP OK: 200 in 0.004 s".to_owned(),
            });
        }
        let Output::Execute(order) = output else { return None };
        let (started_at, target) = (Some(log_now()), &order.variables["HEARTEN_HOST"]);
        let done = if *target == self.0 {
            run_step(target).await.and_then(|()| fs::remove_file(format!("{target}.broken")))
        } else {
            run_step(&format!("{target}/{}", order.incident)).await
        };
        let outcome = if done.is_ok() { Outcome::Succeeded } else { Outcome::Failed };
        let report = AttemptReport {
            outcome,
            exit_code: None,
            started_at,
            finished_at: log_now(),
            output: format!("{done:?}"),
        };
        Some(Input::Finished { incident: order.incident, attempt: order.attempt, report })
    }

    fn facts(&self) -> BTreeMap<String, String> {
        BTreeMap::new()
    }
}
