//! An escaped record travels through the leader to the voters and the members.

use anyhow::{Context, Result, ensure};
use node_api::peer_messages::PeerRequest;
use node_disk::durable_file::unseal;
use protocol::{
    ledger::Ledger,
    record::{Entry, Record},
    types::format::Format,
};
use tests::{
    Mesh,
    impostor::now,
    stranger::{MEMBER, Reply, Stranger, stolen},
    until,
};

#[test]
fn voter_and_member_read_past_an_escaped_record() -> Result<()> {
    let mut mesh = Mesh::sized(1)?;
    let (member, sender) = (mesh.add_member()?, mesh.add_member()?);
    until("the mesh has the newest format", || {
        (mesh[sender].json(&["status"]).ok()?["format"] == Format::NEWEST.0).then_some(())
    })?;
    mesh.hosts[sender].stop()?;

    let papers = stolen(&mesh[sender].data)?;
    let peer = papers.key.peer();
    let record = Record::StartedLocally(Box::default());
    let request = PeerRequest::Propose(Entry { at: now()?, by: peer, term: 1, record });
    let reply = Stranger::call(mesh[0].address, MEMBER, papers)?.ask(&request)?;
    // The ledger refuses a start without a check, but the log has it.
    let Reply::Proposed(Some(position), _) = reply else { anyhow::bail!("{reply:?}") };

    mesh.apply("[[check]]\nname = 'later'\ncommand = 'true'\n")?;
    for host in [member, 0] {
        until("it has a later entry", || (mesh[host].revision().ok()? == 1).then_some(()))?;
        mesh.hosts[host].stop()?;
        let saved = std::fs::read(mesh[host].data.join("replica"))?;
        let ledger: Ledger = unseal(&saved).context("reading the ledger")?;
        ensure!(ledger.position() > position);
    }
    Ok(())
}
