//! Passes the key of a browser to the `hearten operator invite` command that waits for it.
//!
//! An invitation grants nothing by itself, because the command has to sign the key. It is only kept in
//! memory, and ends with the command.

use node_api::requests::Acceptance;
use parking_lot::Mutex;
use sha2::{Digest, Sha256};
use std::{collections::BTreeMap, time::Duration};

/// How long an invitation stays open after its command has last asked for the key.
const LASTS: Duration = Duration::from_secs(3);

#[derive(Debug, Default)]
struct Invitation {
    until: Duration,
    acceptance: Option<Acceptance>,
}

#[derive(Debug, Default)]
pub(crate) struct Invitations {
    /// By the hash of their code, so that the duration of a lookup reveals nothing.
    open: Mutex<BTreeMap<[u8; 32], Invitation>>,
    /// Until when another host has an open invitation.
    elsewhere: Mutex<Duration>,
    pub(crate) renewed: tokio::sync::Notify,
}

impl Invitations {
    /// Opens an invitation, or keeps it open. Returns the answer of a browser.
    pub(crate) fn renew(&self, code: &str, now: Duration) -> Option<Acceptance> {
        let mut open = self.open.lock();
        let invitation = open.entry(Sha256::digest(code).into()).or_default();
        invitation.until = now + LASTS;
        let acceptance = invitation.acceptance.clone();
        open.retain(|_, other| other.until > now);
        self.renewed.notify_one();
        acceptance
    }

    pub(crate) fn renew_elsewhere(&self, now: Duration) {
        *self.elsewhere.lock() = now + LASTS;
        self.renewed.notify_one();
    }

    pub(crate) fn is_any_open(&self, now: Duration) -> bool {
        *self.elsewhere.lock() > now || self.open.lock().values().any(|it| it.until > now)
    }

    /// Whether the invitation is open, and no other browser has used it.
    pub(crate) fn accept(&self, code: &str, acceptance: &Acceptance, now: Duration) -> bool {
        let mut open = self.open.lock();
        let invitation = open.get_mut(&<[u8; 32]>::from(Sha256::digest(code)));
        invitation.is_some_and(|it| {
            it.until > now && it.acceptance.get_or_insert_with(|| acceptance.clone()) == acceptance
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invitation_is_for_one_browser_and_ends_with_its_command() {
        let (all, now) = (Invitations::default(), Duration::ZERO);
        assert_eq!(all.renew("code", now), None);
        let [first, second] = [1, 2].map(|key| Acceptance { key: [key; 32], next_code: None });
        assert!(!all.accept("guess", &first, now) && !all.accept("code", &first, LASTS));
        assert!(all.accept("code", &first, now) && !all.accept("code", &second, now));
        assert_eq!(all.renew("code", now), Some(first));
    }
}
