//! Finds out whether another agent runs with the key of this host, for example after a virtual
//! machine was cloned.

use crate::{NetError, error::Close, identity::PeerKey, tls};
use std::{
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket},
    time::Duration,
};
use tokio::time::timeout;

/// A host behind NAT waits this long at each start.
const ANSWER_WITHIN: Duration = Duration::from_secs(1);

/// A busy agent needs longer for its verdict than for the handshake.
const VERDICT_WITHIN: Duration = Duration::from_secs(10);

/// Whether another agent at `address` proves that it has this key. That agent then knows it too.
pub async fn runs_at(address: SocketAddr, key: &PeerKey, mesh: [u8; 32]) -> Result<bool, NetError> {
    if UdpSocket::bind(address).is_ok() {
        // The address belongs to this machine, and no process uses it.
        return Ok(false);
    }
    let config = tls::TlsIdentity::new(key, mesh)?.client(tls::PROBE, Some(key.public_key()))?;
    let any: IpAddr =
        if address.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let asking = async {
        let endpoint = quinn::Endpoint::client(SocketAddr::new(any, 0))?;
        let connecting = endpoint.connect_with(config, address, &tls::PROCESS_NAME)?;
        let connection = timeout(ANSWER_WITHIN, connecting).await??;
        // The other agent closes the connection when it has seen the key.
        let closed = timeout(VERDICT_WITHIN, connection.closed()).await;
        anyhow::Ok(closed.ok().and_then(|why| Close::from_close(&why)))
    };
    let answer = asking.await;
    tracing::debug!(%address, ?answer, "looked for another agent with the key of this host");
    match answer {
        Ok(Some(Close::Done)) | Err(_) => Ok(false),
        Ok(Some(Close::OwnName)) => Ok(true),
        // In doubt, neither agent ends.
        Ok(_) => Err(NetError::Refused {
            peer: key.peer(),
            reason: format!(
                "the agent at {address} has the key of this host, but has not said whether it is another one"
            ),
        }),
    }
}
