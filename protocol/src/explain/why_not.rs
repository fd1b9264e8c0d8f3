//! Explains why nothing is done about a check on a peer, even if no incident is open.
//!
//! The reasons are tried in the order in which a failing check reaches a repair: the check and its
//! selector, whether the peer is heard, the verdict, an open incident and the rule that holds it
//! back, and the matching runbook.

use super::waiting::{NO_QUORUM, rule, waiting};
use crate::{
    agent::{
        Agent,
        leader::{Count, failure},
    },
    document::{Check, Probe, Runbook, Selector, problem::did_you_mean},
    ledger::incident::{Incident, Subject},
    record::Trigger,
    types::{
        health_report::CheckState,
        id::{IncidentId, Labels, Name, PeerId},
        member::MemberStatus,
        refusal::Refusal,
        time::{Now, Timestamp, format_span},
        verdict::Verdict,
        word_enum,
    },
};

word_enum! {
    pub enum Reason {
        UnknownCheck = "unknown-check",
        NotForThisPeer = "not-for-this-host",
        /// The peer was stopped on purpose, or has left the mesh.
        NotRunning = "not-running",
        /// The peer is silent, or has not reported this check yet.
        NotHeard = "not-heard",
        Passing = "passing",
        /// The check failed, but not often enough in a row.
        NotOftenEnough = "not-often-enough",
        ProbeBroken = "probe-broken",
        NoRunbook = "no-runbook",
        /// A runbook answers the check, but only on other peers.
        SelectorDoesNotFit = "selector-does-not-fit",
        /// A runbook answers the check, but only for a worse verdict.
        Milder = "milder",
        Frozen = "frozen",
        /// The last repair was too recent.
        CoolDown = "cooldown",
        /// A limit on repairs is reached: the blast radius or the circuit breaker.
        Limit = "limit",
        Maintenance = "maintenance",
        OpenIncident = "open-incident",
        ClosedIncident = "closed-incident",
        /// A ladder waits for other checks to fail before it chooses a level.
        Quiescing = "quiescing",
        NoLeader = "no-leader",
        /// Nothing holds the repair back.
        AboutToBegin = "about-to-begin",
        /// Too many peers are silent at once.
        StormBrake = "storm-brake",
        /// The verdict changes all the time.
        Flapping = "flapping",
        /// Another check, which this one depends on, fails.
        Muted = "muted",
        ServiceHours = "service-hours",
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WhyNot {
    pub reason: Reason,
    /// A sentence without the final period.
    pub text: String,
    /// When the reason ends by itself. `None`: a person or an event has to end it.
    pub until: Option<Timestamp>,
    pub incident: Option<IncidentId>,
}

impl WhyNot {
    const fn trigger(reason: Reason, text: String) -> Self {
        Self { reason, text, until: None, incident: None }
    }
}

impl Agent {
    /// Explains why nothing is done about this check on this peer, based on the data that the local
    /// peer has.
    pub fn why_not(&self, now: Now, name: &Name, peer: PeerId) -> WhyNot {
        let roster = self.context.ledger.roster();
        let called = roster.name(peer);
        let Some(check) = self.context.ledger.documents().check(name) else {
            let known = self.context.ledger.documents().checks().map(|check| check.name.as_str());
            let hint = did_you_mean(name.as_str(), known)
                .unwrap_or_else(|| "`hearten document list` shows all checks".to_owned());
            let text = format!("there is no check \"{name}\"; {hint}");
            return WhyNot::trigger(Reason::UnknownCheck, text);
        };
        let Some(member) = roster.member(peer) else {
            let text = format!("{called} is not a member of the mesh");
            return WhyNot::trigger(Reason::NotRunning, text);
        };
        let labels = &member.labels;
        let check = check.for_host(labels);
        if name.item().is_none()
            && check.items().is_some()
            && let Some((item, _)) =
                self.context.view.report(peer).into_iter().flat_map(|report| &report.checks).find(
                    |(one, state)| {
                        one.item().is_some()
                            && one.base() == *name
                            && state.verdict != Verdict::Pass
                    },
                )
        {
            return self.why_not(now, item, peer);
        }
        if !check.is_about(&member.info().name, labels) {
            let misfit = misfit(&check.selector, labels);
            let text = format!("check \"{name}\" is not for {called}: it is for {misfit}");
            return WhyNot::trigger(Reason::NotForThisPeer, text);
        }
        if let Some(canary) = self.context.ledger.documents().canary()
            && self.context.ledger.documents_for(peer).check(name).is_none()
        {
            return WhyNot::trigger(
                Reason::NotForThisPeer,
                format!("check \"{name}\" is {canary}"),
            );
        }
        let about = self.context.ledger.incidents.latest_about(peer, Subject::Check(name.clone()));
        // A check over a group opens one incident for the whole group, on one of its peers.
        let is_counted = check.is_judged_by_leader();
        let on_ladder = || {
            let mut open = self.context.ledger.open_incidents();
            open.find(|open| {
                needs(open, peer, name) || (is_counted && open.trigger.check() == Some(name))
            })
        };
        if let Some(open) = about.filter(|incident| !incident.state.is_over()).or_else(on_ladder) {
            return self.held(open, labels, self.context.clock.now(now));
        }
        let documents = self.context.ledger.documents_for(peer);
        let at = self.context.clock.now(now);
        if let Some(until) = documents.check(name).and_then(|own| documents.reopens_at(own, at)) {
            let text = Refusal::ServiceHours { check: name.clone(), until }.to_string();
            return WhyNot { until: Some(until), ..WhyNot::trigger(Reason::ServiceHours, text) };
        }
        if name.item().is_none()
            && check.is_unbound()
            && self.context.view.check(peer, name).is_none()
        {
            let text = format!("check \"{name}\" passes for all that {called} has of its kind");
            return WhyNot::trigger(Reason::Passing, text);
        }
        if self.context.view.details(peer, name).is_stopped() {
            let text = "someone has stopped it, so it is left alone; you are notified once if that lasts ten minutes, or breaks a client";
            return WhyNot::trigger(Reason::NotOftenEnough, text.to_owned());
        }
        if let Some(opinion) = self.context.opinion(check) {
            let reason = match opinion.verdict {
                Verdict::Pass => Reason::Passing,
                Verdict::Unknown => Reason::NotHeard,
                Verdict::Warn | Verdict::Fail => Reason::NotOftenEnough,
            };
            return WhyNot::trigger(
                reason,
                format!("check \"{name}\" runs in several places: {}", opinion.summary),
            );
        }
        if let Some(count) = self.context.count_hosts(check) {
            return self.counted(name, &count);
        }
        if matches!(check.probe, Probe::Job(_)) {
            return self.waits_for_jobs(check);
        }
        if member.status() != MemberStatus::Running {
            let text = format!("{called} was stopped on purpose at {}", member.since);
            return WhyNot::trigger(Reason::NotRunning, text);
        }
        if let Some(silence) = self.context.ledger.incidents.silence_of(peer) {
            let text = format!("nothing is heard of {called}: {} is open about that", silence.id);
            let incident = Some(silence.id);
            // The storm brake may also hold that incident back.
            if let Some(whole) = self.context.ledger.whole()
                && let Err(refusal) = whole.unbraked(silence)
            {
                let text = format!("{text}; {refusal}");
                let until = whole.calm_at();
                let storm = whole.brake().and_then(|brake| brake.incident);
                let incident =
                    storm.or(self.context.ledger.cut_off().map(|it| it.storm)).or(incident);
                return WhyNot { incident, until, ..WhyNot::trigger(Reason::StormBrake, text) };
            }
            return WhyNot { incident, ..WhyNot::trigger(Reason::NotHeard, text) };
        }
        if peer != self.context.info.id && self.context.view.is_alive(peer) == Some(false) {
            let text = format!(
                "nothing is heard of {called}; the mesh is still checking whether it is silent"
            );
            return WhyNot::trigger(Reason::NotHeard, text);
        }
        let report = self.context.view.report(peer);
        let current = report.filter(|report| report.generation == member.info().generation);
        let state = current.and_then(|report| report.checks.get(name));
        match state {
            Some(state) if matches!(state.verdict, Verdict::Warn | Verdict::Fail) => self
                .part_of_outage(peer, &failure(name, state), at)
                .unwrap_or_else(|| self.unopened(now, peer, name, state, about)),
            Some(_) | None => self.well(peer, (name, check), state),
        }
    }

    fn part_of_outage(&self, peer: PeerId, trigger: &Trigger, at: Timestamp) -> Option<WhyNot> {
        let speakers = self.context.speakers_on(peer, at);
        let Some(Incident { id, .. }) = self.context.speaker_for(peer, trigger, &speakers, at)
        else {
            let text = if self.context.awaits_backend(peer, trigger, at) {
                "other checks run first, because their repair may end this failure"
            } else if self.context.awaits_speaker(peer, trigger, at) {
                "its agent has just started, and an open incident may already cover this failure"
            } else {
                return None;
            };
            return Some(WhyNot::trigger(Reason::Muted, text.to_owned()));
        };
        let text = format!("it is part of the outage of {id}");
        Some(WhyNot { incident: Some(*id), ..WhyNot::trigger(Reason::OpenIncident, text) })
    }

    /// Explains the rule that holds an open incident back.
    fn held(&self, open: &Incident, labels: &Labels, at: Timestamp) -> WhyNot {
        let (leader, id) = (self.context.acting_leader(), open.id);
        let refusal = leader.and_then(|leader| rule(&self.context.ledger, open, leader, at));
        let held = open.in_flight().is_none() && !open.state.is_over();
        let refusal = refusal.filter(|_| held);
        if refusal == Some(Refusal::NoRunbook) {
            let why = self.unanswered(&open.trigger, labels);
            let text = format!("{id} is open about it, and {}", why.text);
            return WhyNot { incident: Some(id), text, ..why };
        }
        let unknown =
            if held && leader.is_none() { Reason::NoLeader } else { Reason::OpenIncident };
        let reason = refusal.as_ref().map_or(unknown, of_rule);
        let (text, until) = match waiting(&self.context.ledger, open, leader, at) {
            Some(waiting) => (waiting.text, waiting.until),
            None => ("it is over".to_owned(), None),
        };
        let text = format!("{id} is open about it: {text}");
        WhyNot { reason, text, until, incident: Some(id) }
    }

    /// Explains a check over a group, based on the data that the local peer has.
    fn counted(&self, name: &Name, count: &Count) -> WhyNot {
        let (summary, reason) = (
            count.summary(),
            match count.verdict() {
                Verdict::Pass | Verdict::Warn => Reason::Passing,
                Verdict::Unknown => Reason::NotHeard,
                Verdict::Fail if self.context.acting_leader().is_none() => Reason::NoLeader,
                Verdict::Fail => Reason::NotOftenEnough,
            },
        );
        let then = if reason == Reason::NotOftenEnough {
            "; the check fails if the leader sees this for long enough"
        } else if reason == Reason::NoLeader {
            "; the mesh has no quorum, so most repairs wait"
        } else {
            ""
        };
        WhyNot::trigger(reason, format!("check \"{name}\" covers a group: {summary}{then}"))
    }

    /// Explains a check on jobs that has no open incident.
    fn waits_for_jobs(&self, check: &Check) -> WhyNot {
        let name = &check.name;
        let Some(job_store) = self.context.ledger.whole().map(|whole| whole.job_store()) else {
            let text = format!("only a voter knows the jobs of check \"{name}\": ask one");
            return WhyNot::trigger(Reason::NotHeard, text);
        };
        let count = job_store.jobs().filter(|job| job.is_watched_by(check)).count();
        let mut troubled = job_store.troubled().filter(|job| job.is_watched_by(check));
        let (text, reason) = match (troubled.next(), count) {
            (Some(job), _) if self.context.acting_leader().is_none() => {
                let text = format!("{}; {NO_QUORUM}", job.in_words(None));
                (text, Reason::NoLeader)
            }
            (Some(job), _)
                if job_store.lacks_in(job, check, self.context.ledger.last_at()).is_some() =>
            {
                let lacks = job_store.lacks_in(job, check, self.context.ledger.last_at());
                let text = format!(
                    "{}; an incident is opened if this lasts for another {}",
                    job.in_words(None),
                    format_span(lacks.unwrap_or_default())
                );
                (text, Reason::NotOftenEnough)
            }
            (Some(job), _) => {
                let text = format!("an operator closed the incident about job \"{}\"", job.name);
                (text, Reason::ClosedIncident)
            }
            (None, 0) => (format!("check \"{name}\" does not match any job yet"), Reason::NotHeard),
            (None, count) => (
                format!("check \"{name}\" matches {count} jobs, and all are well"),
                Reason::Passing,
            ),
        };
        WhyNot::trigger(reason, text)
    }

    /// Explains a check that has no incident and does not warn or fail.
    fn well(
        &self,
        peer: PeerId,
        (name, check): (&Name, &Check),
        state: Option<&CheckState>,
    ) -> WhyNot {
        let called = self.context.ledger.roster().name(peer);
        let needed = check.runs_to_fail();
        // Only the peer itself counts its consecutive failures.
        let failed = if peer == self.context.info.id { self.checks.bad_in_row(name) } else { 0 };
        match state.map(|state| (state.verdict, state.since)) {
            Some(_) if self.context.view.details(peer, name).is_confirming => {
                let text = format!(
                    "check \"{name}\" has failed on {called}, and further runs have to confirm that"
                );
                WhyNot::trigger(Reason::NotOftenEnough, text)
            }
            Some((Verdict::Unknown, since)) => {
                let text = format!(
                    "check \"{name}\" cannot be run on {called} since {since}: its result is unknown"
                );
                WhyNot::trigger(Reason::ProbeBroken, text)
            }
            Some(_) | None if failed > 0 => {
                let text = format!(
                    "check \"{name}\" has failed {} in a row, but {needed} failures are needed for a verdict on {called}",
                    protocol_types::text::counted(failed, "time")
                );
                WhyNot::trigger(Reason::NotOftenEnough, text)
            }
            Some((_, since)) => {
                let counted = match needed {
                    0 | 1 => String::new(),
                    _ if peer == self.context.info.id => String::new(),
                    _ => format!(
                        "; it fails after {needed} failing runs in a row, which only {called} itself counts"
                    ),
                };
                let text = format!("check \"{name}\" passes on {called} since {since}{counted}");
                WhyNot::trigger(Reason::Passing, text)
            }
            None => {
                let text = format!("{called} has not reported a result of check \"{name}\" yet");
                WhyNot::trigger(Reason::NotHeard, text)
            }
        }
    }

    /// Explains a check that warns or fails but has no open incident.
    fn unopened(
        &self,
        now: Now,
        peer: PeerId,
        name: &Name,
        state: &CheckState,
        latest: Option<&Incident>,
    ) -> WhyNot {
        let trigger = failure(name, state);
        let labels = self.context.ledger.roster().member(peer).map(|member| &member.labels);
        if let Some(ladder) = self.context.ledger.documents().ladders().find(|ladder| {
            ladder.level_of(name).is_some() && labels.is_some_and(|of| ladder.selector.fits(of))
        }) {
            let (of, quiesce) = (&ladder.name, format_span(ladder.quiesce));
            if state.verdict == Verdict::Warn {
                let text = format!(
                    "ladder \"{of}\" repairs check \"{name}\" when it fails, and it says warn"
                );
                return WhyNot::trigger(Reason::Milder, text);
            }
            let text = format!(
                "ladder \"{of}\" repairs check \"{name}\": it waits for {quiesce} after the first failure, in case other checks fail too"
            );
            return WhyNot::trigger(Reason::Quiescing, text);
        }
        let answered = labels.is_some_and(|of| {
            self.context.ledger.documents_for(peer).runbook_for(&trigger, of).is_some()
        });
        if state.verdict == Verdict::Warn && !answered {
            return self.unanswered(&trigger, labels.unwrap_or(&Labels::new()));
        }
        if let (Some(closed), Err(_)) =
            (latest, self.context.ledger.incidents.can_open(peer, &trigger))
        {
            let text = format!(
                "{} was about the same failure and is over; the check has to pass once before the next incident is opened",
                closed.id
            );
            let incident = Some(closed.id);
            return WhyNot { incident, ..WhyNot::trigger(Reason::ClosedIncident, text) };
        }
        if self.context.acting_leader().is_none() {
            let text = match self.explain_local_repair(now, peer, &trigger) {
                Some(text) => format!("the mesh has no quorum; {text}"),
                None => NO_QUORUM.to_owned(),
            };
            return WhyNot::trigger(Reason::NoLeader, text);
        }
        if let Some(cause) = &state.muted_by {
            let text =
                format!("check \"{name}\" depends on check \"{cause}\", which has to pass first");
            return WhyNot::trigger(Reason::Muted, text);
        }
        if state.flapping {
            let text = format!(
                "check \"{name}\" is flapping; people are notified if this continues for half an hour"
            );
            return WhyNot::trigger(Reason::Flapping, text);
        }
        let (says, since) = (state.verdict.as_str(), state.since);
        let text = format!(
            "check \"{name}\" says {says} since {since} and nothing holds it back: the leader opens an incident at its next look"
        );
        WhyNot::trigger(Reason::AboutToBegin, text)
    }

    /// Explains why no runbook answers a check's verdict on a peer with these labels.
    fn unanswered(&self, trigger: &Trigger, labels: &Labels) -> WhyNot {
        let Trigger::Check { check, verdict, .. } = trigger else {
            let text = "no runbook answers this silent host".to_owned();
            return WhyNot::trigger(Reason::NoRunbook, text);
        };
        let answers = |runbook: &&Runbook| runbook.on.check() == Some(&check.base());
        let runbooks: Vec<&Runbook> =
            self.context.ledger.documents().runbooks().filter(answers).collect();
        if let Some(strict) = runbooks.iter().find(|runbook| runbook.selector.fits(labels)) {
            let (name, says) = (&strict.name, verdict.as_str());
            let text = if strict.answers(*verdict) {
                format!("runbook \"{name}\" did not exist when the incident was opened")
            } else {
                format!(
                    "runbook \"{name}\" answers check \"{check}\" when it fails, and it says {says}"
                )
            };
            let reason = if strict.answers(*verdict) { Reason::NoRunbook } else { Reason::Milder };
            return WhyNot::trigger(reason, text);
        }
        match runbooks.first() {
            Some(other) => {
                let misfit = misfit(&other.selector, labels);
                let text = format!(
                    "runbook \"{}\" answers check \"{check}\" only for {misfit}",
                    other.name
                );
                WhyNot::trigger(Reason::SelectorDoesNotFit, text)
            }
            None => {
                let text = format!("no runbook answers check \"{check}\"");
                WhyNot::trigger(Reason::NoRunbook, text)
            }
        }
    }
}

const fn of_rule(rule: &Refusal) -> Reason {
    if matches!(rule, Refusal::Frozen { .. }) {
        Reason::Frozen
    } else if matches!(rule, Refusal::StormBrake { .. }) {
        Reason::StormBrake
    } else if matches!(rule, Refusal::CoolDown { .. }) {
        Reason::CoolDown
    } else if matches!(rule, Refusal::Maintenance { .. }) {
        Reason::Maintenance
    } else if matches!(rule, Refusal::ServiceHours { .. }) {
        Reason::ServiceHours
    } else if matches!(
        rule,
        Refusal::BlastRadius { .. }
            | Refusal::Share { .. }
            | Refusal::PerHour { .. }
            | Refusal::MinHealthy { .. }
            | Refusal::OneAtATime { .. }
            | Refusal::SlowedDown { .. }
            | Refusal::Zone { .. }
            | Refusal::Breaker { .. }
            | Refusal::Locked { .. }
            | Refusal::Rollout { .. }
            | Refusal::RolloutStopped { .. }
            | Refusal::Reserved { .. }
    ) {
        Reason::Limit
    } else {
        Reason::OpenIncident
    }
}

/// Whether the incident of a ladder covers this check on this peer.
fn needs(incident: &Incident, peer: PeerId, check: &Name) -> bool {
    incident.trigger.failing().iter().any(|one| one.peer == peer && one.check == *check)
}

/// Describes a selector, and the label of this peer that does not match it.
fn misfit(selector: &Selector, labels: &Labels) -> String {
    let value = |key: &String| labels.get(key).map(String::as_str);
    let odd = selector.0.iter().find(|(key, condition)| !condition.fits(value(key)));
    let has = match odd.map(|(key, _)| (key, value(key))) {
        Some((key, Some(value))) => format!(", and this one has {key}={value}"),
        Some((key, None)) => format!(", and this one has no label {key}"),
        None => String::new(),
    };
    format!("hosts with {selector}{has}")
}
