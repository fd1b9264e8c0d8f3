//! Measures the time from the failure of a Prometheus target to the start of its repair. For
//! comparison, also measures when an Alertmanager without a waiting time calls a webhook.

use crate::{figures::Figures, now_nanos};
use anyhow::{Result, ensure};
use serde_json::{Value, json};
use std::{fs, time::Duration};
use tests::{
    Hook, PATIENCE,
    monitoring::Monitored,
    parts::{free_port, get},
    until, until_within,
};

/// Waits for the settle time of the previous repair, which is one minute. It is not part of the
/// measurement.
const SETTLES: Duration = Duration::from_secs(61);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum By {
    Prometheus,
    /// The Alertmanager sends the alert, as it does for the webhook.
    Alertmanager,
}

/// Measures from the kill of the exporter to the start of the step.
pub(crate) fn measure(by: By, runs: u32, figures: &mut Figures) -> Result<()> {
    let scene = Monitored::with(crate::HOSTS)?;
    let hook = Hook::listen()?;
    let mut to = vec![hook.url()];
    if by == By::Alertmanager {
        to.push(format!("http://127.0.0.1:{}/v1/alertmanager", scene.http(1)));
    }
    let gossip = (free_port()?, free_port()?);
    let (_manager, port) = scene.alertmanager("manager", &to, "0s", gossip)?;
    let mut senders = vec![port];
    if by == By::Prometheus {
        senders.push(scene.http(1));
    }
    let _prometheus = scene.prometheus(&senders)?;
    let step = scene.mesh.folder().join("step");
    drop(fs::remove_file(&step));
    for run in 0..runs {
        if run > 0 {
            std::thread::sleep(SETTLES);
        }
        until("no incident is open", || {
            let all = scene.mesh.incidents(0).ok()?;
            let over = |one: &Value| one["state"] == "resolved" || one["state"] == "closed";
            all.iter().all(over).then_some(())
        })?;
        // Waits for the resolved message, so that it is not mistaken for the next alert.
        let patience = Duration::from_secs(120);
        until_within(patience, "the Alertmanager has told of the end", || {
            let taken = hook.taken();
            taken.last().is_none_or(|last| last["status"] == "resolved").then_some(())
        })?;
        let answer = hook.taken().len();
        let killed = now_nanos()?;
        scene.exporter.kill()?;
        let mut hooked = None;
        until("the step was started and the web hook called", || {
            if hooked.is_none() && hook.taken().len() > answer {
                hooked = now_nanos().ok();
            }
            (step.exists() && hooked.is_some()).then_some(())
        })?;
        let started = fs::read_to_string(&step)?.trim().parse()?;
        fs::remove_file(&step)?;
        let hooked = hooked.unwrap_or(killed);
        let hook_ms = hooked.saturating_sub(killed) / 1_000_000;
        figures.took(killed, started, json!({ "plain_web_hook_ms": hook_ms }))?;
        ensure!(until("the exporter answers", || get(scene.exporter.port, PATIENCE).ok())? == 200);
    }
    Ok(())
}
