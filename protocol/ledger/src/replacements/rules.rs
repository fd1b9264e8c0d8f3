//! Applies the records with which a new machine replaces a host.

use crate::{
    Ledger,
    apply::incident_lifecycle,
    change_description,
    changes::ChangeKind,
    incident::{Fact, Incident},
    outcome::{Context, Effect, Outcome},
    replacements::Replacement,
};
use protocol_documents::{Document, bundle::SignedBundle, diff::Change};
use protocol_records::{Trigger, Unhandled, token::TokenId};
use protocol_types::{
    document_key::{DocumentKey, DocumentKind},
    id::{IncidentId, Name, PeerId},
    operators::{Role, Scope},
    peer_info::PeerInfo,
    refusal::{Prohibition, Refusal, Violation},
    time::Timestamp,
};
use std::collections::BTreeMap;

impl Ledger {
    /// Refuses to treat a host as silent while a step replaces it.
    pub fn check_not_replaced(&self, peer: PeerId, at: Timestamp) -> Result<(), Refusal> {
        let of_host = self.incidents.under_repair(at).filter(|one| one.latest_target() == peer);
        match of_host.filter_map(Incident::awaits_host_until).find(|until| at < *until) {
            Some(until) => Err(Refusal::AwaitingHost { host: self.roster.name(peer), until }),
            None => Ok(()),
        }
    }

    /// The host that this token replaces, or has replaced.
    pub fn replacement(&self, token: TokenId) -> Option<(PeerId, &Replacement)> {
        let found = self.replacements.iter().find(|(_, one)| one.token == token);
        found.map(|(host, replacement)| (*host, replacement))
    }

    /// Checks whether a machine with this name can use the token now. Returns the host that it
    /// replaces, and the incident.
    pub fn replaceable(
        &self,
        token: TokenId,
        name: &Name,
        at: Timestamp,
    ) -> Result<(PeerId, IncidentId), Refusal> {
        let (host, offer) = self.replacement(token).ok_or(Refusal::TokenUnknown)?;
        if offer.is_used {
            return Err(Refusal::TokenUsed);
        }
        let incident = self.incidents.all.get(&offer.incident).ok_or(Refusal::TokenUnknown)?;
        let attempt = incident.attempts.iter().find(|one| one.number == offer.attempt);
        let attempt = attempt.ok_or(Refusal::TokenUnknown)?;
        let expired = incident.joins_until(attempt).ok_or(Refusal::TokenUnknown)?;
        // A step that still runs may already have wiped the host.
        let closed = incident.closed_at.filter(|_| attempt.ended_at.is_some());
        let expired = closed.map_or(expired, |closed| closed.min(expired));
        if at >= expired {
            return Err(Refusal::TokenExpired { expired });
        }
        let bound_to = self.roster.known(host)?.info().name.clone();
        if bound_to != *name {
            return Err(Refusal::TokenBound { bound_to });
        }
        Ok((host, incident.id))
    }
}

pub(crate) fn offer_replacement(
    ledger: &mut Ledger,
    context: &Context,
    (id, number): (IncidentId, u32),
    (token, verifying_key): (TokenId, [u8; 32]),
) -> Outcome {
    let incident = ledger.incidents.known(id)?;
    let is_entitled = incident.in_flight().is_some_and(|attempt| {
        (attempt.number, attempt.worker) == (number, context.by)
            && incident.joins_until(attempt).is_some()
    });
    if !is_entitled {
        let why = Violation::NotReplacing;
        return Err(Refusal::NotAllowed { by: context.by, why });
    }
    let host = incident.latest_target();
    // A used token is remembered as long as its incident, so that its refusal can say so.
    ledger.replacements.retain(|_, one| ledger.incidents.all.contains_key(&one.incident));
    let mut offers = ledger.replacements.values();
    if offers.any(|one| (one.incident, one.attempt) == (id, number) && one.is_used) {
        return Err(Refusal::TokenUsed);
    }
    let offer = Replacement { incident: id, attempt: number, token, verifying_key, is_used: false };
    ledger.replacements.insert(host, offer);
    Ok(Effect::Done)
}

pub(crate) fn replace_host(
    ledger: &mut Ledger,
    context: &Context,
    token: TokenId,
    info: &PeerInfo,
) -> Outcome {
    let (old, id) = ledger.replaceable(token, &info.name, context.at)?;
    let (new, had_vote) = (info.id, ledger.may_vote(old));
    ledger.roster.replace(&ledger.documents, context.at, old, info)?;
    ledger.replacements.entry(old).and_modify(|offer| offer.is_used = true);
    let store = &mut ledger.incidents;
    for open in &store.open {
        store.all.entry(*open).and_modify(|incident| incident.follow_host(old, new));
    }
    let incident = store.known_mut(id)?;
    incident.note(context.at, context.by, Fact::Replaced(new));
    if incident.peer == old {
        incident.peer = new;
        let subject = crate::incident::Subject::of(&incident.trigger);
        store.latest.remove(&(old, subject.clone()));
        store.latest.insert((new, subject), id);
    }
    // Otherwise, a fault that survives the installation would cause the next one at once.
    let cooldowns: Vec<_> = store.last_repair_at.extract_if(.., |key, _| key.1 == old).collect();
    store
        .last_repair_at
        .extend(cooldowns.into_iter().map(|((runbook, _, kind), at)| ((runbook, new, kind), at)));
    if let Some(until) = store.settling.remove(&old) {
        store.settling.insert(new, until);
    }
    let detail = format!("by a step of {id}; old ID {old}, new ID {new}");
    change_description::audit(
        ledger,
        context,
        (ChangeKind::ReplaceHost, info.name.to_string(), ""),
        detail,
    );
    if had_vote {
        let summary = format!(
            "the mesh may not survive the loss of another voter; run `hearten host promote {}`",
            info.name
        );
        let trigger = Trigger::Unhandled { problem: Unhandled::Vote, since: context.at, summary };
        incident_lifecycle::open(ledger, context, new, &trigger)?;
    }
    Ok(Effect::Done)
}

/// A token admits a host, so an admin has to sign a change of the runbooks and ladders that
/// create one.
pub(crate) fn check_replacing_documents(
    ledger: &Ledger,
    signed: &SignedBundle,
    after: &BTreeMap<DocumentKey, Document>,
    changes: &[Change],
) -> Result<(), Refusal> {
    let runbook_replaces = |name: &Name| {
        let key = DocumentKey { kind: DocumentKind::Runbook, name: name.clone() };
        matches!(after.get(&key), Some(Document::Runbook(runbook))
                if runbook.steps.iter().any(|step| step.replaces_host))
    };
    let replaces = |key: &&DocumentKey| match after.get(*key) {
        Some(Document::Ladder(ladder)) => {
            ladder.levels.iter().any(|level| runbook_replaces(&level.runbook))
        }
        Some(_) | None => key.kind == DocumentKind::Runbook && runbook_replaces(&key.name),
    };
    let Some(key) = changes.iter().map(|change| &change.key).find(replaces) else {
        return Ok(());
    };
    let trust = ledger.mesh.as_ref().ok_or(Refusal::NotFounded)?.operators();
    if signed.signatures.iter().any(|one| trust.permits(&one.key, Role::Admin, &Scope::MESH)) {
        return Ok(());
    }
    let why = Prohibition::ReplacesHost { key: key.clone() };
    Err(Refusal::Forbidden { why })
}
