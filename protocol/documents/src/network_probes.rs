//! The settings of checks that talk to a server: `http`, `tcp`, `dns` and `from`.

use crate::{Expiry, TextMatch, Thresholds, TlsOptions};
use protocol_types::{id::Name, word_enum};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Begins the address of a Unix socket.
pub const UNIX: &str = "unix://";

/// The settings of an `http` check beyond a plain GET request and its status.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct RequestOptions {
    pub tls: TlsOptions,
    pub identity: Option<ClientIdentity>,
    /// Default: GET.
    pub method: Option<String>,
    pub headers: BTreeMap<String, String>,
    pub body: Option<String>,
    /// A user, and the secret with the password.
    pub login: Option<(String, Name)>,
    /// The first and last status of each range. If there are any, they replace the single status.
    pub statuses: Vec<(u16, u16)>,
    pub follows_redirects: bool,
    pub json: Option<JsonTest>,
    pub response_millis: Thresholds,
}

/// The paths of a client certificate and its key, both in PEM.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ClientIdentity {
    pub certificate: String,
    pub key: String,
}

/// A field that an answer must have.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct JsonTest {
    /// A JSON pointer.
    pub at: String,
    /// The allowed values, as text. Empty allows all.
    pub is: Vec<String>,
    pub min: Option<u32>,
    pub max: Option<u32>,
}

/// A connection, and one exchange over it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct SocketProbe {
    /// `HOST:PORT`, or [`UNIX`] and a path.
    pub address: String,
    pub tls: Option<TlsOptions>,
    pub identity: Option<ClientIdentity>,
    pub tls_expires_within: Option<Expiry>,
    pub send: Option<String>,
    pub expect: Option<TextMatch>,
    pub response_millis: Thresholds,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct DnsProbe {
    pub name: String,
    pub record_type: RecordType,
    /// `HOST` or `HOST:PORT`. Default: the servers of the host.
    pub server: Option<String>,
    /// Each of these must be among the records.
    pub expect: Vec<String>,
    pub uses_tcp: bool,
    /// Whether a refusal or an answer without records passes.
    pub accepts_any_reply: bool,
    pub response_millis: Thresholds,
}

word_enum! {
    pub enum RecordType {
        A = "A",
        Aaaa = "AAAA",
        Cname = "CNAME",
        Mx = "MX",
        Ns = "NS",
        Ptr = "PTR",
        Soa = "SOA",
        Srv = "SRV",
        Txt = "TXT",
    }
}

/// How many hosts run a check, and whose problem its failure is.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Viewpoints {
    pub hosts: u32,
    pub agree: u32,
    /// The host to repair. Without it, one of the hosts that see the failure stands in.
    pub host: Option<Name>,
}
