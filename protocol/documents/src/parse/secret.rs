//! `[[secret]]`: a value that `hearten secret set` has encrypted.

use super::{forms::NAME, reader::Reader};
use crate::{
    schema::{Form, Value, table},
    secret::{SealedValue, Secret, SharedValue},
};

const SEALED: Value = Value::Text(&Form::secret("an encrypted value", |text| {
    SealedValue::parse(text).map(drop).ok_or_else(|| "use `hearten secret set NAME`".to_owned())
}));

const SHARED: Value = Value::Text(&Form::secret("an encrypted value", |text| {
    // Its key and its checksum alone take 48 bytes, so a short password can't be mistaken for it.
    let value = SharedValue::parse(text).filter(|value| value.0.len() > 48);
    value.map(drop).ok_or_else(|| "use `hearten secret set NAME`".to_owned())
}));

table! {
    /// A value that only some hosts can decrypt. `hearten secret set` writes this document.
    SECRET = "[[secret]]" => Secret = secret;
    /// Other documents refer to it as `secret:NAME`.
    name: NAME, required = true, example = "smtp";
    /// The value, encrypted once.
    value: SHARED, since = 7, example = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA";
    /// For each host, its public key and what is encrypted for it: the key to `value`, or else the value itself.
    recipients: Value::Map(&SEALED), required = true, example = "{}";
}

fn secret(reader: &mut Reader<'_, '_>) -> Option<Secret> {
    reader.needs_format(6, "recipients");
    let recipients = reader.strings("recipients").into_iter();
    let recipients = recipients.map(|(host, text)| Some((host, SealedValue::parse(&text)?)));
    let value = reader.text("value").and_then(SharedValue::parse);
    Some(Secret {
        name: reader.name("name")?,
        value,
        recipients: recipients.collect::<Option<_>>()?,
    })
}
