//! Passes each log record to its feature. The files in this folder apply those about incidents and operators.

pub(crate) mod after_attempt;
pub mod approvals;
pub mod assignments;
pub mod attempts;
pub mod chat_answers;
pub mod claims;
pub mod failed_starts;
pub(crate) mod formats;
pub(crate) mod hold_notifications;
pub mod incident_closing;
pub mod incident_lifecycle;
pub mod ladders;
mod late_undo;
pub mod notification_routing;
pub(crate) mod notifier_failures;
pub mod operator_commands;
pub mod reboots;
pub mod recovery;
pub(crate) mod reviews;
pub(crate) mod severity;
pub mod silent_peers;
pub(crate) mod trust;

use crate::{
    Ledger, Token, agentless_hosts, alert_silences, alerts, budgets, change_description,
    clock_correction, documents, history_size, jobs, local_starts,
    outcome::{Context, Effect, Outcome},
    package_holds, pauses, replacements, rollout, shared_undos, stream_offsets, voting,
};
use protocol_records::{Author, Entry, Position, Record, Trigger, token::TokenId};
use protocol_types::{
    fault_injection::{self, InjectedBug},
    id::Name,
    refusal::{Refusal, Violation},
    time::Timestamp,
};

impl Ledger {
    /// Skips a log entry without a record, such as Raft's blank entries and membership changes.
    pub fn skip(&mut self, position: Position) {
        if fault_injection::is_active(InjectedBug::BrakeForgotten)
            && position.term > self.position.term
        {
            self.brake = None;
        }
        self.position = position;
    }

    /// Applies one entry. An entry that cannot be used is refused with a reason, and changes
    /// nothing.
    pub fn apply(&mut self, position: Position, entry: &Entry) -> Outcome {
        let record = &entry.record;
        self.position = position;
        let is_outdated =
            clock_correction::rules::is_from_before_correction(self, position, entry.at);
        if is_outdated && record.author() == Author::Leader {
            let why = Violation::BeforeCorrection;
            return Err(Refusal::NotAllowed { by: entry.by, why });
        }
        // The log's time does not follow the clock of a proposer back.
        let at = if fault_injection::is_active(InjectedBug::CoolDownByWallClock) {
            entry.at
        } else if is_outdated {
            self.last_at
        } else {
            entry.at.max(self.last_at)
        };
        self.job_store.pass(self.last_at, at, position.term);
        let before = std::mem::replace(&mut self.last_at, at);
        if self.mesh.is_none() && !matches!(record, Record::Founded(_)) {
            return Err(Refusal::NotFounded);
        }
        let is_stale =
            entry.term != position.term && !fault_injection::is_active(InjectedBug::StaleTermTaken);
        if record.author() == Author::Leader && is_stale {
            return Err(Refusal::StaleTerm { decided: entry.term, appended: position.term });
        }
        self.check_format(record)?;
        formats::check_format(self, record)?;
        let context = Context { position, at, by: entry.by };
        let change = change_description::describe_change(self, &context, record);
        let votes = voting::votes_before(self, record);
        let outcome = self.apply_record(&context, record);
        if let Some(change) = change.filter(|_| outcome.is_ok()) {
            self.changes.add(position.index, change);
        }
        if outcome.is_ok() {
            formats::raise_format(self, record);
            formats::follow_settings(self);
            if let Some(before) = votes {
                voting::remember_lost_votes(self, before, at);
            }
            history_size::rules::count_history_bytes(self, entry, at);
            crate::former_members::delete_old_ones(self, before);
            if matches!(
                record,
                Record::DocumentsApplied { .. } | Record::Ordered { .. } | Record::PeerLeft { .. }
            ) {
                alert_silences::apply::end_forbidden_silences(self, at);
            }
        }
        if let Some(id) = record.incident() {
            self.incidents.index_incident(id);
        }

        outcome
    }

    fn apply_record(&mut self, context: &Context, record: &Record) -> Outcome {
        match record {
            Record::Founded(founding) => trust::bootstrap(self, context, founding),
            Record::Ordered { order } => operator_commands::order(self, context, order),
            Record::PeerJoined { token, peer, vote } => {
                trust::join(self, context, *token, peer, vote.as_deref())
            }
            Record::PeerStarted { peer } => trust::start(self, context, peer),
            Record::PeerStopped { peer } => self.roster.stop(context, *peer),
            Record::PeerLeft { peer } => self.roster.leave(context, *peer),
            Record::DocumentsApplied { bundle } => {
                documents::apply::apply_documents(self, context, bundle)
                    .inspect(|_| rollout::update_rollouts(self, context.at))
            }
            // Only a signed order proves that an operator wants this.
            Record::Opened { trigger: Trigger::Operator { .. }, .. } => {
                Err(Refusal::OrderNotSigned)
            }
            // This incident is opened by the result of a notification, and never by a record of its
            // own.
            Record::Opened { trigger: Trigger::NotifierFailed { .. }, .. } => {
                let why = Violation::NotifierIncident;
                Err(Refusal::NotAllowed { by: context.by, why })
            }
            Record::Opened { peer, trigger } => {
                incident_lifecycle::open(self, context, *peer, trigger)
            }
            Record::EvidenceTaken { incident, evidence } => {
                self.incidents.take_evidence(context, *incident, evidence)
            }
            Record::Assigned { incident, attempt, step, part, worker, start_by, until, claim } => {
                let assignment = assignments::Assignment {
                    attempt: *attempt,
                    step: *step,
                    part: *part,
                    worker: *worker,
                    start_by: *start_by,
                    until: *until,
                };
                assignments::assign(self, context, *incident, &assignment, claim.as_ref())
            }
            Record::Reported { incident, attempt, report } => self
                .incidents
                .report(context, *incident, *attempt, report)
                .inspect(|_| shared_undos::rules::stop_if_useless(self, *incident)),
            Record::Lost { incident, attempt, reason } => self
                .incidents
                .mark_lost(context, *incident, *attempt, reason)
                .inspect(|_| shared_undos::rules::stop_if_useless(self, *incident)),
            Record::Held { incident, refusal, edit } => {
                let before = self.incidents.known(*incident)?.asked;
                let effect = incident_lifecycle::hold(self, context, *incident, refusal)?;
                if self.incidents.known(*incident)?.asked != before {
                    shared_undos::rules::record_question(self, context, *incident, *edit);
                }
                Ok(effect)
            }
            Record::Called { incident, step } => {
                incident_lifecycle::call(self, context, *incident, *step)
            }
            Record::Resolved { incident, reason: trigger } => {
                incident_closing::resolve(self, context, *incident, trigger)
            }
            Record::HandedOver { incident, reason } => {
                incident_lifecycle::hand_over(self, context, *incident, reason)
            }
            Record::Notified { incident, notice, delivered, detail } => {
                notifier_failures::notified(self, context, *incident, *notice, *delivered, detail)
            }
            Record::Skipped { incident, step, refusal } => {
                incident_lifecycle::skip_step(self, context, *incident, *step, refusal)
            }
            Record::Restarted { incident, is_for_undo: true } => {
                late_undo::offer(self, context, *incident)
            }
            Record::Restarted { incident, is_for_undo: false } => {
                incident_lifecycle::restart(self, context, *incident)
            }
            Record::HostRebooted { peer, boot_id } => reboots::boot(self, context, *peer, boot_id),
            Record::NotRebooted { incident, attempt } => {
                self.incidents.not_rebooted(context, *incident, *attempt)
            }
            Record::AlertEventsReceived { words } => {
                alerts::apply::apply_alert_events(self, context, words)
            }
            Record::JobEventsReceived { words, nonce } => {
                jobs::apply::apply_job_events(self, context, words, *nonce)
            }
            Record::Missed { jobs } => self.job_store.take_misses(context, jobs),
            Record::Forgotten { jobs } => jobs::apply::apply_forgotten_jobs(self, context, jobs),
            // Only the timestamp of the entry matters, and it has been applied.
            Record::LogKeepalive => Ok(Effect::Done),
            Record::CalledAgain { incident, notifier } => {
                notification_routing::call_again(self, context, *incident, notifier)
            }
            Record::SilenceCreated { silence, replaces, client } => {
                alert_silences::apply::create_silence(
                    self,
                    context,
                    silence,
                    replaces.as_ref(),
                    client,
                )
            }
            Record::SilenceExpired { id, client } => {
                alert_silences::apply::expire_silence(self, context, id, client)
            }
            Record::Streamed { batch } => stream_offsets::apply::take_batch(self, context, batch),
            Record::Claimed { incident, attempt, operation } => {
                agentless_hosts::apply::claim(self, context, (*incident, *attempt), *operation)
            }
            Record::Operated { operation, report } => {
                agentless_hosts::apply::operated(self, context, *operation, report)
            }
            Record::Withdrawn { incident, attempt, reason } => {
                agentless_hosts::apply::withdraw(self, context, (*incident, *attempt), reason)
            }
            Record::TrustChanged { trust } => trust::change_trust(self, trust, None),
            Record::OperatorsChanged { trust, endorsed } => {
                trust::change_trust(self, trust, Some(endorsed))
            }
            Record::Proposed { proposal } => reviews::propose(self, context, proposal),
            Record::BudgetRequested { request } => {
                budgets::apply::grant_budget(self, context, request)
            }
            Record::BudgetReturned { budget, journal } => {
                budgets::apply::take_back_budget(self, context, *budget, journal.as_deref())
            }
            Record::BudgetExpired { budget } => {
                budgets::apply::expire_budget(self, context, *budget)
            }
            Record::HostPaused { peer, number, pause, left } => {
                pauses::rules::pause_host(self, context, (*peer, *number), pause, *left)
            }
            Record::ReplacementOffered { incident, attempt, token, verifying_key } => {
                replacements::rules::offer_replacement(
                    self,
                    context,
                    (*incident, *attempt),
                    (*token, *verifying_key),
                )
            }
            Record::PeerReplaced { token, peer } => {
                replacements::rules::replace_host(self, context, *token, peer)
            }
            Record::ClockCorrected { by } => {
                clock_correction::rules::correct_clock(self, context, *by)
            }
            Record::StartedLocally(start) => local_starts::log(self, context, start),
            Record::PackagesHeld(bad) => package_holds::rules::begin(self, context, bad),
            Record::UpdateProgressed(it) => {
                package_holds::rules::record_progress(self, context, it)
            }
            Record::Answered(answer) => chat_answers::answer(self, context, answer),
            Record::Narrated(story) => crate::stories::record(self, story),
            Record::Rated { incident, severity } => {
                severity::rate(self, context, *incident, *severity)
            }
            Record::Announced(it) => crate::announcements::record(self, context, it),
        }
    }

    /// Checks whether a peer may join with this token now, and returns the token. The leader checks
    /// it first, and it is checked again when the join is committed.
    pub fn admissible(
        &self,
        token: TokenId,
        name: &Name,
        at: Timestamp,
    ) -> Result<&Token, Refusal> {
        let token = self.tokens.get(&token).ok_or(Refusal::TokenUnknown)?;
        if token.used >= token.grant.uses {
            return Err(Refusal::TokenUsed);
        }
        if at > token.grant.expires {
            return Err(Refusal::TokenExpired { expired: token.grant.expires });
        }
        if let Some(bound_to) = token.grant.name.as_ref().filter(|bound_to| *bound_to != name) {
            return Err(Refusal::TokenBound { bound_to: bound_to.clone() });
        }
        if crate::renames::is_reserved(self, name, None) {
            return Err(Refusal::NameTaken { name: name.clone() });
        }
        if token.grant.name.is_none() && self.documents.host(name).is_some() {
            // Neighbors would act on the host that the document describes.
            return Err(Refusal::NameDescribed { name: name.clone() });
        }
        Ok(token)
    }
}
