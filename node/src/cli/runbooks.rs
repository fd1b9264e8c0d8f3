//! Commands that list and start runbooks and maintenance.

use super::{
    arguments::{MaintenanceOptions, RunOptions, common::Shown},
    format::{
        self,
        table::{self, cells},
    },
    session::Session,
};
use node_api::{
    Failure, Query,
    views::{
        MaintenanceRow, OpenedView, PeerRow, RunbookRow,
        envelope::read,
        runbooks::{PlanView, RuleRow},
    },
};
use protocol::{document::Selector, record::operator_command::Action, types::id::PeerId};

pub(super) fn list(session: &Session, shown: Shown) -> Result<(), Failure> {
    session.list(Query::Runbooks, shown, "no runbooks", |runbook: &RunbookRow| cells!(runbook: name, on, mode, hosts, revision, open, budgets, steps))
}

pub(super) fn list_maintenance(session: &Session, shown: Shown) -> Result<(), Failure> {
    session.list(
        Query::Maintenances,
        shown,
        "no maintenance",
        |window: &MaintenanceRow| cells!(window: name, when, from, until, covers, reason),
    )
}

/// `hearten runbook run` and `hearten incident open`
pub(super) fn run(session: &Session, options: RunOptions) -> Result<u8, Failure> {
    if options.rolling.hosts.is_given() {
        super::rolling_run::run(session, options)
    } else {
        run_on_one(session, options).map(|()| 0)
    }
}

fn run_on_one(session: &Session, options: RunOptions) -> Result<(), Failure> {
    let RunOptions { name: runbook, host, reason, dry_run, key, shown, .. } = options;
    let peer = host.expect("clap requires --host, --where or --all");
    if dry_run {
        return session.show(Query::Plan { runbook, peer }, shown, plan).map(drop);
    }
    let operator = session.operator(key)?;
    let peer = find(session, peer)?;
    let answer = session.order(&operator, Action::RunRunbook { runbook, peer, reason })?;
    let OpenedView { id, .. } = read(&answer)?;
    format::show(shown, &answer, || format!("{id} is open: see `hearten incident follow {id}`\n"))
}

pub(super) fn find(session: &Session, name: String) -> Result<PeerId, Failure> {
    Ok(session.ask_for::<PeerRow>(Query::Peer { name })?.id)
}

/// Shows the steps, then the answer of every rule.
fn plan(plan: &PlanView) -> String {
    let PlanView { runbook, host, .. } = plan;
    let mut text = format!("runbook {runbook} for {host} would run these steps:\n");
    for (number, step) in (1_u32..).zip(&plan.steps) {
        let [name, by, does] = [&step.step, &step.by, &step.does].map(table::text);
        let notes = step.notes.iter().map(|note| format!("; {}", table::text(note)));
        let notes: String = notes.collect();
        text.push_str(&format!("{number}. \"{name}\" ({by}): {does}{notes}\n"));
    }
    text.push_str("\nRules, for the first step now:\n");
    for RuleRow { rule: name, reason, .. } in &plan.rules {
        let answer = reason.as_deref().map(|reason| {
            // Most answers start with the name of their rule, which is already in the first column.
            let reason = reason.strip_prefix(&format!("{name}: ")).unwrap_or(reason);
            format!("HOLDS BACK: {reason}")
        });
        text.push_str(&format!("  {name:<18}{}\n", answer.unwrap_or_else(|| "passes".to_owned())));
    }
    text
}

/// `hearten maintenance start`
pub(super) fn start_maintenance(
    session: &Session,
    options: MaintenanceOptions,
) -> Result<(), Failure> {
    let operator = session.operator(options.key)?;
    let mut peers = Vec::new();
    for name in options.hosts {
        peers.push(find(session, name)?);
    }
    let until = operator.mesh.now.plus(options.lasts);
    let (name, reason) = (options.name, options.reason);
    let labels: Vec<String> =
        options.labels.iter().map(|(key, value)| format!("{key}={value}")).collect();
    let selector = Selector::of(options.labels);
    let begun = format!("maintenance \"{name}\" until {until}");
    let ordered = name.to_string();
    session.order(&operator, Action::StartMaintenance { name, peers, selector, until, reason })?;
    let all: Vec<MaintenanceRow> = session.rows(Query::Maintenances)?;
    let row = all.iter().find(|row| row.name == ordered && row.from == "order");
    format::message(&match row {
        Some(row) => format!("{begun}: {}", covered(row, &labels)),
        None => format!("{begun}: `hearten maintenance list` shows which hosts it covers"),
    });
    Ok(())
}

/// Describes which hosts a new maintenance covers. `labels` are those that the operator asked for.
fn covered(row: &MaintenanceRow, labels: &[String]) -> String {
    match row.hosts {
        0 => {
            format!("no host has {} yet; hosts that join with it are covered", labels.join(" and "))
        }
        1 => format!("nothing is repaired on 1 host: {}", row.covers),
        count if row.covers.starts_with("all ") => format!(
            "nothing is repaired in the whole mesh, {count} hosts; --host or --where narrow it down"
        ),
        count => format!("nothing is repaired on {count} hosts: {}", row.covers),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn plan_shows_whether_each_rule_passes_or_holds_back() {
        let rule = |rule: &str, reason: Option<&str>| json!({ "rule": rule, "permits": reason.is_none(), "reason": reason });
        let answer = json!({
            "schema": 1, "runbook": "restart-web", "host": "web-2", "steps": [],
            "rules": [
                rule("freeze", None),
                rule("settling", Some("settling: nothing acts on this target until noon")),
                rule("maintenance", Some("maintenance \"night\" until noon: disks")),
            ],
        });
        let shown = plan(&read(&answer).unwrap());
        let expected = "Rules, for the first step now:
  freeze            passes
  settling          HOLDS BACK: nothing acts on this target until noon
  maintenance       HOLDS BACK: maintenance \"night\" until noon: disks
";
        assert!(shown.ends_with(expected), "{shown}");
    }

    #[test]
    fn new_maintenance_is_shown_with_the_hosts_it_covers() {
        let row = |peers: usize, covers: &str| MaintenanceRow {
            name: "kernel".to_owned(),
            when: "once".to_owned(),
            from: "order".to_owned(),
            until: None,
            hosts: peers,
            covers: covers.to_owned(),
            reason: String::new(),
        };
        for (row, reported) in [
            (row(0, "no host at the moment"), "no host has role=nobody yet; "),
            (row(1, "h1"), "on 1 host: h1"),
            (row(2, "h1, h2"), "on 2 hosts: h1, h2"),
            (row(3, "all 3 hosts"), "in the whole mesh, 3 hosts; --host or --where"),
        ] {
            let output = covered(&row, &["role=nobody".to_owned()]);
            assert!(output.contains(reported), "{output}");
        }
    }
}
