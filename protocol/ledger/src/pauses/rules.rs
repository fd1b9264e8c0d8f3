//! Applies the pauses of hosts, and holds their repairs.

use crate::{
    Ledger, change_description,
    changes::ChangeKind,
    incident::Incident,
    outcome::{Context, Effect, Outcome},
    pauses::RECHECK_WITHIN,
    shared_check::spec_of_others,
};
use protocol_records::{
    Trigger,
    pause::{Pause, PauseSource},
};
use protocol_types::{
    feature::Feature,
    refusal::{Prohibition, Violation},
};
use protocol_types::{
    id::PeerId,
    refusal::Refusal,
    time::{Timestamp, format_span},
};
use std::time::Duration;

/// A restarted agent reports its pause again, with an end that differs by less than this.
const SAME_END: Duration = Duration::from_secs(5);

impl Ledger {
    /// The active pauses of a host, with their ends.
    pub fn pauses_of(
        &self,
        peer: PeerId,
        at: Timestamp,
    ) -> impl Iterator<Item = (&Pause, Timestamp)> {
        latest_pauses(self, peer).filter(move |(_, until)| at < *until)
    }

    /// Refuses the next step of an incident if this pause of `peer` holds it.
    pub fn check_pause(
        &self,
        incident: &Incident,
        peer: PeerId,
        (pause, until): (&Pause, Timestamp),
    ) -> Result<(), Refusal> {
        let is_about_checks = matches!(
            incident.trigger,
            Trigger::Check { .. } | Trigger::Job { .. } | Trigger::Ladder { .. }
        );
        let holds = is_about_checks
            && [incident.peer, incident.next_target()].contains(&peer)
            && pause.except != Some(incident.id)
            && spec_of_others(self, incident).is_none();
        if !holds {
            return Ok(());
        }
        Err(Refusal::Paused { host: self.roster.name(peer), until, reason: pause.reason.clone() })
    }
}

fn latest_pauses(ledger: &Ledger, peer: PeerId) -> impl Iterator<Item = (&Pause, Timestamp)> {
    let all = ledger.pauses.get(&peer).into_iter().flat_map(|it| it.by_source.values());
    all.map(|(pause, until)| (pause, *until))
}

pub(crate) fn pause_host(
    ledger: &mut Ledger,
    context: &Context,
    (peer, number): (PeerId, (u64, u64)),
    pause: &Pause,
    left: Duration,
) -> Outcome {
    let not_allowed = |why| Refusal::NotAllowed { by: context.by, why };
    if context.by != peer {
        return Err(not_allowed(Violation::ForeignPause));
    }
    if pause.source == PauseSource::Operator {
        return Err(not_allowed(Violation::UnsignedPause));
    }
    ledger.roster.known(peer)?;
    pause.validate().map_err(|why| not_allowed(Violation::of(why)))?;
    let roster = &ledger.roster;
    ledger.pauses.retain(|peer, _| roster.member(*peer).is_some());
    let own = ledger.pauses.entry(peer).or_default();
    if number <= own.number {
        return Ok(Effect::Done);
    }
    own.number = number;
    let until = context.at.plus(left.min(pause.lasts));
    let is_known = match own.by_source.get(&pause.source) {
        Some((_, end)) if pause.lasts.is_zero() => *end <= context.at,
        Some((old, end)) => old == pause && until.since(*end) < SAME_END,
        None => pause.lasts.is_zero(),
    };
    if is_known {
        return Ok(Effect::Done);
    }
    let old = own.by_source.insert(pause.source, (pause.clone(), until));
    if pause.source == PauseSource::Manual
        && !pause.lasts.is_zero()
        && ledger.format.has(Feature::TrueMessages)
    {
        ledger.paused_at.retain(|peer, _| roster.member(*peer).is_some());
        ledger.paused_at.insert(peer, until.moved_back(Timestamp::default(), pause.lasts));
    }
    // One run of apt calls dpkg several times.
    let is_same_run = pause.source == PauseSource::Apt
        && !pause.lasts.is_zero()
        && old.is_some_and(|(_, end)| context.at < end);
    if !is_same_run && own.count_audit_entry(context.at) {
        let (kind, detail) = if pause.lasts.is_zero() {
            (ChangeKind::Unpause, String::new())
        } else {
            (ChangeKind::Pause, format!("paused for up to {}", format_span(pause.lasts)))
        };
        change_description::audit(
            ledger,
            context,
            (kind, ledger.roster.name(peer), &pause.reason),
            detail,
        );
    }
    Ok(Effect::Done)
}

pub(crate) fn pause_by_order(
    ledger: &mut Ledger,
    context: &Context,
    peer: PeerId,
    lasts: Duration,
    reason: &str,
) -> Outcome {
    ledger.roster.known(peer)?;
    let pause =
        Pause { source: PauseSource::Operator, lasts, reason: reason.to_owned(), except: None };
    pause.validate().map_err(|why| Refusal::Forbidden { why: Prohibition::of(why) })?;
    let (until, own) = (context.at.plus(lasts), ledger.pauses.entry(peer).or_default());
    // A pause needs fewer signatures than its end, so it never shortens another one.
    if lasts.is_zero() || own.by_source.get(&pause.source).is_none_or(|(_, end)| *end < until) {
        own.by_source.insert(pause.source, (pause, until));
    }
    Ok(Effect::Done)
}

pub(crate) fn not_paused(
    ledger: &Ledger,
    incident: &Incident,
    at: Timestamp,
) -> Result<(), Refusal> {
    [incident.peer, incident.next_target()].into_iter().try_for_each(|peer| {
        let mut active =
            latest_pauses(ledger, peer).filter(|(_, end)| at < end.plus(RECHECK_WITHIN));
        active.try_for_each(|pause| ledger.check_pause(incident, peer, pause))
    })
}

/// When the latest manual pause of a host began.
pub fn paused_at(ledger: &Ledger, peer: PeerId) -> Option<Timestamp> {
    ledger.paused_at.get(&peer).copied()
}
