//! The fields of the [messages between agents](crate::peer_messages) that are about services.

use crate::views::service::LogEnd;
use node_host::changes::comparison::{Digests, LineDigest};
use protocol::{
    document::template::Facts,
    ledger::incident::NotificationKind,
    record::log_request::SignedLogRequest,
    types::{id::Name, numbered, since},
};

numbered! {
    pub struct SocketRequest {
        /// As the check names it. A web server chooses its site by that.
        1 => host: String, since since::SERVICES;
        2 => port: u16, since since::SERVICES;
        3 => is_http: bool, since since::SERVICES;
    }
}

numbered! {
    pub struct DescribeRequest {
        1 => service: String, since since::SERVICE_PAGES;
    }
}

numbered! {
    pub struct ReadLogRequest {
        1 => signed: Option<SignedLogRequest>, since since::SERVICE_PAGES;
    }
}

numbered! {
    pub struct ReadLogResponse {
        1 => logs: Vec<LogEnd>, since since::SERVICE_PAGES;
    }
}

numbered! {
    pub struct CompareRequest {
        /// A check that passes on the host that is asked, and the services that it involves at the caller.
        1 => check: Option<Name>, since since::SHARED_CHANGES;
        2 => services: Vec<String>, since since::SHARED_CHANGES;
        3 => key: u64, since since::SHARED_CHANGES;
        /// The lines to send. Without any, the answer has the digests of all.
        4 => wanted: Vec<LineDigest>, since since::SHARED_CHANGES;
    }
}

numbered! {
    pub struct CompareResponse {
        1 => digests: Digests, since since::SHARED_CHANGES;
        2 => lines: std::collections::BTreeMap<LineDigest, String>, since since::SHARED_CHANGES;
    }
}

numbered! {
    pub struct InvitingRequest {}
}

numbered! {
    pub struct DiagnoseRequest {
        1 => incident: u64, since since::CHANGES;
        /// Asks instead what has happened to a server that the caller uses. The answer only has a cause.
        2 => client: Option<ClientFailure>, since since::RELEASES;
    }
}

numbered! {
    /// It has ages, because the clocks of two hosts can differ.
    pub struct ClientFailure {
        1 => port: Option<u16>, since since::RELEASES;
        2 => passed_ago: std::time::Duration, since since::RELEASES;
        3 => failed_ago: std::time::Duration, since since::RELEASES;
        /// Older changes don't matter.
        4 => changed_within: std::time::Duration, since since::RELEASES;
        5 => hangs: bool, since since::RELEASES;
        /// The check that fails, unless the client offers an undo itself.
        6 => check: Option<Name>, since since::WAYS_BACK;
    }
}

numbered! {
    /// The fields of a [`Notification`](protocol::agent::Notification).
    pub struct DeliverRequest {
        1 => notifier: Option<Name>, since since::PROTECTION;
        2 => notice: (u64, u32), since since::PROTECTION;
        3 => news: Option<NotificationKind>, since since::PROTECTION;
        4 => peer: String, since since::PROTECTION;
        5 => runbook: Option<Name>, since since::PROTECTION;
        6 => title: String, since since::PROTECTION;
        7 => text: String, since since::PROTECTION;
        8 => facts: Facts, since since::PROTECTION;
        9 => others: Vec<(u64, u32, String)>, since since::PROTECTION;
        10 => job_addresses: String, since since::PROTECTION;
    }
}

numbered! {
    pub struct DeliverResponse {
        1 => is_delivered: bool, since since::PROTECTION;
        2 => may_be_delivered: bool, since since::PROTECTION;
        /// The answer of the channel, or the error.
        3 => detail: String, since since::PROTECTION;
    }
}

numbered! {
    pub struct ConnectRequest {
        1 => port: u16, since since::SERVICES;
        /// A new connection to the caller's agent is enough.
        2 => tries_agent: bool, since since::SHARED_CHANGES;
    }
}

numbered! {
    pub struct SurveyRequest {
        /// The host also examines the services that it doesn't watch yet.
        1 => is_for_discovery: bool, since since::WAYS_BACK;
    }
}

numbered! {
    pub struct ConnectResponse {
        1 => has_connected: bool, since since::SERVICES;
    }
}
