//! Sends and receives the messages of D-Bus, which zbus encodes and decodes.
//!
//! Root uses the private socket of systemd, which needs no dbus-daemon. There, systemd names itself as the sender.
//! `zbus::Connection` refuses such messages, because that is no unique name. So this module owns the socket.

use super::error::SystemdError;
use crate::facts::owner::{ANSWER_BYTES_MAX, Owner};
use data_encoding::HEXLOWER;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::path::Path;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::UnixStream,
};
use zbus::{
    Message, Structure, Variant,
    message::{Builder, PrimaryHeader, Type},
    wire::serialized::{Context, Data},
};

pub(super) const SYSTEMD: &str = "org.freedesktop.systemd1";
const MANAGER: &str = "org.freedesktop.systemd1.Manager";
const PROPERTIES: &str = "org.freedesktop.DBus.Properties";
const DAEMON: &str = "org.freedesktop.DBus";
const ROOT: &str = "/org/freedesktop/systemd1";
const JOBS: &str = "/org/freedesktop/systemd1/job/";
const UNITS: &str = "/org/freedesktop/systemd1/unit/";

// See "Message Format" in the specification of D-Bus.
const FIELDS_AT: usize = 12;
const HEADER_BYTES: usize = 16;
const PATH: u8 = 1;
const MEMBER: u8 = 3;
const REPLY_SERIAL: u8 = 5;
const DESTINATION: u8 = 6;
const SIGNATURE: u8 = 8;

const READ_BYTES: usize = 16 << 10;

pub(super) fn manager_call(method: &str) -> Builder<'_> {
    Message::method_call(ROOT, method).interface(MANAGER).destination(SYSTEMD)
}

pub(super) fn manager_property(name: &str) -> zbus::Result<Message> {
    let call = Message::method_call(ROOT, "Get").interface(PROPERTIES).destination(SYSTEMD);
    call.build(&(MANAGER, name))
}

/// Asks for the properties of all its interfaces, so that they are from one moment.
pub(super) fn unit_properties(unit: &str) -> zbus::Result<Message> {
    let call = Message::method_call(path_of(unit), "GetAll").interface(PROPERTIES);
    call.destination(SYSTEMD).build(&"")
}

fn path_of(unit: &str) -> String {
    let escaped = unit.bytes().map(|byte| match byte.is_ascii_alphanumeric() {
        true => char::from(byte).to_string(),
        false => format!("_{byte:02x}"),
    });
    format!("{UNITS}{}", String::from_iter(escaped))
}

fn unit_at(path: &str) -> Option<String> {
    let escaped = path.strip_prefix(UNITS)?.replace('_', "%");
    Some(percent_encoding::percent_decode_str(&escaped).decode_utf8_lossy().into_owned())
}

pub(super) fn job_at(path: &str) -> Option<u32> {
    path.strip_prefix(JOBS)?.parse().ok()
}

pub(super) struct Bus {
    stream: UnixStream,
    unread: Vec<u8>,
    bytes_max: usize,
}

impl Bus {
    /// Connects so that the signals of systemd arrive. `private` is the socket of systemd.
    pub(super) async fn connect(
        private: &Path,
        owner: Option<&Owner>,
    ) -> Result<Self, SystemdError> {
        if let Some(owner) = owner {
            let bus = Self::log_in(owner.connect(private).await?, owner.uid).await?;
            return Ok(Self { bytes_max: ANSWER_BYTES_MAX.try_into().unwrap_or(0), ..bus });
        } else if rustix::process::geteuid().is_root() {
            return Self::open(private).await;
        }
        let mut bus = Self::open(&private.with_file_name("../dbus/system_bus_socket")).await?;
        let call = |method| {
            Message::method_call("/org/freedesktop/DBus", method)
                .interface(DAEMON)
                .destination(DAEMON)
        };
        let restarts = format!("sender='{DAEMON}',member='NameOwnerChanged',arg0='{SYSTEMD}'");
        for message in [
            call("Hello").build(&())?,
            call("AddMatch").build(&format!("type='signal',sender='{SYSTEMD}'"))?,
            call("AddMatch").build(&restarts)?,
            manager_call("Subscribe").build(&())?,
        ] {
            let serial = bus.send(&message).await?;
            let mut received = bus.receive().await?;
            while received.answers != Some(serial) {
                received = bus.receive().await?;
            }
            received.arguments::<Value>()?;
        }
        Ok(bus)
    }

    async fn open(socket: &Path) -> Result<Self, SystemdError> {
        Self::log_in(UnixStream::connect(socket).await?, rustix::process::geteuid().as_raw()).await
    }

    async fn log_in(mut stream: UnixStream, uid: u32) -> Result<Self, SystemdError> {
        let user = HEXLOWER.encode(uid.to_string().as_bytes());
        // systemd overlooks a call that arrives together with BEGIN. So BEGIN goes first, before its answer.
        stream.write_all(format!("\0AUTH EXTERNAL {user}\r\nBEGIN\r\n").as_bytes()).await?;
        let mut answer = String::new();
        while !answer.ends_with('\n') && answer.len() < READ_BYTES {
            answer.push(stream.read_u8().await?.into());
        }
        if !answer.starts_with("OK ") {
            return Err(SystemdError::Unreachable(format!("it answered {answer:?}")));
        }
        Ok(Self { stream, unread: Vec::new(), bytes_max: usize::MAX })
    }

    /// Returns the number that the answer will have.
    pub(super) async fn send(&mut self, message: &Message) -> Result<u32, SystemdError> {
        self.stream.write_all(message.data().bytes()).await?;
        Ok(message.primary_header().serial_num().get())
    }

    /// Dropping the future loses nothing.
    pub(super) async fn receive(&mut self) -> Result<Received, SystemdError> {
        loop {
            if self.unread.len() >= HEADER_BYTES {
                let (header, length) = PrimaryHeader::parse_with_len(&self.unread)?;
                if length > self.bytes_max {
                    return Err(SystemdError::Malformed(format!("it has {length} bytes")));
                } else if self.unread.len() >= length {
                    let rest = self.unread.split_off(length);
                    return Received::of(&header, std::mem::replace(&mut self.unread, rest));
                }
            }
            self.unread.reserve(READ_BYTES);
            if self.stream.read_buf(&mut self.unread).await? == 0 {
                return Err(SystemdError::Lost);
            }
        }
    }
}

pub(super) struct Received {
    /// The number of the call that this message answers.
    pub(super) answers: Option<u32>,
    /// The name of a signal.
    pub(super) signal: Option<String>,
    /// The unit or the job that has sent it.
    pub(super) unit: Option<String>,
    pub(super) job: Option<u32>,
    is_error: bool,
    signature: Option<zbus::Signature>,
    body: Data<'static, 'static>,
}

impl Received {
    fn of(header: &PrimaryHeader, bytes: Vec<u8>) -> Result<Self, SystemdError> {
        let body_at = bytes.len().saturating_sub(header.body_len().try_into().unwrap_or(0));
        let data = Data::new(bytes, Context::new(header.endian_sig().into(), 0));
        let fields = data.slice(FIELDS_AT..);
        let (fields, _) = fields.deserialize::<Vec<(u8, Variant<'_>)>>()?;
        // On the system bus, any user could send a signal to us alone.
        let is_broadcast = fields.iter().all(|(code, _)| *code != DESTINATION);
        let kind = header.msg_type();
        let (mut answers, mut signal, mut path, mut signature) = (None, None, String::new(), None);
        for field in fields {
            match field {
                (PATH, Variant::ObjectPath(object)) => path = object.to_string(),
                (MEMBER, Variant::Str(name)) => signal = Some(name.to_string()),
                (REPLY_SERIAL, Variant::U32(serial)) => answers = Some(serial),
                (SIGNATURE, Variant::Signature(types)) => signature = Some(types),
                _ => {}
            }
        }
        Ok(Self {
            answers: answers.filter(|_| matches!(kind, Type::MethodReturn | Type::Error)),
            signal: signal.filter(|_| kind == Type::Signal && is_broadcast),
            unit: unit_at(&path),
            job: job_at(&path),
            is_error: kind == Type::Error,
            signature: signature.filter(|_| header.body_len() > 0),
            body: data.slice(body_at..),
        })
    }

    /// `T` is a tuple. A dictionary of properties can be read into a struct.
    pub(super) fn arguments<T: DeserializeOwned>(&self) -> Result<T, SystemdError> {
        let mut all = Value::Null;
        if let Some(signature) = &self.signature {
            let (read, _): (Structure<'_>, _) =
                self.body.deserialize_for_dynamic_signature(signature)?;
            all = read.fields().iter().map(plain).collect();
        }
        if self.is_error {
            return Err(SystemdError::Refused(
                all[0].as_str().unwrap_or("systemd has refused it").to_owned(),
            ));
        }
        Ok(serde_json::from_value(all)?)
    }
}

/// The value without the signatures of its variants.
fn plain(value: &Variant<'_>) -> Value {
    match value {
        Variant::U8(number) => (*number).into(),
        Variant::I32(number) => (*number).into(),
        Variant::U32(number) => (*number).into(),
        Variant::U64(number) => (*number).into(),
        Variant::Bool(flag) => (*flag).into(),
        Variant::Str(text) => text.as_str().into(),
        Variant::ObjectPath(path) => path.as_str().into(),
        Variant::Variant(inner) => plain(inner),
        Variant::Array(items) => items.iter().map(plain).collect(),
        Variant::Structure(parts) => parts.fields().iter().map(plain).collect(),
        Variant::Dict(entries) => entries
            .iter()
            .filter_map(|(key, one)| Some((String::try_from(key).ok()?, plain(one))))
            .collect(),
        // No property that we read has such a type.
        Variant::I16(_)
        | Variant::U16(_)
        | Variant::I64(_)
        | Variant::F64(_)
        | Variant::Signature(_)
        | Variant::Fd(_) => Value::Null,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    fn received(message: &Message) -> Received {
        Received::of(message.primary_header(), message.data().bytes().to_vec()).unwrap()
    }

    #[test]
    fn signal_names_its_unit_and_keeps_empty_lines() {
        let unit = r"1a_b@c\x2dd.service";
        let signal = || Message::signal(path_of(unit), PROPERTIES, "PropertiesChanged");
        let properties = BTreeMap::from([("Text", Variant::from("a\n\nb"))]);
        let found = received(&signal().build(&properties).unwrap());
        assert_eq!(
            (found.unit.as_deref(), found.signal.as_deref()),
            (Some(unit), Some("PropertiesChanged"))
        );
        assert_eq!(found.arguments(), Ok(serde_json::json!([{ "Text": "a\n\nb" }])));
        assert_eq!(received(&signal().destination(":1.7").build(&()).unwrap()).signal, None);
    }

    #[test]
    fn error_has_the_words_of_systemd() {
        let call = manager_call("StartUnit").build(&()).unwrap();
        let found =
            received(&Message::error(&call.header(), "a.Masked").build(&"It is masked.").unwrap());
        assert_eq!(found.answers, Some(call.primary_header().serial_num().get()));
        assert_eq!(
            found.arguments::<Value>(),
            Err(SystemdError::Refused("It is masked.".to_owned()))
        );
    }
}
