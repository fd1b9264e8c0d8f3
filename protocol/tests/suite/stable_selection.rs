//! Neither an upgrade nor the loss of a host changes what a stored `where.host` selects.

use crate::common::{Mesh, id, name};
use protocol::{ledger::internal::is_older_than, record::Record, types::format::Format};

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
            assert_eq!(is_older_than(&mesh.ledger, Format(8)), format < Format(8));

            mesh.documents(&check("new", "'web-4'")).expect("valid");
            assert_eq!(selected(&mesh, "new"), [4], "{case}");
            assert_eq!(selected(&mesh, "old"), before, "beside a name: {case}");

            mesh.done(3, Record::PeerLeft { peer: id(3) });
            before.retain(|it| *it != 3);
            assert_eq!(selected(&mesh, "old"), before, "without the guest: {case}");
        }
    }
}
