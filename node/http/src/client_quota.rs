//! Shares a limited resource between clients: connections, waiting events or large bodies.
//!
//! A client cannot use more than what is still free. So a single client can use half of the
//! resource, two busy clients can use a third each, and there is always some left for a new client.

use crate::client::Sender;
use parking_lot::Mutex;
use std::{collections::BTreeMap, sync::Arc};

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{client} already uses {used} of {total}; the rest is for other clients")]
pub(crate) struct QuotaExceeded {
    pub(super) client: Sender,
    pub(super) used: usize,
    pub(super) total: usize,
}

#[derive(Debug)]
struct Usage {
    free: usize,
    clients: BTreeMap<Sender, usize>,
}

#[derive(Debug, Clone)]
pub(super) struct ClientQuota {
    total: usize,
    usage: Arc<Mutex<Usage>>,
}

impl ClientQuota {
    pub(super) fn new(total: usize) -> Self {
        let usage = Usage { free: total, clients: BTreeMap::new() };
        Self { total, usage: Arc::new(Mutex::new(usage)) }
    }

    /// Reserves `count` units until the result is dropped.
    pub(super) fn take(&self, client: &Sender, count: usize) -> Result<Share, QuotaExceeded> {
        let mut usage = self.usage.lock();
        let used = usage.clients.get(client).copied().unwrap_or_default();
        // A new client can use everything that is free. Otherwise, the last unit would stay unused.
        let free = usage.free.checked_sub(count).filter(|free| used == 0 || used + count <= *free);
        let Some(free) = free else {
            return Err(QuotaExceeded { client: client.clone(), used, total: self.total });
        };
        usage.free = free;
        usage.clients.insert(client.clone(), used + count);
        Ok(Share { quota: self.clone(), client: client.clone(), count })
    }
}

/// The units that a client uses. They are free again when this is dropped.
#[derive(Debug)]
pub(super) struct Share {
    quota: ClientQuota,
    client: Sender,
    count: usize,
}

impl Drop for Share {
    fn drop(&mut self) {
        let mut usage = self.quota.usage.lock();
        usage.free += self.count;
        let used = usage.clients.remove(&self.client).unwrap_or_default();
        if used > self.count {
            usage.clients.insert(self.client.clone(), used - self.count);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn client(number: u8) -> Sender {
        Sender::at([10, 0, 0, number].into())
    }

    /// Takes as many units as this client can get.
    fn take_all(quota: &ClientQuota, number: u8) -> Vec<Share> {
        std::iter::from_fn(|| quota.take(&client(number), 1).ok()).collect()
    }

    #[test]
    fn client_cannot_use_the_whole_quota() {
        let quota = ClientQuota::new(256);
        let mut first = take_all(&quota, 1);
        assert_eq!(first.len(), 128);
        let error = quota.take(&client(1), 1).unwrap_err();
        assert_eq!(error, QuotaExceeded { client: client(1), used: 128, total: 256 });
        let second = take_all(&quota, 2);
        assert_eq!(second.len(), 64);
        assert_eq!(take_all(&quota, 3).len(), 32);
        // The first client still uses more than its share, so others get what it releases.
        first.truncate(114);
        assert!(quota.take(&client(1), 1).is_err());
        assert_eq!(take_all(&quota, 2).len(), 7);
    }

    #[test]
    fn released_units_are_free_again() {
        let quota = ClientQuota::new(4);
        let shares: Vec<Share> = (1..=4).map(|n| quota.take(&client(n), 1).unwrap()).collect();
        assert!(quota.take(&client(5), 1).is_err());
        drop(shares);
        assert!(quota.usage.lock().clients.is_empty());
        assert!(quota.take(&client(5), 5).is_err());
        assert_eq!(take_all(&quota, 5).len(), 2);
    }
}
