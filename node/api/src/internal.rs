//! The messages between agents in all formats. Only Hearten's own crates use this module.
//!
//! Add variants only at the end, each with one struct of numbered fields.

pub use crate::views::coverage::{CoverageRow, add_surveys};
pub use crate::views::risks::{RiskRow, RisksView};
pub use crate::views::service::{
    ChosenService, LinkedService, LogEnd, ServiceAnswers, ServiceView,
};
pub use crate::views::service_names::{
    checks_of, is_folded, is_name_of, main_checks, service_of, short_name,
};
pub use crate::views::standing_approvals::{ApprovalSubject, StandingApprovalRow};

use crate::peer_messages::{PeerRequest, PeerResponse};
use node_host::{
    changes::{
        Diagnosis,
        comparison::{Digests, LineDigest},
    },
    checks::tools::SocketState,
    internal::ServiceDescription,
    survey::Survey,
};
use protocol::{
    agent::leader::update_turns::{Turn, TurnRequest},
    document::template::Facts,
    internal::{AnyEntry, Envelope, SignedLogRequest},
    ledger::incident::NotificationKind,
    record::pause::Pause,
    types::{
        format::Format,
        id::{Name, PeerId},
        internal::since,
        numbered,
        refusal::Refusal,
    },
};
use serde::{Deserialize, Serialize};

pub type AnyRequest = Envelope<PeerRequest, NewRequest>;
pub type AnyResponse = Envelope<PeerResponse, NewResponse>;

/// Further variants of [`PeerRequest`]. One with the same name means the same.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum NewRequest {
    Propose(AnyEntry),
    ProposeFor(PeerId, AnyEntry),
    /// Asks for a TCP connection to a port of the caller.
    Connect(ConnectRequest),
    Survey(SurveyRequest),
    /// Asks for the delivery of a message that the caller can't deliver.
    Deliver(Box<DeliverRequest>),
    /// Asks for the cause of an incident of the host that is asked.
    Diagnose(DiagnoseRequest),
    /// Says that an invitation is open at the caller. A host whose address is in `web_url` then serves phones.
    Inviting(InvitingRequest),
    /// Asks a healthy host about the settings of its services.
    Compare(CompareRequest),
    /// Asks the leader whether an automatic update may begin, or says how it has ended.
    TakeTurn(TurnRequest),
    /// Asks for what the page of a service shows.
    Describe(DescribeRequest),
    /// Asks for the last lines that a service has logged.
    ReadLog(ReadLogRequest),
    /// Asks whether the request of a check would start a stopped service.
    Socket(SocketRequest),
}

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

/// Further variants of [`PeerResponse`]. They only answer a [`NewRequest`].
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum NewResponse {
    Connect(ConnectResponse),
    Survey(Survey),
    Deliver(DeliverResponse),
    Diagnose(Diagnosis),
    Compare(CompareResponse),
    Turn(Turn),
    Describe(Box<ServiceDescription>),
    ReadLog(ReadLogResponse),
    Socket(SocketState),
}

/// The answer to a change of a pause on the control socket.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangedPause {
    pub logged: bool,
    /// What holds the repairs now. It may be the pause of someone else.
    pub in_effect: Option<Pause>,
}

/// Refuses a new request that some host of a mesh with this format could not read.
pub fn check_format(request: &AnyRequest, format: Format) -> Result<(), Refusal> {
    match request {
        Envelope::Released(_) => Ok(()),
        Envelope::New(NewRequest::Propose(entry) | NewRequest::ProposeFor(_, entry)) => {
            entry.check_format(format)
        }
        // These store nothing, so an older host can simply refuse them.
        Envelope::New(
            NewRequest::Connect(_)
            | NewRequest::Survey(_)
            | NewRequest::Deliver(_)
            | NewRequest::Diagnose(_)
            | NewRequest::Inviting(_)
            | NewRequest::Compare(_)
            | NewRequest::TakeTurn(_)
            | NewRequest::Describe(_)
            | NewRequest::ReadLog(_)
            | NewRequest::Socket(_),
        ) => Ok(()),
    }
}

/// A released entry gets the released request.
pub fn propose(entry: AnyEntry) -> AnyRequest {
    match entry.narrow() {
        Envelope::Released(entry) => PeerRequest::Propose(entry).into(),
        Envelope::New(entry) => Envelope::New(NewRequest::Propose(entry)),
    }
}

/// Like [`propose`], for the entry of a host with a slice.
pub fn propose_for(member: PeerId, entry: AnyEntry) -> AnyRequest {
    match entry.narrow() {
        Envelope::Released(entry) => PeerRequest::ProposeFor(member, entry).into(),
        Envelope::New(entry) => Envelope::New(NewRequest::ProposeFor(member, entry)),
    }
}

/// The response to a request that has only released ones.
pub fn released(response: AnyResponse) -> PeerResponse {
    match response {
        Envelope::Released(response) => response,
        Envelope::New(_) => PeerResponse::Refused("it sent an unexpected answer".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::access::{Listed, table::CALLS};
    use protocol::{
        codec,
        record::{
            Entry, Record,
            internal::{NewRecord, RecordFields},
        },
        types::time::Timestamp,
    };

    #[test]
    fn only_a_new_record_needs_a_new_request_and_format_7() {
        let by = PeerId::from_random(1);
        let old = Entry { at: Timestamp::default(), by, term: 1, record: Record::LogKeepalive };
        let record = NewRecord::Extended(Record::LogKeepalive.into(), RecordFields::default());
        let new = AnyEntry { record: Envelope::New(record), ..old.clone().into() };
        assert_eq!(
            codec::encode(&propose(old.clone().into())),
            codec::encode(&PeerRequest::Propose(old))
        );
        for (request, number) in [(propose(new.clone()), 0), (propose_for(by, new), 1)] {
            assert_eq!(codec::encode(&request)[..3], [1, 250, number]);
            assert!(check_format(&request, Format(6)).is_err());
            assert_eq!(check_format(&request, Format(7)), Ok(()));
            assert!(CALLS.contains(&request.call()));
        }
    }
}
