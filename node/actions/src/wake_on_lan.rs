//! Wake-on-LAN: wakes a sleeping host through its network card.
//!
//! The magic packet consists of six `0xff` bytes and sixteen copies of the card's MAC address.
//! There is no answer. It has worked when the host is heard from again. A packet can get lost, so
//! it is sent several times.

use std::{
    io,
    net::{Ipv4Addr, Ipv6Addr, SocketAddr},
    time::Duration,
};
use tokio::net::UdpSocket;

/// Why a host was not woken.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum WakeError {
    #[error("the packet cannot be sent to {to}: {reason}")]
    NotSent { to: SocketAddr, reason: String },
}

const TIMES: usize = 3;

/// The pause between two packets. Without it, all of them could get lost together.
const PAUSE: Duration = Duration::from_millis(100);

/// Sends the packet several times and returns a description of what was sent.
pub async fn send(mac: [u8; 6], broadcast: SocketAddr) -> Result<String, WakeError> {
    let failed = |error: io::Error| WakeError::NotSent { to: broadcast, reason: error.to_string() };
    let from: SocketAddr = if broadcast.is_ipv4() {
        (Ipv4Addr::UNSPECIFIED, 0).into()
    } else {
        (Ipv6Addr::UNSPECIFIED, 0).into()
    };
    let socket = UdpSocket::bind(from).await.map_err(failed)?;
    socket.set_broadcast(true).map_err(failed)?;
    let packet = packet(mac);
    for time in 0..TIMES {
        if time > 0 {
            tokio::time::sleep(PAUSE).await;
        }
        socket.send_to(&packet, broadcast).await.map_err(failed)?;
    }
    let mac = mac.map(|byte| format!("{byte:02x}")).join(":");
    Ok(format!("the packet that wakes {mac} was sent to {broadcast} {TIMES} times"))
}

fn packet(mac: [u8; 6]) -> Vec<u8> {
    [&[0xff; 6][..], &mac.repeat(16)].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn magic_packet_contains_the_mac_address_sixteen_times() {
        let listener = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let mac = [0x52, 0x54, 0, 0x12, 0x34, 0x56];
        let text = send(mac, address).await.unwrap();
        assert!(text.contains("52:54:00:12:34:56"), "{text}");
        let mut buffer = [0; 200];
        for _ in 0..TIMES {
            let (bytes, _) = listener.recv_from(&mut buffer).await.unwrap();
            assert_eq!(bytes, 102);
            assert_eq!(buffer[..6], [0xff; 6]);
            assert!(buffer[6..bytes].chunks(6).all(|part| part == mac));
        }
    }

    #[tokio::test]
    async fn send_failure_is_reported() {
        // Port 0 is not a valid destination.
        let refused = send([0; 6], "127.0.0.1:0".parse().unwrap()).await.unwrap_err().to_string();
        assert!(refused.contains("cannot be sent to 127.0.0.1:0"), "{refused}");
    }
}
