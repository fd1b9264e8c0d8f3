//! A record that release 0.2.0 lacks travels through the leader to the voters and the members.

use anyhow::{Context, Result, ensure};
use node_disk::durable_file::unseal;
use protocol::{
    internal::{AnyEntry, Envelope},
    ledger::Ledger,
    record::{
        Record,
        internal::{NewRecord, RecordFields},
    },
    types::format::Format,
};
use tests::{
    Mesh,
    impostor::now,
    stranger::{MEMBER, Reply, Stranger, stolen},
    until,
};

#[test]
fn new_record_reaches_the_ledgers_of_a_voter_and_a_member() -> Result<()> {
    let mut mesh = Mesh::sized(1)?;
    let (member, sender) = (mesh.add_member()?, mesh.add_member()?);
    until("the mesh has the newest format", || {
        (mesh[sender].json(&["status"]).ok()?["format"] == Format::NEWEST.0).then_some(())
    })?;
    mesh.hosts[sender].stop()?;

    let papers = stolen(&mesh[sender].data)?;
    let peer = papers.key.peer();
    let reboot = Record::HostRebooted { peer, boot_id: "new".to_owned() };
    let record = Envelope::New(NewRecord::Extended(reboot.into(), RecordFields::default()));
    let request = node_api::internal::propose(AnyEntry { at: now()?, by: peer, term: 1, record });
    let reply = Stranger::call(mesh[0].address, MEMBER, papers)?.ask_any(&request)?;
    ensure!(matches!(reply, Reply::Proposed(Some(_), Ok(_))), "{reply:?}");

    mesh.apply("[[check]]\nname = 'later'\ncommand = 'true'\n")?;
    for host in [member, 0] {
        until("it has a later entry", || (mesh[host].revision().ok()? == 1).then_some(()))?;
        mesh.hosts[host].stop()?;
        let saved = std::fs::read(mesh[host].data.join("replica"))?;
        let ledger: Ledger = unseal(&saved).context("reading the ledger")?;
        let known = ledger.roster().member(peer).context("the sender is a member")?;
        assert_eq!(known.boot_id.as_deref(), Some("new"));
    }
    Ok(())
}
