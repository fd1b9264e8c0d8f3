//! The entries of the log in all formats. Only Hearten's own crates use this module.

pub use crate::{
    declined::{AT_FAILURE, Declined},
    log_request::{LogRequest, SignedLogRequest},
    updates::{HoldReview, HoldStage, TRIALS_MAX, Trial, Trials, Unloaded, UpdateProgress},
};

use crate::{Author, Entry, Record, local_start::LocalStart};
use protocol_types::{
    format::Format,
    id::{IncidentId, PeerId},
    internal::healing::RepairClaim,
    internal::{
        envelope::Envelope,
        numbered::{Numbered, is_default},
        risk::RiskId,
        shared_change::{EditId, Packages},
        since,
    },
    numbered,
    refusal::Refusal,
    time::Timestamp,
};
use serde::{Deserialize, Serialize};

numbered! {
    /// Further fields of released records. The comment of a row names its records.
    pub struct RecordFields {
        /// `Restarted`: it goes back to the undo that was skipped, and not to the first step.
        1 => is_for_undo: bool, since since::RELEASES;
        /// `Held`: the change that the question is about.
        2 => edit: Option<EditId>, since since::SHARED_CHANGES;
        /// `Assigned`: a standing approval for this takes the place of a person's.
        3 => claim: Option<RepairClaim>, since since::HEALING;
    }
}

numbered! {
    /// These versions have caused an incident, so similar hosts leave them out.
    pub struct BadPackages {
        1 => incident: u64, since since::SHARED_CHANGES;
        /// Empty if they have cut off the whole host.
        2 => service: String, since since::SHARED_CHANGES;
        3 => packages: Packages, since since::SHARED_CHANGES;
    }
}

numbered! {
    /// Messages without an incident. The next leader must not repeat them.
    pub struct Announcement {
        /// Each with whether it was near.
        1 => said: Vec<(PeerId, RiskId, bool)>, since since::RISKS;
        /// If one of these returns, it is announced again.
        2 => gone: Vec<(PeerId, RiskId)>, since since::RISKS;
        /// The week of the next letter begins now.
        3 => begins_week: bool, since since::RISKS;
    }
}

impl RecordFields {
    /// Adds the fields that this format has. Without any, the record keeps its released bytes.
    pub fn add_to(self, record: Record, format: Format) -> AnyRecord {
        let fields = self.limited_to(format);
        if is_default(&fields) {
            return record.into();
        }
        Envelope::New(NewRecord::Extended(Box::new(record), fields))
    }
}

/// Stored and sent: add variants only at the end, each with one [`numbered!`] struct.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum NewRecord {
    Extended(Box<Record>, RecordFields),
    /// It is about the host that writes it.
    StartedLocally(Box<LocalStart>),
    PackagesHeld(Box<BadPackages>),
    UpdateProgressed(Box<UpdateProgress>),
    Announced(Box<Announcement>),
}

pub type AnyRecord = Envelope<Record, NewRecord>;

/// Like [`Entry`], and with the same bytes if its record is a released one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AnyEntry {
    pub at: Timestamp,
    pub by: PeerId,
    pub term: u64,
    pub record: AnyRecord,
}

impl From<Entry> for AnyEntry {
    fn from(Entry { at, by, term, record }: Entry) -> Self {
        Self { at, by, term, record: record.into() }
    }
}

impl AnyEntry {
    /// Gives the entry its released type if that loses nothing.
    pub fn narrow(self) -> Envelope<Entry, Self> {
        let Self { at, by, term, .. } = self;
        match self.record {
            Envelope::Released(record) => Entry { at, by, term, record }.into(),
            Envelope::New(_) => Envelope::New(self),
        }
    }

    /// The released record in this entry, without its further fields.
    pub fn released_record(&self) -> Option<&Record> {
        match &self.record {
            Envelope::Released(record) => Some(record),
            Envelope::New(NewRecord::Extended(record, _)) => Some(record),
            Envelope::New(
                NewRecord::StartedLocally(_)
                | NewRecord::PackagesHeld(_)
                | NewRecord::UpdateProgressed(_)
                | NewRecord::Announced(_),
            ) => None,
        }
    }

    /// For observers that know only released records. A ledger must never apply it.
    pub fn released_part(&self) -> Option<Entry> {
        let record = self.released_record()?.clone();
        Some(Entry { at: self.at, by: self.by, term: self.term, record })
    }

    pub fn author(&self) -> Author {
        match &self.record {
            Envelope::Released(record) => record.author(),
            Envelope::New(NewRecord::Extended(record, _)) => record.author(),
            Envelope::New(NewRecord::StartedLocally(_)) => Author::Peer(self.by),
            Envelope::New(
                NewRecord::PackagesHeld(_)
                | NewRecord::UpdateProgressed(_)
                | NewRecord::Announced(_),
            ) => Author::Leader,
        }
    }

    pub fn incident(&self) -> Option<IncidentId> {
        self.released_record()?.incident()
    }

    /// Refuses a new record that some host of a mesh with this format could not read.
    pub fn check_format(&self, format: Format) -> Result<(), Refusal> {
        let first = match &self.record {
            Envelope::Released(_) => return Ok(()),
            Envelope::New(NewRecord::Extended(_, fields)) => fields.since(),
            Envelope::New(NewRecord::StartedLocally(start)) => start.since(),
            Envelope::New(NewRecord::PackagesHeld(_)) => since::SHARED_CHANGES,
            Envelope::New(NewRecord::UpdateProgressed(_)) => since::LASTING_GUARDS,
            Envelope::New(NewRecord::Announced(_)) => since::RISKS,
        };
        if format < first.max(since::ENVELOPES) {
            let why = format!("the mesh still uses format {format}: upgrade all hosts first");
            return Err(Refusal::Forbidden { why });
        }
        Ok(())
    }
}
