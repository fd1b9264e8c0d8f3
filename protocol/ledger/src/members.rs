//! The roster: current and former members of the mesh, and agentless hosts.

use crate::{
    documents::DocumentStore,
    host_table::{HostTable, Mark},
    outcome::{Context, Effect, Outcome},
    record_limits,
    topology::Topology,
};
use protocol_documents::{AgentlessHost, Document, Selector};
use protocol_types::{
    document_key::DocumentKey,
    id::{Labels, Name, PeerId, RaftId},
    member::{Member, MemberStatus},
    peer_info::{PeerInfo, Run},
    refusal::{Refusal, Violation},
    time::Timestamp,
};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv4Addr, SocketAddr},
};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Roster(pub(crate) HostTable);

impl Roster {
    /// The current members, without agentless hosts.
    pub fn members(&self) -> impl Iterator<Item = (PeerId, &Member)> {
        self.0.iter().filter(|(_, member)| {
            !matches!(member.status(), MemberStatus::Left | MemberStatus::AgentlessHost)
        })
    }

    /// The hosts without an agent, which documents declare.
    pub fn agentless_hosts(&self) -> impl Iterator<Item = (PeerId, &Member)> {
        self.0.marked(Mark::Agentless)
    }

    pub fn topology(&self) -> &Topology {
        self.0.topology()
    }

    /// Every host that can be repaired: members and agentless hosts.
    pub fn hosts(&self) -> impl Iterator<Item = (PeerId, &Member)> {
        self.members().chain(self.agentless_hosts())
    }

    pub fn is_agentless(&self, peer: PeerId) -> bool {
        self.0.get(peer).is_some_and(|member| member.status() == MemberStatus::AgentlessHost)
    }

    /// The members that are expected to answer.
    pub fn running(&self) -> impl Iterator<Item = (PeerId, &Member)> {
        self.members().filter(|(_, member)| member.status() == MemberStatus::Running)
    }

    pub fn is_running(&self, peer: PeerId) -> bool {
        self.0.get(peer).is_some_and(|member| member.status() == MemberStatus::Running)
    }

    pub fn selected<'a>(
        &'a self,
        selector: &'a Selector,
    ) -> impl Iterator<Item = (PeerId, &'a Member)> {
        self.members().filter(|(_, member)| selector.fits(&member.labels))
    }

    /// A member or an agentless host, unless it has left.
    pub fn member(&self, peer: PeerId) -> Option<&Member> {
        self.0.get(peer).filter(|member| member.status() != MemberStatus::Left)
    }

    pub(super) fn known(&self, peer: PeerId) -> Result<&Member, Refusal> {
        self.member(peer).ok_or_else(|| Refusal::UnknownPeer { peer: peer.to_string() })
    }

    /// Any peer that is a member or an agentless host, or was one and is not deleted yet.
    pub fn current_or_former(&self, peer: PeerId) -> Option<&Member> {
        self.0.get(peer)
    }

    /// The member or agentless host with this name, unless it has left.
    pub fn by_name(&self, name: &str) -> Option<(PeerId, &Member)> {
        self.0.marked(Mark::of_name(name)).find(|(_, member)| member.info().name.as_str() == name)
    }

    /// The peer's name for messages, or its id if the roster does not know the peer.
    pub fn name(&self, peer: PeerId) -> String {
        self.current_or_former(peer)
            .map_or_else(|| peer.to_string(), |member| member.info().name.to_string())
    }

    fn name_is_free(&self, name: &Name, id: PeerId) -> Result<(), Refusal> {
        match self.by_name(name.as_str()) {
            Some((other, _)) if other != id => Err(Refusal::NameTaken { name: name.clone() }),
            Some(_) | None => Ok(()),
        }
    }

    pub(super) fn admit(
        &mut self,
        documents: &DocumentStore,
        at: Timestamp,
        info: &PeerInfo,
    ) -> Outcome {
        if self.0.get(info.id).is_some() {
            return Err(Refusal::IdTaken { id: info.id });
        }
        self.name_is_free(&info.name, info.id)?;
        // A new member has not started yet, so its silence means nothing.
        let member = Member {
            card: info.clone(),
            labels: documents.labels_of(info),
            standing: MemberStatus::Stopped,
            since: at,
            joined_at: at,
            boot_id: None,
            stores_lost: 0,
        };
        self.0.insert(info.id, member.into());
        Ok(Effect::Done)
    }

    /// Lets a new machine take the name of a member. It inherits the boot ID, so that its start counts
    /// as a boot.
    pub(super) fn replace(
        &mut self,
        documents: &DocumentStore,
        at: Timestamp,
        old: PeerId,
        info: &PeerInfo,
    ) -> Outcome {
        if self.0.get(info.id).is_some() {
            return Err(Refusal::IdTaken { id: info.id });
        }
        let boot_id = self.known(old)?.boot_id.clone();
        self.remove(at, old)?;
        self.admit(documents, at, info)?;
        self.0.change(info.id, |member| member.boot_id = boot_id);
        Ok(Effect::Done)
    }

    pub(super) fn start(
        &mut self,
        documents: &DocumentStore,
        context: &Context,
        info: &PeerInfo,
        is_renamed_by_admin: bool,
    ) -> Outcome {
        let not_allowed = |why| Refusal::NotAllowed { by: context.by, why };
        record_limits::check_host(info).map_err(|error| not_allowed(Violation::of(error)))?;
        let old_name = self.member(info.id).map(|member| &member.info().name);
        let is_described = |name: &Name| documents.host(name).is_some();
        if old_name != Some(&info.name)
            && !is_renamed_by_admin
            && (is_described(&info.name) || old_name.is_some_and(is_described))
        {
            // Neighbors would act on the host that the document describes.
            let why = Violation::DescribedName;
            return Err(not_allowed(why));
        }
        self.name_is_free(&info.name, info.id)?;
        if info.raft_id.0 != 0
            && self.0.marked(Mark::Store(info.raft_id)).any(|(other, _)| other != info.id)
        {
            return Err(Refusal::NotAllowed {
                by: context.by,
                why: Violation::ForeignStore { store: info.raft_id },
            });
        }
        let mut member = self.own_entry(context, info.id)?.clone();
        if info.public_key != member.info().public_key {
            return Err(Refusal::NotAllowed { by: context.by, why: Violation::OtherKey });
        }
        let known = member.info();
        let is_other_run = known.generation == info.generation && known.run.id != info.run.id;
        if info.generation < known.generation || is_other_run {
            let why = Violation::OldCopy { starts: known.generation };
            return Err(Refusal::NotAllowed { by: context.by, why });
        }
        let is_first = member.info().raft_id == RaftId::default();
        // The disk of a host with a restored data directory may be fine.
        if member.info().raft_id != info.raft_id && !is_first && !info.run.is_restored {
            member.stores_lost = member.stores_lost.saturating_add(1);
        }
        *member.info_mut() = info.clone();
        member.labels = documents.labels_of(info);
        member.set_status(MemberStatus::Running);
        member.since = context.at;
        self.0.insert(info.id, member.into());
        Ok(Effect::Done)
    }

    /// Begins a new epoch. Each member counts as stopped until it returns with a new store, so no
    /// neighbor acts on it.
    pub(super) fn await_return(&mut self, at: Timestamp) {
        self.0.change_all(|member| {
            member.info_mut().raft_id = RaftId::default();
            if member.status() == MemberStatus::Running {
                member.set_status(MemberStatus::Stopped);
                member.since = at;
            }
        });
    }

    pub(super) fn boot(&mut self, context: &Context, peer: PeerId, boot_id: &str) -> Outcome {
        self.own_entry(context, peer)?;
        self.0.change(peer, |member| member.boot_id = Some(boot_id.to_owned()));
        Ok(Effect::Done)
    }

    pub(super) fn stop(&mut self, context: &Context, peer: PeerId) -> Outcome {
        self.own_entry(context, peer)?;
        self.0.change(peer, |member| {
            member.set_status(MemberStatus::Stopped);
            member.since = context.at;
        });
        Ok(Effect::Done)
    }

    pub(super) fn leave(&mut self, context: &Context, peer: PeerId) -> Outcome {
        self.own_entry(context, peer)?;
        self.remove(context.at, peer)
    }

    pub(super) fn remove(&mut self, at: Timestamp, peer: PeerId) -> Outcome {
        let member = self.known(peer)?;
        if member.status() == MemberStatus::AgentlessHost {
            return Err(Refusal::IsAgentless { name: member.info().name.clone() });
        }
        self.0.change(peer, |member| {
            member.set_status(MemberStatus::Left);
            member.since = at;
        });
        Ok(Effect::Done)
    }

    /// Checks that no agentless host in these documents has the name of a member.
    pub(super) fn agentless_hosts_are_free(
        &self,
        documents: &BTreeMap<DocumentKey, Document>,
    ) -> Result<(), Refusal> {
        for document in documents.values() {
            let Document::AgentlessHost(agentless_host) = document else { continue };
            if self.members().any(|(_, member)| member.info().name == agentless_host.name) {
                return Err(Refusal::NameTaken { name: agentless_host.name.clone() });
            }
        }
        Ok(())
    }

    /// Applies the `[[host]]` documents of this revision. Adds the agentless hosts that it declares,
    /// and removes those that it no longer declares. An agentless host keeps its id when its document changes.
    pub(super) fn receive(&mut self, documents: &DocumentStore, revision: u64, at: Timestamp) {
        let gone = |member: &Member| {
            documents
                .agentless_hosts()
                .all(|agentless_host| agentless_host.name != member.info().name)
        };
        self.0.change_all(|member| {
            member.labels = documents.labels_of(member.info());
            if member.status() == MemberStatus::AgentlessHost && gone(member) {
                member.set_status(MemberStatus::Left);
                member.since = at;
            }
        });
        for agentless_host in documents.agentless_hosts() {
            let known = self
                .agentless_hosts()
                .find(|(_, member)| member.info().name == agentless_host.name);
            let id = known.map_or_else(|| self.new_id(agentless_host, revision), |(id, _)| id);
            let info = info_of(agentless_host, id);
            let mut member = self.0.get(id).cloned().unwrap_or_else(|| Member {
                card: info.clone(),
                labels: Labels::new(),
                standing: MemberStatus::AgentlessHost,
                since: at,
                joined_at: at,
                boot_id: None,
                stores_lost: 0,
            });
            member.labels.clone_from(&info.labels);
            *member.info_mut() = info;
            self.0.insert(id, member.into());
        }
    }

    /// Returns an id that was never used. It is a hash and not random, so that every replica gets
    /// the same one.
    fn new_id(&self, agentless_host: &AgentlessHost, revision: u64) -> PeerId {
        let drawn = |turn: u64| {
            let mut hash = Sha256::new();
            hash.update(agentless_host.name.as_str());
            hash.update(agentless_host.surgeon);
            hash.update(revision.to_be_bytes());
            hash.update(turn.to_be_bytes());
            let mut bits = [0; 8];
            bits.copy_from_slice(&hash.finalize()[..8]);
            PeerId::from_random(u64::from_be_bytes(bits))
        };
        let mut ids = (0..).map(drawn);
        ids.find(|id| self.0.get(*id).is_none()).unwrap_or_else(|| drawn(0))
    }

    /// Returns the author's own entry. A peer cannot change the entry of another one.
    fn own_entry(&self, context: &Context, peer: PeerId) -> Result<&Member, Refusal> {
        if context.by != peer {
            return Err(Refusal::NotAllowed { by: context.by, why: Violation::ForeignEntry });
        }
        self.0
            .get(peer)
            .filter(|member| {
                !matches!(member.status(), MemberStatus::Left | MemberStatus::AgentlessHost)
            })
            .ok_or_else(|| Refusal::UnknownPeer { peer: peer.to_string() })
    }
}

/// Builds the roster entry of an agentless host from its document. The fields that describe an
/// agent stay empty.
fn info_of(agentless_host: &AgentlessHost, id: PeerId) -> PeerInfo {
    let address = agentless_host.address.unwrap_or(IpAddr::V4(Ipv4Addr::UNSPECIFIED));
    PeerInfo {
        id,
        name: agentless_host.name.clone(),
        labels: agentless_host.labels.clone(),
        address: SocketAddr::new(address, 0),
        public_key: [0; 32],
        raft_id: RaftId(0),
        generation: 0,
        run: Run::default(),
        version: String::new(),
        cell: 0,
    }
}
