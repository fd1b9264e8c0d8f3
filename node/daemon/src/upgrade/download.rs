//! Gets the binary of an upgrade from a neighbor, so that one host needn't send it to thousands.
//!
//! Admins have signed its hash, so any host may send it.

use super::{
    binaries::{Binaries, release_of},
    service::ask,
};
use crate::context::Daemon;
use anyhow::{Context, Result, bail, ensure};
use data_encoding::HEXLOWER;
use futures::{StreamExt, stream};
use node_api::peer_messages::{PeerRequest, PeerResponse};
use node_disk::blocking::run_blocking;
use protocol::{record::operator_command::Binary, types::id::PeerId, upgrade};
use std::{fs::File, io::Write, os::unix::fs::FileExt, time::Duration};
use tokio::time::timeout;

/// Bytes of a binary in one answer. A member can leave hundreds of answers unread.
const PART_BYTES: usize = 64 << 10;
const PART_WITHIN: Duration = Duration::from_secs(60);

const ASKED_AT_ONCE: usize = 8;
const OFFER_WITHIN: Duration = Duration::from_secs(5);

/// A slow or faulty neighbor must leave enough time for the host that runs the command.
const NEIGHBOR_WITHIN: Duration = Duration::from_secs(120);

/// `origin` runs the command, and has the binary in any case.
pub(super) async fn fetch(daemon: &Daemon, origin: PeerId, binary: &Binary) -> Result<()> {
    let (binaries, name) = (Binaries::of(&daemon.data), HEXLOWER.encode(&binary.sha256));
    let (stored, wanted) = (binaries.clone(), name.clone());
    if run_blocking(move || stored.verified(&wanted)).await?.is_err()
        && !from_a_neighbor(daemon, origin, binary).await
    {
        download(daemon, origin, binary).await?;
    }
    binaries.delete_others(&name).context("deleting older binaries")?;
    release_of(&binaries.path(&name)).await.map(drop)
}

/// Returns whether the binary is stored now.
async fn from_a_neighbor(daemon: &Daemon, origin: PeerId, binary: &Binary) -> bool {
    let neighbors = upgrade::sources(&daemon.agent(), origin);
    let last_byte =
        &PeerRequest::BinaryPart { sha256: binary.sha256, offset: binary.bytes.saturating_sub(1) };
    let offers = stream::iter(neighbors).map(|peer| async move {
        let answer = ask(daemon, peer, last_byte, OFFER_WITHIN).await;
        matches!(answer, Ok(PeerResponse::BinaryPart(part)) if part.len() == 1).then_some(peer)
    });
    let offers = offers.buffer_unordered(ASKED_AT_ONCE).filter_map(std::future::ready);
    let Some(neighbor) = std::pin::pin!(offers).next().await else { return false };
    let result = timeout(NEIGHBOR_WITHIN, download(daemon, neighbor, binary)).await;
    let result = result.context("it took too long").flatten();
    result
        .inspect_err(
            |error| tracing::warn!(%neighbor, "a neighbor could not send the binary: {error:#}"),
        )
        .is_ok()
}

async fn download(daemon: &Daemon, from: PeerId, binary: &Binary) -> Result<()> {
    let (binaries, name) = (Binaries::of(&daemon.data), HEXLOWER.encode(&binary.sha256));
    let (mut file, mut offset) = (binaries.new_file()?, 0);
    while offset < binary.bytes {
        let request = PeerRequest::BinaryPart { sha256: binary.sha256, offset };
        let PeerResponse::BinaryPart(part) = ask(daemon, from, &request, PART_WITHIN).await? else {
            bail!("the download was answered with something else");
        };
        ensure!(!part.is_empty(), "the download ended after {offset} bytes");
        offset += u64::try_from(part.len())?;
        file = run_blocking(move || file.write_all(&part).map(|()| file)).await??;
    }
    run_blocking(move || binaries.add(&name, file)).await??;
    let host = daemon.agent().ledger().roster().name(from);
    tracing::info!("the binary came from {host}");
    Ok(())
}

/// Reads a part of a binary for another host.
pub(crate) async fn part(
    daemon: &Daemon,
    sha256: [u8; 32],
    offset: u64,
) -> Result<PeerResponse, String> {
    let path = Binaries::of(&daemon.data).path(&HEXLOWER.encode(&sha256));
    let reading = run_blocking(move || {
        let mut part = vec![0; PART_BYTES];
        let length = File::open(path)?.read_at(&mut part, offset)?;
        part.truncate(length);
        Ok(PeerResponse::BinaryPart(part))
    });
    let read = reading.await.map_err(std::io::Error::other).flatten();
    read.map_err(|error| format!("the binary cannot be read: {error}"))
}
