//! `hearten status`: shows a headline, the services and the hosts, or one line for a monitoring system.

use super::{
    arguments::{DeployOptions, StatusOptions},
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
        MaintenanceRow, StatusView, envelope::read, full_status::FullStatus,
        service_names::is_folded, services::ServiceRow, small_mesh,
    },
};
use protocol::text::counted;
use std::io::IsTerminal;

/// So many services are listed even if that makes the terminal scroll.
const SERVICES_MIN: usize = 10;

/// The heading and the end of the table, the empty lines around it, and the next prompt.
pub(super) const LINES_AROUND: usize = 5;

/// The exit code is 0 if the leader has a quorum, and 6 if not. With `--check`, it is the exit code
/// of a monitoring plugin.
pub(super) fn status(session: &Session, options: &StatusOptions) -> Result<u8, Failure> {
    if options.check {
        return check(session);
    }
    if let DeployOptions { wait: Some(lasts), timeout, except } = &options.deploy {
        return super::settling::wait(session, (*lasts, *timeout), except, options.shown);
    } else if let Some(name) = &options.service {
        match super::service_status::show(session, name, &options.page, options.shown) {
            Err(Failure { exit_code: Exit::NotFound, .. })
                if session.ask(Query::Peer { name: name.clone() }).is_ok() =>
            {
                super::host_status::show(session, name, options.shown)?;
            }
            shown => shown?,
        }
        return Ok(Exit::Done.code());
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
        let rest = format!("{}{notes}\n{}", settings(status), hosts::narrow_table(&status.hosts));
        let headline = table::wrapped(&status.headline(), "", "  ");
        let used = headline.lines().count() + rest.lines().count() + LINES_AROUND;
        let room = terminal_height().map(|it| it.saturating_sub(used).max(SERVICES_MIN));
        let (mut text, services) = (format::Text::default(), services_table(full.services(), room));
        text.push_colored(color(status), &headline);
        text.push_str(&format!("{}{services}{rest}", if services.is_empty() { "" } else { "\n" }));
        text
    })?;
    Ok(if status.quorum { Exit::Done } else { Exit::Unavailable }.code())
}

fn terminal_height() -> Option<usize> {
    let size = std::io::stdout().is_terminal().then(crossterm::terminal::size)?;
    size.ok().map(|(_, rows)| usize::from(rows)).filter(|rows| *rows > 0)
}

/// The services that fit, and an empty line. The agent sends problems first, and the parts of the system last.
pub(super) fn services_table(services: &[ServiceRow], room: Option<usize>) -> String {
    if services.is_empty() {
        return String::new();
    }
    let own = services.iter().filter(|one| !is_folded(one)).count().max(1);
    let room = room.filter(|room| *room < services.len());
    let (shown, rest) = services.split_at(room.map_or(services.len(), |room| room.min(own)));
    let rows = shown.iter().map(|one| cells!(service = one.name, state = states(one)));
    let more = match (rest.len(), rest.iter().filter(|one| one.is_down()).count()) {
        (0, _) => String::new(),
        (count, _) if rest.iter().all(is_folded) => {
            format!("and {}, all healthy\n", counted(count, "system service"))
        }
        (count, 0) => format!("and {count} more: `hearten status | less`\n"),
        (count, down) => {
            format!("and {count} more, {down} with problems: `hearten status | less`\n")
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

fn color(status: &StatusView) -> Color {
    match status.plugin_code() {
        0 => Color::Green,
        1 => Color::Yellow,
        _ => Color::Red,
    }
}

/// Whether a notifier is missing, the limits, and maintenance.
fn settings(status: &StatusView) -> String {
    let wrapped = |line: &str| table::wrapped(line, "", "  ");
    let mut text = String::new();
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
        Ok(FullStatus { mesh, single_points, .. }) => {
            let of_two = small_mesh::note(mesh.hosts.len()).filter(|_| mesh.hosts.len() == 2);
            let notes = single_points.iter().map(String::as_str).chain(of_two);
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
        let shown = services_table(&[shop.clone(), shop], Some(1));
        let start = "SERVICE  STATE\nshop     stopped on web-1\nand 1 more, 1 with problems";
        assert!(shown.starts_with(start), "{shown}");
        assert_eq!(services_table(&[], Some(1)), "");
    }

    #[test]
    fn system_services_are_folded_only_if_the_room_is_short() {
        let row = |name: &str| -> ServiceRow {
            serde_json::from_value(serde_json::json!({
                "name": name, "is_site": false, "is_system": name != "shop", "states": { "serving": 1 },
                "hosts": [{ "host": "web-1", "check": name, "state": "serving", "verdict": "pass",
                            "since": "2026-11-21T02:00:00Z" }],
            }))
            .unwrap()
        };
        let all = ["shop", "cron", "ssh"].map(row);
        assert!(
            services_table(&all, Some(2))
                .ends_with("web-1\nand 2 system services, all healthy\n\n")
        );
        assert!([None, Some(3)].iter().all(|room| services_table(&all, *room).contains("ssh")));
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
