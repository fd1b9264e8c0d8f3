//! The rules that decide whether a repair may start or continue now. The leader asks them before it
//! proposes a step, and [`Ledger::apply`] asks them again when the step is committed.
//!
//! `explain` uses the same functions to say why nothing is done, and until when. Every rule has to
//! allow the step, so the strictest one wins. Rules that only a person can lift come first.

use crate::{
    Ledger,
    blast_radius::within_bounds,
    hold_back::HoldBack,
    incident::{Attempt, Incident},
    locks, rollout,
    service_hours::in_service_hours,
    shared_check::spec_of_others,
    step_facts,
};
use protocol_documents::{Effect, Repeat};
use protocol_formats::documents::marked_repeat;
use protocol_records::Trigger;
use protocol_types::{
    incident_state::IncidentState, outcome::Part, refusal::Refusal, time::Timestamp,
};
use std::time::Duration;

/// Checks whether the next step of an incident may be assigned at a given time.
type Holds = fn(&Ledger, &Incident, Timestamp) -> Result<(), Refusal>;

#[derive(Debug, Clone, Copy)]
pub struct Rule {
    pub name: &'static str,
    /// Whether the rule applies only to the start of a step, and not to its verification or undo.
    begins: bool,
    holds: Holds,
}

impl Rule {
    const fn always(name: &'static str, holds: Holds) -> Self {
        Self { name, begins: false, holds }
    }

    const fn to_begin(name: &'static str, holds: Holds) -> Self {
        Self { name, begins: true, holds }
    }

    /// Checks whether this rule allows the next step of an incident.
    pub fn permits(
        self,
        ledger: &Ledger,
        incident: &Incident,
        at: Timestamp,
    ) -> Result<(), Refusal> {
        if self.begins && incident.next_part != Part::Act {
            return Ok(());
        }
        (self.holds)(ledger, incident, at)
    }
}

/// Every rule, in evaluation order.
pub const RULES: [Rule; 20] = [
    Rule::always("freeze", |ledger, it, at| HoldBack::Freeze.permits(ledger, it, at)),
    Rule::always("storm brake", storm_brake_off),
    Rule::to_begin("shadow", |ledger, it, at| HoldBack::Shadow.permits(ledger, it, at)),
    Rule::always("maintenance", Ledger::check_not_muted),
    Rule::to_begin("pause", |ledger, it, at| HoldBack::Pause.permits(ledger, it, at)),
    Rule::to_begin("service hours", in_service_hours),
    Rule::always("settling", settled),
    Rule::always("attempt under way", no_attempt_running),
    Rule::always("backoff", waited),
    Rule::to_begin("ladder", in_turn),
    Rule::to_begin("once", only_once),
    Rule::to_begin("needs", needed),
    Rule::to_begin("cooldown", cooled_down),
    Rule::to_begin("circuit breaker", unbroken),
    Rule::to_begin("repeat", repeated),
    Rule::to_begin("parameters", resolved),
    Rule::to_begin("rollout", rollout::in_batch),
    Rule::to_begin("lock", locks::is_free),
    Rule::to_begin("blast radius", within_bounds),
    Rule::to_begin("budgets", crate::budgets::reservations::unreserved),
];

/// Checks whether all rules allow the next step of this incident at `at`.
pub(crate) fn check_all(
    ledger: &Ledger,
    incident: &Incident,
    at: Timestamp,
) -> Result<(), Refusal> {
    if incident.plan.is_none() {
        return Err(Refusal::NoRunbook);
    }
    RULES.iter().try_for_each(|rule| rule.permits(ledger, incident, at))
}

/// Checks whether people may be notified now of a problem that no runbook covers, or whose repair
/// is on hold.
///
/// # Errors
/// [`Refusal::NoRunbook`] if there is no notifier, [`Refusal::StormBrake`], or
/// [`Refusal::Maintenance`].
pub fn may_notify(ledger: &Ledger, incident: &Incident, at: Timestamp) -> Result<(), Refusal> {
    if !ledger.documents().has_notifiers() {
        return Err(Refusal::NoRunbook);
    }
    storm_brake_off(ledger, incident, at)?;
    if matches!(&incident.trigger, Trigger::Unhandled { problem, .. } if problem.has_no_host()) {
        return Ok(());
    }
    let Some(check) = spec_of_others(ledger, incident) else {
        return ledger.check_not_muted(incident, at);
    };
    let hosts = ledger.roster().hosts().filter(|(_, host)| check.selector.fits(&host.labels));
    let windows = hosts.map(|(peer, host)| ledger.maintenance((peer, &host.labels), at));
    // `None` if a host is not under maintenance.
    let windows: Option<Vec<Refusal>> = windows.collect();
    windows.into_iter().flatten().next().map_or(Ok(()), Err)?;
    HoldBack::Silence.permits(ledger, incident, at)
}

/// Neighbors do not act on silent peers while too many peers are silent at once.
fn storm_brake_off(ledger: &Ledger, incident: &Incident, _at: Timestamp) -> Result<(), Refusal> {
    ledger.check_brake(incident)?;
    ledger.check_line_of_target(incident)
}

/// A failed step is tried again only after a wait.
fn waited(_ledger: &Ledger, incident: &Incident, at: Timestamp) -> Result<(), Refusal> {
    match incident.not_before.filter(|until| *until > at) {
        Some(until) => Err(Refusal::Backoff { until }),
        None => Ok(()),
    }
}

/// Every parameter and every fact about the target must have a valid value.
fn resolved(ledger: &Ledger, incident: &Incident, _at: Timestamp) -> Result<(), Refusal> {
    step_facts::check_parameters(ledger, incident)?;
    step_facts::check_next_step(ledger, incident)
}

/// How long the success of a required step counts while nothing else is done. For example, someone
/// may have switched a host on again after it was verified to be off.
pub const NEEDED_FOR: Duration = Duration::from_secs(60);

/// A step that needs another one runs only if that one succeeded in the same incident, and only if
/// the incident has not been idle since. With an approval, the idle time does not matter.
fn needed(_ledger: &Ledger, incident: &Incident, at: Timestamp) -> Result<(), Refusal> {
    let Some(step) = incident.next_step() else { return Ok(()) };
    let Some(needed) = &step.needs else { return Ok(()) };
    let refused = |why: &str| {
        let (step, needed) = (step.name.clone(), needed.clone());
        Err(Refusal::Needs { step, needed, why: why.to_owned() })
    };
    let of_needed = |attempt: &&Attempt| {
        attempt.part == Part::Act
            && incident
                .step(attempt.step)
                .is_some_and(|tried| tried.name == *needed && tried.level == step.level)
    };
    let tried = incident.attempts.iter().rev().find(of_needed);
    match tried.map(|tried| incident.succeeded(tried)) {
        None => refused("it was not climbed"),
        Some(false) => refused("it did not succeed"),
        Some(true) => {
            let acted = incident.attempts.iter().rev().find_map(|attempt| attempt.ended_at);
            let idle = acted.map_or(Duration::ZERO, |acted| at.since(acted));
            let settle = incident.attempts.last().and_then(|last| incident.step(last.step));
            let settle = settle.and_then(|last| last.settle).unwrap_or_default();
            if step.approve.is_none() && idle > NEEDED_FOR.saturating_add(settle) {
                return refused("it succeeded too long ago to be relied on");
            }
            Ok(())
        }
    }
}

/// Nothing acts on a target while an earlier step settles, even if that step belonged to another
/// incident.
fn settled(ledger: &Ledger, incident: &Incident, at: Timestamp) -> Result<(), Refusal> {
    // An undo does not wait, because waiting improves nothing.
    if incident.next_part == Part::Undo {
        return Ok(());
    }
    match ledger.incidents.settling.get(&incident.peer).copied() {
        Some(until) if until > at => Err(Refusal::Settling { until }),
        Some(_) | None => Ok(()),
    }
}

/// Nothing acts on a target while an attempt of a closed incident may still act on it.
fn no_attempt_running(ledger: &Ledger, incident: &Incident, at: Timestamp) -> Result<(), Refusal> {
    let target = incident.peer;
    let mut closed = ledger
        .incidents
        .under_repair(at)
        .filter(|other| other.peer == target && other.state.is_over());
    match closed.find_map(|closed| Some((closed.id, closed.in_flight()?))) {
        Some((incident, attempt)) => {
            let (attempt, until) = (attempt.number, attempt.until);
            Err(Refusal::AttemptUnderWay { incident, attempt, until })
        }
        None => Ok(()),
    }
}

/// The incidents of a ladder are repaired one after the other, because the levels depend on each
/// other. The one with the highest level comes first. A silent host also waits for the ladder's
/// `quiesce` time, in case a higher level is needed.
fn in_turn(ledger: &Ledger, incident: &Incident, at: Timestamp) -> Result<(), Refusal> {
    let Some((ladder, level)) = incident.ladder().filter(|_| incident.attempts.is_empty()) else {
        return Ok(());
    };
    if let (Trigger::Silent { since, .. }, Some(known)) =
        (&incident.trigger, ledger.documents().ladder(ladder))
    {
        let until = since.plus(known.quiesce);
        if at < until {
            return Err(Refusal::Quiescing { ladder: ladder.clone(), until });
        }
    }
    let goes_first = |other: &&Incident| {
        let waits = other.state != IncidentState::HandedOver
            && ledger.check_not_muted(other, at).is_ok()
            && other.plan.is_some()
            && !other.is_shadowed();
        other.ladder().is_some_and(|(its, highest)| {
            its == ladder
                && (other.is_under_repair()
                    || (waits && (highest, other.id) < (level, incident.id)))
        })
    };
    match ledger.open_incidents().find(goes_first) {
        Some(other) => Err(Refusal::AlreadyOpen { incident: other.id }),
        None => Ok(()),
    }
}

/// A step with the effect `once` is started only once per incident, whatever its outcome.
fn only_once(_ledger: &Ledger, incident: &Incident, _at: Timestamp) -> Result<(), Refusal> {
    match incident.next_step() {
        Some(step)
            if step.effect == Effect::Once && incident.was_started(incident.next_step_index) =>
        {
            Err(Refusal::OnceOnly { step: step.name.clone() })
        }
        Some(_) | None => Ok(()),
    }
}

/// The cooldown applies between incidents, and not between the steps of one incident. Orders of
/// operators do not wait for it.
fn cooled_down(ledger: &Ledger, incident: &Incident, at: Timestamp) -> Result<(), Refusal> {
    let Some(plan) = &incident.plan else { return Ok(()) };
    if !incident.attempts.is_empty() || matches!(incident.trigger, Trigger::Operator { .. }) {
        return Ok(());
    }
    let key = incident.cooldown_key();
    let Some(acted) = key.and_then(|key| ledger.incidents.last_repair_at.get(&key)) else {
        return Ok(());
    };
    let until = acted.plus(ledger.cooldown(incident, 0, at));
    if until > at { Err(Refusal::CoolDown { runbook: plan.name.clone(), until }) } else { Ok(()) }
}

/// Circuit breaker: a runbook that fails too often stops until its failures are old enough.
fn unbroken(ledger: &Ledger, incident: &Incident, at: Timestamp) -> Result<(), Refusal> {
    let Some(plan) = &incident.plan else { return Ok(()) };
    let Some(breaker) = plan.breaker else { return Ok(()) };
    let mut failures = ledger.memory().failures(at, &plan.name, breaker.within);
    let oldest = failures.next();
    let count = number(failures.count()).saturating_add(u32::from(oldest.is_some()));
    match oldest {
        Some(oldest) if count >= breaker.failures => Err(Refusal::Breaker {
            runbook: plan.name.clone(),
            failures: count,
            until: oldest.plus(breaker.within),
        }),
        Some(_) | None => Ok(()),
    }
}

/// Checks whether the next step has to be skipped: it may not run again, cannot run here, or did
/// not help.
pub fn passed_over(ledger: &Ledger, incident: &Incident, at: Timestamp) -> Result<(), Refusal> {
    only_once(ledger, incident, at)?;
    needed(ledger, incident, at)?;
    step_facts::check_next_step(ledger, incident)?;
    if let Some(step) = incident.next_step() {
        ledger.roster().is_for_surgeons(incident, step)?;
    }
    repeated(ledger, incident, at)
}

/// A step is not repeated on a host if it recently did not help there, or helped only briefly
/// several times. The next step runs instead.
fn repeated(ledger: &Ledger, incident: &Incident, at: Timestamp) -> Result<(), Refusal> {
    let (Some(plan), Some(step)) = (&incident.plan, incident.next_step()) else { return Ok(()) };
    let one_by_one = matches!(incident.trigger, Trigger::Check { .. }) && !plan.sequence;
    if !one_by_one || step.tells().is_some() {
        return Ok(());
    }
    let Some(runbook) = incident.runbook_and_item() else { return Ok(()) };
    let key = (runbook, step.name.clone(), incident.peer);
    let Repeat { within, times } = marked_repeat(plan);
    let all: Vec<_> = ledger.memory().on_peer(at, &key, within, incident.id).collect();
    let useless = all.last().filter(|last| !last.helped);
    let is_often = ledger.limits_helpful_steps(plan) && number(all.len()) >= times;
    let often = all.first().filter(|_| is_often);
    match useless.or(often.copied().as_ref()) {
        Some(tried) => Err(Refusal::Repeated {
            step: step.name.clone(),
            times: number(all.len()),
            until: tried.at.plus(within),
        }),
        None => Ok(()),
    }
}

fn number(count: usize) -> u32 {
    u32::try_from(count).unwrap_or(u32::MAX)
}
