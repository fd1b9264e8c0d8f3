//! Which hosts can deliver the messages of a notifier.

use crate::{
    agent::context::AgentContext,
    document::Notifier,
    types::id::{Name, PeerId},
};

/// The fact with the notifiers whose secrets a host lacks: `NOTIFIER=SECRET`, separated by spaces.
const LACKS_SECRETS: &str = "lacks_secrets";

/// Keeps the health report small.
const REPORTED_MAX: usize = 8;

const COURIERS_MAX: usize = 3;

/// The fact for these notifiers, each with a secret that this host lacks.
pub fn fact(lacking: impl Iterator<Item = (Name, Name)>) -> Option<(String, String)> {
    let pairs: Vec<_> = lacking
        .take(REPORTED_MAX)
        .map(|(notifier, secret)| format!("{notifier}={secret}"))
        .collect();
    (!pairs.is_empty()).then(|| (LACKS_SECRETS.to_owned(), pairs.join(" ")))
}

impl AgentContext {
    /// A secret of this notifier that a host has reported as missing.
    pub(super) fn lacked_secret(&self, peer: PeerId, notifier: &Name) -> Option<Name> {
        let mut pairs = self.view.report(peer)?.facts.get(LACKS_SECRETS)?.split(' ');
        let secret =
            pairs.find_map(|pair| pair.strip_prefix(notifier.as_str())?.strip_prefix('='))?;
        Name::parse(secret).ok()
    }

    /// The hosts to ask in turn if this one can't deliver a message. They only listen to hosts that may vote.
    pub fn couriers(&self, notifier: &Name) -> Vec<PeerId> {
        if !self.ledger.may_vote(self.info.id) {
            return Vec::new();
        }
        let mut others = self.gossiping_members();
        others.retain(|(peer, _)| {
            *peer != self.info.id
                && self.view.is_alive(*peer) == Some(true)
                && self.lacked_secret(*peer, notifier).is_none()
        });
        // Another zone may have another way out.
        let zone = self.ledger.roster().member(self.info.id).map(|own| own.zone());
        others.sort_by_key(|(peer, member)| {
            (Some(member.zone()) == zone, !self.ledger.may_vote(*peer))
        });
        others.into_iter().map(|(peer, _)| peer).take(COURIERS_MAX).collect()
    }

    /// The notifier for the message of another host. With a forged one, that host could read the secrets of this one.
    pub fn signed_notifier(&self, name: &Name) -> Option<Notifier> {
        let notifier = self.ledger.documents().notifier(name)?;
        (self.is_signed_notifier(notifier) && notifier.is_a_way()).then(|| notifier.clone())
    }
}
