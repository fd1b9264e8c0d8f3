//! Drills, rehearsals and track records of a real mesh.

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use std::fs;
use tests::{Hook, Host, Mesh, until};

/// The check fails while the file `broken` exists. Only the second step removes it.
fn documents(mesh: &Mesh, hook: &Hook, mode: &str) -> String {
    format!(
        r#"
[[notifier]]
name = "pager"
kind = "webhook"
url  = "{}"

[[check]]
name       = "web"
every      = "200ms"
fail_after = 1
flapping   = false
command    = "test ! -e {1}/broken"

[[runbook]]
name     = "web"
on       = {{ check = "web" }}
mode     = "{mode}" # for now
cooldown = "0s"
repeat   = {{ within = "0s" }}
step     = [
    {{ name = "reload", run = "true", settle = "300ms" }},
    {{ name = "restart", run = "rm {1}/broken", settle = "1s" }},
]
"#,
        hook.url(),
        mesh.folder().display()
    )
}

fn write(mesh: &Mesh, name: &str, text: &str) -> Result<String> {
    let file = mesh.folder().join(name);
    fs::write(&file, text)?;
    Ok(file.to_string_lossy().into_owned())
}

fn ended(host: &Host, arguments: &[&str]) -> Result<(Option<i32>, String)> {
    let output = host.hearten(arguments)?;
    eprintln!("{}", String::from_utf8_lossy(&output.stderr));
    Ok((output.status.code(), String::from_utf8(output.stdout)?))
}

#[test]
#[ignore = "slow"]
fn drill_finds_a_surprise_in_a_live_mesh_and_changes_nothing() -> Result<()> {
    let (mesh, hook) = (Mesh::with_http(3)?, Hook::listen()?);
    let text = documents(&mesh, &hook, "auto");
    mesh.apply(&text)?;
    let (files, tests) = (write(&mesh, "mesh.toml", &text)?, mesh.folder().join("found.toml"));
    let (tests, page) = (tests.to_string_lossy(), || {
        tests::web::get(mesh[2].http.unwrap_or_default(), "/drill", "")
    });
    ensure!(page()?.body.contains("No drill yet"));

    let (code, printed) = ended(&mesh[0], &["drill", "--tests", &tests])?;
    ensure!(code == Some(7) && printed.contains("→ add a second notifier"), "{printed}");
    ensure!(page()?.body.contains("The drill found 1 surprise"));
    let (code, printed) = ended(&mesh[0], &["test", &files, &tests])?;
    ensure!(code != Some(0) && printed.contains("1 failed"), "{printed}");
    mesh[0].refused(&["drill", "--tests", &tests], 5, &["exists"])?;

    // The remedy ends the surprise, and makes its test pass.
    let second = format!(
        "{text}\n[[notifier]]\nname = \"mail\"\nkind = \"webhook\"\nurl = \"{}\"\n",
        hook.url()
    );
    let files = write(&mesh, "mesh.toml", &second)?;
    assert_eq!(mesh[0].json(&["drill", "--documents", &files])?["surprises"], json!([]));
    mesh[0].ok(&["test", &files, &tests])?;
    ensure!(page()?.body.contains("The drill found 1 surprise"), "files are not the mesh");

    let loss = mesh[0].ok(&["drill", "--host", "h2"])?;
    ensure!(
        loss.contains("h2 is unreachable") && loss.contains("notified through \"pager\""),
        "{loss}"
    );
    mesh[0].refused(&["drill", "--host", "h9"], 3, &["no host \"h9\""])?;
    ensure!(mesh.incidents(0)?.is_empty() && hook.taken().is_empty() && mesh[0].revision()? == 1);

    let ci = Host::new(&mesh.folder(), "ci")?;
    ci.refused(&["drill", "--documents", &files], 6, &["[[host]]"])?;
    let hosts = write(&mesh, "hosts.toml", "[[host]]\nname = \"a\"\n[[host]]\nname = \"b\"")?;
    let (code, printed) = ended(&ci, &["drill", "--documents", &files, &hosts])?;
    ensure!(code == Some(7) && printed.contains("it has the only voter"), "{printed}");
    Ok(())
}

#[test]
fn rehearsal_uses_what_steps_achieved_and_guesses_nothing() -> Result<()> {
    let (mesh, hook) = (Mesh::sized(1)?, Hook::listen()?);
    let text = documents(&mesh, &hook, "auto");
    mesh.apply(&text)?;
    fs::write(mesh.folder().join("broken"), "")?;
    let id = mesh.incident(0, "a repair", |one| one["state"] == "resolved")?["id"].take();
    let rehearse = |text: &str| {
        mesh[0].json(&["apply", "--rehearse", "30d", &write(&mesh, "new.toml", text)?])
    };
    let new =
        |text: &str| Ok::<Value, anyhow::Error>(rehearse(text)?["incidents"][0]["new"].take());

    let same = rehearse(&text)?;
    ensure!(same["agreeing"] == 1 && same["present"]["repaired"] == 1, "{same:#}");
    assert_eq!(same["incidents"][0]["present"]["steps"], json!(["reload", "restart"]));

    let without = |step: &str| {
        text.lines().filter(|line| !line.contains(step)).collect::<Vec<_>>().join("\n")
    };
    let faster = new(&without("\"reload\"").replace("\"restart\"", "\"renamed\""))?;
    ensure!(
        faster["steps"] == json!(["renamed"]) && faster["repaired_after_ms"].is_u64(),
        "{faster}"
    );
    assert_eq!(
        new(&text.replace("\"true\"", "\"sync\""))?["unknown"],
        "step \"reload\" did not run then"
    );
    assert_eq!(
        new(&text.replace("test !", "test -d /srv -a !"))?["unknown"],
        "check \"web\" tests something else now"
    );
    let added = rehearse(&format!("{text}[[check]]\nname = \"disk\"\ncommand = \"true\""))?;
    assert_eq!(added["new_checks"], json!(["disk"]));
    assert_eq!(mesh[0].revision()?, 1);

    // A reviewer sees the table of the author.
    let bob = mesh.laptop("bob", &["--role", "author"])?;
    let file = write(&mesh, "new.toml", &text.replace("\"auto\"", "\"ask\""))?;
    let table = mesh[0].ok(&["apply", "--rehearse", "30d", &file])?;
    let rows = regex::Regex::new(r"repaired +1 +1 +0\nnotified +0 +0 +1\n")?;
    ensure!(rows.is_match(&table) && table.contains("1 of them would end differently"), "{table}");
    let proposal =
        mesh[0].json(&["apply", "--rehearse", "30d", "--propose", &file])?["proposal"].take();
    let review = bob.ok(&["review", proposal.as_str().context("an ID")?])?;
    ensure!(rows.is_match(&review), "{review}");

    let test = write(
        &mesh,
        "test.toml",
        &mesh[0].ok(&["incident", "test", id.as_str().context("an ID")?])?,
    )?;
    mesh[0].ok(&["test", &write(&mesh, "now.toml", &text)?, &test])?;
    ensure!(mesh[0].fails(&["test", &file, &test]).is_ok(), "with `ask`, no step runs");
    mesh[0].refused(&["incident", "test", "INC-9999"], 3, &["INC-9999"])?;
    Ok(())
}

#[test]
#[ignore = "slow"]
fn record_counts_real_repairs_and_an_operator_signs_the_promotion() -> Result<()> {
    let (mesh, hook) = (Mesh::sized(1)?, Hook::listen()?);
    // After a step that fails, the credit doesn't depend on how soon the check passes.
    mesh.apply(&documents(&mesh, &hook, "shadow").replace("\"true\"", "\"false\""))?;
    let (host, record) = (&mesh[0], || mesh[0].json(&["runbook", "record", "web"]));
    // Messages suggest this command without a reason.
    host.refused(&["deny", "INC-9999"], 3, &["INC-9999"])?;
    ensure!(host.ok(&["runbook", "record", "web"])?.contains("too few to judge"));
    host.refused(&["runbook", "promote", "web", "--yes"], 4, &["too few cases", "--force"])?;
    host.refused(&["runbook", "promote", "web", "--force"], 1, &["nothing was signed"])?;
    assert_eq!(host.revision()?, 1);
    ensure!(
        host.ok(&["runbook", "promote", "web", "--force", "--yes"])?
            .contains("+mode     = \"ask\" # for now")
    );

    let broken = mesh.folder().join("broken");
    let asks = |one: &Value| one["waiting"]["code"] == "awaiting-approval";
    let is_over = || until("the end", || (host.status()?["incidents"]["open"] == 0).then_some(()));
    fs::write(&broken, "")?;
    mesh.incident(0, "a request", asks)?;
    fs::remove_file(&broken)?;
    is_over()?;
    for _ in 0..10 {
        assert_eq!(record()?["recommended_mode"], Value::Null);
        fs::write(&broken, "")?;
        host.ok(&[
            "approve",
            mesh.incident(0, "a request", asks)?["id"].as_str().context("an ID")?,
        ])?;
        is_over()?;
    }
    let earned = record()?;
    assert_eq!(earned["ended_by_itself"], json!({ "times": 1, "of": 1 }));
    assert_eq!(
        earned["steps"][1],
        json!({ "name": "restart", "helped": { "times": 10, "of": 10 } })
    );
    assert_eq!(
        (&earned["recommended_mode"], &earned["useless_steps"]),
        (&Value::Null, &json!(["reload"]))
    );
    assert_eq!(earned["mode"], "ask", "nothing promotes itself");
    host.refused(&["runbook", "promote", "web", "--yes"], 4, &["the problem came back"])?;
    host.ok(&["runbook", "promote", "web", "--force", "--yes"])?;
    assert_eq!(record()?["mode"], "auto");
    host.refused(&["runbook", "promote", "web"], 5, &["already"])?;
    Ok(())
}

#[test]
fn rehearsal_shows_the_removal_of_a_maintenance() -> Result<()> {
    let (mesh, hook) = (Mesh::sized(1)?, Hook::listen()?);
    let text = documents(&mesh, &hook, "auto");
    mesh.apply(&format!(
        "{text}[[maintenance]]\nname = \"always\"\ncron = \"0 * * * *\"\nlasts = \"1h\""
    ))?;
    fs::write(mesh.folder().join("broken"), "")?;
    mesh.incident(0, "a hold", |one| one["state"] == "waiting")?;
    let result = mesh[0].json(&[
        "apply",
        "--rehearse",
        "1d",
        "--prune",
        &write(&mesh, "new.toml", &text)?,
    ])?;
    assert_eq!(result["incidents"][0]["present"]["held"], "maintenance");
    assert_eq!(result["incidents"][0]["new"]["unknown"], "step \"reload\" did not run then");
    Ok(())
}

#[test]
fn rehearsal_keeps_a_freeze_that_still_lasts() -> Result<()> {
    let (mesh, hook) = (Mesh::sized(1)?, Hook::listen()?);
    let text = documents(&mesh, &hook, "auto");
    mesh.apply(&text)?;
    mesh[0].ok(&["freeze", "--reason", "test"])?;
    fs::write(mesh.folder().join("broken"), "")?;
    mesh.incident(0, "a hold", |one| one["state"] == "waiting")?;
    let result = mesh[0].json(&["apply", "--rehearse", "1d", &write(&mesh, "new.toml", &text)?])?;
    ensure!(result["agreeing"] == 1 && result["present"]["held_back"] == 1, "{result:#}");
    Ok(())
}

#[test]
#[ignore = "slow"]
fn rehearsal_does_not_know_which_of_two_steps_has_helped_a_slow_service() -> Result<()> {
    let (mesh, hook) = (Mesh::sized(1)?, Hook::listen()?);
    let broken = mesh.folder().join("broken");
    let text = documents(&mesh, &hook, "auto")
        .replace("run = \"rm ", "run = \"ls ")
        .replace("\"1s\"", "\"1m\"");
    mesh.apply(&text)?;
    for count in 1..=2 {
        fs::write(&broken, "")?;
        mesh.incident(0, "both steps", |one| {
            one["state"] == "verifying" && one["attempts"][1]["outcome"] == "succeeded"
        })?;
        // The service needs this time to start.
        std::thread::sleep(std::time::Duration::from_secs(3));
        fs::remove_file(&broken)?;
        until("the end", || {
            let all = mesh.incidents(0).ok()?;
            (all.iter().filter(|one| one["state"] == "resolved").count() == count).then_some(())
        })?;
    }
    for dropped in ["\"reload\"", "\"restart\""] {
        let new =
            text.lines().filter(|line| !line.contains(dropped)).collect::<Vec<_>>().join("\n");
        let result =
            mesh[0].json(&["apply", "--rehearse", "1d", &write(&mesh, "new.toml", &new)?])?;
        ensure!(result["new"]["unknown"] == 2 && result["present"]["unknown"] == 0, "{result:#}");
    }
    Ok(())
}
