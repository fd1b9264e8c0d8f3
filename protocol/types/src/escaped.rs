//! Variants that are encoded behind an escape byte, with numbers of their own.
//!
//! The log and the messages between hosts write their variants of format 7 and later like this. Such an enum derives its
//! other variants with `#[serde(remote = "Self")]`, and skips these. Only [`crate::codec`] can decode it.

use serde::{
    Deserializer, Serialize, Serializer,
    de::{
        DeserializeSeed, EnumAccess, Error, VariantAccess, Visitor,
        value::{EnumAccessDeserializer, U32Deserializer},
    },
};
use std::{fmt, marker::PhantomData};

pub use serde;

/// The highest number that bincode writes as one byte.
const ESCAPE: u32 = 250;

pub trait Escaped: Sized {
    /// Calls the derived code.
    fn read_plain<'de, D: Deserializer<'de>>(from: D) -> Result<Self, D::Error>;

    fn read_escaped<'de, V: VariantAccess<'de>>(number: u32, content: V) -> Result<Self, V::Error>;
}

pub fn write<S: Serializer>(
    number: u32,
    content: &impl Serialize,
    to: S,
) -> Result<S::Ok, S::Error> {
    (ESCAPE, number, content).serialize(to)
}

pub fn read<'de, T: Escaped, D: Deserializer<'de>>(from: D) -> Result<T, D::Error> {
    Reader { is_escaped: false, result: PhantomData }.deserialize(from)
}

pub fn unknown<E: Error>(number: u32) -> E {
    E::custom(format!("the escaped variant {number} is unknown"))
}

/// Implements the traits of serde. A row is `NUMBER => (BINDINGS) [VARIANT]`, and may end in `if CONDITION`.
/// A value that fails the condition is written by the derived code.
#[macro_export]
macro_rules! escaped {
    ($name:ident { $($number:literal => ($($field:ident),+) [$($variant:tt)+] $(if $condition:expr)?,)+ }) => {
        const _: () = {
            use $crate::escaped::{Escaped, read, serde::{de, ser}, unknown, write};

            impl ser::Serialize for $name {
                fn serialize<S: ser::Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
                    $(if let $($variant)+ = self $(&& $condition)? {
                        return write($number, &($($field,)+), to);
                    })+
                    Self::serialize(self, to)
                }
            }

            impl<'de> de::Deserialize<'de> for $name {
                fn deserialize<D: de::Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
                    read(from)
                }
            }

            impl Escaped for $name {
                fn read_plain<'de, D: de::Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
                    Self::deserialize(from)
                }

                fn read_escaped<'de, V: de::VariantAccess<'de>>(number: u32, content: V) -> Result<Self, V::Error> {
                    match number {
                        $($number => content.newtype_variant().map(|($($field,)+)| $($variant)+),)+
                        _ => Err(unknown(number)),
                    }
                }
            }
        };
    };
}

struct Reader<T> {
    /// Whether the escape byte was already read.
    is_escaped: bool,
    result: PhantomData<T>,
}

impl<'de, T: Escaped> DeserializeSeed<'de> for Reader<T> {
    type Value = T;

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<T, D::Error> {
        from.deserialize_enum("Escaped", &[], self)
    }
}

impl<'de, T: Escaped> Visitor<'de> for Reader<T> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the number of a variant")
    }

    fn visit_enum<A: EnumAccess<'de>>(self, data: A) -> Result<T, A::Error> {
        let (number, content) = data.variant()?;
        if self.is_escaped {
            T::read_escaped(number, content)
        } else if number == ESCAPE {
            content.newtype_variant_seed(Self { is_escaped: true, ..self })
        } else {
            T::read_plain(EnumAccessDeserializer::new(PeekedVariant { number, content }))
        }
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
    use crate::codec::{decode, encode};
    use serde::{Deserialize, Serialize};

    #[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
    #[serde(remote = "Self")]
    enum Message {
        Unit,
        Two(u8, u8),
        #[serde(skip)]
        Flag(bool),
    }

    escaped!(Message {
        0 => (flag) [Self::Flag(flag)],
        1 => (first, second) [Self::Two(first, second)] if *first > 100,
    });

    #[test]
    fn each_variant_has_its_bytes() {
        for (message, bytes) in [
            (Message::Unit, &[1, 0][..]),
            (Message::Two(1, 250), &[1, 1, 1, 250]),
            (Message::Two(101, 2), &[1, 250, 1, 101, 2]),
            (Message::Flag(true), &[1, 250, 0, 1]),
        ] {
            assert_eq!(encode(&message), bytes);
            assert_eq!(decode(bytes), Ok(message));
        }
    }

    #[test]
    fn other_bytes_are_an_error() {
        for bad in
            [&[1, 2, 1][..], &[1, 250], &[1, 250, 2, 1], &[1, 250, 250, 0, 1], &[1, 250, 0, 1, 0]]
        {
            assert!(decode::<Message>(bad).is_err(), "{bad:?}");
        }
    }
}
