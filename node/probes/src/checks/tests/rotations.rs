//! A `log` check sees each new line once, and no old one, however the file is written.

use super::{files::append, *};
use std::{fs, os::unix::fs::lchown, path::PathBuf, process::Command};

/// The second one is a volume, where no file stays open.
const PLACES: [&str; 2] = ["/tmp", "/dev/shm"];

struct Log {
    _folder: tempfile::TempDir,
    root: PathBuf,
    tools: Tools,
    keys: String,
}

impl Log {
    /// The script runs before the check starts.
    async fn after(place: &str, script: &str, name: &str, pattern: &str) -> Self {
        let folder = tempfile::tempdir_in(place).unwrap();
        let root = folder.path().canonicalize().unwrap();
        let keys = format!(
            "log = {{ path = '{}/{name}', matches = '{pattern}', within = '1h' }}",
            root.display()
        );
        let log = Self { _folder: folder, root, tools: tools(), keys };
        assert_eq!(log.count_after(script).await, 0.0, "{script}");
        log
    }

    /// Runs a script and then the check. Returns how many lines have counted since the start.
    async fn count_after(&self, script: &str) -> f64 {
        let functions = "line() { echo \"$(date +%s.%N) ERROR $1: the import can't connect to the database on db-1\"; }";
        let ran = Command::new("sh")
            .args(["-ec", &format!("{functions}; {script}")])
            .current_dir(&self.root)
            .output()
            .unwrap();
        assert!(ran.status.success(), "{script}: {ran:?}");
        let run = run_with(&self.tools, &self.keys, LONG).await;
        assert_ne!(run.verdict, Verdict::Unknown, "{script}: {}", run.summary);
        run.data[0].value.unwrap()
    }
}

#[tokio::test]
#[ignore = "needs logrotate"]
async fn each_mode_of_logrotate_loses_no_line_and_repeats_none() {
    for place in PLACES {
        let ways = ["create", "nocreate", "copytruncate", "copy", "renamecopy"];
        let options = [
            "",
            "compress",
            "compress\ndelaycompress",
            "dateext\ndateformat -%Y%m%d-%s",
            "extension .log\ncompress",
            "olddir old\ncompress",
        ];
        for (way, option, name) in ways.iter().flat_map(|way| {
            options.iter().flat_map(move |option| [(way, option, "app.log"), (way, option, "app*")])
        }) {
            let log = Log::after(place, "mkdir old; line old >app.log", name, "ERROR").await;
            fs::write(
                log.root.join("conf"),
                format!("{}/app.log {{\nrotate 2\n{way}\n{option}\n}}\n", log.root.display()),
            )
            .unwrap();
            // A date allows only one rotation at a time.
            let rotate = if option.starts_with("dateext") { "rm -f app.log-*; " } else { "" }
                .to_owned()
                + "/usr/sbin/logrotate -f -s state conf";
            for (script, expected) in [
                (format!("line 1 >>app.log; {rotate}; line 2 >>app.log"), 2.0),
                (format!("line 3 >>app.log; {rotate}; touch app.log"), 3.0),
                // The log was empty at the last run, and is empty again.
                (format!("sleep 0.05; line 4 >>app.log; {rotate}; touch app.log"), 4.0),
                ("true".to_owned(), 4.0),
                ("line 5 >>app.log".to_owned(), 5.0),
            ] {
                assert_eq!(
                    log.count_after(&script).await,
                    expected,
                    "{way}, {option}, {name}: {script}"
                );
            }
        }
    }
}

#[tokio::test]
async fn copy_that_is_found_twice_counts_once() {
    for place in PLACES {
        let log = Log::after(place, "line old >app.log", "app.log", "ERROR").await;
        for script in [
            "line 1 >>app.log; cp app.log app.log.1; rm app.log; line 2 >app.log",
            "cp app.log.1 app.log.2; mv app.log app.log.1; touch app.log",
        ] {
            assert_eq!(log.count_after(script).await, 2.0, "{place}: {script}");
        }
    }
}

#[tokio::test]
async fn only_new_lines_count_however_a_program_writes_them() {
    for place in PLACES {
        let old = "for n in 1 2 3; do line $n; done >app.log";
        let earlier = "touch -d '1 min ago' app.log";
        for (before, script, pattern, expected) in [
            ("line Mon >app.log", "line Tue >app.log", "ERROR", 1.0),
            (old, "touch app.log; chmod 600 app.log", "ERROR", 0.0),
            (old, "sed -i 1d app.log; line 4 >>app.log", "ERROR", 1.0),
            (old, "tail -n 2 app.log >short; cat short >app.log; line 4 >>app.log", "ERROR", 1.0),
            (old, "mv app.log app.log.2; line 4 >app.log.1; line 5 >app.log", "ERROR", 2.0),
            (
                old,
                "truncate -s 0 app.log; truncate -s 999 app.log; echo ERROR >>app.log",
                "^ERROR",
                1.0,
            ),
            (old, "line 4 >a; touch -d yesterday a; mv a app.log", "ERROR", 0.0),
            (old, &format!("printf FATAL >>app.log; {earlier}"), "FATAL", 1.0),
            (old, r"printf 'ung\374ltig\n' >>app.log", "ungültig", 1.0),
            (
                r"printf '\377\376a\0\n\0' >app.log",
                r"printf 'N\0O\0\r\0\n\0' >>app.log",
                "^NO$",
                1.0,
            ),
            (r"printf '\376\377' >app.log", r"printf '\0N\0O\0\n' >>app.log", "^NO$", 1.0),
            (
                old,
                r"printf 'Exception\n\tat a\n\tat b\nException\nfine\n' >>app.log",
                r"Exception.*\n\s+at ",
                1.0,
            ),
            (old, "line 4 >>app.log; echo fine >>app.log", r"ERROR[^\n]*", 1.0),
        ] {
            let log = Log::after(place, before, "app.log", pattern).await;
            assert_eq!(log.count_after(script).await, expected, "{script}");
            assert_eq!(log.count_after("echo >>app.log").await, expected, "again after {script}");
        }
    }
}

#[tokio::test]
async fn wildcard_and_link_follow_a_dated_name() {
    for place in PLACES {
        for name in ["app-*.log", "current"] {
            let log = Log::after(
                place,
                "for n in $(seq 10 50); do line $n >app-$n.log; done; ln -s app-50.log current",
                name,
                "ERROR",
            )
            .await;
            assert_eq!(
                log.count_after(
                    "line 1 >>app-50.log; line 2 >app-51.log; ln -sf app-51.log current"
                )
                .await,
                2.0
            );
            assert_eq!(log.count_after("gzip app-50.log; line 3 >>app-51.log").await, 3.0);
        }
        let log = Log::after(
            place,
            "for n in $(seq 10 50); do line $n >app-$n.log; done; touch -d yesterday app-10.log",
            "app-*",
            "ERROR",
        )
        .await;
        assert_eq!(log.count_after("line 1 >>app-10.log").await, 1.0, "it was too old to be open");
    }
}

#[tokio::test]
#[ignore = "needs root"]
async fn link_of_a_user_leads_only_to_a_file_of_that_user() {
    let log =
        Log::after(PLACES[0], "touch private; ln -s private current", "current", "ERROR").await;
    let look = async || run_with(&tools(), &log.keys, LONG).await;
    lchown(log.root.join("current"), Some(54_321), None).unwrap();
    append(&log.root.join("private"), "ERROR\n");
    is(&look().await, Verdict::Unknown, "a file of another user");
    lchown(log.root.join("private"), Some(54_321), None).unwrap();
    is(&look().await, Verdict::Pass, "no line");
}

#[tokio::test]
async fn volume_has_no_open_file_and_its_old_lines_do_not_return_with_it() {
    let log =
        Log::after(PLACES[1], "mkdir logs; touch logs/app.log", "logs/app.log", "ERROR").await;
    assert_eq!(log.count_after("line 1 >>logs/app.log").await, 1.0);
    let mut open =
        fs::read_dir("/proc/self/fd").unwrap().flatten().flat_map(|it| it.path().read_link());
    assert_eq!(open.find(|it| it.starts_with(&log.root)), None);
    assert_eq!(log.count_after("mv logs away").await, 1.0);
    assert_eq!(log.count_after("mv away logs; line 2 >>logs/app.log").await, 2.0);
}

#[test]
fn long_text_without_a_line_end_is_read_once() {
    let (file, mut log) = (tempfile::NamedTempFile::new().unwrap(), log_file::LogFile::default());
    let mut lengths = Vec::new();
    for text in ["", &"x".repeat(100_000), "", "next\n"] {
        append(file.path(), text);
        log.read(file.path().to_str().unwrap(), &mut |line| {
            lengths.push(line.len());
            false
        })
        .unwrap();
    }
    assert_eq!(lengths, [100_000, 4]);
}
