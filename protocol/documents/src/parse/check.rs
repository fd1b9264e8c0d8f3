//! `[[check]]`: what to check, and how often.

use super::{
    anomaly::{AHEAD, UNUSUAL, ahead, unusual},
    file_checks::{FILE, LOG, file, log},
    forms::{self, NAME, PATH, PATTERN, SHA256, SHORT_TEXT, TEXT},
    host_checks::{
        CPU, DISK, ICMP, INTERFACE, LOAD, MEMORY, PROCESS, SMART, SWAP, cpu, disk, icmp, load,
        memory, process, smart, swap,
    },
    item_checks::{CONTAINER, UNIT, container, unit, with_item_rules},
    job::{JOB, LEARNED, OF_A_JOB, RUN_TIME, job},
    network_checks::{
        BASIC_AUTH, BODY_TEXT, CERTIFICATES, DNS, DNS_NAME, EXPIRY, FROM, JSON, RESPONSE_TIME,
        STATUSES, TEXT_OR_PATTERN, dns, http, tcp, with_viewpoints,
    },
    overrides::{OVERRIDE, overrides},
    part::Part,
    probe::{AGGREGATE, aggregate, alert, plugin},
    reader::Reader,
    self_check::{PARTS, mesh},
    service_hours::{SERVICE_HOURS, service_hours},
};
use crate::{
    Check, FactKind, Probe, Severity,
    host_probes::ExitCodes,
    schema::{DURATION, DURATION_OR_ZERO, Value, table, words},
};
use protocol_types::time::format_span;
use std::{collections::BTreeMap, time::Duration};

/// The keys that say what to check.
const PROBES: [&str; 22] = [
    "command",
    "http",
    "tcp",
    "dns",
    "icmp",
    "process",
    "unit",
    "container",
    "disk",
    "smart",
    "memory",
    "swap",
    "load",
    "cpu",
    "link",
    "file",
    "log",
    "plugin",
    "aggregate",
    "mesh",
    "alert",
    "job",
];

table! {
    /// A check runs repeatedly on every matching host. Its verdict is `pass`, `warn`, `fail` or `unknown`.
    CHECK = "[[check]]", one_of = &PROBES;
    /// The name of the check. Runbooks and other checks refer to it.
    name: NAME, required = true, example = "web-alive";
    /// A command with the exit codes of monitoring plugins: 0 pass, 1 warn, 2 fail, 3 unknown.
    command: Value::Command, example = "/usr/lib/nagios/plugins/check_load -w 5 -c 10";
    /// With `plain`, every exit code but 0 fails. Use it for programs that are no monitoring plugins. Default: `plugin`.
    exit_codes: Value::Choice(&words(&ExitCodes::WORDS)), needs = "command", example = "plain";
    /// An HTTP request. The check passes if the server answers with the expected status. A Unix socket is
    /// `unix:///run/app.sock`, or `unix:///run/app.sock:/health` with a path.
    http: forms::URL_OR_SOCKET, example = "http://127.0.0.1/health";
    /// The method of the request. Default: `GET`, or `POST` with a `request_body`.
    method: Value::Choice(&["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"]), needs = "http", example = "POST";
    /// The headers of the request. `${secret:NAME}` and `${HEARTEN_…}` are replaced by their values.
    headers: Value::Map(&TEXT), needs = "http", example = "{ host = \"shop.example.org\" }";
    /// The body of the request, with the same replacements. Its default content type is JSON.
    request_body: super::step::BODY, needs = "http", example = "{\"method\":\"ping\"}";
    /// A user and a password.
    basic_auth: Value::Table(&BASIC_AUTH), needs = "http", example = "{ user = \"monitor\", password = \"secret:monitor\" }";
    /// Follows up to 10 redirects, and tests the last answer.
    follow_redirects: Value::Boolean, default = "false", needs = "http";
    /// The expected status of `http`: a number, a range such as `"200-299"` or `"2xx"`, or a list of them. As in a
    /// step, a list of two numbers is a range.
    status: STATUSES, default = "200", needs = "http";
    /// A text that the answer of `http` must contain, or a pattern that it must match.
    body: TEXT_OR_PATTERN, needs = "http", example = "ok";
    /// The same as a text in `body`, under the name that a step uses.
    answer_contains: BODY_TEXT, needs = "http", example = "ok";
    /// A field that the answer must have.
    json: Value::Table(&JSON), needs = "http", example = "{ at = \"/status\", is = \"green\" }";
    /// Thresholds for the time until the whole answer has arrived.
    response_time: Value::Table(&RESPONSE_TIME), needs = "http|tcp|dns", example = "{ warn = \"500ms\", fail = \"2s\" }";
    /// The check warns or fails if the certificate of the server expires this soon.
    tls_expires_within: Value::Either(&DURATION, &Value::Table(&EXPIRY)), needs = "http|tcp",
        example = "21d";
    /// The name that the certificate must have, if the address names the server in another way. `http` also sends
    /// it as the header `Host`.
    server_name: forms::HOST_NAME, needs = "http|tcp", example = "www.example.org";
    /// The only certificates to trust: the path of a PEM file, or its text. Default: those of the host.
    ca: CERTIFICATES, needs = "http|tcp", example = "/etc/ssl/private-ca.pem";
    /// Accepts any certificate. `tls_expires_within` still applies.
    insecure: Value::Boolean, default = "false", needs = "http|tcp";
    /// A PEM file with a certificate that the check shows to the server.
    client_certificate: PATH, needs = "http|tcp", example = "/etc/ssl/monitor.pem";
    /// A PEM file with the key of that certificate. Default: the same file.
    client_key: PATH, needs = "client_certificate", example = "/etc/ssl/private/monitor.key";
    /// A connection that must be accepted. A Unix socket is `unix:///run/app.sock`.
    tcp: forms::SOCKET, example = "127.0.0.1:5432";
    /// Begins the connection with a TLS handshake.
    tls: Value::Boolean, default = "false", needs = "tcp";
    /// A text to send. `${secret:NAME}` and `${HEARTEN_…}` are replaced by their values.
    send: BODY_TEXT, needs = "tcp", example = "\"PING\\r\\n\"";
    /// A text that the server must send, or a pattern for it. A frozen server still accepts connections, but fails this.
    expect: TEXT_OR_PATTERN, needs = "tcp", example = "+PONG";
    /// A name that must have a record in the DNS.
    dns: Value::Either(&DNS_NAME, &Value::Table(&DNS)), example = "www.example.org";
    /// A host that must answer echo requests (ping).
    icmp: Value::Either(&forms::HOST_OR_IP, &Value::Table(&ICMP)), example = "192.0.2.1";
    /// The number of processes with this name.
    process: Value::Either(&super::host_checks::PROCESS_NAME, &Value::Table(&PROCESS)), example = "nginx";
    /// A systemd unit that must be active. With `*`, no unit that matches may have failed.
    unit: Value::Either(&forms::UNIT, &Value::Table(&UNIT)), example = "nginx.service";
    /// A container of Docker or Podman that must run and be healthy. With `*`, all that match.
    container: Value::Either(&forms::CONTAINERS, &Value::Table(&CONTAINER)), example = "web";
    /// The used space of a file system. With `*`, of all whose mount point matches.
    disk: Value::Either(&forms::PATH_OR_ALL, &Value::Table(&DISK)), example = "/";
    /// The items that a pattern leaves out. `*` stands for any text.
    except: Value::OneOrMore(&SHORT_TEXT), needs = "unit|container|disk", example = "test-*";
    /// The most items that a pattern covers on a host. Default: 100.
    max_items: Value::Number { min: 1, max: 300 }, needs = "unit|container|disk", example = "200";
    /// A drive that must be healthy. The host needs `smartctl` 7.0 or newer.
    smart: Value::Either(&PATH, &Value::Table(&SMART)), example = "/dev/sda";
    /// The used memory. Memory that the kernel can free counts as free.
    memory: Value::Table(&MEMORY), example = "{ warn = 90, fail = 95 }";
    /// The load average per processor.
    load: Value::Table(&LOAD), example = "{ warn = 2.0, fail = 4.0, minutes = 5 }";
    /// The use of the processors over a period.
    cpu: Value::Table(&CPU), example = "{ warn = 90, over = \"10m\" }";
    /// The used swap space.
    swap: Value::Table(&SWAP), example = "{ warn = 50, fail = 90 }";
    /// A network interface that must be up.
    link: INTERFACE, example = "eth0";
    /// A pattern that must not appear in the new lines of a log.
    log: Value::Table(&LOG), example = "{ path = \"/var/log/app.log\", matches = \"FATAL\" }";
    /// A file that must exist, and can have to be recent.
    file: Value::Either(&PATH, &Value::Table(&FILE)), example = "/var/backups/last";
    /// The path of a plugin, or a list with the path and its arguments.
    plugin: Value::Command, example = "/usr/local/lib/hearten/stuck-files";
    /// Settings that the plugin receives as JSON.
    settings: Value::Map(&Value::Any("any value")), needs = "plugin", example = "{ folder = \"/var/spool\" }";
    /// Facts about the host that the plugin receives.
    facts: Value::List(&Value::Choice(&words(&FactKind::WORDS)), 16), needs = "plugin", example = "[\"processes\"]";
    /// Counts the hosts on which another check passes. The leader evaluates it.
    aggregate: Value::Table(&AGGREGATE), example = "{ check = \"web-alive\", at_least = 2 }";
    /// A part of Hearten itself: the disk or clock of a host, its lag behind the log, the
    /// connected voters, or changes of the leader.
    mesh: Value::Choice(&words(&PARTS)), example = "disk";
    /// The threshold of `mesh` for a warning: a number or a duration, depending on the part.
    warn: Value::Any("a number or a duration"), needs = "mesh", example = "80";
    /// The threshold of `mesh` for a failure.
    fail: Value::Any("a number or a duration"), needs = "mesh", example = "90";
    /// The labels of alerts from other systems. The check fails while such an alert is active.
    alert: Value::Selector, example = "{ alertname = \"NodeDown\" }";
    /// The label of an alert that names its host; `*` if the alerts name no host. Default: the first of
    /// host, hostname, instance, nodename and node that names a known host.
    host_label: SHORT_TEXT, needs = "alert", example = "machine";
    /// The part of that label which is the host: the first group, or the whole match.
    host_matches: PATTERN, needs = "alert", example = "^(web-[0-9]+)-";
    /// The name of a job that has to check in; or the labels of jobs that were registered by a request.
    job: Value::Either(&JOB, &Value::Selector), example = "nightly-backup";
    /// The time between two check-ins of the job. Default: `1d`.
    period: DURATION, needs = "job", example = "1d";
    /// When the job runs, as in a crontab. A list has one entry for each line.
    cron: Value::OneOrMore(&TEXT), needs = "job", example = "30 2 * * *";
    /// When the job runs, as in a systemd timer. A list has one entry for each `OnCalendar`.
    on_calendar: Value::OneOrMore(&TEXT), needs = "job", example = "Mon..Fri 18:30";
    /// Learns when the job has to check in.
    learned: Value::Either(&super::job::RULE, &Value::Table(&LEARNED)), needs = "job", example = "arrivals";
    /// The time zone of `cron` or `on_calendar`.
    time_zone: TEXT, default = "UTC", needs = "job", example = "Europe/Paris";
    /// How late the job may be. Default: `1h`, or `0s` with `learned`.
    grace: DURATION_OR_ZERO, needs = "job", example = "1h";
    /// How long the job may run after it has reported its start. Default: `grace`.
    run_time: RUN_TIME, needs = "job", example = "30m";
    /// Reports a job whose check-ins become irregular, even if none of them is late.
    regular: Value::Boolean, default = "false", needs = "job";
    /// The host on which the job runs, and on which it is repaired.
    host: TEXT, needs = "job", example = "db-1";
    /// The account on `host` that may report the job with `hearten job run`. Root always may.
    user: SHORT_TEXT, needs = "job", example = "postgres";
    /// The text of the notification about the job.
    alert_text: TEXT, needs = "job", example = "The backup is missing.";
    /// The SHA-256 of a UUID that the job may use instead of its name, as at Healthchecks.io.
    uuid_sha256: SHA256, needs = "job";
    /// How long a job has to fail before this is a problem.
    failing_for: DURATION_OR_ZERO, default = "0s", needs = "job", example = "2m";
    /// Jobs that were registered by a request are forgotten after this time without a check-in.
    forget_after: Value::Duration { min: Duration::from_secs(3_600), max: crate::schema::DURATION_MAX },
        needs = "job", example = "7d";
    /// The hosts on which the check runs. Default: all hosts.
    where: Value::Selector, example = "{ role = \"web\" }";
    /// Runs the check on a few of these hosts, and compares their results.
    from: Value::Table(&FROM), needs = "http|tcp|dns|icmp|command", example = "{ hosts = 3, agree = 2 }";
    /// The times at which the check applies. Default: always.
    service_hours: Value::Table(&SERVICE_HOURS), example = "{ times = [\"Mon..Fri 08:00-18:00\"] }";
    /// The severity of its incidents. Default: it follows from the verdict, or from the labels of the alert or job.
    severity: Value::Choice(&words(&Severity::WORDS)), example = "warning";
    /// The team or person that is responsible for its incidents. Routes see it as the label `owner`.
    owner: SHORT_TEXT, example = "storage";
    /// The time between two runs. Default: `30s`, or `5s` for alerts.
    every: DURATION, example = "30s";
    /// A run that takes longer is ended and fails. For `unit`, `container`, `log` and `smart`, it counts as `unknown`.
    timeout: DURATION, default = "10s";
    /// The number of consecutive runs that change the verdict to `warn` or `fail`. Default: 2, or 1 for alerts,
    /// for logs and after a crash.
    fail_after: Value::Number { min: 1, max: 100 }, example = "2";
    /// The number of consecutive runs that change the verdict back to `pass`.
    pass_after: Value::Number { min: 1, max: 100 }, default = "1";
    /// Each run starts up to this much later, so that not all hosts run it at the same moment.
    jitter: DURATION_OR_ZERO, default = "0s", example = "5s";
    /// Checks that explain this one. While one of them fails on the same host, this check opens no incident.
    depends_on: Value::List(&NAME, 32), example = "[\"nginx-runs\"]";
    /// Whether a verdict that changes constantly counts as flapping, and is not repaired.
    flapping: Value::Boolean, default = "true";
    /// Without a result for this long, the verdict is `unknown`. Default: 3 × (`every` + `timeout`) + 10s.
    stale_after: DURATION, example = "5m";
    /// The verdict for values that are unusual for this host, which Hearten learns.
    unusual: Value::Either(&super::anomaly::VERDICT, &Value::Table(&UNUSUAL)), example = "warn";
    /// Warns if a value is going to reach its failure threshold within this time.
    ahead: Value::Either(&DURATION, &Value::Table(&AHEAD)), example = "4h";
    /// Other values for groups of hosts. Each host uses the first override that matches it.
    override: Value::Tables(&OVERRIDE, 16);
}

/// Keys without a meaning for checks that no host runs.
const NOT_RUN: [&str; 8] = [
    "timeout",
    "jitter",
    "flapping",
    "stale_after",
    "depends_on",
    "every",
    "fail_after",
    "pass_after",
];

/// Reads the part of a check that says what to look at.
fn probe(reader: &mut Reader<'_, '_>) -> Option<Probe> {
    reader.has_newer(&["dns", "container", "swap", "cpu", "link", "log"]);
    if reader.has("command") {
        let command = reader.command("command")?;
        reader.has_newer(&["exit_codes"]);
        Some(match reader.choice("exit_codes", &ExitCodes::WORDS) {
            Some(codes) => Probe::CommandWith(command, codes),
            None => Probe::Command(command),
        })
    } else if reader.has("http") {
        http(reader)
    } else if reader.has("tcp") {
        tcp(reader)
    } else if reader.has("dns") {
        dns(reader).map(Probe::Dns)
    } else if reader.has("icmp") {
        icmp(reader).map(Probe::Icmp)
    } else if reader.has("process") {
        process(reader)
    } else if reader.has("unit") {
        unit(reader)
    } else if reader.has("container") {
        container(reader).map(Probe::Container)
    } else if reader.has("disk") {
        disk(reader)
    } else if reader.has("smart") {
        smart(reader).map(Probe::Smart)
    } else if reader.has("memory") {
        memory(reader).map(Probe::Memory)
    } else if reader.has("swap") {
        swap(reader).map(Probe::Swap)
    } else if reader.has("load") {
        load(reader)
    } else if reader.has("cpu") {
        cpu(reader)
    } else if reader.has("link") {
        reader.string("link").map(Probe::Link)
    } else if reader.has("file") {
        file(reader)
    } else if reader.has("log") {
        log(reader).map(|log| Probe::Log(Box::new(log)))
    } else if reader.has("plugin") {
        plugin(reader).map(Probe::Plugin)
    } else if reader.has("aggregate") {
        aggregate(reader).map(Probe::Aggregate)
    } else if reader.has("mesh") {
        mesh(reader).map(Probe::Mesh)
    } else if reader.has("alert") {
        alert(reader).map(Probe::Alert)
    } else {
        job(reader).map(Probe::Job)
    }
}

pub(super) fn check(reader: &mut Reader<'_, '_>) -> Option<(Check, BTreeMap<Part, usize>)> {
    let name = reader.name("name");
    let probe = probe(reader).map(|probe| with_item_rules(reader, probe));
    let probe = probe.and_then(|probe| with_viewpoints(reader, probe));
    if reader.has("http") || reader.has("tcp") {
        reader.has_newer(&["unusual", "ahead"]);
    }
    let is_event = reader.has("alert") || reader.has("log");
    let of_alert = matches!(probe, Some(Probe::Alert(_)));
    let every = if of_alert { Check::ALERT_EVERY } else { Check::EVERY };
    let every = reader.duration("every").unwrap_or(every);
    let timeout = reader.duration("timeout").unwrap_or_default();
    let unusual = unusual(reader, probe.as_ref());
    let ahead = ahead(reader, probe.as_ref(), every).map(Box::new);
    let jitter = reader.duration("jitter").unwrap_or_default();
    if jitter >= every {
        let message = format!("\"jitter\" must be shorter than \"every\", {}", format_span(every));
        reader.complain("jitter", &message, None);
    }
    let depends_on = reader.names("depends_on");
    if name.as_ref().is_some_and(|name| std::collections::BTreeSet::contains(&depends_on, name)) {
        reader.complain("depends_on", "a check cannot depend on itself", None);
    }
    let stale_after =
        reader.duration("stale_after").unwrap_or_else(|| Check::stale_after(every, timeout));
    if stale_after <= every {
        let message =
            format!("\"stale_after\" must be longer than \"every\", {}", format_span(every));
        reader.complain("stale_after", &message, None);
    }
    let useless = match &probe {
        Some(Probe::Aggregate(_)) => &NOT_RUN[..5],
        Some(Probe::Job(_)) => &NOT_RUN[..],
        Some(_) | None => &[],
    };
    for key in useless {
        if reader.has(key) {
            let message = format!("\"{key}\" has no effect, because no host runs this check");
            reader.complain(key, &message, Some("leave it out"));
        }
    }
    for key in OF_A_JOB {
        if reader.has(key) && reader.entries("job").next().is_some() {
            let message =
                format!("\"{key}\" has no effect for jobs that are registered by requests");
            reader.complain(key, &message, Some("leave it out, or write job = \"NAME\""));
        }
    }
    let mut parts = BTreeMap::from([
        (Part::DependsOn, reader.offset_of("depends_on")),
        (Part::Aggregate, reader.offset_of("aggregate")),
        (Part::Uuid, reader.offset_of("uuid_sha256")),
    ]);
    parts.extend(reader.has("time_zone").then(|| (Part::TimeZone, reader.offset_of("time_zone"))));
    let overridden =
        reader.each("override", |_, one| one.entries("set").any(|(key, _)| key == "fail_after"));
    if reader.has("fail_after") || overridden.contains(&true) {
        parts.insert(Part::FailAfter, reader.offset_of("fail_after"));
    }
    let overrides = overrides(reader, probe.as_ref(), |changed| Some(check(changed)?.0));
    let check = Check {
        name: name?,
        probe: probe?,
        selector: reader.selector("where"),
        service_hours: service_hours(reader),
        severity: reader.choice("severity", &Severity::WORDS),
        owner: reader.string("owner"),
        overrides,
        every,
        timeout,
        fail_after: reader.number("fail_after").unwrap_or(if is_event { 1 } else { 2 }),
        pass_after: reader.number("pass_after")?,
        jitter,
        depends_on,
        flapping: reader.boolean("flapping"),
        stale_after,
        unusual,
        ahead,
    };
    Some((check, parts))
}
