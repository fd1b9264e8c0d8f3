//! Fencing through a BMC: a neighbor restarts a host that hangs and is cut off. Other tests use
//! BMCs that fail or lie.
//!
//! The BMCs are Debian's `ipmi_sim`, controlled by Debian's `fence_ipmilan`. They really kill the
//! processes of a host. See [`tests::lab`].

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use tests::{
    Lab,
    lab::{FENCING, Manner, Sampler, require, service},
    until,
};

/// Switches the host off and on. The step succeeds only if the BMC confirms that the power was off.
/// It has the default time limit, because `fence_ipmilan` alone sleeps for four seconds.
const CYCLE: &str = r#"
[[runbook]]
name     = "host-is-dark"
on       = { host = "unreachable" }
cooldown = "0s"

[[runbook.step]]
name    = "cycle its power"
fence   = { agent = "fence_ipmilan", action = "reboot", params = { ip = "label:bmc", username = "ops", password = "secret:bmc-password" } }
reboot  = true
settle  = "30s"

[[runbook.step]]
name   = "call a person"
notify = "ops"

[[notifier]]
name = "ops"
kind = "webhook"
url  = "HOOK"
"#;

fn boot_id(lab: &Lab, host: usize) -> Result<String> {
    Ok(std::fs::read_to_string(lab.bed.boot_file(host)?)?.trim().to_owned())
}

#[test]
#[ignore = "needs root"]
fn hung_host_is_power_cycled_by_a_neighbor_and_recovers() -> Result<()> {
    require(&FENCING)?;
    let mut lab = Lab::with_bmcs(&[""; 5], |_| Manner::Honest)?;
    let hook = lab.hook()?;
    lab.apply(&CYCLE.replace("HOOK", &hook.url()))?;
    let victim = lab.follower()?;
    let (name, pid) = (lab[victim].name.clone(), lab[victim].pid()?);
    let before = boot_id(&lab, victim)?;

    lab.hang(victim)?;
    let about = |i: &Value| i["host"] == *name && i["state"] == "resolved";
    let incident = lab.incident(0, "the host is back", about)?;
    ensure!(incident["trigger"]["silence"] == "unreachable", "{incident:#}");
    let attempts = incident["attempts"].as_array().context("attempts")?;
    ensure!(attempts.len() == 1 && attempts[0]["outcome"] == "succeeded", "{attempts:#?}");
    ensure!(attempts[0]["worker"] != *name, "{attempts:#?}");
    ensure!(lab.bmcs[victim].orders()? == ["0", "1"], "{:?}", lab.bmcs[victim].orders());
    for host in (0..5).filter(|host| *host != victim) {
        ensure!(lab.bmcs[host].orders()?.is_empty(), "h{} was switched", host + 1);
    }
    ensure!(!lab.hosts[victim].is_running() && lab.bed.processes(&lab.bed.host(victim))? != [pid]);
    let after = boot_id(&lab, victim)?;
    let scenario =
        lab[0].ok(&["incident", "explain", incident["id"].as_str().context("an id")?])?;
    let boots = format!("back with another boot id: {before} -> {after}");
    ensure!(before != after && scenario.contains(&boots), "{boots}? {scenario}");
    lab.calm(0)?;
    ensure!(hook.taken().is_empty(), "nobody had to be told: {:?}", hook.taken());
    Ok(())
}

/// The BMC with this behavior belongs to the hanging host that holds the service address. No host
/// may take over the address, and a person must be notified.
fn a_bad_controller(manner: Manner) -> Result<()> {
    require(&FENCING)?;
    const HOLDER: usize = 3;
    let labels = ["", "", "", service::MAY_HOLD, service::MAY_HOLD];
    let lab = Lab::with_bmcs(&labels, |host| if host == HOLDER { manner } else { Manner::Honest })?;
    let hook = lab.hook()?;
    let name = lab[HOLDER].name.clone();
    service::serve(&lab, HOLDER, &hook.url())?;
    let sampler = Sampler::watch(&lab.bed, &[HOLDER, HOLDER + 1], service::ADDRESS)?;
    lab.hang(HOLDER)?;
    until("a person is notified", || {
        hook.taken().iter().any(|answer| answer.to_string().contains(&name)).then_some(())
    })
    .with_context(|| format!("{:#?}", lab.incidents(0)))?;
    let about = |i: &Value| i["host"] == *name && i["state"] == "handed-over";
    let incident = lab.incident(0, "it is a person's now", about)?;
    let attempts = incident["attempts"].as_array().context("attempts")?;
    ensure!(attempts.len() == 1 && attempts[0]["step"] == service::FENCE, "{attempts:#?}");
    let outcome = &attempts[0]["outcome"];
    ensure!(outcome == "failed" || outcome == "timed_out", "{attempts:#?}");
    let orders = lab.bmcs[HOLDER].orders()?;
    let was_reported = orders.iter().any(|order| order == "0");
    ensure!(was_reported == (manner == Manner::Lies), "{orders:?}: {attempts:#?}");
    let held = sampler.seen()?;
    ensure!(held.holders == [HOLDER] && held.both == 0, "{held:?}");
    Ok(())
}

#[test]
#[ignore = "needs root"]
fn incident_is_handed_over_if_the_bmc_stays_on_after_power_off() -> Result<()> {
    a_bad_controller(Manner::Lies)
}

#[test]
#[ignore = "needs root"]
fn incident_is_handed_over_if_the_bmc_rejects_the_password() -> Result<()> {
    a_bad_controller(Manner::Refuses)
}

#[test]
#[ignore = "needs root"]
fn incident_is_handed_over_if_the_bmc_does_not_answer() -> Result<()> {
    a_bad_controller(Manner::Mute)
}
