//! Switches the mesh to a newer format when all hosts support it.

use crate::{Ledger, documents::before_marks::mark_written_values};
use protocol_documents::{Runbook, Step, runbook::TIME_TO_RECOVER};
use protocol_records::{Record, Trigger, proposal::Proposal};
use protocol_types::{
    fault_injection::{self, InjectedBug},
    format::Format,
    outcome::Outcome,
    refusal::Refusal,
    schedule::{Schedule, older_formats},
};
use protocol_types::{
    feature::Feature,
    refusal::{Prohibition, Violation},
};
use std::time::Duration;

impl Ledger {
    /// The format that the mesh uses. It never goes back.
    pub const fn format(&self) -> Format {
        self.format
    }

    /// Whether the format of the mesh has this feature.
    pub(crate) const fn has(&self, feature: Feature) -> bool {
        self.format.has(feature)
    }

    /// Refuses what not all hosts of the mesh understand yet.
    pub(crate) fn check_feature(&self, feature: Feature) -> Result<(), Refusal> {
        let format = self.format;
        self.has(feature)
            .then_some(())
            .ok_or(Refusal::Forbidden { why: Prohibition::OldFormat { format } })
    }

    /// Refuses a schedule for which an older leader in the mesh would find no deadline.
    pub fn check_schedule(&self, schedule: &Schedule) -> Result<(), Refusal> {
        self.check_feature(Feature::MoreForms)
            .or_else(|refusal| older_formats::accept(schedule).then_some(()).ok_or(refusal))
    }

    /// Refuses a pause of a host that an older leader in the mesh would ignore.
    pub fn check_local_pause(&self) -> Result<(), Refusal> {
        self.check_feature(Feature::LocalPause)
    }

    /// Whether each witness understands a probe with a longer time limit.
    pub const fn has_far_probes(&self) -> bool {
        self.has(Feature::CertainSilence)
    }

    /// `None` if the commands of the step keep the umask of the agent, which is 077. With the default, services can read
    /// the files that a step creates.
    pub fn umask_of(&self, step: &Step) -> Option<u32> {
        self.has(Feature::StepOptions).then(|| step.umask.unwrap_or(0o022))
    }

    /// How long the trigger is checked after an attempt with this outcome, before the next step runs.
    pub fn settle_of(&self, step: &Step, outcome: Outcome) -> Duration {
        let has_default = outcome == Outcome::Succeeded
            && self.has(Feature::TimeToStart)
            && !fault_injection::is_active(InjectedBug::NoTimeToStart);
        step.settle.or(has_default.then_some(TIME_TO_RECOVER)).unwrap_or_default()
    }

    /// Whether a step is skipped after it has helped several times. By default, it runs again.
    pub const fn limits_helpful_steps(&self, plan: &Runbook) -> bool {
        plan.repeat.is_some() || !self.has(Feature::NoHiddenFailure)
    }

    /// Refuses a record whose encoding is newer than the format of the mesh.
    pub fn check_format(&self, record: &Record) -> Result<(), Refusal> {
        protocol_formats::records::check_format(record, self.format)
    }

    /// Refuses a new record that some host of the mesh could not read. That host would never get past it.
    pub fn check_writable(&self, record: &Record) -> Result<(), Refusal> {
        self.check_format(record)?;
        if let Record::Opened { trigger: Trigger::Unhandled { .. }, .. } = record {
            self.check_feature(Feature::NoHiddenFailure)
        } else if let Record::Held { refusal, .. } | Record::Skipped { refusal, .. } = record
            && matches!(
                refusal,
                Refusal::StillStarting { .. }
                    | Refusal::OneAtATime { .. }
                    | Refusal::SlowedDown { .. }
                    | Refusal::HostAnswers { .. }
                    | Refusal::Paused { .. }
                    | Refusal::AwaitingHost { .. }
            )
        {
            self.check_feature(Feature::TimeToStart)
        } else {
            self.check_readable(record)
        }
    }

    /// The part of that check which the ledger repeats when it applies a record.
    fn check_readable(&self, record: &Record) -> Result<(), Refusal> {
        let has_later_action = matches!(record, Record::Ordered { order } if order.order.action.is_later())
            || matches!(record, Record::Proposed { proposal }
                if matches!(&**proposal, Proposal::Order(order) if order.order.action.is_later()));
        if has_later_action {
            self.check_feature(Feature::FleetCommands)
        } else if let Record::HostPaused { .. } = record {
            self.check_local_pause()
        } else if let Record::ReplacementOffered { .. } | Record::PeerReplaced { .. } = record {
            self.check_feature(Feature::StepOptions)
        } else if let Record::ClockCorrected { .. } = record {
            self.check_feature(Feature::ClockCorrection)
        } else {
            Ok(())
        }
    }
}

/// Refuses a host that could not read the log.
pub(crate) fn check_format(ledger: &Ledger, record: &Record) -> Result<(), Refusal> {
    ledger.check_readable(record)?;
    if let Record::PeerJoined { peer, .. }
    | Record::PeerStarted { peer }
    | Record::PeerReplaced { peer, .. } = record
        && peer.run.format < ledger.format
    {
        let why = Violation::OldRelease {
            mesh: ledger.format,
            host: peer.name.clone(),
            own: peer.run.format,
        };
        return Err(Refusal::NotAllowed { by: peer.id, why });
    }
    Ok(())
}

/// Stopped hosts count too, because they return with the release that they have.
pub(crate) fn raise_format(ledger: &mut Ledger, record: &Record) {
    let may_change_hosts = matches!(
        record,
        Record::PeerStarted { .. } | Record::PeerLeft { .. } | Record::Ordered { .. }
    );
    let infos = || ledger.roster.members().map(|(_, member)| member.info());
    if may_change_hosts
            // Usually, the first host ends this search.
            && infos().all(|info| info.run.format > ledger.format)
            && let Some(common) = infos().map(|info| info.run.format).min()
            // Otherwise, a leader could lock all hosts out with a format that does not exist.
            && infos().all(|info| info.has_signed(info))
    {
        let had_marks = ledger.has(Feature::TimeToStart);
        let from = std::mem::replace(&mut ledger.format, common);
        // A new mesh has the oldest format until its first start, but no documents.
        if (from > Format::OLDEST || ledger.documents.revision() > 0)
            && !from.has(Feature::StableSelection)
            && common.has(Feature::StableSelection)
        {
            ledger.upgraded_from = Some(from);
            crate::name_labels::keep_selections(
                ledger,
                from,
                !matches!(record, Record::PeerStarted { .. }),
            );
            crate::package_holds::rules::review_active_holds(ledger);
        }
        if ledger.has(Feature::TimeToStart) && !had_marks {
            mark_written_values(ledger);
            ledger.format_6_index = ledger.position.index;
        }
        let is_new = from == Format::OLDEST
            && ledger.documents.revision() == 0
            && ledger.incidents.all.is_empty();
        if ledger.has(Feature::Stories) && is_new {
            ledger.format_6_index = 0;
        } else if !from.has(Feature::Stories) {
            ledger.continue_numbers_after_position();
        }
    }
    if may_change_hosts {
        crate::name_labels::update(ledger);
    }
}

/// Tells the stores which rules apply. They follow from the format and the documents, so a
/// snapshot doesn't contain them.
pub(crate) fn follow_settings(ledger: &mut Ledger) {
    ledger.documents.compares_documents = ledger.has(Feature::Specs);
    ledger.job_store.has_later_rules = ledger.has(Feature::JobRules);
    ledger.alerts.lifetime =
        ledger.has(Feature::MoreForms).then(|| ledger.documents.settings().alerts_expire_after);
}
