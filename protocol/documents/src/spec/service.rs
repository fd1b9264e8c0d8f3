//! `service`: the unit or container that a check is about.

use crate::{
    parse::{
        forms::{is_container, is_unit, no_reason},
        reader::Reader,
    },
    schema::{Form, Value},
    spec::field::Field,
};

const CONTAINER: &str = "container:";

pub(crate) const SERVICE: Value = Value::Either(
    &Value::Text(&Form::new("a unit, or \"container:NAME\"", |text| {
        no_reason(text.strip_prefix(CONTAINER).map_or_else(|| is_unit(text), is_container))
    })),
    &Value::True,
);

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ServiceSpec {
    /// The one that the check or its item names.
    Own,
    Named(ServiceName),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ServiceName {
    /// With its type.
    Unit(String),
    Container(String),
}

impl ServiceName {
    /// As for `systemctl`, a name without a type is that of a service.
    pub fn unit(name: &str) -> Self {
        const TYPES: [&str; 10] = [
            "service",
            "socket",
            "timer",
            "mount",
            "automount",
            "path",
            "target",
            "swap",
            "scope",
            "device",
        ];
        let has_type = name.rsplit_once('.').is_some_and(|(_, kind)| TYPES.contains(&kind));
        Self::Unit(if has_type { name.to_owned() } else { format!("{name}.service") })
    }

    /// Reads the name of a unit, or `container:NAME`.
    pub fn parse(text: &str) -> Self {
        text.strip_prefix(CONTAINER)
            .map_or_else(|| Self::unit(text), |name| Self::Container(name.to_owned()))
    }

    pub fn as_str(&self) -> &str {
        let (Self::Unit(name) | Self::Container(name)) = self;
        name
    }
}

impl Field for ServiceSpec {
    fn read(table: &mut Reader<'_, '_>, key: &str) -> Option<Self> {
        let Some(text) = table.value(key)?.as_str() else { return Some(Self::Own) };
        Some(Self::Named(ServiceName::parse(text)))
    }
}
