//! Creates an example of any type that can be deserialized. So tests can send every variant of a
//! request, including future ones.

use serde::{
    Deserializer,
    de::{
        DeserializeOwned, DeserializeSeed, EnumAccess, IntoDeserializer, VariantAccess, Visitor,
        value::{Error, MapDeserializer, SeqDeserializer},
    },
    forward_to_deserialize_any,
};
use std::iter;

/// A value in which numbers are 1, texts are `a`, lists are empty and enums have their first variant.
pub fn sample<T: DeserializeOwned>() -> Result<T, Error> {
    T::deserialize(Sample(None))
}

/// Like [`sample`], for one variant of an enum.
pub fn variant<T: DeserializeOwned>(name: &'static str) -> Result<T, Error> {
    T::deserialize(Sample(Some(name)))
}

/// Like [`variant`], for an enum with escaped variants. It can't create those.
pub fn plain_variant<T: protocol::types::escaped::Escaped>(name: &'static str) -> Result<T, Error> {
    T::read_plain(Sample(Some(name)))
}

#[derive(Clone, Copy)]
struct Sample(Option<&'static str>);

impl IntoDeserializer<'_> for Sample {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

macro_rules! examples {
    ($visitor:ident; $($method:ident($($name:tt: $type:ty),*) => $example:expr,)+) => {
        $(fn $method<V: Visitor<'de>>(self, $($name: $type,)* $visitor: V) -> Result<V::Value, Error> {
            $example
        })+
    };
}

fn list(length: usize) -> SeqDeserializer<iter::RepeatN<Sample>, Error> {
    SeqDeserializer::new(iter::repeat_n(Sample(None), length))
}

impl<'de> Deserializer<'de> for Sample {
    type Error = Error;

    examples! {
        visitor;
        deserialize_any() => visitor.visit_u8(1),
        deserialize_bool() => visitor.visit_bool(false),
        deserialize_str() => visitor.visit_str("a"),
        deserialize_string() => visitor.visit_str("a"),
        deserialize_byte_buf() => visitor.visit_byte_buf(Vec::new()),
        deserialize_unit() => visitor.visit_unit(),
        deserialize_option() => visitor.visit_none(),
        deserialize_seq() => visitor.visit_seq(list(0)),
        deserialize_map() => visitor.visit_map(MapDeserializer::new(iter::empty::<(Self, Self)>())),
        deserialize_tuple(length: usize) => visitor.visit_seq(list(length)),
        deserialize_tuple_struct(_: &str, length: usize) => visitor.visit_seq(list(length)),
        deserialize_struct(_: &str, fields: &[&str]) => visitor.visit_seq(list(fields.len())),
        deserialize_newtype_struct(_: &str) => visitor.visit_newtype_struct(Self(None)),
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        let is_wanted = |name: &&str| {
            self.0.is_none_or(|wanted| name.replace('_', "").eq_ignore_ascii_case(wanted))
        };
        let name = variants.iter().copied().find(is_wanted).or(self.0);
        visitor.visit_enum(Self(name))
    }

    fn is_human_readable(&self) -> bool {
        false
    }

    forward_to_deserialize_any! {
        i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char bytes unit_struct identifier ignored_any
    }
}

impl<'de> EnumAccess<'de> for Sample {
    type Error = Error;
    type Variant = Self;

    fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, Self), Error> {
        // An enum with escaped variants lists no names, and takes a number.
        let variant = match self.0 {
            Some(name) => seed.deserialize(name.into_deserializer()),
            None => seed.deserialize(0_u32.into_deserializer()),
        };
        variant.map(|variant| (variant, Self(None)))
    }
}

impl<'de> VariantAccess<'de> for Sample {
    type Error = Error;

    fn unit_variant(self) -> Result<(), Error> {
        Ok(())
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value, Error> {
        seed.deserialize(self)
    }

    examples! {
        visitor;
        tuple_variant(length: usize) => visitor.visit_seq(list(length)),
        struct_variant(fields: &[&str]) => visitor.visit_seq(list(fields.len())),
    }
}
