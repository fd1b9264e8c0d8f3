//! The chain of signed actions in the ledger, and what its signatures prove.

use crate::common::{Mesh, at, founding, key, name, next_revision, operator, ordered, stranger};
use ed25519_dalek::Signer;
use protocol::{
    audit::{checkpoint::Checkpoint, signature_check::SignatureCheck},
    codec,
    document::signatures::OperatorSignature,
    ledger::changes::{Change, ChangeKind},
    record::{Record, operator_command::Action},
    types::hash_chain::{Head, Hex},
};

fn freeze(reason: &str) -> Action {
    Action::Freeze { reason: reason.to_owned() }
}

fn with_anna() -> Mesh {
    let mut mesh = Mesh::ready(3);
    let mut trust = mesh.ledger.next_trust().expect("a mesh");
    trust.browsers.insert(name("anna"), key(77).verifying_key().to_bytes());
    mesh.done(1, Record::TrustChanged { trust: trust.sign(&operator()) });
    mesh
}

fn entries(mesh: &Mesh) -> Vec<Change> {
    mesh.ledger.changes().after(0).map(|link| link.entry.clone()).collect()
}

fn check(entries: &[Change]) -> Result<(), &'static str> {
    let mut check = SignatureCheck::new(founding().trust.document.mesh_id());
    entries.iter().try_for_each(|entry| check.push(entry))
}

#[test]
fn signature_proves_person_and_action_after_the_person_was_removed() {
    let mut mesh = with_anna();
    let order = ordered(901, at(60_000), freeze("storm")).order.sign(&key(77));
    mesh.done(1, Record::Ordered { order });
    let mut trust = mesh.ledger.next_trust().expect("a mesh");
    trust.browsers.clear();
    mesh.done(1, Record::TrustChanged { trust: trust.sign(&operator()) });
    let real = entries(&mesh);
    let hers = real.len() - 2;
    assert_eq!((check(&real), real[hers].operators().as_str()), (Ok(()), "anna"));
    assert!(real[hers + 1].detail.starts_with("removed browser anna"));
    let forgeries: [fn(&mut Change); 7] = [
        |entry| entry.reason.push('!'),
        |entry| entry.kind = ChangeKind::Unfreeze,
        |entry| entry.subject.push_str("INC-1"),
        |entry| entry.signatures[0].name = "ben".to_owned(),
        |entry| entry.signatures[0].signature.0[0] ^= 1,
        |entry| entry.signatures.clear(),
        |entry| {
            entry.signatures[0].key.0 = stranger().verifying_key().to_bytes();
            entry.signatures[0].signature.0 = stranger().sign(&entry.signed.0).to_vec();
        },
    ];
    for forge in forgeries {
        let mut forged = real.clone();
        forge(&mut forged[hers]);
        assert!(check(&forged).is_err(), "{:?}", forged[hers]);
    }
    let mut late = real;
    late.swap(hers, hers + 1);
    assert_eq!(check(&late), Err("the key did not belong to this operator"));
}

#[test]
fn invalid_signature_does_not_put_a_name_into_the_audit_log() {
    let mut mesh = with_anna();
    let mut bundle = next_revision(&mesh.ledger, "[limits]\nat_once = 7");
    let key = key(77).verifying_key().to_bytes();
    bundle.signatures.push(OperatorSignature { key, signature: vec![0; 64] });
    mesh.refused(1, Record::DocumentsApplied { bundle });
    assert!(entries(&mesh).iter().all(|entry| entry.signatures.len() == 1));
}

#[test]
fn ledger_keeps_only_the_end_of_the_chain() {
    let mut mesh = Mesh::of(1);
    let before = mesh.ledger.changes().head().number;
    for reason in [String::new(), "x".repeat(1_000)] {
        for _ in 0..1_010 {
            mesh.order(freeze(&reason)).expect("accepted");
        }
        let changes = mesh.ledger.changes();
        assert!(changes.after(0).count() <= 1_000 && codec::encode(changes).len() < 1 << 20);
    }
    assert_eq!(mesh.ledger.changes().head().number, before + 2_020);
}

#[test]
fn other_or_withheld_action_is_a_contradiction_but_a_delay_is_not() {
    let [mut real, mut forged] = [Mesh::of(1), Mesh::of(1)];
    let contradicts =
        |mesh: &Mesh, head| mesh.ledger.changes().contradicts(head, mesh.ledger.position().index);
    real.order(freeze("real")).expect("accepted");
    let head = real.ledger.changes().head();
    assert!(!contradicts(&forged, head) && !contradicts(&real, forged.ledger.changes().head()));
    forged.done(1, Record::LogKeepalive);
    assert!(contradicts(&forged, head), "withheld");
    forged.order(freeze("other")).expect("accepted");
    assert!(contradicts(&forged, head), "replaced");
}

#[test]
fn checkpoint_is_valid_for_one_voter_mesh_and_chain() {
    let (head, voter) = (Mesh::of(1).ledger.changes().head(), key(5).verifying_key().to_bytes());
    let signature = Hex(key(5).sign(&Checkpoint::signed_bytes(&[1; 32], head)).to_bytes());
    let checkpoint = Checkpoint { head, signature };
    assert!(checkpoint.is_signed_by(&[1; 32], voter) && !checkpoint.is_signed_by(&[2; 32], voter));
    assert!(!checkpoint.is_signed_by(&[1; 32], key(6).verifying_key().to_bytes()));
    let head = Head { hash: Hex([0; 32]), ..head };
    assert!(!Checkpoint { head, signature }.is_signed_by(&[1; 32], voter));
}

#[test]
fn signature_proves_no_repetition_and_no_change_that_was_only_proposed() {
    let mut mesh = Mesh::ready(3);
    mesh.order(freeze("storm")).expect("accepted");
    let mut all = entries(&mesh);
    for entry in &all[1..] {
        let twice = [all.as_slice(), std::slice::from_ref(entry)].concat();
        assert!(check(&twice).is_err(), "{entry:?}");
    }
    let mut proposed = next_revision(&mesh.ledger, "[limits]").bundle;
    proposed.terms.needs_review = true;
    let mut forged = Change { kind: ChangeKind::Apply, ..all[0].clone() };
    (forged.subject, forged.signed.0) = (proposed.revision.to_string(), proposed.signed_bytes());
    forged.signatures[0].signature.0 = operator().sign(&forged.signed.0).to_vec();
    all.push(forged);
    assert_eq!(check(&all), Err("too few operators with the right role have signed it"));
}
