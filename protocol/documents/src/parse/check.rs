//! Reads a `[[check]]`, and reports the keys that contradict each other.

use crate::{
    Check, Override, Probe,
    parse::{
        overrides::overrides,
        part::{Part, Spelling},
        reader::Reader,
    },
    spec::{
        ServiceSpec,
        check::{every, stale_after},
        field::FromTable,
    },
};
use protocol_types::{id::Name, time::format_span};
use std::collections::BTreeMap;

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

pub(super) fn check(reader: &mut Reader<'_, '_>) -> Option<(Check, Spelling)> {
    let spec = Check::from_table(reader);
    if let Some(spec) = &spec {
        check_kind(reader, spec);
        check_binding(reader, spec);
    }
    check_times(reader);
    check_dependencies(reader);
    let overrides = overrides(reader, spec.as_ref().map(|spec| &spec.probe), check);
    let mut spec = spec?;
    let mut spelling = spelling(reader);
    for (selector, check, own) in overrides {
        spec.overrides.push(Override { selector, check });
        spelling.overrides.push(own);
    }
    Some((spec, spelling))
}

fn spelling(check: &mut Reader<'_, '_>) -> Spelling {
    let keys = ["headers", "answer_contains", "follow_redirects", "response_time", "tls"];
    let has_status_list = check.value("status").is_some_and(|value| !value.is_integer());
    let has_options = !check.written(&keys).is_empty()
        || has_status_list
        || check.table("process").is_some_and(|it| it.has("host_only") || it.has("children"));
    Spelling { has_options, has_status_list, ..Spelling::default() }
}

/// Reports the keys that have no effect for this kind of check.
fn check_kind(reader: &mut Reader<'_, '_>, spec: &Check) {
    let kind = spec.probe.kind();
    if let Some(key) = ["except", "max_items"].into_iter().find(|key| reader.has(key))
        && spec.items().is_none()
    {
        let hint = format!("write {kind} = \"*\"");
        reader.complain(key, &format!("\"{key}\" has no effect without a pattern"), Some(&hint));
    }
    for key in reader.written(&["unusual", "ahead"]) {
        if matches!(spec.probe, Probe::Http(_) | Probe::Tcp(_)) {
            reader.needs_format(6, key);
        } else if !spec.probe.has_metrics() {
            let message = format!("\"{key}\" has no effect, because \"{kind}\" has no metrics");
            reader.complain(key, &message, Some("leave it out"));
        }
    }
    let useless = if let Probe::Aggregate(_) = spec.probe {
        &NOT_RUN[..5]
    } else if let Probe::Job(_) = spec.probe {
        &NOT_RUN[..]
    } else {
        &[]
    };
    for key in reader.written(useless) {
        let message = format!("\"{key}\" has no effect, because no host runs this check");
        reader.complain(key, &message, Some("leave it out"));
    }
}

/// Reports `each`, `service` and `*` where they could never work.
fn check_binding(reader: &mut Reader<'_, '_>, spec: &Check) {
    let kind = spec.probe.kind();
    let target = if let Probe::Tcp(tcp) = &spec.probe {
        Some(tcp.address.as_str())
    } else if let Probe::Smart(smart) = &spec.probe {
        Some(smart.device.as_str())
    } else {
        spec.probe.item()
    };
    let each = spec.each.as_ref();
    let (is_bound, rule) = match kind {
        "tcp" => (each.is_some_and(|it| it.has_address()), "{ unit = \"NAME\", ports = [80] }"),
        "smart" => (each.is_some_and(|it| !it.drive.is_empty()), "{ drive = \"*\" }"),
        "container" => (each.is_none_or(|it| !it.container.is_empty()), "{ container = \"*\" }"),
        "unit" | "listener" => {
            (each.is_none_or(|it| it.unit.len() + it.timer.len() > 0), "{ unit = \"NAME\" }")
        }
        _ => (true, ""),
    };
    if each.is_some() && target.is_some_and(|target| target != "*") {
        let message = format!("with \"each\", \"{kind}\" must stand for the item");
        reader.complain(kind, &message, Some(&format!("write {kind} = \"*\"")));
    } else if target == Some("*") && !is_bound {
        let message = format!("nothing says what {kind} = \"*\" stands for");
        reader.complain(kind, &message, Some(&format!("write each = {rule}")));
    }
    let has_own =
        each.map_or(spec.probe.item().is_some(), |it| it.certificate.len() + it.drive.len() == 0);
    match &spec.service {
        Some(ServiceSpec::Own) if !has_own => {
            let message = "\"service\" is true, but the check names no unit and no container";
            reader.complain("service", message, Some("write service = \"NAME.service\""));
        }
        Some(ServiceSpec::Named(_)) if spec.items().is_some() => {
            let message = "\"service\" names one service, but the check covers many";
            reader.complain("service", message, Some("write service = true"));
        }
        Some(_) | None => {}
    }
    for key in reader.written(&["service", "each"]).into_iter().filter(|_| spec.from.is_some()) {
        let message =
            format!("\"{key}\" cannot be combined with \"from\", because it is about one host");
        reader.complain(key, &message, Some("leave one of them out"));
    }
}

fn check_times(reader: &mut Reader<'_, '_>) {
    let every = every(reader);
    let jitter = reader.duration("jitter").unwrap_or_default();
    if jitter >= every {
        let message = format!("\"jitter\" must be shorter than \"every\", {}", format_span(every));
        reader.complain("jitter", &message, None);
    }
    if stale_after(reader) <= every {
        let message =
            format!("\"stale_after\" must be longer than \"every\", {}", format_span(every));
        reader.complain("stale_after", &message, None);
    }
}

fn check_dependencies(reader: &mut Reader<'_, '_>) {
    let parents: Vec<Name> = reader.names("depends_on");
    if reader.name("name").is_some_and(|name| parents.contains(&name)) {
        reader.complain("depends_on", "a check cannot depend on itself", None);
    }
    if reader.has("from") && reader.has("depends_on") {
        let message =
            "\"depends_on\" cannot be combined with \"from\", because it is about one host";
        reader.complain("depends_on", message, Some("leave one of them out"));
    }
}

pub(super) fn parts(reader: &mut Reader<'_, '_>) -> BTreeMap<Part, usize> {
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
    parts
}
