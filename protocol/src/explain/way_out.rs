//! Completes the message about a hold: which hosts cause it, and what an operator can do.

use crate::{
    ledger::{Ledger, incident::Incident},
    trigger::description::shortened,
    types::{refusal::Refusal, time::Timestamp},
};

/// The text of a refusal. The approval of an undo must name the change, which only its host knows.
pub(super) fn reason(incident: &Incident, refusal: &Refusal) -> String {
    if let Refusal::AwaitingApproval { incident: id, step, until } = refusal
        && incident.step(*step).is_some_and(|step| step.names_offer())
    {
        return format!(
            "step {} of {id} waits for approval until {until}: use the command in `hearten incident explain {id}`, or `hearten deny {id}`",
            step + 1
        );
    }
    refusal.to_string()
}

/// Begins with a semicolon. Empty if the refusal itself says everything.
pub(super) fn way_out(
    ledger: &Ledger,
    incident: &Incident,
    refusal: &Refusal,
    at: Timestamp,
) -> String {
    let Some(plan) = &incident.plan else { return String::new() };
    let roster = ledger.roster();
    let by_hand = format!(
        "`hearten runbook run {} --host {} --reason …`",
        plan.name,
        roster.name(incident.peer)
    );
    let is_default = !ledger.documents().has_limits() && plan.bounds.min_healthy_percent.is_none();
    let waits_for = |key: &str| {
        let others = ledger.competing_repairs(incident, at).into_iter();
        let others = shortened(
            others.map(|one| format!("{} ({})", roster.name(one.latest_target()), one.id)),
        );
        format!(
            "; it waits for {others}; to repair more at once, apply limits with a higher `{key}`"
        )
    };
    if let Refusal::BlastRadius { .. } | Refusal::OneAtATime { .. } = refusal {
        waits_for("at_once")
    } else if let Refusal::Share { .. } = refusal {
        waits_for("share_percent")
    } else if let Refusal::Zone { .. } = refusal {
        waits_for("at_once_per_zone")
    } else if let Refusal::PerHour { .. } = refusal {
        "; to go on sooner, apply limits with a higher `per_hour`".to_owned()
    } else if let Refusal::MinHealthy { .. } = refusal {
        let ill = shortened(
            ledger.unhealthy_siblings(incident).into_iter().map(|peer| roster.name(peer)),
        );
        let other = if is_default {
            format!("run {by_hand}")
        } else {
            "lower `min_healthy_percent`".to_owned()
        };
        if ill.is_empty() {
            format!("; to go on, {other}")
        } else {
            format!("; bring back {ill}, or {other}")
        }
    } else if let Refusal::SlowedDown { .. } | Refusal::CoolDown { .. } = refusal {
        format!("; to go on now, run {by_hand}")
    } else if let Refusal::Paused { host, .. } = refusal {
        format!("; `hearten unpause` on {host} ends the pause")
    } else if let Refusal::QuorumLost { .. } = refusal {
        "; a host can't vote while it reboots or is replaced, so first run `hearten host promote` for another one"
            .to_owned()
    } else if let Refusal::Maintenance { name, .. } = refusal
        && ledger.whole().is_some_and(|whole| whole.windows().contains_key(name))
    {
        format!("; `hearten maintenance end {name}` ends it")
    } else {
        String::new()
    }
}
