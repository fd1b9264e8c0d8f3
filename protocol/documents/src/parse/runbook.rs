//! `[[runbook]]` with its evidence, steps and parameters.

use super::{
    evidence::{self, EVIDENCE, REDACT},
    forms::{NAME, SHORT_TEXT},
    limits::{BOUNDS, bounds},
    params::{self, PARAM},
    part::Part,
    reader::Reader,
    step::STEP,
};
use crate::{
    Breaker, LOCAL_STEPS_MAX, Mode, On, OnUnknown, Repeat, Rollout, Runbook, Severity, Step,
    problem::{did_you_mean, quoted},
    schema::{DURATION, DURATION_OR_ZERO, Value, table, words},
    spec::field::FromTable,
};
use protocol_types::{silence::Silence, verdict::Verdict};
use std::collections::BTreeMap;

const VERDICTS: [(&str, Verdict); 2] = [("warn", Verdict::Warn), ("fail", Verdict::Fail)];

table! {
    /// A runbook says what to do about a trigger: evidence to collect, then steps from gentle to drastic.
    RUNBOOK = "[[runbook]]" => Runbook = runbook;
    /// The name of the runbook.
    name: NAME, required = true, example = "restart-web";
    /// The trigger.
    on: Value::Table(&ON), required = true, example = "{ check = \"web-alive\" }";
    /// The hosts that the runbook can repair. Default: all hosts.
    where: Value::Selector, example = "{ role = \"web\" }";
    /// The severity of its incidents. Default: the severity of the check or other trigger.
    severity: Value::Choice(&words(&Severity::WORDS)), example = "critical";
    /// The team or person that is responsible for its incidents. Default: the owner of the check.
    owner: SHORT_TEXT, example = "storage";
    /// The shortest time between two repairs of the same host. A crashed agent and an unreachable host count
    /// separately.
    cooldown: DURATION_OR_ZERO, default = "60s";
    /// What happens if the outcome of a step is unknown: `ask` a person, or `retry` the step.
    on_unknown: Value::Choice(&words(&OnUnknown::WORDS)), default = "ask";
    /// `auto` repairs, `ask` waits for an approval first, and `shadow` only records what it would do.
    mode: Value::Choice(&words(&Mode::WORDS)), default = "auto";
    /// Runs all steps in order, whatever the trigger says in between.
    sequence: Value::Boolean, default = "false";
    /// If two runbooks match the same trigger, the one with the higher priority runs.
    priority: Value::Number { min: 0, max: 1_000 }, default = "0";
    /// Limits for this runbook, in addition to those of the mesh.
    limits: Value::Table(&BOUNDS), example = "{ at_once = 1 }";
    /// `canary` repairs one host first, then growing batches, and stops if a repair doesn't help.
    rollout: Value::Choice(&words(&Rollout::WORDS)), default = "parallel";
    /// The runbooks with the same lock run one repair at a time, in the whole mesh.
    lock: NAME, example = "database";
    /// Stops the runbook after too many failures, until they are older than `within`.
    breaker: Value::Table(&BREAKER), example = "{ failures = 5, within = \"1h\" }";
    /// Skips a step that ran too often on the same host. By default, a step is only skipped if it did not help
    /// there within the last 10 minutes.
    repeat: Value::Table(&REPEAT), example = "{ times = 3, within = \"1h\" }";
    /// Values that the commands receive as variables.
    params: Value::Map(&Value::Table(&PARAM)), example = "{ shard = { from = \"label:shard\" } }";
    /// Text that matches one of these patterns is removed from all evidence of the runbook.
    redact: REDACT, example = "['password=\\S+']";
    /// What to collect before the first step. `"snapshot"` collects the state of the whole host.
    evidence: Value::Either(&Value::Choice(&["snapshot"]), &Value::Tables(&EVIDENCE, 32)), example = "snapshot";
    /// The steps.
    step: Value::Tables(&STEP, 256);
}

table! {
    /// The trigger of a runbook.
    ON = "on", one_of = &["check", "host", "ladder", "operator"];
    /// A check that warns or fails.
    check: NAME, example = "web-alive";
    /// The lowest verdict that triggers the runbook.
    verdict: Value::Choice(&words(&VERDICTS)), default = "warn", needs = "check";
    /// How long the service may take to start. Until the check has passed once, it starts no repair for this
    /// time after each start of the agent. Default: `2m`, and only after a boot.
    start_delay: DURATION_OR_ZERO, needs = "check", example = "10m";
    /// A host that doesn't respond: `agent-down` (only its agent is gone), `unreachable` (nothing on the
    /// host answers), or `silent` for both.
    host: Value::Choice(&words(&Silence::WORDS)), example = "silent";
    /// A ladder that needs this runbook.
    ladder: NAME, example = "shop";
    /// The runbook only runs when an operator starts it.
    operator: Value::True, example = "true";
}

table! {
    /// The circuit breaker of a runbook.
    BREAKER = "breaker";
    /// The number of failed attempts, on any host.
    failures: Value::Number { min: 1, max: 1_000 }, required = true, example = "5";
    /// The time within which they are counted.
    within: DURATION, default = "1h";
}

table! {
    /// How often a step may run on the same host.
    REPEAT = "repeat";
    /// The number of runs.
    times: Value::Number { min: 1, max: 1_000 }, default = "5";
    /// The time within which they are counted. `0s` turns the rule off.
    within: DURATION_OR_ZERO, default = "10m";
}

pub(super) fn parts(reader: &mut Reader<'_, '_>) -> BTreeMap<Part, usize> {
    let steps = reader.each("step", |_, step| step.offset_of("notify"));
    (0..).map(Part::Step).zip(steps).chain([(Part::On, reader.offset_of("on"))]).collect()
}

fn runbook(reader: &mut Reader<'_, '_>) -> Option<Runbook> {
    let (on, mildest) = on(reader).unzip();
    let start_delay = reader.table("on").and_then(|on| on.duration("start_delay"));
    if start_delay.is_some() {
        reader.needs_format(6, "start_delay");
    }
    let steps: Vec<Step> =
        reader.each("step", |_, step| Step::from_table(step)).into_iter().flatten().collect();
    if !reader.has("step") {
        let hint = "write [[runbook.step]] with name = \"…\" and run = \"…\" below it";
        reader.complain("step", "the runbook has no step", Some(hint));
    }
    check_steps(reader, &steps);
    for key in ["rollout", "lock"] {
        if matches!(on, Some(On::Ladder(_))) && reader.has(key) {
            let message = format!("\"{key}\" has no effect in the runbook of a ladder");
            reader.complain(key, &message, Some("remove it: a ladder runs one step at a time"));
        }
    }
    let runbook = Runbook {
        evidence: evidence::items(reader),
        params: params::params(reader),
        bounds: reader.table("limits").map(|table| bounds(&table)).unwrap_or_default(),
        breaker: reader.table("breaker").and_then(|table| breaker(&table)),
        repeat: reader.table("repeat").and_then(|table| repeat(&table)),
        name: reader.name("name")?,
        on: on?,
        start_delay,
        mildest: mildest?,
        selector: reader.selector("where"),
        severity: reader.choice("severity", &Severity::WORDS),
        owner: reader.string("owner"),
        cooldown: reader.duration("cooldown")?,
        steps,
        on_unknown: reader.choice("on_unknown", &OnUnknown::WORDS)?,
        mode: reader.choice("mode", &Mode::WORDS)?,
        sequence: reader.boolean("sequence"),
        priority: reader.number("priority")?,
        rollout: reader.choice("rollout", &Rollout::WORDS)?,
        lock: reader.name("lock"),
    };
    check_local_steps(reader, &runbook);
    Some(runbook)
}

/// A host without a quorum knows only its own checks, and must not skip a gentler step.
fn check_local_steps(reader: &mut Reader<'_, '_>, runbook: &Runbook) {
    let Some(last) = runbook.steps.iter().rposition(|step| step.without_quorum) else { return };
    let (key, problem) = if runbook.on.check().is_none() {
        ("step", "need a runbook with on = { check = \"…\" }".to_owned())
    } else if runbook.sequence {
        ("sequence", "cannot be part of a sequence".to_owned())
    } else if runbook.rollout == Rollout::Canary {
        ("rollout", "cannot wait for a canary".to_owned())
    } else if !runbook.steps[..last].iter().all(|step| step.without_quorum) {
        ("step", "must come before all other steps".to_owned())
    } else if last >= LOCAL_STEPS_MAX {
        ("step", format!("are limited to {LOCAL_STEPS_MAX} in a runbook"))
    } else {
        return;
    };
    let message = format!("steps with \"without_quorum\" {problem}");
    reader.complain(key, &message, Some("change the runbook, or remove \"without_quorum\""));
}

/// Steps need different names, and can only refer to earlier ones.
fn check_steps(reader: &mut Reader<'_, '_>, steps: &[Step]) {
    for (place, step) in steps.iter().enumerate() {
        let earlier = &steps[..place];
        if earlier.iter().any(|other| other.name == step.name) {
            let message = format!("two steps have the name {}", quoted(&step.name));
            reader.complain("step", &message, Some("give each step its own name"));
        }
        let Some(needed) = &step.needs else { continue };
        let mut acting = earlier.iter().filter(|other| other.tells().is_none());
        if !acting.any(|other| other.name == *needed) {
            let message = format!(
                "step {} needs {}, but no earlier step has this name",
                quoted(&step.name),
                quoted(needed)
            );
            let hint = did_you_mean(needed, earlier.iter().map(|other| other.name.as_str()));
            reader.complain("step", &message, hint.as_deref());
        }
    }
}

fn on(reader: &mut Reader<'_, '_>) -> Option<(On, Verdict)> {
    let table = reader.table("on")?;
    let on = if table.has("check") {
        On::Check(table.name("check")?)
    } else if table.has("host") {
        On::Peer(table.choice("host", &Silence::WORDS)?)
    } else if table.has("ladder") {
        On::Ladder(table.name("ladder")?)
    } else if table.boolean("operator") {
        On::Operator
    } else {
        return None;
    };
    Some((on, table.choice("verdict", &VERDICTS)?))
}

fn breaker(table: &Reader<'_, '_>) -> Option<Breaker> {
    Some(Breaker { failures: table.number("failures")?, within: table.duration("within")? })
}

fn repeat(table: &Reader<'_, '_>) -> Option<Repeat> {
    Some(Repeat { times: table.number("times")?, within: table.duration("within")? })
}
