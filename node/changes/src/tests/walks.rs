//! Which files of an application are recorded depends on their form and their writer, and not on their names.

use super::*;
use protocol_changes::{Role, Root, Scope};

fn root(folder: &Folder) -> Root {
    Root { path: folder.path("shop"), scope: Scope::Application, role: Role::Program }
}

/// `data` has the busy folders, and the files that a service writes.
fn walk(folder: &Folder, data: &[&str]) -> scan::Walk {
    let data = data.iter().map(|it| folder.path(it)).collect();
    scan::Walk::around([data, [].into()], scan::Forms::new(), &[root(folder)].into(), &[])
}

#[test]
fn text_of_any_name_is_recorded_unless_a_service_writes_it() {
    for (inner, name) in [("data", "prices.tpl"), ("uploads", "Rulesfile"), ("src", "main.yml")] {
        let folder = Folder::new(&format!(
            "mkdir -p shop/{inner}; cd shop/{inner}; seq 30000 | tee {name} own-{name} a.log >/dev/null
            head -c 99999 /dev/zero >binary-{name}"
        ));
        let walk = walk(&folder, &[&format!("shop/{inner}/own-{name}")]);
        let files =
            walk.paths.iter().filter(|(path, it)| it.has_content && PathBuf::from(path).is_file());
        let expected = folder.path(&format!("shop/{inner}/{name}"));
        assert_eq!(Vec::from_iter(files.map(|(path, _)| path)), [&expected]);
    }
}

#[test]
fn walk_lists_the_busy_and_the_huge_folders_that_it_leaves_out() {
    let folder = Folder::new(
        "mkdir -p shop/uploads shop/inbox shop/views; cd shop/views; seq 700 | xargs touch",
    );
    let expected = ["shop/inbox", "shop/views"].map(|name| folder.path(name));
    assert_eq!(walk(&folder, &["shop/inbox"]).left_out, expected.into());
}

#[test]
fn folders_in_which_a_service_writes_leave_room_for_deeper_code() {
    let folder = Folder::new(
        "mkdir -p shop/src/a/b/c; echo 1 >shop/src/a/b/c/code
        for day in $(seq 20); do mkdir -p shop/orders/$day; (cd shop/orders/$day; seq 40 | xargs touch); done",
    );
    let written = Vec::from_iter((1..=20).map(|day| format!("shop/orders/{day}/1")));
    let walk = walk(&folder, &Vec::from_iter(written.iter().map(String::as_str)));
    assert!(walk.paths.contains_key(&folder.path("shop/src/a/b/c/code")));
}

#[test]
fn text_stays_in_the_record_when_it_is_damaged() {
    let folder = Folder::new("mkdir shop; seq 30000 >shop/main");
    let forms = walk(&folder, &[]).forms;
    folder.shell("head -c 99999 /dev/zero >shop/main");
    let walk = scan::Walk::around(Default::default(), forms, &[root(&folder)].into(), &[]);
    assert!(walk.paths[&folder.path("shop/main")].has_content);
}
