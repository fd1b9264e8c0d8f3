//! `[[test]]`: what happens to some hosts, what steps achieve, and what is expected.

use super::{
    forms::{NAME, TEXT, is_printable, no_reason},
    reader::Reader,
    test_job::{SIGNALS, calls},
};
use crate::{
    By,
    problem::{Lines, did_you_mean},
    schema::{DURATION, DURATION_OR_ZERO, Form, Value, table, words},
    spec::field::FromTable,
    test::{
        About, Ending, Expected, Given, GivenStatus, Happens, HostEvent, OperatorAction, Place,
        Played, Setup, Stands, Test, Turn, What, Worker,
    },
};
use protocol_types::{
    id::{Labels, Name, parse_label},
    incident_state::IncidentState,
    outcome::Outcome,
    refusal::Refusal,
    service_status::ServiceStatus,
    time::Timestamp,
    verdict::Verdict,
};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

/// A test has to cover everything that happens once a week.
const LASTS_MAX: Duration = Duration::from_secs(8 * 86_400);
const HOSTS_MAX: usize = 200;
/// Matches any step or notifier.
const ANY: &str = "*";

/// Nothing stands for a maintenance, which needs a duration.
const OPERATOR: [(&str, Option<OperatorAction>); 6] = [
    ("freeze", Some(OperatorAction::Freeze)),
    ("unfreeze", Some(OperatorAction::Unfreeze)),
    ("close", Some(OperatorAction::Close)),
    ("approve", Some(OperatorAction::Approve)),
    ("deny", Some(OperatorAction::Deny)),
    ("maintenance", None),
];
const ENDS: [(&str, Outcome); 6] = [
    ("succeeded", Outcome::Succeeded),
    ("failed", Outcome::Failed),
    ("timed-out", Outcome::TimedOut),
    ("unknown", Outcome::Unknown),
    ("refused", Outcome::Refused),
    // A step that hangs is ended at its time limit.
    ("hangs", Outcome::TimedOut),
];
const STATES: [(&str, Stands); 8] = [
    ("none", Stands::Nowhere),
    ("open", Stands::In(IncidentState::Open)),
    ("acting", Stands::In(IncidentState::Acting)),
    ("verifying", Stands::In(IncidentState::Verifying)),
    ("waiting", Stands::In(IncidentState::Waiting)),
    ("resolved", Stands::In(IncidentState::Resolved)),
    ("handed-over", Stands::In(IncidentState::HandedOver)),
    ("closed", Stands::In(IncidentState::Closed)),
];
const COUNT: Value = Value::Number { min: 0, max: 1_000 };

const TITLE: Value = Value::Text(&Form::new("1 to 100 printable characters", |text| {
    no_reason(!text.trim().is_empty() && text.chars().count() <= 100 && is_printable(text))
}));

const ABOUT: Value = Value::Text(&Form::new("a trigger", |text| {
    let reason =
        "write the name of a check, \"silence\", \"storm\", \"ladder/NAME\" or \"runbook/NAME\"";
    parse_about(text).map(drop).ok_or_else(|| reason.to_owned())
}));

const MOMENT: Value = Value::Text(&Form::new("a time such as \"2026-11-21T02:00:00Z\"", |text| {
    Timestamp::from_rfc3339(text).map(drop).map_err(|error| error.to_string())
}));

const NOTIFIER: Value = Value::Text(&Form::new("the name of a notifier, or \"*\"", |text| {
    no_reason(text == ANY || Name::parse(text).is_ok())
}));

table! {
    /// A test plays documents in virtual time. `hearten test FILE` runs it; nothing is executed.
    TEST = "[[test]]";
    /// What the test shows.
    name: TITLE, required = true, example = "a failing web server is restarted";
    /// The hosts and their labels. Default: the hosts that the test names, without labels.
    hosts: Value::Map(&Value::Map(&TEXT)), example = "{ web-1 = { role = \"web\" } }";
    /// The hosts that vote. The first one leads. Default: the mesh chooses among all hosts.
    voters: Value::OneOrMore(&NAME), example = "web-1";
    /// Other hosts that may vote if a voter is lost.
    spares: Value::OneOrMore(&NAME), needs = "voters", example = "web-1";
    /// With `false`, only `[[host]]` documents sign labels, as in a real mesh.
    sign_labels: Value::Boolean, default = "true";
    /// The date and time at which the test begins. Default: the first minute of 2026, in UTC.
    starts: MOMENT, example = "2026-11-21T02:00:00Z";
    /// What happens.
    given: Value::Tables(&GIVEN, 1_000), example = "[{ at = \"5s\", host = \"web-1\", is = \"unreachable\" }]";
    /// What steps achieve. The first entry that matches counts. By default, steps succeed but don't help.
    steps: Value::Tables(&PLAYED, 1_000), example = "[{ step = \"restart\", helps = true }]";
    /// What must happen, in this order. Other things can happen in between.
    expect: Value::Tables(&EXPECT, 1_000), example = "[{ step = \"restart\", host = \"web-1\" }]";
    /// What must never happen.
    expect_no: Value::Tables(&EXPECT, 1_000), example = "[{ notified = \"*\" }]";
    /// The state at the end.
    finally: Value::Tables(&FINALLY, 1_000), example = "[{ host = \"web-1\", incident = \"resolved\" }]";
    /// How long the test lasts. Default: 5 minutes after the last event.
    lasts: Value::Duration { min: Duration::from_millis(1), max: LASTS_MAX }, example = "15m";
}

table! {
    /// Something that happens to hosts or jobs.
    GIVEN = "[[test.given]]", one_of = &["check", "is", "operator", "run", "job"] => GivenSpec {};
    /// The time since the beginning of the test.
    at: Value::Duration { min: Duration::ZERO, max: LASTS_MAX }, required = true, example = "5s";
    /// The host, or a list of hosts.
    host: Value::OneOrMore(&NAME), example = "web-1";
    /// From now on, this check has the verdict `says`, or finds its service in this `state`.
    check: NAME, needs = "says|state", example = "web-alive";
    /// The unit, container or mount point, if the check covers many.
    item: super::forms::SHORT_TEXT, needs = "check", example = "nginx.service";
    /// The verdict of the check.
    says: Value::Choice(&words(&Verdict::WORDS)), needs = "check", example = "fail";
    /// The state of the service. A check without `service` fails in every state but `serving`.
    state -> Option<ServiceStatus>: Value::Choice(&words(&ServiceStatus::WORDS)), since = 7, needs = "check", example = "stopped";
    /// The new state of the host.
    is: Value::Choice(&words(&HostEvent::WORDS)), example = "unreachable";
    /// Instead of a host, this notifier is `unreachable` or `back`.
    notifier: NAME, needs = "is", example = "ops";
    /// The action of an operator.
    operator: Value::Choice(&words(&OPERATOR)), example = "freeze";
    /// How long a maintenance lasts.
    for: DURATION, needs = "operator=maintenance", example = "10m";
    /// An operator starts this runbook on the host.
    run: NAME, example = "rolling-upgrade";
    /// A job calls the mesh. A check must declare it.
    job: crate::spec::kinds::job::JOB, example = "nightly-backup";
    /// The signal of the job.
    sends: Value::Choice(&words(&SIGNALS)), default = "success", needs = "job";
    /// The job sends a heartbeat with this value instead.
    metric: Value::Number { min: 0, max: u32::MAX }, needs = "job", example = "42";
    /// The number of calls.
    times: Value::Number { min: 1, max: 1_000 }, default = "1", needs = "job";
    /// The time between these calls.
    every: DURATION, default = "1m", needs = "times";
}

table! {
    /// What a step achieves.
    PLAYED = "[[test.steps]]";
    /// The step.
    step: TEXT, required = true, example = "restart";
    /// Only in this runbook.
    runbook: NAME, example = "restart-web";
    /// Only for this affected host.
    host: NAME, example = "web-1";
    /// Only in this attempt of the incident.
    attempt: Value::Number { min: 1, max: 1_000 }, example = "1";
    /// The outcome. `hangs` means that the step runs until its time limit.
    ends: Value::Choice(&words(&ENDS)), default = "succeeded";
    /// Whether the problem is solved afterwards.
    helps: Value::Boolean, default = "false";
    /// How long the step takes.
    takes: DURATION_OR_ZERO, example = "8s";
}

table! {
    /// An event that must happen, or must not.
    EXPECT = "[[test.expect]]", one_of = &["step", "incident", "held", "notified"];
    /// The affected host.
    host: NAME, example = "web-1";
    /// A step runs. `*` is any step.
    step: TEXT, example = "restart";
    /// The runbook of the step.
    runbook: NAME, needs = "step", example = "restart-web";
    /// The host that runs the step: its name, `affected`, `neighbor` or `leader`.
    worker: NAME, needs = "step", example = "affected";
    /// The number of the attempt in its incident.
    attempt: Value::Number { min: 1, max: 1_000 }, needs = "step", example = "1";
    /// The outcome of the step.
    ends: Value::Choice(&words(&ENDS)), needs = "step", example = "failed";
    /// An incident changes its state.
    incident: Value::Choice(&words(&Turn::WORDS)), example = "resolved";
    /// The trigger of the incident: a check, `silence`, `storm`, `ladder/NAME` or `runbook/NAME`.
    about: ABOUT, needs = "incident", example = "web-alive";
    /// A repair is put on hold for this reason.
    held: Value::Choice(Refusal::WORDS), example = "frozen";
    /// Someone is notified through this notifier. `*` is any notifier.
    notified: NOTIFIER, example = "ops";
    /// The longest time after the previous event.
    within: DURATION, example = "30s";
    /// The shortest time after the previous event.
    after: DURATION, example = "2s";
}

table! {
    /// The state of a host at the end of a test.
    FINALLY = "[[test.finally]]";
    /// The host.
    host: NAME, required = true, example = "web-1";
    /// The trigger of the incident. Default: the latest incident counts.
    about: ABOUT, example = "web-alive";
    /// The state of the latest incident.
    incident: Value::Choice(&words(&STATES)), example = "resolved";
    /// Why its repair is on hold.
    held: Value::Choice(Refusal::WORDS), example = "frozen";
    /// The number of its attempts.
    attempts: COUNT, example = "1";
    /// The number of incidents.
    count: COUNT, example = "1";
}

pub(super) fn test(reader: &mut Reader<'_, '_>, file: &Arc<str>, lines: &Lines) -> Option<Test> {
    let place = |reader: &Reader<'_, '_>| {
        let (line, column) = lines.place(reader.offset());
        Place { line, column }
    };
    let mut hosts = Hosts::read(reader);
    if !["expect", "expect_no", "finally"].iter().any(|key| reader.has(key)) {
        let hint = "write expect = [{ step = \"NAME\" }], expect_no or finally";
        reader.complain("expect", "the test expects nothing, so it cannot fail", Some(hint));
    }
    let mut statuses = Vec::new();
    let given = reader.each("given", |_, table| {
        let status = GivenSpec::from_table(table)?.state;
        let given = given(table, status, &mut hosts, place(table))?;
        if let (Some(status), Happens::Check { check, .. }) = (status, &given.what) {
            let (at, check, peers) = (given.at, check.clone(), given.peers.clone());
            statuses.push(GivenStatus { at, check, peers, status });
        }
        Some(given)
    });
    let mut given: Vec<Given> = given.into_iter().flatten().collect();
    if !statuses.is_empty() || !reader.written(&["voters", "sign_labels", "starts"]).is_empty() {
        let (voters, spares): (Vec<Name>, Vec<Name>) =
            (reader.names("voters"), reader.names("spares"));
        voters.iter().for_each(|name| hosts.check(reader, "voters", name));
        spares.iter().for_each(|name| hosts.check(reader, "spares", name));
        let starts = reader.text("starts").and_then(|text| Timestamp::from_rfc3339(text).ok());
        let what = Happens::Setup(Setup {
            voters,
            spares,
            starts,
            statuses,
            signs_labels: reader.boolean("sign_labels"),
        });
        given
            .insert(0, Given { place: place(reader), at: Duration::ZERO, peers: Vec::new(), what });
    }
    given.sort_by_key(|given| given.at);
    let steps = reader.each("steps", |_, table| played(table, &mut hosts, place(table)));
    let expect = reader.each("expect", |_, table| expected(table, &mut hosts, place(table)));
    let expect_no = reader.each("expect_no", |_, table| {
        for key in ["within", "after"] {
            if table.has(key) {
                table.complain(key, &format!("\"{key}\" has no effect in \"expect_no\""), None);
            }
        }
        expected(table, &mut hosts, place(table))
    });
    let finally = reader.each("finally", |_, table| ending(table, &mut hosts, place(table)));
    Some(Test {
        name: reader.string("name")?,
        file: Arc::clone(file),
        place: place(reader),
        peers: hosts.labels,
        given,
        steps: steps.into_iter().flatten().collect(),
        expect: expect.into_iter().flatten().collect(),
        expect_no: expect_no.into_iter().flatten().collect(),
        finally: finally.into_iter().flatten().collect(),
        lasts: reader.duration("lasts"),
    })
}

/// The hosts of a test.
struct Hosts {
    labels: BTreeMap<Name, Labels>,
    /// Without a list of hosts, every name is a host.
    are_listed: bool,
}

impl Hosts {
    fn read(reader: &mut Reader<'_, '_>) -> Self {
        let mut labels = BTreeMap::new();
        for (name, value) in reader.entries("hosts").collect::<Vec<_>>() {
            let entries = value.as_table().into_iter().flatten();
            let found: Option<Labels> = entries
                .map(|(key, value)| {
                    parse_label(&format!("{}={}", key.get_ref(), value.get_ref().as_str()?)).ok()
                })
                .collect();
            match (Name::parse(name), found) {
                (Ok(name), Some(found))
                    if !By::WORDS.iter().any(|(word, _)| *word == name.as_str()) =>
                {
                    labels.insert(name, found);
                }
                _ => {
                    let message =
                        format!("\"hosts\": the name or the labels of \"{name}\" are not valid");
                    let hint = Some("write hosts = { web-1 = { role = \"web\" } }");
                    reader.complain("hosts", &message, hint);
                }
            }
        }
        if labels.len() > HOSTS_MAX {
            reader.complain("hosts", &format!("a test has at most {HOSTS_MAX} hosts"), None);
        }
        Self { labels, are_listed: reader.has("hosts") }
    }

    /// Accepts a host that the test names, or reports that the test has none of this name.
    fn check(&mut self, reader: &mut Reader<'_, '_>, key: &str, name: &Name) {
        if self.labels.contains_key(name) {
            return;
        }
        if !self.are_listed {
            self.labels.insert(name.clone(), Labels::new());
            return;
        }
        let hint = did_you_mean(name.as_str(), self.labels.keys().map(Name::as_str));
        let hint = hint.unwrap_or_else(|| "add it to \"hosts\"".to_owned());
        reader.complain(key, &format!("the test has no host \"{name}\""), Some(&hint));
    }

    fn host(&mut self, reader: &mut Reader<'_, '_>) -> Option<Name> {
        let name = reader.name("host")?;
        self.check(reader, "host", &name);
        Some(name)
    }
}

fn given(
    reader: &mut Reader<'_, '_>,
    status: Option<ServiceStatus>,
    hosts: &mut Hosts,
    place: Place,
) -> Option<Given> {
    if reader.has("job") {
        let what = calls(reader, LASTS_MAX)?;
        return Some(Given { place, at: reader.duration("at")?, peers: Vec::new(), what });
    }
    if reader.has("notifier") {
        let event = reader.choice("is", &HostEvent::WORDS)?;
        if reader.has("host") || ![HostEvent::Unreachable, HostEvent::Back].contains(&event) {
            let hint = "write is = \"unreachable\" or is = \"back\", and no host";
            reader.complain(
                "notifier",
                "a notifier is either down for all hosts, or up",
                Some(hint),
            );
        }
        let what = Happens::Notifier {
            notifier: reader.name("notifier")?,
            is_up: event == HostEvent::Back,
        };
        return Some(Given { place, at: reader.duration("at")?, peers: Vec::new(), what });
    }
    let peers: Vec<Name> = reader.names("host");
    for name in &peers {
        hosts.check(reader, "host", name);
    }
    let action = reader.choice("operator", &OPERATOR);
    let is_for_mesh = matches!(action, Some(Some(action)) if !action.is_about_peers());
    if is_for_mesh && reader.has("host") {
        reader.complain("host", "this action is for the whole mesh", Some("leave \"host\" out"));
    }
    if !is_for_mesh && !reader.has("host") {
        reader.complain("host", "\"host\" is missing", Some("write host = \"NAME\""));
    }
    let what = if let Some(check) = reader.name("check") {
        let check = reader.text("item").and_then(|item| check.with_item(item)).unwrap_or(check);
        if status.is_some() && reader.has("says") {
            let hint = "leave \"says\" out: the verdict follows from the state";
            reader.complain("says", "\"says\" and \"state\" cannot be combined", Some(hint));
        }
        let says = reader.choice("says", &Verdict::WORDS).or(status.map(ServiceStatus::verdict));
        Happens::Check { check, says: says? }
    } else if let Some(event) = reader.choice("is", &HostEvent::WORDS) {
        Happens::Fate(event)
    } else if let Some(runbook) = reader.name("run") {
        Happens::Run { runbook }
    } else if let Some(action) = action? {
        Happens::Deed(action)
    } else {
        if !reader.has("for") {
            reader.complain("for", "\"for\" is missing", Some("write for = \"10m\""));
        }
        Happens::Maintenance { lasts: reader.duration("for")? }
    };
    Some(Given { place, at: reader.duration("at")?, peers, what })
}

fn played(reader: &mut Reader<'_, '_>, hosts: &mut Hosts, place: Place) -> Option<Played> {
    if !["ends", "helps", "takes"].iter().any(|key| reader.has(key)) {
        let hint = "write helps = true, ends = \"failed\" or takes = \"20s\"";
        reader.complain("step", "nothing is said about this step", Some(hint));
    }
    Some(Played {
        place,
        runbook: reader.name("runbook"),
        step: reader.string("step")?,
        peer: hosts.host(reader),
        attempt: reader.number("attempt"),
        ends: reader.choice("ends", &ENDS)?,
        helps: reader.boolean("helps"),
        takes: reader.duration("takes"),
    })
}

fn expected(reader: &mut Reader<'_, '_>, hosts: &mut Hosts, place: Place) -> Option<Expected> {
    let peer = hosts.host(reader);
    let what = if let Some(step) = reader.text("step") {
        let worker = match reader.choice("worker", &By::WORDS) {
            Some(by) => Some(Worker::Any(by)),
            None => reader.name("worker").map(|name| {
                hosts.check(reader, "worker", &name);
                Worker::Peer(name)
            }),
        };
        What::Step {
            step: (step != ANY).then(|| step.to_owned()),
            runbook: reader.name("runbook"),
            worker,
            attempt: reader.number("attempt"),
            ends: reader.choice("ends", &ENDS),
        }
    } else if let Some(turn) = reader.choice("incident", &Turn::WORDS) {
        What::Incident { turn, about: reader.text("about").and_then(parse_about) }
    } else if let Some(held) = held(reader) {
        What::Held(held)
    } else {
        let notifier = reader.text("notified")?;
        What::Notice(if notifier == ANY { None } else { Some(Name::parse(notifier).ok()?) })
    };
    let (within, after) = (reader.duration("within"), reader.duration("after"));
    Some(Expected { place, what, peer, within, after })
}

fn ending(reader: &mut Reader<'_, '_>, hosts: &mut Hosts, place: Place) -> Option<Ending> {
    if !["incident", "held", "attempts", "count"].iter().any(|key| reader.has(key)) {
        let hint = "write incident = \"resolved\"";
        reader.complain("host", "nothing is expected of this host", Some(hint));
    }
    Some(Ending {
        place,
        peer: hosts.host(reader)?,
        about: reader.text("about").and_then(parse_about),
        incident: reader.choice("incident", &STATES),
        held: held(reader),
        attempts: reader.number("attempts"),
        count: reader.number("count"),
    })
}

fn held(reader: &Reader<'_, '_>) -> Option<&'static str> {
    let text = reader.text("held")?;
    Refusal::WORDS.iter().find(|word| **word == text).copied()
}

fn parse_about(text: &str) -> Option<About> {
    match text.split_once('/') {
        Some(("ladder", name)) => Name::parse(name).ok().map(About::Ladder),
        Some(("runbook", name)) => Name::parse(name).ok().map(About::Runbook),
        Some(_) => Name::parse_derived(text).ok().map(About::Check),
        None if text == "silence" => Some(About::Silence),
        None if text == "storm" => Some(About::Storm),
        None => Name::parse_derived(text).ok().map(About::Check),
    }
}
