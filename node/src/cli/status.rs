//! `hearten status`: shows a headline, the services and the hosts, or one line for a monitoring system.

use super::{
    arguments::{StatusOptions, later::LaterStatusOptions},
    format::{
        self, Color,
        table::{self, cells},
    },
    hosts,
    session::Session,
};
use node_api::{
    Exit, Failure, Query,
    views::{
        MaintenanceRow, StatusView, envelope::read, full_status::FullStatus, services::ServiceRow,
        small_mesh,
    },
};
use protocol::text::counted;

const SERVICES_MAX: usize = 10;

/// The exit code is 0 if the leader has a quorum, and 6 if not. With `--check`, it is the exit code
/// of a monitoring plugin.
pub(super) fn status(session: &Session, options: &StatusOptions) -> Result<u8, Failure> {
    if options.check {
        return check(session);
    }
    if let LaterStatusOptions { wait: Some(lasts), timeout, except } = session.later.options() {
        return super::settling::wait(session, (lasts, timeout), &except, options.shown);
    }
    let answer = session.ask(Query::Status)?;
    let full: FullStatus = read(&answer)?;
    let status = &full.mesh;
    format::show(options.shown, &answer, || {
        let notes: String = full
            .notes_without_services()
            .iter()
            .map(|note| table::wrapped(note, "", "  "))
            .collect();
        let mut text = summary(status, full.services());
        text.push_str(&format!("{notes}\n{}", hosts::narrow_table(&status.hosts)));
        text
    })?;
    Ok(if status.quorum { Exit::Done } else { Exit::Unavailable }.code())
}

/// The first `max` services and an empty line, or nothing. The agent sends problems first.
pub(super) fn services_table(services: &[ServiceRow], max: usize) -> String {
    if services.is_empty() {
        return String::new();
    }
    let (shown, rest) = services.split_at(services.len().min(max));
    let rows = shown.iter().map(|one| cells!(service = one.name, state = states(one)));
    let more = match (rest.len(), rest.iter().filter(|one| one.is_down()).count()) {
        (0, _) => String::new(),
        (count, 0) => format!("and {count} more: `hearten status --json`\n"),
        (count, down) => {
            format!("and {count} more, {down} with problems: `hearten status --json`\n")
        }
    };
    format!("{}{more}\n", table::of(rows, ""))
}

/// The worst state with its hosts, and the number of hosts in each other state.
fn states(service: &ServiceRow) -> String {
    let worst = service.hosts.first().map(|one| &one.state);
    let others = service.states.iter().filter(|(state, _)| Some(*state) != worst);
    others.fold(service.summary(), |text, (state, count)| {
        format!("{text}; {} on {}", state.replace('-', " "), counted(*count, "host"))
    })
}

/// The headline, the services, whether a notifier is missing, the limits, and maintenance.
fn summary(status: &StatusView, services: &[ServiceRow]) -> format::Text {
    let color = match status.plugin_code() {
        0 => Color::Green,
        1 => Color::Yellow,
        _ => Color::Red,
    };
    let wrapped = |line: &str| table::wrapped(line, "", "  ");
    let mut text = format::Text::default();
    text.push_colored(color, &wrapped(&status.headline()));
    if !services.is_empty() {
        text.push_str(&format!("\n{}", services_table(services, SERVICES_MAX)));
    }
    if let Some(problem) = &status.notifier_problem {
        text.push_str(&wrapped(problem));
    }
    if !status.canary.is_empty() {
        let hosts = status.canary.join(", ");
        text.push_str(&wrapped(&format!(
            "canary: revision {} is only on {hosts}",
            status.revision
        )));
    }
    if status.proposals > 0 {
        text.push_str(&format!("changes that wait for `hearten review`: {}\n", status.proposals));
    }
    text.push_str(&wrapped(&format!("limits for repairs: {}", status.limits)));
    for MaintenanceRow { name, covers, until, reason, .. } in &status.maintenances {
        let until = until.map_or_else(String::new, |until| format!(" until {until}"));
        let line = format!("maintenance {name} on {covers}{until}: {reason}");
        text.push_str(&wrapped(&line));
    }
    text
}

fn check(session: &Session) -> Result<u8, Failure> {
    let status = session.ask_for::<FullStatus>(Query::Status);
    let (code, text) = match &status {
        Ok(FullStatus { mesh, single_points, key_remark, .. }) => {
            let of_two = small_mesh::note(mesh.hosts.len()).filter(|_| mesh.hosts.len() == 2);
            let notes = single_points.iter().chain(key_remark).map(String::as_str).chain(of_two);
            let text = notes.fold(mesh.headline(), |text, note| format!("{text} · {note}"));
            (mesh.plugin_code().max((!single_points.is_empty()).into()), text)
        }
        Err(failure) => (3, failure.message.clone()),
    };
    let word = match code {
        0 => "OK",
        1 => "WARNING",
        2 => "CRITICAL",
        _ => "UNKNOWN",
    };
    format::data(&format!("{word} - {}\n", table::one_line(&text)))?;
    Ok(code)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn services_are_capped_and_hidden_problems_are_counted() {
        let shop: ServiceRow = serde_json::from_value(serde_json::json!({
            "name": "shop", "is_site": false, "states": { "stopped": 1 },
            "hosts": [{ "host": "web-1", "check": "shop", "state": "stopped", "verdict": "fail",
                        "since": "2026-11-21T02:00:00Z" }],
        }))
        .unwrap();
        let shown = services_table(&[shop.clone(), shop], 1);
        let start = "SERVICE  STATE\nshop     stopped on web-1\nand 1 more, 1 with problems";
        assert!(shown.starts_with(start), "{shown}");
        assert_eq!(services_table(&[], 1), "");
    }

    #[test]
    fn healthy_hosts_follow_the_worst_state() {
        let cron: ServiceRow = serde_json::from_value(serde_json::json!({
            "name": "cron", "is_site": false, "states": { "running": 2, "unknown": 1 },
            "hosts": [{ "host": "web-1", "check": "cron", "state": "unknown", "verdict": "unknown",
                        "since": "2026-11-21T02:00:00Z" }],
        }))
        .unwrap();
        assert_eq!(states(&cron), "unknown on web-1; running on 2 hosts");
    }
}
