//! `hearten operator invite --phone`: prepares the addresses for invited browsers, and links notifications to them.

use super::{
    arguments::{ChangeOptions, common::KeyOption},
    browsers::failed,
    documents, format,
    session::Session,
};
use node_api::{
    Exit, Failure, Query,
    views::{FullMeshView, PeerState, PeerView},
};
use node_setup::{
    config::Config,
    phone_address::{FINGERPRINT, PORT, PhoneFiles, url_of},
};
use std::{
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpStream},
    time::{Duration, Instant},
};
use toml_edit::{Array, Item, value};

/// The agent tries an address again after ten seconds.
const OPENS_WITHIN: Duration = Duration::from_secs(20);

const ASK_EVERY: Duration = Duration::from_millis(100);

/// The most that `web_url` takes.
pub(super) const URLS_MAX: usize = 8;

/// The host and the port in an address without a path.
fn parts(url: &str) -> Option<(&str, u16)> {
    let rest = url.strip_prefix("https://").filter(|rest| !rest.contains(['/', '@', '?', '#']))?;
    let (host, port) = rest.rsplit_once(':')?;
    let host = Some(host.trim_matches(['[', ']'])).filter(|host| !host.is_empty())?;
    Some((host, port.parse().ok().filter(|port| *port > 0)?))
}

/// Keeps an invitation open, which opens the addresses.
type Invite<'a> = &'a dyn Fn() -> Result<(), Failure>;

/// Lets this host serve phones, and without a `url` all voters too. Adds their addresses to `web_urls`.
///
/// Returns the address of this host, and what to tell the operator.
pub(super) fn prepare(
    session: &Session,
    url: Option<&str>,
    web_urls: &mut Vec<String>,
    key: KeyOption,
    invite: Invite<'_>,
) -> Result<(String, String), Failure> {
    if session.is_remote() {
        return Err(Failure::new(
            Exit::Usage,
            "run --phone as root on the host that should serve the phone",
        ));
    }
    let config = Config::load(session.data())?;
    let mut voters = session.ask_for::<FullMeshView>(Query::Mesh)?.entrances;
    let own = voters.remove(config.name.as_str()).unwrap_or(config.advertise).ip();
    voters.retain(|_, at| url.is_none() && at.ip() != own);
    let url = url.map_or_else(|| url_of(own), |url| url.trim_end_matches('/').to_owned());
    let mut advice = format!(
        "the phone must reach these addresses; if it warns of a certificate, compare its SHA-256 fingerprint:\n{url}  {}",
        open(session, &config, &url, invite)?
    );
    let before = web_urls.len();
    for url in [url.clone()].into_iter().chain(voters.values().map(|at| url_of(at.ip()))) {
        if !web_urls.contains(&url) && web_urls.len() < URLS_MAX {
            web_urls.push(url);
        }
    }
    if web_urls.len() > before {
        link_notifications(session, web_urls, key);
    }
    let deadline = Instant::now() + OPENS_WITHIN;
    for (name, at) in voters {
        advice += &match fingerprint_of(session, &name, deadline, invite)? {
            Some(fingerprint) => format!("\n{}  {fingerprint}", url_of(at.ip())),
            None => format!(
                "\nwarning: {name} serves no phones: it is down or older, or its log says why"
            ),
        };
    }
    Ok((url, advice))
}

/// It comes in the signed report of that host.
fn fingerprint_of(
    session: &Session,
    host: &str,
    deadline: Instant,
    invite: Invite<'_>,
) -> Result<Option<String>, Failure> {
    loop {
        invite()?;
        let view: PeerView = session.ask_for(Query::Peer { name: host.to_owned() })?;
        let fingerprint = view.facts.get(FINGERPRINT).map(|it| format::table::one_line(it));
        if view.row.state != PeerState::Up {
            return Ok(None);
        } else if fingerprint.is_some() || Instant::now() > deadline {
            return Ok(fingerprint);
        }
        std::thread::sleep(ASK_EVERY);
    }
}

/// Returns the fingerprint of the certificate, when this host listens.
fn open(
    session: &Session,
    config: &Config,
    url: &str,
    invite: Invite<'_>,
) -> Result<String, Failure> {
    let (host, port) = parts(url).ok_or_else(|| {
        Failure::new(
            Exit::Usage,
            format!("with --phone, write --url as https://HOST:{PORT}, not {url}"),
        )
    })?;
    let at = SocketAddr::new(config.listen.ip(), port);
    let files = PhoneFiles::of(session.data());
    files.prepare(host, at)?;
    let local = match at.ip() {
        ip if !ip.is_unspecified() => ip,
        IpAddr::V4(_) => Ipv4Addr::LOCALHOST.into(),
        IpAddr::V6(_) => Ipv6Addr::LOCALHOST.into(),
    };
    let began = Instant::now();
    while let Err(error) = invite().map(|()| TcpStream::connect((local, port)))? {
        if began.elapsed() > OPENS_WITHIN {
            return Err(failed(format!("the agent has not opened {at} ({error}): see its log")));
        }
        std::thread::sleep(ASK_EVERY);
    }
    Ok(files.fingerprint()?)
}

/// Takes the address of a removed host out of the links.
pub(super) fn unlink(session: &Session, mut web_urls: Vec<String>, host: IpAddr, key: KeyOption) {
    if web_urls.extract_if(.., |url| *url == url_of(host)).count() > 0 {
        link_notifications(session, &web_urls, key);
    }
}

/// Sets `web_url`. The browser can act without that, so a failure is only a warning.
fn link_notifications(session: &Session, all: &[String], key: KeyOption) {
    let all = Array::from_iter(all);
    let line = if all.is_empty() { "# no web_url".to_owned() } else { format!("web_url = {all}") };
    format::message(&match set_web_url(session, all, key) {
        Ok(()) => format!(
            "the links in notifications have changed; if you keep [mesh] in a file, write this there:\n{line}"
        ),
        Err(failure) => format!(
            "warning: the links in notifications have not changed ({failure}); write this in [mesh]:\n{line}"
        ),
    });
}

fn set_web_url(session: &Session, urls: Array, key: KeyOption) -> Result<(), Failure> {
    let source = super::host_changes::mesh_with_edit(session, |mesh| {
        mesh["web_url"] = if urls.is_empty() { Item::None } else { value(urls) };
        Ok(())
    })?;
    let change = ChangeOptions {
        key,
        message: "change the links in notifications".to_owned(),
        ..ChangeOptions::default()
    };
    documents::apply_sources(
        session,
        documents::author(session, &change)?,
        vec![source],
        Vec::new(),
        change,
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn url_needs_https_and_a_port_but_no_path() {
        assert_eq!(parts("https://web-1.example:4329"), Some(("web-1.example", 4329)));
        assert_eq!(parts("https://[fd00::1]:1"), Some(("fd00::1", 1)));
        for url in [
            "http://a:1",
            "https://a",
            "https://a:0",
            "https://a:1/b",
            "https://:1",
            "https://[::1]",
        ] {
            assert_eq!(parts(url), None, "{url}");
        }
    }
}
