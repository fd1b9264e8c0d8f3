//! Lets a host return that release 0.4.0 has taken for its own clone.

use crate::{
    SetupError,
    departure_marker::{DepartureMarker, FILE},
};
use node_disk::durable_file;
use std::{
    fs,
    net::{SocketAddr, UdpSocket},
    path::Path,
};

/// Decides once about the marker of such a release. It was wrong if this machine has the address that the log knows,
/// and no other agent uses that.
pub fn review_old_marker(
    data: &Path,
    known_at: impl FnOnce() -> Option<SocketAddr>,
) -> Result<(), SetupError> {
    let path = data.join(FILE);
    let marker = durable_file::read_if_present(&path).map_err(SetupError::file(&path))?;
    if marker.is_none_or(|it| it != b"copied\n") {
        Ok(())
    } else if known_at().is_some_and(|address| UdpSocket::bind(address).is_ok()) {
        fs::remove_file(&path).map_err(SetupError::file(&path))
    } else {
        DepartureMarker::Copied.keep(data)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_host_at_its_own_free_address_returns() {
        let original = UdpSocket::bind("127.0.0.1:0").unwrap();
        let (taken, free) = (original.local_addr().ok(), "127.0.0.1:0".parse().ok());
        for (marker, addresses, returns) in [
            ("copied\n", [free, free], true),
            ("copied\n", [taken, free], false),
            ("copied\n", [None, free], false),
            ("left\n", [free, free], false),
        ] {
            let folder = tempfile::tempdir().unwrap();
            fs::write(folder.path().join(FILE), marker).unwrap();
            for address in addresses {
                review_old_marker(folder.path(), || address).unwrap();
            }
            assert_eq!(DepartureMarker::of(folder.path()).unwrap().is_none(), returns);
        }
    }
}
