//! The settings of checks that talk to a server: `http`, `tcp`, `dns` and `from`.

use protocol_types::word_enum;
use serde::{Deserialize, Serialize};

pub use crate::stored::probe::{DnsProbe, RequestOptions, SocketProbe, Viewpoints};

/// Begins the address of a Unix socket.
pub const UNIX: &str = "unix://";

/// The paths of a client certificate and its key, both in PEM.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientIdentity {
    pub certificate: String,
    pub key: String,
}

/// A field that an answer must have.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JsonTest {
    /// A JSON pointer.
    pub at: String,
    /// The allowed values, as text. Empty allows all.
    pub is: Vec<String>,
    pub min: Option<u32>,
    pub max: Option<u32>,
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
