//! Reads the rules of nftables, but only after they have changed.
//!
//! It takes the text of `nft`. For a rule of iptables or ufw, the JSON has only the names of the conditions, and not
//! their ports or states.

use crate::{
    environment::Environment,
    inventory,
    process::{self, RunOptions},
};
use parking_lot::Mutex;
use protocol::document::command::Command;
use rustix::net::{
    AddressFamily, RecvFlags, SendFlags, SocketFlags, SocketType, netlink, recv, send, socket_with,
};
use std::{os::fd::OwnedFd, sync::LazyLock, time::Duration};
use tokio_util::sync::CancellationToken;

const WITHIN: Duration = Duration::from_secs(10);
const OUTPUT_BYTES_MAX: usize = 1 << 20;

// See linux/netfilter/nf_tables.h.
const NFT_MSG_NEWGEN: u16 = 0xa0f;
const NFT_MSG_GETGEN: u16 = 0xa10;
const NLM_F_REQUEST: u16 = 1;
const REQUEST_BYTES: u32 = 20;
const GENERATION_AT: usize = 24;

pub type Generation = [u8; 4];

static KNOWN: Mutex<Option<(Generation, Option<String>)>> = Mutex::new(None);

/// It stays open, because closing it waits for a transaction that is under way.
static SOCKET: LazyLock<Mutex<Option<OwnedFd>>> = LazyLock::new(|| {
    socket_with(
        AddressFamily::NETLINK,
        SocketType::RAW,
        SocketFlags::CLOEXEC,
        Some(netlink::NETFILTER),
    )
    .ok()
    .into()
});

/// The rules without counters and without the elements of sets. `None` if they can't be read.
pub async fn ruleset() -> Option<String> {
    let generation = inventory::is_installed("nft").then(generation)??;
    if let Some((_, rules)) = KNOWN.lock().as_ref().filter(|(known, _)| *known == generation) {
        return rules.clone();
    }
    let command = Command::Argv(
        ["nft", "--stateless", "--terse", "list", "ruleset"].map(str::to_owned).into(),
    );
    let options =
        RunOptions { output_max_bytes: OUTPUT_BYTES_MAX, apart: true, ..RunOptions::new(WITHIN) };
    let ran =
        process::run(&command, &Environment::default(), options, &CancellationToken::new()).await;
    let rules = Some(ran.end.is_success().then_some(ran.output)?)
        .filter(|it| it.len() < OUTPUT_BYTES_MAX / 2)
        .map(|it| protocol_changes::lockout::without_blocks(&it));
    *KNOWN.lock() = Some((generation, rules.clone()));
    rules
}

/// The kernel counts the changes of the rules. It refuses this question to all who may not list them.
pub fn generation() -> Option<Generation> {
    let (socket, mut answer) = (SOCKET.lock(), [0; 256]);
    let request: [&[u8]; 4] = [
        &REQUEST_BYTES.to_ne_bytes(),
        &NFT_MSG_GETGEN.to_ne_bytes(),
        &NLM_F_REQUEST.to_ne_bytes(),
        &[0; 12],
    ];
    send(socket.as_ref()?, &request.concat(), SendFlags::empty()).ok()?;
    recv(socket.as_ref()?, &mut answer[..], RecvFlags::DONTWAIT).ok()?;
    answer[GENERATION_AT..]
        .first_chunk()
        .copied()
        .filter(|_| answer[4..6] == NFT_MSG_NEWGEN.to_ne_bytes())
}
