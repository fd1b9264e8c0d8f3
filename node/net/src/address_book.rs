//! The address book: the addresses and public keys of all members. It is also the access list of
//! the network.
//!
//! The agent updates it from the ledger whenever a member changes. A host that is removed from it
//! is disconnected at once. Before an agent has its first ledger, the book has the hosts that it
//! knew when it stopped, or received when it joined.
//!
//! A member of a large mesh has a partial book. It asks its voter about other hosts, and keeps them as guests.

use parking_lot::Mutex;
use protocol::{
    ledger::gossip_core::SMALL_MESH_MAX,
    types::{id::PeerId, peer_info::PeerInfo},
};
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeMap,
    net::{IpAddr, SocketAddr},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
};
use tokio::{
    sync::watch,
    time::{Duration, Instant},
};

/// A guest that was removed from the mesh is disconnected soon after this time.
const GUEST_FOR: Duration = Duration::from_secs(30);

/// How to reach a host, and how to recognize it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Contact {
    pub address: SocketAddr,
    pub public_key: [u8; 32],
}

impl From<&PeerInfo> for Contact {
    fn from(info: &PeerInfo) -> Self {
        Self { address: info.address, public_key: info.public_key }
    }
}

pub type Contacts = BTreeMap<PeerId, Contact>;

/// Where a host has proved its key. It counts while the log has the `listed` address for that host.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Route {
    pub listed: SocketAddr,
    pub at: SocketAddr,
}

/// It only has the hosts whose two addresses differ.
pub type Routes = BTreeMap<PeerId, Route>;

#[derive(Debug)]
pub struct Book {
    routes: watch::Sender<Routes>,
    entries: watch::Sender<Arc<Contacts>>,
    by_address: Mutex<Option<BTreeMap<(IpAddr, u16), PeerId>>>,
    is_partial: AtomicBool,
    /// With the time until which each one counts.
    guests: Mutex<BTreeMap<PeerId, (Contact, Instant)>>,
}

// Callers may rely on this, and a lock of `parking_lot` does not imply it.
impl std::panic::RefUnwindSafe for Book {}

impl Book {
    pub fn new(entries: Contacts) -> Self {
        Self {
            entries: watch::Sender::new(Arc::new(entries)),
            routes: watch::Sender::default(),
            by_address: Mutex::default(),
            is_partial: false.into(),
            guests: Mutex::default(),
        }
    }

    pub fn set_partial(&self, is_partial: bool) {
        self.is_partial.store(is_partial, Relaxed);
    }

    pub(crate) fn is_partial(&self) -> bool {
        self.is_partial.load(Relaxed)
    }

    pub fn is_large(&self) -> bool {
        self.is_partial() || self.entries.borrow().len() > SMALL_MESH_MAX
    }

    pub(crate) fn add_guest(&self, peer: PeerId, contact: Contact) {
        let (mut guests, now) = (self.guests.lock(), Instant::now());
        guests.retain(|_, (_, until)| now < *until);
        guests.insert(peer, (contact, now + GUEST_FOR));
    }

    /// Replaces all entries. The endpoint then disconnects the hosts that are no longer listed.
    pub fn set(&self, entries: Contacts) {
        let differs = self.entries.send_if_modified(|current| {
            let differs = **current != entries;
            if differs {
                *current = Arc::new(entries);
            }
            differs
        });
        if differs {
            *self.by_address.lock() = None;
        }
    }

    pub fn entries(&self) -> Arc<Contacts> {
        Arc::clone(&self.entries.borrow())
    }

    pub fn contains(&self, peer: PeerId) -> bool {
        self.contact(peer).is_some()
    }

    pub fn contact(&self, peer: PeerId) -> Option<Contact> {
        let guest = || {
            self.guests
                .lock()
                .get(&peer)
                .filter(|(_, until)| self.is_partial() && Instant::now() < *until)
                .map(|(contact, _)| *contact)
        };
        self.entries.borrow().get(&peer).copied().or_else(guest)
    }

    pub fn address(&self, peer: PeerId) -> Option<SocketAddr> {
        self.contact(peer).map(|contact| contact.address)
    }

    /// The address at which this host is called first, and at which its kernel is probed.
    pub fn route(&self, peer: PeerId) -> Option<SocketAddr> {
        let (listed, routes) = (self.address(peer)?, self.routes.borrow());
        Some(routes.get(&peer).filter(|it| it.listed == listed).map_or(listed, |it| it.at))
    }

    pub fn set_route(&self, peer: PeerId, route: Route) {
        self.routes.send_if_modified(|all| match route.at == route.listed {
            true => all.remove(&peer).is_some(),
            false => all.insert(peer, route) != Some(route),
        });
    }

    pub fn watch_routes(&self) -> watch::Receiver<Routes> {
        self.routes.subscribe()
    }

    /// The member with exactly this address and port.
    pub(crate) fn peer_at(&self, address: SocketAddr) -> Option<PeerId> {
        let routed = || Some(*self.routes.borrow().iter().find(|(_, it)| it.at == address)?.0);
        self.find(address.ip(), address.port(), address.port()).or_else(routed)
    }

    /// Whether any member has this IP address, on any port.
    pub(crate) fn knows_host(&self, ip: IpAddr) -> bool {
        self.find(ip, 0, u16::MAX).is_some()
    }

    fn find(&self, ip: IpAddr, first_port: u16, last_port: u16) -> Option<PeerId> {
        let (ip, mut index) = (ip.to_canonical(), self.by_address.lock());
        let index = index.get_or_insert_with(|| {
            self.entries()
                .iter()
                .rev()
                .map(|(peer, at)| ((at.address.ip().to_canonical(), at.address.port()), *peer))
                .collect()
        });
        index.range((ip, first_port)..=(ip, last_port)).next().map(|(_, peer)| *peer)
    }

    pub fn watch(&self) -> watch::Receiver<Arc<Contacts>> {
        self.entries.subscribe()
    }
}

impl Default for Book {
    fn default() -> Self {
        Self::new(BTreeMap::new())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn address_book_finds_members_and_reports_only_changes() {
        let peer = PeerId::from_random(1);
        let contact = Contact { address: "10.0.0.1:7000".parse().unwrap(), public_key: [1; 32] };
        let book = Book::default();
        let mut watch = book.watch();
        assert!(!book.contains(peer));
        book.set(BTreeMap::from([(peer, contact)]));
        assert!(watch.has_changed().unwrap());
        watch.mark_unchanged();
        book.set(BTreeMap::from([(peer, contact)]));
        assert!(!watch.has_changed().unwrap());
        assert_eq!(book.contact(peer), Some(contact));
        assert!(book.knows_host("::ffff:10.0.0.1".parse().unwrap()));
        assert!(!book.knows_host("10.0.0.2".parse().unwrap()));
    }
}
