//! Sends messages to systemd.
//!
//! The crate `sd-notify` 0.5 does not fit: it can't reach an abstract socket (`@name`), and it blocks
//! while the queue of the socket is full.

use std::{
    env,
    ffi::OsStr,
    io,
    os::{
        linux::net::SocketAddrExt,
        unix::{
            ffi::OsStrExt,
            net::{SocketAddr, UnixDatagram},
        },
    },
    time::Duration,
};

/// Keeps systemd from restarting a process that supervises an upgrade, or waits for disk space. Never
/// returns.
pub(crate) async fn report_without_agent() {
    let Some(socket) = env::var_os("NOTIFY_SOCKET") else { return std::future::pending().await };
    loop {
        if let Err(error) = send(&socket, "READY=1\nWATCHDOG=1") {
            tracing::warn!(%error, ?socket, "could not report to systemd");
        }
        tokio::time::sleep(watchdog_timeout().unwrap_or(Duration::MAX) / 4).await;
    }
}

pub(crate) fn watchdog_timeout() -> Option<Duration> {
    if env::var("WATCHDOG_PID").is_ok_and(|pid| pid != std::process::id().to_string()) {
        return None;
    }
    let micros = env::var("WATCHDOG_USEC").ok()?.parse().ok()?;
    (micros > 0).then(|| Duration::from_micros(micros))
}

pub(crate) fn send(socket: &OsStr, message: &str) -> io::Result<()> {
    let address = match socket.as_bytes().strip_prefix(b"@") {
        Some(name) => SocketAddr::from_abstract_name(name)?,
        None => SocketAddr::from_pathname(socket)?,
    };
    let sender = UnixDatagram::unbound()?;
    sender.set_nonblocking(true)?;
    sender.send_to_addr(message.as_bytes(), &address).map(drop)
}
