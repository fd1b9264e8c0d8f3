//! Which peers store copies of evidence, besides the peer that collected it, and who may read them.

use crate::common::{Mesh, at, id, info, key, name, operator};
use protocol::{
    agent::evidence_replicas::keepers,
    document::signatures::sign_bytes,
    ledger::{
        Ledger,
        incident::{CANDIDATES_MAX, Incident},
    },
    record::{
        Record,
        evidence_request::{AccessDenied, EvidenceRequest},
        log_request::{LogRequest, SignedLogRequest},
    },
    types::{
        id::{IncidentId, PeerId},
        operators::{Operator, Role, Scope},
        refusal::Refusal,
    },
};
use std::collections::BTreeMap;

fn zone(ledger: &Ledger, peer: PeerId) -> String {
    ledger.roster().member(peer).map(|member| member.zone().to_owned()).expect("a member")
}

#[test]
fn evidence_copies_go_to_running_hosts_with_other_zones_first() {
    let mut mesh = Mesh::ready(7);
    let incident = mesh.open(2);
    mesh.done(4, Record::PeerStopped { peer: id(4) });
    let opened = mesh.ledger.incidents()[&incident].clone();
    let named = keepers(&mesh.ledger, &opened, id(2));
    assert_eq!(named.len(), 5, "all but the taker and the one that stopped: {named:?}");
    assert!(!named.contains(&id(2)) && !named.contains(&id(4)), "{named:?}");
    let own = zone(&mesh.ledger, id(2));
    for number in 0..50 {
        let one = Incident { id: IncidentId(number), ..opened.clone() };
        let named = keepers(&mesh.ledger, &one, id(2));
        let beside: Vec<bool> = named.iter().map(|peer| zone(&mesh.ledger, *peer) == own).collect();
        assert!(beside.is_sorted(), "other zones first: {beside:?}");
        assert!(beside.contains(&true) && beside.contains(&false), "both are tried: {beside:?}");
    }
    assert_eq!(named, keepers(&mesh.ledger, &opened, id(2)), "everyone gets the same answer");
    // Peer 1 collects evidence about the silent peer 2, so peer 2 does not store a copy.
    assert!(!keepers(&mesh.ledger, &opened, id(1)).contains(&id(2)));
}

#[test]
fn evidence_copies_are_spread_over_the_hosts_that_may_vote() {
    let mut mesh = Mesh::ready(20);
    let incident = mesh.open(2);
    let mut opened = mesh.ledger.incidents()[&incident].clone();
    let mut kept: BTreeMap<PeerId, u32> = BTreeMap::new();
    for number in 0..600 {
        opened.id = IncidentId(number);
        let named = keepers(&mesh.ledger, &opened, id(2));
        assert!(named.iter().all(|peer| mesh.ledger.may_vote(*peer)), "{named:?}");
        *kept.entry(named[0]).or_default() += 1;
    }
    // Six voters are in other zones.
    assert!(kept.len() == 6 && kept.values().all(|count| *count < 150), "{kept:?}");
}

#[test]
fn evidence_with_too_many_copies_is_refused() {
    let mut mesh = Mesh::of(3);
    mesh.documents(crate::common::DOCUMENTS).expect("valid documents");
    let incident = mesh.open(2);
    let mut evidence = crate::common::evidence_by(2);
    evidence.keepers = vec![id(1); CANDIDATES_MAX + 1];
    let refusal = mesh.refused(2, Record::EvidenceTaken { incident, evidence: evidence.clone() });
    assert!(matches!(refusal, Refusal::NotAllowed { .. }), "{refusal}");
    evidence.keepers.pop();
    mesh.done(2, Record::EvidenceTaken { incident, evidence });
    let kept = mesh.ledger.incidents()[&incident].evidence.clone().expect("it was taken");
    assert_eq!(kept.keepers.len(), CANDIDATES_MAX);
}

#[test]
fn viewer_reads_evidence_and_logs_only_within_its_scope() {
    let mut chain = Mesh::of(1).ledger.mesh().expect("it is founded").trust.clone();
    let (inside, outside) = (Scope(info(1).labels), Scope(info(2).labels));
    let viewer = Operator {
        key: key(7).verifying_key().to_bytes(),
        role: Role::Viewer,
        scope: inside.clone(),
    };
    let mut next = chain.next();
    next.trust.operators.insert(name("vera"), viewer);
    chain.accept(next.sign(&operator())).expect("an admin has signed it");
    let (mesh, incident, reader) = (chain.mesh_id(), IncidentId(1), id(1));
    let request = EvidenceRequest { mesh, incident, reader, expires: at(9) }.sign(&key(7));
    assert_eq!(request.verify(&chain, reader, &inside, at(9)), Ok(()));
    assert_eq!(request.verify(&chain, reader, &outside, at(9)), Err(AccessDenied::OutOfScope));

    let request =
        LogRequest { mesh, host: id(2), service: "shop".to_owned(), reader, expires: at(9) };
    let signed = |key| SignedLogRequest {
        signature: sign_bytes(&key, &request.signed_bytes()),
        request: request.clone(),
    };
    let (by_viewer, mut forged) = (signed(key(7)), signed(key(7)));
    "sshd".clone_into(&mut forged.request.service);
    assert_eq!(by_viewer.verify(&chain, (id(2), &inside), reader, at(9)), Ok(()));
    for (request, host, reader, now) in [
        (&by_viewer, (id(2), &outside), reader, 9),
        (&by_viewer, (id(3), &inside), reader, 9),
        (&by_viewer, (id(2), &inside), id(3), 9),
        (&by_viewer, (id(2), &inside), reader, 10),
        (&signed(key(8)), (id(2), &inside), reader, 9),
        (&forged, (id(2), &inside), reader, 9),
    ] {
        assert!(request.verify(&chain, host, reader, at(now)).is_err(), "{host:?} {reader} {now}");
    }
}
