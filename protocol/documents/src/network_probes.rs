//! The settings of checks that talk to a server: `http`, `tcp`, `dns` and `from`.

use protocol_types::word_enum;
use serde::{Deserialize, Serialize};

/// Begins the address of a Unix socket.
pub const UNIX: &str = "unix://";

/// The paths of a client certificate and its key, both in PEM.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientIdentity {
    pub certificate: String,
    pub key: String,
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
