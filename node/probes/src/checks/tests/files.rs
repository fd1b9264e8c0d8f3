//! Tests for the checks that read files: `file`, `log`, `cpu` and `swap`.

use super::*;
use node_system::facts::Places;
use std::{
    fs,
    io::Write,
    os::unix::fs::{MetadataExt, PermissionsExt},
    path::Path,
    time::SystemTime,
};

pub(super) fn append(path: &Path, text: &str) {
    fs::File::options()
        .create(true)
        .append(true)
        .open(path)
        .unwrap()
        .write_all(text.as_bytes())
        .unwrap();
}

#[tokio::test]
async fn wildcard_dates_the_newest_file_and_tests_them_all() {
    let folder = tempfile::tempdir().unwrap();
    let look = async |keys: &str| {
        run(&format!("file = {{ path = '{}/db-*.sql', {keys} }}", folder.path().display())).await
    };
    is(&look("max_age = '1h'").await, Verdict::Fail, "no file matches");
    let (old, new) = (folder.path().join("db-2.sql"), folder.path().join("db-1.sql"));
    append(&old, &format!("{}\nERROR: token\n-- done\n", "x".repeat(1_024)));
    fs::File::open(&old)
        .unwrap()
        .set_modified(SystemTime::now() - Duration::from_secs(7_200))
        .unwrap();
    is(&look("max_age = '1h'").await, Verdict::Fail, "db-2.sql was written 2h");
    append(&new, "-- done\n");
    for path in [&old, &new] {
        fs::set_permissions(path, PermissionsExt::from_mode(0o640)).unwrap();
    }
    let found = fs::metadata(&new).unwrap();
    let all = format!(
        "max_age = '1h', contains = {{ matches = '^-- done$' }}, mode = '640', owner = '{}', group = '{}'",
        found.uid(),
        found.gid()
    );
    is(&look(&all).await, Verdict::Pass, "db-1.sql was written");
    for (keys, verdict, part) in [
        ("max_size = '1KiB'", Verdict::Fail, "db-2.sql holds 1046 bytes"),
        ("not_contains = 'ERROR'", Verdict::Fail, "but line 2 does"),
        ("contains = 'ERROR'", Verdict::Fail, "db-1.sql does not contain"),
        ("mode = '0600'", Verdict::Fail, "has the mode 0640, not 0600"),
        ("owner = '54321'", Verdict::Fail, "not to 54321"),
        ("group = 'no-such-group'", Verdict::Unknown, "has no group"),
        (&format!("sha256 = '{}'", "0".repeat(64)), Verdict::Fail, "has changed"),
    ] {
        is(&look(keys).await, verdict, part);
    }
}

#[tokio::test]
async fn log_check_sees_each_new_line_once_through_rotations() {
    let (folder, tools) = (tempfile::tempdir().unwrap(), tools());
    let path = folder.path().canonicalize().unwrap().join("app.log");
    let rotated = path.with_added_extension("1");
    let check = spec(&format!(
        "log = {{ path = '{}', matches = 'ERROR', ignore = 'harmless' }}",
        path.display()
    ));
    let look = async || run_spec(&check, &Environment::default(), &tools, None).await.0;
    append(&path, "ERROR from before the first run\n");
    is(&look().await, Verdict::Pass, "no line");
    append(&path, "fine\nERROR, but harmless\nERR");
    is(&look().await, Verdict::Pass, "no line");
    append(&path, "OR 1\n");
    is(&look().await, Verdict::Fail, "1 line matches within 5m: ERROR 1");

    append(&path, "ERROR 2\n");
    fs::rename(&path, &rotated).unwrap();
    is(&look().await, Verdict::Fail, "2 lines");
    append(&path, "ERROR 3\n");
    is(&look().await, Verdict::Fail, "3 lines");
    append(&rotated, "ERROR 4, before the program opens the new file\n");
    is(&look().await, Verdict::Fail, "4 lines");

    append(&path, "ERROR 5\n");
    fs::remove_file(&rotated).unwrap();
    fs::copy(&path, &rotated).unwrap();
    fs::write(&path, "ERROR 6, in a file that has outgrown the old offset\n").unwrap();
    is(&look().await, Verdict::Fail, "6 lines");

    append(&path, "ERROR 7, before the repair has ended\n");
    let repaired = Environment::from(BTreeMap::from([(
        "HEARTEN_LAST_REPAIR".to_owned(),
        "INC-1/1".to_owned(),
    )]));
    is(&run_spec(&check, &repaired, &tools, None).await.0, Verdict::Pass, "no line");
    append(&path, "ERROR 8\n");
    is(&run_spec(&check, &repaired, &tools, None).await.0, Verdict::Fail, "1 line");
}

#[tokio::test]
async fn deleted_log_is_read_to_its_end_and_closed() {
    let (folder, tools) = (tempfile::tempdir().unwrap(), tools());
    let root = folder.path().canonicalize().unwrap();
    let (path, rotated) = (root.join("app.log"), root.join("app.old"));
    let lines = format!("log = {{ path = '{}', matches = 'ERROR' }}", path.display());
    let look = async || run_with(&tools, &lines, LONG).await;
    let open_files = || {
        let all = fs::read_dir("/proc/self/fd").unwrap().flatten();
        all.filter(|one| fs::read_link(one.path()).is_ok_and(|to| to.starts_with(&root))).count()
    };
    append(&path, "fine\n");
    is(&look().await, Verdict::Pass, "no line");
    append(&path, "ERROR 1\n");
    fs::remove_file(&path).unwrap();
    is(&look().await, Verdict::Fail, "ERROR 1, but the file was deleted");
    assert_eq!(open_files(), 0);
    is(&look().await, Verdict::Fail, "1 line");

    append(&path, "ERROR 2 for anna@mail.example\n");
    assert_eq!(look().await.summary, "2 lines match within 5m; the last: ERROR 2 for [address]");
    fs::rename(&path, &rotated).unwrap();
    append(&path, "fine\n");
    is(&look().await, Verdict::Fail, "2 lines");
    assert_eq!(open_files(), 2, "a renamed file is still followed");
    append(&rotated, "ERROR 3\n");
    fs::remove_file(&rotated).unwrap();
    is(&look().await, Verdict::Fail, "3 lines");
    assert_eq!(open_files(), 1);
}

#[tokio::test]
async fn log_that_appears_later_is_read_from_its_beginning() {
    let (folder, tools) = (tempfile::tempdir().unwrap(), tools());
    let path = folder.path().canonicalize().unwrap().join("app.log");
    let lines = format!("log = {{ path = '{}', matches = 'ERROR', count = 2 }}", path.display());
    is(&run_with(&tools, &lines, LONG).await, Verdict::Unknown, "does not exist");
    append(&path, "ERROR\n");
    is(&run_with(&tools, &lines, LONG).await, Verdict::Pass, "1 line");
    append(&path, "ERROR\n");
    is(&run_with(&tools, &lines, LONG).await, Verdict::Fail, "2 lines");
}

#[tokio::test]
async fn cpu_and_swap_are_averaged_over_their_period() {
    let proc = tempfile::tempdir().unwrap();
    let tools = Tools {
        facts: Facts::of(Places { proc: proc.path().into(), ..Places::default() }),
        ..tools()
    };
    let checks = [
        "cpu = { over = '0s' }",
        "cpu = { over = '0s', of = 'iowait', warn = 5 }",
        "cpu = { warn = 50 }",
    ];
    fs::write(proc.path().join("stat"), "cpu  900 0 100 9000 0 0 0 0 0 0\ncpu0 1").unwrap();
    for lines in checks {
        is(&run_with(&tools, lines, LONG).await, Verdict::Pass, "were 0 %");
    }
    fs::write(proc.path().join("stat"), "cpu  985 0 107 9000 8 0 0 0 80 0\ncpu0 1").unwrap();
    is(&run_with(&tools, checks[0], LONG).await, Verdict::Warn, "92 % busy");
    is(&run_with(&tools, checks[1], LONG).await, Verdict::Warn, "8 % iowait");
    is(&run_with(&tools, checks[2], LONG).await, Verdict::Unknown, "of 5m");

    fs::write(proc.path().join("stat"), "cpu  988 97 107 9000 8 0 0 0 80 0\ncpu0 1").unwrap();
    is(&run_with(&tools, checks[0], LONG).await, Verdict::Pass, "3 % busy");

    let swap = async |total: u32, free: u32, lines: &str| {
        fs::write(
            proc.path().join("meminfo"),
            format!("SwapTotal: {total} kB\nSwapFree: {free} kB\n"),
        )
        .unwrap();
        run_with(&tools, lines, LONG).await
    };
    is(&swap(0, 0, "swap = {}").await, Verdict::Pass, "no swap");
    is(&swap(1_000, 1_000, "swap = {}").await, Verdict::Pass, "0 %");
    is(&swap(1_000, 40, "swap = {}").await, Verdict::Fail, "96 %");
    is(&swap(1_000, 1_000, "swap = { over = '1h' }").await, Verdict::Pass, "0 %");
    is(&swap(1_000, 0, "swap = { over = '1h' }").await, Verdict::Pass, "50 %");
}

#[tokio::test]
async fn pattern_lists_real_file_systems_and_names_its_limit() {
    let proc = tempfile::tempdir().unwrap();
    let mounts = [
        ("8:1", "/", "ext4"),
        ("0:5", "/proc", "proc"),
        ("8:2", "/srv/my\\040data", "xfs"),
        ("8:1", "/etc/hosts", "ext4"),
        ("7:0", "/snap/core/1", "squashfs"),
        ("0:9", "/run/user/0", "tmpfs"),
        ("0:7", "/tmp", "tmpfs"),
        ("8:3", "/boot", "vfat"),
    ];
    fs::create_dir(proc.path().join("self")).unwrap();
    let table =
        mounts.map(|(device, point, kind)| format!("1 1 {device} / {point} rw - {kind} x rw\n"));
    fs::write(proc.path().join("self/mountinfo"), table.concat()).unwrap();
    let tools = Tools {
        facts: Facts::of(Places { proc: proc.path().into(), ..Places::default() }),
        ..tools()
    };
    let list =
        async |lines: &str| run_spec(&spec(lines), &Environment::default(), &tools, None).await;
    let (_, items) = list("disk = '*'\nexcept = '/boot*'").await;
    assert_eq!(
        items,
        Some(Observation::Items(["/", "/srv/my data", "/tmp"].map(str::to_owned).into()))
    );
    is(
        &list("disk = '*'\nmax_items = 3").await.0,
        Verdict::Unknown,
        "4 file systems match, but only 3 are checked",
    );
}

#[tokio::test]
async fn mount_point_that_is_no_text_is_covered_and_measured() {
    use std::{ffi::OsStr, os::unix::ffi::OsStrExt};
    let proc = tempfile::tempdir().unwrap();
    fs::create_dir(proc.path().join("self")).unwrap();
    fs::create_dir(proc.path().join(OsStr::from_bytes(b"caf\xe9\t1"))).unwrap();
    let point = format!("{}/caf\\351\\0111", proc.path().display());
    let tools = Tools {
        facts: Facts::of(Places { proc: proc.path().into(), ..Places::default() }),
        ..tools()
    };
    let list = async |point: &str| {
        fs::write(
            proc.path().join("self/mountinfo"),
            format!("1 1 8:1 / {point} rw - ext4 x rw\n"),
        )
        .unwrap();
        run_spec(&spec("disk = '*'"), &Environment::default(), &tools, None).await
    };
    assert_eq!(list(&point).await.1, Some(Observation::Items(vec![point.clone()])));
    assert!(run(&format!("disk = '{point}'")).await.summary.contains("% full"));
    is(&list(&"/long".repeat(60)).await.0, Verdict::Unknown, "needs its own check");
}

#[tokio::test]
async fn large_or_compressed_dump_is_searched_to_its_end() {
    let (folder, tools) = (tempfile::tempdir().unwrap(), tools());
    let dump =
        format!("-- begin\n{}-- Dump completed\n", format!("{}\n", "x".repeat(999)).repeat(17_000));
    let mut packed = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::none());
    packed.write_all(dump.as_bytes()).unwrap();
    let packed = packed.finish().unwrap();
    for (name, content) in
        [("a.sql", dump.as_bytes()), ("a.gz", &packed), ("cut.gz", &packed[..99_999])]
    {
        fs::write(folder.path().join(name), content).unwrap();
    }
    for (name, keys, verdict, part) in [
        ("a.sql", "contains = 'Dump completed'", Verdict::Pass, "was written"),
        ("a.sql", "contains = 'begin', not_contains = 'ERROR'", Verdict::Pass, "was written"),
        ("a.sql", "contains = 'nowhere'", Verdict::Fail, "does not contain"),
        ("a.sql", "not_contains = 'completed'", Verdict::Fail, "line 17002 does"),
        ("a.gz", "contains = 'Dump completed'", Verdict::Pass, "was written"),
        ("cut.gz", "contains = 'Dump completed'", Verdict::Fail, "breaks off"),
        ("", "max_size = '1MiB'", Verdict::Fail, "holds at least"),
        ("", "max_size = '1GiB', min_bytes = 20000000", Verdict::Pass, "was written"),
    ] {
        let lines = format!("file = {{ path = '{}/{name}', {keys} }}", folder.path().display());
        is(&run_with(&tools, &lines, 60 * LONG).await, verdict, part);
    }
}

#[test]
fn search_that_runs_out_of_time_continues_in_the_next_run() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("dump");
    fs::write(&path, "a line\n".repeat(400_000) + "ERROR\n").unwrap();
    let Probe::File(probe) = spec("file = { path = '/a', not_contains = 'ERROR' }").probe else {
        panic!("a file")
    };
    let mut searches = file_content::Searches::default();
    let mut look = || {
        searches
            .fault(&probe, &path, &path.metadata().unwrap(), Instant::now())
            .map(|(verdict, _)| verdict)
    };
    assert_eq!(
        [look(), look(), look(), look()],
        [Verdict::Unknown, Verdict::Unknown, Verdict::Fail, Verdict::Fail].map(Some)
    );
    fs::write(&path, "fine\n").unwrap();
    assert_eq!(look(), None);
}

#[tokio::test]
async fn file_that_must_be_absent_fails_when_it_is_there_for_too_long() {
    let folder = tempfile::tempdir().unwrap();
    let look = async |name: &str, keys: &str| {
        run(&format!(
            "file = {{ path = '{}/{name}', absent = true{keys} }}",
            folder.path().display()
        ))
        .await
    };
    is(&look("a.lock", "").await, Verdict::Pass, "there is no");
    is(&look("*.lock", "").await, Verdict::Pass, "there is no");
    let lock = fs::File::create(folder.path().join("a.lock")).unwrap();
    is(&look("*.lock", "").await, Verdict::Fail, "a.lock exists");
    is(&look("a.lock", ", max_age = '1h'").await, Verdict::Pass, "exists");
    lock.set_modified(SystemTime::now() - Duration::from_secs(7_200)).unwrap();
    is(&look("a.lock", ", max_age = '1h'").await, Verdict::Fail, "written 2h");
}
