//! The bytes of a [`Record`].
//!
//! The records and fields of format 7 and later are [escaped](protocol_types::escaped).

use crate::Record;
use protocol_types::{
    escaped::{self, Escaped},
    healing::RepairClaim,
    numbered,
    numbered::is_default,
    shared_change::EditId,
};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::VariantAccess};

numbered! {
    /// The fields that follow the other bytes of their record.
    pub struct Extension {
        1 => is_for_undo: bool, since Releases;
        2 => edit: Option<EditId>, since SharedChanges;
        3 => claim: Option<RepairClaim>, since Healing;
    }
}

/// A record without its extension.
#[derive(Serialize, Deserialize)]
struct Plain(#[serde(with = "Record")] Record);

impl Record {
    pub fn extension(&self) -> Extension {
        let mut extension = Extension::default();
        if let Self::Restarted { is_for_undo, .. } = self {
            extension.is_for_undo = *is_for_undo;
        } else if let Self::Held { edit, .. } = self {
            extension.edit = *edit;
        } else if let Self::Assigned { claim, .. } = self {
            extension.claim.clone_from(claim);
        }
        extension
    }

    /// A field has no meaning for another record than its own.
    #[must_use]
    pub fn extended(mut self, extension: Extension) -> Self {
        if let Self::Restarted { is_for_undo, .. } = &mut self {
            *is_for_undo = extension.is_for_undo;
        } else if let Self::Held { edit, .. } = &mut self {
            *edit = extension.edit;
        } else if let Self::Assigned { claim, .. } = &mut self {
            *claim = extension.claim;
        }
        self
    }

    pub fn is_escaped(&self) -> bool {
        matches!(
            self,
            Self::StartedLocally(_)
                | Self::PackagesHeld(_)
                | Self::UpdateProgressed(_)
                | Self::Announced(_)
                | Self::Narrated(_)
                | Self::Answered(_)
                | Self::Rated { .. }
        ) || !is_default(&self.extension())
    }
}

impl Serialize for Record {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        if let Self::StartedLocally(start) = self {
            escaped::write(1, start, to)
        } else if let Self::PackagesHeld(bad) = self {
            escaped::write(2, bad, to)
        } else if let Self::UpdateProgressed(progress) = self {
            escaped::write(3, progress, to)
        } else if let Self::Announced(announcement) = self {
            escaped::write(4, announcement, to)
        } else if let Self::Narrated(story) = self {
            escaped::write(5, story, to)
        } else if let Self::Rated { incident, severity } = self {
            escaped::write(6, &(incident, severity), to)
        } else if let Self::Answered(answer) = self {
            escaped::write(7, answer, to)
        } else if self.is_escaped() {
            escaped::write(0, &(Plain(self.clone()), self.extension()), to)
        } else {
            Self::serialize(self, to)
        }
    }
}

impl<'de> Deserialize<'de> for Record {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        escaped::read(from)
    }
}

impl Escaped for Record {
    fn read_plain<'de, D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        Self::deserialize(from)
    }

    fn read_escaped<'de, V: VariantAccess<'de>>(number: u32, content: V) -> Result<Self, V::Error> {
        match number {
            0 => content
                .newtype_variant()
                .map(|(Plain(record), extension)| record.extended(extension)),
            1 => content.newtype_variant().map(Self::StartedLocally),
            2 => content.newtype_variant().map(Self::PackagesHeld),
            3 => content.newtype_variant().map(Self::UpdateProgressed),
            4 => content.newtype_variant().map(Self::Announced),
            5 => content.newtype_variant().map(Self::Narrated),
            6 => content
                .newtype_variant()
                .map(|(incident, severity)| Self::Rated { incident, severity }),
            7 => content.newtype_variant().map(Self::Answered),
            _ => Err(escaped::unknown(number)),
        }
    }
}
