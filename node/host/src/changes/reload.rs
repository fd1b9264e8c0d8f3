//! Lets a service test and load its configuration.

use super::{access::Writer, scan::Walk};
use crate::{
    containers::Container,
    environment::Environment,
    process::{self, CommandResult, RunOptions},
    services::{UnitService, unit::state_of, uptime},
    system::{
        Facts,
        systemd_units::{self, UnitState},
    },
};
use node_disk::blocking::run_blocking;
use protocol::{
    document::command::Command,
    explain::cause,
    service::{Circumstances, ServiceHistory, ServiceState, may_start},
};
use protocol_changes::{Role, Service, Undo, log_lines};
use std::{
    path::Path,
    time::{Duration, SystemTime},
};
use tokio_util::sync::CancellationToken;

const TEST_WITHIN: Duration = Duration::from_secs(20);
const LOAD_WITHIN: Duration = Duration::from_secs(120);

/// The programs that can test their configuration, each with the option for that.
const TESTS: [(&str, &str); 4] =
    [("nginx", "-t"), ("openresty", "-t"), ("sshd", "-t"), ("haproxy", "-c")];

async fn run(words: Vec<String>, within: Duration) -> CommandResult {
    process::run(
        &Command::Argv(words),
        &Environment::default(),
        RunOptions::new(within),
        &CancellationToken::new(),
    )
    .await
}

async fn systemctl(facts: &Facts, arguments: &[&str]) -> Result<String, String> {
    let words = [&[facts.places().systemctl.as_str()], arguments].concat();
    let ran = run(words.into_iter().map(str::to_owned).collect(), LOAD_WITHIN).await;
    if ran.end.is_success() {
        Ok(ran.output)
    } else {
        Err(format!("`systemctl {}` has failed ({})", arguments.join(" "), ran.end))
    }
}

/// Another unit whose files have changed since systemd has read them. `daemon-reload` reads all units.
pub(super) async fn edited_unit(facts: &Facts, own: &[&String]) -> Result<Option<String>, String> {
    let patterns = ["*.service", "*.timer", "*.socket", "*.mount"].map(str::to_owned);
    let blocks =
        systemd_units::show(facts.places(), &["--property=Id,NeedDaemonReload"], &patterns).await?;
    let mut edited = blocks.into_iter().filter(|state| state.text("NeedDaemonReload") == "yes");
    Ok(edited.find(|state| !own.contains(&&state.unit.name)).map(|state| state.unit.name))
}

/// The test that the unit itself runs. A guessed one might read another configuration.
fn test_command(state: &UnitState, unit_file: &str) -> Option<Vec<String>> {
    let (_, rest) = state.text("ExecStart").split_once("path=")?;
    let program = rest.split(' ').next()?;
    let name = program.rsplit('/').next()?;
    if name == "apachectl" && !rest.contains(" -f ") {
        return Some(vec![program.to_owned(), "-t".to_owned()]);
    }
    let (_, option) = TESTS.iter().find(|(known, _)| *known == name)?;
    let variables = state.words("Environment");
    let expanded = |word: String| match word.strip_prefix('$') {
        Some(key) => {
            let key = format!("{}=", key.trim_matches(['{', '}']));
            Some(
                variables
                    .iter()
                    .find_map(|it| it.strip_prefix(&key))?
                    .split(' ')
                    .map(str::to_owned)
                    .collect(),
            )
        }
        None => (!word.contains(['%', '$'])).then(|| vec![word]),
    };
    ["ExecStartPre=", "ExecReload="].iter().find_map(|key| {
        let lines: Vec<&str> =
            unit_file.lines().filter_map(|line| line.trim().strip_prefix(key)).collect();
        // An empty value removes the earlier ones.
        let mut lines = lines
            .rsplit(|line| line.is_empty())
            .next()?
            .iter()
            .filter_map(|line| shlex::split(line));
        let words = lines.find(|words| {
            words.first().is_some_and(|it| it == program) && words.iter().any(|it| it == option)
        })?;
        Some(words.into_iter().map(expanded).collect::<Option<Vec<Vec<String>>>>()?.concat())
    })
}

/// Returns the error if the unit has a test, and that fails. If a user can write its files, it runs as that user.
pub(super) async fn test(
    facts: &Facts,
    unit: &str,
    service: &Service,
) -> Result<Option<String>, String> {
    let (state, roots) = (state_of(facts, unit).await?, service.roots.clone());
    let command =
        test_command(&state, &systemctl(facts, &["cat", "--no-pager", "--", unit]).await?);
    let Some(command) = command.filter(|_| state.text("User").is_empty()) else { return Ok(None) };
    let writers = run_blocking(move || {
        let walk = Walk::of(&roots, &[]);
        let files =
            walk.paths.iter().filter(|(_, found)| found.has_content && found.file.is_some());
        let all = files.map(|(path, _)| (path.clone(), Writer::of(Path::new(path))));
        Vec::from_iter(all.filter(|(_, writer)| *writer != Writer::Agent))
    });
    let writers = writers.await.map_err(|error| error.to_string())?;
    let writer = writers.iter().fold(Writer::Agent, |all, (_, one)| all.and(*one));
    let ran = run([writer.command(), command].concat(), TEST_WITHIN).await;
    let lines = log_lines::new_lines(&ran.output, "", "");
    // A user can't open keys and logs. So only an error in a file of that user counts.
    let is_about_edit = |line: &String| {
        !line.contains("denied") && writers.iter().any(|(path, _)| line.contains(path))
    };
    if writer != Writer::Agent && !lines.iter().any(is_about_edit) {
        return Ok(None);
    }
    let lines = lines.join("\n");
    let has_failed = matches!(ran.end, process::ExitReason::Exited(code) if code != 0);
    Ok(has_failed.then(|| cause::excerpt(&lines).unwrap_or_else(|| ran.end.to_string())))
}

/// Makes a service use the restored files. Returns what it has done, if anything.
///
/// One that runs is only touched if it loads one of them. One that someone has stopped stays so.
pub(super) async fn load(
    facts: &Facts,
    name: &str,
    service: &Service,
    restored: &[Undo],
    edited_at: Option<SystemTime>,
) -> Result<Option<String>, String> {
    let loaded =
        restored.iter().filter(|it| !it.keeps_content() && !service.only_accesses(&it.path));
    let role = loaded.filter_map(|undo| service.role_of(&undo.path)).max();
    // An approval about other files must not start a database that a replica may have replaced.
    let is_approved = restored.iter().any(|undo| service.role_of(&undo.path).is_some());
    let around = Circumstances { is_approved, ..Circumstances::default() };
    let may_run =
        |history: &ServiceHistory| may_start(ServiceState::Crashed, history, &around).is_ok();
    if service.is_container {
        let container = Container::find(name, None).await.map_err(|error| error.to_string())?;
        let history = facts.services().get(&container.key());
        let is_stopped =
            container.has_ended() && (history.was_stopped != Some(false) || history.was_killed);
        if is_stopped
            || !may_run(&history)
            || (role.is_none() && container.details.state.status == "running")
        {
            return Ok(None);
        }
        return container.restart().await.map(Some).map_err(|error| error.to_string());
    }
    if role == Some(Role::Unit) {
        systemctl(facts, &["daemon-reload"]).await?;
    }
    let unit = UnitService::read(facts, name, true).await?;
    let state = unit.facts.state(&unit.history, uptime());
    let approved = Circumstances { is_approved: true, ..Circumstances::default() };
    let is_left_alone =
        matches!(state, ServiceState::Stopped | ServiceState::Disabled | ServiceState::FailedJob)
            || (state != ServiceState::Starting
                && may_start(state, &unit.history, &approved).is_err());
    let runs = state == ServiceState::Serving;
    if is_left_alone || !may_run(&unit.history) || (runs && role.is_none()) {
        return Ok(None);
    }
    // A test may need the folders that only exist while its unit runs. The start of any other unit is its test.
    if runs && let Some(error) = test(facts, name, service).await? {
        return Err(format!("the configuration of {name} fails its test: {error}"));
    }
    // A reload doesn't take back all that a start has loaded, such as the port of a database.
    let runs_for = uptime().saturating_sub(unit.state.started());
    let has_started_since =
        edited_at.and_then(|at| at.elapsed().ok()).is_some_and(|age| runs_for <= age);
    let reloads = runs
        && !has_started_since
        && role == Some(Role::Configuration)
        && unit.state.text("CanReload") == "yes";
    if !reloads {
        // The limit for starts would refuse a unit that systemd has given up.
        systemctl(facts, &["reset-failed", "--", name]).await?;
        unit.record_start();
    }
    let verb = if reloads { "reload" } else { "restart" };
    systemctl(facts, &[verb, "--job-mode=ignore-requirements", "--", name]).await?;
    Ok(Some(format!("{verb}ed {name}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_test_that_the_unit_has_for_its_own_program_is_used() {
        for (program, file, expected) in [
            (
                "nginx",
                "ExecStartPre=/bin/nginx -t -g 'daemon on;'",
                Some("/bin/nginx|-t|-g|daemon on;"),
            ),
            ("nginx", "ExecStartPre=/bin/nginx -t\nExecStartPre=", None),
            ("nginx", "ExecStartPre=/bin/docker stop -t 5 old", None),
            ("haproxy", "ExecReload=/bin/haproxy -f $CONFIG -c", Some("/bin/haproxy|-f|/etc/a|-c")),
            ("haproxy", "ExecReload=/bin/haproxy -f $OTHER -c", None),
            ("shop", "ExecStartPre=/bin/shop -t", None),
        ] {
            let properties = format!(
                "Id=a.service\nEnvironment=CONFIG=/etc/a\nExecStart={{ path=/bin/{program} ; }}"
            );
            let found = test_command(&UnitState::of(properties).unwrap(), file);
            assert_eq!(found.map(|words| words.join("|")).as_deref(), expected, "{file}");
        }
    }
}
