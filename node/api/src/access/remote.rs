//! What an operator may do from outside the mesh: the table gives the role, and this file applies the scope.
//!
//! A call about one host needs that host in the scope. A listing is filtered. Everything else needs the whole mesh.

use super::{Interface, Listed, Who, table};
use crate::{
    Answer, Exit, Failure, Query, Request,
    views::{DocumentRow, IncidentRow, MaintenanceRow, PeerRow, envelope::Row, find_peer},
};
use protocol::{
    agent::Agent,
    ledger::Ledger,
    record::{proposal::Proposal, trust_document::TrustChain},
    types::{
        document_key::DocumentKey,
        id::{IncidentId, Name},
        operators::{Operator, Scope},
    },
};
use serde::Deserialize;
use serde_json::Value;

/// An operator who may call from outside the mesh.
#[derive(Debug, Clone)]
pub struct RemoteOperator {
    pub name: Name,
    pub operator: Operator,
}

fn forbidden(message: String) -> Failure {
    Failure::new(Exit::NotAllowed, message)
}

impl RemoteOperator {
    /// `pinned` is the trust document that this host has verified. The ledger can be a moment ahead of it.
    pub fn identify(pinned: &TrustChain, ledger: &Ledger, key: &[u8; 32]) -> Result<Self, Failure> {
        if pinned.newest().browsers.values().any(|browser| browser == key) {
            return Err(forbidden("the key of a browser only works on the web pages".to_owned()));
        }
        let known = pinned.newest().trust.operator(key);
        let known = known.filter(|known| {
            ledger.mesh().and_then(|mesh| mesh.operators().operator(key)) == Some(*known)
        });
        let Some((name, operator)) = known else {
            return Err(forbidden(match pinned.owner(key) {
                Some(name) => format!("this key of {name} was revoked: name your new key with --key, or ask an admin"),
                None => "this key belongs to no operator: name another one with --key, or ask an admin to add it".to_owned(),
            }));
        };
        if !ledger.remote_operators().contains(name) {
            return Err(forbidden(format!(
                "{name} has no remote access: ask an admin to run `hearten operator remote {name}`"
            )));
        }
        Ok(Self { name: name.clone(), operator: operator.clone() })
    }

    /// Checks the role and the scope. A request for many hosts is narrowed to the scope.
    pub fn authorize(&self, agent: &Agent, request: &mut Request) -> Result<(), Failure> {
        let (Self { name, operator }, call) = (self, request.call().name);
        let rule = table::of(Interface::Remote).find(|rule| rule.name == call);
        let Some(Who::Operator(role)) = rule.map(|rule| rule.who) else {
            return Err(forbidden(
                "this command doesn't work from outside the mesh: run it as root on a host"
                    .to_owned(),
            ));
        };
        if operator.role < role {
            let (has, needs) = (operator.role.as_str(), role.as_str());
            return Err(forbidden(format!(
                "{name} has the role {has}, but this needs {needs}: `hearten operator list` shows whom to ask"
            )));
        }
        check_signers(agent.ledger(), request)?;
        if let Request::CheckHistory { labels, .. } = request {
            let scope = &operator.scope.0;
            labels.extend(
                scope
                    .iter()
                    .filter(|(key, _)| !labels.contains_key(*key))
                    .map(|(a, b)| (a.clone(), b.clone()))
                    .collect::<Vec<_>>(),
            );
        }
        match reach(agent, request, &operator.scope) {
            Some(needed) if !operator.scope.contains(&needed) => Err(forbidden(format!(
                "{name} may only see and act on {}: `hearten host list` and `hearten incident list` show these",
                operator.scope
            ))),
            Some(_) | None => Ok(()),
        }
    }

    /// Removes from a listing what is outside the scope.
    pub fn narrow(&self, agent: &Agent, request: &Request, mut answer: Value) -> Answer {
        let (scope, ledger) = (&self.operator.scope, agent.ledger());
        let (Request::Query(query), false) = (request, *scope == Scope::MESH) else {
            return Ok(answer);
        };
        let has_host =
            |name: &Value| name.as_str().is_some_and(|name| scope.contains(&of_host(agent, name)));
        let has_incident = |id: &Value| {
            IncidentId::deserialize(id)
                .is_ok_and(|id| scope.contains(&ledger.scope_of_incident(id)))
        };
        let has = |kind: &str, row: &Value| {
            let key = DocumentKey::from_text(&format!(
                "{kind}/{}",
                row["name"].as_str().unwrap_or_default()
            ));
            key.is_ok_and(|key| {
                ledger.documents().documents().get(&key).is_some_and(|it| it.concerns(scope))
            })
        };
        let keep = |list: &mut Value, is_visible: &dyn Fn(&Value) -> bool| {
            list.as_array_mut().into_iter().for_each(|rows| rows.retain(is_visible));
        };
        if *query == Query::Peers {
            keep(&mut answer[PeerRow::LIST], &|row| has_host(&row["id"]));
        } else if let Query::Incidents { .. } = query {
            keep(&mut answer[IncidentRow::LIST], &|row| has_incident(&row["id"]));
        } else if *query == Query::Documents {
            keep(&mut answer[DocumentRow::LIST], &|row| {
                has(row["kind"].as_str().unwrap_or_default(), row)
            });
        } else if *query == Query::Checks {
            keep(&mut answer["checks"], &|row| has("check", row));
        } else if *query == Query::Runbooks {
            keep(&mut answer["runbooks"], &|row| has("runbook", row));
        } else if *query == Query::Maintenances {
            let covers = |row: &Value| {
                let mut windows = ledger.whole().into_iter().flat_map(|whole| whole.windows());
                let window = windows.find(|(name, _)| row["name"] == name.as_str());
                let mut hosts = ledger
                    .roster()
                    .hosts()
                    .filter(|(_, host)| scope.contains(&Scope(host.labels.clone())));
                window.is_some_and(|(_, window)| {
                    hosts.any(|(peer, host)| window.is_for(peer, &host.labels))
                })
            };
            keep(&mut answer[MaintenanceRow::LIST], &|row| covers(row) || has("maintenance", row));
        } else if *query == Query::Proposals {
            keep(&mut answer, &|row| {
                Proposal::deserialize(&row[0]["proposal"])
                    .is_ok_and(|it| scope.contains(&ledger.scope_of(&it)))
            });
        } else if let Query::Preview { .. } = query {
            for change in answer["changes"].as_array_mut().into_iter().flatten() {
                keep(&mut change["hosts"], &has_host);
                keep(&mut change["incidents"], &has_incident);
            }
            // They can name other hosts and their labels.
            if answer["warnings"].as_array().is_some_and(|all| !all.is_empty()) {
                answer["warnings"] =
                    ["there are warnings that only operators without a scope can see"].into();
            }
        }
        Ok(answer)
    }
}

/// Refuses what a browser has signed, and unsigned changes in a mesh that wants two people for them.
fn check_signers(ledger: &Ledger, request: &Request) -> Result<(), Failure> {
    let Some(mesh) = ledger.mesh() else { return Ok(()) };
    let is_browser = |key| mesh.signer(key).is_browser;
    if matches!(request, Request::Order { order } if is_browser(order.signature.key))
        || matches!(request, Request::RunCheckOn { request } if is_browser(request.signature.key))
    {
        return Err(forbidden("the key of a browser only works on the web pages".to_owned()));
    }
    let needed = mesh.operators().thresholds.actions;
    if needed > 1 && matches!(request, Request::PauseJob { .. } | Request::ReportAlert { .. }) {
        return Err(forbidden(format!(
            "an action needs {needed} signatures, and this one can't be signed: run it on a host"
        )));
    }
    Ok(())
}

/// An unknown host needs the whole mesh, so the answer doesn't tell which hosts exist.
fn of_host(agent: &Agent, name: &str) -> Scope {
    find_peer(agent, name).map_or(Scope::MESH, |(_, member)| Scope(member.labels.clone()))
}

/// The hosts that a request reads or affects. `None` if its answer is filtered, or if its signature is checked against
/// the scope.
fn reach(agent: &Agent, request: &Request, own: &Scope) -> Option<Scope> {
    let ledger = agent.ledger();
    let of_document = |key: &DocumentKey| {
        let is_hidden = ledger.documents().documents().get(key).is_some_and(|it| !it.concerns(own));
        is_hidden.then_some(Scope::MESH)
    };
    match request {
        Request::Query(query) => match query {
            Query::Mesh
            | Query::MeshAddress
            | Query::Peers
            | Query::Incidents { peer: None, .. }
            | Query::Documents
            | Query::Checks
            | Query::Runbooks
            | Query::Maintenances
            | Query::Proposals
            | Query::Preview { .. } => None,
            Query::Plan { runbook, peer } => {
                let key = DocumentKey {
                    kind: protocol::types::document_key::DocumentKind::Runbook,
                    name: runbook.clone(),
                };
                of_document(&key).or_else(|| Some(of_host(agent, peer)))
            }
            Query::Peer { name: peer }
            | Query::Incidents { peer: Some(peer), .. }
            | Query::Events { peer: Some(peer) }
            | Query::WhyNot { peer, .. } => Some(of_host(agent, peer)),
            Query::Incident { id } | Query::Explain { id } => Some(ledger.scope_of_incident(*id)),
            Query::Document { key } => of_document(key),
            Query::Status
            | Query::Events { peer: None }
            | Query::History
            | Query::RevisionsInUse
            | Query::Difference { .. }
            | Query::Rollback { .. }
            | Query::Alerts
            | Query::Jobs
            | Query::Job { .. }
            | Query::AgentlessHosts
            | Query::RaftMembers
            | Query::Counters
            | Query::Stats { .. }
            | Query::Secrets
            | Query::Sources
            | Query::Past { .. }
            | Query::TrackRecord { .. }
            | Query::Recipients => Some(Scope::MESH),
        },
        Request::Apply { .. } | Request::Order { .. } | Request::Propose { .. } => None,
        Request::Evidence { request, .. } => {
            Some(ledger.scope_of_incident(request.request.incident))
        }
        Request::StepOutput { incident } => Some(ledger.scope_of_incident(*incident)),
        Request::RunCheckOn { request } => Some(of_host(agent, &request.request.host.to_string())),
        Request::CheckHistory { labels, .. } => Some(Scope(labels.clone())),
        // The labels of an alert can name other hosts than its own.
        Request::ReportAlert { .. }
        | Request::Streams
        | Request::RunCheck { .. }
        | Request::TestNotifier { .. }
        | Request::ChangeTrust { .. }
        | Request::ChangeOperators { .. }
        | Request::Invite { .. }
        | Request::InviteEverywhere { .. }
        | Request::KeepDrill { .. }
        | Request::Audit { .. }
        | Request::VerifyAudit
        | Request::RepairAudit
        | Request::Diagnose
        | Request::PauseJob { .. }
        | Request::Upgrade { .. }
        | Request::Leave
        | Request::Ledger
        | Request::RecoverySurvey
        | Request::Recover { .. }
        | Request::PauseHost { .. }
        | Request::Protect { .. }
        | Request::Discover { .. } => Some(Scope::MESH),
    }
}
