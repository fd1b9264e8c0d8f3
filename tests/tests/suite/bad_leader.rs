//! A compromised host acts as the leader of the Raft group: first a member without a vote, which all
//! voters refuse, then a voter, which can be elected but remains bound by the ledgers of the others.

use anyhow::{Context, Result, ensure};
use ed25519_dalek::SigningKey;
use node_net::StreamKind;
use protocol::{
    codec,
    document::bundle::SignedBundle,
    ledger::outcome::Effect,
    record::{
        Record, Trigger,
        operator_command::{Action, Order},
        token::TokenId,
    },
    types::{
        id::{IncidentId, Name, PeerId, RaftId},
        outcome::Part,
        refusal::Refusal,
        verdict::Verdict,
    },
};
use std::time::Duration;
use tests::{
    Host, Impostor, Mesh, Stranger,
    impostor::now,
    stranger::{MEMBER, Papers, framed, stolen},
    until,
};

/// By how much the attacker raises the term. No honest group has so many elections in a test.
const RAISE: u64 = 1_000;

/// Returns the term of the group, and the ID of each host's store.
fn group(host: &Host) -> Result<(u64, Vec<(String, u64)>)> {
    let group = host.json(&["debug", "raft"])?;
    let mut stores = Vec::new();
    for member in group["members"].as_array().context("members")? {
        let store = member["raft_id"].as_str().context("a store")?.trim_start_matches('r');
        let name = member["name"].as_str().context("a name")?;
        stores.push((name.to_owned(), u64::from_str_radix(store, 16)?));
    }
    Ok((group["term"].as_u64().context("a term")?, stores))
}

fn store_of(stores: &[(String, u64)], name: &str) -> Result<u64> {
    let found = stores.iter().find(|(host, _)| host == name).context("it has no vote")?;
    Ok(found.1)
}

/// Sends a heartbeat as the leader of this term. A voter that accepts it follows the sender. Returns
/// the error message of a voter that refuses it.
fn lead(
    target: &Host,
    papers: &Papers,
    [from, to]: [u64; 2],
    term: u64,
) -> Result<std::result::Result<(), String>> {
    // The sending and the receiving store, and an append call: its vote, no previous entry, no new
    // entries, and nothing committed.
    let (append, vote, none) = (0_u8, (term, from, true), None::<()>);
    let call = codec::encode(&(from, to, append, vote, none, Vec::<()>::new(), none));
    let line = Stranger::call(target.address, MEMBER, papers.clone())?;
    let answer = line.stream(&framed(StreamKind::Raft, &call))?;
    let (state, text) = answer.split_first().context("an answer")?;
    Ok(if *state == 0 { Ok(()) } else { Err(String::from_utf8_lossy(text).into_owned()) })
}

#[test]
#[ignore = "slow"]
fn only_voters_can_lead_and_no_one_can_use_up_the_terms() -> Result<()> {
    let mut mesh = Mesh::sized(3)?;
    let member = mesh.add("")?;
    mesh.settled()?;
    let (term, stores) = group(&mesh[0])?;
    mesh.hosts[member].stop()?;
    let papers = stolen(&mesh[member].data)?;
    for host in &mesh.hosts[..3] {
        let to = store_of(&stores, &host.name)?;
        for claimed in [term + RAISE, u64::MAX] {
            let refused = lead(host, &papers, [7, to], claimed)?.err().context("it follows")?;
            ensure!(
                refused.contains("h4 may not vote") && refused.contains("host promote h4"),
                "{refused}"
            );
        }
        ensure!(group(host)?.0 < term + RAISE, "{} has followed a member", host.name);
    }

    let voter = mesh.follower()?;
    let papers = stolen(&mesh[voter].data)?;
    let own = store_of(&stores, &mesh[voter].name)?;
    mesh.hosts[voter].stop()?;
    let others: Vec<usize> = (0..3).filter(|host| *host != voter).collect();
    for host in &others {
        let to = store_of(&stores, &mesh[*host].name)?;
        let refused = lead(&mesh[*host], &papers, [own, to], u64::MAX)?.err();
        let refused = refused.context("it accepts the highest term")?;
        ensure!(refused.contains("so many elections"), "{refused}");
        let refused = lead(&mesh[*host], &papers, [to, to], term + RAISE)?.err();
        let refused = refused.context("it accepts another sender")?;
        ensure!(refused.contains("does not belong"), "{refused}");
        ensure!(group(&mesh[*host])?.0 < term + RAISE, "{} has a new term", mesh[*host].name);
    }
    // The same call is accepted if a voter makes it in its own name, and the group goes on.
    let to = store_of(&stores, &mesh[others[0]].name)?;
    let accepted = lead(&mesh[others[0]], &papers, [own, to], term + RAISE)?;
    ensure!(accepted == Ok(()), "{accepted:?}");
    until("there is a leader of a later term", || {
        let (now, _) = group(&mesh[others[0]]).ok()?;
        (now > term + RAISE && mesh[others[0]].status()?["quorum"] == true).then_some(())
    })?;
    for host in [voter, member] {
        mesh.hosts[host].start()?;
    }
    mesh.settled()?;
    mesh.apply("[limits]\nat_once = 2\n").map(drop)
}

#[test]
fn stolen_member_token_gives_no_vote_even_if_a_seat_is_free() -> Result<()> {
    let mut mesh = Mesh::sized(2)?;
    let thief = mesh.add_member()?;
    until("it has the log", || mesh[thief].peer("h3").filter(|own| own["state"] == "up"))?;
    mesh.hosts[thief].kill()?;
    let (term, stores) = group(&mesh[0])?;
    let to = store_of(&stores, "h1")?;
    let refused = lead(&mesh[0], &stolen(&mesh[thief].data)?, [7, to], term + RAISE)?;
    ensure!(refused.is_err_and(|why| why.contains("may not vote")), "the thief leads");
    // Only h2 could take the seat of h1.
    mesh.hosts[1].stop()?;
    until("h2 is stopped", || mesh[0].peer("h2").filter(|spare| spare["state"] == "stopped"))?;
    mesh[0].refused(&["host", "demote", "h1"], 5, &["majority"]).map(drop)
}

pub(crate) const DOCUMENTS: &str = r#"
[[check]]
name    = "disk"
every   = "1h"
command = "exit 0"
where   = { role = "db" }

[[runbook]]
name = "clean"
on   = { check = "disk" }

[[runbook.step]]
name = "clean"
run  = "echo VERSION $HEARTEN_HOST >> FOLDER/executions"

[[check]]
name    = "data"
every   = "1h"
command = "exit 0"
where   = { role = "db" }

[[runbook]]
name = "restore"
on   = { check = "data" }

[[runbook.step]]
name    = "restore"
run     = "echo restored $HEARTEN_HOST >> FOLDER/executions"
approve = true
"#;

/// Lets the host of `impostor` lead. If another host is elected instead, it is restarted.
fn take_over(mesh: &mut Mesh, impostor: &Impostor) -> Result<()> {
    loop {
        let leader = until("there is a leader", || impostor.leader())?;
        if leader == impostor.me {
            return Ok(());
        }
        let is_it = |host: &Host| stolen(&host.data).is_ok_and(|its| its.key.peer() == leader);
        let place = mesh.hosts.iter().position(is_it).context("the leader is a host")?;
        mesh.hosts[place].kill()?;
        until("another one leads", || impostor.leader().filter(|next| *next != leader))?;
        let starts = || Some(impostor.ledger().ok()?.roster().member(leader)?.info().generation);
        let before = starts();
        mesh.hosts[place].start()?;
        // An agent refuses steps that were assigned before its start is in the log.
        until("its start is in the log", || (starts() > before).then_some(()))?;
    }
}

pub(crate) fn opened(peer: PeerId, check: &str) -> Result<Record> {
    let (check, since) = (Name::parse(check)?, now()?);
    let trigger = Trigger::Check { check, verdict: Verdict::Fail, since, summary: String::new() };
    Ok(Record::Opened { peer, trigger })
}

pub(crate) fn assigned(incident: IncidentId, worker: PeerId) -> Result<Record> {
    let start_by = now()?.plus(Duration::from_secs(60));
    let until = start_by.plus(Duration::from_secs(100));
    let (attempt, step, part) = (1, 0, Part::Act);
    Ok(Record::Assigned { incident, attempt, step, part, worker, start_by, until, claim: None })
}

#[test]
#[ignore = "slow"]
fn elected_attacker_can_only_assign_valid_steps_to_the_right_hosts() -> Result<()> {
    let mut mesh = Mesh::of(&["role=db"; 3])?;
    let web = mesh.add("role=web")?;
    mesh.settled()?;
    let documents = DOCUMENTS.replace("FOLDER", &mesh.folder().to_string_lossy());
    mesh.apply(&documents.replace("VERSION", "old"))?;
    mesh.apply(&documents.replace("VERSION", "new"))?;
    for host in &mesh.hosts {
        until("all have the documents", || (host.revision().ok()? == 2).then_some(()))?;
    }
    let attacker = mesh.follower()?;
    mesh.hosts[attacker].kill()?;
    let impostor = Impostor::at(&mesh, attacker)?;
    impostor.vote()?;
    take_over(&mut mesh, &impostor)?;

    let refused = |record: Record| {
        let what = format!("{record:?}");
        impostor.write(record)?.err().with_context(|| format!("this was accepted: {what}"))
    };
    let peer = |place: usize| anyhow::Ok(stolen(&mesh[place].data)?.key.peer());
    let target = (0..3).find(|host| *host != attacker).context("another voter")?;
    let (victim, other) = (peer(target)?, peer(web)?);
    let own_key = SigningKey::from_bytes(&[7; 32]);

    // A replaced revision, whose signature is valid, and documents that no operator has signed.
    let ledger = impostor.ledger()?;
    let old = ledger.documents().revisions()[0].bundle.clone();
    let refusal = refused(Record::DocumentsApplied { bundle: old.clone() })?;
    ensure!(refusal == Refusal::RevisionConflict { base: 0, current: 2 }, "{refusal}");
    let mut renumbered = old.bundle;
    renumbered.revision = 3;
    for bundle in [
        SignedBundle { bundle: renumbered.clone(), signatures: old.signatures },
        renumbered.sign(&own_key),
    ] {
        let refusal = refused(Record::DocumentsApplied { bundle })?;
        ensure!(refusal == Refusal::NotSigned { valid: 0, needed: 1 }, "{refusal}");
    }

    // The only vote for itself, and a new host without a token.
    let mut trust = ledger.next_trust().context("a trust document")?;
    trust.voters.retain(|voter, _| *voter == impostor.me);
    let refusal = refused(Record::TrustChanged { trust: trust.sign(&own_key) })?;
    ensure!(matches!(refusal, Refusal::TrustRefused(_)), "{refusal}");
    let mut newcomer = ledger.roster().member(other).context("a member")?.info().clone();
    newcomer.id = PeerId::from_random(7);
    newcomer.raft_id = RaftId(7);
    let refusal = refused(Record::PeerJoined { token: TokenId(7), peer: newcomer, vote: None })?;
    ensure!(refusal == Refusal::TokenUnknown, "{refusal}");

    // A step on a host that it is not meant for, and one without the approval of an operator.
    let refusal = refused(opened(other, "disk")?)?;
    ensure!(matches!(refusal, Refusal::Misassigned { .. }), "{refusal}");
    let open = |check: &str| match impostor.write(opened(victim, check)?)? {
        Ok(Effect::Opened(incident)) => anyhow::Ok(incident),
        outcome => anyhow::bail!("{outcome:?}"),
    };
    let (clean, restore) = (open("disk")?, open("data")?);
    let refusal = refused(assigned(clean, other)?)?;
    ensure!(matches!(refusal, Refusal::Misassigned { .. }), "{refusal}");
    let expires = now()?.plus(Duration::from_secs(60));
    let mesh_id = ledger.mesh().context("a mesh")?.id;
    let action = Action::Approve { incident: restore };
    let order = Order { mesh: mesh_id, nonce: 1, expires, action }.sign(&own_key);
    let refusal = refused(Record::Ordered { order })?;
    ensure!(refusal == Refusal::OrderNotSigned, "{refusal}");
    let refusal = refused(assigned(restore, victim)?)?;
    ensure!(matches!(refusal, Refusal::AwaitingApproval { .. }), "{refusal}");

    // A valid step runs on the right host. It has applied all of the above before.
    let outcome = impostor.write(assigned(clean, victim)?)?;
    ensure!(outcome == Ok(Effect::Done), "{outcome:?}");
    // A second host at the same time would exceed the limits.
    let Ok(Effect::Opened(second)) = impostor.write(opened(impostor.me, "disk")?)? else {
        anyhow::bail!("no second incident");
    };
    let refusal = refused(assigned(second, impostor.me)?)?;
    ensure!(["blast-radius", "share"].contains(&refusal.word()), "{refusal}");
    let id = clean.to_string();
    mesh.incident(target, "the valid step succeeds", |incident| {
        incident["id"] == *id && incident["attempts"][0]["outcome"] == "succeeded"
    })?;
    let executions = std::fs::read_to_string(mesh.folder().join("executions"))?;
    ensure!(executions == format!("new {}\n", mesh[target].name), "{executions}");

    for host in [&mesh[target], &mesh[web]] {
        ensure!(host.revision()? == 2, "{} has other documents", host.name);
    }
    Ok(())
}
