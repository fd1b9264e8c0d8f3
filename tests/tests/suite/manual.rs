//! Runs the commands that the manual shows, on a real mesh, and compares their output.
//!
//! The hosts have the names of the manual, and each page starts with its own documents. Checks run,
//! but all hosts only observe, so no step of an example touches this machine.

use crate::manual_output::is_shown;
use anyhow::{Context, Result, ensure};
use regex::Regex;
use std::{
    fmt::Write as _,
    fs,
    path::{Path, PathBuf},
    process::Stdio,
};
use tests::{Hook, Host, Mesh, hearten, parts::free_port, until};

/// Commands that other tests run, because they wait for a person, or change hosts or keys.
const ELSEWHERE: [&str; 27] = [
    // `mesh_secrets.rs`, `onboarding.rs` and the fleet
    "secret",
    "notifier add",
    "power add",
    "hold lift",
    "undo",
    "try",
    "status --wait",
    "status nginx",
    "doctor --before-reboot",
    "discover",
    "watch",
    "test services.toml",
    "job run",
    // `up.rs` and `membership.rs`
    "up",
    "run",
    "init",
    "join",
    "leave",
    "host remove",
    // `operators.rs`
    "operator rotate",
    // `web_pages.rs`
    "operator invite",
    "operator remove",
    // `recovery.rs`
    "backup",
    "restore",
    "recover",
    // `upgrades.rs`
    "upgrade",
    // `top.rs`
    "top",
];

/// Commands that do not succeed here, with a part of their output. The services of the
/// examples are not installed, and the drill is meant to find something.
const OTHER_ENDS: [(&str, &str); 3] = [
    ("changes", "has no record of changes"),
    ("check run web", "web (http) on web-1: fail"),
    ("drill", "surprise"),
];

/// Their output in the manual needs real services and packages.
const NOT_COMPARED: [&str; 3] = ["changes", "hold list", "status web-1"];

/// A command with one of these words is safe to repeat until the mesh has caught up.
const REPEATABLE: [&str; 9] =
    ["list", "explain", "record", "audit", "doctor", "drill", "--dry-run", "metrics", "readyz"];

/// Gives the commands an incident with evidence that waits for approval.
const PRACTICE: &str = r#"
[[runbook]]
name     = "repair-database"
on       = { operator = true }
cooldown = "0s"
evidence = [{ run = "echo evidence" }]
step     = [{ name = "restore from backup", run = "true", approve = true }]
"#;

/// For pages that use this check without showing it.
const WEB: &str = "[[check]]\nname = \"web\"\nhttp = \"http://127.0.0.1:1/\"\n";

/// The pages in the order in which they are read.
fn pages() -> Result<Vec<PathBuf>> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let mut pages = vec![root.join("README.md")];
    for folder in ["guides", "reference", "explanation"] {
        for page in fs::read_dir(root.join("node/book").join(folder))? {
            pages.push(page?.path());
        }
    }
    pages[1..].sort();
    Ok(pages)
}

/// A command in a `console` block, and the lines below it.
struct Example {
    prompt: String,
    line: String,
    shown: String,
}

/// Returns the documents and the commands of a page, and saves each block `text NAME` as a file in
/// `folder`. A line that ends with `\` continues on the next one.
fn read(page: &Path, folder: &Path) -> Result<(String, Vec<Example>)> {
    let (mut documents, mut commands) = (String::new(), Vec::new());
    let text = fs::read_to_string(page)?.replace("\\\n", " ");
    for block in text.split("\n```").skip(1).step_by(2) {
        let (kind, code) = block.split_once('\n').context("a block is empty")?;
        if kind == "toml" {
            writeln!(documents, "{code}")?;
        } else if kind == "console" {
            commands.extend(examples(code));
        } else if let Some(name) = kind.strip_prefix("text ") {
            fs::write(folder.join(name), format!("{code}\n"))?;
        }
    }
    Ok((documents, commands))
}

fn examples(block: &str) -> Vec<Example> {
    let mut found: Vec<Example> = Vec::new();
    for text in block.lines() {
        let command = text.split_once("$ ").or_else(|| text.split_once("# "));
        if let Some((prompt, line)) =
            command.filter(|(host, _)| !host.contains([' ', '+'])).map(own)
        {
            found.push(Example { prompt, line, shown: String::new() });
        } else if let Some(last) = found.last_mut() {
            last.shown.extend([text, "\n"]);
        }
    }
    found
}

fn own((host, command): (&str, &str)) -> (String, String) {
    (host.to_owned(), command.to_owned())
}

/// Starts the hosts of the manual.
fn mesh() -> Result<Mesh> {
    let mut mesh = Mesh::empty()?;
    for (name, labels) in [
        ("web-1", "role=web"),
        ("web-2", "role=web"),
        ("db-1", "role=db"),
        ("db-2", "role=db"),
        ("app-1", "role=app"),
    ] {
        let mut host = Host::new(&mesh.folder(), name)?;
        host.http = Some(free_port()?);
        mesh.add_host(host, labels)?;
    }
    mesh.settled()?;
    for host in &mesh.hosts {
        let file = host.data.join("hearten.toml");
        let text = fs::read_to_string(&file)?;
        let observing = text.replace("observe_only = false", "observe_only = true");
        ensure!(text != observing, "{text}");
        fs::write(file, observing)?;
        host.signal("HUP")?;
        until("the host only observes", || {
            fs::read_to_string(host.log()).ok()?.contains("local policy").then_some(())
        })?;
    }
    Ok(mesh)
}

/// Runs a line of the manual in a shell. Returns its exit code and everything that it printed.
fn run(mesh: &Mesh, prompt: &str, line: &str) -> Result<(i32, String)> {
    let host = &mesh[mesh.place(prompt).unwrap_or(0)];
    let port = host.http.context("a port for HTTP")?;
    let line = line
        .replace("127.0.0.1:4328", &format!("127.0.0.1:{port}"))
        .replace("curl ", "curl --silent --show-error --fail-with-body ")
        .replace("/root/operator.key", &mesh.key());
    let script = format!("hearten() {{ \"$HEARTEN_BIN\" \"$@\"; }}\n{line}\n");
    let output = tests::parts::isolated("sh")
        .args(["-c", &script])
        .current_dir(mesh.folder())
        .env("HEARTEN_BIN", hearten())
        .env("HEARTEN_DATA_DIR", &host.data)
        .env("HEARTEN_OPERATOR_KEY", mesh.key())
        .stdin(Stdio::null())
        .output()?;
    let text = [output.stdout, output.stderr].concat();
    let code = output.status.code().context("a signal ended the command")?;
    Ok((code, String::from_utf8(text)?))
}

/// Like [`run`], but repeats a command that only reads until it prints what the manual shows.
fn run_until_shown(mesh: &Mesh, prompt: &str, line: &str, shown: &str) -> Result<(i32, String)> {
    let command = line.split_once(" # ").map_or(line, |(command, _)| command);
    if command.split([' ', '/']).any(|word| REPEATABLE.contains(&word)) {
        let attempt = || run(mesh, prompt, line).ok().filter(|(_, real)| is_shown(shown, real));
        if let Ok(result) = until("the output is that of the manual", attempt) {
            return Ok(result);
        }
    }
    run(mesh, prompt, line)
}

/// Each page removes the notifiers of the page before it, perhaps while a message waits for them.
fn finds_only_removed_notifiers(diagnosis: &str) -> bool {
    let text = diagnosis.split_whitespace().collect::<Vec<_>>().join(" ");
    let removed = text.matches("the notifier was removed from the documents").count();
    removed > 0 && removed == text.matches("PROBLEM").count()
}

/// Opens an incident on the practice host, and returns its id.
fn new_incident(host: &Host) -> Result<String> {
    for open in
        host.json(&["incident", "list", "--open"])?["incidents"].as_array().context("a list")?
    {
        // It may have ended meanwhile.
        host.hearten(&[
            "incident",
            "close",
            open["id"].as_str().context("an id")?,
            "--reason",
            "done",
        ])?;
    }
    let opened = host.json(&[
        "runbook",
        "run",
        "repair-database",
        "--host",
        &host.name,
        "--reason",
        "test",
    ])?;
    let id = opened["id"].as_str().context("an id")?;
    until("it waits for approval", || {
        let incident = host.json(&["incident", "show", id]).ok()?;
        (incident["evidence"].is_object() && incident["waiting_for"].as_str()?.contains("approv"))
            .then(|| id.to_owned())
    })
}

/// Starts a host in a mesh of its own. It has no document of the manual, so it may run steps.
fn practice_host(mesh: &Mesh) -> Result<Host> {
    let mut host = Host::new(&mesh.folder(), "practice")?;
    "db-1".clone_into(&mut host.name);
    let address = host.address.to_string();
    host.start_with(&["up", "--name", "db-1", "--listen", &address, "--http", "off"], &[])?;
    let file = mesh.folder().join("practice.toml");
    fs::write(&file, PRACTICE)?;
    host.ok(&["apply", &file.to_string_lossy()])?;
    Ok(host)
}

#[test]
#[ignore = "slow"]
fn commands_in_the_manual_do_what_it_says() -> Result<()> {
    let mesh = mesh()?;
    let practice = practice_host(&mesh)?;
    let hook = Hook::listen()?;
    let (server, _) = hook.url().rsplit_once('/').map(own).context("an address")?;
    let (incident, alert) = (Regex::new(r"INC-\d+")?, Regex::new("alert end [0-9a-f]+")?);
    let address = Regex::new(r#"(url +=) "https://[^"/]+"#)?;
    let file = mesh.folder().join("documents/page.toml");
    fs::create_dir(mesh.folder().join("documents"))?;
    let (mut count, mut compared, mut wrong) = (0, 0_usize, String::new());
    for page in pages()? {
        let (documents, commands) = read(&page, &mesh.folder())?;
        // This machine may have a web server.
        let documents = documents.replace("//127.0.0.1/", "//127.0.0.1:1/");
        // No message may leave this machine.
        let documents = address.replace_all(&documents, format!("$1 \"{server}"));
        fs::write(&file, if documents.is_empty() { WEB } else { &documents })?;
        let applied = mesh[0]
            .json(&["apply", "--prune", &file.to_string_lossy()])
            .with_context(|| page.display().to_string())?;
        until("all have the documents", || {
            mesh.hosts
                .iter()
                .all(|host| host.revision().ok() == applied["revision"].as_u64())
                .then_some(())
        })?;
        for Example { prompt, line, shown } in commands {
            let command = line.trim_start_matches("sudo ").trim_start_matches("hearten ");
            let is_ours = command != line || line.contains("curl ");
            let is_elsewhere =
                ELSEWHERE.iter().any(|it| format!("{command} ").starts_with(&format!("{it} ")));
            // `team.rs` and `canary.rs` run the commands of Anna and Bob.
            if !is_ours || ["laptop", "anna", "bob"].contains(&prompt.as_str()) || is_elsewhere {
                continue;
            }
            for name in line.split(' ').filter(|word| word.ends_with(".toml")) {
                fs::copy(&file, mesh.folder().join(name))?;
            }
            let line = if incident.is_match(&line) {
                let (data, line) = (
                    practice.data.display(),
                    incident.replace_all(&line, new_incident(&practice)?),
                );
                format!("unset HEARTEN_OPERATOR_KEY; HEARTEN_DATA_DIR={data}; {line}")
            } else if alert.is_match(&line) {
                let active = mesh[0].json(&["alert", "list"])?;
                alert
                    .replace(&line, format!("alert end {}", active["alerts"][0]["id"]))
                    .into_owned()
            } else {
                line.clone()
            };
            let is_exempt = NOT_COMPARED.iter().any(|start| command.starts_with(start));
            let shown = if is_exempt { "" } else { shown.as_str() };
            let (code, message) = run_until_shown(&mesh, &prompt, &line, shown)?;
            compared += usize::from(!shown.is_empty());
            if !is_shown(shown, &message) {
                writeln!(
                    wrong,
                    "{}: {line}\nshows:\n{shown}but prints:\n{message}",
                    page.display()
                )?;
            }
            let is_expected = OTHER_ENDS
                .iter()
                .any(|(start, output)| command.starts_with(start) && message.contains(output));
            // The exit code of this command is the health of the mesh.
            let is_health = command.starts_with("status --check") && code < 3;
            let is_leftover =
                command.starts_with("doctor") && finds_only_removed_notifiers(&message);
            count += 1;
            if code != 0 && !is_expected && !is_health && !is_leftover {
                writeln!(wrong, "{}: {line}\nexit code {code}: {message}", page.display())?;
            }
        }
    }
    eprintln!("{count} commands of the manual were run");
    ensure!(wrong.is_empty(), "{wrong}");
    ensure!(count > 45, "only {count} commands were found");
    ensure!(compared > 25, "only {compared} commands show their output");
    Ok(())
}
