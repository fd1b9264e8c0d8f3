//! The addresses of a host: where it listens, and where other hosts reach it.

use crate::SetupError;
use node_net::own_addresses;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};

/// An address in a documentation network (RFC 5737). The route to it is the default route, and
/// choosing a route sends no packet.
pub(crate) const ELSEWHERE: SocketAddr =
    SocketAddr::new(IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1)), 9);

/// The same for IPv6 (RFC 3849).
pub(crate) const ELSEWHERE_V6: SocketAddr =
    SocketAddr::new(IpAddr::V6(Ipv6Addr::new(0x2001, 0xdb8, 0xffff, 0, 0, 0, 0, 1)), 9);

/// The default of `--listen`: all addresses of both families.
pub const EVERYWHERE: SocketAddr = SocketAddr::new(IpAddr::V6(Ipv6Addr::UNSPECIFIED), 4327);

/// A host without an IPv6 address needs no socket for it.
pub(crate) fn narrowed(listen: SocketAddr, advertise: SocketAddr) -> SocketAddr {
    let has_v6 = || advertise.is_ipv6() || own_addresses(listen).iter().any(SocketAddr::is_ipv6);
    if listen == EVERYWHERE && !has_v6() {
        (Ipv4Addr::UNSPECIFIED, listen.port()).into()
    } else {
        listen
    }
}

/// Resolves the `HOST:PORT` of a host to addresses.
///
/// # Errors
/// [`SetupError::BadAddress`] if the text is malformed or the name is unknown.
pub fn resolve(text: &str) -> Result<Vec<SocketAddr>, SetupError> {
    let refusal = |reason: String| SetupError::BadAddress { text: text.to_owned(), reason };
    let found: Vec<SocketAddr> =
        node_net::resolve(text).map_err(|error| refusal(error.to_string()))?;
    if found.is_empty() { Err(refusal("it has no address".to_owned())) } else { Ok(found) }
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AddressError {
    #[error("{0:?} is not an IP address: write \"10.0.0.5\" or \"10.0.0.5:4327\", not a host name")]
    NotAnIp(String),
}

/// Parses `IP:PORT`, or `IP` for the port that the agent listens on.
pub fn parse_advertised(text: &str) -> Result<SocketAddr, AddressError> {
    let without_port = || Some(SocketAddr::new(text.trim_matches(['[', ']']).parse().ok()?, 0));
    text.parse().ok().or_else(without_port).ok_or_else(|| AddressError::NotAnIp(text.to_owned()))
}

/// Chooses the address at which other hosts reach this one: the address `given` by the operator,
/// else the listen address, else the local address of the route to `peer` or to the internet, else any.
///
/// # Errors
/// [`SetupError::NoAddress`] if there is none.
pub fn advertise(
    given: Option<SocketAddr>,
    listen: SocketAddr,
    peer: Option<SocketAddr>,
) -> Result<SocketAddr, SetupError> {
    if let Some(given) = given {
        return if given.ip().is_unspecified() {
            Err(SetupError::NoAddress)
        } else {
            Ok(bound(given, listen))
        };
    }
    if !listen.ip().is_unspecified() {
        return Ok(listen);
    }
    let without_v4 = || {
        let own = Vec::from_iter(own_addresses(listen).iter().map(SocketAddr::ip));
        local_address_to(ELSEWHERE_V6).filter(|ip| own.contains(ip)).or(own.first().copied())
    };
    let routed = peer.into_iter().chain([ELSEWHERE]).find_map(local_address_to);
    let local = routed.or_else(without_v4).ok_or(SetupError::NoAddress)?;
    // A host that joins over loopback is reached over loopback. The first host of a mesh needs an
    // address that others can reach.
    if local.is_loopback() && peer.is_none() {
        return Err(SetupError::NoAddress);
    }
    Ok(SocketAddr::new(local, listen.port()))
}

/// The address to advertise. If its port is 0, it gets the port that the agent really listens on.
pub const fn bound(advertise: SocketAddr, really: SocketAddr) -> SocketAddr {
    if advertise.port() == 0 { SocketAddr::new(advertise.ip(), really.port()) } else { advertise }
}

pub(crate) fn local_address_to(there: SocketAddr) -> Option<IpAddr> {
    let any: IpAddr = match there {
        SocketAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        SocketAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    };
    let socket = UdpSocket::bind((any, 0)).ok()?;
    socket.connect(there).ok()?;
    socket.local_addr().ok().map(|local| local.ip()).filter(|local| !local.is_unspecified())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(text: &str) -> SocketAddr {
        text.parse().unwrap()
    }

    #[test]
    fn unspecified_address_is_never_advertised() {
        let any = at("0.0.0.0:4327");
        assert_eq!(advertise(Some(at("10.0.0.5:1")), any, None).unwrap(), at("10.0.0.5:1"));
        assert_eq!(advertise(None, at("127.0.0.1:7"), None).unwrap(), at("127.0.0.1:7"));
        let near = advertise(None, any, Some(at("127.0.0.1:9"))).unwrap();
        assert_eq!(near, at("127.0.0.1:4327"));
        assert!(matches!(advertise(Some(any), any, None), Err(SetupError::NoAddress)));
    }

    #[test]
    fn port_zero_is_replaced_by_the_bound_port() {
        assert_eq!(bound(at("10.0.0.5:0"), at("0.0.0.0:5555")), at("10.0.0.5:5555"));
        assert_eq!(bound(at("10.0.0.5:80"), at("0.0.0.0:5555")), at("10.0.0.5:80"));
    }

    #[test]
    fn address_requires_a_host_and_a_port() {
        assert_eq!(resolve("127.0.0.1:4327").unwrap(), [at("127.0.0.1:4327")]);
        for bad in ["127.0.0.1", "", ":", "127.0.0.1:99999"] {
            assert!(resolve(bad).is_err(), "{bad}");
        }
    }
}
