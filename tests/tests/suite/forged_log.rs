//! A compromised voter sends a forged ledger to a host that follows it.

use crate::bad_leader::{DOCUMENTS, assigned, opened};
use anyhow::{Context, Result, ensure};
use node_disk::durable_file::unseal;
use protocol::{
    codec,
    ledger::Ledger,
    record::{Entry, Position, Record},
};
use tests::{Impostor, Mesh, impostor::now, stranger::stolen, until};

/// Applies a record that is not in the real log.
fn forge(ledger: &mut Ledger, impostor: &Impostor, record: Record) -> Result<()> {
    let position = Position { index: ledger.position().index + 100, ..ledger.position() };
    ledger.apply(position, &Entry { at: now()?, by: impostor.me, term: position.term, record })?;
    Ok(())
}

/// Encodes a ledger in which this host has the address and the key of the attacker.
fn with_stolen_seat(ledger: &Ledger, mesh: &Mesh, host: usize, attacker: usize) -> Result<Vec<u8>> {
    let contact = |place: usize| {
        let key = stolen(&mesh[place].data)?.key.public_key();
        // The first byte is the version of the format.
        anyhow::Ok(codec::encode(&(mesh[place].address, key)).split_off(1))
    };
    let (mut bytes, real) = (codec::encode(ledger), contact(host)?);
    let at = bytes.windows(real.len()).position(|part| part == real).context("it is a member")?;
    bytes.splice(at..at + real.len(), contact(attacker)?);
    Ok(bytes)
}

#[test]
#[ignore = "slow"]
fn one_voter_cannot_start_a_step_even_if_it_poses_as_another_voter() -> Result<()> {
    let mut mesh = Mesh::of(&["role=db"; 4])?;
    let (attacker, victim) = (2, 3);
    mesh.apply(&(DOCUMENTS.replace("FOLDER", &mesh.folder().to_string_lossy()) + "[limits]"))?;
    for host in &mesh.hosts {
        until("all have the documents", || (host.revision().ok()? == 1).then_some(()))?;
    }
    // The attacker is the only voter that the victim can reach.
    mesh.hosts[attacker].stop()?;
    mesh.hosts[1].stop()?;
    mesh.hosts[0].kill()?;
    let saved = std::fs::read(mesh[attacker].data.join("replica"))?;
    let mut ledger: Ledger = unseal(&saved).context("the attacker has the ledger")?;
    let impostor = Impostor::at(&mesh, attacker)?;
    until("the victim follows it", || (impostor.followed() > 0).then_some(()))?;

    let worker = stolen(&mesh[victim].data)?.key.peer();
    let incident = ledger.next_incident();
    forge(&mut ledger, &impostor, opened(worker, "disk")?)?;
    forge(&mut ledger, &impostor, assigned(incident, worker)?)?;
    impostor.send_snapshot(with_stolen_seat(&ledger, &mesh, 1, attacker)?);

    let executions = mesh.folder().join("executions");
    until("the victim has decided", || {
        let log = std::fs::read_to_string(mesh[victim].log()).ok()?;
        (executions.exists() || log.matches("did not confirm").count() >= 6).then_some(())
    })?;
    ensure!(!executions.exists(), "the forged step ran");
    ensure!(impostor.confirmed() > 0, "the attacker was not asked");
    Ok(())
}
