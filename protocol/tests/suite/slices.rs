//! The cells and slices of large meshes.

use crate::common::{DOCUMENTS, Mesh, id, newest_info, without_evidence};
use protocol::{
    codec,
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

#[test]
fn slice_does_not_grow_with_the_mesh() {
    let [small, large] = [200, 1_000].map(|size| {
        let mut slicer = Slicer::default();
        slicer.follow(&Mesh::newest(size, DOCUMENTS).ledger);
        assert!(slicer.has_slice(id(100)) && !slicer.has_slice(id(1)));
        codec::size(&slicer.slice_for(id(100)))
    });
    assert!(large < small * 11 / 10, "{small} and {large} bytes");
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
