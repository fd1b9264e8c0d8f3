//! The ledger accepts documents with old variables, and `doctor` can find them.

use crate::common::Mesh;
use protocol::old_variables::OldVariableUse;

fn check(name: &str, command: &str) -> String {
    format!("[[check]]\nname = '{name}'\ncommand = '{command}'\n")
}

fn listed(mesh: &Mesh) -> Vec<String> {
    let uses = OldVariableUse::in_ledger(&mesh.ledger);
    uses.iter().map(|one| format!("{} {}", one.key, one.variable.old)).collect()
}

#[test]
fn stored_document_is_listed_until_it_no_longer_names_an_old_variable() {
    let documents = [
        &check("old", "ping $HEARTEN_PEER_ADDRESS"),
        &check("similar", "echo $HEARTEN_PEERS"),
        &check("own", "HEARTEN_PEER=a; echo $HEARTEN_PEER"),
        "[[notifier]]\nname = 'log'\nkind = 'command'\nrun = ['logger', '$HEARTEN_NEWS']\n",
    ];
    let mut mesh = Mesh::newest(1, &documents.concat());
    assert_eq!(listed(&mesh), ["check/old HEARTEN_PEER_ADDRESS", "notifier/log HEARTEN_NEWS"]);

    mesh.documents(&check("old", "ping $HEARTEN_HOST_ADDRESS")).expect("valid documents");
    assert_eq!(listed(&mesh), ["notifier/log HEARTEN_NEWS"]);

    // A rollback brings the old text back.
    mesh.documents(&documents.concat()).expect("valid documents");
    assert_eq!(listed(&mesh).len(), 2);
}
