use crate::{CronOptions, Import, NoteKind, cron, monit, nrpe};
use protocol::document::{
    Document,
    bundle::{Bundle, Source},
    spec::ServiceName,
    validate::read_bundle,
};
use protocol_watch::life::Launch;
use std::{fs, path::Path, process::Command};

/// Imports the first of the files, and checks that the mesh would accept the result.
fn import(files: &[(&str, &str)], read: impl Fn(&Path) -> Import) -> Import {
    let folder = tempfile::tempdir().unwrap();
    for (name, text) in files {
        let path = folder.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }
    let mut import = read(&folder.path().join(files[0].0));
    let sources = vec![Source { file: "imported".to_owned(), text: import.documents.clone() }];
    if let Err(problems) = read_bundle(&Bundle::new([0; 32], 1, sources), &Default::default()) {
        panic!("{problems}\n{}", import.documents);
    }
    let words: Vec<&str> = import.documents.split(' ').filter(|word| !word.is_empty()).collect();
    import.documents = words.join(" ");
    import
}

fn of_monit(text: &str) -> Import {
    import(&[("monitrc", text)], |path| monit(path, &Default::default()).unwrap())
}

fn of_cron(text: &str, user: Option<&str>) -> Import {
    import(&[("jobs", text)], |path| cron(path, &cron_options(user)).unwrap())
}

fn cron_options(user: Option<&str>) -> CronOptions {
    CronOptions {
        host: "db-1".to_owned(),
        user: user.map(str::to_owned),
        is_of_the_system: false,
        known_users: vec!["postgres".to_owned()],
        time_zone: Some("Europe/Paris".to_owned()),
        program: "hearten".to_owned(),
    }
}

#[track_caller]
fn has(import: &Import, texts: &[&str]) {
    for text in texts {
        assert!(
            import.documents.contains(text),
            "{text}?\n{}{:#?}",
            import.documents,
            import.notes
        );
    }
}

fn notes(import: &Import) -> Vec<(usize, NoteKind)> {
    import.notes.iter().map(|note| (note.line, note.kind)).collect()
}

#[test]
fn monit_process_gets_a_check_for_each_test_and_a_runbook_for_each_restart() {
    let import = of_monit(
        "set daemon 60\n\
         CHECK PROCESS shop WITH PIDFILE '/run/shop.pid' # the shop\n\
         start program = \"/bin/shop start 'a b'\" as uid shop with timeout 90 seconds\n\
         stop program \"/bin/shop stop\"\n\
         if failed port 8080\n protocol http request \"/up\" for 3 cycles\n then restart\n\
         if totalmem > 1.5 GB then alert\n\
         if 4 restarts within 10 cycles then timeout\n",
    );
    has(
        &import,
        &[
            "name = \"shop\"\nprocess = { pidfile = \"/run/shop.pid\" }\nflapping = false\nevery = \"60s\"",
            "\"start-with\", \"/bin/shop\", \"start\", \"a b\"]\nuser = \"shop\"\ntimeout = \"90s\"",
            "then ran_1=yes; /bin/shop stop; wait_for 30 '! runs $pid'; fi\nruns $(grep -sm 1 . /run/shop.pid) || runuser -u shop -- /bin/shop start 'a b'\n",
            "http = \"http://localhost:8080/up\"\nstatus = \"100-399\"\nfail_after = 3",
            "children = true, memory_fail = \"1536MiB\"",
            "repeat = { times = 4, within = \"600s\" }",
            "depends_on = [\"shop\"]",
        ],
    );
    assert_eq!(import.documents.matches("[[runbook]]").count(), 2, "an alert restarts nothing");
    assert_eq!(
        (import.found, import.translated, notes(&import)),
        (3, 3, [2, 5, 9].map(|line| (line, NoteKind::Approximated)).into())
    );
}

#[test]
fn monit_service_of_a_manager_is_bound_to_it_and_any_other_is_known_as_a_launch() {
    let of = |program: &str, more: &str| {
        of_monit(&format!("check process shop pidfile /a\nstart program '{program}'\n{more}"))
    };
    let bound = of("/bin/systemctl start shop", "");
    has(&bound, &["service = \"shop.service\"", "\"repair\", \"start\", \"shop.service\"]"]);
    let bound = of("/bin/docker start shop", "");
    has(&bound, &["service = \"container:shop\"", "\"repair\", \"start-container\"]"]);
    let app = "check process app pidfile /b\nstart program '/etc/init.d/app start'\n\
               stop program '/etc/init.d/app stop'\ndepends on shop";
    for (program, more, service) in [
        ("/etc/init.d/shop start", "if failed port 1 then restart", Some("shop")),
        ("/bin/systemctl start shop", app, Some("shop")),
        ("/srv/shop start", "", None),
    ] {
        let text = of(program, more).documents;
        assert!(!text.contains("service ="), "{text}");
        let sources = vec![Source { file: "imported".to_owned(), text: text.clone() }];
        let read = read_bundle(&Bundle::new([0; 32], 1, sources), &Default::default()).unwrap();
        let launches = read.values().filter_map(|it| {
            let Document::Runbook(runbook) = it else { return None };
            runbook.name.as_str().starts_with("shop").then(|| Launch::of(&runbook.name, runbook))
        });
        let mut launches = Vec::from_iter(launches);
        launches.dedup();
        assert_eq!(launches, [Some(Launch { service: service.map(ServiceName::unit) })], "{text}");
    }
}

#[test]
fn monit_conditions_become_the_keys_of_checks() {
    for (service, condition, keys) in [
        (
            "system $HOST",
            "loadavg (5min) > 2.5",
            "load = { fail = 2.5, minutes = 5, per_cpu = false }",
        ),
        ("system a", "cpu usage (wait) > 20%", "cpu = { fail = 20, of = \"iowait\""),
        ("system a", "memory usage is greater than 75 %", "memory = { fail = 75 }"),
        ("filesystem a path /srv", "space free < 10%", "disk = { path = \"/srv\", fail = 90 }"),
        ("file a path /a", "timestamp is older than 2 hours", "max_age = \"2h\""),
        ("file a path /a", "size > 100MB", "max_size = \"100MiB\""),
        ("file a path /a", "failed permission 640", "mode = \"0640\""),
        ("file a path /a", "content = \"OOM\"", "log = { path = \"/a\", matches = \"OOM\" }"),
        (
            "process a matching 'a.*b'",
            "children > 9",
            "pattern = \"a.*b\", oldest = true, children = true, max = 10",
        ),
        ("process a pidfile /a", "does not exist for 5 cycles", "fail_after = 5"),
        ("host a address ::1", "failed port 6379 protocol redis", "tcp = \"[::1]:6379\"\nsend ="),
        ("host a address a", "failed ping count 5", "icmp = { host = \"a\", count = 5 }"),
        ("host a address a", "failed port 443 protocol https status = 401", "status = 401"),
        (
            "host a address a",
            "failed port 443 protocol https and certificate valid > 30 days",
            "{ fail = \"30d\" }",
        ),
        (
            "program a path \"/bin/a -x\"",
            "status != 0",
            "command = [\"/bin/a\", \"-x\"]\nexit_codes = \"plain\"",
        ),
        ("program a path /bin/a", "status = 2", "/bin/a; test $? -ne 2"),
        (
            "program a path \"/bin/a b\\.c #d\" as uid e",
            "status >= 1",
            r##"["runuser", "-u", "e", "--", "/bin/a", 'b\.c', "#d"]"##,
        ),
        ("file a path /a", "timestamp > 1 month", "max_age = \"31d\""),
        (
            "file a path /a\nignore content = 'b'",
            "content = 'a'",
            "matches = \"a\", ignore = \"b\"",
        ),
        ("filesystem a path /mnt", "does not exist", "mounted = true, warn = 100"),
        ("host a address a", "failed port 80 protocol http status >= 200", "status = \"200-599\""),
        (
            "host a address a",
            "failed port 80 protocol http status 401 responsetime < 500 milliseconds",
            "status = 401\nresponse_time = { fail = \"500ms\" }",
        ),
        (
            "host a address a",
            "failed port 587 protocol smtp using tls",
            "tcp = \"a:587\"\nstarttls = \"smtp\"",
        ),
        (
            "host a address a",
            "failed port 80 protocol http content != 'Fatal'",
            "not_contains = { matches = \"Fatal\" }",
        ),
        (
            "host a address a",
            "failed port 443 protocol https with ssl options {verify: enable}",
            "status = \"100-399\"\n\n",
        ),
        (
            "host a address a",
            "failed url https://a/ certificate valid 9 days",
            "insecure = true\ntls_expires_within = { fail = \"9d\" }",
        ),
        ("network a interface eth0", "failed link", "link = \"eth0\""),
    ] {
        let import = of_monit(&format!("check {service}\nif {condition} then alert"));
        has(&import, &[keys]);
        assert!(
            import.notes.iter().all(|note| !note.text.starts_with("ignored")),
            "{:?}",
            import.notes
        );
    }
}

#[test]
fn monit_line_that_is_not_translated_exactly_has_a_note() {
    use NoteKind::{Approximated, Mistake, Skipped};
    let import = of_monit(
        "set mailserver a\n username b password hunter2\n\
         check process a with pidfile /a\n\
         group www\n\
         if uptime > 3 days then restart\n\
         if failed port 1 for 2 times within 3 cycles then alert\n\
         if failed port 2 retry 4 then alert\n\
         if failed port 99999 then alert\n\
         if cpu > 5%\n\
         depends on a\n\
         check process b\n\
         if cpu > 5% then alert\n\
         check process c with pidfile /c\n\
         depends on c\n\
         start program = \"/bin/c\n",
    );
    let expected = [
        (1, Skipped),
        (4, Skipped),
        (5, Skipped),
        (6, Approximated),
        (7, Approximated),
        (8, Skipped),
        (9, Mistake),
        (11, Mistake),
        (12, Skipped),
        (14, Mistake),
        (15, Mistake),
        (15, Mistake),
    ];
    assert_eq!(notes(&import), expected, "{:#?}", import.notes);
    assert_eq!((import.found, import.translated), (6, 2));
    assert!(!format!("{import:?}").contains("hunter2"));
}

#[test]
fn monit_service_that_must_not_exist_or_has_a_schedule_is_never_started() {
    let import = of_monit(
        "check process a matching a\nstart program '/a'\nif exist then alert\n\
         check file b path /b\nif exist then alert\n\
         check program c path /c\nevery '0 3 * * *'\nif status != 0 then alert",
    );
    has(&import, &["min = 0, max = 0", "absent = true"]);
    assert_eq!(import.documents.matches("[[").count(), 2, "{}", import.documents);
}

#[test]
fn monit_limit_for_restarts_comes_only_from_a_rule_that_ends_them() {
    let import = of_monit(
        "check process a matching a\nstart program '/a'\nif 3 restarts within 4 cycles then unmonitor\n\
         if 1 restart within 1 cycle then alert\nif 2 restarts within 2 cycles then exec '/b'",
    );
    has(&import, &["times = 3"]);
    assert_eq!((import.translated, notes(&import).pop()), (2, Some((5, NoteKind::Skipped))));
}

#[test]
fn monit_restart_takes_its_dependents_along_and_waits_for_each_end() {
    let folder = tempfile::tempdir().unwrap();
    let root = folder.path().display();
    // A process ends a moment after its stop. A stop by pattern must not hit the shell of the step.
    let control = format!(
        "cd {root}; echo $1 $2 $(pgrep -cf '^/bin/sh -c .*{root}') >>calls; case $2 in
         stop) (sleep 0.3; echo $1 ended >>calls; kill $(cat $1.pid)) & ;;
         start) sleep 60 >/dev/null 2>&1 & echo $! >$1.pid;; esac"
    );
    fs::write(folder.path().join("ctl"), control).unwrap();
    let service = |name: &str, more: &str| {
        let programs = ["start", "stop"]
            .map(|verb| format!("{verb} program '/bin/sh {root}/ctl {name} {verb}'\n"));
        format!("check process {name} pidfile {root}/{name}.pid\n{}{more}\n", programs.concat())
    };
    let text = service("web", "depends on app, db")
        + &service("db", "if failed port 1 then restart")
        + &service("app", "depends on db");
    let documents: toml_edit::DocumentMut = of_monit(&text).documents.parse().unwrap();
    let runbooks = documents["runbook"].as_array_of_tables().unwrap();
    let restart = runbooks.iter().find(|one| one["name"].as_str() == Some("db-port-1")).unwrap();
    let calls = || {
        fs::write(folder.path().join("calls"), "").unwrap();
        assert!(
            Command::new("/bin/sh")
                .args(["-c", restart["step"][0]["run"].as_str().unwrap()])
                .status()
                .unwrap()
                .success()
        );
        fs::read_to_string(folder.path().join("calls"))
            .unwrap()
            .replace(" 0", "")
            .replace('\n', ", ")
    };
    let starts = "db start, app start, web start, ";
    let first = calls();
    for name in ["app", "web"] {
        let start = Command::new("sh").args([&format!("{root}/ctl"), name, "start"]).status();
        assert!(start.unwrap().success());
    }
    let second = calls();
    assert!(
        Command::new("sh")
            .args(["-c", "kill $(cat *.pid)"])
            .current_dir(&folder)
            .status()
            .unwrap()
            .success()
    );
    assert_eq!(first, "db start, ", "what doesn't run is neither stopped nor started");
    assert_eq!(
        second,
        format!("web stop, web ended, app stop, app ended, db stop, db ended, {starts}")
    );
}

#[test]
fn dense_dependencies_and_huge_includes_come_to_an_end() {
    let service = |n: u32| {
        format!(
            "check process s{n} pidfile /a\nstart program '/a'\ndepends on s{}, s{}\n",
            n - 1,
            n - 2
        )
    };
    for text in
        [String::from_iter((2..200).map(service)), String::from_iter((2..200).rev().map(service))]
    {
        assert_eq!(of_monit(&text).documents.matches("[[check]]").count(), 198);
    }
    let (top, large) = ("include large\n".repeat(9), format!("#{}", "x".repeat(3 << 20)));
    let import = import(&[("monitrc", &top), ("large", &large)], |path| {
        monit(path, &Default::default()).unwrap()
    });
    assert_eq!(notes(&import), [7, 8, 9].map(|line| (line, NoteKind::Mistake)));
}

#[test]
fn jobs_of_two_crontabs_never_share_a_name() {
    let (folder, long) = (tempfile::tempdir().unwrap(), "a".repeat(60));
    let files = [
        ("shop", None),
        ("wiki", None),
        ("crontab", None),
        ("copy", Some("shop")),
        (&format!("{long}1"), None),
        (&format!("{long}2"), None),
    ];
    let names = files.map(|(name, user)| {
        fs::write(folder.path().join(name), "0 2 * * * /srv/backup.sh\n").unwrap();
        let documents = cron(&folder.path().join(name), &cron_options(user)).unwrap().documents;
        documents.lines().find(|line| line.starts_with("job ")).unwrap().to_owned()
    });
    assert_eq!(std::collections::BTreeSet::from_iter(&names).len(), names.len(), "{names:?}");
}

#[test]
fn no_import_copies_a_password_and_the_mesh_gets_no_line_of_a_crontab() {
    let commands =
        "command[db]=/a/check_mysql -u nagios -p plum\ncommand[port]=/a/check_tcp -p 22\n";
    let nrpe = import(&[("nrpe.cfg", commands)], |path| nrpe(path, &Default::default()).unwrap());
    let monit = of_monit(
        "check program a path '/bin/redis-cli -a plum ping'\nif status != 0 then alert\n\
         check process b pidfile /b\nstart program '/bin/b --password plum'\n\
         check host c address c\n\
         if failed port 80 protocol http with http headers [X-Api-Key: plum] then alert\n\
         if failed port 6379 send 'AUTH plum' expect OK then alert\n",
    );
    assert_eq!((nrpe.translated, notes(&nrpe)), (1, vec![(1, NoteKind::Skipped)]));
    let refused = monit.notes.iter().filter(|it| it.text.contains("`hearten secret set`"));
    assert_eq!(Vec::from_iter(refused.map(|it| it.line)), [2, 3, 6, 7], "{monit:#?}");
    let cron = of_cron("0 1 * * * mysqldump -pplum\n0 2 * * * /srv/sync pear\n", Some("root"));
    has(&cron, &["before its command: eval \"$(hearten job run db-1-user-root-mysqldump --cron"]);
    assert!(!format!("{nrpe:?}{monit:?}{cron:?}").contains("plum"));
    let sent = crate::without_crontab_lines(&cron.documents);
    assert!(cron.documents.contains("pear") && !sent.contains("pear"), "{sent}");
    assert_eq!(sent.lines().count(), cron.documents.lines().count());
}

#[test]
fn includes_are_followed_in_a_copy_of_a_folder_but_not_in_a_circle() {
    let files = [
        ("monitrc", "include /etc/not-installed/conf.d/*\ninclude /no/such/file"),
        ("conf.d/a", "check file a with path /a\r\ninclude ../monitrc\r\n"),
    ];
    let import =
        import(&files, |path| monit(path, &[("role".into(), "db".into())].into()).unwrap());
    has(&import, &["file = \"/a\"\nwhere = { role = \"db\" }"]);
    let kinds = [(2, NoteKind::Mistake), (1, NoteKind::Approximated), (2, NoteKind::Skipped)];
    assert_eq!(notes(&import), kinds, "{:#?}", import.notes);
}

#[test]
fn no_part_of_a_monit_file_causes_a_panic_or_invalid_documents() {
    let text = "set daemon 9 check process é with pidfile \"/a\" start program = \"/b 'c'\" depends on d \
        if failed host é port 80 protocol http with http headers [A: b] for 2 times within 3 cycles then restart \
        else if succeeded then exec \"/e\" check file d path /d if size > 1 kb then stop if 1 restart within 2 cycles then timeout";
    for (at, _) in text.char_indices() {
        of_monit(&text[..at]);
        of_monit(&text[at..]);
    }
}

#[test]
fn cron_job_gets_a_check_and_a_line_with_the_wrapper() {
    let import = of_cron(
        "MAILTO=a\nSHELL = /bin/bash\n30 2 * * * postgres cd / && /opt/dump.sh 'a' $(date +\\%F) >/dev/null%input\n\
         @reboot root /a\n61 * * * * root /a\n@daily root /opt/dump.sh\n* * *\n",
        None,
    );
    has(
        &import,
        &[
            r#"30 2 * * * postgres eval "$(hearten job run db-1-jobs-dump.sh --cron 2>/dev/null)"; cd / && /opt/dump.sh 'a' $(date +\%F) >/dev/null%input"#,
            "cron = \"30 2 * * *\"\ntime_zone = \"Europe/Paris\"\nhost = \"db-1\"\nuser = \"postgres\"",
            "job = \"db-1-jobs-dump.sh-2\"\ncron = \"@daily\"",
        ],
    );
    let kinds = [
        (1, NoteKind::Skipped),
        (4, NoteKind::Skipped),
        (5, NoteKind::Mistake),
        (7, NoteKind::Mistake),
    ];
    assert_eq!((import.found, import.translated, notes(&import)), (5, 2, kinds.into()));
}

#[test]
fn crontab_of_a_user_has_no_column_for_the_user_and_is_not_wrapped_twice() {
    let import =
        of_cron("0 * * * * backup now\n1 * * * * hearten job run old -- /a\n", Some("anna"));
    has(
        &import,
        &[
            "; backup now\n",
            "user = \"anna\"",
            "# 1 * * * * hearten job run old -- /a\n",
            "job = \"old\"",
        ],
    );
    assert_eq!(notes(&of_cron("0 * * * * backup now\n", None)), [(1, NoteKind::Approximated)]);
}

#[test]
fn nrpe_commands_keep_their_user_and_the_last_definition_wins() {
    let files = [
        (
            "nrpe.cfg",
            "nrpe_user=mon\nserver_port=1\ncommand[check_a]=/old\ncommand[b]=/b $ARG1$\ncommand[c]=/c -p<secret>\noops\ninclude_dir=nrpe.d/",
        ),
        ("nrpe.d/deep/a.cfg", "command[check_a]=/new -w 'a<b>'"),
    ];
    let import = import(&files, |path| nrpe(path, &Default::default()).unwrap());
    has(&import, &[r#"command = ["runuser", "-u", "mon", "--", "sh", "-c", "/new -w 'a<b>'"]"#]);
    let skipped = [2, 3, 4, 5].map(|line| (line, NoteKind::Skipped));
    assert_eq!(notes(&import), [&skipped[..], &[(6, NoteKind::Mistake)]].concat());
    assert_eq!((import.found, import.translated), (4, 1));
}

#[test]
fn check_with_the_name_of_a_recipe_is_renamed_but_its_job_is_not() {
    let import = of_monit("check process nginx with pidfile /a\nstart program '/a'\n");
    has(&import, &["name = \"imported-nginx\"", "check = \"imported-nginx\""]);
    let import = of_cron("0 3 * * * hearten job run updates -- /a\n", Some("root"));
    has(&import, &["name = \"imported-updates\"", "job = \"updates\""]);
}
