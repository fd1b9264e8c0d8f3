//! Asks supervisord through XML-RPC on its Unix socket; see "XML-RPC API Documentation" in its manual.

use super::program::{
    LOG_BYTES, Logged, ManagerError, PROGRAMS_MAX, Program, ended, exit_of_signal, last_exit,
};
use crate::facts::{owner::Owner, processes::Process};
use protocol::types::time::Timestamp;
use protocol_watch::life::{Exit, Phase};
use roxmltree::{Document, Node};
use std::{path::Path, time::Duration};

/// Between an exit and its restart, it shows a program as ended. Its times are whole seconds.
const RESTARTS_WITHIN: Duration = Duration::from_secs(3);

pub(super) fn is_manager(process: &Process) -> bool {
    let mut words = process.command.split(' ').take(3);
    words.any(|word| word.rsplit(['/', '.']).next() == Some("supervisord")) && !process.is_dead()
}

/// It binds `NAME.PID`, and then links that to `NAME`.
pub(super) fn socket_of(bound: &str) -> Option<&str> {
    bound.rsplit_once('.').filter(|(_, pid)| pid.parse::<u32>().is_ok()).map(|(path, _)| path)
}

pub(super) async fn list(owner: &Owner, socket: &Path) -> Result<Vec<Program>, ManagerError> {
    let all = call(owner, socket, "getAllProcessInfo", &[]).await?;
    let range = [format!("<int>-{LOG_BYTES}</int>"), "<int>0</int>".to_owned()];
    // It may log to its standard output.
    let log = call(owner, socket, "readLog", &range).await.unwrap_or_else(|error| {
        tracing::debug!(%error, "the log of supervisord can't be read");
        String::new()
    });
    let all = Document::parse(&all).or(Err(ManagerError::Malformed))?;
    let rows = all.descendants().filter(|node| node.has_tag_name("struct"));
    rows.take(PROGRAMS_MAX + 1)
        .map(|row| program(row, &log).ok_or(ManagerError::Malformed))
        .collect()
}

/// As in the settings that it has loaded.
pub(super) async fn lacks_autostart(
    owner: &Owner,
    socket: &Path,
    program: &Program,
) -> Result<bool, ManagerError> {
    let all = call(owner, socket, "getAllConfigInfo", &[]).await?;
    let all = Document::parse(&all).or(Err(ManagerError::Malformed))?;
    let mut rows = all.descendants().filter(|node| node.has_tag_name("struct"));
    Ok(rows.any(|row| {
        id_in(row).as_ref() == Some(&program.id) && member(row, "autostart") == Some("0")
    }))
}

pub(super) async fn start(
    owner: &Owner,
    socket: &Path,
    program: &Program,
) -> Result<(), ManagerError> {
    let name = [maud::html! { string { (program.id) } }.into_string()];
    if program.runs() {
        call(owner, socket, "stopProcess", &name).await?;
    }
    call(owner, socket, "startProcess", &name).await.map(drop)
}

async fn call(
    owner: &Owner,
    socket: &Path,
    method: &str,
    values: &[String],
) -> Result<String, ManagerError> {
    let values = values.iter().map(|value| format!("<param><value>{value}</value></param>"));
    let values = String::from_iter(values);
    let body = format!(
        "<methodCall><methodName>supervisor.{method}</methodName><params>{values}</params></methodCall>"
    );
    let request = format!("POST /RPC2 HTTP/1.0\r\nContent-Length: {}\r\n\r\n{body}", body.len());
    let answer = owner.ask(socket, &request).await?;
    let (head, body) = answer.split_once("\r\n\r\n").ok_or(ManagerError::Malformed)?;
    match head.split(' ').nth(1) {
        Some("200") if body.contains("<fault>") => {
            let fault = Document::parse(body).or(Err(ManagerError::Malformed))?;
            // The rest can quote the command.
            let code = member(fault.root(), "faultString").and_then(|text| text.split(':').next());
            Err(ManagerError::Refused(code.unwrap_or_default().to_owned()))
        }
        Some("200") => Ok(body.to_owned()),
        Some("401") => Err(ManagerError::Password),
        _ => Err(ManagerError::Malformed),
    }
}

fn member<'a>(row: Node<'a, '_>, name: &str) -> Option<&'a str> {
    let key =
        row.descendants().find(|node| node.has_tag_name("name") && node.text() == Some(name))?;
    Some(key.next_sibling_element()?.first_element_child()?.text().unwrap_or_default())
}

fn id_in(row: Node<'_, '_>) -> Option<String> {
    let (name, group) = (member(row, "name")?, member(row, "group")?);
    Some(if name == group { name.to_owned() } else { format!("{group}:{name}") })
}

fn program(row: Node<'_, '_>, log: &str) -> Option<Program> {
    let text = |name| member(row, name);
    let time =
        |name| Some(Timestamp::from_millis(text(name)?.parse::<u64>().ok()?.saturating_mul(1_000)));
    let (name, started, stopped) = (text("name")?, time("start")?, time("stop")?);
    let exit = last_exit(log.lines().rev().filter_map(|line| logged(line, name)));
    let is_done = text("statename")? == "EXITED" && text("spawnerr")?.is_empty();
    let phase = match text("statename")? {
        "RUNNING" => Phase::Running(None),
        "FATAL" => Phase::Retrying,
        "EXITED" | "STOPPED" if time("now")?.since(stopped) < RESTARTS_WITHIN => Phase::Changing,
        "EXITED" if !is_done => ended(exit.unwrap_or(Exit::Unknown), started, stopped),
        "EXITED" | "STOPPED" => ended(Exit::Clean, started, stopped),
        _ => Phase::Changing,
    };
    Some(Program {
        should_run: !is_done,
        // It restarts any other program after an unexpected end.
        forbids_restart: matches!(phase, Phase::Ended(end) if !end.is_intended()),
        ..Program::new(id_in(row)?, text("pid")?.parse().ok()?, phase, started, exit)
    })
}

fn logged(line: &str, program: &str) -> Option<Logged> {
    let (head, rest) = line.split_once(": ")?;
    let (_, how) = rest.split_once(' ').filter(|(name, _)| name.trim_matches('\'') == program)?;
    let word = how.split([' ', ';']).nth(2).unwrap_or_default();
    match head.rsplit(' ').next()? {
        "spawned" => Some(Logged::Start),
        "stopped" => Some(Logged::Stop),
        "exited" if how.ends_with("; expected)") => Some(Logged::Exit(Exit::Clean)),
        "exited" => Some(Logged::Exit(word.parse().map_or(exit_of_signal(word), Exit::of_code))),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn log_tells_a_crash_from_a_restart_and_a_finished_batch() {
        for (line, expected) in [
            (
                "WARN exited: web (terminated by SIGSEGV (core dumped); not expected)",
                Some(Exit::Signal),
            ),
            ("WARN exited: web (exit status 1; not expected)", Some(Exit::Error)),
            ("WARN exited: web (terminated by SIGTERM; not expected)", Some(Exit::Clean)),
            ("INFO exited: web (exit status 2; expected)", Some(Exit::Clean)),
            ("WARN stopped: web (terminated by SIGKILL)", Some(Exit::Clean)),
            ("WARN exited: web2 (exit status 1; not expected)", None),
        ] {
            let lines = ["INFO spawned: 'web' with pid 7", line]
                .map(|line| format!("2026-01-02 03:04:05,006 {line}"));
            assert_eq!(
                last_exit(lines.iter().filter_map(|line| logged(line, "web"))),
                expected,
                "{line}"
            );
        }
    }
}
