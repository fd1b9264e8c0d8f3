//! Checks gossip before chitchat reads it.
//!
//! chitchat trusts every message. So a single member could change what this host knows about the
//! others, crash the gossip task, or exhaust the memory. This module decodes each message itself,
//! and writes a new one for chitchat that has only the acceptable entries:
//!
//! - **Hosts** must be members. The number of their ids is limited, because a host gets a new id
//!   whenever its agent starts.
//! - **Reports** must be signed by their host.
//! - **Heartbeats and versions** are not signed, so any member can raise them. They have a limit
//!   that rises with time. A host that hears of a higher value than its own continues from there
//!   ([`Claim`]). Otherwise, the others would ignore it for a long time.
//!
//! Entries are left out one by one. A message is dropped only if it cannot be decoded. Honest hosts
//! also send entries that this host cannot accept, for example about a host that was just removed.
//!
//! The format is that of chitchat 0.11.2. The tests compare it with messages from chitchat.

use crate::cluster::gossip_queue::REPORT;
use anyhow::Context as _;
use chitchat::{ChitchatId, ChitchatMessage, Deserializable, Heartbeat, NodeState, Serializable};
use data_encoding::BASE64;
use protocol::{
    formats::report::SignedReport,
    types::{id::PeerId, peer_info::PeerInfo, time::Timestamp},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
};

// The kinds of messages that have entries.
const SYN: u8 = 0;
const SYN_ACK: u8 = 1;
const ACK: u8 = 2;

// The kinds of blocks in a delta.
const END: u8 = 0;
const COMPRESSED: u8 = 1;
const PLAIN: u8 = 2;

// The kinds of operations in a delta.
const HOST: u8 = 0;
const VALUE: u8 = 1;
const MAX_VERSION: u8 = 2;

/// The status of a value that is not deleted. Hearten never deletes one.
const SET: u8 = 0;

/// chitchat compresses at most this many bytes at once.
const BLOCK_BYTES_MAX: usize = 16 << 10;

/// Maximum number of blocks in a delta, which is 4 MiB of reports. chitchat sends at most 64 KB of
/// compressed reports, and no real ones can be compressed that much.
const BLOCKS_MAX: usize = 256;

/// Maximum number of ids that chitchat may remember. It sends all of them in one message of 64 KB,
/// with up to 62 bytes for each, and panics if they do not fit.
const IDS_MAX: usize = 1_000;

/// How many ids chitchat may remember in addition to two for each member.
const SPARE_IDS: usize = 32;

/// The number that distinguishes the ids of a host. After a restart of the agent, it is higher than
/// after any restart of the gossip task.
pub(crate) fn generation_id(generation: u64, restarts: u64) -> u64 {
    generation << 16 | restarts.min(0xffff)
}

/// The highest acceptable heartbeat and version. It rises by a million per second, so no host can
/// reach it by counting, even if it is flooded with messages. The lower bound is for a host whose
/// clock is not set yet.
pub(crate) fn highest(now: Timestamp) -> u64 {
    now.millis().saturating_mul(1_000).max(1 << 50)
}

/// A member, as the log describes it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Listed {
    pub(super) generation: u64,
    pub(super) address: SocketAddr,
    pub(super) public_key: [u8; 32],
}

impl Listed {
    pub(crate) const fn new(info: &PeerInfo) -> Self {
        Self { generation: info.generation, address: info.address, public_key: info.public_key }
    }

    /// Whether the member has had this id since its agent started.
    fn has(&self, id: &ChitchatId) -> bool {
        id.generation_id == generation_id(self.generation, 0)
            && id.gossip_advertise_addr == self.address
    }
}

/// A state of this host that another host knows, and that is later than the real one.
///
/// Someone has forged it, or this host was restored from a snapshot.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Claim {
    heartbeat: Heartbeat,
    version: u64,
}

impl Claim {
    /// Continues from the claimed state, so that the other hosts accept what this host sends next.
    pub(crate) fn exceed(self, own: &mut NodeState) {
        own.try_set_heartbeat(self.heartbeat);
        if self.version <= own.max_version() {
            return;
        }
        own.set_max_version(self.version);
        // Setting the same report again would not give it a new version.
        if let Some(report) = own.get(REPORT).map(str::to_owned) {
            own.delete(REPORT);
            own.set(REPORT, report);
        }
    }
}

/// What a message had besides its acceptable part.
#[derive(Debug, Default)]
pub(crate) struct Findings {
    /// The accepted ids that chitchat does not know yet.
    new: BTreeSet<ChitchatId>,
    /// The number of ids that were left out.
    pub(crate) unlisted: usize,
    /// Something that no host sends on its own. The sender may have only passed it on.
    pub(crate) forged: Option<&'static str>,
    pub(crate) claim: Option<Claim>,
}

/// What this host needs to know to check a message.
pub(crate) struct Filter<'a> {
    /// The host that sent the message.
    pub(crate) from: PeerId,
    pub(crate) me: &'a ChitchatId,
    /// The members of this host's shard.
    pub(crate) members: &'a BTreeMap<PeerId, Listed>,
    /// What chitchat remembers, including this host.
    pub(crate) known: &'a BTreeMap<ChitchatId, NodeState>,
    /// See [`highest`].
    pub(crate) highest: u64,
}

impl Filter<'_> {
    /// Returns the acceptable part of a message.
    ///
    /// # Errors
    /// If the message cannot be decoded completely, or is too large when it is decompressed.
    pub(crate) fn check(&self, message: &[u8]) -> anyhow::Result<(ChitchatMessage, Findings)> {
        let (header, mut rest) = message.split_first_chunk::<4>().context("no header")?;
        let [.., kind] = *header;
        let mut accepted = header.to_vec();
        let mut findings = Findings::default();
        if matches!(kind, SYN | SYN_ACK) {
            self.check_digest(&mut rest, &mut accepted, &mut findings)?;
        }
        if matches!(kind, SYN_ACK | ACK) {
            self.check_delta(&mut rest, &mut accepted, &mut findings)?;
        }
        accepted.extend_from_slice(rest);
        let mut unread = accepted.as_slice();
        let message = ChitchatMessage::deserialize(&mut unread)?;
        anyhow::ensure!(unread.is_empty(), "{} bytes follow the message", unread.len());
        Ok((message, findings))
    }

    /// Copies the acceptable entries of a digest: what the sender knows about each host.
    fn check_digest(
        &self,
        bytes: &mut &[u8],
        accepted: &mut Vec<u8>,
        findings: &mut Findings,
    ) -> anyhow::Result<()> {
        let mut entries = Vec::new();
        for _ in 0..u16::deserialize(bytes)? {
            let entry = Entry::read(bytes)?;
            if self.accepts_entry(&entry, findings) {
                entries.push(entry);
            }
        }
        u16::try_from(entries.len())?.serialize(accepted);
        for entry in entries {
            entry.write(accepted);
        }
        Ok(())
    }

    fn accepts_entry(&self, entry: &Entry, findings: &mut Findings) -> bool {
        if u64::from(entry.heartbeat).max(entry.version) > self.highest {
            findings.forged = Some("an impossible heartbeat or version");
            return false;
        }
        if entry.id == *self.me && self.known.get(self.me).is_some_and(|own| entry.exceeds(own)) {
            findings.claim = Some(Claim { heartbeat: entry.heartbeat, version: entry.version });
        }
        if self.known.contains_key(&entry.id) {
            return true;
        }
        let accepted = self.has_room(&entry.id, self.known.len() + findings.new.len());
        if accepted {
            findings.new.insert(entry.id.clone());
        } else {
            findings.unlisted += 1;
        }
        accepted
    }

    /// Whether chitchat may remember one more id, if it remembers `count` already.
    fn has_room(&self, id: &ChitchatId, count: usize) -> bool {
        let Ok(peer) = PeerId::parse(&id.node_id) else { return false };
        let member = self.members.get(&peer);
        if member.is_some_and(|member| member.has(id)) {
            return count < IDS_MAX;
        }
        // The id of an earlier start, or of one that this host's log does not have yet. A new host
        // has no log at first, and only accepts what others say about themselves.
        let limit = IDS_MAX.min(2 * self.members.len() + SPARE_IDS);
        (member.is_some() || peer == self.from) && count < limit
    }

    /// Copies the acceptable reports of a delta.
    fn check_delta(
        &self,
        bytes: &mut &[u8],
        accepted: &mut Vec<u8>,
        findings: &mut Findings,
    ) -> anyhow::Result<()> {
        let unpacked = unpack(bytes)?;
        let mut operations = unpacked.as_slice();
        let mut reports = Vec::new();
        let mut host: Option<ChitchatId> = None;
        while !operations.is_empty() {
            match Operation::read(&mut operations)? {
                Operation::Host(id) => host = Some(id),
                Operation::Value(value) => {
                    let id = host.as_ref().context("a value belongs to no host")?;
                    if self.accepts_value(id, &value, findings) {
                        value.write(id, &mut reports);
                    }
                }
                // chitchat sends it for hosts without values. They have nothing to tell.
                Operation::MaxVersion => {}
            }
        }
        pack(&reports, accepted);
        Ok(())
    }

    fn accepts_value(&self, id: &ChitchatId, value: &Value, findings: &mut Findings) -> bool {
        let known = self.known.get(id);
        let is_known = known.is_some() || findings.new.contains(id);
        let is_newer = value.version > known.map_or(0, NodeState::max_version);
        // This host itself always has its latest report.
        if !is_known || !is_newer || value.key != REPORT || id == self.me {
            return false;
        }
        // Without the host's key, the signature cannot be verified. The other hosts send the report
        // again until it is accepted.
        let Ok(peer) = PeerId::parse(&id.node_id) else { return false };
        let Some(member) = self.members.get(&peer) else { return false };
        let accepted = value.version <= self.highest
            && value.status == SET
            && is_signed(&value.text, peer, id, &member.public_key);
        if !accepted {
            findings.forged = Some("a report that its host has not signed");
        }
        accepted
    }
}

/// Whether the text is a report that `peer` has signed since the start that this id belongs to.
fn is_signed(text: &str, peer: PeerId, id: &ChitchatId, public_key: &[u8; 32]) -> bool {
    let bytes = BASE64.decode(text.as_bytes()).ok();
    bytes.and_then(|bytes| SignedReport::decode(&bytes).ok()).is_some_and(|signed| {
        signed.report.peer == peer
            && signed.report.generation == id.generation_id >> 16
            && signed.is_by(public_key)
    })
}

/// An entry of a digest: what the sender knows about a host.
struct Entry {
    id: ChitchatId,
    heartbeat: Heartbeat,
    /// The version up to which deleted values were forgotten.
    forgotten: u64,
    version: u64,
}

impl Entry {
    fn read(bytes: &mut &[u8]) -> anyhow::Result<Self> {
        Ok(Self {
            id: ChitchatId::deserialize(bytes)?,
            heartbeat: Heartbeat::deserialize(bytes)?,
            forgotten: u64::deserialize(bytes)?,
            version: u64::deserialize(bytes)?,
        })
    }

    fn write(&self, bytes: &mut Vec<u8>) {
        self.id.serialize(bytes);
        self.heartbeat.serialize(bytes);
        self.forgotten.serialize(bytes);
        self.version.serialize(bytes);
    }

    fn exceeds(&self, own: &NodeState) -> bool {
        self.heartbeat > own.heartbeat() || self.version > own.max_version()
    }
}

/// A value of a host, in a delta.
struct Value {
    key: String,
    text: String,
    version: u64,
    status: u8,
}

impl Value {
    /// Writes the value and its host. Each host has only one value, so chitchat can always apply
    /// it, whatever it knew before. That is what the two zeros say.
    fn write(&self, id: &ChitchatId, bytes: &mut Vec<u8>) {
        bytes.push(HOST);
        id.serialize(bytes);
        0_u64.serialize(bytes);
        0_u64.serialize(bytes);
        bytes.push(VALUE);
        self.key.serialize(bytes);
        self.text.serialize(bytes);
        self.version.serialize(bytes);
        bytes.push(self.status);
    }
}

/// An operation of a delta.
enum Operation {
    /// The following values belong to this host.
    Host(ChitchatId),
    Value(Value),
    MaxVersion,
}

impl Operation {
    fn read(bytes: &mut &[u8]) -> anyhow::Result<Self> {
        match u8::deserialize(bytes)? {
            HOST => {
                let id = ChitchatId::deserialize(bytes)?;
                // Two versions, which say to which state the values can be added.
                <[u8; 16]>::deserialize(bytes)?;
                Ok(Self::Host(id))
            }
            VALUE => Ok(Self::Value(Value {
                key: String::deserialize(bytes)?,
                text: String::deserialize(bytes)?,
                version: u64::deserialize(bytes)?,
                status: u8::deserialize(bytes)?,
            })),
            MAX_VERSION => {
                u64::deserialize(bytes)?;
                Ok(Self::MaxVersion)
            }
            unknown => anyhow::bail!("operation {unknown} is unknown"),
        }
    }
}

/// Reads and decompresses the blocks of a delta.
fn unpack(bytes: &mut &[u8]) -> anyhow::Result<Vec<u8>> {
    let mut unpacked = Vec::new();
    for _ in 0..=BLOCKS_MAX {
        let kind = u8::deserialize(bytes)?;
        if kind == END {
            return Ok(unpacked);
        }
        let length = usize::from(u16::deserialize(bytes)?);
        let all = *bytes;
        let (block, rest) = all.split_at_checked(length).context("a block is incomplete")?;
        *bytes = rest;
        match kind {
            COMPRESSED => unpacked.extend(zstd::bulk::decompress(block, BLOCK_BYTES_MAX)?),
            PLAIN => unpacked.extend_from_slice(block),
            unknown => anyhow::bail!("block kind {unknown} is unknown"),
        }
    }
    anyhow::bail!("a delta has more than {BLOCKS_MAX} blocks")
}

/// Writes operations as the uncompressed blocks of a delta.
fn pack(operations: &[u8], bytes: &mut Vec<u8>) {
    for block in operations.chunks(usize::from(u16::MAX)) {
        bytes.push(PLAIN);
        u16::try_from(block.len()).unwrap_or(u16::MAX).serialize(bytes);
        bytes.extend_from_slice(block);
    }
    bytes.push(END);
}

#[cfg(test)]
mod tests;
