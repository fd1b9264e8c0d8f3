//! Turns host names into addresses. No other code may call the resolver of the C library.
//!
//! The binary of the packages is static. Its glibc can only read `/etc/hosts` and ask DNS. For any other source in
//! `nsswitch.conf`, it would load a module that was built for the host's glibc, and crash. So on such a host, the
//! host's own `getent` resolves the name. Every build does this, so that the tests cover it.

use crate::time_limit::run_within;
use parking_lot::Mutex;
use std::{
    collections::BTreeMap,
    fs, io,
    net::{IpAddr, SocketAddr},
    process::{Command, Stdio},
    time::{Duration, Instant},
};

const BUILT_IN: [&str; 2] = ["files", "dns"];

/// Checks ask for the same name every few seconds, and each answer takes a process.
const KEPT_FOR: Duration = Duration::from_secs(10);
const KEPT_MAX: usize = 1_024;

/// With its defaults, glibc has asked three servers by then.
const ANSWER_WITHIN: Duration = Duration::from_secs(20);

/// A resolver that hangs must leave threads for the disk and the repairs.
static THREADS: tokio::sync::Semaphore = tokio::sync::Semaphore::const_new(96);

/// The exit code of `getent` if it finds nothing.
const NOT_FOUND: i32 = 2;

/// Resolves `HOST:PORT`. This call blocks.
pub fn resolve(address: &str) -> io::Result<Vec<SocketAddr>> {
    if let Ok(address) = address.parse() {
        return Ok(vec![address]);
    }
    let invalid = |why| io::Error::new(io::ErrorKind::InvalidInput, why);
    let (host, port) = address.rsplit_once(':').ok_or_else(|| invalid("invalid socket address"))?;
    let port: u16 = port.parse().map_err(|_malformed| invalid("invalid port value"))?;
    // For an address, also one with an interface, the library asks no source.
    let is_address = host.split('%').next().is_some_and(|ip| ip.parse::<IpAddr>().is_ok());
    if !is_address && needs_module(&fs::read_to_string("/etc/nsswitch.conf").unwrap_or_default()) {
        return Ok(with_getent(host)?.into_iter().map(|ip| SocketAddr::new(ip, port)).collect());
    }
    #[allow(clippy::disallowed_methods, reason = "it loads no module here")]
    std::net::ToSocketAddrs::to_socket_addrs(&(host, port)).map(Iterator::collect)
}

/// Like [`resolve`], but in a thread.
pub async fn lookup(address: &str) -> io::Result<Vec<SocketAddr>> {
    if let Ok(address) = address.parse() {
        return Ok(vec![address]);
    }
    let address = address.to_owned();
    let permit = THREADS.acquire().await.map_err(io::Error::other)?;
    tokio::task::spawn_blocking(move || (resolve(&address), permit)).await?.0
}

fn needs_module(nsswitch: &str) -> bool {
    let lines =
        nsswitch.lines().filter_map(|line| line.split('#').next()?.trim().strip_prefix("hosts"));
    // Actions are in brackets.
    let outside = lines.flat_map(|line| line.split('[')).filter_map(|part| part.rsplit(']').next());
    let mut sources = outside.flat_map(|part| part.split([' ', '\t', ':']));
    sources.any(|source| !source.is_empty() && !BUILT_IN.contains(&source))
}

fn with_getent(host: &str) -> io::Result<Vec<IpAddr>> {
    static KNOWN: Mutex<BTreeMap<String, (Instant, Vec<IpAddr>)>> = Mutex::new(BTreeMap::new());
    let known = KNOWN.lock().get(host).cloned();
    if let Some((_, all)) = known.as_ref().filter(|(at, _)| at.elapsed() < KEPT_FOR) {
        return Ok(all.clone());
    }
    let mut command = Command::new("getent");
    command.args(["ahosts", "--", host]).stderr(Stdio::null());
    let (status, output) = match run_within(&mut command, ANSWER_WITHIN, io::read_to_string) {
        Ok(ran) => ran,
        // A host that can't start a process must still send its message.
        Err(error) => {
            let why = format!("`getent` is needed for the sources in /etc/nsswitch.conf: {error}");
            return known.map(|(_, all)| all).ok_or_else(|| io::Error::other(why));
        }
    };
    let all = addresses_in(&output);
    if all.is_empty() {
        let why = match status.code() {
            Some(NOT_FOUND) => "Name or service not known".to_owned(),
            _ => format!("`getent` has failed ({status})"),
        };
        return Err(io::Error::other(format!("failed to lookup address information: {why}")));
    }
    let mut known = KNOWN.lock();
    if known.len() >= KEPT_MAX {
        known.clear();
    }
    known.insert(host.to_owned(), (Instant::now(), all.clone()));
    Ok(all)
}

/// Each address has a line for each type of socket.
fn addresses_in(answer: &str) -> Vec<IpAddr> {
    let mut all = Vec::from_iter(
        answer.lines().filter_map(|line| line.split_whitespace().next()?.parse().ok()),
    );
    all.dedup();
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_files_and_dns_need_no_module() {
        for (text, expected) in [
            ("", false),
            ("passwd: files systemd\nhosts:\tfiles [ NOTFOUND=return ] dns # resolve", false),
            ("hosts: files dns myhostname", true),
            (" hosts : files resolve [!UNAVAIL=return] dns", true),
        ] {
            assert_eq!(needs_module(text), expected, "{text}");
        }
    }

    #[test]
    fn getent_gives_the_addresses_of_getaddrinfo() {
        let mut expected =
            Vec::from_iter(resolve("localhost:80").unwrap().iter().map(SocketAddr::ip));
        expected.dedup();
        let found = with_getent("localhost").unwrap();
        assert!(!found.is_empty() && found.iter().all(|ip| expected.contains(ip)), "{found:?}");
    }

    #[test]
    fn address_needs_no_source() {
        assert_eq!(resolve("::1:80").unwrap(), ["[::1]:80".parse().unwrap()]);
        assert_eq!(resolve("localhost").unwrap_err().kind(), io::ErrorKind::InvalidInput);
    }
}
