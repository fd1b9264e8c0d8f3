//! `each`: the rule by which every host binds a signed check to what it runs.

use crate::{
    parse::{
        forms::{CONTAINERS, PATH_OR_ALL, SHORT_TEXT, UNIT},
        reader::Reader,
        table::number,
    },
    schema::{Value, table},
};

table! {
    /// Each host runs the check for all that matches, and for nothing if it has no such thing. `*` stands for any text.
    EACH = "each", one_of = &["unit", "timer", "container", "certificate", "drive"] => EachSpec {
        ports: Vec<u16> = ports,
    };
    /// The services of systemd that run, have failed, or were stopped while they were watched.
    unit -> Vec<String>: Value::OneOrMore(&UNIT), example = "nginx.service";
    /// The timers of systemd in `/etc/systemd/system`.
    timer -> Vec<String>: Value::OneOrMore(&UNIT), example = "*.timer";
    /// The containers of Docker or Podman.
    container -> Vec<String>: Value::OneOrMore(&CONTAINERS), example = "*";
    /// The certificates that Let's Encrypt or the usual servers name.
    certificate -> Vec<String>: Value::OneOrMore(&PATH_OR_ALL), example = "*";
    /// The drives that can't be removed.
    drive -> Vec<String>: Value::OneOrMore(&PATH_OR_ALL), example = "*";
    /// The Unix sockets of the unit that `tcp = "*"` can stand for. They come before its ports.
    sockets -> Vec<String>: Value::OneOrMore(&PATH_OR_ALL), needs = "unit", example = "/run/redis*.sock";
    /// The usual ports of the unit. If it has none of them, its lowest port is used.
    ports: Value::List(&Value::Number { min: 1, max: 65_535 }, 16), needs = "unit", example = "[80, 443]";
    /// A program that the host must have.
    program -> Option<String>: SHORT_TEXT, example = "smartctl";
}

impl EachSpec {
    pub fn patterns(&self) -> impl Iterator<Item = &String> {
        [&self.unit, &self.timer, &self.container, &self.certificate, &self.drive]
            .into_iter()
            .flatten()
    }

    /// Whether the check connects to a socket of its unit.
    pub fn has_address(&self) -> bool {
        !self.ports.is_empty() || !self.sockets.is_empty()
    }
}

fn ports(table: &mut Reader<'_, '_>) -> Option<Vec<u16>> {
    let items = table.value("ports").and_then(|value| value.as_array());
    let items = items.into_iter().flat_map(|items| items.iter());
    items.map(|item| number(item.get_ref().as_integer()?)?.try_into().ok()).collect()
}
