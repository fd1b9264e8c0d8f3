//! Follows the address of a host that gets it by DHCP.
//!
//! An advertised address that the host has never had belongs to a NAT gateway, and stays. One that it has lost is
//! replaced. The file `address` tells the two apart.

use crate::{
    SetupError,
    address::{ELSEWHERE, ELSEWHERE_V6, local_address_to},
    config::Config,
};
use node_disk::durable_file;
use std::{
    io::ErrorKind,
    net::{IpAddr, SocketAddr, UdpSocket},
    path::Path,
};

const FILE: &str = "address";

#[derive(Debug, Clone, Copy)]
pub struct OwnAddress {
    configured: IpAddr,
    may_move: bool,
}

/// Other errors, such as a lack of file descriptors, say nothing about the address.
pub fn is_foreign(ip: IpAddr) -> bool {
    UdpSocket::bind((ip, 0)).is_err_and(|error| error.kind() == ErrorKind::AddrNotAvailable)
}

/// Whether the host has had its advertised address, and could listen on another one.
pub fn may_move(data: &Path, config: &Config) -> Result<bool, SetupError> {
    let path = data.join(FILE);
    let had = durable_file::read_if_present(&path).map_err(SetupError::file(&path))?;
    Ok(config.listen.ip().is_unspecified()
        && had == Some(config.advertise.ip().to_string().into_bytes()))
}

impl OwnAddress {
    /// Also records that the host has its advertised address, if that is so.
    pub fn load(data: &Path, config: &Config) -> Result<Self, SetupError> {
        let (configured, path) = (config.advertise.ip(), data.join(FILE));
        if config.listen.ip().is_unspecified()
            && !may_move(data, config)?
            && UdpSocket::bind((configured, 0)).is_ok()
        {
            durable_file::write_durably(
                &path,
                configured.to_string().as_bytes(),
                durable_file::PRIVATE,
            )
            .map_err(SetupError::file(&path))?;
        }
        Ok(Self { configured, may_move: may_move(data, config)? })
    }

    /// The configured address, else the latest one, else that of the route to the voters or to the internet.
    pub fn current(
        self,
        latest: Option<IpAddr>,
        voters: impl FnOnce() -> Vec<SocketAddr>,
    ) -> IpAddr {
        if !self.may_move || !is_foreign(self.configured) {
            return self.configured;
        }
        let routed = || {
            voters()
                .into_iter()
                .chain([ELSEWHERE, ELSEWHERE_V6])
                .filter_map(local_address_to)
                .find(|ip| !ip.is_loopback() && ip.is_ipv4() == self.configured.is_ipv4())
        };
        latest.filter(|ip| !is_foreign(*ip)).or_else(routed).or(latest).unwrap_or(self.configured)
    }
}
