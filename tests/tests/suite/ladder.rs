//! A ladder builds an environment from nothing, replaces a dead machine, and rolls back a release.
//!
//! The documents are the example for operators. Their steps call a small cloud provider, which
//! creates real machines with agents.

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use std::fs;
use tests::{
    lab::{Cloud, bed::run, require},
    until,
};

/// Applies the example with the addresses and programs of this test.
fn apply(cloud: &Cloud, hook: &str) -> Result<()> {
    let (url, folder) = (cloud.url(), cloud.folder.to_string_lossy().into_owned());
    let swaps = [
        ("https://cloud.example", url.clone()),
        ("/opt/shop/bin", folder.clone()),
        ("chef-client --why-run --local-mode", format!("ls {folder}/$HEARTEN_HOST.release")),
        ("http://127.0.0.1:9099/hook", hook.to_owned()),
        ("quiesce = \"30s\"", "quiesce = \"3s\"".to_owned()),
        ("settle  = \"10s\"", "settle  = \"1s\"".to_owned()),
        ("settle  = \"5s\"", "settle  = \"1s\"".to_owned()),
        ("every   = \"5m\"\n", String::new()),
        ("[[check]]\n", "[[check]]\nevery = \"1s\"\n".to_owned()),
    ];
    let mut documents = include_str!("../../../node/documents/escalator.toml").to_owned();
    for (from, to) in swaps {
        ensure!(documents.contains(from), "the example has changed: where is {from:?}?");
        documents = documents.replace(from, &to);
    }
    let put = |path: &str| format!("exec curl -fsS -X PUT {url}/v1/{path}\n");
    cloud.program("account", &put("account"))?;
    cloud.program("network", &put("networks/shop"))?;
    cloud.program("machine", &put("machines/$2"))?;
    // Each tier has two machines besides the first host.
    cloud.program(
        "tier",
        &format!("curl -fsS -X PUT {url}/v1/machines/h2 &&\n{}", put("machines/h3")),
    )?;
    // The first release is deployed when a machine is configured.
    let release = |host: &str, version: &str| {
        format!("curl -fsS -X PUT -d \"$({version})\" {url}/v1/machines/{host}/release")
    };
    cloud.program("converge", &release("$1", &format!("cat {folder}/previous")))?;
    let version = format!("cat {folder}/$1");
    let all = ["h1", "h2", "h3"].map(|host| release(host, &version)).join(" &&\n");
    cloud.program("deploy", &all)?;
    fs::write(cloud.folder.join("current"), "1")?;
    fs::write(cloud.folder.join("previous"), "1")?;
    cloud.lab.apply(&documents).map(drop)
}

/// Waits until an incident of this kind is resolved, and returns the names of its steps.
fn resolved(cloud: &Cloud, what: &str, after: u64, kind: &str) -> Result<Vec<String>> {
    let is_meant = |incident: &Value| {
        let opened = incident["id"].as_str().and_then(|id| id.strip_prefix("INC-")?.parse().ok());
        incident["trigger"]["kind"] == kind
            && incident["state"] == "resolved"
            && opened.is_some_and(|number: u64| number > after)
    };
    let incident = cloud.lab.incident(0, what, is_meant)?;
    let attempts = incident["attempts"].as_array().context("attempts")?;
    let steps = attempts.iter().filter_map(|attempt| attempt["step"].as_str().map(str::to_owned));
    let mut steps: Vec<String> = steps.collect();
    steps.dedup();
    Ok(steps)
}

/// Waits until all checks pass. A check that still fails would choose the level of the next repair.
fn all_pass(cloud: &Cloud) -> Result<()> {
    cloud.lab.settled()?;
    let passes =
        |name: &&str| cloud.lab[0].peer(name).is_some_and(|row| row["health"] == "passing");
    until("all checks pass", || ["h1", "h2", "h3"].iter().all(passes).then_some(()))
}

/// The number of the latest incident.
fn latest(cloud: &Cloud) -> Result<u64> {
    let incidents = cloud.lab.incidents(0)?;
    let ids = incidents.iter().filter_map(|incident| incident["id"].as_str());
    Ok(ids.filter_map(|id| id.strip_prefix("INC-")?.parse().ok()).max().unwrap_or_default())
}

#[test]
#[ignore = "needs root and Debian packages"]
fn environment_is_built_from_nothing_repaired_and_rolled_back() -> Result<()> {
    require(&[("curl", "curl"), ("python3", "python3"), ("ping", "iputils-ping")])?;
    let cloud = Cloud::start(2, "env=shop,tier=web")?;
    let hook = cloud.lab.hook()?;
    apply(&cloud, &hook.url())?;
    let steps = resolved(&cloud, "the environment is built", 0, "ladder")?;
    let levels =
        ["account", "core network", "tier network and its machines", "one machine", "converge"];
    ensure!(steps[..5] == levels && steps[5] == "deploy", "{steps:?}");
    all_pass(&cloud)?;

    let before = latest(&cloud)?;
    cloud.cut_power(2)?;
    let steps = resolved(&cloud, "the dead machine is replaced", before, "silent")?;
    ensure!(steps == ["one machine", "converge", "deploy"], "{steps:?}");
    all_pass(&cloud)?;
    until("no incident is open", || {
        let incidents = cloud.lab.incidents(0).ok()?;
        incidents.iter().all(|incident| incident["state"] == "resolved").then_some(())
    })?;

    let before = latest(&cloud)?;
    fs::write(cloud.folder.join("current"), "2, which is broken")?;
    let (space, deploy) = (cloud.lab.bed.host(0), cloud.folder.join("deploy"));
    run("ip", &["netns", "exec", &space, &deploy.to_string_lossy(), "current"])
        .context("deploying the broken release")?;
    let steps = resolved(&cloud, "the release is rolled back", before, "ladder")?;
    ensure!(steps == ["deploy", "deploy the previous version"], "{steps:?}");
    ensure!(hook.taken().iter().all(|message| message["event"] != "problem"), "no one is notified");
    Ok(())
}
