//! `[[secret]]`: a value that `hearten secret set` has encrypted.

use super::{forms::NAME, reader::Reader};
use crate::{
    schema::{Form, Value, table},
    secret::{SealedValue, Secret},
    table_macro::extends,
};

const SEALED: Value = Value::Text(&Form::secret("an encrypted value", |text| {
    SealedValue::parse(text).map(drop).ok_or_else(|| "use `hearten secret set NAME`".to_owned())
}));

table! {
    /// A value that only some hosts can decrypt. `hearten secret set` writes this document.
    SECRET = "[[secret]]" => SecretSpec {
        secret: Secret = secret,
    };
    /// Other documents refer to it as `secret:NAME`.
    name: NAME, required = true, example = "smtp";
    /// For each host, its public key and the value that is encrypted for it.
    recipients: Value::Map(&SEALED), required = true, example = "{}";
}

extends!(SecretSpec.secret: Secret);

fn secret(reader: &mut Reader<'_, '_>) -> Option<Secret> {
    reader.needs_format(6, "recipients");
    let recipients = reader.strings("recipients").into_iter();
    let recipients = recipients.map(|(host, text)| Some((host, SealedValue::parse(&text)?)));
    Some(Secret { name: reader.name("name")?, recipients: recipients.collect::<Option<_>>()? })
}
