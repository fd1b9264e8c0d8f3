//! The cells and slices of large meshes.

use crate::common::{
    DOCUMENTS, MESH, Mesh, WEB, id, info, name, newest_info, next_revision, operator, trust,
    without_evidence,
};
use protocol::{
    agent::{Agent, AgentConfig, mesh_secrets::OwnSecret},
    codec,
    document::{
        Secret,
        bundle::Canary,
        secret::{Abridged, SealedValue, SharedValue},
    },
    ledger::{
        Ledger,
        slice::{Affected, Slice, Slicer},
        topology::CELL_MAX,
    },
    record::Record,
};

#[test]
fn each_running_host_is_in_one_small_cell() {
    let mut mesh = Mesh::newest(200, DOCUMENTS);
    assert!(!mesh.ledger.roster().topology().cell_of(id(200)).is_empty());
    mesh.done(200, Record::PeerStopped { peer: id(200) });
    let topology = mesh.ledger.roster().topology();
    assert!(topology.cell_of(id(200)).is_empty());
    for peer in (1..200).map(id) {
        let cell = topology.cell_of(peer);
        assert!((4..=CELL_MAX).contains(&cell.len()) && cell.contains(&peer));
        assert!(cell.iter().all(|other| topology.cell_of(*other) == cell));
    }
}

/// The key of each host is its number and the version.
fn secret(size: u64, version: u8) -> String {
    let recipients = (1..=size).map(|n| {
        let bytes = [&n.to_be_bytes()[..], &[version; 72]].concat();
        (format!("web-{n}"), SealedValue { public_key: info(n).public_key, bytes })
    });
    Secret {
        name: name("key"),
        value: Some(SharedValue(vec![version; 3_300])),
        recipients: recipients.collect(),
    }
    .to_toml()
}

/// The number in the key that opens the secret of this host, and the version of its value.
fn opened(ledger: Ledger, n: u64) -> Option<(u64, u8)> {
    let (policy, started) = Default::default();
    let agent =
        Agent::new(AgentConfig { card: newest_info(n), trust: trust(), policy, ledger, started });
    let OwnSecret { sealed, shared, .. } = agent.context().own_secrets().pop()?;
    let version = shared?[0];
    assert_eq!(sealed[8], version);
    Some((u64::from_be_bytes(*sealed.first_chunk()?), version))
}

pub(crate) fn slice_of(mesh: &Mesh, n: u64) -> Slice {
    let mut slicer = Slicer::default();
    slicer.follow(&mesh.ledger);
    assert!(slicer.has_slice(id(n)) && !slicer.has_slice(id(1)));
    codec::decode(&codec::encode(&slicer.slice_for(id(n)))).expect("its own bytes")
}

#[test]
fn slice_does_not_grow_with_the_mesh_or_the_recipients_of_a_secret() {
    let [small, large] = [200, 1_000].map(|size| {
        let mut mesh = Mesh::newest(size, DOCUMENTS);
        mesh.documents(&secret(size, 1)).unwrap();
        let slice = slice_of(&mesh, 100);
        assert_eq!([opened(slice.to_ledger(), 100), opened(mesh.ledger, 100)], [Some((100, 1)); 2]);
        codec::size(&slice)
    });
    assert!(large < small * 11 / 10, "{small} and {large} bytes");
}

#[test]
fn member_keeps_its_secret_during_a_canary_and_loses_it_with_its_key() {
    let mut mesh = Mesh::newest(200, &secret(200, 1));
    let mut bundle = next_revision(&mesh.ledger, WEB).bundle;
    bundle.canary = Some(Canary { hosts: [name("web-100")].into(), stable: 1 });
    let (store, mut valid) = (mesh.ledger.documents(), mesh.ledger.documents().valid_at(1));
    valid.change(
        store.revision() + 1,
        &mesh.ledger.draft(&bundle).unwrap().changes,
        bundle.files_hash(),
    );
    (bundle.valid, bundle.mesh) = (valid.hash(), *MESH);
    mesh.done(1, Record::DocumentsApplied { bundle: bundle.sign(&operator()) });
    let both = |mesh: &Mesh| [100, 190].map(|n| opened(slice_of(mesh, n).to_ledger(), n));
    assert_eq!(both(&mesh), [Some((100, 1)), Some((190, 1))]);
    mesh.documents(WEB).unwrap();
    mesh.documents(&secret(150, 3)).unwrap();
    assert_eq!(both(&mesh), [Some((100, 3)), None]);
}

#[test]
fn voter_can_neither_forge_a_secret_nor_drop_its_recipients() {
    let mut mesh = Mesh::newest(200, DOCUMENTS);
    let mut bundle = next_revision(&mesh.ledger, &secret(200, 1));
    bundle.bundle.sources[0].text = Abridged::of(&secret(200, 1)).unwrap().text;
    let refusal = mesh.refused(1, Record::DocumentsApplied { bundle });
    assert!(refusal.to_string().contains("recipients of a secret are left out"), "{refusal}");

    mesh.documents(&secret(200, 1)).unwrap();
    mesh.ledger.documents.revisions.last_mut().unwrap().bundle.bundle.sources[0].text =
        secret(200, 2);
    assert_eq!(opened(slice_of(&mesh, 100).to_ledger(), 100), None);

    let mut old = Mesh::of(3);
    old.upgrade_to(protocol::types::format::Format(6));
    assert!(old.documents(&secret(3, 1)).is_err());
}

#[test]
fn member_gets_its_own_incident_and_no_other() {
    let (mut mesh, mut slicer, mut held) =
        (Mesh::newest(200, &without_evidence()), Slicer::default(), Slice::default());
    slicer.follow(&mesh.ledger);
    held.apply(slicer.slice_for(id(100)).update_for(&held.digests()));
    assert_eq!(held.to_ledger().documents().documents(), mesh.ledger.documents().documents());

    mesh.open(101);
    assert_eq!(slicer.follow(&mesh.ledger), Affected::Hosts([id(101)].into()));
    assert!(slicer.slice_for(id(100)).update_for(&held.digests()).is_empty());

    let own = mesh.open(100);
    let mut pass_on = |mesh: &Mesh| {
        slicer.follow(&mesh.ledger);
        held.apply(
            codec::decode(&codec::encode(&slicer.slice_for(id(100)).update_since(&held))).unwrap(),
        );
        Vec::from_iter(held.to_ledger().incidents().values().cloned())
    };
    assert_eq!(pass_on(&mesh), [mesh.incident(own).clone()]);
    mesh.resolve(own);
    assert_eq!(pass_on(&mesh), []);
}

#[test]
fn cells_after_many_changes_equal_those_of_a_snapshot() {
    let (mut mesh, mut slicer) = (Mesh::newest(200, DOCUMENTS), Slicer::default());
    for turn in 0..300_u64 {
        let (n, watched) = (10 + turn * 37 % 190, id(10 + turn % 7 * 25));
        let mut peer = newest_info(n);
        peer.labels.insert("site".to_owned(), format!("s{}", turn % 4));
        mesh.wait(1);
        mesh.done(
            n,
            if turn % 3 == 0 {
                Record::PeerStopped { peer: peer.id }
            } else {
                Record::PeerStarted { peer }
            },
        );
        let (restored, mut fresh): (Ledger, _) =
            (codec::decode(&codec::encode(&mesh.ledger)).unwrap(), Slicer::default());
        slicer.follow(&mesh.ledger);
        fresh.follow(&restored);
        assert_eq!(
            slicer.slice_for(watched).digests(),
            fresh.slice_for(watched).digests(),
            "turn {turn}"
        );
        let topology = mesh.ledger.roster().topology();
        assert_eq!(
            (topology.running, &topology.shut_down),
            (restored.roster().running().count(), &restored.roster().topology().stopped)
        );
    }
}
