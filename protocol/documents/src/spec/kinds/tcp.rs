//! `tcp`: a connection, and one exchange over it.

use crate::{
    TextMatch,
    parse::{address, forms::SOCKET, reader::Reader},
    schema::{Table, Value, table},
    spec::{
        connection::{ConnectionSpec, OF_TLS},
        kind::{Kind, Secrets},
        text_match::{BODY_TEXT, TEXT_OR_PATTERN},
    },
};

table! {
    KEYS = "[[check]]" => TcpSpec {
        /// `HOST:PORT`, or `unix://` and a path.
        address: String = |check| check.string("tcp"),
        connection: ConnectionSpec = ConnectionSpec::from_table,
    };
    /// A connection that must be accepted. A Unix socket is `unix:///run/app.sock`.
    tcp: SOCKET, example = "127.0.0.1:5432";
    /// Begins the connection with a TLS handshake.
    tls -> bool: Value::Boolean, since = 6, default = "false", needs = "tcp";
    /// A text to send. `${secret:NAME}` and `${HEARTEN_…}` are replaced by their values.
    send -> Option<String>: BODY_TEXT, since = 6, needs = "tcp", example = "\"PING\\r\\n\"";
    /// A text that the server must send, or a pattern for it. A frozen server still accepts connections, but fails this.
    expect -> Option<TextMatch>: TEXT_OR_PATTERN, since = 6, needs = "tcp", example = "+PONG";
}

impl Kind for TcpSpec {
    const KEYS: Table = KEYS;
    const SINCE: u32 = 4;
    const HAS_METRICS: bool = true;
    const HAS_BOOT_DELAY: bool = true;

    fn secrets(&self) -> Secrets<'_> {
        let may_be_quoted = self.tls || self.send.is_some() || self.expect.is_some();
        Secrets { texts: self.send.iter().collect(), may_be_quoted, ..Secrets::NONE }
    }

    fn validate(reader: &mut Reader<'_, '_>) {
        if reader.text("tcp").is_some_and(|text| address::host_and_port(text).is_err()) {
            reader.needs_format(6, "tcp");
        }
        let has_tls = reader.boolean("tls");
        for key in OF_TLS.into_iter().chain(["tls_expires_within"]) {
            if reader.has(key) && !has_tls {
                reader.complain(
                    key,
                    &format!("\"{key}\" has no effect without TLS"),
                    Some("write tls = true"),
                );
            }
        }
    }
}
