//! The table of all calls.
//!
//! **Invariant:** no call is missing. A new variant of these enums doesn't compile without a row, and
//! the HTTP server refuses a route without one. So does the server for remote calls.

use super::rule::{
    Call, Interface, Listed,
    Who::{
        Anyone, Applicant, Group, Member, NoOne, Operator, Owner, Reader, ScriptReader,
        SecretHolder, Sender, SenderWithKey, Silencer, Voter,
    },
};
use crate::{
    host_requests::HostRequest,
    peer_messages::PeerRequest,
    requests::{Query, Request},
};
use node_net::StreamKind;
use protocol::{
    record::operator_command::Action,
    types::operators::Role::{Admin, Approver, Author, Viewer},
};

/// Defines [`CALLS`], and implements [`Listed`] with a `match` over the same rows.
macro_rules! calls {
    (
        [$($interface:ident: $request:ident $(or $inner:ident)? { $($who:expr => $($variant:ident)+,)+ })+]
        Remote { $($role:expr => $($remote:ident)+,)+ }
        Http { $($client:expr => $($route:literal)+,)+ }
    ) => {
        pub static CALLS: &[Call] = &[
            $($($(Call { interface: Interface::$interface, name: stringify!($variant), who: $who },)+)+)+
            $($(Call { interface: Interface::Remote, name: stringify!($remote), who: $role },)+)+
            $($(Call { interface: Interface::Http, name: $route, who: $client },)+)+
        ];

        $(impl Listed for $request {
            fn call(&self) -> Call {
                // If a pattern is not covered here, add the variant to the table below.
                let (name, who) = match self {
                    $($(Self::$variant { .. } => (stringify!($variant), $who),)+)+
                    $(Self::$inner(inner) => return inner.call(),)?
                };
                Call { interface: Interface::$interface, name, who }
            }
        })+
    };
}

calls! {
    [
        Control: Query {
            Group => Status Peers Peer Incidents Incident Explain WhyNot Documents Document History
                Mesh RevisionsInUse Proposals Preview Difference Rollback Checks Runbooks Plan
                Maintenances Alerts Jobs Job AgentlessHosts RaftMembers Counters Stats Secrets
                Recipients MeshAddress Sources Past TrackRecord Events,
        }
        Control: Request or Query {
            Group => Streams RunCheck TestNotifier Invite PauseJob ReportAlert Audit VerifyAudit
                Diagnose Discover StepOutput CheckHistory InviteEverywhere KeepDrill Protect,
            Owner => Leave RepairAudit Ledger RecoverySurvey Upgrade PauseHost,
            Operator(Viewer) => Evidence,
            Operator(Approver) => Order Propose RunCheckOn,
            Operator(Author) => Apply,
            Operator(Admin) => ChangeTrust ChangeOperators Recover,
        }
        Control: HostRequest {
            Group => OwnHolds Settle Service Use,
            Owner => UpdateTurn PauseQuietly PreviewUndo Undo Trial Risks ChangePause OwnLog,
            Operator(Viewer) => ReadLog,
        }
        Order: Action {
            Operator(Approver) => Freeze Unfreeze Close Approve ApproveRequest ApproveStep Deny Acknowledge
                ExtendHold LiftHold
                StartMaintenance EndMaintenance RunRunbook EndAlert RejectProposal PauseRepairs ReadEvidence,
            Operator(Admin) => CreateToken RemovePeer Upgrade AllowRemote RenameHost,
        }
        Stream: StreamKind {
            Applicant => Join,
            Member => Gossip Follow Forward Probe,
            Voter => Raft,
        }
        Peer: PeerRequest {
            Member => Propose Hear Probe Join KeepEvidence Evidence Suspect Time ReadIndex Troubles Trust
                Confirm NewestStart AuditCheckpoint AuditActions AuditRejections Epoch Clocks
                Upgrade BinaryPart MissingSecrets Inventory RunCheck StepOutput History
                OrderedEvidence Invitation Uplink AllUplinks ProbeFar LookUp Connect Survey Diagnose
                Inviting Compare TakeTurn Describe ReadLog Socket Use,
            Voter => Cause KeepDrill OwnUplinks ProposeFor ExpectEntry Deliver,
        }
    ]
    Remote {
        Operator(Viewer) => Status Peers Peer Incidents Incident Explain WhyNot Documents Document
            History Mesh RevisionsInUse Proposals Preview Difference Rollback Checks Runbooks Plan
            Maintenances Alerts Jobs Job AgentlessHosts RaftMembers Counters Stats Secrets
            Recipients MeshAddress Streams Audit VerifyAudit Diagnose StepOutput CheckHistory
            Evidence Sources Past TrackRecord Events,
        Operator(Approver) => Order Propose RunCheckOn TestNotifier PauseJob ReportAlert KeepDrill,
        Operator(Author) => Apply Discover Protect,
        Operator(Admin) => ChangeTrust ChangeOperators Invite InviteEverywhere,
        NoOne => Leave RepairAudit Ledger RecoverySurvey Recover Upgrade PauseHost RunCheck
            OwnHolds Settle UpdateTurn PauseQuietly PreviewUndo Undo Trial Risks ChangePause Service
            OwnLog ReadLog Use,
    }
    Http {
        Anyone => "GET /" "GET /ping" "GET /livez" "GET /readyz" "GET /style.css" "GET /live.js"
            "GET /sign.js" "GET /v1/openapi.json",
        SecretHolder => "ANY /ping/{uuid}" "GET /v1/operation" "POST /v1/report",
        Sender => "POST /v1/alertmanager" "PUT /v1/alertmanager" "POST /api/v2/alerts"
            "POST /v1/reception"
            "POST /v1/passive" "POST /v1/intake/{name}" "GET /reservation" "POST /reservation"
            "POST /checkin" "POST /snooze" "POST /checkout" "GET /status" "POST /status"
            "GET /badguests" "GET /nodes" "GET /is-coordinator" "POST /echo",
        SenderWithKey => "ANY /ping/{token}/{name}" "POST /" "POST /http" "POST /vote"
            "GET /heartbeats" "DELETE /heartbeats" "GET /history",
        Reader => "GET / (web page)" "GET /hosts" "GET /hosts/{name}" "GET /runbooks" "GET /jobs"
            "GET /checks" "GET /checks/{name}" "GET /drill" "GET /services"
            "GET /incidents" "GET /sign-in" "GET /metrics" "GET /counters" "GET /v1/status"
            "GET /v1/incidents" "GET /v1/hosts" "GET /v1/checks" "GET /v1/runbooks" "GET /v1/jobs"
            "GET /v1/alerts" "GET /v1/documents" "GET /v1/stats" "GET /v1/changes" "POST /actions"
            "POST /actions/prepare" "POST /actions/submit" "POST /actions/sign-in"
            "GET /api/v2/alerts" "GET /api/v2/silences" "GET /api/v2/silence/{id}",
        ScriptReader => "GET /runbooks/{name}" "GET /incidents/{id}",
        Silencer => "POST /api/v2/silences" "DELETE /api/v2/silence/{id}",
    }
}

/// The calls of one interface.
pub fn of(interface: Interface) -> impl Iterator<Item = &'static Call> {
    CALLS.iter().filter(move |call| call.interface == interface)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_command_has_one_remote_rule_and_those_of_root_are_refused() {
        for call in of(Interface::Control) {
            let rules: Vec<_> =
                of(Interface::Remote).filter(|remote| remote.name == call.name).collect();
            let [remote] = rules[..] else { panic!("{call:?} has the rules {rules:?}") };
            assert!(matches!(remote.who, Operator(_) | NoOne));
            assert!(call.who != Owner || remote.who == NoOne, "{call:?}");
            assert!(
                !matches!(call.who, Operator(_)) || [call.who, NoOne].contains(&remote.who),
                "{call:?}"
            );
        }
    }
}
