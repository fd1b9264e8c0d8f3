//! Checks of units and containers, and the keys of checks that cover many items.

use super::{
    forms::{self, CONTAINERS, PATH, is_full_unit},
    reader::Reader,
};
use crate::{
    Probe,
    host_probes::{ContainerProbe, ItemRules},
    items::ITEMS_USUAL,
    schema::{Value, table},
};

table! {
    /// A systemd unit, or all that match a pattern.
    UNIT = "unit";
    /// The unit. `*` stands for any text.
    name: forms::UNIT, required = true, example = "nginx.service";
    /// Only the state `failed` is a failure, so a unit that was stopped passes. A pattern always has this rule.
    only_failed: Value::Boolean, default = "false";
}

table! {
    /// A container of Docker or Podman, or all that match a pattern.
    CONTAINER = "container";
    /// The container. `*` stands for any text.
    name: CONTAINERS, required = true, example = "web";
    /// The API of the engine. Default: `/run/docker.sock` and `/run/podman/podman.sock`.
    socket: PATH, example = "/run/user/1000/podman/podman.sock";
}

pub(super) fn unit(reader: &mut Reader<'_, '_>) -> Option<Probe> {
    let (name, only_failed) = match reader.table("unit") {
        Some(table) => (table.string("name")?, Some(table.boolean("only_failed"))),
        None => (reader.string("unit")?, None),
    };
    reader.note_newer_unless(is_full_unit(&name) && only_failed.is_none(), "unit");
    let only_failed = only_failed == Some(true) || name.contains('*');
    Some(if only_failed { Probe::UnitWith { name, only_failed } } else { Probe::Unit(name) })
}

pub(super) fn container(reader: &mut Reader<'_, '_>) -> Option<ContainerProbe> {
    match reader.table("container") {
        Some(table) => {
            Some(ContainerProbe { name: table.string("name")?, socket: table.string("socket") })
        }
        None => Some(ContainerProbe { name: reader.string("container")?, socket: None }),
    }
}

/// Adds the keys `except` and `max_items` to a probe, if they are written.
pub(super) fn with_item_rules(reader: &mut Reader<'_, '_>, probe: Probe) -> Probe {
    if !reader.has_newer(&["except", "max_items"]) {
        return probe;
    }
    if probe.items().is_none() {
        let key = if reader.has("except") { "except" } else { "max_items" };
        let hint = format!("write {} = \"*\"", probe.kind());
        reader.complain(key, &format!("\"{key}\" has no effect without a pattern"), Some(&hint));
    }
    let except = reader.texts("except").into_iter().map(str::to_owned).collect();
    Probe::Each(
        Box::new(probe),
        ItemRules { except, max: reader.number("max_items").unwrap_or(ITEMS_USUAL) },
    )
}
