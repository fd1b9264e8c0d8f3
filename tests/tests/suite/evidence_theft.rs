//! A local user and a compromised member try to steal keys through evidence.

use anyhow::{Context, Result, ensure};
use ed25519_dalek::SigningKey;
use node_actions::evidence::{archive::BundleKind, store::Bundle};
use node_api::Request;
use node_disk::durable_file::{PRIVATE, write_durably};
use node_setup::operator_key;
use protocol::{
    record::evidence_request::EvidenceRequest,
    types::{id::IncidentId, time::Timestamp},
};
use std::{fs, os::unix::fs::symlink, path::Path};
use tests::{
    Mesh, PATIENCE, Stranger,
    impostor::now,
    stranger::{Ask, MEMBER, Reply, stolen},
};

/// Collects these items on the first host. Returns the incident and the hash of the evidence.
fn collect(mesh: &Mesh, items: &str) -> Result<(IncidentId, [u8; 32])> {
    let items = items.replace("FOLDER", &mesh.folder().to_string_lossy());
    mesh.apply(&format!(
        "[[runbook]]\nname = 'r'\non = {{ operator = true }}\nevidence = {items}\n\
         step = [{{ name = 's', run = 'true' }}]"
    ))?;
    mesh[0].ok(&["runbook", "run", "r", "--host", "h1", "--reason", "test"])?;
    let last = mesh.hosts.len() - 1;
    let incident = mesh.incident(last, "it is over", |it| it["state"] == "resolved")?;
    let hash = incident["evidence"]["hash"].as_str().context("a hash")?;
    let hash = data_encoding::HEXLOWER.decode(hash.as_bytes())?.as_slice().try_into()?;
    Ok((IncidentId::parse(incident["id"].as_str().context("an id")?)?, hash))
}

#[test]
fn local_user_cannot_make_the_agent_collect_keys_or_secrets() -> Result<()> {
    let mesh = Mesh::sized(1)?;
    let (folder, data) = (mesh.folder(), &mesh[0].data);
    write_durably(&data.join("secrets.toml"), b"db = 'hunter2'\n", PRIVATE)?;
    fs::create_dir(folder.join("root"))?;
    for file in [folder.join("root/a"), folder.join("root/b"), data.join("c")] {
        fs::write(file, "classified")?;
    }
    fs::write(folder.join("real.log"), "harmless")?;
    symlink(mesh.key(), folder.join("key.log"))?;
    symlink(data.join("secrets.toml"), folder.join("secrets.log"))?;
    symlink(folder.join("root"), folder.join("logs"))?;
    fs::hard_link(folder.join("root/b"), folder.join("hard.log"))?;
    let (incident, _) = collect(
        &mesh,
        "[{ files = ['FOLDER/real.log', 'FOLDER/key.log', 'FOLDER/logs/a', 'FOLDER/hard.log', \
         'FOLDER/root/../h1/c'] }, { run = 'cat FOLDER/key.log FOLDER/secrets.log' }]",
    )?;
    let text = mesh[0].ok(&["incident", "evidence", &incident.to_string()])?;
    let key = fs::read_to_string(mesh.key())?;
    for loot in ["classified", "hunter2", key.lines().nth(1).context("a key")?] {
        ensure!(!text.contains(loot), "{loot:?} is in {text}");
    }
    for part in [
        "harmless",
        "/key.log is a symbolic link",
        "/logs is a symbolic link",
        "several hard links",
        "/h1/c: the data and the secrets of Hearten",
        "db = '***'",
    ] {
        ensure!(text.contains(part), "{part:?} is not in {text}");
    }
    let files = mesh[0].json(&["incident", "evidence", &incident.to_string()])?["files"].take();
    ensure!(files[0]["bytes"] == "harmless".len() && files[1].is_null(), "{files}");
    Ok(())
}

#[test]
fn member_gets_evidence_only_with_the_request_of_an_operator() -> Result<()> {
    let mut mesh = Mesh::sized(1)?;
    let member = mesh.add_member()?;
    mesh.settled()?;
    let (incident, hash) = collect(&mesh, "[{ run = 'echo classified' }]")?;
    let read = ["incident", "evidence", &incident.to_string(), "--key", &mesh.key()];
    ensure!(mesh[member].ok(&read)?.contains("classified"), "an operator can work on any host");

    let (papers, holder) = (stolen(&mesh[member].data)?, stolen(&mesh[0].data)?);
    let (reader, expires) = (papers.key.peer(), now()?.plus(PATIENCE));
    let valid = EvidenceRequest { mesh: papers.mesh, incident, reader, expires };
    let for_holder = EvidenceRequest { reader: holder.key.peer(), ..valid.clone() };
    let operator = operator_key::load(Path::new(&mesh.key()))?;
    let thief = SigningKey::from_bytes(&[7; 32]);

    let local = Request::Evidence { request: for_holder.clone().sign(&thief), part: Some(hash) };
    let answer = mesh[0].control(&serde_json::to_vec(&local)?)?;
    ensure!(matches!(&answer, Err((_, why)) if why.contains("only operators")), "{answer:?}");

    let Bundle { hash: other, bytes } = Bundle::pack("a copy")?;
    let offer = Ask::KeepEvidence { incident, hash: other, bytes, kind: BundleKind::Text };
    let answer = Stranger::call(mesh[member].address, MEMBER, holder)?.ask(&offer)?;
    ensure!(matches!(&answer, Reply::Refused(why) if why.contains("may not vote")), "{answer:?}");
    ensure!(!mesh[member].data.join("evidence").exists(), "a member stores a copy");

    mesh.hosts[member].kill()?;
    let attacker = Stranger::call(mesh[0].address, MEMBER, papers)?;
    let ask = |request| attacker.ask(&Ask::Evidence { hash, request });
    let unrelated = EvidenceRequest { incident: IncidentId(999), ..valid.clone() }.sign(&operator);
    let mut changed = unrelated.clone();
    changed.request.incident = incident;
    let old = EvidenceRequest { expires: Timestamp::from_millis(1), ..valid.clone() };
    for (request, reason) in [
        (valid.clone().sign(&thief), "only operators"),
        (changed, "only operators"),
        (EvidenceRequest { mesh: [0; 32], ..valid.clone() }.sign(&operator), "only operators"),
        (for_holder.sign(&operator), "another host"),
        (old.sign(&operator), "expired"),
    ] {
        let answer = ask(request)?;
        ensure!(matches!(&answer, Reply::Refused(why) if why.contains(reason)), "{answer:?}");
    }
    ensure!(matches!(ask(unrelated)?, Reply::Evidence(None)));
    ensure!(matches!(ask(valid.sign(&operator))?, Reply::Evidence(Some(_))));
    // Last, because the agent may disconnect the attacker while this waits for the dead member.
    ensure!(mesh[0].json(&["audit"])?.to_string().contains("evidence has expired"));
    Ok(())
}
