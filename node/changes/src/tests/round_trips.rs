//! A seeded property: an undo and its undo give the earlier trees, wherever the agent is killed.

use super::*;
use rand::{RngExt, SeedableRng, rngs::StdRng, seq::IndexedRandom};

const PLACE: &str = "HEARTEN_TEST_ROUND_TRIP_IN";
const SEEDS: u64 = 24;

const START: &str = "mkdir -p parts own/photos~; for f in a b c parts/d parts/e own/f own/photos~/g; do echo \"$f 1\" >$f; done
    ln -s a link; chown -R 4242:4242 own";

/// Each group has the mistakes for one path.
const MISTAKES: [&[&str]; 7] = [
    &["echo 'a 2 and more' >a", "echo >a", "chmod 600 a"],
    &["sed -i s/1/2/ b", "chown 33 b", "rm b"],
    &["mv c c.old", "echo 'c 2' >c; chmod 640 c"],
    &["ln -sf b link", "rm link"],
    &["echo 'new 1' >new"],
    &["rm -r parts", "sed -i s/1/2/ parts/*", "echo 'h 1' >parts/h"],
    &["chown -R 0:0 own", "chown -R 33:33 own", "chmod 0 own/f"],
];

const CALLS: [&str; 8] =
    ["?mkdir,mkdirat", "write", "pwrite64", "fchown", "fchownat", "fchmod", "fsync", "/^rename"];

/// An undo leaves an empty folder, and a kill can leave a hidden file.
const TREE: &str =
    "find . ! -name '.hearten*' ! \\( -type d -empty \\) -printf '%p %y %U:%G %m %l\\n' | sort
    find . -type f ! -name '.hearten*' | sort | xargs cat";

/// Runs the undo under `strace`, which may kill it. The next agent then completes it. Returns whether it was killed.
fn return_to(folder: &mut Folder, to: Timestamp, dice: &mut StdRng) -> bool {
    fs::write(folder.top.join("undo"), serde_json::to_vec(&folder.undo_to(to)).unwrap()).unwrap();
    let ran = Command::new("strace")
        .args(["-fqq", "-o/dev/null"])
        .arg(format!(
            "--inject={}:signal=KILL:when={}",
            CALLS.choose(dice).unwrap(),
            dice.random_range(1..4)
        ))
        .arg(std::env::current_exe().unwrap())
        .args(["--ignored", "undo_and_its_undo_give_the_earlier_trees"])
        .env(PLACE, &folder.top)
        .output()
        .expect("install Debian's package strace");
    assert!(ran.status.code().is_none_or(|code| code == 0), "{ran:?}");
    restore::finish(&folder.store).unwrap();
    folder.work(":");
    assert_eq!(restore::all(&folder.store, &folder.undo_to(to)).1, None);
    folder.work(":");
    !ran.status.success()
}

#[test]
#[ignore = "needs root and strace"]
fn undo_and_its_undo_give_the_earlier_trees() {
    if let Some(top) = std::env::var_os(PLACE).map(PathBuf::from) {
        let all: Vec<Undo> = serde_json::from_slice(&fs::read(top.join("undo")).unwrap()).unwrap();
        return assert_eq!(restore::all(&Store::of(&top), &all).1, None);
    }
    let mut kills = 0;
    for seed in 0..SEEDS {
        let (mut folder, mut dice) = (Folder::new(START), StdRng::seed_from_u64(seed));
        let good = (folder.shell(TREE), folder.moment());
        let groups = Vec::from_iter(MISTAKES.sample(&mut dice, 4));
        let script =
            Vec::from_iter(groups.iter().map(|it| *it.choose(&mut dice).unwrap())).join("; ");
        folder.work(&script);
        let bad = (folder.shell(TREE), folder.moment());
        for (tree, to) in [good, bad] {
            kills += u64::from(return_to(&mut folder, to, &mut dice));
            assert_eq!(folder.shell(TREE), tree, "seed {seed}: {script}");
        }
    }
    assert!(kills > SEEDS / 2, "{kills}");
}
