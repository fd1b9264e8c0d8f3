//! The audit log on real hosts: what it shows, and how it reveals changes.

use anyhow::{Context, Result, ensure};
use node_disk::durable_file::unseal;
use protocol::{
    codec,
    ledger::{Ledger, changes::Change},
    record::Position,
    types::hash_chain::{Head, Link},
};
use std::{fs, path::PathBuf};
use tests::{
    Hook, Host, Impostor, Mesh, PATIENCE, Stranger,
    stranger::{MEMBER, self_made},
    until,
};

const RUNBOOK: &str = r#"
[[runbook]]
name = "practice"
on   = { operator = true }
step = [{ name = "reboot", run = "true", approve = true }]
"#;

fn file(host: &Host) -> PathBuf {
    host.data.join("audit/actions.jsonl")
}

fn has_problem(host: &Host, problem: &str) -> Result<()> {
    let output = host.hearten(&["audit", "verify"])?;
    let text = String::from_utf8([output.stdout, output.stderr].concat())?;
    ensure!(
        output.status.code() == Some(7) && text.contains(problem),
        "where is {problem:?}? {text}"
    );
    Ok(())
}

fn shows(host: &Host, text: &str) -> Result<()> {
    until(text, || host.ok(&["audit"]).ok()?.contains(text).then_some(()))
}

#[test]
fn approval_is_proved_after_its_operator_was_removed() -> Result<()> {
    let mesh = Mesh::sized(1)?;
    let host = &mesh[0];
    mesh.apply(RUNBOOK)?;
    let opened = host.json(&["runbook", "run", "practice", "--host", "h1", "--reason", "drill"])?;
    let id = opened["id"].as_str().context("an ID")?;
    let key = mesh.folder().join("ben.key").display().to_string();
    let public = host.ok(&["operator", "key", "--create", "--key", &key])?;
    host.ok(&["operator", "add", "ben", public.trim(), "--role", "approver"])?;
    until("it is approved", || {
        host.ok(&["approve", id, "--reason", "ticket 7", "--key", &key]).ok()
    })?;
    let before = host.json(&["audit", "--incident", id])?;
    host.ok(&["operator", "remove", "ben"])?;

    let entry = &before["actions"][0];
    ensure!(host.json(&["audit", "--incident", id])? == before && before["matching_actions"] == 1);
    ensure!(
        entry["kind"] == "approve" && entry["host"] == "h1" && entry["reason"] == "ticket 7",
        "{entry}"
    );
    ensure!(entry["detail"] == "step \"reboot\" of runbook practice (revision 1) on h1", "{entry}");
    ensure!(host.json(&["audit", "--operator", "ben"])? == before && entry["operator"] == "ben");
    shows(host, "removed approver ben")?;
    shows(host, "reason: drill")?;
    ensure!(host.ok(&["audit", "--operator", "mallory"])? == "no signed actions\n");
    ensure!(host.json(&["audit", "verify"])?["actions"] == 6);
    Ok(())
}

#[test]
fn changed_missing_and_reordered_entries_are_found_and_repaired() -> Result<()> {
    let mut mesh = Mesh::sized(2)?;
    mesh[0].ok(&["freeze", "--reason", "storm"])?;
    mesh[0].ok(&["freeze", "--reason", "flood"])?;
    let host = &mut mesh.hosts[1];
    shows(host, "flood")?;
    host.ok(&["audit", "verify"])?;
    let real = fs::read_to_string(file(host))?;
    let lines: Vec<&str> = real.split_inclusive('\n').collect();
    let only = |numbers: &[usize]| numbers.iter().map(|number| lines[number - 1]).collect();
    for (text, problem) in [
        (real.replace("storm", "lunch"), "entry 3 was changed"),
        (only(&[1, 3, 4]), "entry 2 is missing"),
        (only(&[1, 3, 2, 4]), "entry 2 is out of order"),
        (only(&[1, 2]), "entries 3 to 4 are missing"),
    ] {
        fs::write(file(host), text)?;
        has_problem(host, problem)?;
        ensure!(host.json(&["audit"])?["warnings"].to_string().contains("changed or missing"));
    }

    // Root on this host computes all hashes again, and removes what the agent remembers.
    host.stop()?;
    let (mut head, mut forged) = (Head::default(), String::new());
    for line in real.replace("storm", "lunch").lines() {
        let link: Link<Change> = serde_json::from_str(line)?;
        let link = Link::after(head, link.index, link.entry);
        head = link.head();
        forged += &(serde_json::to_string(&link)? + "\n");
    }
    fs::write(file(host), &forged)?;
    fs::remove_file(host.data.join("audit/state"))?;
    host.start()?;
    has_problem(host, "entry 3 is forged")?;
    has_problem(host, "differ from what h1 has signed")?;

    let repaired = host.json(&["audit", "repair"])?;
    let aside = PathBuf::from(repaired["old_files"].as_str().context("a folder")?);
    ensure!(fs::read_to_string(aside.join("actions.jsonl"))? == forged);
    ensure!(fs::read_to_string(file(host))? == real);
    host.ok(&["audit", "verify"])?;

    // A real entry is repeated at the end, as if the ledger had not reached it yet.
    host.stop()?;
    let last: Link<Change> = serde_json::from_str(lines[3])?;
    let repeated = serde_json::to_string(&Link::after(last.head(), u64::MAX, last.entry))?;
    fs::write(file(host), format!("{real}{repeated}\n"))?;
    host.start()?;
    until("it is noticed", || has_problem(host, "contradicts its entries up to 5").ok())
}

#[test]
fn voter_notifies_people_of_a_conflict_until_it_is_repaired() -> Result<()> {
    let (mut mesh, hook) = (Mesh::sized(1)?, Hook::listen()?);
    mesh.apply(&format!("[[notifier]]\nname = 'ops'\nkind = 'webhook'\nurl = '{}'", hook.url()))?;
    let host = &mut mesh.hosts[0];
    host.stop()?;
    fs::write(host.data.join("audit/state"), "damaged")?;
    host.start()?;
    until("a person knows", || {
        hook.taken().into_iter().find(|one| one.to_string().contains("audit/state was damaged"))
    })?;
    until("it is repaired", || host.ok(&["audit", "repair"]).ok())?;
    until("the alarm ends", || host.status()?["alarms"]["audit-conflict"].is_null().then_some(()))
}

#[test]
fn rejected_connections_of_other_hosts_are_shown_and_survive_a_restart() -> Result<()> {
    let mut mesh = Mesh::sized(2)?;
    let papers = self_made(&mesh[0].data)?;
    for _ in 0..3 {
        Stranger::call(mesh[1].address, MEMBER, papers.clone())?.dismissed(PATIENCE)?;
    }
    mesh.hosts[1].stop()?;
    ensure!(mesh[0].json(&["audit"])?["warnings"].to_string().contains("of h2 are not shown"));
    mesh.hosts[1].start()?;
    let reason = format!("host {} is not in the mesh", papers.key.peer());
    shows(&mesh[0], &reason)?;
    let listed = mesh[0].json(&["audit", "--host", "h2"])?;
    let rows = listed["rejections"].as_array().context("a list")?.iter();
    let rows = rows.filter(|row| row["reason"] == reason && row["caller"] == "127.0.0.1");
    ensure!(rows.filter_map(|row| row["count"].as_u64()).sum::<u64>() == 3, "{listed:#}");
    fs::write(mesh[1].data.join("audit/rejections.jsonl"), "")?;
    has_problem(&mesh[1], "rejections.jsonl: entr")
}

#[test]
fn single_rejection_is_written_without_a_stop_or_a_question() -> Result<()> {
    let mesh = Mesh::sized(1)?;
    Stranger::call(mesh[0].address, MEMBER, self_made(&mesh[0].data)?)?.dismissed(PATIENCE)?;
    let file = mesh[0].data.join("audit/rejections.jsonl");
    until("it is on the disk", || fs::read_to_string(&file).ok().filter(|it| !it.is_empty()))
        .map(drop)
}

#[test]
#[ignore = "slow"]
fn host_copies_the_entries_that_have_left_the_ledger() -> Result<()> {
    let mut mesh = Mesh::sized(2)?;
    // The ledger has room for about 430 of these.
    for _ in 0..450 {
        mesh[0].ok(&["freeze", "--reason", &"x".repeat(1_000)])?;
    }
    mesh[0].ok(&["audit", "verify"])?;
    mesh.hosts[1].stop()?;
    let ledger = saved_ledger(&mesh[1])?;
    ensure!(ledger.changes().after(0).all(|link| link.number > 2), "the ledger has all entries");
    fs::remove_dir_all(mesh[1].data.join("audit"))?;
    let real = fs::read_to_string(file(&mesh[0]))?;
    fs::write(file(&mesh[0]), real.replacen("\"h1\"", "\"h9\"", 1))?;
    mesh.hosts[1].start()?;
    has_problem(&mesh[1], "entries 1 to").context("it must not accept a changed copy")?;
    fs::write(file(&mesh[0]), &real)?;
    mesh[1].ok(&["audit", "verify"])?;
    ensure!(fs::read_to_string(file(&mesh[1]))? == real);
    Ok(())
}

fn saved_ledger(host: &Host) -> Result<Ledger> {
    unseal(&fs::read(host.data.join("replica"))?).context("the host has saved its ledger")
}

/// The voter sends a ledger without the last action to two hosts. One of them has seen the action, and
/// the other one was off.
#[test]
#[ignore = "slow"]
fn compromised_voter_cannot_rewrite_the_log_unnoticed() -> Result<()> {
    let mut mesh = Mesh::sized(3)?;
    let (attacker, witness, absent) = (2, mesh.add_member()?, mesh.add_member()?);
    mesh[0].ok(&["freeze", "--reason", "known to all"])?;
    shows(&mesh[absent], "known to all")?;
    mesh.hosts[absent].stop()?;
    let mut forged = saved_ledger(&mesh[absent])?;
    forged.skip(Position { index: forged.position().index + 1_000, ..forged.position() });
    mesh[0].ok(&["freeze", "--reason", "to be hidden"])?;
    shows(&mesh[witness], "to be hidden")?;
    mesh[witness].ok(&["audit", "verify"])?;

    mesh.hosts[attacker].kill()?;
    mesh.hosts[..2].iter().try_for_each(|voter| voter.signal("STOP"))?;
    let impostor = Impostor::at(&mesh, attacker)?;
    mesh.hosts[absent].start()?;
    for victim in [witness, absent] {
        until("the victim has the forged ledger", || {
            impostor.send_snapshot(codec::encode(&forged));
            (mesh[victim].json(&["debug", "raft"]).ok()?["applied"] == forged.position().index)
                .then_some(())
        })?;
    }
    until("the witness notices it by itself", || {
        mesh[witness].status()?["audit_problem"].as_str()?.contains("contradicts").then_some(())
    })?;
    ensure!(fs::read_to_string(file(&mesh[witness]))?.contains("to be hidden"));
    mesh.hosts[..2].iter().try_for_each(|voter| voter.signal("CONT"))?;
    until("the honest voters answer", || {
        has_problem(&mesh[absent], "voter h1 has signed ANOTHER log").ok()
    })?;
    until("both answer", || has_problem(&mesh[absent], "that this host lacks").ok())?;
    mesh[absent].refused(&["audit", "repair"], 6, &["nothing was changed"])?;
    mesh[0].ok(&["audit", "verify"]).map(drop)
}
