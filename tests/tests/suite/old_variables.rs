//! The variables of the first release, such as `HEARTEN_PEER`.

use anyhow::{Result, ensure};
use std::fs;
use tests::Mesh;

fn check(command: &str) -> String {
    format!("[[check]]\nname = 'web'\ncommand = '{command}'\n")
}

#[test]
fn old_variable_is_refused_only_in_a_new_or_changed_document() -> Result<()> {
    let mesh = Mesh::of(&[""])?;
    let file = mesh.folder().join("old.toml").display().to_string();
    let refuses = |text: &str, replacement: &str| {
        fs::write(&file, text)?;
        for command in [&["apply", &file][..], &["document", "validate", &file]] {
            let (code, said) = mesh[0].fails(command)?;
            ensure!(code == 1 && said.contains(&format!("; write {replacement}")), "{said}");
        }
        Ok(())
    };
    refuses(
        "[[notifier]]\nname = 'log'\nkind = 'command'\nrun = 'echo $HEARTEN_NEWS'\n",
        "HEARTEN_EVENT",
    )?;
    refuses(&check("printenv HEARTEN_PEER"), "HEARTEN_HOST")?;
    refuses(&check("echo $HEARTEN_PEER"), "HEARTEN_HOST")?;

    // Releases have stored this file with the new name.
    mesh.apply(&check("echo $HEARTEN_HOST"))?;
    mesh[0].ok(&["apply", "--check", &file])?;
    mesh[0].ok(&["apply", &file])?;

    refuses(&check("echo on $HEARTEN_PEER"), "HEARTEN_HOST")?;
    mesh[0].ok(&["document", "upgrade", &file])?;
    mesh[0].ok(&["apply", &file])?;

    mesh.apply(&check("echo $HEARTEN_PEERS"))?;
    mesh.apply(&check("HEARTEN_PEER=a; echo $HEARTEN_PEER"))?;
    Ok(())
}

#[test]
fn script_in_a_file_gets_the_old_variable() -> Result<()> {
    let mesh = Mesh::of(&[""])?;
    let script = mesh.folder().join("check.sh");
    fs::write(&script, "echo \"on $HEARTEN_PEER\"")?;
    mesh.apply(&check(&format!("sh {}", script.display())))?;
    let run = mesh[0].json(&["check", "run", "web"])?;
    ensure!(run["summary"] == format!("on {}", mesh[0].name), "{run}");
    Ok(())
}

#[test]
fn agent_does_not_start_if_it_is_asked_for_the_old_values() -> Result<()> {
    let mut mesh = Mesh::of(&[""])?;
    let host = &mut mesh.hosts[0];
    host.stop()?;
    host.spawn(&["run"], &[("HEARTEN_COMPAT", "1")])?;
    ensure!(host.ended()? != 0 && host.logged("HEARTEN_COMPAT=1 is no longer") > 0);
    host.start_with(&["run"], &[("HEARTEN_COMPAT", "0")])
}
