//! Fencing with a secret: a neighbor cuts the power with a password that never leaves its host.

use serde_json::Value;
use std::{
    fs::{self, Permissions},
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
};
use tests::Mesh;

const PASSWORD: &str = "correct horse/battery&staple";

/// A fence agent that follows the usual interface, keeps the power state in a file, and prints too
/// much.
const AGENT: &str = r#"#!/bin/sh
cd FOLDER
while IFS= read -r line; do
    echo "$line" >> told
    case $line in
        action=*) action=${line#action=};;
        password=*) password=${line#password=};;
    esac
done
echo "logging in with $password"
printf %s "$password" | base64
case $action in
    off) echo 2 > power;;
    status) exit "$(cat power)";;
esac
"#;

const RUNBOOK: &str = r#"
[[runbook]]
name     = "host-is-silent"
on       = { host = "silent" }
cooldown = "0s"

[[runbook.step]]
name    = "power off"
fence   = { agent = "FOLDER/agent", action = "off", params = { ip = "label:bmc", password = "secret:bmc-password" } }
timeout = "10s"

[[runbook.step]]
name    = "take over"
by      = "neighbor"
needs   = "power off"
run     = "echo $HEARTEN_HOST >> FOLDER/taken"
timeout = "10s"

[[runbook.step]]
name    = "tell"
by      = "leader"
http    = { method = "POST", url = "URL/hosts", headers = { authorization = "Bearer ${secret:desk-token}" }, body = '{"host":"${HEARTEN_HOST}"}', status = 201 }
"#;

fn is_about<'a>(name: &'a str, state: &'a str) -> impl Fn(&Value) -> bool + 'a {
    move |incident| incident["host"] == *name && incident["state"] == *state
}

/// Returns all files in a folder that contain these bytes.
fn holding(folder: &Path, wanted: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).expect("a test that cannot go on has failed").flatten() {
        let path = entry.path();
        if path.is_dir() {
            found.extend(holding(&path, wanted));
        } else if let Ok(bytes) = fs::read(&path)
            && bytes.windows(wanted.len()).any(|part| part == wanted.as_bytes())
        {
            found.push(path);
        }
    }
    found
}

#[test]
#[ignore = "needs openipmi"]
fn neighbor_fences_a_host_without_leaking_the_password() {
    let mut mesh = Mesh::sized(3).unwrap();
    mesh.describe(|host| format!("labels = {{ bmc = \"10.0.1.{}\" }}", host + 1)).unwrap();
    let folder = mesh.folder();
    let http_mock = tests::HttpMock::open().unwrap();
    let place = |text: &str| {
        text.replace("FOLDER", &folder.to_string_lossy()).replace("URL", &http_mock.url())
    };
    let agent = folder.join("agent");
    test_support::write_script(&agent, &place(AGENT)).unwrap();
    fs::write(folder.join("power"), "0").unwrap();
    mesh.apply(&place(RUNBOOK)).unwrap();

    // No host has the password, so none can act. A person is notified with the reason.
    let lost = mesh.follower().unwrap();
    let name = mesh[lost].name.clone();
    mesh.hosts[lost].kill().unwrap();
    let incident = mesh.incident(0, "it comes to nothing", is_about(&name, "handed-over")).unwrap();
    let attempts = incident["attempts"].as_array().unwrap();
    assert!(attempts.iter().all(|attempt| attempt["outcome"] == "refused"), "{attempts:#?}");
    let message = attempts[0]["output"].as_str().unwrap();
    assert!(message.contains("cannot read secret \"bmc-password\" on this host"), "{message}");
    assert!(message.contains("secrets.toml"), "{message}");
    assert!(!folder.join("told").exists(), "the agent was not run");
    assert!(!folder.join("taken").exists(), "nothing was taken over");
    mesh.hosts[lost].start().unwrap();
    mesh.incident(0, "it is over", is_about(&name, "resolved")).unwrap();
    mesh.settled().unwrap();

    // A secrets file that others can read is refused. With the right permissions, the host's own
    // password works.
    let secrets = |data: &Path| data.join("secrets.toml");
    for host in &mesh.hosts {
        let path = secrets(&host.data);
        let own = format!("[host.{name}]\nbmc-password = \"{PASSWORD}\"\n");
        let text = format!("bmc-password = \"another\"\ndesk-token = \"t0ken-of-desk\"\n{own}");
        fs::write(&path, text).unwrap();
        fs::set_permissions(&path, Permissions::from_mode(0o640)).unwrap();
    }
    mesh.hosts[lost].kill().unwrap();
    let incident = mesh.incident(0, "it comes to nothing", is_about(&name, "handed-over")).unwrap();
    let message = incident["attempts"][0]["output"].as_str().unwrap();
    assert!(message.contains("chmod 600"), "{message}");
    mesh.hosts[lost].start().unwrap();
    mesh.incident(0, "it is over", |i| i["id"] == incident["id"] && i["state"] == "resolved")
        .unwrap();
    mesh.settled().unwrap();
    for host in &mesh.hosts {
        fs::set_permissions(secrets(&host.data), Permissions::from_mode(0o600)).unwrap();
    }
    mesh.hosts[lost].kill().unwrap();
    let incident = mesh.incident(0, "it is told", is_about(&name, "handed-over")).unwrap();
    let [off, taken, answer] = &incident["attempts"].as_array().unwrap()[..] else {
        panic!("{incident:#}")
    };
    assert_eq!(off["outcome"], "succeeded", "{off:#}");
    assert_eq!(taken["outcome"], "succeeded", "{taken:#}");
    assert_eq!(answer["outcome"], "succeeded", "{answer:#}");
    let message = off["output"].as_str().unwrap();
    assert!(message.starts_with("the host is off: "), "{message}");
    assert!(message.contains("logging in with ***"), "{message}");
    let given = fs::read_to_string(folder.join("told")).unwrap();
    assert!(given.contains(&format!("password={PASSWORD}\n")), "{given}");
    assert!(given.contains(&format!("ip=10.0.1.{}\n", lost + 1)), "{given}");
    assert_eq!(fs::read_to_string(folder.join("taken")).unwrap(), format!("{name}\n"));
    let scenario = mesh[0].ok(&["incident", "explain", incident["id"].as_str().unwrap()]).unwrap();
    assert!(scenario.contains("said on before"), "{scenario}");

    // No other file contains the secrets: not the log, the journal or the agent's output.
    mesh.hosts[lost].start().unwrap();
    let own = |path: &Path| path.ends_with("secrets.toml") || path.parent() == Some(&folder);
    for secret in [PASSWORD, "t0ken-of-desk"] {
        let found = holding(&folder, secret);
        let found: Vec<_> = found.iter().filter(|path| !own(path)).collect();
        assert!(found.is_empty(), "{secret}: {found:?}");
    }
}

#[test]
fn neighbors_ignore_the_power_controller_that_a_host_names_itself() -> anyhow::Result<()> {
    let mut mesh = Mesh::of(&["", "", "bmc=10.9.9.9"])?;
    let folder = mesh.folder();
    let place = |text: &str| text.replace("FOLDER", &folder.to_string_lossy());
    test_support::write_script(&folder.join("agent"), &place(AGENT))?;
    mesh.apply(&place(
        "[[runbook]]\nname = 'fence'\non = { host = 'silent' }\n[[runbook.step]]\nname = 'off'\n\
         fence = { agent = 'FOLDER/agent', action = 'off', params = { ip = 'label:bmc' } }\n",
    ))?;
    mesh.hosts[2].kill()?;
    let incident = mesh.incident(0, "a person takes over", is_about("h3", "handed-over"))?;
    anyhow::ensure!(!folder.join("told").exists(), "the fence agent ran");
    anyhow::ensure!(incident.to_string().contains("[[host]]"), "{incident:#}");
    Ok(())
}
