//! The fields of the [messages between agents](crate::peer_messages) that are about services.

use crate::views::service::LogEnd;
use node_changes::comparison::{Digests, LineDigest};
use protocol::{
    document::template::Facts,
    ledger::incident::NotificationKind,
    record::log_request::SignedLogRequest,
    types::{id::Name, numbered},
};

numbered! {
    pub struct SocketRequest {
        /// As the check names it. A web server chooses its site by that.
        1 => host: String, since Services;
        2 => port: u16, since Services;
        3 => is_http: bool, since Services;
    }
}

numbered! {
    pub struct DescribeRequest {
        1 => service: String, since ServicePages;
    }
}

numbered! {
    pub struct UseRequest {}
}

numbered! {
    pub struct UseResponse {
        1 => resources: Vec<node_changes::shortage::UseReport>, since Shortages;
    }
}

numbered! {
    pub struct ReadLogRequest {
        1 => signed: Option<SignedLogRequest>, since ServicePages;
    }
}

numbered! {
    pub struct ReadLogResponse {
        1 => logs: Vec<LogEnd>, since ServicePages;
    }
}

numbered! {
    pub struct CompareRequest {
        /// A check that passes on the host that is asked, and the services that it involves at the caller.
        1 => check: Option<Name>, since SharedChanges;
        2 => services: Vec<String>, since SharedChanges;
        3 => key: u64, since SharedChanges;
        /// The lines to send. Without any, the answer has the digests of all.
        4 => wanted: Vec<LineDigest>, since SharedChanges;
    }
}

numbered! {
    pub struct CompareResponse {
        1 => digests: Digests, since SharedChanges;
        2 => lines: std::collections::BTreeMap<LineDigest, String>, since SharedChanges;
    }
}

numbered! {
    pub struct InvitingRequest {}
}

numbered! {
    pub struct DiagnoseRequest {
        1 => incident: u64, since Changes;
        /// Asks instead what has happened to a server that the caller uses. The answer only has a cause.
        2 => client: Option<ClientFailure>, since Releases;
    }
}

numbered! {
    /// It has ages, because the clocks of two hosts can differ.
    pub struct ClientFailure {
        1 => port: Option<u16>, since Releases;
        2 => passed_ago: std::time::Duration, since Releases;
        3 => failed_ago: std::time::Duration, since Releases;
        /// Older changes don't matter.
        4 => changed_within: std::time::Duration, since Releases;
        5 => hangs: bool, since Releases;
        /// The check that fails, unless the client offers an undo itself.
        6 => check: Option<Name>, since WaysBack;
    }
}

numbered! {
    /// The fields of a [`Notification`](protocol::agent::Notification).
    pub struct DeliverRequest {
        1 => notifier: Option<Name>, since Protection;
        2 => notice: (u64, u32), since Protection;
        3 => news: Option<NotificationKind>, since Protection;
        4 => peer: String, since Protection;
        5 => runbook: Option<Name>, since Protection;
        6 => title: String, since Protection;
        7 => text: String, since Protection;
        8 => facts: Facts, since Protection;
        9 => others: Vec<(u64, u32, String)>, since Protection;
        10 => job_addresses: String, since Protection;
    }
}

numbered! {
    pub struct DeliverResponse {
        1 => is_delivered: bool, since Protection;
        2 => may_be_delivered: bool, since Protection;
        /// The answer of the channel, or the error.
        3 => detail: String, since Protection;
    }
}

numbered! {
    pub struct ConnectRequest {
        1 => port: u16, since Services;
        /// A new connection to the caller's agent is enough.
        2 => tries_agent: bool, since SharedChanges;
    }
}

numbered! {
    pub struct SurveyRequest {
        /// The host also examines the services that it doesn't watch yet.
        1 => is_for_discovery: bool, since WaysBack;
        /// The host first runs the checks of this revision, and records its files.
        2 => protects: Option<u64>, since OneVerdict;
        /// The host only sends its changes and crashes.
        3 => is_for_events: bool, since Stories;
    }
}

numbered! {
    pub struct ConnectResponse {
        1 => has_connected: bool, since Services;
    }
}
