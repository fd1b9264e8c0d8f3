//! `hearten check`: lists the checks, and runs one on this host or on others.

use super::{
    arguments::{
        RunCheckOptions,
        common::{ManyHosts, OtherHost, Shown},
    },
    format::{
        self, Color,
        summary::{self, Progress},
        table::{self, cells},
    },
    host_choice::{self, scope_of},
    session::{Operator, Session, needs_host},
    signing::ORDER_HOLDS,
    waves,
};
use node_api::{
    Exit, Failure, Query, Request,
    views::{
        PeerRow, SCHEMA,
        checks::{CheckRow, ExpectedView, TrialView},
    },
};
use protocol::{
    anomaly::check_models::short,
    document::Document,
    record::check_request::{CheckRequest, SignedCheckRequest},
    text::counted,
    types::{
        document_key::{DocumentKey, DocumentKind},
        id::{Name, PeerId},
        operators::Role,
    },
};
use serde_json::json;

const HOSTS_AT_ONCE: usize = 32;

pub(super) fn list(session: &Session, shown: Shown) -> Result<(), Failure> {
    session.list(Query::Checks, shown, "no checks", |check: &CheckRow| cells!(check: name, kind, every, where = check.selector, here, overridden_for, owner, revision))
}

/// Returns exit code 7 if the check doesn't pass.
pub(super) fn run(session: &Session, options: RunCheckOptions) -> Result<u8, Failure> {
    let RunCheckOptions { name, shown, one: OtherHost { host, key }, many } = options;
    let passes = if many.is_given() {
        run_on_many(session, &session.operator(key)?, &name, &many, shown)?
    } else if let Some(host) = host {
        let operator = session.operator(key)?;
        let host: PeerRow = session.ask_for(Query::Peer { name: host })?;
        operator.check_role(Role::Approver, &scope_of(&host))?;
        session.show(signed_request(&operator, &name, host.id)?, shown, trial)?.verdict == "pass"
    } else if session.is_remote() {
        return Err(needs_host());
    } else {
        session.show(Request::RunCheck { name }, shown, trial)?.verdict == "pass"
    };
    Ok(if passes { 0 } else { Exit::Degraded.code() })
}

pub(super) fn signed_request(
    operator: &Operator,
    check: &Name,
    host: PeerId,
) -> Result<Request, Failure> {
    let request = CheckRequest {
        mesh: operator.mesh_id,
        check: check.clone(),
        host,
        expires: operator.now().plus(ORDER_HOLDS),
    };
    let signature = operator.key.sign(&request.signed_bytes())?;
    Ok(Request::RunCheckOn { request: SignedCheckRequest { request, signature } })
}

/// Returns whether the check passes on all hosts.
fn run_on_many(
    session: &Session,
    operator: &Operator,
    name: &Name,
    chosen: &ManyHosts,
    shown: Shown,
) -> Result<bool, Failure> {
    let key = DocumentKey { kind: DocumentKind::Check, name: name.base() };
    let Document::Check(check) = host_choice::document(session, key.clone())?.document else {
        unreachable!("the key is that of a check")
    };
    let hosts = host_choice::choose(session, chosen, &key, &[&check.selector])?;
    hosts.iter().try_for_each(|host| operator.check_role(Role::Approver, &scope_of(host)))?;
    operator.key.prepare()?;
    let (progress, places) = (Progress::of(hosts.len()), Vec::from_iter(hosts.iter().enumerate()));
    let results = waves::each(&places, HOSTS_AT_ONCE, |(place, host)| {
        progress.if_long(|| format!("{place} of {} hosts were asked", hosts.len()));
        session.ask_for::<TrialView>(signed_request(operator, name, host.id)?)
    });
    let passing = results.iter().flatten().filter(|trial| trial.verdict == "pass").count();
    let rows = hosts.iter().zip(&results);
    let answer = rows.clone().map(|(host, result)| match result {
        Ok(trial) => json!(trial),
        Err(failure) => json!({ "host": host.name, "verdict": null, "summary": failure.message }),
    });
    let answer = json!({ "schema": SCHEMA, "check": name, "passing": passing, "results": answer.collect::<Vec<_>>() });
    format::show(shown, &answer, || {
        let passes = |(_, result): &(_, &Result<TrialView, _>)| {
            result.as_ref().is_ok_and(|it| it.verdict == "pass")
        };
        let (rows, rest) = summary::notable(rows.collect(), passes);
        let rows = rows.into_iter().map(|(host, result)| match result {
            Ok(trial) => cells!(trial: host = host.name, verdict, took = format!("{} ms", trial.took_ms), summary),
            Err(failure) => cells!(host = host.name, verdict = "not run", took = "-", summary = failure.message),
        });
        format!(
            "{}{rest}\n{name} passes on {passing} of {}\n",
            table::of(rows, ""),
            counted(hosts.len(), "host")
        )
    })?;
    Ok(passing == hosts.len())
}

fn trial(trial: &TrialView) -> format::Text {
    let TrialView { check, kind, host, verdict, .. } = trial;
    let color = match verdict.as_str() {
        "pass" => Color::Green,
        "fail" => Color::Red,
        _ => Color::Yellow,
    };
    let mut text = format::Text::from(format!("{check} ({kind}) on {host}: "));
    text.push_colored(color, verdict);
    text.push_str("\n");
    let command = trial.command.iter().map(|part| quoted(part)).collect::<Vec<_>>().join(" ");
    let took = format!("{} ms", trial.took_ms);
    text.push_str(&table::lines(
        cells!(trial: summary, command = command, environment, ended = trial.end, took = took),
    ));
    let findings = trial.findings.iter().map(|finding| {
        let mut details = finding.details.clone();
        details.retain(|_, value| !value.is_null());
        cells!(finding: severity, finding = finding.text, details = details)
    });
    let metrics = trial.perfdata.iter().map(|metric| {
        let expected = metric.expected.as_ref().map(expected);
        cells!(metric: label, value, unit, warn, crit, min, max, within, expected = expected)
    });
    for rows in [findings.collect::<Vec<_>>(), metrics.collect()] {
        if !rows.is_empty() {
            text.push_str(&format!("\n{}", table::of(rows, "")));
        }
    }
    for (heading, printed) in [("printed", &trial.stdout), ("printed as errors", &trial.stderr)] {
        if !printed.is_empty() {
            text.push_str(&format!("\n{heading}:\n{}", table::indented(printed, "  | ")));
        }
    }
    text
}

/// The expected value of a metric, with its usual range.
fn expected(ExpectedView { now, .. }: &ExpectedView) -> String {
    let [value, low, high] = [now.value, now.low, now.high].map(short);
    let learning = if now.ready { "" } else { " (still learning)" };
    format!("{value} ({low} to {high}){learning}")
}

/// Quotes a word for a shell.
fn quoted(word: &str) -> String {
    let plain = |c: char| c.is_ascii_alphanumeric() || "-_./:=@%+,".contains(c);
    if !word.is_empty() && word.chars().all(plain) {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', "'\\''"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn check_run_is_shown_with_all_details() {
        let answer = json!({
            "schema": 1, "check": "raid", "kind": "plugin", "host": "db-1", "verdict": "fail",
            "summary": "sda is dying", "command": ["/opt/raid", "it's"],
            "environment": ["HEARTEN_HOST", "PATH"], "end": "exit code 0", "exit_code": 0,
            "took_ms": 12, "stdout": "{\"finding\": 1}\n", "stderr": "\u{1b}[2Joops\n",
            "long_output": "",
            "perfdata": [{ "label": "temp", "value": 51.5, "unit": "C", "warn": "50", "crit": null,
                           "min": 0.0, "max": null, "within": "warn",
                           "expected": { "value": 40.25, "low": 36.0, "high": 44.5, "ready": false,
                                         "seen": 9, "since": "2026-11-21T02:00:00Z", "history": [] } }],
            "findings": [{ "finding": "sda is dying", "severity": "fail", "disk": "sda" }],
        });
        let shown = trial(&node_api::views::envelope::read(&answer).unwrap());
        for line in [
            "raid (plugin) on db-1: fail\n",
            "summary        sda is dying\n",
            "command        /opt/raid 'it'\\''s'\n",
            "environment    HEARTEN_HOST, PATH\n",
            "ended          exit code 0\n",
            "took           12 ms\n",
            "fail      sda is dying  disk=sda\n",
            "temp   51.5   C     50    -",
            "warn    40.2 (36.0 to 44.5) (still learning)",
            "\nprinted:\n  | {\"finding\": 1}\n",
            "\nprinted as errors:\n  | \u{fffd}[2Joops\n",
        ] {
            assert!(shown.contains(line), "{line:?} is missing in\n{shown:?}");
        }
    }
}
