//! The stored form of the ledger.
//!
//! A snapshot begins with its format, and has no field names. The fields of formats 4 and 5 come first. Those of format 6
//! and the numbered ones follow only if the format has them. So the previous release can read our snapshots until the
//! whole mesh is upgraded.

use crate::{Ledger, apply::formats, canary, package_holds::HoldStore};
use protocol_formats::cover::{is_cover, uncover};
use protocol_records::updates::Trials;
use protocol_story::Story;
use protocol_types::feature::Feature;
use protocol_types::{
    format::Format,
    id::{IncidentId, Name, PeerId},
    numbered,
    recurrence::Recurrence,
    risk::RiskId,
    time::Timestamp,
};
use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{Error, SeqAccess, Visitor},
    ser::SerializeTuple,
};
use std::{collections::BTreeMap, fmt};

/// Implements both directions from one list of fields, in their stored order.
macro_rules! stored {
    (
        always { $($field:ident)+ }
        since_format_6 { $($sixth:ident)+ }
        numbered { $($number:literal => $name:ident: $type:ty, since $since:ident;)+ }
    ) => {
        numbered! {
            struct NumberedFields { $($number => $name: $type, since $since;)+ }
        }

        const ALWAYS: usize = ["format", $(stringify!($field),)+].len();
        const FIELDS_MAX: usize = ALWAYS + 2;

        impl Serialize for Ledger {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                let (has_sixth, has_numbered) = parts_of(self.format);
                let count = ALWAYS + usize::from(has_sixth) + usize::from(has_numbered);
                let mut fields = serializer.serialize_tuple(count)?;
                fields.serialize_element(&self.format)?;
                $(fields.serialize_element(&self.$field)?;)+
                if has_sixth {
                    fields.serialize_element(&($(&self.$sixth,)+))?;
                }
                if has_numbered {
                    fields.serialize_element(&NumberedFields { $($name: self.$name.clone(),)+ })?;
                }
                fields.end()
            }
        }

        fn read<'de, A: SeqAccess<'de>>(fields: &mut A) -> Result<Ledger, A::Error> {
            let format = next(fields)?;
            let (has_sixth, has_numbered) = parts_of(format);
            $(let $field = next(fields)?;)+
            let ($($sixth,)+) = if has_sixth { next(fields)? } else { Default::default() };
            let NumberedFields { $($name,)+ } = if has_numbered { next(fields)? } else { NumberedFields::default() };
            Ok(Ledger { format, outline: None, $($field,)+ $($sixth,)+ $($name,)+ })
        }
    };
}

// A field must keep its default until the mesh has its format.
stored! {
    always {
        position last_at mesh roster tokens documents stable incidents frozen approved_upgrade proposals
        spent_orders windows silences brake storm_reset_at alerts job_store streams agentless_hosts
        changes budgets
    }
    since_format_6 {
        repair_results pauses replacements correction format_6_index history_growth remote_operators renames
    }
    numbered {
        1 => hold_store: HoldStore, since Escapes;
        2 => local_starts: BTreeMap<PeerId, (u64, u64)>, since LocalStarts;
        3 => lost_votes: Option<(u32, Timestamp)>, since Protection;
        4 => cut_off: Option<crate::storm_brake::CutOff>, since Protection;
        5 => undo_questions: crate::shared_undos::Questions, since SharedChanges;
        6 => trials: Trials, since LastingGuards;
        7 => upgraded_from: Option<Format>, since StableSelection;
        8 => hidden_names: crate::name_labels::HiddenNames, since StableSelection;
        9 => paused_at: BTreeMap<PeerId, Timestamp>, since TrueMessages;
        10 => approval_uses: BTreeMap<PeerId, Vec<crate::standing_approvals::Use>>, since Healing;
        11 => recurrences: BTreeMap<(Name, PeerId), Recurrence>, since Healing;
        12 => said_risks: BTreeMap<(PeerId, RiskId), bool>, since Risks;
        13 => week_began_at: Option<Timestamp>, since Risks;
        14 => stories: BTreeMap<IncidentId, Story>, since Stories;
        15 => last_incident: IncidentId, since Stories;
    }
}

/// Whether a snapshot has the fields of format 6, and the numbered ones.
fn parts_of(format: Format) -> (bool, bool) {
    (format.has(Feature::SnapshotOfFormat6), format.has(Feature::Escapes))
}

fn next<'de, A: SeqAccess<'de>, T: Deserialize<'de>>(fields: &mut A) -> Result<T, A::Error> {
    fields.next_element()?.ok_or_else(|| Error::custom("the ledger ends too early"))
}

struct LedgerVisitor;

impl<'de> Visitor<'de> for LedgerVisitor {
    type Value = Ledger;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a ledger")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut fields: A) -> Result<Ledger, A::Error> {
        let mut ledger = read(&mut fields)?;
        if let Some(cover) = ledger.frozen.as_ref().filter(|_| is_cover(ledger.format)) {
            return uncover(&cover.reason).map_err(Error::custom);
        }
        canary::read_stable_texts(&mut ledger);
        formats::follow_settings(&mut ledger);
        Ok(ledger)
    }
}

impl<'de> Deserialize<'de> for Ledger {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_tuple(FIELDS_MAX, LedgerVisitor)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Freeze;
    use data_encoding::BASE64_NOPAD;
    use protocol_formats::cover::FORMAT_OF_COVER;
    use protocol_types::codec;

    fn covered(bytes: &[u8]) -> Vec<u8> {
        let freeze = Freeze { since: Timestamp::default(), reason: BASE64_NOPAD.encode(bytes) };
        codec::encode(&Ledger {
            format: FORMAT_OF_COVER,
            frozen: Some(freeze),
            ..Ledger::default()
        })
    }

    #[test]
    fn cover_opens_as_the_ledger_in_it() {
        let week_began_at = Some(Timestamp::from_millis(7));
        let real = codec::encode(&Ledger { format: Format(9), week_began_at, ..Ledger::default() });
        assert_eq!(codec::encode(&codec::decode::<Ledger>(&covered(&real)).unwrap()), real);
        assert!(codec::decode::<Ledger>(&covered(&covered(&real))).is_err());
    }
}
