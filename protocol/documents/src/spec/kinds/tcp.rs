//! `tcp`: a connection, and one exchange over it.

use crate::{
    TextMatch,
    network_probes::UNIX,
    parse::{address, forms::SOCKET, reader::Reader},
    schema::{Table, Value, table, words},
    spec::{
        connection::{ConnectionSpec, OF_TLS},
        kind::{Kind, Secrets},
        text_match::{BODY_TEXT, TEXT_OR_PATTERN},
    },
};
use protocol_types::word_enum;

word_enum! {
    /// A protocol that begins in clear text, and then changes to TLS.
    pub enum StartTls {
        Smtp = "smtp",
        Imap = "imap",
        Pop3 = "pop3",
        Ftp = "ftp",
        Ldap = "ldap",
        Postgresql = "postgresql",
    }
}

table! {
    KEYS = "[[check]]" => TcpSpec {
        /// `HOST:PORT`, or `unix://` and a path.
        address: String = |check| check.string("tcp"),
        connection: ConnectionSpec = ConnectionSpec::from_table,
        starttls: Option<StartTls> = |check| Some(check.choice("starttls", &StartTls::WORDS)),
    };
    /// A connection that must be accepted. A Unix socket is `unix:///run/app.sock`.
    tcp: SOCKET, example = "127.0.0.1:5432";
    /// Begins the connection with a TLS handshake.
    tls -> bool: Value::Boolean, since = 6, default = "false", needs = "tcp";
    /// Asks the server of this protocol to change to TLS. `send` and `expect` follow after that.
    starttls: Value::Choice(&words(&StartTls::WORDS)), since = 7, needs = "tcp", example = "smtp";
    /// A text to send. `${secret:NAME}` and `${HEARTEN_…}` are replaced by their values.
    send -> Option<String>: BODY_TEXT, since = 6, needs = "tcp", example = "\"PING\\r\\n\"";
    /// A text that the server must send, or a pattern for it. A frozen server still accepts connections, but fails this.
    expect -> Option<TextMatch>: TEXT_OR_PATTERN, since = 6, needs = "tcp", example = "+PONG";
}

impl TcpSpec {
    pub const fn has_tls(&self) -> bool {
        self.tls || self.starttls.is_some()
    }
}

impl Kind for TcpSpec {
    const KEYS: Table = KEYS;
    const SINCE: u32 = 4;
    const HAS_METRICS: bool = true;
    const HAS_BOOT_DELAY: bool = true;

    fn secrets(&self) -> Secrets<'_> {
        let texts = Vec::from_iter(self.send.iter().chain(&self.connection.proxy));
        let may_be_quoted = self.has_tls() || !texts.is_empty() || self.expect.is_some();
        Secrets { texts, may_be_quoted, ..Secrets::NONE }
    }

    fn validate(reader: &mut Reader<'_, '_>) {
        if reader.text("tcp").is_some_and(|text| address::host_and_port(text).is_err()) {
            reader.needs_format(6, "tcp");
        }
        if reader.has("starttls") && reader.boolean("tls") {
            let hint =
                "use \"tls\" if the server expects TLS from the start, and else \"starttls\"";
            reader.complain("starttls", "\"tls\" and \"starttls\" cannot be combined", Some(hint));
        }
        if reader.has("starttls") && reader.has("expect") && !reader.has("send") {
            let message = "a server sends nothing after STARTTLS until it is asked";
            reader.complain("expect", message, Some("add \"send\", or leave \"expect\" out"));
        }
        if reader.has("proxy") && reader.text("tcp").is_some_and(|text| text.starts_with(UNIX)) {
            reader.complain("proxy", "a proxy can't reach a Unix socket", Some("leave it out"));
        }
        let has_tls = reader.boolean("tls") || reader.has("starttls");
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
