//! Finds external programs for tests, and has helpers that several tests share.

use crate::Host;
use anyhow::{Context, Result, bail};
use serde_json::Value;
use std::{
    io::{BufRead, BufReader, Write},
    net::{Ipv4Addr, TcpListener, TcpStream, UdpSocket},
    path::PathBuf,
    sync::atomic::{AtomicU32, Ordering},
    time::Duration,
};

/// Returns the path of a program. A test that calls this needs `#[ignore = "needs PACKAGE"]`.
pub fn program(name: &str, package: &str) -> Result<PathBuf> {
    let folders = ["/usr/sbin", "/usr/bin", "/sbin", "/bin", "/usr/lib/nagios/plugins"];
    let found = folders.iter().map(|folder| PathBuf::from(folder).join(name)).find(|p| p.exists());
    found.with_context(|| format!("{name} is missing: install Debian's package {package}"))
}

/// A command that doesn't depend on the session in which the tests run. Other variables would make
/// it use a proxy, a developer's key, or the service manager of a CI runner.
pub fn isolated(program: impl AsRef<std::ffi::OsStr>) -> std::process::Command {
    const KEPT: [&str; 6] =
        ["PATH", "TMPDIR", "HEARTEN_LOGS", "PYTHONPATH", "RUST_BACKTRACE", "LLVM_PROFILE_FILE"];
    let mut command = std::process::Command::new(program);
    let kept = KEPT.into_iter().filter_map(|name| Some((name, std::env::var_os(name)?)));
    command.env_clear().envs(kept).env("HOME", "/nonexistent").env("NO_COLOR", "1");
    command
}

/// Returns a port on loopback that stays free until the test uses it, for TCP and UDP.
///
/// The system uses the ports from 32768 for outgoing connections. Parallel tests make thousands of
/// those, and one could take the port in the meantime. So the port is below that range.
pub fn free_port() -> Result<u16> {
    static TAKEN: AtomicU32 = AtomicU32::new(0);
    // Parallel test programs start at different ports.
    static FIRST: std::sync::LazyLock<u32> =
        std::sync::LazyLock::new(|| rand::random_range(0..10_000));
    let first = *FIRST;
    for _ in 0..10_000 {
        let place = first.wrapping_add(TAKEN.fetch_add(1, Ordering::Relaxed)) % 10_000;
        let address = (Ipv4Addr::LOCALHOST, u16::try_from(10_000 + place)?);
        if TcpListener::bind(address).is_ok() && UdpSocket::bind(address).is_ok() {
            return Ok(address.1);
        }
    }
    bail!("no port from 10000 to 19999 is free on loopback")
}

/// Sends `GET /` on loopback and returns the status code. Fails if there is no answer within
/// `patience`.
pub fn get(port: u16, patience: Duration) -> Result<u16> {
    let mut stream = TcpStream::connect(("127.0.0.1", port))?;
    stream.set_read_timeout(Some(patience))?;
    stream.write_all(b"GET / HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n")?;
    let mut line = String::new();
    BufReader::new(stream).read_line(&mut line)?;
    let status = line.split(' ').nth(1).with_context(|| format!("{line:?} is no answer"))?;
    Ok(status.parse()?)
}

/// Returns the evidence of an incident, as `host` shows it.
pub fn evidence(host: &Host, incident: &Value) -> Result<String> {
    let id = incident["id"].as_str().context("the incident has an id")?;
    host.ok(&["incident", "evidence", id])
}
