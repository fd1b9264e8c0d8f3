//! `dns`: a question to a name server.

use crate::{
    Thresholds,
    network_probes::RecordType,
    parse::{
        forms::{SERVER, no_reason},
        reader::Reader,
    },
    schema::{Form, Table, Value, table, words},
    spec::{
        connection::response_time,
        kind::{Kind, Secrets},
        text_match::BODY_TEXT,
    },
};
use std::net::Ipv6Addr;

const DNS_NAME: Value = Value::Text(&Form::new("a domain name", |text| {
    let is_label = |label: &str| {
        (1..=63).contains(&label.len())
            && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
    };
    let name = text.strip_suffix('.').unwrap_or(text);
    no_reason(
        text == "."
            || text.parse::<Ipv6Addr>().is_ok()
            || (name.len() <= 253 && name.split('.').all(is_label)),
    )
}));

table! {
    KEYS = "[[check]]";
    /// A name that must have a record in the DNS.
    dns: Value::Either(&DNS_NAME, &Value::Table(&DNS)), example = "www.example.org";
}

table! {
    /// A question to a name server.
    DNS = "dns" => DnsSpec {
        record_type: RecordType = |table| table.choice("type", &RecordType::WORDS),
        /// Its key is outside of this table.
        response_millis: Thresholds = |_| Some(Thresholds::default()),
    };
    /// The name to look up. For `PTR`, it can be an IP address.
    name -> String: DNS_NAME, required = true, example = "www.example.org";
    /// The type of the records.
    type: Value::Choice(&words(&RecordType::WORDS)), default = "A";
    /// The server to ask. Default: those in `/etc/resolv.conf`, one after the other.
    server -> Option<String>: SERVER, example = "127.0.0.1";
    /// Records that must be in the answer: addresses, names or texts. Default: any record of this type.
    expect -> Vec<String>: Value::OneOrMore(&BODY_TEXT), example = "192.0.2.10";
    /// Asks over TCP instead of UDP.
    tcp -> bool: Value::Boolean, default = "false";
    /// The server only has to reply. It may refuse the question, or not know the name.
    any_reply -> bool: Value::Boolean, default = "false";
}

impl Kind for DnsSpec {
    const KEYS: Table = KEYS;
    const SINCE: u32 = 6;
    const HAS_METRICS: bool = true;
    const HAS_BOOT_DELAY: bool = true;

    fn secrets(&self) -> Secrets<'_> {
        Secrets::QUOTED
    }

    fn validate(table: &mut Reader<'_, '_>) {
        if table.text("name").is_some_and(|name| name.contains(':')) {
            table.needs_format(7, "name");
            if table.text("type") != Some("PTR") {
                let hint = "write type = \"PTR\"";
                table.complain("name", "an IP address only has a record for its name", Some(hint));
            }
        }
        if table.boolean("any_reply") && table.has("expect") {
            table.complain(
                "expect",
                "\"expect\" has no effect with \"any_reply\"",
                Some("leave one of them out"),
            );
        }
    }

    fn read(check: &mut Reader<'_, '_>) -> Option<Self> {
        Some(Self { response_millis: response_time(check), ..Self::read_keys(check)? })
    }
}
