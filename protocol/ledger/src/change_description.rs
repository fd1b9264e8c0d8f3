//! Turns a record that operators have signed into an entry of the audit log.
//!
//! The entry must make sense years later, when the incident, the host and the operator are gone. So it
//! contains their names.

use crate::{
    Ledger, Mesh,
    changes::{Change, ChangeKind, NamedSignature},
    outcome::Context,
};
use protocol_documents::{
    bundle::SignedBundle,
    signatures::{Endorsed, OperatorSignature},
};
use protocol_formats::orders::name_of_hold;
use protocol_records::{
    Author, Record,
    operator_command::Action,
    proposal::Proposal,
    trust_document::{TrustChain, TrustDocument},
};
use protocol_types::{hash_chain::Hex, id::PeerId, operators::Operator};
use std::collections::BTreeSet;

const DETAIL_BYTES_MAX: usize = 1_000;

/// The kind, the subject and the reason of a change.
type Description = (ChangeKind, String, String);

/// Describes a signed record before it is applied, because it may remove its own signer.
pub(crate) fn describe_change(
    ledger: &Ledger,
    context: &Context,
    record: &Record,
) -> Option<Change> {
    let (signed, (kind, subject, reason)) = signed_part(ledger, record)?;
    let (host, signatures) = if let Record::Founded(founding) = record {
        let trust = TrustChain::bootstrap(founding.trust.clone()).ok()?;
        let mesh = Mesh { id: trust.mesh_id(), trust, endorsed: Endorsed::default() };
        (founding.peer.name.to_string(), named(&mesh, founding.trust.signatures.iter().collect()))
    } else {
        (ledger.roster.name(context.by), named(ledger.mesh.as_ref()?, record.signatures()))
    };
    let mut detail = detail(ledger, record).unwrap_or_default();
    detail.truncate(detail.floor_char_boundary(DETAIL_BYTES_MAX));
    detail.shrink_to_fit();
    let (at, signed) = (context.at, Hex(signed));
    Some(Change { at, host, kind, subject, detail, reason, signed, signatures })
}

/// Adds an entry about what a host has done without a signature.
pub(crate) fn audit(
    ledger: &mut Ledger,
    context: &Context,
    (kind, subject, reason): (ChangeKind, String, &str),
    detail: String,
) {
    let (at, host, reason) = (context.at, ledger.roster.name(context.by), reason.to_owned());
    let (signed, signatures) = (Hex(Vec::new()), Vec::new());
    let change = Change { at, host, kind, subject, detail, reason, signed, signatures };
    ledger.changes.add(context.position.index, change);
}

/// The bytes that operators have signed, and what they mean.
fn signed_part(ledger: &Ledger, record: &Record) -> Option<(Vec<u8>, Description)> {
    let version = |kind, document: &TrustDocument| {
        (document.signed_bytes(), (kind, document.trust.version.to_string(), String::new()))
    };
    Some(if let Record::Ordered { order } = record {
        (
            order.order.signed_bytes(),
            describe_action(&order.order.action, |peer| ledger.roster.name(peer)),
        )
    } else if let Record::DocumentsApplied { bundle: SignedBundle { bundle, .. } } = record {
        (
            bundle.signed_bytes(),
            (ChangeKind::Apply, bundle.revision.to_string(), bundle.message.clone()),
        )
    } else if let Record::Proposed { proposal } = record {
        (proposal.signed_bytes(), (ChangeKind::Propose, proposal.id(), String::new()))
    } else if let Record::TrustChanged { trust } = record {
        version(ChangeKind::ChangeTrust, &trust.document)
    } else if let Record::OperatorsChanged { trust, .. } = record {
        version(ChangeKind::ChangeOperators, &trust.document)
    } else if let Record::Founded(founding) = record {
        let first = &founding.trust.document;
        (first.signed_bytes(), (ChangeKind::Found, first.mesh.to_string(), String::new()))
    } else {
        debug_assert!(record.author() != Author::Operators, "each signed record is listed above");
        return None;
    })
}

pub(crate) fn detail(ledger: &Ledger, record: &Record) -> Option<String> {
    let files = |signed: &SignedBundle| {
        Vec::from_iter(protocol_documents::host_index::file_names(&signed.bundle)).join(", ")
    };
    if let Record::DocumentsApplied { bundle } = record {
        return Some(files(bundle));
    }
    if let Record::TrustChanged { trust } | Record::OperatorsChanged { trust, .. } = record {
        return trust_difference(ledger, &trust.document);
    }
    if let Record::Proposed { proposal } = record {
        return match &**proposal {
            Proposal::Documents(signed) => Some(files(signed)),
            Proposal::Trust(signed) => trust_difference(ledger, &signed.document),
            Proposal::Order(signed) => {
                let (kind, subject, reason) =
                    describe_action(&signed.order.action, |peer| ledger.roster.name(peer));
                Some([kind.as_str(), &subject, &reason].join(" ").trim_end().to_owned())
            }
        };
    }
    let incident = ledger.incidents().get(&record.incident()?)?;
    let host = ledger.roster.name(incident.peer);
    let Some(plan) = &incident.plan else { return Some(format!("on {host}")) };
    let step = incident.next_step().filter(|_| incident.asked.is_some());
    let step = step.map(|step| format!("step \"{}\" of ", step.name)).unwrap_or_default();
    Some(format!("{step}runbook {} (revision {}) on {host}", plan.name, incident.revision))
}

fn trust_difference(ledger: &Ledger, next: &TrustDocument) -> Option<String> {
    let (old, new) = (trusted(ledger, &ledger.mesh.as_ref()?.trust.next()), trusted(ledger, next));
    let removed = old.difference(&new).map(|item| format!("removed {item}"));
    let added = new.difference(&old).map(|item| format!("added {item}"));
    Some(removed.chain(added).collect::<Vec<_>>().join(", "))
}

/// Everything in a trust document, in words.
fn trusted(ledger: &Ledger, document: &TrustDocument) -> BTreeSet<String> {
    let short = |key: &[u8; 32]| data_encoding::HEXLOWER.encode(&key[..4]);
    let voters = document.voters.keys().map(|peer| format!("voter {}", ledger.roster.name(*peer)));
    let browsers =
        document.browsers.iter().map(|(name, key)| format!("browser {name} (key {})", short(key)));
    let trust = &document.trust;
    let operators = trust.operators.iter().map(|(name, Operator { key, role, scope })| {
        format!("{} {name} of {scope} (key {})", role.as_str(), short(key))
    });
    let recovery = trust.recovery_key.map(|key| format!("recovery key {}", short(&key)));
    let thresholds = format!("thresholds ({})", trust.thresholds);
    voters.chain(browsers).chain(operators).chain(recovery).chain([thresholds]).collect()
}

/// Names each signer once. The ledger refuses a record that has an invalid signature.
fn named(mesh: &Mesh, signatures: Vec<&OperatorSignature>) -> Vec<NamedSignature> {
    let mut seen = BTreeSet::new();
    let known = signatures.into_iter().filter(|one| mesh.knows(one.key) && seen.insert(one.key));
    let with_name = |one: &OperatorSignature| NamedSignature {
        name: mesh.signer(one.key).name,
        key: Hex(one.key),
        signature: Hex(one.signature.clone()),
    };
    known.map(with_name).collect()
}

pub fn describe_action(action: &Action, host_name: impl Fn(PeerId) -> String) -> Description {
    let note;
    let (kind, subject, reason): (_, _, &str) = match action {
        Action::CreateToken(_) => (ChangeKind::CreateToken, String::new(), ""),
        Action::RemovePeer { peer } => (ChangeKind::RemoveHost, host_name(*peer), ""),
        Action::Freeze { reason } => (ChangeKind::Freeze, String::new(), reason),
        Action::Unfreeze => (ChangeKind::Unfreeze, String::new(), ""),
        Action::Close { incident, reason } => (ChangeKind::Close, incident.to_string(), reason),
        Action::ApproveRequest { incident, reason, .. } => {
            (ChangeKind::Approve, incident.to_string(), reason)
        }
        Action::ApproveStep(approval) => {
            note = approval.note();
            (ChangeKind::Approve, approval.incident.to_string(), &note)
        }
        Action::ExtendHold { hold, reason, .. } => {
            (ChangeKind::ExtendHold, name_of_hold(*hold).to_string(), reason)
        }
        Action::LiftHold { hold } => (ChangeKind::LiftHold, name_of_hold(*hold).to_string(), ""),
        Action::Approve { incident } => (ChangeKind::Approve, incident.to_string(), ""),
        Action::Deny { incident, reason } => (ChangeKind::Deny, incident.to_string(), reason),
        Action::Acknowledge { incident } => (ChangeKind::Acknowledge, incident.to_string(), ""),
        Action::StartMaintenance { name, peers, selector, reason, .. } => {
            let hosts = match peers[..] {
                [] => selector.to_string(),
                [peer] => host_name(peer),
                _ => format!("{} hosts", peers.len()),
            };
            (ChangeKind::StartMaintenance, format!("{name} on {hosts}"), reason)
        }
        Action::EndMaintenance { name } => (ChangeKind::EndMaintenance, name.to_string(), ""),
        Action::RunRunbook { runbook, peer, reason } => {
            (ChangeKind::RunRunbook, format!("{runbook} on {}", host_name(*peer)), reason)
        }
        Action::Upgrade(binary) => (ChangeKind::Upgrade, binary.to_string(), ""),
        Action::RejectProposal { proposal, reason } => {
            (ChangeKind::Reject, proposal.clone(), reason)
        }
        Action::EndAlert { alert, reason } => (ChangeKind::EndAlert, alert.to_string(), reason),
        Action::AllowRemote { operator, is_allowed } => {
            let kind = if *is_allowed { ChangeKind::AllowRemote } else { ChangeKind::ForbidRemote };
            (kind, operator.to_string(), "")
        }
        Action::RenameHost { peer, name } => {
            (ChangeKind::RenameHost, format!("{name}, formerly {}", host_name(*peer)), "")
        }
        Action::PauseRepairs { peer, lasts, reason } => {
            let kind =
                if lasts.is_zero() { ChangeKind::UnpauseRepairs } else { ChangeKind::PauseRepairs };
            (kind, host_name(*peer), reason)
        }
        Action::ReadEvidence { incident, .. } => {
            (ChangeKind::ReadEvidence, incident.to_string(), "")
        }
    };
    (kind, subject, reason.to_owned())
}
