//! Structs that can get further fields, although they are stored, sent or signed.
//!
//! Such a struct is encoded as a map from the numbers of its fields to their values. A field with
//! its default value is left out, so a further field changes no old byte and no signature. An
//! unknown number is an error, because a host that skipped a field
//! would get another ledger.
//!
//! Protobuf and CBOR libraries number their fields too, but need their own traits on each type in a
//! field. Here, a field can have any type that serde knows.

use crate::format::Format;
pub use serde;

/// A struct from [`numbered!`](crate::numbered!).
pub trait Numbered {
    /// Resets the fields that this format lacks. It does not look into the other fields.
    #[must_use]
    fn limited_to(self, format: Format) -> Self;

    /// The first format that has all fields that are set.
    fn since(&self) -> Format;
}

pub fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

pub const fn rises(numbers: &[u32]) -> bool {
    match numbers.split_first() {
        Some((first, rest @ [second, ..])) => *first < *second && rises(rest),
        _ => true,
    }
}

/// Declares a struct with numbered fields. A row is `1 => name: Type, since FEATURE;`, with a [`Feature`](crate::feature::Feature).
///
/// Never use a number again, and never change the type or the default of a released row.
#[macro_export]
macro_rules! numbered {
    ($(#[$meta:meta])* $vis:vis struct $name:ident {
        $($(#[$doc:meta])* $number:literal => $field:ident: $type:ty, since $since:ident;)*
    }) => {
        $(#[$meta])*
        #[derive(Debug, Clone, Default, PartialEq, Eq)]
        $vis struct $name {
            $($(#[$doc])* $vis $field: $type,)*
        }

        #[allow(unused, reason = "a struct may have no rows")]
        const _: () = {
            use $crate::numbered::{
                Numbered, is_default, rises,
                serde::{de, ser::{self, SerializeMap}},
            };
            use $crate::{feature::Feature, format::Format};
            use std::fmt;

            assert!(rises(&[$($number),*]), "the numbers of the fields must rise");

            impl Numbered for $name {
                fn limited_to(self, format: Format) -> Self {
                    Self { $($field: if format.has(Feature::$since) { self.$field } else { Default::default() },)* }
                }

                fn since(&self) -> Format {
                    Format::OLDEST$(.max(if is_default(&self.$field) { Format::OLDEST } else { Feature::$since.since() }))*
                }
            }

            impl ser::Serialize for $name {
                fn serialize<S: ser::Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
                    let count = 0 $(+ usize::from(!is_default(&self.$field)))*;
                    let mut map = to.serialize_map(Some(count))?;
                    $(if !is_default(&self.$field) {
                        map.serialize_entry::<u32, _>(&$number, &self.$field)?;
                    })*
                    map.end()
                }
            }

            struct FieldVisitor;

            impl<'de> de::Visitor<'de> for FieldVisitor {
                type Value = $name;

                fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                    f.write_str("numbered fields")
                }

                fn visit_map<A: de::MapAccess<'de>>(self, mut map: A) -> Result<$name, A::Error> {
                    let wrong = |number: u32, what: &str| -> A::Error {
                        de::Error::custom(format!("field {number} of {} {what}", stringify!($name)))
                    };
                    let mut next = map.next_key::<u32>()?;
                    let value = $name {
                        $($field: if next == Some($number) {
                            let field: $type = map.next_value()?;
                            if is_default(&field) {
                                return Err(wrong($number, "has its default value"));
                            }
                            next = map.next_key()?;
                            field
                        } else {
                            Default::default()
                        },)*
                    };
                    next.map_or(Ok(value), |number| Err(wrong(number, "is unknown or out of order")))
                }
            }

            impl<'de> de::Deserialize<'de> for $name {
                fn deserialize<D: de::Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
                    from.deserialize_map(FieldVisitor)
                }
            }
        };
    };
}

#[cfg(test)]
mod tests {
    use super::{Format, Numbered};
    use crate::codec::{decode, encode};
    use proptest::prelude::*;

    numbered! {
        struct Before {
            1 => count: u64, since Escapes;
            3 => text: String, since Escapes;
        }
    }

    numbered! {
        struct After {
            1 => count: u64, since Escapes;
            3 => text: String, since Escapes;
            4 => flag: Option<bool>, since Work;
        }
    }

    #[test]
    fn fields_have_numbers_and_defaults_are_left_out() {
        assert_eq!(encode(&After::default()), [1, 0]);
        let value = After { count: 0, text: "a".to_owned(), flag: Some(false) };
        assert_eq!(encode(&value), [1, 2, 3, 1, b'a', 4, 1, 0]);
        assert_eq!(value.since(), Format(8));
    }

    #[test]
    fn bad_bytes_are_errors() {
        let cases: [(&str, &[u8]); 6] = [
            ("unknown", &[1, 1, 4, 1, 0]),
            ("twice", &[1, 2, 1, 5, 1, 5]),
            ("out of order", &[1, 2, 3, 1, b'a', 1, 5]),
            ("default", &[1, 1, 1, 0]),
            ("cut off", &[1, 2, 1, 5]),
            ("endless", &[1, 253, 255, 255, 255, 255, 255, 255, 255, 255]),
        ];
        for (what, bytes) in cases {
            assert!(decode::<Before>(bytes).is_err(), "{what}");
        }
    }

    proptest! {
        #[test]
        fn further_field_round_trips_and_changes_no_old_byte(
            count in 0..3_u64, text in ".{0,2}", flag in any::<Option<bool>>(),
        ) {
            let old = encode(&Before { count, text: text.clone() });
            let value = After { count, text, flag };
            prop_assert_eq!(decode(&encode(&value)), Ok(value.clone()));
            let limited = value.limited_to(Format(7));
            prop_assert_eq!(&encode(&limited), &old);
            prop_assert_eq!(decode(&old), Ok(limited));
        }
    }
}
