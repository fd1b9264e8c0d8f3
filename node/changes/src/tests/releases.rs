//! Checkouts, release links, dependencies and whole folders.

use super::*;
use protocol_changes::Obstacle;

const COMMIT: &str = "git add -A; git -c user.name=Dev -c user.email=dev@example commit -qm";

const PULL: &str = "git -c user.name=Dev -c user.email=dev@example pull -q --rebase ../origin main";

/// `clone` makes a checkout of `../origin`.
fn checkout(first: &str, clone: &str) -> Folder {
    Folder::new(&format!(
        "(git init -qb main ../origin; cd ../origin; echo 1 >app.py; echo 'token = fig-tree' >seed; {first}; {COMMIT} first); {clone}"
    ))
}

fn deploy(script: &str) -> String {
    format!("(cd ../origin; echo 2 >app.py; {script}; {COMMIT} second); {PULL}")
}

/// Returns the way back from a second commit, which this script prepares.
fn second_commit(script: &str) -> (Folder, Undo) {
    let mut folder = checkout(":", "git clone -q ../origin .");
    let undo = folder.undo_of(".git", &deploy(script));
    (folder, undo)
}

#[test]
#[ignore = "needs git"]
fn checkout_stays_if_a_commit_has_recorded_its_data() {
    for before_pull in [":", "(cd ../origin; git pull -q ../etc main)"] {
        let mut folder = checkout(":", "git clone -q ../origin .");
        let undo = folder.undo_of(
            ".git",
            &format!("echo a >page; {COMMIT} save; {before_pull}; {}", deploy(":")),
        );
        assert_eq!(contract::plan(&folder.store, &undo), Err(Obstacle::Data(folder.path("page"))));
        assert_eq!(
            (restore::all(&folder.store, &[undo]).0, folder.shell("cat page")),
            (0, "a\n".to_owned())
        );
    }
}

#[test]
#[ignore = "needs git"]
fn each_kind_of_checkout_goes_back_whole_keeps_its_commit_and_pulls_again() {
    for clone in [
        "git clone -q ../origin .".to_owned(),
        "git clone -q ../origin .; git checkout -q --detach".to_owned(),
        "git clone -q --bare ../origin ../bare; git -C ../bare worktree add -q ../etc main"
            .to_owned(),
        format!("git clone -q ../origin .; echo a >page; {COMMIT} save"),
    ] {
        let mut folder = checkout(":", &clone);
        let (before, good) = (folder.shell(SHOW), folder.state("app.py"));
        let undo = folder.undo_of(".git", &deploy("echo 2 >util.py"));
        let one_file = Undo { path: folder.path("app.py"), good, replaced: folder.state("app.py") };
        assert!(
            contract::plan(&folder.store, &one_file).unwrap_err().to_string().contains("a commit")
        );
        let commit = folder.shell("git rev-parse HEAD");
        assert_eq!(restore::all(&folder.store, &[undo]), (1, None), "{clone}");
        assert_eq!(folder.shell(SHOW), before);
        assert!(
            folder.shell(&format!("git branch --contains {commit}")).contains("hearten-undone-")
        );
        assert_eq!(
            folder.shell(&format!("{}; cat app.py util.py", deploy("echo 3 >app.py"))),
            "3\n2\n"
        );
        folder.work(":");
        let by_hand = folder.undo_of("app.py", "echo typo >app.py");
        assert!(contract::plan(&folder.store, &by_hand).is_ok());
    }
}

#[test]
#[ignore = "needs git"]
fn checkout_stays_unless_its_filter_brings_the_content() {
    let filter = "-c 'filter.big.smudge=sed s/^/whole/' -c 'filter.big.clean=sed s/whole//'";
    for (smudge, content) in
        [("sed s/^/whole/", "whole1\n"), ("cat", "whole2\n"), ("false", "whole2\n")]
    {
        let mut folder = checkout(
            "echo app.py filter=big >.gitattributes",
            &format!("git clone -q {filter} ../origin ."),
        );
        let undo = folder
            .undo_of(".git", &format!("{}; git config filter.big.smudge '{smudge}'", deploy(":")));
        restore::all(&folder.store, &[undo]);
        assert_eq!(folder.shell("cat app.py"), content);
    }
}

#[test]
fn useless_undo_is_not_offered_again_but_another_one_is() {
    let mut folder = Folder::new(FILES);
    let [useless, other] =
        ["main", "other"].map(|it| [folder.undo_of(it, &format!("echo 2 >{it}"))]);
    folder.store.memory().tell(protocol_watch::Input::UndoFailed { undo: useless.to_vec() });
    let found = [useless, other].map(|it| contract::plan_offer(&folder.store, &it).err());
    assert_eq!(found, [Some(Obstacle::HasNotHelped), None]);
}

#[test]
fn replaced_versions_only_make_room_after_a_month() {
    let mut folder = Folder::new(FILES);
    let undo = [folder.undo_of("main", "echo 2 >main")];
    let kept = [(); 5].map(|()| folder.store.keep_versions("INC-1", &undo).unwrap());
    assert_eq!(
        folder.shell("cd ../changes/undone; head -c 19M /dev/urandom >INC-1/large; ls | wc -l"),
        "5\n"
    );
    assert!(
        contract::check_undo(&folder.store, &undo).unwrap_err().to_string().contains("is full")
    );
    folder.shell("touch -d '31 days ago' ../changes/undone/INC-1");
    folder.store.keep_versions("INC-2", &undo).unwrap();
    assert_eq!(kept.map(|it| it.exists()), [false, true, true, true, true]);
}

#[test]
#[ignore = "needs git"]
fn checkout_moves_back_and_forth_without_hooks_and_keeps_untracked_files() {
    let (folder, undo) = second_commit("echo 2 >new.py");
    assert!(
        folder
            .changes()
            .iter()
            .any(|it| it.starts_with(".git changed commit ") && it.ends_with("\"second\""))
    );
    folder.shell("echo upload >upload; mkdir -p .git/hooks; echo 'touch ran' >.git/hooks/post-checkout; chmod +x .git/hooks/*");
    for (step, files) in
        [(undo.clone(), "1\napp.py seed upload"), (undo.reversed(), "2\napp.py new.py seed upload")]
    {
        assert_eq!(restore::all(&folder.store, &[step]), (1, None));
        let shown =
            folder.shell("cat app.py; echo *; stat -c %a app.py; git branch --show-current");
        assert_eq!(shown, format!("{files}\n644\nmain\n"));
    }
}

#[test]
#[ignore = "needs git"]
fn checkout_stays_if_moving_it_would_lose_something() {
    for (commit, later) in [
        ("true", "echo 3 >seed"),
        ("git rm -q --cached seed; echo seed >.gitignore", "echo data >seed"),
        ("echo 2 >seed", "chmod 600 seed"),
        ("true", "touch -d yesterday app.py"),
        ("true", "rm -r .git/logs"),
    ] {
        let (folder, undo) = second_commit(commit);
        let before = folder.shell(&format!("{later}; {SHOW}"));
        assert!(contract::plan(&folder.store, &undo).is_err(), "{commit}");
        assert_eq!((restore::all(&folder.store, &[undo]).0, folder.shell(SHOW)), (0, before));
    }
}

#[test]
#[ignore = "needs git"]
fn plan_of_a_checkout_names_its_keys_and_passwords() {
    for (commit, name) in
        [("echo 2 >site.key", "site.key"), ("echo 'token = yam-root' >seed", "seed")]
    {
        let (folder, undo) = second_commit(commit);
        assert_eq!(
            contract::plan(&folder.store, &undo).unwrap().passwords,
            [name.to_owned()].into()
        );
    }
}

#[test]
fn dependencies_are_recorded_by_their_versions() {
    for (install, listed) in [
        (
            "rm -rf site-packages/*; mkdir -p site-packages/flask-$v.dist-info",
            "site-packages changed flask 1 → 2",
        ),
        (
            r#"mkdir -p node_modules/@a/b; cd node_modules; echo '{"version": "'$v'"}' | tee .package-lock.json >@a/b/package.json"#,
            "node_modules changed @a/b 1 → 2",
        ),
        (
            r#"mkdir -p vendor/composer; echo '{"packages": [{"name": "a/b", "version": "'$v'"}]}' >vendor/composer/installed.json"#,
            "vendor changed a/b 1 → 2",
        ),
    ] {
        let mut folder = Folder::new(&format!("v=1; {install}"));
        folder.work(&format!("v=2; {install}"));
        assert_eq!(folder.changes(), [listed]);
    }
}

#[test]
fn removed_folder_returns_and_goes_again() {
    let mut folder = Folder::new("mkdir -m 750 parts; echo a >parts/a");
    let file = Undo { path: folder.path("parts/a"), good: folder.state("parts/a"), replaced: None };
    let all = [folder.undo_of("parts", "rm -r parts"), file];
    assert_eq!(restore::all(&folder.store, &all), (2, None));
    assert_eq!(folder.shell("stat -c %a parts; cat parts/a"), "750\na\n");
    assert_eq!(restore::all(&folder.store, &[all[1].reversed(), all[0].reversed()]), (2, None));
    assert_eq!(folder.shell("ls"), "");
}

#[test]
fn release_link_only_moves_unasked_if_it_hides_no_data_and_brings_back_no_password() {
    for (deploy, later, may_move) in [
        ("echo 2 >2/app.py", "mkdir 2/cache; touch 2/cache/page 2/app.log", true),
        ("echo TOKEN=yam-root >2/.env", "true", false),
        ("true", "mkdir 2/photos; touch 2/photos/cat", false),
        ("true", "touch -d yesterday 2/synced", false),
        ("mkdir common; ln -s ../common 2/uploads", "touch common/cat", false),
        ("mkdir common; ln -s ../common 2/uploads; cp -P 2/uploads 1", "touch common/cat", true),
        ("true", "echo edit >1/app.py", false),
    ] {
        let mut folder = Folder::new("mkdir 1; echo TOKEN=fig-tree >1/.env; ln -s 1 current");
        let undo = folder.undo_of("current", &format!("cp -r 1 2; {deploy}; ln -sfn 2 current"));
        folder.shell(later);
        let plan = contract::plan(&folder.store, &undo);
        assert_eq!(plan.is_ok_and(|it| it.passwords.is_empty()), may_move, "{deploy}; {later}");
    }
}

#[test]
fn archive_only_goes_back_unasked_if_it_brings_back_no_password() {
    let first = "mkdir -p 1/node_modules; echo 'password = \"hunter22\"' | tee 1/app.py >1/node_modules/a.js";
    for (edit, goes_back) in [
        ("echo import leftpad >>2/app.py", true),
        ("sed -i s/hunter/other/ 2/node_modules/a.js", true),
        ("sed -i s/hunter/other/ 2/app.py", false),
        ("rm -r 2", false),
    ] {
        let folder = Folder::new(&format!("{first}; cp -r 1 2; {edit}"));
        let paths = ["1", "2"].map(|name| folder.path(name));
        let [earlier, present] = paths.each_ref().map(|path| ["tar", "-cC", path.as_str(), "."]);
        let compared = crate::archives::compare(
            [&earlier[..], &present].map(crate::archives::Archive::OfCommand),
            |_| true,
        );
        assert_eq!(
            compared.as_ref().is_ok_and(|it| it.is_empty()),
            goes_back,
            "{edit}: {compared:?}"
        );
    }
}

#[test]
#[ignore = "needs git"]
fn record_with_identities_only_has_the_kinds_of_release_0_3_0() {
    let (mut folder, _) = second_commit("true");
    folder.work("mkdir -p site-packages/flask");
    let kinds =
        folder.shell(r#"grep -o '"kind":"[A-Za-z]*' ../changes/history.json | cut -c9- | sort -u"#);
    assert_eq!(kinds, "File\nFolder\n");
    assert_eq!(folder.state("site-packages").unwrap().kind, protocol_changes::Kind::Dependencies);
}

#[tokio::test]
async fn timeline_is_current_during_a_scan() {
    let mut folder = Folder::new("echo 'port 1' >main");
    let changes = crate::Changes::open(&folder.top, &Default::default(), Vec::new());
    let _scan = changes.recorder.lock().await;
    assert_eq!(changes.timeline().await.unwrap().len(), 0);
    folder.work("echo 'port 2' >main");
    assert_eq!(changes.timeline().await.unwrap().len(), 1);
}

#[test]
#[ignore = "needs root"]
fn earlier_versions_give_way_when_the_disk_gets_short_but_the_way_back_stays() {
    let Some(disk) = std::env::var_os("HEARTEN_TMPFS") else {
        return test_support::repeat_with_tmpfs(tempfile::tempdir().unwrap().path(), "400m");
    };
    let deploy = |number: u32| {
        format!("for n in $(seq 64); do yes {number}-$n | head -c 32K >$n.conf; done")
    };
    let mut folder = Folder::in_folder(tempfile::tempdir_in(disk).unwrap(), &deploy(0));
    let mut seconds = 0;
    let mut record = |folder: &mut Folder, script: &str| {
        folder.shell(script);
        // Writes within a few seconds are one version.
        seconds += 60;
        let now = wall_clock().plus(std::time::Duration::from_secs(seconds));
        folder.recorder.scan(&folder.store, BTreeMap::new(), &[], now);
        folder.store.bytes() >> 20
    };
    let with_room = (1..=7).map(|number| record(&mut folder, &deploy(number))).last();
    assert_eq!(with_room, Some(16));
    let good = folder.state("1.conf");
    let when_short = record(&mut folder, &format!("fallocate -l 350M ../image; {}", deploy(8)));
    assert_eq!(when_short, 8);
    assert!(folder.store.content(good.as_ref()).is_some_and(|it| it.starts_with(b"7-1")));
}
