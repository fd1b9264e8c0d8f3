//! Masks the secrets in the result of a check, and then cuts its texts.
//!
//! Half of a secret can't be recognized. So a probe leaves the cutting to this file. If it takes a
//! text apart, it applies the mask first.

use super::result::{CheckRun, OUTPUT_MAX_BYTES};
use node_system::secrets::Mask;
use serde_json::{Map, Value};
use std::mem::take;

/// A probe may cut a text here. That leaves room for the shown part and an encoded secret of 16 KiB.
pub(super) const UNMASKED_BYTES_MAX: usize = 64 << 10;

pub(super) fn mask_and_cut(run: &mut CheckRun, mask: &Mask) {
    // Each field is named, so that a new one can't be forgotten. The command is from a document.
    let CheckRun {
        summary,
        output,
        errors,
        long,
        data,
        findings,
        verdict: _,
        command: _,
        end,
        took: _,
    } = run;
    for text in [summary, output, errors, long] {
        *text = mask.apply_and_cut(text, OUTPUT_MAX_BYTES);
    }
    if mask.hides_everything() && end.is_some() {
        // A program has named these metrics.
        data.clear();
    } else if end.is_some() {
        for datum in data {
            datum.label = mask.apply(take(&mut datum.label));
            datum.unit = mask.apply(take(&mut datum.unit));
        }
    }
    for finding in findings {
        finding.text = mask.redact(&finding.text).into();
        finding.details = masked_object(take(&mut finding.details), mask);
    }
}

fn masked_object(object: Map<String, Value>, mask: &Mask) -> Map<String, Value> {
    object.into_iter().map(|(key, value)| (mask.apply(key), masked_value(value, mask))).collect()
}

fn masked_value(value: Value, mask: &Mask) -> Value {
    match value {
        Value::String(text) => Value::String(mask.redact(&text).into()),
        Value::Array(all) => all.into_iter().map(|one| masked_value(one, mask)).collect(),
        Value::Object(object) => Value::Object(masked_object(object, mask)),
        plain @ (Value::Null | Value::Bool(_) | Value::Number(_)) => plain,
    }
}
