//! `[[stream]]`: a Kafka topic whose messages are alerts.

use super::{
    forms::{CERTIFICATE, HOST_AND_PORT, JSON_POINTER, NAME, SECRET, SHORT_TEXT, no_reason},
    reader::Reader,
    smtp::login,
};
use crate::{
    Begin, Case, Mapping, Mechanism, Stream, Tls,
    schema::{Form, Value, table, words},
};
use protocol_types::alert::LABELS_MAX;

/// Kafka's own rule.
const TOPIC: Value = Value::Text(&Form::new("the name of a topic", |text| {
    let fits = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '_' | '-');
    let reason = "use 1 to 249 letters, digits, dots, hyphens and underscores";
    let is_topic =
        (1..=249).contains(&text.len()) && text.chars().all(fits) && !matches!(text, "." | "..");
    if is_topic { Ok(()) } else { Err(reason.to_owned()) }
}));

/// JSON pointers cannot be longer than other short texts.
const LABEL: Value =
    Value::Text(&Form::new("a text of at most 256 bytes", |text| no_reason(text.len() <= 256)));

table! {
    /// A Kafka topic. Its messages raise and clear alerts. The leader reads it.
    STREAM = "[[stream]]" => Stream = stream;
    /// The name of the stream.
    name: NAME, required = true, example = "events";
    /// The kind of stream.
    kind: Value::Choice(&["kafka"]), required = true, example = "kafka";
    /// Brokers to connect to first. They name the others.
    brokers: Value::List(&HOST_AND_PORT, 16), required = true, example = "[\"kafka-1.example.com:9092\"]";
    /// The topic.
    topic: TOPIC, required = true, example = "alerts";
    /// Where to start in a partition that was never read.
    begin: Value::Choice(&words(&Begin::WORDS)), default = "latest";
    /// Whether to connect with TLS.
    tls: Value::Boolean, default = "false";
    /// The certificate of a private authority. Default: the authorities that the host trusts.
    ca: CERTIFICATE, needs = "tls", example = "'''-----BEGIN CERTIFICATE----- …'''";
    /// The account.
    user: SHORT_TEXT, needs = "password", example = "hearten";
    /// Its password. It requires TLS.
    password: SECRET, needs = "user", example = "secret:kafka";
    /// The SASL mechanism.
    mechanism: Value::Choice(&words(&Mechanism::WORDS)), default = "scram-sha-512", needs = "user";
    /// The place of a list of events in each message. Default: the message is one event, or a list.
    list: JSON_POINTER, example = "/events";
    /// Which events raise an alert. Default: all that don't clear it.
    fires: Value::Table(&CASE), example = "{ at = \"/status\", is = [\"PROBLEM\"] }";
    /// Which events clear an alert.
    over: Value::Table(&CASE), example = "{ at = \"/status\", is = [\"OK\"] }";
    /// The place of a description.
    summary: JSON_POINTER, example = "/text";
    /// The place of the time. Default: the time when the message is read.
    time: JSON_POINTER, example = "/at";
    /// The labels of the alert, and their places.
    labels: Value::Map(&JSON_POINTER), example = "{ alertname = \"/name\", host = \"/host\" }";
    /// Labels with a fixed value.
    set: Value::Map(&LABEL), example = "{ source = \"kafka\" }";
}

table! {
    /// A condition on an event.
    CASE = "fires";
    /// The place to look at.
    at: JSON_POINTER, required = true, example = "/status";
    /// The accepted values.
    is: Value::List(&SHORT_TEXT, 100), required = true, example = "[\"PROBLEM\"]";
}

fn stream(reader: &mut Reader<'_, '_>) -> Option<Stream> {
    let tls = reader.boolean("tls");
    if reader.has("password") && !tls {
        let message = "a password cannot be sent unencrypted";
        reader.complain("password", message, Some("write tls = true"));
    }
    let (labels, set) = (reader.strings("labels"), reader.strings("set"));
    if !labels.contains_key("alertname") && !set.contains_key("alertname") {
        let hint = "write labels = { alertname = \"/PLACE\" }";
        reader.complain("labels", "the label \"alertname\" is missing", Some(hint));
    }
    if labels.len() + set.len() > LABELS_MAX {
        let message = format!("\"labels\" and \"set\" have more than {LABELS_MAX} labels");
        reader.complain("labels", &message, None);
    }
    let mapping = Mapping {
        list: reader.string("list"),
        fires: reader.table("fires").and_then(|table| case(&table)),
        over: reader.table("over").and_then(|table| case(&table)),
        summary: reader.string("summary"),
        time: reader.string("time"),
        labels,
        set,
    };
    let login = if reader.has("user") || reader.has("password") { login(reader) } else { None };
    Some(Stream {
        name: reader.name("name")?,
        brokers: reader.texts("brokers").into_iter().map(str::to_owned).collect(),
        topic: reader.string("topic")?,
        begin: reader.choice("begin", &Begin::WORDS)?,
        tls: tls.then_some(Tls { ca: reader.string("ca") }),
        login: reader.choice("mechanism", &Mechanism::WORDS).zip(login),
        mapping,
    })
}

fn case(table: &Reader<'_, '_>) -> Option<Case> {
    let is = table.texts("is").into_iter().map(str::to_owned).collect();
    Some(Case { at: table.string("at")?, is })
}
