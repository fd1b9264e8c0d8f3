//! Answers the questions that the search for a cause has about addresses and containers.

use node_system::managers::engines::listing::Containers;
use protocol_watch::Lookups;
use std::net::{IpAddr, UdpSocket};

/// Its calls block.
pub(super) struct HostLookups<'a>(pub(super) Option<&'a Containers>);

impl Lookups for HostLookups<'_> {
    fn addresses_of(&self, host: &str) -> Vec<IpAddr> {
        let all = node_net::resolve(&format!("{host}:80")).unwrap_or_default();
        all.iter().map(|it| it.ip()).collect()
    }

    fn is_own_address(&self, address: IpAddr) -> bool {
        UdpSocket::bind((address, 0)).is_ok()
    }

    fn runs_elsewhere(&self, container: &str, address: &str) -> Option<bool> {
        self.0?.named(container).map(|it| it.details.runs() && !it.has_address(address))
    }
}
