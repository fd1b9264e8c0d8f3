//! The stored form of the ledger.
//!
//! A snapshot begins with its format, and has no field names. The fields of formats 4 and 5 come
//! first, unchanged. `LaterState` and `NewState` follow only if the format has them. So an older
//! release can read our snapshots until the whole mesh is upgraded.

use crate::{Ledger, apply::formats, canary, later_state::LaterState, new_state::NewState};
use protocol_types::{
    format::{Feature, Format},
    internal::since,
};
use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{Error, SeqAccess, Visitor},
    ser::SerializeTuple,
};
use std::fmt;

/// Implements both directions from one list of fields, in their stored order.
macro_rules! stored {
    ($($field:ident)+) => {
        const FIELDS_MAX: usize = ["format", $(stringify!($field),)+ "later", "new"].len();

        impl Serialize for Ledger {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                let has_later = self.format.has(Feature::LaterState);
                let has_new = self.format >= since::ENVELOPES;
                let missing = usize::from(!has_later) + usize::from(!has_new);
                let mut fields = serializer.serialize_tuple(FIELDS_MAX - missing)?;
                fields.serialize_element(&self.format)?;
                $(fields.serialize_element(&self.$field)?;)+
                if has_later {
                    fields.serialize_element(&self.later)?;
                }
                if has_new {
                    fields.serialize_element(&self.new)?;
                }
                fields.end()
            }
        }

        fn read<'de, A: SeqAccess<'de>>(fields: &mut A) -> Result<Ledger, A::Error> {
            let format: Format = next(fields)?;
            let has_later = format.has(Feature::LaterState);
            Ok(Ledger {
                format,
                outline: None,
                $($field: next(fields)?,)+
                later: if has_later { next(fields)? } else { LaterState::default() },
                new: if format >= since::ENVELOPES { next(fields)? } else { NewState::default() },
            })
        }
    };
}

stored! {
    position last_at mesh roster tokens documents stable incidents frozen approved_upgrade proposals
    spent_orders windows silences brake storm_reset_at alerts job_store streams agentless_hosts
    changes budgets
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
        let mut ledger = read(&mut fields)?.uncovered().map_err(Error::custom)?;
        canary::read_stable_specs(&mut ledger);
        formats::follow_settings(&mut ledger);
        Ok(ledger)
    }
}

impl<'de> Deserialize<'de> for Ledger {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_tuple(FIELDS_MAX, LedgerVisitor)
    }
}
