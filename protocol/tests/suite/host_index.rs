//! A member of a large mesh holds only the `[[host]]` documents that it needs, and can verify them.

use crate::{
    common::{DOCUMENTS, Mesh, WEB, id, name, newest_info, next_revision, operator, silent, trust},
    slices::slice_of,
};
use protocol::{
    agent::{Agent, AgentConfig},
    codec,
    document::{
        Document,
        bundle::Bundle,
        host_index::{self, Index},
    },
    ledger::Ledger,
    record::{ProbeResult, Record},
};

fn hosts(numbers: std::ops::RangeInclusive<u64>, bmc: &str) -> String {
    numbers
        .map(|n| format!("[[host]]\nname = 'web-{n}'\n[host.labels]\nbmc = '{bmc}-{n}'\n"))
        .collect()
}

fn newest(ledger: &Ledger) -> &Bundle {
    &ledger.documents().revisions().last().expect("a revision").bundle.bundle
}

/// The label `bmc` in each document that a slice proves to the newest revision of another one.
fn proven(slice: &Ledger, by: &Ledger) -> Vec<String> {
    let proofs = slice.outline().expect("a slice").host_proofs();
    let documents = proofs.filter_map(|(proof, origin)| proof.verify(newest(by), &origin.bundle));
    let label = |document: Document| {
        let Document::Host(host) = document else { panic!("{document:?}") };
        host.labels["bmc"].clone()
    };
    documents.map(|parsed| label(parsed.document)).collect()
}

fn own(mesh: &Mesh) -> Vec<String> {
    let slice = slice_of(mesh, 100).to_ledger();
    proven(&slice, &slice)
}

#[test]
fn slice_does_not_grow_with_the_host_documents() {
    let [small, large] = [200, 4_000].map(|count| {
        let mut mesh = Mesh::newest(200, WEB);
        mesh.documents(&(hosts(1..=count, "a") + DOCUMENTS)).unwrap();
        let slice = slice_of(&mesh, 100);
        assert_eq!(own(&mesh), ["a-100"]);
        let (policy, started) = Default::default();
        let (trust, ledger) = (trust(), slice.to_ledger());
        let agent =
            Agent::new(AgentConfig { card: newest_info(100), trust, policy, ledger, started });
        assert_eq!(
            (agent.context().newest_revision(), &*agent.context().labels()["bmc"]),
            (2, "a-100")
        );
        codec::size(&slice)
    });
    assert!(large < small + 1_000, "{small} and {large} bytes");
}

#[test]
fn neighbor_gets_the_document_of_its_target_from_any_revision() {
    // The first revision has too few hosts for an index.
    let mut mesh = Mesh::newest(200, &(hosts(101..=110, "a") + DOCUMENTS));
    mesh.documents(&(hosts(1..=100, "b") + &hosts(111..=200, "b"))).unwrap();
    mesh.documents("limits.at_once = 3").unwrap();
    assert_eq!(own(&mesh), ["b-100"]);
    // A member that has restarted reads its saved slice, and then gets only the changes.
    let mut saved = slice_of(&mesh, 100);
    assert!(saved.to_ledger().documents().host(&name("web-101")).is_none());
    let witnesses = [1, 2, 3].map(|n| (n, ProbeResult::NoAnswer));
    let incident = mesh.opened(101, silent(mesh.now, &witnesses));
    mesh.assign(incident, 100);
    assert_eq!(own(&mesh), ["b-1", "b-100", "a-101"], "web-1 collects the evidence");
    saved.apply(slice_of(&mesh, 100).update_since(&saved));
    let slice = saved.to_ledger();
    assert_eq!(slice.facts(id(101), false).unwrap().labels["bmc"], "a-101");
    assert!(slice.documents().host(&name("web-102")).is_none());
}

#[test]
fn member_of_a_large_mesh_knows_what_it_ignores() {
    let own = "[[host]]\nname = 'web-100'\nignore = ['cron.service']\n";
    let mesh = Mesh::newest(200, &(hosts(1..=99, "a") + own + &hosts(101..=200, "a")));
    let agent = Agent::new(AgentConfig {
        card: newest_info(100),
        trust: trust(),
        policy: Default::default(),
        ledger: slice_of(&mesh, 100).to_ledger(),
        started: Default::default(),
    });
    let labels = agent.context().labels();
    let ignored = agent.context().ignored(&name("web-100"), &labels);
    assert_eq!(Vec::from_iter(ignored.names()), ["cron.service"]);
}

#[test]
fn voter_can_neither_forge_a_host_nor_bring_back_an_old_one() {
    let mut mesh = Mesh::newest(200, &hosts(1..=200, "old"));
    let old = slice_of(&mesh, 100);
    let mut bytes = codec::encode(&old);
    while let Some(place) = bytes.windows(7).position(|window| window == b"old-100") {
        bytes[place..place + 3].copy_from_slice(b"bad");
    }
    let forged = codec::decode::<protocol::ledger::slice::Slice>(&bytes).unwrap().to_ledger();
    assert_eq!(forged.documents().host(&name("web-100")).unwrap().labels["bmc"], "bad-100");
    assert!(proven(&forged, &forged).is_empty());

    mesh.documents(&hosts(100..=100, "new")).unwrap();
    assert_eq!(own(&mesh), ["new-100"]);
    assert!(proven(&old.to_ledger(), &slice_of(&mesh, 100).to_ledger()).is_empty());
}

#[test]
fn signature_covers_each_host_and_the_log_needs_all_of_them() {
    let mut mesh = Mesh::newest(3, WEB);
    let signed = next_revision(&mesh.ledger, &hosts(1..=200, "a"));
    let mut longer = signed.clone();
    longer.bundle.sources[0].text += &hosts(201..=201, "a");
    assert!(signed.is_authorised(&trust()) && !longer.is_authorised(&trust()));

    let mut bundle = signed.clone();
    bundle.bundle.sources = host_index::abridge(&signed.bundle.sources).into_owned();
    assert!(bundle.is_authorised(&trust()));
    mesh.refused(1, Record::DocumentsApplied { bundle });

    // An author can't sign another list for the members than for the log.
    let mut wrong = signed.bundle.clone();
    wrong.sources[1] = next_revision(&mesh.ledger, &hosts(2..=200, "a")).bundle.sources.remove(1);
    let mut valid = mesh.ledger.documents().valid_at(1);
    valid.change(2, &mesh.ledger.draft(&wrong).unwrap().changes, wrong.files_hash());
    wrong.valid = valid.hash();
    mesh.refused(1, Record::DocumentsApplied { bundle: wrong.sign(&operator()) });
    mesh.done(1, Record::DocumentsApplied { bundle: signed });
}

#[test]
fn revisions_of_older_formats_and_commands_have_no_index_and_reach_all_members() {
    assert_eq!(next_revision(&Mesh::of(3).ledger, &hosts(1..=200, "a")).bundle.sources.len(), 1);
    let mut mesh = Mesh::newest(200, &hosts(1..=200, "a"));
    let mut bundle = next_revision(&mesh.ledger, WEB).bundle;
    assert_eq!(bundle.sources.pop().unwrap().file, host_index::FILE);
    let mut valid = mesh.ledger.documents().valid_at(1);
    valid.change(2, &mesh.ledger.draft(&bundle).unwrap().changes, bundle.files_hash());
    bundle.valid = valid.hash();
    mesh.done(1, Record::DocumentsApplied { bundle: bundle.sign(&operator()) });
    assert_eq!(
        slice_of(&mesh, 100).to_ledger().documents().documents(),
        mesh.ledger.documents().documents()
    );
}

#[test]
fn only_a_host_without_a_document_has_a_gap() {
    // By name, web-100 comes first, web-150 in the middle, and web-99 last.
    let mut mesh = Mesh::newest(200, &(hosts(101..=149, "a") + &hosts(151..=300, "a")));
    mesh.documents(WEB).unwrap();
    let index = Index::in_bundle(newest(&mesh.ledger)).unwrap();
    let gap = |n| slice_of(&mesh, n).to_ledger().outline().unwrap().host_gap().cloned();
    for n in [100, 150, 99] {
        let has = |host: u64| gap(n).unwrap().has(&name(&format!("web-{host}")), &index);
        assert_eq!([n, 101, 149, 151, 300].map(has), [true, false, false, false, false]);
    }
    assert_eq!(gap(149), None);
}

#[test]
fn older_format_refuses_an_index() {
    let signed = next_revision(&Mesh::newest(3, WEB).ledger, &hosts(1..=200, "a"));
    let problems = Mesh::of(3).ledger.draft(&signed.bundle).unwrap_err();
    assert!(problems.to_string().contains("host_index"), "{problems}");
}
