//! Lets the runtime wait for a file descriptor.

use std::{io, os::fd::OwnedFd};
use tokio::io::{Interest, unix::AsyncFd};

#[expect(
    deprecated,
    reason = "its successor is unsafe; an owned descriptor stays open and unchanged"
)]
pub fn readable(descriptor: OwnedFd) -> io::Result<AsyncFd<OwnedFd>> {
    AsyncFd::with_interest(descriptor, Interest::READABLE)
}
