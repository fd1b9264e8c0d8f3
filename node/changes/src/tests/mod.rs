//! The store and the way back, with real files.

mod earlier_records;
mod owners;
mod releases;
mod renames;
mod round_trips;
mod walks;

use crate::{
    contract,
    listing::list,
    lookup::Lookup,
    recorder::Recorder,
    restore, scan,
    store::{HISTORY, Store},
};
use node_system::facts::service_memory::wall_clock;
use protocol::types::time::Timestamp;
use protocol_changes::{History, Host, Record, Services, State, Subject, Undo, UndoRequest};
use std::{collections::BTreeMap, fs, path::PathBuf, process::Command};

struct Folder {
    top: PathBuf,
    store: Store,
    recorder: Recorder,
    _kept: tempfile::TempDir,
}

impl Folder {
    fn new(script: &str) -> Self {
        Self::in_folder(tempfile::tempdir().unwrap(), script)
    }

    fn in_folder(kept: tempfile::TempDir, script: &str) -> Self {
        let top = kept.path().canonicalize().unwrap();
        fs::create_dir(top.join("etc")).unwrap();
        let store = Store::of(&top);
        let recorder = Recorder::open(&store, top.join("etc").to_str().unwrap());
        let mut folder = Self { top, store, recorder, _kept: kept };
        folder.work(&format!("chmod 755 .. .; {script}"));
        folder
    }

    fn shell(&self, script: &str) -> String {
        // The times of inodes come from a coarse clock.
        let tick = "touch ../a ../b; for n in 1 2; do touch ../a; until [ ../b -nt ../a ]; do touch ../b; done; done";
        let mut command = Command::new("sh");
        let ran = command
            .args(["-ec", &format!("umask 022; {tick}; {script}")])
            .current_dir(self.top.join("etc"))
            .output()
            .unwrap();
        assert!(ran.status.success(), "{script}: {ran:?}");
        String::from_utf8(ran.stdout).unwrap()
    }

    fn work(&mut self, script: &str) {
        self.shell(script);
        self.recorder.scan(
            &self.store,
            BTreeMap::new(),
            &[self.top.join("etc/secrets")],
            wall_clock(),
        );
    }

    fn path(&self, name: &str) -> String {
        format!("{}/etc/{name}", self.top.display())
    }

    fn state(&self, name: &str) -> Option<State> {
        self.store.load::<History>(HISTORY).current(&Subject::File(self.path(name))).cloned()
    }

    /// Runs the script, and returns the way back for one file.
    fn undo_of(&mut self, name: &str, script: &str) -> Undo {
        let good = self.state(name);
        self.work(script);
        Undo { path: self.path(name), good, replaced: self.state(name) }
    }

    /// The way back to this time, if the folder has the settings of a service.
    fn undo_to(&self, to: Timestamp) -> Vec<Undo> {
        let mut service = protocol_changes::Service::default();
        service.roots.clone_from(&self.recorder.roots);
        service.protected.insert(format!("{}/etc", self.top.display()));
        service.record_load(wall_clock());
        let (history, services) = (&self.store.load(HISTORY), &[("shop".into(), service)].into());
        let on_host = &|all: &[Undo]| contract::plan_all(&self.store, all);
        let request = UndoRequest {
            targets: vec![format!("{}/etc", self.top.display())],
            to: Some(to),
            with_passwords: true,
        };
        let host = &Lookup(&self.store, services);
        let record =
            Record { history, services, host, relations: host, involved: &[], passed_at: to };
        record.local_undo(&request, on_host).map(|it| it.undo).unwrap_or_default()
    }

    /// The time of the present files. Later changes have a later one.
    fn moment(&mut self) -> Timestamp {
        let now = wall_clock();
        self.work(":");
        now
    }

    fn changes(&self) -> Vec<String> {
        let rows = list(&self.store, Timestamp::from_millis(1)).unwrap().unwrap().changes;
        rows.iter()
            .map(|row| {
                format!("{} {} {}", row.subject.rsplit('/').next().unwrap(), row.kind, row.summary)
            })
            .collect()
    }
}

const FILES: &str = "echo 'port 1' >main; echo 'port 1' >other; ln -s other link";
const SHOW: &str = "for f in *; do stat -c '%N %a %F' $f; cat $f; done";

#[test]
fn each_kind_of_edit_is_listed_undone_and_put_back() {
    for (name, edit, listed) in [
        ("main", "sed -i s/1/2/ main", "main changed port 1 → 2"),
        ("main", "chmod 600 main", "main changed mode 644 → 600"),
        ("main", "rm main", "main removed "),
        ("main", r"sed -i 's/$/\r/' main", "main changed it now has Windows line ends"),
        ("new", "echo 'debug on' >new", "new created added `debug on`"),
        ("link", "sed -i s/1/2/ link", "link changed port 1 → 2"),
        ("link", "ln -sf main link", "link changed link other → main"),
    ] {
        let mut folder = Folder::new(FILES);
        let good = folder.shell(SHOW);
        let undo = folder.undo_of(name, edit);
        let bad = folder.shell(SHOW);
        assert_eq!(folder.changes(), [listed]);
        assert!(Lookup(&folder.store, &Services::new()).can_undo(&undo), "{edit}");
        for (step, expected) in [(undo.clone(), good), (undo.reversed(), bad)] {
            assert_eq!(restore::all(&folder.store, &[step]), (1, None), "{edit}");
            assert_eq!(folder.shell(SHOW), expected, "{edit}");
        }
    }
}

#[test]
fn reading_touching_and_the_files_of_editors_are_no_change() {
    let mut folder = Folder::new(FILES);
    folder.work(
        "cat main; touch main; cp -p other copy; mv copy other; echo a >.main.swp; echo a >main~",
    );
    assert_eq!(folder.changes(), [""; 0]);
}

#[test]
fn file_that_was_edited_again_is_left_alone_and_both_versions_are_kept() {
    let mut folder = Folder::new(FILES);
    let undo = folder.undo_of("main", "echo 'port 2' >main");
    let kept = folder.store.keep_versions("INC-1", std::slice::from_ref(&undo)).unwrap();
    let version =
        |side: &str| fs::read_to_string(format!("{}/{side}{}", kept.display(), undo.path)).unwrap();
    assert_eq!([version("good"), version("replaced")], ["port 1\n", "port 2\n"]);
    folder.shell("echo 'port 3' >main");
    let (done, error) = restore::all(&folder.store, &[undo]);
    assert!(done == 0 && error.unwrap().ends_with("it has changed again"));
    assert_eq!(folder.shell("cat main; ls -A"), "port 3\nlink\nmain\nother\n");
}

/// The test runs itself under `strace`, which kills it at the first, second and each further use of a system call.
#[test]
#[ignore = "needs strace"]
fn kill_at_any_point_of_an_undo_loses_no_version() {
    const PLACE: &str = "HEARTEN_TEST_UNDO_IN";
    if let Some(top) = std::env::var_os(PLACE).map(PathBuf::from) {
        let all: Vec<Undo> = serde_json::from_slice(&fs::read(top.join("undo")).unwrap()).unwrap();
        let (store, back) = (Store::of(&top), Vec::from_iter(all.iter().rev().map(Undo::reversed)));
        store.keep_versions("INC-1", &all).unwrap();
        assert_eq!(
            [restore::all(&store, &all), restore::all(&store, &back)],
            [(3, None), (3, None)]
        );
        return;
    }
    let versions =
        [("main", "port 1\n", "port 2 and more\n"), ("other", "port 1\n", ""), ("new", "", "on\n")];
    let (mut kills, mut half_way) = (0, 0);
    for calls in [
        "?mkdir,mkdirat",
        "write",
        "pwrite64",
        "ftruncate",
        "fchown",
        "fchmod",
        "fsync",
        "/^rename",
        "/^unlink",
    ] {
        for when in 1.. {
            let mut folder = Folder::new(FILES);
            let all = [
                ("main", "echo 'port 2 and more' >main"),
                ("other", "rm other"),
                ("new", "echo on >new"),
            ]
            .map(|(name, edit)| folder.undo_of(name, edit));
            fs::write(folder.top.join("undo"), serde_json::to_vec(&all).unwrap()).unwrap();
            let ran = Command::new("strace")
                .args(["-fqq", "-o/dev/null", "--inject=syncfs:retval=0"])
                .arg(format!("--inject={calls}:signal=KILL:when={when}"))
                .arg(std::env::current_exe().unwrap())
                .args(["--ignored", "kill_at_any_point_of_an_undo"])
                .env(PLACE, &folder.top)
                .output()
                .expect("install Debian's package strace");
            restore::finish(&folder.store).unwrap();
            let read = |path: String| fs::read_to_string(path).unwrap_or_default();
            let is_untouched =
                versions.iter().all(|(name, _, bad)| read(folder.path(name)) == *bad);
            for (name, good, bad) in versions {
                let kept = |side: &str| {
                    read(format!(
                        "{}/changes/undone/INC-1/{side}{}",
                        folder.top.display(),
                        folder.path(name)
                    ))
                };
                assert!([good, bad].contains(&&*read(folder.path(name))), "{calls} {when}: {name}");
                assert!(
                    is_untouched || [kept("good"), kept("replaced")] == [good, bad],
                    "{calls} {when}"
                );
            }
            if ran.status.success() {
                break;
            }
            assert_eq!(ran.status.code(), None, "{ran:?}");
            (kills, half_way) = (kills + 1, half_way + usize::from(!is_untouched));
        }
    }
    assert!(kills > 30 && half_way > 10, "{kills} {half_way}");
}

#[test]
fn edit_in_place_is_undone_in_place_and_a_later_edit_is_not_taken_for_half_of_it() {
    let mut folder = Folder::new(FILES);
    let inode = folder.shell("stat -c %i main");
    let undo = folder.undo_of("main", "echo 'port 2' >main");
    assert_eq!(restore::all(&folder.store, std::slice::from_ref(&undo)), (1, None));
    assert_eq!(folder.shell("stat -c %i main; cat main"), format!("{inode}port 1\n"));
    folder.store.save(crate::store::WRITING, &Some(undo)).unwrap();
    folder.shell("echo 'port 3' >main");
    restore::finish(&folder.store).unwrap();
    assert_eq!(folder.shell("cat main"), "port 3\n");
}

#[test]
#[ignore = "needs root, acl and attr"]
fn file_gets_its_own_attributes_back_and_inherits_none() {
    const ALL: &str = "getfattr -d -m - -e hex main; stat -c '%a %u %g' main; cat main";
    for edit in [
        "echo b >../main; setfattr -n user.b -v b ../main; mv ../main main",
        "rm main",
        "setfacl -b main",
    ] {
        let mut folder = Folder::new(
            "echo a >main; setfacl -m u:33:r main; setfattr -n user.a -v a main; setfacl -d -m u:65534:r .",
        );
        let good = folder.shell(ALL);
        let undo = folder.undo_of("main", edit);
        assert!(contract::plan(&folder.store, &undo).is_ok(), "{edit}");
        assert_eq!(restore::all(&folder.store, &[undo]), (1, None), "{edit}");
        assert_eq!(folder.shell(ALL), good, "{edit}");
    }
}

#[test]
#[ignore = "needs root and acl"]
fn undo_is_declined_if_it_cannot_keep_everything() {
    for (name, edit, is_possible) in [
        ("conf/main", "echo b >conf/main", true),
        ("conf", "chown 33 conf", true),
        ("conf/main", "echo b >conf/main; ln conf/main ../other", false),
        ("conf/main", "echo b >conf/main; setfacl -m u:33:rwx conf", false),
        ("conf/main", "echo b >conf/main; chmod u+s conf/main", false),
        ("conf", "chown -R 33 conf", false),
    ] {
        let mut folder = Folder::new("mkdir conf; echo a >conf/main");
        let undo = folder.undo_of(name, edit);
        assert_eq!(contract::plan(&folder.store, &undo).is_ok(), is_possible, "{edit}");
    }
}

#[test]
fn setuid_bit_never_returns() {
    let mut folder = Folder::new("echo a >tool; chmod 4755 tool");
    let undo = folder.undo_of("tool", "chmod 700 tool");
    assert_eq!(restore::all(&folder.store, &[undo]), (1, None));
    assert_eq!(folder.shell("stat -c %a tool"), "755\n");
}

#[test]
fn secrets_of_the_agent_are_not_copied_and_what_does_not_fit_is_named() {
    let folder = Folder::new(
        "echo hunter >secrets; echo hunter >shadow
        yes a | head -c 3000000 >large; for n in $(seq 30); do yes $n | head -c 2000000 >part-$n; done",
    );
    assert_eq!(folder.shell("grep -rl hunter ../changes || true"), "");
    let listing = list(&folder.store, Timestamp::default()).unwrap().unwrap();
    assert!(
        listing.not_kept.contains(&folder.path("large")) && listing.not_kept.len() > 2,
        "{listing:?}"
    );
    assert!((40 << 20..64 << 20).contains(&listing.bytes), "{}", listing.bytes);
}

#[test]
fn key_goes_back_but_is_never_read_as_a_text() {
    for (name, key) in
        [("site.pem", "-----BEGIN PRIVATE KEY-----hunter"), ("site.p12", "\\0hunter")]
    {
        let mut folder = Folder::new(&format!("printf -- '{key}' >{name}"));
        let good = folder.shell(SHOW);
        let undo = folder.undo_of(name, &format!("echo damaged >{name}"));
        let hash = &undo.good.as_ref().unwrap().content;
        assert_eq!(Lookup(&folder.store, &Services::new()).text(hash), None);
        assert_eq!(folder.changes(), [format!("{name} changed ")]);
        assert_eq!(folder.shell("find ../changes -perm /077"), "");
        assert_eq!(restore::all(&folder.store, &[undo]), (1, None));
        assert_eq!(folder.shell(SHOW), good);
    }
}

#[test]
fn damaged_store_loses_only_the_way_back() {
    let mut folder = Folder::new("echo 'port 1' >main");
    let undo = folder.undo_of("main", "echo 'port 2' >main");
    folder.shell("for f in ../changes/copies/*; do echo 'port 9' >$f; done");
    assert!(!Lookup(&folder.store, &Services::new()).can_undo(&undo));
    assert_eq!(restore::all(&folder.store, &[undo]).0, 0);
    folder.work("echo '{' >../changes/history.json; echo 'port 3' >main");
    folder.work("echo 'port 4' >main");
    assert_eq!(folder.changes(), ["main changed port 3 → 4"]);
}

#[test]
#[ignore = "needs root"]
fn folder_of_a_user_is_read_and_written_as_that_user() {
    let mut folder = Folder::new(
        "mkdir own ../root; echo hunter >../root/main; chmod 700 ../root; echo 'port 1' >own/main; chown -R 4242:65534 own
        echo hunter >own/theirs; chmod 600 own/theirs",
    );
    assert_eq!(folder.shell("grep -rl hunter ../changes || true"), "");
    let undo = folder.undo_of("own/main", "echo 'port 2' >own/main");
    assert_eq!(restore::all(&folder.store, std::slice::from_ref(&undo)), (1, None));
    assert_eq!(folder.shell("cat own/main; stat -c %u own/main"), "port 1\n4242\n");
    // The user lets the path lead to a file of root.
    folder.shell("mv own old; ln -s ../root own");
    let path = std::path::Path::new(&undo.path);
    let (found, bytes) = scan::read(path, &path.metadata().unwrap(), true);
    assert_eq!(bytes, None);
    assert_eq!(restore::all(&folder.store, &[Undo { replaced: Some(found), ..undo }]).0, 0);
    assert_eq!(folder.shell("cat ../root/main"), "hunter\n");
}

#[test]
#[ignore = "needs root"]
fn file_of_a_user_gets_back_a_group_that_the_user_is_not_in() {
    const ALL: &str = "stat -c '%n %a %u %g' own/*; ls -A own; cat own/main";
    for edit in ["sed -i s/1/2/ own/main", "rm own/main", "chgrp 65534 own/main"] {
        let mut folder = Folder::new(
            "mkdir own; echo 'port 1' >own/main; chmod 640 own/main; chown -R 4242:33 own",
        );
        let good = folder.shell(ALL);
        let undo = folder.undo_of("own/main", edit);
        assert!(contract::plan(&folder.store, &undo).is_ok(), "{edit}");
        assert_eq!(restore::all(&folder.store, &[undo]), (1, None), "{edit}");
        assert_eq!(folder.shell(ALL), good, "{edit}");
    }
}

#[test]
#[ignore = "needs root"]
fn edit_of_root_in_the_folder_of_a_user_only_returns_to_the_same_file() {
    let mut folder =
        Folder::new("mkdir own; echo 'port 1' >own/main; echo 'port 1' >own/twin; chown 4242 own");
    let undo = folder.undo_of("own/main", "sed -i s/1/2/ own/main");
    assert_eq!(restore::all(&folder.store, std::slice::from_ref(&undo)), (1, None));
    assert_eq!(
        folder.shell("cat own/main; stat -c %u own/main; mv own/twin own/main"),
        "port 1\n0\n"
    );
    assert_eq!(restore::all(&folder.store, &[undo.reversed()]).0, 0);
}

#[test]
fn file_with_any_name_is_recorded_and_restored() {
    const NAMES: &str = r#"latin=$(printf 'caf\351'); odd='my shop,1'"#;
    const TREE: &str =
        "find . -printf '%p %m %l\\n' | sort | od -c; find . -type f | sort | xargs -d '\\n' cat";
    let start = r#"mkdir "$latin.d"; for f in "$latin" "$odd" "$latin.d/$latin"; do echo 'port 1' >"$f"; done; ln -s "$latin" link"#;
    for mistake in [
        r#"echo 'port 2' >"$latin""#,
        r#"sed -i s/1/2/ "$odd" "$latin.d/$latin""#,
        r#"rm "$latin.d/$latin""#,
        r#"chmod 600 "$latin""#,
        r#"ln -sf "$odd" link"#,
    ] {
        let mut folder = Folder::new(&format!("{NAMES}; {start}"));
        let (good, at) = (folder.shell(TREE), folder.moment());
        folder.work(&format!("{NAMES}; {mistake}"));
        assert_ne!(folder.shell(TREE), good);
        assert_eq!(restore::all(&folder.store, &folder.undo_to(at)).1, None);
        assert_eq!(folder.shell(TREE), good, "{mistake}");
    }
}

#[test]
fn copy_that_a_power_failure_has_emptied_is_made_again() {
    let mut folder = Folder::new("echo 'port 1' >shop");
    let hash = folder.state("shop").unwrap().content;
    fs::write(folder.top.join("changes/copies").join(&hash), "").unwrap();
    folder.recorder = Recorder::open(&folder.store, &format!("{}/etc", folder.top.display()));
    folder.work(":");
    assert_eq!(folder.store.copy(&hash).unwrap(), b"port 1\n");
}
