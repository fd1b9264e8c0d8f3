//! Commands for CI and for many hosts: diffs, checks on request, rolling runs, live output, labels and names.

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use std::{
    fs,
    io::{BufRead, BufReader},
    process::Stdio,
};
use tests::{Host, Mesh, until};

/// The exit code and the output of a command.
fn ended(host: &Host, arguments: &[&str]) -> Result<(i32, String)> {
    let output = host.hearten(arguments)?;
    eprintln!("{}", String::from_utf8_lossy(&output.stderr));
    Ok((output.status.code().context("an exit code")?, String::from_utf8(output.stdout)?))
}

#[test]
fn dry_run_shows_each_changed_line_and_check_reports_drift() -> Result<()> {
    let mesh = Mesh::sized(1)?;
    let text = "[[runbook]]\nname = \"x\"\non = { operator = true }\n\n[[runbook.step]]\nname = \"clean\"\nrun = \"true\"\n";
    mesh.apply(text)?;
    let file = mesh.folder().join("documents.toml").to_string_lossy().into_owned();
    let (check, revision) = (["apply", "--check", &file], mesh[0].revision()?);
    assert_eq!(ended(&mesh[0], &check)?, (0, "nothing would change\n".to_owned()));

    fs::write(&file, text.replace("\"true\"", "\"rm -rf /srv/cache\""))?;
    let diff = mesh[0].ok(&["apply", "--dry-run", &file])?;
    ensure!(diff.contains("-run = \"true\"\n+run = \"rm -rf /srv/cache\"\n"), "{diff}");
    assert_eq!(ended(&mesh[0], &check)?, (9, diff));
    let listed = mesh[0].json(&["apply", "--dry-run", &file])?;
    ensure!(listed["changes"][0]["diff"].as_str().is_some_and(|diff| diff.contains("+run")));
    assert_eq!(mesh[0].revision()?, revision);
    Ok(())
}

#[test]
fn check_runs_on_other_hosts_and_its_history_outlives_a_restart() -> Result<()> {
    let mut mesh = Mesh::of(&["role=db", "role=web", "role=web"])?;
    let folder = mesh.folder();
    mesh.apply(&format!(
        r#"
[[check]]
name       = "queue"
where      = {{ role = "web" }}
every      = "200ms"
fail_after = 1
command    = "if test -e {0}/$HEARTEN_HOST.full; then echo 'too long | length=90;;50'; exit 2; fi; echo 'short | length=3;;50'"
"#,
        folder.display()
    ))?;
    let laptop = mesh.laptop("bob", &["--role", "approver"])?;
    ensure!(laptop.ok(&["check", "run", "queue", "--host", "h2"])?.contains("short"));
    laptop.refused(&["check", "run", "queue"], 2, &["--host"])?;
    fs::write(folder.join("h3.full"), "")?;
    let (code, table) = ended(&laptop, &["check", "run", "queue", "--where", "role=web"])?;
    let rows =
        regex::Regex::new(r"h2 +pass .* short\nh3 +fail .* too long\n\nqueue passes on 1 of 2")?;
    ensure!(code == 7 && rows.is_match(&table), "{code}: {table}");

    let show = ["check", "show", "queue", "--period", "hour"];
    let has_failure = |drawn: &str| {
        let strip = |host| drawn.lines().find(|line| line.starts_with(host)).unwrap_or_default();
        strip("h3 ").contains('█') && strip("h2 ").contains("▁") && !strip("h2 ").contains('█')
    };
    let drawn = until("the failure is drawn", || {
        laptop.ok(&show).ok().filter(|drawn| has_failure(drawn) && drawn.contains("h3 length: 90"))
    })?;
    ensure!(drawn.contains("h3 length: 90, fails above 50"), "{drawn}");
    ensure!(laptop.ok(&["check", "show", "queue", "--host", "h2"])?.contains("h2 length: 3,"));

    mesh.hosts[2].stop()?;
    let (code, table) = ended(&laptop, &["check", "run", "queue", "--all"])?;
    ensure!(code == 7 && table.contains("not run"), "{code}: {table}");
    ensure!(laptop.ok(&show)?.contains("\nh3: "), "a host that is down has no strip");
    fs::remove_file(folder.join("h3.full"))?;
    mesh.hosts[2].start()?;
    until("the failure is still known", || laptop.ok(&show).ok().filter(|it| has_failure(it)))?;
    Ok(())
}

#[test]
#[ignore = "slow"]
fn rolling_run_stops_at_the_host_whose_check_no_longer_passes() -> Result<()> {
    let mut mesh = Mesh::of(&["role=web"; 3])?;
    let folder = mesh.folder();
    // The interval is so long that only a run on request notices a failure.
    mesh.apply(&format!(
        r#"
[[check]]
name    = "web"
every   = "1h"
pass_after = 1
command = "! cat {0}/$HEARTEN_HOST.broken"

[[check]]
name       = "old-problem"
every      = "200ms"
fail_after = 1
command    = "exit 2"

[[runbook]]
name     = "deploy"
on       = {{ operator = true }}
cooldown = "0s"
step     = [{{ name = "deploy", run = "cd {0}; echo $HEARTEN_HOST >> order; cp $HEARTEN_HOST.bug $HEARTEN_HOST.broken; true" }}]
"#,
        folder.display()
    ))?;
    let laptop = mesh.laptop("bob", &["--role", "approver"])?;
    until("each host has a verdict", || {
        let passes = |host: &&Host| {
            let shown = laptop.json(&["host", "show", &host.name]).unwrap_or_default();
            let mut checks = shown["checks"].as_array().into_iter().flatten();
            checks.any(|check| check["name"] == "web" && check["verdict"] == "pass")
        };
        (mesh.hosts.iter().filter(passes).count() == 3).then_some(())
    })?;
    let run = ["runbook", "run", "deploy", "--where", "role=web", "--reason", "a release"];
    let planned = laptop.json(&[&run[..], &["--dry-run"]].concat())?;
    let planned: Vec<[String; 1]> = serde_json::from_value(planned["batches"].clone())?;
    let planned = planned.concat();
    let leader = mesh.leader()?;
    assert_eq!(planned[2], mesh[leader].name);
    let order = || fs::read_to_string(folder.join("order")).unwrap_or_default();
    assert_eq!(order(), "");

    let summary = laptop.ok(&run)?;
    ensure!(summary.ends_with("deploy is done on 3 of 3 hosts\n"), "{summary}");
    assert_eq!(order(), planned.join("\n") + "\n");

    fs::remove_file(folder.join("order"))?;
    fs::write(folder.join(format!("{}.bug", planned[1])), "502 Bad Gateway")?;
    let (code, summary) =
        ended(&laptop, &[&run[..], &["--recover-within", "3s", "--json"]].concat())?;
    let hosts = serde_json::from_str::<Value>(&summary)?["hosts"].take();
    let results: Vec<&Value> = (0..3).map(|place| &hosts[place]["result"]).collect();
    assert_eq!(results, ["done", "failed", "not-started"]);
    ensure!(code == 7 && summary.contains("502 Bad Gateway"), "{code}: {summary}");
    assert_eq!(order(), planned[..2].join("\n") + "\n");
    Ok(())
}

#[test]
fn follow_prints_output_while_the_step_runs_on_another_host() -> Result<()> {
    let mesh = Mesh::sized(2)?;
    let go_on = mesh.folder().join("go-on");
    mesh.apply(&format!(
        r#"
[[runbook]]
name = "migrate"
on   = {{ operator = true }}
step = [{{ name = "migrate", run = "echo table one; until test -e {}; do sleep 0.1; done; echo table two; exit 1" }}]
"#,
        go_on.display()
    ))?;
    let opened =
        mesh[0].json(&["runbook", "run", "migrate", "--host", "h2", "--reason", "a test"])?;
    let mut follow =
        mesh[0].command(&["incident", "follow", opened["id"].as_str().context("an ID")?]);
    let mut follow = follow.stdout(Stdio::piped()).spawn()?;
    let mut printed = Vec::new();
    for line in BufReader::new(follow.stdout.take().context("its output")?).lines() {
        let line = line?;
        if line.ends_with("| table one") {
            fs::write(&go_on, "")?;
        }
        printed.extend(line.split_once("| ").map(|(_, output)| output.to_owned()));
    }
    assert_eq!(printed, ["table one", "table two"]);
    assert_eq!(follow.wait()?.code(), Some(7));
    Ok(())
}

#[test]
fn ignoring_writes_its_key_and_still_takes_back_an_old_label() -> Result<()> {
    let mesh = Mesh::sized(1)?;
    let check = |name| format!("[[check]]\nname = '{name}'\ncommand = 'true'\nevery = '1s'\n");
    let old = "[[host]]\nname = 'h1'\nlabels = { ignored_1 = 'old' }\n";
    mesh.apply(&(check("old") + &check("new") + old))?;
    let only_runs = |name: &str, ignored: &str| {
        until("only the other check runs", || {
            let shown = mesh[0].json(&["host", "show", "h1"]).ok()?;
            let checks = Vec::from_iter(shown["checks"].as_array()?.iter().map(|it| &it["name"]));
            (checks == [name] && shown["ignored"] == serde_json::json!([ignored])).then_some(())
        })
    };
    only_runs("new", "old")?;
    mesh[0].ok(&["ignore", "new"])?;
    mesh[0].ok(&["ignore", "old", "--undo"])?;
    only_runs("old", "new")?;
    let text = mesh[0].ok(&["document", "show", "host/h1"])?;
    ensure!(text.contains(r#"ignore = ["new"]"#) && !text.contains("ignored_1"), "{text}");
    Ok(())
}

#[test]
fn host_gets_labels_a_pause_and_a_new_name_from_a_laptop() -> Result<()> {
    let mesh = Mesh::of(&["", "zone=a"])?;
    let laptop = mesh.laptop("bob", &["--role", "admin"])?;
    let id = laptop.json(&["host", "show", "h2"])?["id"].take();
    laptop.ok(&["host", "label", "h2", "role=web", "rack=7"])?;
    laptop.ok(&["host", "label", "h2", "rack-"])?;
    laptop.refused(&["host", "label", "h2", "zone-"], 5, &["hearten.toml"])?;
    laptop.refused(&["host", "rename", "h2", "h1"], 5, &["h1"])?;

    laptop.ok(&["host", "rename", "h2", "web-1"])?;
    let renamed = laptop.json(&["host", "show", "web-1"])?;
    assert_eq!(renamed["id"], id);
    assert_eq!(renamed["labels"], serde_json::json!({ "role": "web", "zone": "a" }));
    ensure!(fs::read_to_string(mesh[1].data.join("hearten.toml"))?.contains("\"web-1\""));
    laptop.refused(&["document", "show", "host/h2"], 3, &[])?;

    laptop.ok(&["pause", "--host", "web-1", "--reason", "a new disk"])?;
    ensure!(ended(&laptop, &["status"])?.1.contains("a new disk"));
    laptop.ok(&["pause", "--host", "web-1", "--for", "1s", "--reason", "shorter"])?;
    let unpaused = String::from_utf8(mesh[1].hearten(&["unpause"])?.stderr)?;
    ensure!(unpaused.contains("hearten unpause --host web-1"), "{unpaused}");
    mesh.apply("[[runbook]]\nname = \"x\"\non = { operator = true }\nstep = [{ name = \"x\", run = \"true\" }]")?;
    let run = [
        "runbook",
        "run",
        "x",
        "--where",
        "role=web",
        "--reason",
        "a test",
        "--recover-within",
        "1s",
    ];
    let (code, summary) = ended(&laptop, &run)?;
    ensure!(code == 7 && summary.contains("it is paused: a new disk"), "{summary}");
    ensure!(mesh.incidents(0)?.is_empty());
    laptop.ok(&["unpause", "--host", "web-1"])?;
    ensure!(!ended(&laptop, &["status"])?.1.contains("a new disk"));
    Ok(())
}

#[test]
fn ordered_reboot_waits_while_it_would_end_the_quorum() -> Result<()> {
    let mut mesh = Mesh::sized(3)?;
    let mark = mesh.folder().join("rebooted");
    let step = format!(
        "{{ name = \"reboot\", run = \"touch {}\", reboot = true, settle = \"1m\" }}",
        mark.display()
    );
    mesh.apply(&format!(
        "[[runbook]]\nname = \"reboot\"\non = {{ operator = true }}\nstep = [{step}]"
    ))?;
    mesh.hosts[2].stop()?;
    until("h3 has stopped", || mesh[0].peer("h3").filter(|host| host["state"] == "stopped"))?;
    mesh[0].ok(&["runbook", "run", "reboot", "--host", "h2", "--reason", "a new kernel"])?;
    mesh.incident(0, "it is held", |one| one["waiting"]["code"] == "quorum-lost")?;
    ensure!(!mark.exists());
    mesh.hosts[2].start()?;
    until("the step runs", || mark.exists().then_some(()))
}
