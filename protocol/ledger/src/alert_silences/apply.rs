//! Applies records about silences, within the limits that operators have signed.

use crate::{
    Ledger,
    alert_silences::StoredSilence,
    change_description,
    changes::ChangeKind,
    outcome::{Context, Effect, Outcome},
    statistics::DAY,
};
use protocol_documents::SilencePolicy;
use protocol_records::alert_silence::AlertSilence;
use protocol_types::{
    id::{Name, PeerId},
    refusal::{Prohibition, Refusal},
    time::Timestamp,
};
use std::time::Duration;

/// Expired silences count for a day. So this also limits how fast the audit log can grow.
const SILENCES_MAX: usize = 256;

const STARTS_WITHIN: Duration = DAY.saturating_mul(30);

pub(crate) fn create_silence(
    ledger: &mut Ledger,
    context: &Context,
    silence: &AlertSilence,
    replaces: Option<&Name>,
    client: &str,
) -> Outcome {
    let SilencePolicy { longest, selector, .. } = silence_policy_for(ledger, context.by)?;
    if ledger.silences.contains_key(&silence.id) {
        // The answer was lost, and the host has sent the record again.
        return Ok(Effect::Done);
    }
    if let Some(name) = replaces.filter(|old| !ledger.silences.contains_key(*old)) {
        return Err(Refusal::UnknownMaintenance { name: name.clone() });
    }
    let at = context.at;
    let (starts_at, ends_at) = (silence.starts_at.max(at), silence.ends_at);
    let is_kept = |stored: &StoredSilence| at < stored.silence.ends_at.plus(DAY);
    let named = silence
        .matchers
        .iter()
        .find(|one| one.name == "host" && one.is_equal)
        .map(|one| one.value());
    let excluded = || ledger.roster.hosts().filter(|(_, host)| !selector.fits(&host.labels));
    let checked = if let Some(name) = named
        && excluded().any(|(_, host)| host.info().name.as_str() == name)
    {
        Err(Prohibition::ExcludedHost { host: name.to_owned() })
    } else if ends_at <= starts_at {
        Err(Prohibition::SilenceIsOver)
    } else if starts_at.since(at) > STARTS_WITHIN {
        Err(Prohibition::LateSilence { within: STARTS_WITHIN })
    } else if ends_at.since(starts_at) > longest {
        Err(Prohibition::LongSilence { longest })
    } else if ledger.silences.values().filter(|stored| is_kept(stored)).count() >= SILENCES_MAX {
        Err(Prohibition::TooManySilences { most: SILENCES_MAX })
    } else {
        silence.check().map_err(Prohibition::of)
    };
    checked.map_err(|why| Refusal::Forbidden { why })?;
    ledger.silences.retain(|_, stored| is_kept(stored));
    let mut detail =
        format!("from {client}: {} from {starts_at} to {ends_at}", silence.conditions());
    if let Some(old) = replaces {
        end_silence(ledger, old, at);
        detail += &format!(", instead of {old}");
    }
    audit_silence(
        ledger,
        context,
        ChangeKind::CreateSilence,
        &silence.id,
        detail,
        silence.reason(),
    );
    let silence = AlertSilence { starts_at, ..silence.clone() };
    ledger
        .silences
        .insert(silence.id.clone(), StoredSilence { silence, via: context.by, updated_at: at });
    Ok(Effect::Done)
}

pub(crate) fn expire_silence(
    ledger: &mut Ledger,
    context: &Context,
    id: &Name,
    client: &str,
) -> Outcome {
    if !ledger.silences.contains_key(id) {
        return Err(Refusal::UnknownMaintenance { name: id.clone() });
    }
    silence_policy_for(ledger, context.by)?;
    if end_silence(ledger, id, context.at) {
        audit_silence(
            ledger,
            context,
            ChangeKind::ExpireSilence,
            id,
            format!("from {client}"),
            String::new(),
        );
    }
    Ok(Effect::Done)
}

/// Returns whether the silence was active or pending.
pub(crate) fn end_silence(ledger: &mut Ledger, id: &Name, at: Timestamp) -> bool {
    let stored = ledger.silences.get_mut(id).filter(|stored| at < stored.silence.ends_at);
    let Some(StoredSilence { silence, updated_at, .. }) = stored else { return false };
    (silence.starts_at, silence.ends_at, *updated_at) = (silence.starts_at.min(at), at, at);
    true
}

/// Ends the silences that the documents no longer allow, and those of removed hosts.
pub(crate) fn end_forbidden_silences(ledger: &mut Ledger, at: Timestamp) {
    let is_allowed = |StoredSilence { silence, via, .. }: &StoredSilence| {
        let lasts = silence.ends_at.since(silence.starts_at);
        silence_policy_for(ledger, *via).is_ok_and(|policy| lasts <= policy.longest)
    };
    let forbidden = ledger.silences.iter().filter(|(_, stored)| !is_allowed(stored));
    for id in forbidden.map(|(id, _)| id.clone()).collect::<Vec<_>>() {
        end_silence(ledger, &id, at);
    }
}

fn silence_policy_for(ledger: &Ledger, peer: PeerId) -> Result<SilencePolicy, Refusal> {
    let host = &ledger.roster.known(peer)?.info().name;
    let policy = ledger.settings().silences.clone().filter(|policy| policy.via.contains(host));
    policy.ok_or_else(|| Refusal::Forbidden { why: Prohibition::NoSilences { host: host.clone() } })
}

fn audit_silence(
    ledger: &mut Ledger,
    context: &Context,
    kind: ChangeKind,
    id: &Name,
    detail: String,
    reason: String,
) {
    change_description::audit(
        ledger,
        context,
        (kind, id.to_string(), &reason),
        detail.replace(char::is_control, " "),
    );
}
