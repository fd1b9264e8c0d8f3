//! Plugins and built-in checks in a real mesh: findings, repairs and trial runs.

use anyhow::{Context, Result, ensure};
use serde_json::json;
use std::{
    fs,
    time::{Duration, SystemTime},
};
use tests::{Hook, Mesh, parts::program, until};

const DOCUMENTS: &str = r#"
[[check]]
name       = "flag"
every      = "500ms"
fail_after = 1
plugin     = ["PLUGINS/flag.sh", "FOLDER/app/ready"]
where      = { role = { not = ["db", "cache"] }, zone = { matches = "^a$" } }

[[check]]
name       = "after-flag"
every      = "200ms"
fail_after = 1
file       = "FOLDER/after"
depends_on = ["flag"]
where      = { role = ["web", "api"] }

[[check]]
name      = "enough"
every     = "1s"
aggregate = { check = "after-flag", at_least_percent = 100 }

[[runbook]]
name     = "raise-flag"
on       = { check = "flag" }
cooldown = "0s"

[[runbook.evidence]]
run = "ls FOLDER"

[[runbook.step]]
name    = "raise it"
heal    = true
timeout = "20s"
settle  = "500ms"
"#;

#[test]
#[ignore = "needs monitoring-plugins-basic"]
fn plugin_detects_and_repairs_a_failure_and_can_be_tried_out() {
    let mesh = Mesh::of(&["role=web,zone=a", "role=db", ""]).unwrap();
    let folder = mesh.folder();
    let plugins = concat!(env!("CARGO_MANIFEST_DIR"), "/../node/plugins");
    let flag = folder.join("app/ready");
    fs::create_dir_all(folder.join("app")).unwrap();
    fs::write(&flag, "").unwrap();
    fs::write(folder.join("after"), "").unwrap();
    let documents =
        DOCUMENTS.replace("PLUGINS", plugins).replace("FOLDER", &folder.display().to_string());
    let path = folder.join("plugin.toml");
    fs::write(&path, documents).unwrap();
    mesh[0].ok(&["apply", &path.to_string_lossy()]).unwrap();

    // Lists the checks and their hosts.
    let list = mesh[0].json(&["check", "list"]).unwrap();
    let row = &list["checks"][2];
    assert_eq!(
        (&row["name"], &row["kind"], &row["here"]),
        (&json!("flag"), &json!("plugin"), &json!(true))
    );
    assert_eq!(row["where"], "role!=cache,db zone~^a$");
    assert_eq!(mesh[1].json(&["check", "list"]).unwrap()["checks"][2]["here"], false);
    assert!(mesh[0].ok(&["check", "list"]).unwrap().contains("after-flag"));

    // The author tries the plugin.
    let trial = mesh[0].json(&["check", "run", "flag"]).unwrap();
    assert_eq!((&trial["verdict"], &trial["exit_code"]), (&json!("pass"), &json!(0)));
    assert_eq!(trial["summary"], "no findings");
    assert_eq!(mesh[0].fails(&["check", "run", "none"]).unwrap().0, 3);
    assert_eq!(mesh[1].fails(&["check", "run", "flag"]).unwrap().0, 4);

    // The check fails, and the check that depends on it fails, too.
    until("the check passes", || {
        let peer = mesh[0].json(&["host", "show", "h1"]).ok()?;
        let checks = peer["checks"].as_array()?.clone();
        (checks.len() == 2 && checks.iter().all(|check| check["verdict"] == "pass")).then_some(())
    })
    .unwrap();
    fs::remove_file(folder.join("after")).unwrap();
    fs::remove_file(&flag).unwrap();
    let healed = mesh
        .incident(1, "it is healed", |incident| {
            incident["runbook"] == "raise-flag" && incident["state"] == "resolved"
        })
        .unwrap();
    assert!(flag.exists());
    let attempt = &healed["attempts"][0];
    assert_eq!(attempt["outcome"], "succeeded");
    assert_eq!(attempt["output"], format!("done: made {}\n", flag.display()));
    assert_eq!(healed["trigger"]["check"], "flag");

    let (code, shown) = mesh[0].fails(&["check", "run", "after-flag"]).unwrap();
    assert_eq!(code, 7, "{shown}");
}

/// Both hosts see the same file. It is too old only with the settings of the override.
#[test]
#[ignore = "needs python3"]
fn stuck_files_example_uses_its_override_severity_and_owner() -> Result<()> {
    program("python3", "python3")?;
    let (hook, mesh) = (Hook::listen()?, Mesh::of(&["role=mail", "role=mail,queue=express"])?);
    let folder = mesh.folder();
    fs::create_dir(folder.join("app"))?;
    let earlier = SystemTime::now() - Duration::from_secs(120);
    fs::File::create(folder.join("app/letter"))?.set_modified(earlier)?;
    let example = include_str!("../../../node/documents/stuck-files.toml")
        .replace("/usr/local/lib/hearten", concat!(env!("CARGO_MANIFEST_DIR"), "/../node/plugins"))
        .replace("/var/spool", &folder.to_string_lossy())
        .replace("\"1m\"", "\"500ms\"")
        // A failing check is critical by default, so that would prove nothing.
        .replace("\"critical\"", "\"info\"");
    let notifier = "[[notifier]]\nname = 'chat'\nkind = 'webhook'\nrepairs = true";
    mesh.apply(&format!("{example}{notifier}\nurl = '{}'", hook.url()))?;

    let incident = mesh.incident(1, "the file is moved", |one| one["state"] == "resolved")?;
    assert!(folder.join("app.stuck/letter").exists());
    let message = until("the repair is reported", || hook.taken().first().cloned())?;
    for one in [incident, message] {
        let found = json!([one["host"], one["severity"], one["owner"]]);
        assert_eq!(found, json!(["h2", "info", "mail-team"]));
    }
    assert_eq!(mesh.incidents(1)?.len(), 1);
    let listed = mesh[1].ok(&["check", "list"])?;
    assert!(listed.contains("queue=express") && listed.contains("mail-team"), "{listed}");
    Ok(())
}

/// Finds a problem while the file `$1` exists. With a second argument, its analysis crashes.
const PLUGIN: &str = r#"
case $(cat) in
*'"phase":"scan"'*) test ! -e "$1" || echo '{"finding": "stuck"}' ;;
*'"phase":"analyse"'*)
    echo "{\"evidence\": \"spool\", \"by\": \"find\", \"text\": \"$(cat "$1")\"}"
    echo 'a remark' >&2
    exit "${2:-0}" ;;
*) rm "$1" ;;
esac
"#;

#[test]
fn analysis_is_kept_without_evidence_items_and_repairs_are_counted() -> Result<()> {
    let mesh = Mesh::sized(1)?;
    let folder = mesh.folder();
    fs::write(folder.join("plugin"), PLUGIN)?;
    fs::write(folder.join("a"), "traces of healed")?;
    fs::write(folder.join("b"), "traces of uncovered")?;
    let documents = r#"
        [[check]]
        name       = "healed"
        plugin     = ["/bin/sh", "FOLDER/plugin", "FOLDER/a"]
        every      = "500ms"
        timeout    = "20s"
        fail_after = 1

        [[check]]
        name       = "uncovered"
        plugin     = ["/bin/sh", "FOLDER/plugin", "FOLDER/b", "3"]
        every      = "500ms"
        timeout    = "20s"
        fail_after = 1

        [[runbook]]
        name = "heal"
        on   = { check = "healed" }
        step = [{ name = "heal", heal = true, settle = "500ms" }]
    "#;
    mesh.apply(&documents.replace("FOLDER", &folder.to_string_lossy()))?;
    for (check, state) in [("healed", "resolved"), ("uncovered", "waiting")] {
        let incident =
            mesh.incident(0, check, |it| it["trigger"]["check"] == check && it["state"] == state)?;
        let id = incident["id"].as_str().context("an id")?;
        let text = until("it has evidence", || mesh[0].ok(&["incident", "evidence", id]).ok())?;
        ensure!(
            text.contains(&format!("traces of {check}"))
                && text.contains("a remark")
                && text.contains("\"find\""),
            "{text}"
        );
    }
    let stats = mesh[0].json(&["stats", "--by", "plugin"])?["stats"].take();
    ensure!(stats[0]["name"] == "healed" && stats[1].is_null(), "{stats}");
    ensure!(stats[0]["count"] == 1 && stats[0]["helped"] == 1, "{stats}");
    Ok(())
}
