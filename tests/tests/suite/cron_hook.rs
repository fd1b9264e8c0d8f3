//! `hearten watch --cron`: a shell does the same with the edited line as with the original.

use anyhow::{Context, Result, ensure};
use rustix::fs::{XattrFlags, getxattr, setxattr};
use std::{fs, os::unix::fs::PermissionsExt, process::Output};
use tests::{Mesh, parts::isolated};

/// Runs the last command of a crontab, as cron does.
fn run(mesh: &Mesh, shell: &str, crontab: &str) -> Result<Output> {
    let (_, command) = crontab.trim_end().rsplit_once(" root ").context("a job")?;
    let mut job = isolated("setsid");
    job.args(["--wait", shell, "-c", command]).env("LOGIN", "plum-variable");
    Ok(job.current_dir(mesh.folder()).output()?)
}

#[test]
fn watched_line_has_the_same_processes_variables_output_and_exit_code() -> Result<()> {
    let mesh = Mesh::of(&[""])?;
    // The name of the folder makes it unique on this machine.
    let guarded = mesh.folder().join("guarded");
    let script = "#!/bin/sh\npgrep -cf \"$0\"\nls /proc/self/fd\nenv | sort\n\
        test $(ps -o sid= -p $$) = $$ -o $(ps -o sid= -p $$) = $PPID || echo no leader\n";
    fs::write(&guarded, script)?;
    fs::set_permissions(&guarded, PermissionsExt::from_mode(0o755))?;
    let jobs = [
        (guarded.to_str().context("UTF-8")?, "well", ""),
        ("echo \"it's\" && cat /proc/$$/cmdline; true # a comment", "well", ""),
        ("echo mailed && ls /mnt/no-tape >/dev/null 2>&1", "failed", "/mnt/no-tape"),
        ("test -d /no/such && echo skipped", "well", ""),
        ("test -d / && false", "failed", ""),
        ("[ -d / && echo mistake", "failed", "missing"),
    ];
    for (number, (command, state, error)) in jobs.into_iter().enumerate() {
        for shell in ["sh", "bash"] {
            let (file, shell) = (format!("{shell}{number}"), format!("/bin/{shell}"));
            let (path, before) =
                (mesh.folder().join(&file), format!("SHELL={shell}\n0 3 * * * root {command}\n"));
            fs::write(&path, &before)?;
            mesh[0].ok(&["watch", "--yes", "--cron", &path.to_string_lossy()])?;
            let after = fs::read_to_string(&path)?;
            let original = run(&mesh, &shell, &before)?;
            assert_eq!(run(&mesh, &shell, &after)?, original, "{after}");
            let name = after.split(' ').find(|it| it.starts_with("h1-")).context("a name")?;
            let job = mesh[0].json(&["job", "show", name])?;
            let has_error = job["failed_with"].as_str().is_some_and(|it| it.contains(error));
            ensure!(job["state"] == state && has_error, "{after}{job:#}");
            let uninstalled = run(&mesh, &shell, &after.replacen("$(/", "$(/no/such/", 1))?;
            ensure!((uninstalled.status, uninstalled.stderr) == (original.status, original.stderr));
        }
    }
    Ok(())
}

#[test]
fn file_keeps_its_attributes_and_other_hosts_get_only_the_masked_error() -> Result<()> {
    let mesh = Mesh::of(&["", ""])?;
    let path = mesh.folder().join("shop");
    fs::write(mesh.folder().join("data"), "plum-output\n")?;
    let before = "0 3 * * * root cat data plum-argument $LOGIN\n";
    fs::write(&path, before)?;
    setxattr(&path, "user.label", b"own", XattrFlags::empty())?;
    mesh[0].ok(&["watch", "--yes", "--cron", &path.to_string_lossy()])?;
    run(&mesh, "/bin/sh", &fs::read_to_string(&path)?)?;
    let shown = |host: usize| mesh[host].ok(&["job", "show", "h1-shop-cat"]);
    ensure!(shown(0)?.contains("plum-output"));
    let elsewhere = tests::until("the other host knows the error", || {
        shown(1).ok().filter(|it| it.contains("No such file"))
    })?;
    ensure!(!elsewhere.contains("plum"), "{elsewhere}");
    let search = isolated("grep").args(["-rl", "plum-"]).arg(&mesh[1].data).output()?;
    ensure!(search.stdout.is_empty(), "{search:?}");
    mesh[0].ok(&["unwatch", "--cron", &path.to_string_lossy()])?;
    ensure!(
        fs::read_to_string(&path)? == before && getxattr(&path, "user.label", &mut [0; 8])? == 3
    );
    ensure!(!mesh[0].ok(&["document", "list"])?.contains("h1-shop"));
    Ok(())
}

#[test]
fn correction_of_a_line_of_0_5_renames_its_check_and_keeps_the_settings() -> Result<()> {
    let mesh = Mesh::of(&[""])?;
    mesh.apply(
        "[[check]]\nname = \"h1-shop-plum\"\njob = \"h1-shop-plum\"\ngrace = \"5m\"\n\
         [[runbook]]\nname = \"again\"\non = { check = \"h1-shop-plum\" }\n\
         [[runbook.step]]\nname = \"wait\"\nrun = \"true\"\n",
    )?;
    let (path, line) = (mesh.folder().join("shop"), "0 3 * * * root ls /srv/plum\n");
    let wrapper = "$(test -x /usr/bin/hearten && echo /usr/bin/hearten job run h1-shop-plum --)";
    let wrapped = format!("0 3 * * * root {wrapper} /bin/sh -c 'ls /srv/plum'\n");
    fs::write(&path, format!("# hearten e64156fb was: {line}{wrapped}"))?;
    mesh[0].ok(&["watch", "--yes", "--cron", &path.to_string_lossy()])?;
    let after = fs::read_to_string(&path)?;
    ensure!(after.lines().count() == 1 && after.ends_with("\"; ls /srv/plum\n"), "{after}");
    let jobs = mesh[0].ok(&["job", "list"])?;
    ensure!(jobs.contains("h1-shop-ls") && jobs.contains("5m") && !jobs.contains("plum"), "{jobs}");
    ensure!(mesh[0].ok(&["runbook", "show", "again"])?.contains("h1-shop-ls"));
    Ok(())
}
