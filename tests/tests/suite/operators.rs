//! The output of commands that stop repairs, continue them, or remove a host.

use anyhow::{Result, ensure};
use tests::{Host, Mesh, until};

/// Runs a command that must succeed and returns its standard error.
fn said(host: &Host, arguments: &[&str]) -> Result<String> {
    let output = host.hearten(arguments)?;
    let answer = String::from_utf8(output.stderr)?;
    ensure!(output.status.success(), "{arguments:?}: {answer}");
    Ok(answer)
}

fn contains(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "where is {part:?}? {text}");
    }
}

#[test]
fn maintenance_and_freeze_are_confirmed_and_shown_in_the_status() {
    let mesh = Mesh::of(&["role=web", "role=db"]).unwrap();
    let start = |name: &str, whom: &[&str]| {
        let begun = ["maintenance", "start", name, "--for", "1h", "--reason", "a new kernel"];
        said(&mesh[0], &[&begun[..], whom].concat()).unwrap()
    };
    contains(&start("one", &["--host", "h2"]), &["on 1 host: h2"]);
    contains(&start("none", &["--where", "role=nobody"]), &["no host has role=nobody"]);
    contains(&start("all", &[]), &["in the whole mesh, 2 hosts"]);
    let answer = mesh[0].ok(&["status"]).unwrap();
    contains(&answer, &["maintenance one on h2 until ", ": a new kernel", "all on all 2 hosts"]);
    contains(&answer, &["no notifier is configured: no one is notified of problems"]);
    let status = mesh[1].status().unwrap();
    let on: Vec<&str> = status["maintenances"]
        .as_array()
        .unwrap()
        .iter()
        .filter_map(|one| one["covers"].as_str())
        .collect();
    assert_eq!(on, ["all 2 hosts", "no host at the moment", "h2"], "{status:#}");

    contains(&said(&mesh[0], &["unfreeze"]).unwrap(), &["was not frozen"]);
    contains(&said(&mesh[0], &["freeze", "--reason", "storm"]).unwrap(), &["frozen: no repair"]);
    let again = said(&mesh[0], &["freeze", "--reason", "another"]).unwrap();
    contains(&again, &["frozen already, since ", ": storm"]);
    assert_eq!(mesh[0].status().unwrap()["frozen"]["reason"], "storm");
    contains(&said(&mesh[0], &["unfreeze"]).unwrap(), &["repairs go on"]);
}

#[test]
fn running_host_is_removed_only_with_force_and_learns_of_it() {
    let mut mesh = Mesh::sized(2).unwrap();
    mesh[0]
        .refused(&["host", "remove", "h2"], 5, &["h2 is running", "hearten leave", "--force"])
        .unwrap();
    assert_eq!(mesh[0].peer("h2").unwrap()["state"], "up");

    // A host that joined but never started is different from one that left.
    let (token, at) = (mesh[0].ok(&["token", "create"]).unwrap(), mesh[0].address.to_string());
    let host = Host::new(&mesh.folder(), "h3").unwrap();
    let join =
        |name: &'static str| ["join", "--name", name, "--http", "off", "--via", &at, token.trim()];
    let clash = host.refused(&join("h2"), 5, &["choose another --name", "lost for good"]).unwrap();
    assert!(!clash.contains("or remove"), "it runs: {clash}");
    host.ok(&join("h3")).unwrap();
    until("it has joined", || mesh[0].peer("h3").filter(|row| row["state"] == "invited")).unwrap();

    mesh[0].ok(&["host", "remove", "h2", "--force"]).unwrap();
    assert_eq!(mesh.hosts[1].ended().unwrap(), 5, "its agent ends");
    let answer = ["was removed from its mesh by an operator", "delete the data directory"];
    mesh[1].refused(&["status"], 6, &answer).unwrap();
    mesh[1].refused(&["run"], 5, &answer).unwrap();
    mesh[1].refused(&join("h2"), 5, &answer).unwrap();
}

#[test]
#[ignore = "slow"]
fn rotated_key_replaces_the_old_one_and_repairs_continue() -> Result<()> {
    let mut mesh = Mesh::sized(4)?;
    let folder = mesh.folder().display().to_string();
    mesh.apply(&format!(
        "[[check]]\nname = 'web'\nevery = '500ms'\ncommand = 'test ! -e {folder}/$HEARTEN_HOST.broken'\n\
         [[runbook]]\nname = 'mend'\non = {{ check = 'web' }}\n\
         [[runbook.step]]\nname = 'mend'\nrun = 'rm {folder}/$HEARTEN_HOST.broken'\n"
    ))?;
    mesh.apply("[limits]\nat_once = 2\n")?;
    let token = mesh[0].ok(&["token", "create"])?;
    mesh.hosts[3].stop()?;

    let new = format!("{folder}/new.key");
    mesh[0].refused(&["operator", "rotate", &mesh.key()], 5, &["name a new file"])?;
    let public = mesh[0].ok(&["operator", "rotate", &new])?;
    ensure!(mesh[0].ok(&["operator", "key", "--key", &new])? == public);
    mesh[0].refused(&["freeze", "--reason", "theft"], 4, &["key of admin was revoked"])?;
    Host::new(&mesh.folder(), "h5")?.refused(
        &["join", token.trim(), "--name", "h5"],
        4,
        &["token"],
    )?;

    // One host has kept running, and the other one has missed the rotation.
    mesh.hosts[3].start()?;
    for host in ["h2", "h4"] {
        std::fs::write(format!("{folder}/{host}.broken"), "")?;
        mesh.incident(0, "it is repaired", |one| {
            one["host"] == host && one["attempts"][0]["outcome"] == "succeeded"
        })?;
    }
    std::fs::rename(&new, mesh.key())?;
    mesh.apply("[limits]\nat_once = 3\n")?;
    mesh.add("")?;
    mesh.settled()
}

#[test]
fn mistakes_in_documents_and_uncovered_failures_are_reported() -> Result<()> {
    let mesh = Mesh::of(&["role=web"])?;
    let (host, hook, file) = (&mesh[0], tests::Hook::listen()?, mesh.folder().join("web.toml"));
    let path = file.display().to_string();
    contains(&host.ok(&["status"])?, &["one host or 10 % at once, one at a time below 51 %"]);
    std::fs::write(
        &file,
        "[[check]]\nname = 'backup'\njob = 'backup'\ncron = '0 3 * * *'\nhost = 'h-1'",
    )?;
    contains(&host.fails(&["apply", &path])?.1, &["there is no host \"h-1\"", "\"h1\""]);
    let check = "[[check]]\nname = 'web'\nevery = '500ms'\ncommand = 'exit 2'\n";
    std::fs::write(&file, format!("{check}where = {{ rol = 'web' }}"))?;
    contains(&said(host, &["apply", &path])?, &["role", "no notifier"]);

    let notifier =
        format!("[[notifier]]\nname = 'ops'\nkind = 'webhook'\nurl = '{}'\n", hook.url());
    std::fs::write(&file, format!("{check}{notifier}"))?;
    for changed in [true, false] {
        ensure!(host.json(&["apply", &path, "-m", "first check"])?["changed"] == changed);
    }
    contains(&host.ok(&["document", "history"])?, &["first check"]);
    let message = |n: usize| until("a message arrives", || Some(hook.taken().get(n)?.to_string()));
    contains(&message(0)?, &["h1: check", "Hearten has no repair for this"]);
    let incident = mesh.incidents(0)?.remove(0);
    host.ok(&[
        "incident",
        "close",
        incident["id"].as_str().unwrap_or_default(),
        "--reason",
        "known",
    ])?;
    contains(&message(1)?, &["fails, but an operator closed the incident.\\nReason: known"]);

    std::fs::write(&file, notifier)?;
    let pruned = host.hearten(&["apply", &path, "--prune"])?;
    contains(&String::from_utf8([pruned.stdout, pruned.stderr].concat())?, &["check/web"]);
    until("the result is gone", || host.peer("h1").filter(|row| row["health"] != "failing"))?;

    let token = host.ok(&["token", "create"])?;
    Host::new(&mesh.folder(), "spot")?.ok(&[
        "join",
        token.trim(),
        "--name",
        "spot",
        "--ephemeral",
    ])?;
    until("it is ephemeral", || {
        host.peer("spot").filter(|row| row["labels"]["ephemeral"] == "true")
    })
    .map(drop)
}
