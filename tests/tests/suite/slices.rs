//! The features of a mesh keep working on members that have only a slice.

use crate::mesh_secrets::typed;
use anyhow::{Context, Result, ensure};
use std::fs;
use tests::{Host, Mesh, parts::free_port, releases, until, web};

const DOCUMENTS: &str = r#"
[[check]]
name    = "queue"
where   = { role = "web" }
every   = "1s"
command = "test ! -e FOLDER/$HEARTEN_HOST.broken || exit 2; echo 'short | length=3;;50'"

[[check]]
name  = "raid"
where = { role = "web" }
alert = { alertname = "RaidDegraded" }

[[check]]
name   = "backup"
job    = "backup"
period = "1h"

[[runbook]]
name  = "deploy"
on    = { operator = true }
where = { role = "web" }
step  = [{ name = "deploy", secrets = { API = "secret:api" }, run = "env | grep -q correct-horse && echo $HEARTEN_HOST >>FOLDER/deployed" }]
"#;

const WITHOUT_QUORUM: &str = r#"
[[runbook]]
name  = "mend"
on    = { check = "queue" }
where = { role = "web", site = "a" }
step  = [{ name = "mend", run = "rm FOLDER/$HEARTEN_HOST.broken", without_quorum = true }]
"#;

/// Only a host with the whole ledger counts the hosts.
fn has_slice(host: &Host) -> Result<()> {
    until(&format!("{} has a slice", host.name), || {
        let metrics = web::get(host.http?, "/metrics", "").ok()?.body;
        (metrics.contains("hearten_") && !metrics.contains("hearten_hosts")).then_some(())
    })
}

fn add(mesh: &mut Mesh, labels: &str, program: &std::path::Path) -> Result<usize> {
    let mut host = Host::new(&mesh.folder(), &format!("h{}", mesh.hosts.len() + 1))?;
    (host.http, host.program) = (Some(free_port()?), program.to_owned());
    mesh.join(host, &format!("zone=a,{labels}"), &["--member"])
}

#[test]
#[ignore = "slow"]
fn operators_work_with_members_that_have_slices() -> Result<()> {
    // Each site is a cell. h1 votes, and h2 and h5 gossip with it.
    let mut mesh = Mesh::empty()?;
    for site in ["a", "b"] {
        for role in ["db", "db", "db", "web"] {
            add(&mut mesh, &format!("site={site},role={role}"), &tests::hearten())?;
        }
    }
    mesh.make_large()?;
    [2, 3, 5, 6, 7].into_iter().try_for_each(|host| has_slice(&mesh[host]))?;
    let folder = mesh.folder().display().to_string();
    let (is_set, printed) =
        typed(&mesh, &["secret", "set", "api", "--where", "role=web"], "correct-horse")?;
    ensure!(is_set, "{printed}");
    // Once for each host, this value would take 2.8 MB.
    let (is_set, printed) = typed(&mesh, &["secret", "set", "key"], &"k".repeat(16_000))?;
    ensure!(is_set && printed.contains("… and 89 other hosts"), "{printed}");
    ensure!(mesh[0].ok(&["document", "show", "secret/key"])?.len() < 50_000);
    mesh.apply_at(2, &DOCUMENTS.replace("FOLDER", &folder))?;

    use_fleet_commands(&mesh).context("fleet commands")?;
    describe_hosts(&mesh).context("[[host]] documents")?;
    report_problems(&mesh).context("alerts, jobs and checks from outside")?;
    let found = mesh[5].json(&["discover"])?;
    let memory =
        found["services"].as_array().into_iter().flatten().find(|one| one["name"] == "memory");
    assert_eq!(memory.context("memory")?["hosts"].as_array().map(Vec::len), Some(8));
    let summary = String::from_utf8(mesh[0].hearten(&["discover"])?.stderr)?;
    ensure!(summary.contains("h100 has not answered: it is not up"), "{summary}");
    ensure!(summary.contains("other lines: `hearten discover --json` lists all"), "{summary}");
    let drill = |host: usize| mesh[host].hearten(&["drill", "--host", "h4"]);
    let (by_voter, by_member) = (drill(0)?, drill(6)?);
    let printed = String::from_utf8_lossy(&by_member.stdout);
    ensure!(printed.contains("h4 is unreachable"), "{by_member:?}");
    assert_eq!(printed, String::from_utf8_lossy(&by_voter.stdout));
    let warnings = String::from_utf8(mesh[6].hearten(&["audit"])?.stderr)?;
    ensure!(warnings.contains("the rejections of 121 hosts are not shown"), "{warnings}");
    let page = web::get(mesh[6].http.context("a port")?, "/checks/queue", "")?.body;
    ensure!(page.contains("h4") && page.contains("<svg"), "{page}");
    [3, 7].into_iter().try_for_each(|host| has_slice(&mesh[host]))?;

    mesh.apply(&WITHOUT_QUORUM.replace("FOLDER", &folder))?;
    lose_the_quorum(&mut mesh).context("without a quorum")
}

/// h6 calls h4, which is in another cell.
fn use_fleet_commands(mesh: &Mesh) -> Result<()> {
    let (key, folder) = (mesh.key(), mesh.folder());
    let signed = |words: &[&str]| mesh[5].ok(&[words, &["--key", &key]].concat());
    until("the chart has both hosts", || {
        let drawn = mesh[5].ok(&["check", "show", "queue", "--period", "hour"]).ok()?;
        (drawn.contains("length: 3") && drawn.matches('▁').count() >= 2).then_some(())
    })?;
    let table = signed(&["check", "run", "queue", "--where", "role=web"])?;
    ensure!(table.contains("passes on 2 of 2"), "{table}");
    signed(&["runbook", "run", "deploy", "--where", "role=web", "--reason", "a release"])?;
    assert_eq!(fs::read_to_string(folder.join("deployed"))?, "h4\nh8\n");
    signed(&["host", "rename", "h3", "db-1"])?;
    assert_eq!(mesh[0].json(&["host", "show", "db-1"])?["name"], "db-1");
    Ok(())
}

/// A member runs a step for a label only if it has verified its own document.
fn describe_hosts(mesh: &Mesh) -> Result<()> {
    let (key, folder) = (mesh.key(), mesh.folder());
    let signed = |words: &[&str]| mesh[5].ok(&[words, &["--key", &key]].concat());
    let hosts = (1..=300)
        .filter(|n| *n != 8)
        .map(|n| format!("[[host]]\nname = 'h{n}'\nlabels = {{ rack = 'r{n}' }}\n"));
    let touch = format!("echo $HEARTEN_HOST >>{}/racked", folder.display());
    let runbook = format!(
        "[[runbook]]\nname = 'rack'\non = {{ operator = true }}\nwhere = {{ rack = 'r7' }}\nstep = [{{ name = 'touch', run = '{touch}' }}]\n"
    );
    let for_all = format!(
        "[[runbook]]\nname = 'greet'\non = {{ operator = true }}\nstep = [{{ name = 'greet', run = 'touch {}/greeted' }}]\n",
        folder.display()
    );
    mesh.apply_at(6, &(String::from_iter(hosts) + &runbook + &for_all))?;
    let revision = mesh[0].status().context("a status")?["revision"].to_string();
    mesh.apply("[[host]]\nname = 'h7'\nlabels = { rack = 'moved' }\n")?;
    signed(&["document", "rollback", &revision])?;
    signed(&["runbook", "run", "rack", "--where", "rack=r7", "--reason", "a test"])?;
    assert_eq!(fs::read_to_string(folder.join("racked"))?, "h7\n");
    signed(&["runbook", "run", "greet", "--host", "h8", "--reason", "it has no document"])?;
    until("h8 runs its step", || folder.join("greeted").exists().then_some(()))?;
    ensure!(mesh[6].ok(&["document", "show", "host/h250"])?.contains("r250"));
    Ok(())
}

fn report_problems(mesh: &Mesh) -> Result<()> {
    mesh[7].ok(&["alert", "raise", "RaidDegraded"])?;
    mesh.incident(3, "the alert", |one| one["host"] == "h8" && one.to_string().contains("raid"))?;
    mesh[7].ok(&["alert", "clear", "RaidDegraded"])?;
    mesh[3].ok(&["job", "run", "backup", "--", "true"])?;
    ensure!(mesh[7].ok(&["job", "list"])?.contains("backup"));

    let closed = format!("http://127.0.0.1:{}/", free_port()?);
    mesh.apply(&format!("[[check]]\nname = 'site'\nevery = '1s'\nhttp = '{closed}'\nwhere = {{ role = 'web' }}\nfrom = {{ hosts = 2, agree = 2 }}"))?;
    mesh.incident(3, "both hosts agree", |one| one.to_string().contains("site")).map(drop)
}

fn lose_the_quorum(mesh: &mut Mesh) -> Result<()> {
    until("h4 has a budget, and with it the whole ledger", || {
        web::get(mesh[3].http?, "/metrics", "").ok().filter(|it| it.body.contains("hearten_hosts"))
    })?;
    mesh.hosts[0].kill()?;
    let broken = mesh.folder().join("h4.broken");
    fs::write(&broken, "")?;
    until("h4 repairs itself", || (!broken.exists()).then_some(()))?;
    // A recovery is refused while any host still sees the quorum.
    for host in 1..8 {
        until("each host has noticed the loss", || {
            (mesh[host].status()?["quorum"] == false).then_some(())
        })?;
    }

    let recover = ["recover", "--yes", "--key", &mesh.key()];
    let (_, refusal) = mesh[7].fails(&recover)?;
    ensure!(refusal.contains("h2, h5"), "{refusal}");
    mesh[1].ok(&recover)?;
    mesh.incident(7, "a slice follows the new epoch", |one| one["runbook"] == "mend")?;
    has_slice(&mesh[7])
}

#[test]
#[ignore = "slow"]
fn running_mesh_gets_slices_through_an_upgrade_and_takes_the_next_one() -> Result<()> {
    let mut mesh = Mesh::empty()?;
    let (new, next) =
        (releases::stripped(mesh.folder().join("hearten"))?, mesh.folder().join("next"));
    let old = releases::older(&new)?;
    (0..3).try_for_each(|_| add(&mut mesh, "role=web", &old).map(drop))?;
    mesh.make_large()?;
    assert_eq!(mesh[2].json(&["status"])?["format"], releases::describe(&old)?.newest_format.0);
    releases::faulty(&next, "no-host", "false")?;
    mesh.hosts[0].program.clone_from(&new);
    for binary in [new, next] {
        let starts = mesh[2].logged("this host starts");
        mesh[0].ok(&[
            "upgrade",
            &binary.to_string_lossy(),
            "--watch",
            "1ms",
            "--key",
            &mesh.key(),
        ])?;
        ensure!(mesh[2].logged("this host starts") > starts);
        has_slice(&mesh[2])?;
    }
    assert_eq!(mesh.incidents(2)?.len(), 0);
    ensure!(
        mesh[2].logged("the binary came from h2") > 0
            && mesh[1].logged("the binary came from h1") > 0
    );
    Ok(())
}
