//! `hearten operator invite --phone`: prepares the address for invited browsers, and links notifications to it.

use super::{
    arguments::{ChangeOptions, common::KeyOption},
    browsers::{failed, fingerprint, self_signed},
    documents, format, host_choice,
    session::Session,
};
use node_api::{Exit, Failure};
use node_setup::{
    config::Config,
    phone_address::{PORT, PhoneFiles},
};
use protocol::{
    document::bundle::Source,
    types::{
        document_key::{DocumentKey, DocumentKind},
        id::Name,
    },
};
use std::{
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener, TcpStream},
    time::{Duration, Instant},
};
use toml_edit::{Array, DocumentMut, value};

/// The agent tries an address again after ten seconds.
const OPENS_WITHIN: Duration = Duration::from_secs(20);

/// The host and the port in an address without a path.
fn parts(url: &str) -> Option<(&str, u16)> {
    let rest = url.strip_prefix("https://").filter(|rest| !rest.contains(['/', '@', '?', '#']))?;
    let (host, port) = rest.rsplit_once(':')?;
    let host = Some(host.trim_matches(['[', ']'])).filter(|host| !host.is_empty())?;
    Some((host, port.parse().ok().filter(|port| *port > 0)?))
}

/// Returns the URL and the fingerprint of its certificate. `invite` keeps an invitation open, which opens the address.
pub(super) fn open(
    session: &Session,
    url: Option<&str>,
    invite: impl Fn() -> Result<(), Failure>,
) -> Result<(String, String), Failure> {
    if session.is_remote() {
        return Err(Failure::new(
            Exit::Usage,
            "run --phone as root on the host that should serve the phone",
        ));
    }
    let (config, files) = (Config::load(session.data())?, PhoneFiles::of(session.data()));
    let own = format!("https://{}", SocketAddr::new(config.advertise.ip(), PORT));
    let url = url.map_or(own, |url| url.trim_end_matches('/').to_owned());
    let (host, port) = parts(&url).ok_or_else(|| {
        Failure::new(
            Exit::Usage,
            format!("with --phone, write --url as https://HOST:{PORT}, not {url}"),
        )
    })?;
    let at = SocketAddr::new(config.listen.ip(), port);
    if !files.address().is_ok_and(|known| known == Some(at)) {
        TcpListener::bind(at).map_err(|error| {
            failed(format!("cannot listen on {at}: {error}; name another port with --url"))
        })?;
    }
    if !files.certificate.exists() {
        let (key, certificate) = self_signed(vec![host.to_owned()])?;
        files.store(&files.key, &key)?;
        files.store(&files.certificate, &certificate)?;
    }
    let pem = std::fs::read(&files.certificate)
        .map_err(node_setup::SetupError::file(&files.certificate))?;
    let fingerprint = fingerprint(&pem)?;
    files.store_address(at)?;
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
        std::thread::sleep(Duration::from_millis(100));
    }
    Ok((url, fingerprint))
}

/// Sets `web_url` to `all`, which has the new URL. The browser can act without that, so a failure is only a warning.
pub(super) fn link_notifications(session: &Session, url: &str, all: &[String], key: KeyOption) {
    let all = Array::from_iter(all);
    let line = format!("web_url = {all}");
    format::message(&match set_web_url(session, all, key) {
        Ok(()) => format!(
            "notifications link to {url} now; if you keep [mesh] in a file, add this there:\n{line}"
        ),
        Err(failure) => format!(
            "warning: notifications don't link to {url} ({failure}); add this to [mesh]:\n{line}"
        ),
    });
}

fn set_web_url(session: &Session, urls: Array, key: KeyOption) -> Result<(), Failure> {
    let mesh = DocumentKey { kind: DocumentKind::Mesh, name: Name::parse("mesh").map_err(failed)? };
    let text = match host_choice::document(session, mesh.clone()) {
        Ok(old) => old.text,
        Err(failure) if failure.exit_code == Exit::NotFound => "[mesh]\n".to_owned(),
        Err(failure) => return Err(failure),
    };
    let mut new: DocumentMut = text.parse().map_err(failed)?;
    new["mesh"]["web_url"] = value(urls);
    let change = ChangeOptions {
        key,
        message: "link notifications to a host".to_owned(),
        ..ChangeOptions::default()
    };
    let sources = vec![Source { file: mesh.to_string(), text: new.to_string() }];
    documents::apply_sources(
        session,
        documents::author(session, &change)?,
        sources,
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
