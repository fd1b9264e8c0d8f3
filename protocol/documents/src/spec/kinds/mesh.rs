//! `mesh`: a part of Hearten itself.

use crate::{
    MeshProbe, Thresholds,
    parse::{reader::Reader, table::number},
    schema::{Table, Value, table, words},
    self_check::Spans,
    spec::{
        kind::{Kind, Secrets},
        thresholds::count_of,
    },
};
use protocol_types::time::{format_span, parse_span};
use std::time::Duration;
use toml::de::DeValue;

const COUNT_MAX: u32 = 10_000;

#[derive(Debug, Clone, Copy)]
enum Part {
    Disk,
    Clock,
    Voters,
    Leader,
    Follower,
}

const PARTS: [(&str, Part); 5] = [
    ("disk", Part::Disk),
    ("clock", Part::Clock),
    ("voters", Part::Voters),
    ("leader", Part::Leader),
    ("follower", Part::Follower),
];

table! {
    KEYS = "[[check]]" => MeshSpec {
        part: MeshProbe = part,
    };
    /// A part of Hearten itself: the disk or clock of a host, its lag behind the log, the
    /// connected voters, or changes of the leader.
    mesh: Value::Choice(&words(&PARTS)), example = "disk";
    /// The threshold of `mesh` for a warning: a number or a duration, depending on the part.
    warn: Value::Any("a number or a duration"), needs = "mesh", example = "80";
    /// The threshold of `mesh` for a failure.
    fail: Value::Any("a number or a duration"), needs = "mesh", example = "90";
}

impl Kind for MeshSpec {
    const KEYS: Table = KEYS;
    const SINCE: u32 = 4;
    const HAS_METRICS: bool = false;
    const HAS_BOOT_DELAY: bool = false;

    fn secrets(&self) -> Secrets<'_> {
        Secrets::NONE
    }

    fn threshold_count(&self) -> usize {
        match self.part {
            MeshProbe::Disk(pair) | MeshProbe::Leader(pair) => count_of(pair),
            MeshProbe::Voters(pair) => usize::from(pair.fail.is_some()),
            MeshProbe::Clock(pair) | MeshProbe::Follower(pair) => {
                pair.warn.iter().chain(&pair.fail).count()
            }
        }
    }
}

fn part(reader: &mut Reader<'_, '_>) -> Option<MeshProbe> {
    let millis = Duration::from_millis;
    Some(match reader.choice("mesh", &PARTS)? {
        Part::Disk => MeshProbe::Disk(numbers(reader, 100, (Some(80), 90))),
        Part::Voters => MeshProbe::Voters(numbers(reader, COUNT_MAX, (None, 1))),
        Part::Leader => MeshProbe::Leader(numbers(reader, COUNT_MAX, (Some(2), 4))),
        Part::Clock => MeshProbe::Clock(durations(reader, (millis(500), millis(5_000)))),
        Part::Follower => MeshProbe::Follower(durations(reader, (millis(10_000), millis(30_000)))),
    })
}

/// Two thresholds. The defaults apply only if neither is written.
fn numbers(reader: &mut Reader<'_, '_>, max: u32, (warn, fail): (Option<u32>, u32)) -> Thresholds {
    if !reader.has("warn") && !reader.has("fail") {
        return Thresholds { warn, fail: Some(fail) };
    }
    let mut read = |key: &str| {
        let value = reader.value(key)?;
        let number = value.as_integer().and_then(number);
        let number = number.filter(|number| (1..=max).contains(number));
        if number.is_none() {
            let message = format!("\"{key}\" must be a whole number from 1 to {max}");
            reader.complain(key, &message, None);
        }
        number
    };
    let found = Thresholds { warn: read("warn"), fail: read("fail") };
    if found.fail.is_some() && found.warn > found.fail {
        reader.complain("warn", "\"warn\" must not be more than \"fail\"", None);
    }
    found
}

fn durations(reader: &mut Reader<'_, '_>, (warn, fail): (Duration, Duration)) -> Spans {
    if !reader.has("warn") && !reader.has("fail") {
        return Spans { warn: Some(warn), fail: Some(fail) };
    }
    let mut read = |key: &str| {
        let duration = reader.value(key)?;
        let duration = DeValue::as_str(duration).and_then(|text| parse_span(text).ok());
        let duration = duration.filter(|duration| !duration.is_zero());
        if duration.is_none() {
            let message = format!("\"{key}\" must be a duration longer than zero");
            reader.complain(key, &message, Some("write \"30s\""));
        }
        duration
    };
    let (warn, fail) = (read("warn"), read("fail"));
    if let (Some(warn), Some(fail)) = (warn, fail)
        && warn > fail
    {
        let message = format!("\"warn\" must not be longer than \"fail\", {}", format_span(fail));
        reader.complain("warn", &message, None);
    }
    Spans { warn, fail }
}
