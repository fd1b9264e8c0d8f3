//! `[[runbook.step]]`: one step of a repair.

use super::{
    forms::{NAME, TEXT, URL, is_printable, no_reason},
    host_power::{ACCOUNT, FENCE, SSH, WAKE, fence, ssh, wake},
    privileges::{self, RESOURCES, STEP_SECRET},
    reader::Reader,
};
use crate::{
    Action, Approve, By, Effect, HttpCall, OnUnknown, Retry, Step,
    repair::RepairCommand,
    schema::{DURATION, DURATION_OR_ZERO, Form, Value, table, words},
    spec::{
        connection::{CERTIFICATES, ClientSpec, PROXY},
        field::Octal,
    },
};
use protocol_types::feature::Feature;
use std::{collections::BTreeMap, time::Duration};

/// Each try of a waiting step is written to the log.
const EVERY_MIN: Duration = Duration::from_secs(1);
const TRIES_MAX: u32 = 1_000;
const BODY_BYTES_MAX: usize = 64 << 10;

const EFFECTS: [(&str, Effect); 2] = [("idempotent", Effect::Idempotent), ("once", Effect::Once)];
const ACTIONS: [&str; 8] =
    ["run", "notify", "http", "heal", "fence", "wake", "ssh", "restart_container"];
pub(crate) const STATUS: Value = Value::Number { min: 100, max: 599 };

/// A name has to fit into a line of the timeline.
const STEP_NAME: Value = Value::Text(&Form::new("1 to 64 printable characters", |text| {
    no_reason(!text.trim().is_empty() && text.chars().count() <= 64 && is_printable(text))
}));

table! {
    /// Steps are tried in order, from gentle to drastic. After each step, the trigger is checked again.
    STEP = "[[runbook.step]]", one_of = &ACTIONS => Step = step;
    /// The name of the step, which the incident shows.
    name: STEP_NAME, required = true, example = "restart nginx";
    /// A script for `/bin/sh`, or a list with a program and its arguments.
    run: Value::Command, example = "systemctl restart nginx";
    /// Notifies someone through this notifier.
    notify: NAME, example = "ops";
    /// Sends an HTTP request.
    http: Value::Table(&HTTP), example = "{ method = \"POST\", url = \"https://balancer/drain\" }";
    /// Runs the `heal` phase of the plugin that triggered the runbook.
    heal: Value::True, example = "true";
    /// Switches the host off or on through its management controller, and verifies it.
    fence: Value::Table(&FENCE), example = "{ agent = \"fence_ipmilan\", action = \"reboot\" }";
    /// Wakes the host with a Wake-on-LAN packet.
    wake: Value::Table(&WAKE), example = "{ mac = \"label:mac\", broadcast = \"10.0.0.255:9\" }";
    /// Runs a command on the host over ssh.
    ssh: Value::Table(&SSH), example = "{ user = \"root\", command = \"systemctl start hearten\" }";
    /// Restarts a container of Docker or Podman: its name, or `true` for the container of the check.
    restart_container: super::forms::CONTAINER_OR_OWN, since = 6, example = "web";
    /// The host that runs the step. Default: `affected`, or `neighbor` for `fence`, `wake`, `ssh` and
    /// `replaces_host`.
    by: Value::Choice(&words(&By::WORDS)), example = "neighbor";
    /// A step that takes longer is ended, with all its processes.
    timeout: DURATION, default = "60s";
    /// How long the step may take to have an effect. Nothing else is done to the host during this time. Default:
    /// the next step waits up to `30s` after a successful step, and other repairs of the host don't wait.
    settle: DURATION_OR_ZERO, example = "10s";
    /// `idempotent` steps can safely run twice. Steps that run `once` never run again in the same incident.
    effect: Value::Choice(&words(&EFFECTS)), example = "idempotent";
    /// The step is idempotent and only acts on its own host. A host with a budget may run it while the mesh has
    /// no quorum.
    without_quorum: Value::Boolean, default = "false";
    /// What happens if the outcome is unknown, for example because the worker crashed. Default: the
    /// runbook's `on_unknown`.
    on_unknown: Value::Choice(&words(&OnUnknown::WORDS)), example = "retry";
    /// How often a failed step is tried again.
    retries: Value::Number { min: 0, max: 100 }, default = "0", example = "3";
    /// The wait before the first retry. It doubles with each retry.
    backoff: DURATION, default = "10s", needs = "retries";
    /// Repeats the step at this interval until it succeeds.
    every: DURATION, needs = "within", example = "1m";
    /// How long the step is repeated.
    within: DURATION, needs = "every", example = "3h";
    /// A command that reverts a step which failed half-way.
    undo: Value::Command, example = "/usr/local/bin/undrain";
    /// A command that has to succeed after the step, on the same host.
    verify: Value::Command, example = "test -e /etc/reinstalled";
    /// The step waits until a person approves it.
    approve: Value::Either(&Value::Boolean, &Value::Table(&APPROVE)), example = "true";
    /// The step is skipped unless this earlier step succeeded in the same incident.
    needs: TEXT, example = "power off";
    /// The step reboots the host. It succeeds when the host is back with a new boot id.
    reboot: Value::Boolean, default = "false";
    /// The step installs the host anew. It gets `$HEARTEN_JOIN_TOKEN`, with which the new machine takes the
    /// place of the old one. An admin has to sign the runbook.
    replaces_host: Value::Boolean, default = "false", needs = "run";
    /// The neighbors that can run the step.
    where: Value::Selector, example = "{ reaches = \"bmc\" }";
    /// How many neighbors try the step, one after the other, until one succeeds.
    count: Value::Number { min: 1, max: 16 }, default = "1", example = "2";
    /// The account that runs the commands of the step. Default: the account of the agent.
    user: ACCOUNT, example = "www-data";
    /// Their primary group. Default: the group of the `user`.
    group: ACCOUNT, example = "adm";
    /// The permissions that the files of the commands don't get. Default: `"022"`.
    umask: UMASK, since = 6, needs = "run", example = "077";
    /// The commands cannot gain privileges, for example with `sudo`. Default: `true` if `user` is set.
    no_new_privs: Value::Boolean, example = "true";
    /// Limits the memory, the processes and other resources of the commands.
    resources: Value::Table(&RESOURCES), example = "{ memory = \"256MiB\" }";
    /// Environment variables that contain secrets of the worker.
    secrets: Value::Map(&STEP_SECRET), example = "{ PGPASSWORD = \"secret:db\" }";
    /// Environment variables that contain the path of a temporary file with a secret.
    secret_files: Value::Map(&STEP_SECRET), example = "{ PGSSLKEY = \"secret:db-key\" }";
}

table! {
    /// Who can approve a step, and for how long it waits.
    APPROVE = "approve";
    /// After this time, the incident is handed over to a person.
    within: DURATION, default = "1h";
    /// Who can approve it: names as in `hearten operator list`, or the first 8 or more digits of keys.
    /// Default: all approvers.
    by: Value::List(&OPERATOR, 32), example = "[\"anna\"]";
    /// An approval from a browser is not enough. The step also needs `hearten approve`.
    command_line: Value::Boolean, default = "false";
}

const UMASK: Value = Value::Text(&Form::new("three octal digits, such as \"022\"", |text| {
    no_reason(Octal::parse(text).is_some_and(|mask| mask.0 <= 0o777))
}));

const OPERATOR: Value = Value::Text(&Form::new("the name or the key of an operator", |text| {
    no_reason(
        protocol_types::id::Name::parse(text).is_ok()
            || (text.len() == 64 && text.bytes().all(|byte| byte.is_ascii_hexdigit())),
    )
}));

table! {
    /// An HTTP request. It carries the incident and the attempt as its `Idempotency-Key`.
    HTTP = "http";
    /// The method.
    method: Value::Choice(&["GET", "POST", "PUT", "PATCH", "DELETE"]), default = "GET";
    /// The address. `${HEARTEN_…}` is replaced by its value here, in the headers and in the body.
    url: URL, required = true, example = "https://balancer/hosts/${HEARTEN_HOST}";
    /// Headers.
    headers: Value::Map(&TEXT), example = "{ accept = \"application/json\" }";
    /// The body.
    body: BODY, example = "{\"state\":\"drained\"}";
    /// The expected status, or the first and the last one. Default: `[200, 299]`.
    status: Value::Either(&STATUS, &Value::List(&STATUS, 2)), example = "[200, 204]";
    /// A text that the answer must contain.
    answer_contains: TEXT, example = "done";
    /// An HTTP proxy, as in a check.
    proxy: PROXY, example = "http://proxy:3128";
    /// The only certificates to trust, as in a check.
    ca: CERTIFICATES, example = "/etc/ssl/private-ca.pem";
}

pub(crate) const BODY: Value = Value::Text(&Form::new("a text of up to 64 KiB", |text| {
    no_reason(text.len() <= BODY_BYTES_MAX)
}));

fn step(reader: &mut Reader<'_, '_>) -> Option<Step> {
    let client = ClientSpec::below(reader, "http");
    let action = action(reader);
    let repair = action.as_ref().and_then(Action::command).and_then(RepairCommand::of);
    if repair.and_then(RepairCommand::repair).is_some_and(|it| it.heals) {
        reader.needs_format(Feature::Healing.since().0, "run");
    }
    let by = worker(reader, action.as_ref());
    let settle = reader.duration("settle");
    let without_quorum = reader.boolean("without_quorum");
    let usual = if without_quorum { Effect::Idempotent } else { Effect::Unsaid };
    let effect = reader.choice("effect", &EFFECTS).unwrap_or(usual);
    if without_quorum {
        check_local(reader, by, effect);
    }
    let on_unknown = reader.choice("on_unknown", &OnUnknown::WORDS);
    let retry = retry(reader);
    let count = reader.number("count")?;
    let reboot = reader.boolean("reboot");
    for key in ["where", "count"] {
        if by != By::Neighbor && reader.has(key) {
            let message = format!("\"{key}\" has no effect without by = \"neighbor\"");
            reader.complain(key, &message, None);
        }
    }
    if reboot && settle.is_none_or(|settle| settle.is_zero()) {
        let hint = "write settle = \"5m\": the time in which the host has to be back";
        reader.complain("settle", "\"settle\" is missing", Some(hint));
    }
    if count > 1 && retry != Retry::NONE {
        let message = "\"count\" cannot be combined with retries";
        reader.complain("count", message, None);
    }
    if effect == Effect::Once && count > 1 {
        let message = "a step with effect = \"once\" cannot be tried by several neighbors";
        reader.complain("count", message, None);
    }
    if effect == Effect::Once && (retry != Retry::NONE || on_unknown == Some(OnUnknown::Retry)) {
        let key = if on_unknown == Some(OnUnknown::Retry) { "on_unknown" } else { "effect" };
        let hint = "write effect = \"idempotent\" if the step can safely run twice";
        reader.complain(key, "a step with effect = \"once\" cannot be retried", Some(hint));
    }
    if matches!(action, Some(Action::Notify(_))) {
        for key in STEP.keys {
            let fits = ["name", "notify", "by", "timeout", "settle"].contains(&key.name);
            if !fits && !ACTIONS.contains(&key.name) && reader.has(key.name) {
                let message = format!("\"{}\" has no effect with \"notify\"", key.name);
                reader.complain(key.name, &message, None);
            }
        }
    } else if action
        .as_ref()
        .is_some_and(|it| it.command().is_none() && !matches!(it, Action::Ssh(_)))
    {
        privileges::forbid(reader);
    }
    Some(Step {
        name: reader.string("name")?,
        action: action?,
        by,
        timeout: reader.duration("timeout")?,
        settle,
        effect,
        retry,
        on_unknown,
        undo: reader.command("undo"),
        verify: reader.command("verify"),
        approve: approve(reader),
        level: None,
        needs: reader.string("needs"),
        reboot,
        selector: reader.selector("where"),
        count,
        privileges: privileges::privileges(reader),
        secrets: privileges::secrets(reader),
        without_quorum,
        umask: reader.text("umask").and_then(Octal::parse).map(|mask| mask.0),
        replaces_host: reader.boolean("replaces_host"),
        client,
    })
}

/// Without a quorum, a host can only run a command once and look at its check.
fn check_local(reader: &mut Reader<'_, '_>, by: By, effect: Effect) {
    let mut keys =
        ["http", "approve", "reboot", "undo", "verify", "retries", "every", "needs", "on_unknown"]
            .into_iter();
    let problem = if by != By::Affected {
        "must run on the affected host".to_owned()
    } else if effect != Effect::Idempotent {
        "must be idempotent".to_owned()
    } else if let Some(key) = keys.find(|key| reader.has(key)) {
        format!("cannot have \"{key}\"")
    } else {
        return;
    };
    let message = format!("a step with \"without_quorum\" {problem}");
    reader.complain("without_quorum", &message, Some("change the step, or remove this key"));
}

fn action(reader: &mut Reader<'_, '_>) -> Option<Action> {
    if reader.has("run") {
        reader.command("run").map(Action::Run)
    } else if reader.has("notify") {
        reader.name("notify").map(Action::Notify)
    } else if reader.has("http") {
        http(reader.table("http")?).map(Action::Http)
    } else if reader.has("fence") {
        fence(reader.table("fence")?).map(Action::Fence)
    } else if reader.has("wake") {
        wake(&reader.table("wake")?).map(Action::Wake)
    } else if reader.has("restart_container") {
        Some(Action::RestartContainer(reader.string("restart_container")))
    } else if reader.has("ssh") {
        ssh(reader.table("ssh")?).map(Action::Ssh)
    } else {
        reader.boolean("heal").then_some(Action::Heal)
    }
}

fn worker(reader: &mut Reader<'_, '_>, action: Option<&Action>) -> By {
    let written = reader.choice("by", &By::WORDS);
    let from_outside = matches!(action, Some(Action::Fence(_) | Action::Wake(_) | Action::Ssh(_)));
    if from_outside && written == Some(By::Affected) {
        let message = "\"fence\", \"wake\" and \"ssh\" cannot run on the affected host";
        reader.complain("by", message, Some("write by = \"neighbor\" or by = \"leader\""));
    }
    let replaces = action.and_then(Action::command).is_some() && reader.boolean("replaces_host");
    if replaces && written == Some(By::Affected) {
        let message = "a step with \"replaces_host\" cannot run on the host that it replaces";
        reader.complain("by", message, Some("write by = \"neighbor\" or by = \"leader\""));
    }
    written.unwrap_or(if from_outside || replaces { By::Neighbor } else { By::Affected })
}

fn retry(reader: &mut Reader<'_, '_>) -> Retry {
    let (Some(every), Some(within)) = (reader.duration("every"), reader.duration("within")) else {
        return match (reader.number("retries"), reader.duration("backoff")) {
            (Some(times), Some(backoff)) => Retry::Times { times, backoff },
            (Some(_) | None, Some(_) | None) => Retry::NONE,
        };
    };
    if reader.has("retries") {
        reader.complain("retries", "\"retries\" and \"every\" cannot be combined", None);
    }
    if every < EVERY_MIN || within < every || within > every.saturating_mul(TRIES_MAX) {
        let message = format!(
            "\"every\" must be at least 1s, and \"within\" one to {TRIES_MAX} times as long"
        );
        reader.complain("every", &message, None);
    }
    Retry::Until { every, within }
}

fn approve(reader: &mut Reader<'_, '_>) -> Option<Approve> {
    let Some(table) = reader.table("approve") else {
        return reader.boolean("approve").then(Approve::default);
    };
    let by = table.texts("by").into_iter().map(str::to_ascii_lowercase).collect();
    Some(Approve {
        within: table.duration("within")?,
        by,
        command_line: table.boolean("command_line"),
    })
}

/// The key `headers`, with the names in lower case.
pub(crate) fn headers(table: &mut Reader<'_, '_>) -> BTreeMap<String, String> {
    let headers: BTreeMap<String, String> =
        table.strings("headers").into_iter().map(|(k, v)| (k.to_ascii_lowercase(), v)).collect();
    let is_token = |name: &str| {
        !name.is_empty() && name.bytes().all(|b| b.is_ascii_alphanumeric() || b"-_.".contains(&b))
    };
    if !headers.iter().all(|(name, value)| is_token(name) && is_printable(value)) {
        let message = "\"headers\" contains something that is not an HTTP header";
        table.complain("headers", message, None);
    }
    headers
}

fn http(mut table: Reader<'_, '_>) -> Option<HttpCall> {
    let headers = headers(&mut table);
    let status = status(&mut table)?;
    let (method, url) = (table.string("method")?, table.string("url")?);
    let answer_contains = table.string("answer_contains");
    Some(HttpCall { method, url, headers, body: table.string("body"), status, answer_contains })
}

/// The first and the last status that count as success.
fn status(table: &mut Reader<'_, '_>) -> Option<(u16, u16)> {
    let Some(value) = table.value("status") else { return Some((200, 299)) };
    let number = |value: &toml::de::DeValue<'_>| {
        u16::try_from(super::table::number(value.as_integer()?)?).ok()
    };
    let range = match value.as_array() {
        None => number(value).map(|only| (only, only)),
        Some(items) => {
            let all: Vec<u16> = items.iter().filter_map(|item| number(item.get_ref())).collect();
            all.first().copied().zip(all.last().copied())
        }
    };
    if range.is_some_and(|(first, last)| first > last) {
        table.complain("status", "the first \"status\" must not be greater than the last", None);
    }
    range
}
