//! The kinds of strings that documents contain, each with the rule that it has to follow.

use super::address;
use crate::{
    Pattern, Template, TemplateError,
    network_probes::UNIX,
    problem::did_you_mean,
    schema::{Form, Value},
    template::PLACES,
};
use protocol_types::{id::Name, time::Timestamp};
use std::net::IpAddr;

/// The longest path that Linux accepts.
const PATH_BYTES_MAX: usize = 4_095;
/// The longest name of a unit that systemd accepts.
const UNIT_BYTES_MAX: usize = 255;
/// RFC 5321 with its erratum of 2010.
const MAILBOX_BYTES_MAX: usize = 254;
/// A private authority has one or two certificates.
const CERTIFICATE_BYTES_MAX: usize = 32 << 10;
/// The longest label, account name or JSON pointer.
const SHORT_TEXT_BYTES_MAX: usize = 256;

pub(crate) const TEXT: Value = Value::Text(&Form::new("a string", |_| Ok(())));

pub(crate) const SHORT_TEXT: Value = Value::Text(&Form::new("1 to 256 printable bytes", |text| {
    no_reason((1..=SHORT_TEXT_BYTES_MAX).contains(&text.len()) && is_printable(text))
}));

pub(crate) const NAME: Value = Value::Text(&Form::new("a name", |text| {
    let reason =
        "use 1 to 63 letters, digits, \"-\", \"_\" or \".\", beginning with a letter or digit";
    Name::parse(text).map(drop).map_err(|_invalid| reason.to_owned())
}));

pub(crate) const URL: Value = Value::Text(&Form::new("an HTTP address", address::url));

pub(crate) const URL_OR_SOCKET: Value = Value::Text(&Form::new("an HTTP address", |text| {
    text.strip_prefix(UNIX).map_or_else(|| address::url(text), unix_socket)
}));

fn unix_socket(path: &str) -> Result<(), String> {
    if is_path(path) {
        Ok(())
    } else {
        Err("write a Unix socket as unix:///run/app.sock".to_owned())
    }
}

pub(crate) const HOST_OR_IP: Value =
    Value::Text(&Form::new("a host name or an IP address", address::host));

pub(crate) const HOST_AND_PORT: Value =
    Value::Text(&Form::new("an address, HOST:PORT", address::host_and_port));

/// A link-local address can name its interface: `[fe80::1%eth0]:22`.
pub(crate) const SOCKET: Value = Value::Text(&Form::new("an address, HOST:PORT", |text| {
    if text == "*" {
        return Ok(());
    } else if let Some(path) = text.strip_prefix(UNIX) {
        return unix_socket(path);
    }
    let zone =
        text.split_once('%').and_then(|(address, rest)| Some((address, rest.split_once(']')?)));
    match zone.filter(|(_, (zone, _))| address::host(zone).is_ok()) {
        Some((address, (_, port))) => address::host_and_port(&format!("{address}]{port}")),
        None => address::host_and_port(text),
    }
}));

pub(crate) const HOST_NAME: Value = Value::Text(&Form::new("a host name", |text| {
    address::host(text).and_then(|()| no_reason(text.parse::<IpAddr>().is_err()))
}));

pub(crate) const SERVER: Value =
    Value::Text(&Form::new("a server, HOST or HOST:PORT", address::host_and_maybe_port));

pub(crate) const IP: Value = Value::Text(&Form::new("the IP address of a host", |text| {
    no_reason(text.parse::<IpAddr>().is_ok_and(|address| !address.is_unspecified()))
}));

pub(crate) const PATH: Value =
    Value::Text(&Form::new("an absolute path", |text| no_reason(is_path(text))));

pub(crate) const PATTERN: Value = Value::Text(&Form::new("a regular expression", |text| {
    Pattern::compile(text).map(drop).map_err(|error| error.to_string())
}));

pub(crate) const TIME: Value = Value::Text(&Form::new("a time in RFC 3339", |text| {
    no_reason(Timestamp::from_rfc3339(text).is_ok())
}));

/// Names a secret instead of containing it.
pub(crate) const SECRET: Value = Value::Text(&SECRET_FORM);

const SECRET_FORM: Form = Form::secret("the name of a secret", |text| {
    let is_name = text.strip_prefix("secret:").is_some_and(|name| Name::parse(name).is_ok());
    let reason = "write \"secret:NAME\", and store the value with `hearten secret set NAME`";
    if is_name { Ok(()) } else { Err(reason.to_owned()) }
});

pub(crate) const URL_OR_SECRET: Value =
    Value::Text(&Form::secret("an HTTP address, or \"secret:NAME\"", |text| {
        if text.starts_with("secret:") { (SECRET_FORM.check)(text) } else { address::url(text) }
    }));

pub(crate) const SHA256: Value = Value::Text(&Form::secret("64 hexadecimal digits", |text| {
    no_reason(text.len() == 64 && text.bytes().all(|byte| byte.is_ascii_hexdigit()))
}));

/// As for `systemctl`, a name without a type is that of a service.
pub(crate) const UNIT: Value = Value::Text(&Form::new("the name of a systemd unit", |text| {
    no_reason(is_unit(&text.replace('*', "x")) || matches!(text, "-.mount" | "-.slice"))
}));

pub(crate) const PATH_OR_ALL: Value =
    Value::Text(&Form::new("an absolute path", |text| no_reason(text == "*" || is_path(text))));

pub(crate) const CONTAINERS: Value = Value::Text(&Form::new("the name of a container", |text| {
    no_reason(is_container(&text.replace('*', "x")))
}));

pub(crate) const SITES: Value =
    Value::Text(&Form::new("a pattern for addresses, with `*`", |text| {
        let reason = "for one address, write http = \"…\"";
        let fits = text.contains('*') && text.len() <= SHORT_TEXT_BYTES_MAX && is_printable(text);
        if fits { Ok(()) } else { Err(reason.to_owned()) }
    }));

pub(crate) const SERVICES: Value =
    Value::Text(&Form::new("a pattern for names, with `*`", |text| {
        let fits = text.contains('*') && text.len() <= SHORT_TEXT_BYTES_MAX && is_printable(text);
        if fits { Ok(()) } else { Err("add a `*`, as in \"*shop*\"".to_owned()) }
    }));

pub(crate) const CONTAINER_OR_OWN: Value = Value::Either(
    &Value::Text(&Form::new("the name of a container", |text| no_reason(is_container(text)))),
    &Value::True,
);

pub(crate) const SIZE: Value = Value::Text(&Form::new("a size in KiB, MiB or GiB", |text| {
    no_reason(parse_size(text).is_some())
}));

pub(crate) fn parse_size(text: &str) -> Option<u64> {
    [("KiB", 10), ("MiB", 20), ("GiB", 30)].into_iter().find_map(|(unit, shift)| {
        let count: u32 = text.strip_suffix(unit)?.trim_end().parse().ok()?;
        (count > 0).then(|| u64::from(count) << shift)
    })
}

pub(crate) fn is_path(text: &str) -> bool {
    text.starts_with('/') && text.len() <= PATH_BYTES_MAX && is_printable(text)
}

/// The rule of Docker and Podman.
pub(crate) fn is_container(text: &str) -> bool {
    text.len() <= UNIT_BYTES_MAX
        && text.starts_with(|c: char| c.is_ascii_alphanumeric())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || "_.-".contains(c))
}

/// Whether formats 4 and 5 accept this name of a unit.
pub(crate) fn is_full_unit(text: &str) -> bool {
    let has_type =
        text.rsplit_once('.').is_some_and(|(name, kind)| !name.is_empty() && !kind.is_empty());
    has_type && is_unit(text)
}

/// The name of a systemd unit as `journalctl` accepts it, with or without its type.
pub(crate) const JOURNAL_UNIT: Value =
    Value::Text(&Form::new("the name of a systemd unit", |text| no_reason(is_unit(text))));

pub(crate) const MAILBOX: Value = Value::Text(&Form::new("an email address", |text| {
    let fits = text.len() <= MAILBOX_BYTES_MAX
        && is_printable(text)
        && !text.chars().any(|c| c.is_whitespace() || "<>,;:\"()[]\\".contains(c))
        && text.rsplit_once('@').is_some_and(|(local, domain)| {
            let parts = domain.split('.').all(|part| !part.is_empty());
            !local.is_empty() && !local.contains('@') && !domain.is_empty() && parts
        });
    no_reason(fits)
}));

pub(crate) const DOMAIN: Value = Value::Text(&Form::new("a domain name", |text| {
    let is_valid = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-';
    no_reason(text.split('.').all(|part| !part.is_empty() && part.bytes().all(is_valid)))
}));

pub(crate) const CERTIFICATE: Value =
    Value::Text(&Form::secret("a certificate in PEM format", |text| {
        no_reason(is_certificate(text))
    }));

pub(crate) const CERTIFICATE_OR_PATH: Value =
    Value::Text(&Form::secret("a certificate in PEM format, or an absolute path", |text| {
        no_reason(is_certificate(text) || (is_path(text) && !text.contains("-----BEGIN")))
    }));

fn is_certificate(text: &str) -> bool {
    text.contains("-----BEGIN CERTIFICATE-----")
        && text.contains("-----END CERTIFICATE-----")
        && !text.contains("PRIVATE KEY")
        && text.len() <= CERTIFICATE_BYTES_MAX
}

/// The empty pointer is the whole document.
pub(crate) const JSON_POINTER: Value = Value::Text(&Form::new("a JSON pointer", |text| {
    no_reason(text.len() <= SHORT_TEXT_BYTES_MAX && (text.is_empty() || text.starts_with('/')))
}));

pub(crate) const TEMPLATE: Value = Value::Text(&Form::new("a text with placeholders", |text| {
    let Err(error) = Template::parse(text) else { return Ok(()) };
    let TemplateError::Unknown(name) = &error else { return Err(error.to_string()) };
    let known = PLACES.map(|(known, _)| known);
    let hint = did_you_mean(name, known).unwrap_or_else(|| {
        format!("known are {}, label.NAME, alert.NAME and job.NAME", known.join(", "))
    });
    Err(format!("{error}; {hint}"))
}));

pub(crate) fn no_reason(fits: bool) -> Result<(), String> {
    if fits { Ok(()) } else { Err(String::new()) }
}

pub(crate) fn is_printable(text: &str) -> bool {
    !text.chars().any(char::is_control)
}

pub(crate) fn is_unit(text: &str) -> bool {
    (1..=UNIT_BYTES_MAX).contains(&text.len())
        && !text.starts_with('-')
        && text.chars().all(|c| c.is_ascii_alphanumeric() || ":-_.\\@".contains(c))
}
