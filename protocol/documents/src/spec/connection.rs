//! The keys that `http` and `tcp` share, and those of all other connections.

use crate::{
    Expiry, Thresholds, TlsOptions,
    network_probes::ClientIdentity,
    parse::{
        address,
        forms::{HOST_NAME, PATH, no_reason},
        reader::Reader,
    },
    schema::{DURATION, Form, Value, table},
    spec::thresholds::ordered,
};

pub(crate) const CERTIFICATES: Value =
    Value::Text(&Form::new("an absolute path, or certificates in PEM", |text| {
        let is_valid = text.starts_with('/') || text.contains("-----BEGIN CERTIFICATE-----");
        no_reason(is_valid && text.len() <= 64 << 10)
    }));

/// It is not quoted in a message, because it may have a password.
pub(crate) const PROXY: Value = Value::Text(&Form::secret("a proxy, http://HOST:PORT", |text| {
    let server = text.strip_prefix("http://").ok_or("it must begin with http://")?;
    let server = server.strip_suffix('/').unwrap_or(server);
    address::url(text)?;
    if server.contains(['/', '?', '#']) {
        return Err("it can't have a path; write a password as ${secret:NAME}".to_owned());
    }
    address::host_and_port(server.rsplit('@').next().unwrap_or(server))
}));

/// How a notifier, a step or the mesh reaches a server.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ClientSpec {
    pub proxy: Option<String>,
    pub ca: Option<String>,
}

impl ClientSpec {
    /// Reads the keys of a table that has rows for both.
    pub(crate) fn read(table: &mut Reader<'_, '_>) -> Self {
        for key in table.written(&["proxy", "ca"]) {
            table.needs_format(7, key);
        }
        Self { proxy: table.string("proxy"), ca: table.string("ca") }
    }

    pub(crate) fn below(parent: &mut Reader<'_, '_>, key: &str) -> Self {
        parent.table(key).map(|mut table| Self::read(&mut table)).unwrap_or_default()
    }
}

pub(crate) const OF_TLS: [&str; 5] =
    ["server_name", "ca", "insecure", "client_certificate", "client_key"];

table! {
    KEYS = "[[check]]" => ConnectionSpec {
        response_millis: Thresholds = |check| Some(response_time(check)),
        tls_expires_within: Option<Expiry> = |check| Some(expiry(check)),
        tls: TlsOptions = |check| Some(tls_options(check)),
        identity: Option<ClientIdentity> = |check| Some(identity(check)),
    };
    /// Thresholds for the time until the whole answer has arrived.
    response_time: Value::Table(&RESPONSE_TIME), since = 6, needs = "http|tcp|dns", example = "{ warn = \"500ms\", fail = \"2s\" }";
    /// The check warns or fails if the certificate of the server expires this soon.
    tls_expires_within: Value::Either(&DURATION, &Value::Table(&EXPIRY)), needs = "http|tcp",
        example = "21d";
    /// Connects through this HTTP proxy. For a login, write `http://USER:${secret:NAME}@HOST:PORT`. The result is
    /// `unknown` if the proxy fails.
    proxy -> Option<String>: PROXY, since = 7, needs = "http|tcp", example = "http://proxy:3128";
    /// The name that the certificate must have, if the address names the server in another way. `http` also sends
    /// it as the header `Host`.
    server_name: HOST_NAME, since = 6, needs = "http|tcp", example = "www.example.org";
    /// The only certificates to trust: the path of a PEM file, or its text. Default: those of the host.
    ca: CERTIFICATES, since = 6, needs = "http|tcp", example = "/etc/ssl/private-ca.pem";
    /// Accepts any certificate. `tls_expires_within` still applies.
    insecure: Value::Boolean, since = 6, default = "false", needs = "http|tcp";
    /// A PEM file with a certificate that the check shows to the server.
    client_certificate: PATH, since = 6, needs = "http|tcp", example = "/etc/ssl/monitor.pem";
    /// A PEM file with the key of that certificate. Default: the same file.
    client_key: PATH, since = 6, needs = "client_certificate", example = "/etc/ssl/private/monitor.key";
}

table! {
    /// How soon a certificate may expire.
    EXPIRY = "tls_expires_within";
    /// The remaining time that leads to a warning.
    warn: DURATION, example = "21d";
    /// The remaining time that leads to a failure.
    fail: DURATION, example = "7d";
}

table! {
    /// How long the whole answer may take.
    RESPONSE_TIME = "response_time";
    /// The time that leads to a warning.
    warn: DURATION, example = "500ms";
    /// The time that leads to a failure.
    fail: DURATION, example = "2s";
}

fn expiry(reader: &mut Reader<'_, '_>) -> Option<Expiry> {
    let Some(mut table) = reader.table("tls_expires_within") else {
        return reader
            .duration("tls_expires_within")
            .map(|warn| Expiry { warn: Some(warn), fail: None });
    };
    let (warn, fail) = (table.duration("warn"), table.duration("fail"));
    if warn.is_none() && fail.is_none() {
        table.complain("warn", "\"warn\" or \"fail\" is missing", None);
    }
    if fail > warn && warn.is_some() {
        table.complain("fail", "\"fail\" must not be longer than \"warn\"", None);
    }
    Some(Expiry { warn, fail })
}

fn tls_options(reader: &mut Reader<'_, '_>) -> TlsOptions {
    let options = TlsOptions {
        server_name: reader.string("server_name"),
        ca: reader.string("ca"),
        insecure: reader.boolean("insecure"),
    };
    if options.insecure && options.ca.is_some() {
        reader.complain(
            "ca",
            "\"ca\" has no effect with \"insecure\"",
            Some("leave one of them out"),
        );
    }
    options
}

fn identity(reader: &Reader<'_, '_>) -> Option<ClientIdentity> {
    let certificate = reader.string("client_certificate")?;
    Some(ClientIdentity {
        key: reader.string("client_key").unwrap_or_else(|| certificate.clone()),
        certificate,
    })
}

pub(crate) fn response_time(reader: &mut Reader<'_, '_>) -> Thresholds {
    let timeout = reader.millis("timeout");
    let Some(mut table) = reader.table("response_time") else { return Thresholds::default() };
    let found = ordered(&mut table, "warn", "fail", Reader::millis);
    if found.warn.max(found.fail) > timeout && timeout.is_some() {
        table.complain(
            "fail",
            "a threshold is longer than the \"timeout\" of the check",
            Some("raise \"timeout\""),
        );
    }
    found
}
