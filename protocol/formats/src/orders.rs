//! Approvals and holds as formats up to 9 sign them.
//!
//! There, the digest of an approved change begins the reason, and a hold is handled like a maintenance. An order is signed
//! as bytes, so it keeps its form in the log.

use protocol_documents::Selector;
use protocol_records::operator_command::{Action, Approval};
use protocol_types::{feature::Feature, format::Format, id::Name, shared_change::EditId};

const CHANGE: &str = "change ";
const HOLD: &str = "package-hold-";

/// The approval in an action of any format.
pub fn approval(action: &Action) -> Option<Approval> {
    if let Action::ApproveStep(approval) = action {
        return Some(approval.clone());
    }
    let Action::ApproveRequest { incident, runbook, host, step, until, reason } = action.clone()
    else {
        return None;
    };
    let (change, reason) =
        match reason.strip_prefix(CHANGE).map(|it| it.split_once(' ').unwrap_or((it, ""))) {
            Some((digest, rest)) => (Some(digest.to_owned()), rest.to_owned()),
            None => (None, reason),
        };
    Some(Approval { incident, runbook, host, step, until, reason, change })
}

/// The change that an action undoes, if it is an approval for several hosts.
pub fn shared_edit(action: &Action) -> Option<EditId> {
    approval(action)?.shared_edit()
}

/// The action as all hosts of a mesh with this format can read it. Call this before it is signed.
pub fn written_for(action: Action, format: Format) -> Action {
    if format.has(Feature::RealTypes) {
        action
    } else if let Action::ApproveStep(Approval {
        incident,
        runbook,
        host,
        step,
        until,
        reason,
        change,
    }) = action
    {
        let reason = match change {
            Some(digest) => format!("{CHANGE}{digest} {reason}").trim_end().to_owned(),
            None => reason,
        };
        Action::ApproveRequest { incident, runbook, host, step, until, reason }
    } else if let Action::ExtendHold { hold, until, reason } = action {
        Action::StartMaintenance {
            name: name_of_hold(hold),
            peers: Vec::new(),
            selector: extension(),
            until,
            reason,
        }
    } else if let Action::LiftHold { hold } = action {
        Action::EndMaintenance { name: name_of_hold(hold) }
    } else {
        action
    }
}

pub fn name_of_hold(number: u64) -> Name {
    Name::parse(&format!("{HOLD}{number}"))
        .unwrap_or_else(|_| unreachable!("it is short and plain"))
}

/// The number of the hold with exactly this name.
pub fn hold_named(name: &str) -> Option<u64> {
    name.strip_prefix(HOLD)?.parse().ok().filter(|it| name_of_hold(*it).as_str() == name)
}

/// A maintenance with the name of a hold and this selector extends it. It is within no operator's scope.
pub fn extension() -> Selector {
    Selector::of([("package hold".to_owned(), "extended".to_owned())])
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol_types::id::IncidentId;

    fn asked(reason: &str, change: Option<&str>) -> Approval {
        Approval {
            incident: IncidentId(8),
            runbook: Name::parse("site").unwrap(),
            host: "web-1".to_owned(),
            step: 1,
            until: Default::default(),
            reason: reason.to_owned(),
            change: change.map(str::to_owned),
        }
    }

    #[test]
    fn approval_means_the_same_in_both_formats() {
        for (one, old_reason) in [
            (asked("my typo", Some("3fa9c1")), "change 3fa9c1 my typo"),
            (asked("", Some("3fa9c1")), "change 3fa9c1"),
            (asked("go on", None), "go on"),
        ] {
            let [old, new] =
                [9, 10].map(|it| written_for(Action::ApproveStep(one.clone()), Format(it)));
            assert!(matches!(&old, Action::ApproveRequest { reason, .. } if reason == old_reason));
            assert_eq!([approval(&old), approval(&new)], [Some(one.clone()), Some(one)]);
        }
    }

    #[test]
    fn reason_that_begins_like_a_change_names_none_in_format_10() {
        let action = written_for(Action::ApproveStep(asked("change of plans", None)), Format(10));
        assert_eq!(approval(&action).unwrap().change, None);
    }
}
