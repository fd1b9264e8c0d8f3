//! The entries of the roster, with indexes. Only the entries are stored.

use crate::topology::Topology;
use protocol_types::{
    id::{PeerId, RaftId},
    member::{Member, MemberStatus},
};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    net::IpAddr,
    sync::Arc,
};

/// Copies share everything until one of them changes.
#[derive(Clone, Default)]
pub(crate) struct HostTable {
    entries: Arc<BTreeMap<PeerId, Arc<Member>>>,
    index: Arc<BTreeSet<(Mark, PeerId)>>,
    topology: Arc<Topology>,
}

/// Finds a few candidates. The caller compares them exactly.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Mark {
    Name(u64),
    Address(IpAddr),
    Store(RaftId),
    Agentless,
}

impl Mark {
    /// Ignores the case and the domain.
    pub(crate) fn of_name(name: &str) -> Self {
        let short = name.bytes().take_while(|byte| *byte != b'.');
        Self::Name(
            short.fold(0, |hash, byte| {
                hash.wrapping_mul(257) ^ u64::from(byte.to_ascii_lowercase())
            }),
        )
    }

    fn all(member: &Member) -> [Option<Self>; 4] {
        let (info, is_agentless) = (member.info(), member.status() == MemberStatus::AgentlessHost);
        [
            Some(Self::of_name(info.name.as_str())),
            member.labels.get("hostname").map(|name| Self::of_name(name)),
            Some(Self::Address(info.address.ip())),
            Some(if is_agentless { Self::Agentless } else { Self::Store(info.raft_id) }),
        ]
    }
}

impl HostTable {
    pub(crate) fn iter(&self) -> impl Iterator<Item = (PeerId, &Member)> {
        self.entries.iter().map(|(peer, member)| (*peer, &**member))
    }

    pub(crate) fn get(&self, peer: PeerId) -> Option<&Member> {
        self.shared(peer).map(Arc::as_ref)
    }

    pub(crate) fn shared(&self, peer: PeerId) -> Option<&Arc<Member>> {
        self.entries.get(&peer)
    }

    /// Without hosts that have left.
    pub(crate) fn marked(&self, mark: Mark) -> impl Iterator<Item = (PeerId, &Member)> {
        let from = self.index.range((mark, PeerId::from_random(0))..);
        let all = from
            .take_while(move |(other, _)| *other == mark)
            .map(|(_, peer)| (*peer, &*self.entries[peer]));
        all.filter(|(_, member)| member.status() != MemberStatus::Left)
    }

    pub(crate) const fn topology(&self) -> &Arc<Topology> {
        &self.topology
    }

    pub(crate) fn insert(&mut self, peer: PeerId, member: Arc<Member>) {
        let old = Arc::make_mut(&mut self.entries).insert(peer, Arc::clone(&member));
        let (before, after) =
            (old.as_deref().map(Mark::all).unwrap_or_default(), Mark::all(&member));
        if before != after {
            let index = Arc::make_mut(&mut self.index);
            for mark in before.into_iter().flatten() {
                index.remove(&(mark, peer));
            }
            index.extend(after.into_iter().flatten().map(|mark| (mark, peer)));
        }
        let state = |one: &Member| (one.status(), one.joined_at, one.has_not_started());
        if old
            .as_ref()
            .is_none_or(|old| state(old) != state(&member) || old.labels != member.labels)
        {
            let topology = Arc::make_mut(&mut self.topology);
            old.inspect(|old| topology.set(peer, old, false));
            topology.set(peer, &member, true);
        }
    }

    pub(crate) fn remove(&mut self, peer: PeerId) {
        let Some(old) = Arc::make_mut(&mut self.entries).remove(&peer) else { return };
        for mark in Mark::all(&old).into_iter().flatten() {
            Arc::make_mut(&mut self.index).remove(&(mark, peer));
        }
        Arc::make_mut(&mut self.topology).set(peer, &old, false);
    }

    /// Does nothing for an unknown host.
    pub(crate) fn change(&mut self, peer: PeerId, change: impl FnOnce(&mut Member)) {
        let Some(old) = self.get(peer) else { return };
        let mut new = old.clone();
        change(&mut new);
        if new != *old {
            self.insert(peer, Arc::new(new));
        }
    }

    pub(crate) fn change_all(&mut self, change: impl Fn(&mut Member)) {
        for peer in Vec::from_iter(self.entries.keys().copied()) {
            self.change(peer, &change);
        }
    }

    /// The hosts that an earlier copy lacks, or has in another state.
    pub(crate) fn changed_since(&self, earlier: &Self) -> Vec<PeerId> {
        if Arc::ptr_eq(&self.entries, &earlier.entries) {
            return Vec::new();
        }
        let mut old = earlier.entries.iter().peekable();
        let changed = self.entries.iter().filter(|(peer, member)| {
            while old.next_if(|(other, _)| other < peer).is_some() {}
            old.next_if(|(other, _)| other == peer)
                .is_none_or(|(_, known)| !Arc::ptr_eq(known, member))
        });
        changed.map(|(peer, _)| *peer).collect()
    }
}

impl PartialEq for HostTable {
    fn eq(&self, other: &Self) -> bool {
        self.entries == other.entries
    }
}

impl Eq for HostTable {}

impl fmt::Debug for HostTable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.entries.fmt(f)
    }
}

impl Serialize for HostTable {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.entries.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for HostTable {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut table = Self::default();
        for (peer, member) in BTreeMap::deserialize(deserializer)? {
            table.insert(peer, member);
        }
        Ok(table)
    }
}
