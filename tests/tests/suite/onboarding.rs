//! `hearten recipe`, `discover`, `import` and `job run`, with real agents. The fleet has the real services.

use anyhow::{Context, Result, ensure};
use node_api::Exit;
use std::{fs, net::TcpListener, os::unix::process::CommandExt};
use tests::{Host, Mesh, hearten, local_user::require_root, parts::isolated, until};

#[test]
#[ignore = "slow"]
fn tests_of_all_recipes_pass() -> Result<()> {
    let mesh = Mesh::empty()?;
    let (host, empty) = (Host::new(&mesh.folder(), "h1")?, mesh.folder().display().to_string());
    let recipes = host.json(&["recipe", "list", "--recipes", &empty])?;
    ensure!(recipes["recipes"].as_array().context("a list")?.len() >= 20, "{recipes:#}");
    host.ok(&["recipe", "test", "--recipes", &empty])?;
    host.refused(&["recipe", "show", "ngnix"], Exit::NotFound.code().into(), &["nginx"])?;
    Ok(())
}

#[test]
#[ignore = "slow"]
fn discovery_tries_its_checks_prints_valid_documents_and_finds_them_only_once() -> Result<()> {
    let mut mesh = Mesh::of(&["", ""])?;
    let found = mesh[0].json(&["discover"])?;
    let services = found["services"].as_array().context("services")?;
    let memory = services.iter().find(|one| one["name"] == "memory").context("memory")?;
    ensure!(
        memory["hosts"] == serde_json::json!(["h1", "h2"])
            && memory["untried"] == serde_json::json!([]),
        "{memory:#}"
    );
    let file = mesh.folder().join("found.toml");
    fs::write(&file, mesh[0].ok(&["discover"])?)?;
    mesh[0].ok(&["test", &file.to_string_lossy(), "--only", "it is started"])?;
    ensure!(mesh[0].revision()? == 0);

    // The hosts are this machine, so nothing may really run.
    mesh[0].ok(&["discover", "--apply", "--shadow", "--key", &mesh.key()])?;
    ensure!(mesh[0].json(&["runbook", "show", "memory"])?["document"]["mode"] == "shadow");
    mesh.apply("[[check]]\nname = 'memory'\nmemory = { fail = 100 }")?;
    mesh.hosts[1].stop()?;
    let again = mesh[0].json(&["discover", "--apply", "--shadow", "--key", &mesh.key()])?;
    ensure!(again["sources"] == serde_json::json!([]) && mesh[0].revision()? == 2, "{again:#}");
    ensure!(again["skipped"].to_string().contains("h2 has not answered"), "{again:#}");
    Ok(())
}

#[test]
fn discovery_waits_for_a_host_that_is_starting() -> Result<()> {
    let mut mesh = Mesh::of(&["", ""])?;
    let [first, second] = &mut mesh.hosts[..] else { unreachable!("the mesh has two hosts") };
    second.stop()?;
    let found = std::thread::scope(|scope| {
        let discovery = scope.spawn(|| first.json(&["discover"]));
        until("the first try", || (first.logged("the discovery waits") > 0).then_some(()))?;
        second.start()?;
        discovery.join().expect("it doesn't panic")
    })?;
    let services = found["services"].as_array().context("services")?;
    let memory = services.iter().find(|one| one["name"] == "memory").context("memory")?;
    ensure!(memory["hosts"] == serde_json::json!(["h1", "h2"]), "{}", found["skipped"]);
    Ok(())
}

#[test]
fn exported_documents_are_accepted_unchanged_and_never_overwrite_files() -> Result<()> {
    let mesh = Mesh::of(&[""])?;
    // The host is this machine, so nothing may really run.
    mesh.apply("[[host]]\nname = 'h1'\nlabels = { runs_nginx = 'no' }\n")?;
    let recipes = mesh[0].ok(&["discover"])?;
    let nginx = recipes.split("\n# ").skip_while(|part| !part.starts_with("nginx, from"));
    let nginx: Vec<&str> = nginx.take_while(|part| !part.starts_with("php-fpm, from")).collect();
    mesh.apply(&format!("# {}", nginx.join("\n# ")))?;
    mesh.apply("[limits]\nat_once = 2\n[[check]]\nname = 'one'\ntcp = '127.0.0.1:1'\nwhere = { a = 'b' }\n")?;
    mesh.apply("[limits]\nat_once = 3\n")?;
    let folder = mesh.folder().join("git").display().to_string();
    mesh[0].ok(&["document", "export", &folder])?;
    mesh[0].ok(&["apply", "--check", "--prune", &folder])?;
    ensure!(mesh[0].ok(&["test", &folder])?.contains("nginx: it is started after a crash"));
    mesh.apply("[limits]\nat_once = 4\n")?;
    mesh[0].ok(&["document", "export", &folder])?;
    mesh[0].ok(&["apply", "--check", "--prune", &folder])?;
    fs::write(format!("{folder}/check-one.toml"), "# edited\n")?;
    mesh[0].refused(
        &["document", "export", &folder],
        Exit::Failed.code().into(),
        &["another directory"],
    )?;
    Ok(())
}

#[test]
fn export_of_documents_without_a_test_passes_hearten_test() -> Result<()> {
    let mesh = Mesh::of(&[""])?;
    mesh.apply("[[check]]\nname = 'one'\ncommand = 'true'\n")?;
    let folder = mesh.folder().join("git").display().to_string();
    mesh[0].ok(&["document", "export", &folder])?;
    mesh[0].ok(&["apply", "--check", "--prune", &folder])?;
    ensure!(mesh[0].ok(&["test", &folder])?.contains("nothing is repaired while all is well"));
    Ok(())
}

#[test]
fn pages_show_the_load_of_a_host_and_what_is_not_watched() -> Result<()> {
    let mesh = Mesh::with_http(1)?;
    mesh.apply("[[check]]\nname = 'one'\ncommand = 'true'\n")?;
    let port = mesh[0].http.context("a port")?;
    let unwatched = mesh[0].json(&["discover"])?["unwatched"].clone();
    let commands = unwatched.as_array().context("a list")?.iter().map(|one| &one["command"]);
    // Other tests open and close ports.
    let commands: Vec<_> =
        commands.filter_map(|one| one.as_str().filter(|it| !it.contains("ADDRESS"))).collect();
    for path in ["/", "/hosts/h1"] {
        until(&format!("{path} has the load, and {commands:?}"), || {
            let (_, page) = tests::web::exchange(
                port,
                &format!("GET {path} HTTP/1.1\r\nhost: localhost\r\naccept: text/html\r\n"),
                b"",
            )
            .ok()?;
            let has_load = page.matches("<td class=\"share\"><svg").count() >= 3;
            (has_load && commands.iter().all(|command| page.contains(command))).then_some(())
        })?;
    }
    Ok(())
}

#[test]
fn watched_site_is_on_the_board_and_its_outage_too() -> Result<()> {
    let mesh = Mesh::of(&[""])?;
    let closed = test_support::ClosedPort::reserve()?;
    let url = format!("http://{}/health", closed.address());
    mesh[0].ok(&["watch", &url, "--key", &mesh.key()])?;
    let name = format!("127.0.0.1-{}-health", closed.address().port());
    let faster = mesh[0].json(&["document", "show", &format!("check/{name}")])?;
    mesh.apply(&format!("{}every = '1s'\n", faster["text"].as_str().context("text")?))?;
    let site = until("the site is down", || {
        let site = mesh[0].json(&["status"]).ok()?["services"][0].clone();
        (site["states"]["answers-wrongly"] == 1).then_some(site)
    })?;
    ensure!(site["name"] == name && site["hosts"][0]["host"] == "h1", "{site:#}");
    mesh[0].refused(
        &["watch", "shop", "shop.example", "--key", &mesh.key()],
        Exit::Usage.code().into(),
        &["write it like"],
    )?;
    Ok(())
}

#[test]
fn recipe_of_the_agent_passes_on_a_single_host() -> Result<()> {
    let found = Mesh::of(&[""])?[0].json(&["discover"])?;
    let agent = &found["services"][0];
    let is_clear =
        agent["problems"] == serde_json::json!([]) && agent["untried"] == agent["problems"];
    ensure!(agent["name"] == "agent" && is_clear, "{agent:#}");
    Ok(())
}

#[test]
fn imported_monit_file_is_applied_and_its_check_sees_the_service() -> Result<()> {
    let mesh = Mesh::of(&[""])?;
    let reserved = test_support::ClosedPort::reserve()?;
    let (file, server) = (mesh.folder().join("monitrc"), TcpListener::bind(reserved.address())?);
    let port = server.local_addr()?.port();
    fs::write(
        &file,
        format!("check host shop with address 127.0.0.1\n  if failed port {port} then alert\n"),
    )?;
    mesh.apply(&mesh[0].ok(&["import", "monit", &file.to_string_lossy()])?)?;
    let run = ["check", "run", &format!("shop-port-{port}")];
    mesh[0].ok(&run)?;
    // Closing is not enough, because a child of a parallel test can have a copy.
    socket2::SockRef::from(&server).shutdown(std::net::Shutdown::Both)?;
    ensure!(mesh[0].fails(&run)?.0 == 7);
    fs::write(&file, "\ncheck host shop\n")?;
    mesh[0].refused(&["import", "monit", &file.to_string_lossy()], 1, &["monitrc:2: mistake"])?;
    Ok(())
}

#[test]
fn wrapped_line_of_a_crontab_reports_its_exit_code_and_output_and_runs_without_an_agent()
-> Result<()> {
    let mut mesh = Mesh::of(&[""])?;
    let file = mesh.folder().join("crontab");
    fs::write(&file, "30 2 * * * root echo \"it's\" 'full' >&2; echo done; exit 3\n")?;
    let documents = mesh[0].ok(&["import", "cron", &file.to_string_lossy()])?;
    mesh.apply(&documents)?;
    let (_, line) = documents.split_once("* * * root ").context("a line")?;
    let run = || isolated("sh").args(["-c", line.lines().next().unwrap_or_default()]).output();
    let output = run()?;
    ensure!(
        output.status.code() == Some(3)
            && output.stdout == b"done\n"
            && output.stderr == b"it's full\n",
        "{output:?}"
    );
    let name = mesh[0].json(&["job", "list"])?["jobs"][0]["name"].clone();
    let job = mesh[0].ok(&["job", "show", name.as_str().context("a name")?])?;
    ensure!(["start", "it's full", "fail"].iter().all(|word| job.contains(word)), "{job}");
    mesh.incident(0, "the job has failed", |one| one["trigger"]["kind"] == "job")?;

    mesh.hosts[0].stop()?;
    let output = run()?;
    let is_same = output.stdout == b"done\n" && output.stderr == b"it's full\n";
    ensure!(output.status.code() == Some(3) && is_same, "{output:?}");
    let (code, warning) = mesh[0].fails(&["job", "run", "a", "--", "/no/such/program"])?;
    ensure!(code == 127 && warning.contains("was not reported"), "{warning}");
    Ok(())
}

#[test]
fn harmless_exit_code_of_a_job_is_a_success() -> Result<()> {
    let mesh = Mesh::of(&[""])?;
    mesh.apply("[[check]]\nname = 'a'\njob = 'rsync'\nharmless_exit_codes = [24]\n[[check]]\nname = 'b'\njob = 'other'")?;
    for (job, code, is_failure) in [("rsync", 24, false), ("other", 24, true), ("rsync", 23, true)]
    {
        ensure!(
            mesh[0].fails(&["job", "run", job, "--", "sh", "-c", &format!("exit {code}")])?.0
                == code
        );
        let word = if is_failure { "fail" } else { "success" };
        let shown = until(word, || {
            mesh[0].ok(&["job", "show", job]).ok().filter(|shown| shown.contains(word))
        })?;
        ensure!(is_failure || !shown.contains("code 24"), "{shown}");
    }
    Ok(())
}

#[test]
#[ignore = "needs root"]
fn user_can_report_only_the_jobs_that_name_it_and_its_host() -> Result<()> {
    const NOBODY: u32 = 65_534;
    require_root()?;
    let mesh = Mesh::of(&["", ""])?;
    let jobs = [
        ("own", "host = 'h1'\nuser = 'nobody'"),
        ("of-root", "host = 'h1'"),
        ("of-daemon", "host = 'h1'\nuser = 'daemon'"),
        ("elsewhere", "host = 'h2'\nuser = 'nobody'"),
    ];
    mesh.apply(
        &jobs
            .map(|(name, keys)| format!("[[check]]\nname = '{name}'\njob = '{name}'\n{keys}\n"))
            .concat(),
    )?;
    // The user must reach the program and the data directory, but can't enter the latter.
    fs::set_permissions(mesh.folder(), std::os::unix::fs::PermissionsExt::from_mode(0o755))?;
    let program = fs::File::open(hearten())?;
    for (name, _) in jobs {
        let mut command =
            isolated(format!("/proc/self/fd/{}", std::os::fd::AsRawFd::as_raw_fd(&program)));
        command.arg("--data-dir").arg(&mesh[0].data).args(["job", "run", name, "--", "true"]);
        let output = command.uid(NOBODY).gid(NOBODY).current_dir("/").output()?;
        let is_refused = String::from_utf8_lossy(&output.stderr).contains("may not report it");
        let has_reported = mesh[0].ok(&["job", "show", name])?.contains("success");
        ensure!(
            output.status.success()
                && is_refused != has_reported
                && has_reported == (name == "own"),
            "{name}: {output:?}"
        );
    }
    Ok(())
}

#[test]
fn plain_pause_says_that_it_ends_a_quiet_one() -> Result<()> {
    let mesh = Mesh::of(&[""])?;
    mesh[0].ok(&["pause", "--quiet", "--for", "10m"])?;
    for ends_one in [true, false] {
        let said = String::from_utf8(mesh[0].hearten(&["pause", "--for", "10m"])?.stderr)?;
        ensure!(said.contains("replaces a quiet pause") == ends_one, "{said}");
    }
    Ok(())
}

#[test]
fn unwatch_removes_an_own_check_with_its_runbook_but_no_recipe() -> Result<()> {
    let mesh = Mesh::of(&[""])?;
    mesh.apply(
        "[[check]]\nname = 'shop'\ncommand = 'true'    # recipe for trouble\nwhere = { runs_nginx = 'yes' }\n\
         [[check]]\nname = 'redis-answers'\ncommand = 'true'\nwhere={runs_redis='yes'}\n\
         [[runbook]]\nname = 'fix-shop'\non = { check = 'shop' }\nstep = [{ name = 'fix', run = 'true' }]\n\
         [[check]]\nname = 'nginx'    # recipe nginx, version 1\ncommand = 'true'\n",
    )?;
    let said = String::from_utf8(mesh[0].hearten(&["unwatch", "shop"])?.stderr)?;
    ensure!(said.contains("delete runbook/fix-shop from"), "{said}");
    for recipe in ["nginx", "redis-answers"] {
        ensure!(mesh[0].fails(&["unwatch", recipe])?.1.contains("hearten ignore"));
    }
    let left = mesh[0].ok(&["document", "list"])?;
    ensure!(left.contains("nginx") && !left.contains("shop"), "{left}");
    Ok(())
}
