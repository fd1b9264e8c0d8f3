//! `unusual` and `ahead`: verdicts that come from learned values.

use super::{forms::SHORT_TEXT, reader::Reader};
use crate::{
    Ahead, Unusual,
    schema::{DURATION, DURATION_OR_ZERO, Value, table, words},
};
use protocol_learning::{FalseAlarmRate, forecast::KEPT_MAX, metric_model::Side};
use protocol_types::{time::format_span, verdict::Verdict};
use std::time::Duration;

const VERDICTS: [(&str, Verdict); 2] = [("warn", Verdict::Warn), ("fail", Verdict::Fail)];
pub(crate) const VERDICT: Value = Value::Choice(&words(&VERDICTS));

table! {
    /// When a value is unusual.
    UNUSUAL = "unusual";
    /// The verdict for an unusual value.
    verdict: VERDICT, default = "warn";
    /// The metric to look at. Default: all metrics of the check.
    metric: SHORT_TEXT, example = "load_per_cpu";
    /// One in so many runs may be reported by mistake.
    one_in: Value::Number { min: 10, max: 1_000_000_000 }, default = "10000";
    /// How long Hearten learns before it reports anything.
    learn: DURATION_OR_ZERO, default = "1d";
    /// Values that differ from the expected one by less than this are never unusual.
    by_percent: Value::Number { min: 0, max: 10_000 }, default = "10";
    /// Which values are unusual: those above or below the expected range, or both.
    side: Value::Choice(&words(&Side::WORDS)), default = "both";
}

table! {
    /// When a forecast is reported.
    AHEAD = "ahead";
    /// How far to look ahead.
    within: DURATION, required = true, example = "4h";
    /// The verdict while a value is going to reach its failure threshold.
    verdict: VERDICT, default = "warn";
    /// The metric to look at. Default: all metrics with a failure threshold.
    metric: SHORT_TEXT, example = "/";
}

pub(crate) fn unusual(reader: &mut Reader<'_, '_>) -> Option<Unusual> {
    let Some(table) = reader.table("unusual") else {
        return reader.choice("unusual", &VERDICTS).map(Unusual::new);
    };
    Some(Unusual {
        verdict: table.choice("verdict", &VERDICTS)?,
        metric: table.string("metric"),
        one_in: FalseAlarmRate::new(table.number("one_in")?),
        learn: table.duration("learn")?,
        by_percent: table.number("by_percent")?,
        side: table.choice("side", &Side::WORDS)?,
    })
}

pub(crate) fn ahead(reader: &mut Reader<'_, '_>, every: Duration) -> Option<Ahead> {
    let ahead = match reader.table("ahead") {
        None => Ahead { within: reader.duration("ahead")?, verdict: Verdict::Warn, metric: None },
        Some(table) => Ahead {
            within: table.duration("within")?,
            verdict: table.choice("verdict", &VERDICTS)?,
            metric: table.string("metric"),
        },
    };
    let min = every.saturating_mul(KEPT_MAX);
    if ahead.within < min {
        let message = format!(
            "\"ahead\" must be at least {}, which is {KEPT_MAX} times \"every\"",
            format_span(min)
        );
        reader.complain("ahead", &message, Some("look further ahead, or check more often"));
    }
    Some(ahead)
}
