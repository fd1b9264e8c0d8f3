//! Further variants for a released enum, which can't get any itself.
//!
//! A released value keeps its bytes. A new one is encoded like a variant whose number no released
//! enum has, so an older release takes it for an error and never for something else.

use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{
        DeserializeSeed, EnumAccess, VariantAccess, Visitor,
        value::{EnumAccessDeserializer, U32Deserializer},
    },
};
use std::{fmt, marker::PhantomData};

/// The highest number that bincode writes as one byte.
const NEW: u32 = 250;

/// `R` must be an enum. Only [`crate::codec`] can decode an envelope.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Envelope<R, N> {
    Released(R),
    New(N),
}

impl<R, N> From<R> for Envelope<R, N> {
    fn from(released: R) -> Self {
        Self::Released(released)
    }
}

impl<R: fmt::Debug, N: fmt::Debug> fmt::Debug for Envelope<R, N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Released(value) => value.fmt(f),
            Self::New(value) => value.fmt(f),
        }
    }
}

impl<R: Serialize, N: Serialize> Serialize for Envelope<R, N> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Released(value) => value.serialize(to),
            Self::New(value) => to.serialize_newtype_variant("Envelope", NEW, "New", value),
        }
    }
}

impl<'de, R: Deserialize<'de>, N: Deserialize<'de>> Deserialize<'de> for Envelope<R, N> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_enum("Envelope", &[], EnvelopeVisitor(PhantomData))
    }
}

struct EnvelopeVisitor<R, N>(PhantomData<(R, N)>);

impl<'de, R: Deserialize<'de>, N: Deserialize<'de>> Visitor<'de> for EnvelopeVisitor<R, N> {
    type Value = Envelope<R, N>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a released or a new variant")
    }

    fn visit_enum<A: EnumAccess<'de>>(self, data: A) -> Result<Self::Value, A::Error> {
        let (number, content) = data.variant()?;
        if number == NEW {
            return content.newtype_variant().map(Envelope::New);
        }
        R::deserialize(EnumAccessDeserializer::new(PeekedVariant { number, content }))
            .map(Envelope::Released)
    }
}

/// A variant whose number was already read.
struct PeekedVariant<V> {
    number: u32,
    content: V,
}

impl<'de, V: VariantAccess<'de>> EnumAccess<'de> for PeekedVariant<V> {
    type Error = V::Error;
    type Variant = V;

    fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, V), V::Error> {
        Ok((seed.deserialize(U32Deserializer::<V::Error>::new(self.number))?, self.content))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec::{decode, encode};

    #[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
    enum Old {
        Unit,
        One(u8),
        Two(u8, u8),
        Named { value: u8 },
    }

    type Both = Envelope<Old, bool>;

    #[test]
    fn released_value_keeps_its_bytes() {
        for old in [Old::Unit, Old::One(250), Old::Two(1, 2), Old::Named { value: 3 }] {
            let (bytes, both) = (encode(&old), Both::from(old));
            assert_eq!(encode(&both), bytes);
            assert_eq!(decode(&bytes), Ok(both));
        }
    }

    #[test]
    fn new_value_round_trips_and_is_an_error_for_an_older_release() {
        let bytes = encode(&Both::New(true));
        assert_eq!(bytes, [1, 250, 1]);
        assert_eq!(decode(&bytes), Ok(Both::New(true)));
        assert!(decode::<Old>(&bytes).is_err());
        for bad in [&[1, 4][..], &[1, 250], &[1, 250, 2], &[1, 250, 1, 0]] {
            assert!(decode::<Both>(bad).is_err(), "{bad:?}");
        }
    }
}
