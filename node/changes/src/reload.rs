//! Lets a service test and load its configuration.

use crate::{packages, scan::Walk};
use node_disk::{
    blocking::run_blocking,
    file_names::{path_of, read_with_names},
};
use node_system::{
    HostError, HostResult,
    access::Writer,
    environment::Environment,
    facts::Facts,
    managers::{
        engines::Container,
        program_service::ProgramService,
        systemd::{JobKind, UnitState, settings_test::test_command},
    },
    process::{self, CommandResult, RunOptions},
    services::{UnitService, uptime},
};
use protocol::document::command::Command;
use protocol_changes::{Kind, Role, Service, Undo, log_lines};
use protocol_watch::{
    gate::is_untouchable,
    life::{Phase, ServiceHistory, ServiceState},
};
use std::{
    path::Path,
    time::{Duration, SystemTime},
};
use tokio_util::sync::CancellationToken;

const TEST_WITHIN: Duration = Duration::from_secs(20);

async fn run(words: Vec<String>, within: Duration) -> CommandResult {
    process::run(
        &Command::Argv(words),
        &Environment::default(),
        RunOptions::new(within),
        &CancellationToken::new(),
    )
    .await
}

/// The variables that its next start would get. `None` if a user could choose them. This call blocks.
pub(super) fn variables_of(state: &UnitState) -> Option<Vec<String>> {
    let mut all = state.environment.clone();
    for path in state.environment_files().map(Path::new).filter(|path| path.exists()) {
        let text = read_with_names(Writer::is_trusted(path).then_some(path)?).ok()?;
        all.extend(text.lines().filter_map(|line| Some(shlex::split(line)?.join(" "))));
    }
    Some(all)
}

/// Returns the error if the unit has a test, and that fails. If a user can write its files, it runs as that user.
pub(super) async fn test(
    facts: &Facts,
    unit: &str,
    service: &Service,
) -> HostResult<Option<String>> {
    let (state, mut roots) = (facts.systemd().unit(unit).await?, service.roots.clone());
    roots.retain(|root| !service.served.contains(&root.path));
    let command = run_blocking(move || {
        test_command(&state, &variables_of(&state)?).filter(|_| state.user.is_empty())
    });
    let Some(command) = command.await? else { return Ok(None) };
    let writers = run_blocking(move || {
        let walk = Walk::of(&roots, &[]);
        let files =
            walk.paths.iter().filter(|(_, found)| found.has_content && found.file.is_some());
        let all = files.map(|(path, _)| (path.clone(), Writer::of(&path_of(path))));
        Vec::from_iter(all.filter(|(_, writer)| *writer != Writer::Agent))
    });
    let writers = writers.await?;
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
    Ok(has_failed.then(|| crate::last_words(&lines).unwrap_or_else(|| ran.end.to_string())))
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
) -> HostResult<Option<String>> {
    let loaded =
        restored.iter().filter(|it| !it.keeps_content() && !service.only_accesses(&it.path));
    let has_package = restored
        .iter()
        .any(|it| it.kind() == Some(Kind::Package) && packages::is_of(&it.path, service));
    let role = loaded
        .filter_map(|undo| service.role_of(&undo.path))
        .max()
        .max(has_package.then_some(Role::Program));
    // An approval about other files must not start a database that a replica may have replaced.
    let is_approved =
        has_package || restored.iter().any(|undo| service.role_of(&undo.path).is_some());
    let may_run = |history: &ServiceHistory| is_approved || !history.may_have_replicas();
    if protocol_watch::is_program(name) {
        return load_program(facts, name, role.is_some(), may_run).await;
    } else if service.is_container && service.manager.is_some() {
        // Its unit has the same files.
        return Ok(None);
    } else if service.is_container {
        let container = Container::find(name, None).await?;
        let history = facts.services().get(&container.id());
        let is_stopped =
            container.has_ended() && (history.was_stopped != Some(false) || history.was_killed);
        if is_stopped
            || !may_run(&history)
            || (role.is_none() && container.details.state.status == "running")
        {
            return Ok(None);
        }
        return container.restart().await.map(Some).map_err(HostError::from);
    }
    if role == Some(Role::Unit) {
        facts.systemd().reload().await?;
    }
    let unit = UnitService::read(facts, name, true).await?;
    let state = unit.facts.state(&unit.history, uptime());
    let runs = state == ServiceState::Serving;
    if is_left_alone(state) || !may_run(&unit.history) || (runs && role.is_none()) {
        return Ok(None);
    }
    // A test may need the folders that only exist while its unit runs. The start of any other unit is its test.
    if runs && let Some(error) = test(facts, name, service).await? {
        return Err(format!("the configuration of {name} fails its test: {error}").into());
    }
    // A reload doesn't take back all that a start has loaded, such as the port of a database.
    let runs_for = uptime().saturating_sub(unit.state.started());
    let has_started_since =
        edited_at.and_then(|at| at.elapsed().ok()).is_some_and(|age| runs_for <= age);
    let reloads =
        runs && !has_started_since && role == Some(Role::Configuration) && unit.state.can_reload;
    if !reloads {
        facts.systemd().reset_failed(name).await?;
        unit.start_failed_sockets().await?;
        unit.record_start();
    }
    let (job, verb) =
        if reloads { (JobKind::Reload, "reload") } else { (JobKind::Restart, "restart") };
    facts.systemd().run(job, name).await?;
    Ok(Some(format!("{verb}ed {name}")))
}

fn is_left_alone(state: ServiceState) -> bool {
    matches!(state, ServiceState::Stopped | ServiceState::Disabled | ServiceState::FailedJob)
        || (state != ServiceState::Starting && is_untouchable(state))
}

async fn load_program(
    facts: &Facts,
    name: &str,
    has_restored_file: bool,
    may_run: impl Fn(&ServiceHistory) -> bool,
) -> HostResult<Option<String>> {
    facts.forget();
    let found = match ProgramService::read(facts, name).await {
        // A manager that has just been restarted starts it anyway.
        Err(_) if !has_restored_file => return Ok(None),
        other => other?,
    };
    let (state, history) = (found.state(), &found.history);
    let is_well = matches!(state, ServiceState::Serving | ServiceState::Starting);
    if is_left_alone(state) || !may_run(history) || (is_well && !has_restored_file) {
        return Ok(None);
    }
    match found.start().await {
        // Its manager is about to try it again.
        Err(_) if found.facts.phase == Phase::Changing => Ok(None),
        result => result.map(|()| Some(format!("restarted {name}"))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn test_has_the_program_and_the_arguments_of_the_unit() {
        for (start, other, expected) in [
            ("/nginx", "/nginx -t -g 'daemon on;'", Some("/nginx|-t|-g|daemon on;")),
            ("/nginx -c /etc/b", "/docker stop -t 5 old", Some("/nginx|-t|-c|/etc/b")),
            ("/haproxy", "/haproxy $OPTIONS -c", Some("/haproxy|-f|/etc/a|-c")),
            ("/sshd -D $OPTIONS $UNSET", "/kill -HUP $MAINPID", Some("/sshd|-t|-D|-f|/etc/a")),
            ("/sshd -f ${FOLDER}/a", "/true", None),
            ("/shop", "/shop -t", None),
        ] {
            let [start, other] = [start, other].map(|line| shlex::split(line).unwrap());
            let state = serde_json::json!({ "ExecStart": [[start[0], start]], "ExecReload": [[other[0], other]] });
            let found = test_command(
                &serde_json::from_value(state).unwrap(),
                &["OPTIONS=-f /etc/a".to_owned()],
            );
            assert_eq!(found.map(|words| words.join("|")).as_deref(), expected, "{start:?}");
        }
    }
}
