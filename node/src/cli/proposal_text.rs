//! Describes a proposal for its reviewer.
//!
//! The text shows everything that a signature would cover. The agent only supplies the old state and
//! the names of hosts, so it can't hide a line.

use super::{documents, format::table, session::Session};
use data_encoding::HEXLOWER;
use node_api::{
    Exit, Failure, Query,
    views::{MeshView, PeerRow, PreviewView, documents::DocumentView},
};
use protocol::{
    document::{bundle::Bundle, parse::parse, source_text::written},
    formats::orders,
    record::{
        operator_command::{Action, Approval},
        proposal::Proposal,
        token::TokenGrant,
        trust_document::TrustDocument,
    },
    types::{document_key::DocumentKey, id::PeerId, operators::Operator, time::format_span},
};
use similar::TextDiff;

pub(super) fn describe(
    session: &Session,
    mesh: &MeshView,
    proposal: &Proposal,
) -> Result<String, Failure> {
    let hosts: Vec<PeerRow> = session.rows(Query::Peers)?;
    let host = |id: &PeerId| {
        let row = hosts.iter().find(|row| row.id == *id);
        row.map_or_else(|| id.to_string(), |row| format!("{} ({id})", row.name))
    };
    Ok(match proposal {
        Proposal::Documents(signed) => {
            documents::reach(&signed.bundle, mesh.canary.as_ref())
                + &revision(session, &signed.bundle)?
        }
        Proposal::Trust(signed) => {
            compare(&trust(&mesh.chain.next(), host), &trust(&signed.document, host))
        }
        Proposal::Order(signed) => {
            let action = table::one_line(&action(&signed.order.action, host));
            format!("{action}\nthis order expires at {}\n", signed.order.expires)
        }
    })
}

/// All lines of both texts, with `-` before removed lines and `+` before new ones.
fn compare(old: &str, new: &str) -> String {
    let diff = TextDiff::from_lines(old, new);
    diff.iter_all_changes().map(|line| format!("{} {line}", line.tag())).collect()
}

fn revision(session: &Session, bundle: &Bundle) -> Result<String, Failure> {
    let preview: PreviewView =
        session.ask_for(Query::Preview { sources: bundle.sources.clone() })?;
    let current = |key: DocumentKey| match session.ask_for::<DocumentView>(Query::Document { key })
    {
        Ok(document) => Ok(document.text.unwrap_or_default()),
        Err(failure) if failure.exit_code == Exit::NotFound => Ok(String::new()),
        Err(failure) => Err(failure),
    };
    let mut text = format!("revision {}:\n", bundle.revision);
    text.extend(preview.changes.iter().map(super::dry_run::touch));
    text.extend(preview.warnings.iter().map(|warning| format!("warning: {warning}\n")));
    for source in &bundle.sources {
        let texts = written(source);
        if parse(source).is_ok_and(|parsed| parsed.len() == texts.len()) {
            for (key, new) in texts {
                text += &format!("\n{}", compare(&current(key)?, &new.text));
            }
        } else {
            // The file can't be split into its documents.
            text += &format!("\n{}", compare("", &source.text));
        }
    }
    Ok(text)
}

fn trust(document: &TrustDocument, host: impl Fn(&PeerId) -> String) -> String {
    let TrustDocument { mesh, nonce: _, continues: _, epoch, trust, voters, browsers } = document;
    let id = |key: &[u8; 32]| HEXLOWER.encode(&key[..8]);
    let mut lines = vec![
        format!("mesh {mesh}, version {}", trust.version),
        format!("epoch {}", epoch.id),
        format!("signatures needed: {}", trust.thresholds),
    ];
    lines.extend(trust.operators.iter().map(|(name, Operator { key, role, scope })| {
        format!("operator {name}, key {}: {} for {scope}", id(key), role.as_str())
    }));
    lines.extend(
        trust
            .recovery_key
            .map(|key| format!("recovery key {}, which can do anything alone", id(&key))),
    );
    lines.extend(browsers.iter().map(|(name, key)| format!("browser {name}, key {}", id(key))));
    lines.extend(voters.iter().map(|(peer, key)| format!("voter {}, key {}", host(peer), id(key))));
    lines.iter().map(|line| table::one_line(line) + "\n").collect()
}

fn action(action: &Action, host: impl Fn(&PeerId) -> String) -> String {
    match action {
        Action::CreateToken(TokenGrant { uses, expires, name, votes_under, .. }) => {
            let name = name.as_ref().map_or("any", |name| name.as_str());
            let votes = if votes_under.is_some() { "yes, until three hosts may" } else { "no" };
            format!(
                "create a join token until {expires}; hosts: {uses}; name: {name}; may vote: {votes}"
            )
        }
        Action::RemovePeer { peer } => format!("remove host {}", host(peer)),
        Action::Freeze { reason } => format!("freeze all repairs: {reason}"),
        Action::Unfreeze => "allow repairs again, and release the storm brake".to_owned(),
        Action::Close { incident, reason } => format!("close {incident}: {reason}"),
        Action::Approve { incident } => format!("approve any step of {incident}"),
        Action::ApproveRequest { .. } | Action::ApproveStep(_) => {
            let approval = orders::approval(action).unwrap_or_else(|| unreachable!("it is one"));
            let (note, Approval { incident, runbook, host, step, .. }) =
                (approval.note(), approval);
            format!(
                "approve step {} of runbook {runbook} for {host}{}{note}; see `hearten incident explain {incident}`",
                step.saturating_add(1),
                if note.is_empty() { "" } else { ": " }
            )
        }
        Action::ExtendHold { hold, until, reason } => {
            format!("extend {} until {until}: {reason}", orders::name_of_hold(*hold))
        }
        Action::LiftHold { hold } => {
            format!("lift {}: see `hearten hold list`", orders::name_of_hold(*hold))
        }
        Action::Deny { incident, reason } => format!("deny the step of {incident}: {reason}"),
        Action::Acknowledge { incident } => format!("acknowledge {incident}"),
        Action::StartMaintenance { name, peers, selector, until, reason } => {
            let hosts = match (&peers[..], selector.0.is_empty()) {
                ([], true) => "all hosts".to_owned(),
                ([], false) => selector.to_string(),
                _ => peers.iter().map(host).collect::<Vec<_>>().join(", "),
            };
            format!("start maintenance \"{name}\" on {hosts} until {until}: {reason}")
        }
        Action::EndMaintenance { name } => format!("end maintenance \"{name}\""),
        Action::RunRunbook { runbook, peer, reason } => {
            format!("run runbook \"{runbook}\" on {}: {reason}", host(peer))
        }
        Action::EndAlert { alert, reason } => format!("end alert {alert}: {reason}"),
        Action::AllowRemote { operator, is_allowed: true } => {
            format!("let {operator} work from outside the mesh")
        }
        Action::AllowRemote { operator, is_allowed: false } => {
            format!("end the remote access of {operator}")
        }
        Action::RenameHost { peer, name } => format!("rename host {} to {name}", host(peer)),
        Action::PauseRepairs { peer, lasts, .. } if lasts.is_zero() => {
            format!("end the pause of {}", host(peer))
        }
        Action::PauseRepairs { peer, lasts, reason } => {
            format!("pause the repairs of {} for {}: {reason}", host(peer), format_span(*lasts))
        }
        Action::ReadEvidence { incident, .. } => format!("read the evidence of {incident}"),
        Action::Upgrade(binary) => format!("run {binary} as the agent on all hosts"),
        Action::RejectProposal { proposal, reason } => format!("reject {proposal}: {reason}"),
    }
}
