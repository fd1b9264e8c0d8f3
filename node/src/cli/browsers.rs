//! Commands for the web interface: invite browsers, and create a certificate.

use super::{
    arguments::{InviteOptions, common::KeyOption},
    format, phones,
    session::Session,
};
use node_api::{Exit, Failure, Query, Request, requests::Acceptance, views::FullMeshView};
use node_disk::durable_file::{PRIVATE, write_durably};
use node_setup::{
    certificate::{fingerprint, self_signed},
    config::{Config, Http},
};
use protocol::types::{id::Name, time::format_span};
use qrcode::{QrCode, render::unicode::Dense1x2};
use std::time::{Duration, Instant};

/// How often the agent is asked whether a browser has used the link.
const ASK_EVERY: Duration = Duration::from_millis(200);

pub(super) fn failed(error: impl ToString) -> Failure {
    Failure::new(Exit::Failed, error.to_string())
}

pub(super) fn invite(session: &Session, options: InviteOptions) -> Result<(), Failure> {
    let InviteOptions { ref name, url, ttl, key, phone: is_phone } = options;
    let admin = session.operator(key.clone())?;
    if admin.next_trust()?.trust.operators.contains_key(name) {
        let message =
            format!("{name} is an operator: give the browser its own name, such as {name}-phone");
        return Err(Failure::new(Exit::Conflict, message));
    }
    let mut addresses = session.ask_for::<FullMeshView>(Query::Mesh)?.web_urls;
    // Any host can pass the answer of the browser on to the one in the code.
    let mut code = format!("{:032x}-{}", rand::random::<u128>(), admin.mesh.host);
    let ask = |code: &str| {
        session.ask_for::<Option<Acceptance>>(Request::InviteEverywhere { code: code.to_owned() })
    };
    let (url, advice) = if is_phone {
        phones::prepare(session, url.as_deref(), &mut addresses, key.clone(), &|| {
            ask(&code).map(drop)
        })?
    } else {
        let known = url.or_else(|| first_up(&addresses)).or(admin.mesh.web_url.clone());
        let advice = match known {
            Some(_) => "if the browser asks for a password, use a `read` token",
            None => "if the browser can't reach this address, run this again with --phone",
        };
        (known.map_or_else(|| own_url(session), Ok)?, advice.to_owned())
    };
    ask(&code)?;
    let link = format!("{}/sign-in#{code}", url.trim_end_matches('/'));
    let picture = QrCode::new(&link).map_err(failed)?;
    // Most terminals have a dark background.
    format::message(
        &picture.render().dark_color(Dense1x2::Light).light_color(Dense1x2::Dark).build(),
    );
    format::data(&link)?;
    format::message(&format!(
        "{advice}\nwaiting up to {} for {name} to open it; Ctrl-C cancels it",
        format_span(ttl)
    ));
    let (began, mut keys) = (Instant::now(), 0);
    while began.elapsed() < ttl {
        let Some(Acceptance { key: browser, next_code }) = ask(&code)? else {
            std::thread::sleep(ASK_EVERY);
            continue;
        };
        keys += 1;
        // The link can lead to an address that is not in the list.
        let next_code = next_code.filter(|_| keys <= addresses.len() && keys < phones::URLS_MAX);
        // The browser goes on as soon as its key is signed.
        next_code.as_deref().map(ask).transpose()?;
        sign(session, key.clone(), name, keys, browser)?;
        let Some(next_code) = next_code else {
            let places = if keys > 1 { format!(" at {keys} addresses") } else { String::new() };
            format::message(&format!(
                "{name} can take actions now{places}; `hearten operator remove {name}` ends this"
            ));
            return Ok(());
        };
        format::message(&format!("{name} has signed in, and goes on to the next address"));
        code = next_code;
    }
    Err(failed(if keys == 0 {
        "the link has expired, and no browser was added: run this command again".to_owned()
    } else {
        format!(
            "{name} can take actions at {keys} of the addresses, but has not reached the next: run this command again"
        )
    }))
}

/// A browser has one key for each address. The first one replaces all earlier keys with this name.
fn sign(
    session: &Session,
    key: KeyOption,
    name: &Name,
    number: usize,
    browser: [u8; 32],
) -> Result<(), Failure> {
    // The trust document may have changed while this command waited.
    let operator = session.operator(key)?;
    let mut next = operator.next_trust()?;
    if next.trust.operator(&browser).is_some()
        || next.browsers.values().any(|known| *known == browser)
    {
        return Err(failed("the browser sent the key of someone else: nothing was signed"));
    }
    if number == 1 {
        next.browsers
            .retain(|known, _| operator.verified.first_browser_of(known.as_str()) != Some(name));
    }
    let own = if number == 1 {
        name.clone()
    } else {
        Name::parse(&format!("{name}.{number}")).map_err(failed)?
    };
    next.browsers.insert(own, browser);
    session.change_trust(&operator, next)
}

/// `None` if there is no choice.
fn first_up(addresses: &[String]) -> Option<String> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .ok()
        .filter(|_| addresses.len() > 1)?;
    runtime.block_on(node_daemon::web_addresses::first_up(addresses.to_vec()))
}

fn own_url(session: &Session) -> Result<String, Failure> {
    if session.is_remote() {
        return Err(Failure::new(
            Exit::Usage,
            "the mesh has no `web_url`: name the address of its web interface with --url",
        ));
    }
    let config = Config::load(session.data())?;
    let Http::At(mut address) = config.http else {
        return Err(failed("this host has no web interface: set `http` in hearten.toml"));
    };
    if address.ip().is_unspecified() {
        address.set_ip(config.advertise.ip());
    }
    if config.http_certificate.is_none() && !address.ip().is_loopback() {
        return Err(failed(
            "browsers need HTTPS to sign actions: add --phone, or pass the address of your proxy with --url",
        ));
    }
    let scheme = if config.http_certificate.is_some() { "https" } else { "http" };
    Ok(format!("{scheme}://{address}"))
}

pub(super) fn certificate(session: &Session, names: Vec<String>) -> Result<(), Failure> {
    Config::load(session.data())?;
    let data = std::path::absolute(session.data()).map_err(failed)?;
    let (key, certificate) = self_signed(names).map_err(failed)?;
    let fingerprint = fingerprint(certificate.as_bytes()).map_err(failed)?;
    let files = [
        ("http_key", data.join("http.key"), key),
        ("http_certificate", data.join("http.crt"), certificate),
    ];
    if let Some((_, path, _)) = files.iter().find(|(_, path, _)| path.exists()) {
        return Err(Failure::new(
            Exit::Conflict,
            format!("{} exists: delete it first", path.display()),
        ));
    }
    let mut settings = String::new();
    for (setting, path, pem) in files {
        write_durably(&path, pem.as_bytes(), PRIVATE)
            .map_err(|error| failed(format!("{}: {error}", path.display())))?;
        settings += &format!("{setting} = {path:?}\n");
    }
    format::message(&format!(
        "SHA-256: {fingerprint}\nadd these lines at the top of hearten.toml, and restart the agent:"
    ));
    format::data(&settings)
}
