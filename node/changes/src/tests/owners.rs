//! Owners and modes that only root can put back.

use super::*;

const TREE: &str = "find own -printf '%p %U:%G %m\\n' | sort";

/// Files that end with `~` are not recorded, like uploads.
const OWN: &str = "mkdir -p own/inbox own/photos~/old; cd own; echo a >main; echo b >inbox/b; echo c >photos~/old/c; ln -s main link
    chmod 600 main; chown -hR 4242:4242 .; chown -R 33:33 inbox; echo d >cron";

#[test]
#[ignore = "needs root"]
fn each_owner_and_mode_in_the_folder_of_a_user_returns_and_can_be_put_back() {
    for edit in [
        "chmod 0 own/main",
        "chown 0:0 own/main",
        "chown 65534 own/inbox; chmod go= own/inbox",
        "chown -R 0:0 own",
        "chown -R 65534:65534 own; chmod go= own",
    ] {
        let mut folder = Folder::new(OWN);
        let (good, to) = (folder.shell(TREE), folder.moment());
        folder.work(edit);
        let (bad, all) = (folder.shell(TREE), folder.undo_to(to));
        assert_eq!(restore::all(&folder.store, &all).1, None, "{edit}");
        assert_eq!(folder.shell(TREE), good, "{edit}");
        let back = Vec::from_iter(all.iter().rev().map(Undo::reversed));
        assert_eq!(restore::all(&folder.store, &back).1, None, "{edit}");
        assert_eq!(folder.shell(TREE), bad, "{edit}");
    }
}

#[test]
#[ignore = "needs root"]
fn user_gets_no_file_that_was_not_given_away() {
    let mut folder = Folder::new(&format!(
        "mkdir ../root; echo hunter >../root/a; echo hunter >../root/b; {OWN}"
    ));
    let to = folder.moment();
    folder
        .work("ln ../root/a own/photos~/a; ln -s ../../../root own/photos~/way; chown -R 0:0 own");
    let all = folder.undo_to(to);
    folder.shell("echo hunter >own/photos~/later; chmod 600 own/photos~/later");
    assert_eq!(restore::all(&folder.store, &all).1, None);
    assert_eq!(
        folder.shell("stat -c %u own/photos~/old/c own/photos~/later ../root ../root/*"),
        "4242\n0\n0\n0\n0\n"
    );
}

#[test]
#[ignore = "needs root"]
fn mode_only_returns_to_the_same_file_with_the_same_content() {
    for swap in [
        "echo hunter >own/main",
        "echo a >../a; chmod 600 ../a; mv ../a own/main",
        "mv own ../old; ln -s ../old own",
    ] {
        let mut folder = Folder::new(OWN);
        let undo = folder.undo_of("own/main", "chown 0:0 own/main");
        assert!(contract::plan(&folder.store, &undo).is_ok());
        folder.shell(swap);
        assert_eq!(restore::all(&folder.store, &[undo]).0, 0, "{swap}");
        assert_eq!(folder.shell("stat -c %u own/main"), "0\n");
    }
}

#[test]
#[ignore = "needs root"]
fn unrecorded_file_of_another_user_is_never_given_to_the_owner_of_its_folder() {
    const OTHERS: &str = "cd photos~; echo e >old/notes; mkdir -m 700 dumps; echo f >dumps/monday; echo g >key; chmod 600 key; chown 4242:4242 key";
    for restarts in [false, true] {
        let mut folder = Folder::new(&format!("{OWN}; {OTHERS}"));
        let (good, to) = (folder.shell(TREE), folder.moment());
        folder.shell("echo hunter >own/photos~/old/late; chown -R 0:0 own");
        if restarts {
            folder.recorder = Recorder::open(&folder.store, folder.path("").trim_end_matches('/'));
        }
        folder.work(":");
        assert_eq!(restore::all(&folder.store, &folder.undo_to(to)).1, None);
        let found = folder.shell(TREE).replace("own/photos~/old/late 0:0 644\n", "");
        assert_eq!(found, good);
    }
}

#[test]
#[ignore = "needs root"]
fn each_of_many_uploads_gets_its_own_owner_back_and_the_question_names_that_user() {
    const SCANS: &str = "cd photos~; seq 700 | xargs touch; chown 4243:4243 [0-9]*";
    for of_folder in [":", "chown 0:0 .."] {
        let mut folder = Folder::new(&format!("{OWN}; {SCANS}; {of_folder}"));
        let (good, to) = (folder.shell(TREE), folder.moment());
        folder.work("chown -R 65534:65534 own");
        let (bad, all) = (folder.shell(TREE), folder.undo_to(to));
        let entries = Lookup(&folder.store, &Services::new()).entries_given_back(&all[0]);
        assert!(entries.iter().any(|it| it.good.as_ref().unwrap().uid == 4243), "{entries:?}");
        assert_eq!(restore::all(&folder.store, &all).1, None);
        assert_eq!(folder.shell(TREE), good);
        folder.work(":");
        let back = Vec::from_iter(all.iter().rev().map(Undo::reversed));
        assert_eq!(restore::all(&folder.store, &back).1, None);
        assert_eq!(folder.shell(TREE), bad);
    }
}

#[test]
#[ignore = "needs root"]
fn undo_is_declined_if_an_older_file_has_no_known_owner() {
    let mut folder = Folder::new(&format!("touch ../scan; chown 4243 ../scan; sleep 0.1; {OWN}"));
    let to = folder.moment();
    folder.work("mv ../scan own/photos~; chown -R 0:0 own");
    assert_eq!(folder.undo_to(to), []);
    folder.shell("rm own/photos~/scan");
    assert_ne!(folder.undo_to(to), []);
    folder.store.remove(crate::store::OWNERS).unwrap();
    assert_eq!(folder.undo_to(to), []);
}
