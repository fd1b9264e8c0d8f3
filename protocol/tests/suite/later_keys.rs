//! A key that the stored form of its document doesn't show is still a change, on every path.

use crate::{
    common::{Mesh, driver::Driver, id, name, next_revision, operator},
    ledger_formats::started,
};
use protocol::{
    agent::Input,
    codec,
    document::{bundle::Canary, validate::read_bundle},
    ledger::{
        Ledger,
        documents::DocumentStore,
        rollback_proof::RollbackProof,
        slice::{Slice, Slicer},
    },
    record::Record,
    types::format::Format,
};

const PLAIN: &str = "[[check]]\nname = 'web'\nprocess = 'nginx'\n";
const WRITTEN: &str = "[[check]]\nname = 'web'\nprocess = 'nginx'\nfail_after = 2\n";

fn fail_after(documents: &DocumentStore) -> Option<u32> {
    documents.check(&name("web")).expect("it exists").fail_after
}

/// Applies a text, and returns whether that was a change.
fn changes(mesh: &mut Mesh, text: &str) -> bool {
    mesh.documents(text).expect("it is valid");
    assert!(reloaded(&mesh.ledger) == mesh.ledger, "a snapshot gives the same documents");
    !mesh.ledger.documents().revisions().last().expect("it was applied").changes.is_empty()
}

fn reloaded(ledger: &Ledger) -> Ledger {
    codec::decode(&codec::encode(ledger)).expect("it is a snapshot")
}

#[test]
fn written_default_is_a_change_once_the_last_host_has_format_7() {
    let mut mesh = Mesh::of(2);
    mesh.done(1, started(1, Format(7)));
    mesh.done(2, started(2, Format(6)));
    assert!(changes(&mut mesh, PLAIN) && !changes(&mut mesh, WRITTEN));
    assert_eq!(fail_after(mesh.ledger.documents()), None);
    mesh.done(2, started(2, Format(7)));
    assert!(changes(&mut mesh, WRITTEN));
    assert!(!changes(&mut mesh, &format!("{WRITTEN}# a comment\ntimeout = '10s'")));
    assert_eq!(fail_after(mesh.ledger.documents()), Some(2));
    assert!(changes(&mut mesh, PLAIN));
}

#[test]
fn fail_after_that_is_added_or_removed_later_decides_about_a_crash() {
    const RUNBOOK: &str =
        "[[runbook]]\nname = 'mend'\non.check = 'web'\nstep = [{ name = 'start', run = 'true' }]";
    for (first, later, repairs) in [(PLAIN, WRITTEN, 0), (WRITTEN, PLAIN, 1)] {
        let mut driver = Driver::with(3, &format!("{first}{RUNBOOK}"));
        driver
            .write(Record::DocumentsApplied { bundle: next_revision(&driver.ledger, later) })
            .unwrap();
        driver.pass(5_000);
        driver.fails(2);
        driver.tell(2, Input::ServiceEnded { check: name("web"), is_crash: true });
        driver.pass(1_000);
        assert_eq!(driver.executed().len(), repairs, "{later}");
    }
}

#[test]
fn open_incident_keeps_the_keys_that_its_step_had_when_it_was_opened() {
    let text = |settle: &str| {
        "[[check]]\nname = 'web'\ncommand = 'true'\n[[runbook]]\nname = 'mend'\n".to_owned()
            + &format!("on.check = 'web'\nstep = [{{ name = 'a', run = 'true'{settle} }}]")
    };
    let mut mesh = Mesh::of(2);
    mesh.documents(&text(", settle = '2s'")).unwrap();
    let incident = mesh.open(2);
    for later in [None, Some(text(", settle = '9s'"))] {
        later.iter().for_each(|text| assert!(changes(&mut mesh, text)));
        let incident = mesh.incident(incident);
        let step = incident.step(0).unwrap();
        assert_eq!(step.settle, Some(std::time::Duration::from_secs(2)));
    }
}

#[test]
fn rollback_restores_the_key_and_its_proof_covers_it() {
    let mut mesh = Mesh::newest(1, WRITTEN);
    mesh.documents(PLAIN).unwrap();
    let (documents, chain) = (mesh.ledger.documents(), &mesh.ledger.mesh().unwrap().trust);
    let (source, changes) = documents.rollback(1).unwrap();
    let (proof, mut sources) = (RollbackProof::of(documents, 1, &changes), [source]);
    assert!(sources[0].text.ends_with(WRITTEN) && proof.proves(chain, 1, &sources));
    sources[0].text = PLAIN.to_owned();
    assert!(!proof.proves(chain, 1, &sources));
}

#[test]
fn snapshot_and_slice_have_the_specs_of_a_canary_and_of_the_other_hosts() {
    let (mut mesh, mut slicer, mut held) =
        (Mesh::newest(200, WRITTEN), Slicer::default(), Slice::default());
    let mut slice_of = |ledger: &Ledger| {
        slicer.follow(ledger);
        held.apply(slicer.slice_for(id(100)).update_for(&held.digests()));
        held.to_ledger()
    };
    assert_eq!(fail_after(slice_of(&mesh.ledger).documents()), Some(2));
    start_canary(&mut mesh, PLAIN);
    for ledger in [reloaded(&mesh.ledger), slice_of(&mesh.ledger), mesh.ledger] {
        assert_eq!(fail_after(ledger.documents()), None);
        assert_eq!(fail_after(ledger.documents_for(id(100))), Some(2));
    }
}

#[test]
fn files_are_refused_without_a_mesh_for_what_the_mesh_refuses() {
    let text = "[[check]]\nname = 'all'\ncommand = 'true'\neach = { unit = 'a*' }\n\
        [[check]]\nname = 'web'\nprocess = 'nginx'\ndepends_on = ['all']\n";
    let offline = |text: &str| read_bundle(&crate::common::bundle(1, text), &Default::default());
    let mut mesh = Mesh::of(1);
    mesh.done(1, started(1, Format(7)));
    assert!(mesh.documents(text).is_err() && offline(text).is_err());
    let plain = text.replace("depends_on = ['all']", "");
    assert!(mesh.documents(&plain).is_ok() && offline(&plain).is_ok());
}

fn start_canary(mesh: &mut Mesh, text: &str) {
    let mut next = next_revision(&mesh.ledger, text).bundle;
    next.canary = Some(Canary { hosts: [name("web-2")].into(), stable: 1 });
    let mut valid = mesh.ledger.documents().signed_list().valid;
    valid.change(2, &mesh.ledger.draft(&next).expect("it is valid").changes, next.files_hash());
    next.valid = valid.hash();
    mesh.done(1, Record::DocumentsApplied { bundle: next.sign(&operator()) });
}

#[test]
fn hosts_keep_their_names_as_labels_while_the_stable_documents_need_them() {
    let check = "[[check]]\nname = 'a'\ncommand = 'true'\n";
    let named = "[[check.override]]\nwhere = { host = 'web-1' }\nset = { every = '1m' }\n";
    let mut mesh = Mesh::newest(3, &format!("{check}{named}"));
    start_canary(&mut mesh, check);
    assert_eq!(reloaded(&mesh.ledger).roster().member(id(1)).unwrap().labels["host"], "web-1");
}
