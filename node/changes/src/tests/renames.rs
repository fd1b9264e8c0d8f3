//! Names that go back without a copy.

use super::*;
use crate::renames;
use std::time::Duration;

const TREE: &str = "find . -printf '%p %i %l\n' | sort";
const DATA: &str = "mkdir orders; echo 1 >orders/a; echo 2 >other";

/// The files of a test are young, so the rename counts as a later one.
fn undo_after(folder: &mut Folder, script: &str) -> Option<Undo> {
    let Undo { path, good, replaced } = folder.undo_of("orders", script);
    let good = renames::find(&path, &good?, wall_clock().plus(Duration::from_secs(5)));
    good.is_some().then_some(Undo { path, good, replaced })
}

#[test]
fn folder_gets_its_name_back_with_its_latest_data_and_can_be_put_back() {
    for script in ["mv orders old", "mv orders old; ln -s new orders"] {
        let mut folder = Folder::new(DATA);
        let undo = undo_after(&mut folder, script).unwrap();
        folder.shell("echo 3 >>old/a");
        let (bad, all) = (folder.shell(TREE), [undo.clone()]);
        contract::plan_all(&folder.store, &all).unwrap();
        folder.store.keep_versions("a", &all).unwrap();
        assert_eq!(restore::all(&folder.store, &all), (1, None), "{script}");
        assert_eq!(folder.shell("cat orders/a"), "1\n3\n");
        assert_eq!(restore::all(&folder.store, &[undo.reversed()]), (1, None), "{script}");
        assert_eq!(folder.shell(TREE), bad);
    }
}

#[test]
fn key_gets_its_name_back() {
    let mut folder = Folder::new("echo '-----BEGIN PRIVATE KEY-----' >orders");
    let (good, all) = (folder.shell(TREE), [undo_after(&mut folder, "mv orders old").unwrap()]);
    folder.store.keep_versions("a", &all).unwrap();
    assert_eq!(restore::all(&folder.store, &all), (1, None));
    assert_eq!(folder.shell(TREE), good);
}

#[test]
fn rename_replaces_nothing_and_moves_no_other_file() {
    for later in ["mkdir orders", "mv old older; mv other old"] {
        let mut folder = Folder::new(DATA);
        let undo = undo_after(&mut folder, "mv orders old").unwrap();
        let before = folder.shell(&format!("{later}; {TREE}"));
        assert!(contract::plan(&folder.store, &undo).is_err());
        assert_eq!(restore::all(&folder.store, &[undo]).0, 0, "{later}");
        assert_eq!(folder.shell(TREE), before);
    }
    assert_eq!(undo_after(&mut Folder::new(DATA), "cp -a orders old; rm -r orders"), None);
}

#[test]
#[ignore = "needs root"]
fn other_volume_with_the_same_inode_is_not_the_removed_folder() {
    let mut folder =
        Folder::new("for it in orders other; do mkdir $it; mount -t tmpfs none $it; done");
    let inodes = folder.shell("stat -c %i orders other | uniq | wc -l");
    let undo = undo_after(&mut folder, "umount orders; rmdir orders");
    folder.shell("umount other");
    assert_eq!((inodes.as_str(), undo), ("1\n", None));
}
