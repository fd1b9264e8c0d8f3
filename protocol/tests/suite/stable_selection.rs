//! Neither an upgrade nor the loss of a host changes what a stored `where.host` selects.

use crate::common::{Mesh, id, name};
use protocol::{
    document::bundle::{Bundle, Source},
    record::Record,
    types::format::Format,
};

const GUEST: &str = "[[host]]\nname = 'web-3'\nlabels = { host = 'web-2' }\n";
const CONDITIONS: [&str; 5] = [
    "'web-2'",
    "{ not = 'web-2' }",
    "{ matches = '^web' }",
    "['web-1', 'web-2']",
    "{ not = 'web-1' }",
];

fn check(name: &str, condition: &str) -> String {
    format!("[[check]]\nname = '{name}'\ntcp = 'a:1'\nwhere = {{ host = {condition} }}\n")
}

fn selected(mesh: &Mesh, check: &str) -> Vec<u64> {
    let check =
        mesh.ledger.documents().checks().find(|it| it.name == name(check)).expect("applied");
    let hosts = mesh.ledger.roster().members().filter(|(_, it)| check.selector.fits(&it.labels));
    hosts.map(|(peer, _)| peer.bits()).collect()
}

#[test]
fn stored_conditions_keep_their_hosts_and_new_ones_find_names() {
    for format in [4, 7, 8, 9].map(Format) {
        for (condition, guest) in CONDITIONS.into_iter().flat_map(|it| [(it, ""), (it, GUEST)]) {
            let mut mesh = Mesh::of(4);
            mesh.upgrade_to(format);
            mesh.documents(&(check("old", condition) + guest)).expect("valid");
            let (mut before, case) =
                (selected(&mesh, "old"), format!("{format:?} {condition} {guest}"));

            mesh.upgrade();
            assert_eq!(selected(&mesh, "old"), before, "after the upgrade: {case}");

            mesh.documents(&check("new", "'web-4'")).expect("valid");
            assert_eq!(selected(&mesh, "new"), [4], "{case}");
            assert_eq!(selected(&mesh, "old"), before, "beside a name: {case}");

            mesh.done(3, Record::PeerLeft { peer: id(3) });
            before.retain(|it| *it != 3);
            assert_eq!(selected(&mesh, "old"), before, "without the guest: {case}");
        }
    }
}

/// What the preview tells the author of this document to write instead.
fn hint(mesh: &Mesh, text: &str) -> Option<String> {
    let source = Source { file: "new.toml".to_owned(), text: text.to_owned() };
    let problems = mesh.ledger.inherited_meanings(&Bundle::new([0; 32], 1, vec![source]));
    Some(problems.first()?.hint.clone().expect("a hint").replace("write host = ", ""))
}

#[test]
fn new_document_selects_as_in_a_new_mesh_or_is_refused() {
    let mut refused = 0;
    for format in [4, 7, 8, 9].map(Format) {
        for (condition, guest) in CONDITIONS.into_iter().flat_map(|it| [(it, ""), (it, GUEST)]) {
            for has_left in [false, true] {
                let [mut old, mut new] = [Mesh::of(4), Mesh::of(4)];
                old.upgrade_to(format);
                old.documents(&(check("old", condition) + guest)).expect("valid");
                new.upgrade();
                new.documents(&(check("old", "'other'") + guest)).expect("valid");
                old.upgrade();
                for mesh in [&mut old, &mut new].into_iter().filter(|_| has_left) {
                    mesh.done(3, Record::PeerLeft { peer: id(3) });
                }
                let case = format!("{format:?} {condition} {guest} {has_left}");
                assert_eq!(hint(&old, &check("old", condition)), None, "it is stored: {case}");
                assert_eq!(hint(&new, &check("new", condition)), None, "{case}");

                let other = hint(&old, &check("new", condition));
                refused += usize::from(other.is_some());
                assert!(other.is_none() || format < Format(8) || has_left, "{case}");
                let text = check("new", other.as_deref().unwrap_or(condition));
                assert_eq!(hint(&old, &text), None, "{case}");
                old.documents(&text).expect("valid");
                new.documents(&check("new", condition)).expect("valid");
                assert_eq!(selected(&old, "new"), selected(&new, "new"), "{case}");
            }
        }
    }
    assert!(refused > 0);
}

#[test]
fn rollback_may_bring_back_an_old_condition() {
    let mut mesh = Mesh::of(4);
    mesh.upgrade_to(Format(7));
    mesh.documents(&(check("one", "'web-2'") + &check("two", "'web-2'"))).expect("valid");
    mesh.upgrade();
    mesh.documents(&check("two", "'web-4'")).expect("valid");
    assert_eq!(hint(&mesh, &check("two", "'web-2'")), None);
    assert_eq!(hint(&mesh, &check("three", "'web-2'")).as_deref(), Some("[\"web-2\", \"\"]"));
}
