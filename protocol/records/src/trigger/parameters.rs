//! Resolves the parameters of a runbook from the trigger of an incident.

use crate::Trigger;
use protocol_documents::{HostFacts, Param, ParamSource, SignalField, params::check_value};
use protocol_types::{id::Labels, refusal::Refusal};
use std::collections::BTreeMap;

/// Returns the parameter values of a runbook. `facts` are about the affected host, `received`
/// are the labels of the alert or job.
///
/// # Errors
/// Returns [`Refusal::Parameter`] for the first parameter without a value or with an invalid one.
pub fn resolve(
    params: &[Param],
    facts: &HostFacts<'_>,
    trigger: &Trigger,
    received: &Labels,
) -> Result<BTreeMap<String, String>, Refusal> {
    let mut values = BTreeMap::new();
    for param in params {
        let refused = |why: String| Refusal::Parameter { name: param.name.clone(), why };
        let found = match &param.from {
            ParamSource::Document => None,
            ParamSource::Label(label) => match facts.label(&param.name, label) {
                Err(refusal) if param.default.is_none() => return Err(refusal),
                found => found.ok().cloned(),
            },
            ParamSource::Signal(field) => from_signal(*field, trigger),
            ParamSource::Alert(label) if !trigger.is_about_job() => received.get(label).cloned(),
            ParamSource::Job(label) if trigger.is_about_job() => received.get(label).cloned(),
            ParamSource::Alert(_) | ParamSource::Job(_) => None,
        };
        let Some(value) = found.or_else(|| param.default.clone()) else {
            return Err(refused("has no value and no default".to_owned()));
        };
        check_value(param, &value).map_err(|error| refused(error.to_string()))?;
        values.insert(param.name.clone(), value);
    }
    Ok(values)
}

fn from_signal(field: SignalField, trigger: &Trigger) -> Option<String> {
    if field == SignalField::Verdict {
        return trigger.properties().verdict.map(str::to_owned);
    }
    let (Trigger::Check { check, summary, .. } | Trigger::Job { check, summary, .. }) = trigger
    else {
        return None;
    };
    match field {
        SignalField::Check => Some(check.base().to_string()),
        SignalField::Verdict | SignalField::Summary => {
            Some(summary.lines().next().unwrap_or_default().to_owned())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol_documents::ParamKind;
    use protocol_types::verdict::Verdict;

    #[test]
    fn parameter_is_read_from_its_source_and_refused_without_a_value() {
        let trigger = Trigger::Check {
            check: protocol_types::id::Name::parse("disk").unwrap(),
            verdict: Verdict::Fail,
            since: protocol_types::time::Timestamp::default(),
            summary: "sda is bad\nmore".to_owned(),
        };
        let mut labels = Labels::new();
        let one = Param {
            name: "p".to_owned(),
            kind: ParamKind::Text,
            from: ParamSource::Label("p".to_owned()),
            default: None,
            pattern: None,
        };
        let name = protocol_types::id::Name::parse("db-1").unwrap();
        let resolve = |params: &[Param], labels: &Labels| {
            let facts = HostFacts::reported(&name, labels, [10, 0, 0, 1].into());
            resolve(params, &facts, &trigger, &Labels::new())
        };
        let missing = resolve(std::slice::from_ref(&one), &labels).unwrap_err();
        assert!(missing.to_string().contains("to the [[host]] document of db-1"), "{missing}");
        labels.insert("p".to_owned(), "x".to_owned());
        let summary = Param {
            name: "s".to_owned(),
            from: ParamSource::Signal(SignalField::Summary),
            ..one.clone()
        };
        let values = resolve(&[one, summary], &labels).unwrap();
        assert_eq!(values["p"], "x");
        assert_eq!(values["s"], "sda is bad");
    }
}
