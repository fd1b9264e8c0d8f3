//! Gets the chain of each port that is known to speak TLS, and of each file that a server names.

use super::{
    look::{Look, Occasion, blocking, command_line},
    running::Running,
};
use futures::{StreamExt, stream};
use node_system::{
    HostResult, access,
    certificates::Trust,
    facts::service_memory::wall_clock,
    inventory,
    managers::{engines::Container, systemd::journal},
    services::uptime,
    sites,
};
use protocol::types::{risk::Risk, time::Timestamp};
use protocol_changes::log_quote::last_words;
use protocol_watch::{Certificate, Expiry};
use rustls_pki_types::{CertificateDer, ServerName, pem::PemObject};
use std::{
    cell::LazyCell,
    collections::BTreeSet,
    io::{Read, Seek, SeekFrom},
    net::{Ipv4Addr, SocketAddr},
    path::Path,
    sync::Arc,
    time::Duration,
};
use x509_parser::prelude::{ASN1Time, FromDer, GeneralName, X509Certificate};

const ASK_EVERY: Duration = Duration::from_secs(3 * 3_600);
const ANSWER_WITHIN: Duration = Duration::from_secs(3);
const AT_ONCE: usize = 8;
const FILE_BYTES_MAX: u64 = 256 << 10;
const CONTAINER_LINES: u32 = 2_000;
const ERRORS_COUNT_FOR: Duration = Duration::from_secs(3 * 86_400);

/// HTTPS, mail, LDAP, DNS, AMQP and MQTT. Any other port could take a handshake for an attack.
const TLS_PORTS: [u16; 8] = [443, 465, 636, 853, 993, 995, 5671, 8883];

/// Where tools of renewal log. A server that renews by itself has its own log.
const RENEWAL_LOGS: [&str; 3] = [
    "/var/log/letsencrypt/letsencrypt.log.1",
    "/var/log/letsencrypt/letsencrypt.log",
    "/root/.acme.sh/acme.sh.log",
];

type Chain = Vec<CertificateDer<'static>>;

#[derive(Debug, Default)]
pub(super) struct Findings {
    /// With the latest load of a service by then.
    asked: Option<(Duration, Option<Timestamp>)>,
    risks: Vec<Risk>,
}

struct Port {
    /// The site, or else the service with the port.
    subject: String,
    name: Option<String>,
    address: SocketAddr,
    service: String,
    is_container: bool,
    reload: String,
}

impl Findings {
    /// While one is a risk, each look asks again.
    pub(super) async fn update(
        &mut self,
        look: &Look<'_>,
        running: &[Running],
    ) -> HostResult<Vec<Risk>> {
        let load = running.iter().filter_map(|it| it.service.loads().last()).max().copied();
        let is_fresh = self.asked.is_some_and(|(at, known)| {
            uptime() < at + ASK_EVERY
                && load.unwrap_or_default().since(known.unwrap_or_default()).as_secs() < 2
        });
        if !(is_fresh && self.risks.is_empty() && look.occasion == Occasion::Routine) {
            (self.risks, self.asked) = (risks(look, running).await?, Some((uptime(), load)));
        }
        Ok(self.risks.clone())
    }
}

async fn ports(look: &Look<'_>, running: &[Running]) -> HostResult<Vec<Port>> {
    let port = |subject: String, name, address, service: &str, is_container: bool| {
        let tool =
            if is_container { ["docker", "restart"] } else { ["systemctl", "reload-or-restart"] };
        let reload = command_line(&[tool[0], tool[1], service]);
        Port { subject, name, address, service: service.to_owned(), is_container, reload }
    };
    let found = sites::all(look.facts).await;
    let sites = found.as_ref().as_ref()?.sites.iter();
    let mut all = Vec::from_iter(sites.filter_map(|it| {
        let subject = it.url.strip_prefix("https://")?.to_owned();
        Some(port(subject, it.name.clone(), it.address, &it.unit, it.container.is_some()))
    }));
    for one in running {
        for number in one.service.ports.iter().filter(|it| TLS_PORTS.contains(it)) {
            if all.iter().all(|it| it.address.port() != *number) {
                let subject = format!("{} on port {number}", one.name.trim_end_matches(".service"));
                let address = (Ipv4Addr::LOCALHOST, *number).into();
                all.push(port(subject, None, address, &one.name, one.service.is_container));
            }
        }
    }
    Ok(all)
}

/// The checks report a port that doesn't answer.
async fn chain_at(address: SocketAddr, name: Option<String>) -> Option<Chain> {
    let connector = tokio_rustls::TlsConnector::from(Arc::new(
        Arc::new(Trust::anyone()).client_config(None).ok()?,
    ));
    let name =
        name.and_then(|it| ServerName::try_from(it).ok()).unwrap_or_else(|| address.ip().into());
    let handshake =
        async { connector.connect(name, tokio::net::TcpStream::connect(address).await?).await };
    let mut stream = tokio::time::timeout(ANSWER_WITHIN, handshake).await.ok()?.ok()?;
    let chain = stream.get_ref().1.peer_certificates().map(<[_]>::to_vec);
    let closed =
        tokio::time::timeout(ANSWER_WITHIN, tokio::io::AsyncWriteExt::shutdown(&mut stream)).await;
    tracing::debug!(%address, ?closed, "asked for a certificate");
    chain
}

async fn risks(look: &Look<'_>, running: &[Running]) -> HostResult<Vec<Risk>> {
    let asking = stream::iter(ports(look, running).await?).map(|port| async move {
        chain_at(port.address, port.name.clone()).await.map(|it| (Some(port), it))
    });
    let served: Vec<_> = asking.buffered(AT_ONCE).filter_map(std::future::ready).collect().await;
    let own =
        Vec::from_iter(running.iter().flat_map(|it| &it.service.roots).map(|it| it.path.clone()));
    let (mut risks, mut seen) = (Vec::new(), BTreeSet::new());
    for (port, expiry, newer) in blocking(move || expiring(served, own)).await? {
        if !seen.insert(expiry.risk("", None, None).id) {
            continue;
        }
        let name = &expiry.certificate.name;
        let error = if newer.is_none() { renewal_error(name, port.as_ref()).await? } else { None };
        let error = error.and_then(|it| last_words(&look.policy.mask.redact_log(&it)));
        let newer = newer.as_deref().zip(port.as_ref().map(|it| it.reload.clone()));
        risks.push(expiry.risk(
            port.as_ref().map_or(name, |it| &it.subject),
            newer,
            error.as_deref(),
        ));
    }
    Ok(risks)
}

/// Each with a file that has a later certificate for the same name. This call blocks.
fn expiring(
    served: Vec<(Option<Port>, Chain)>,
    own: Vec<String>,
) -> Vec<(Option<Port>, Expiry, Option<String>)> {
    let roots = LazyCell::new(|| {
        let all = rustls_native_certs::load_native_certs().certs;
        BTreeSet::from_iter(all.iter().filter_map(|it| {
            Some(X509Certificate::from_der(it).ok()?.1.subject().as_raw().to_vec())
        }))
    });
    let (named, now) = (inventory::certificates(), wall_clock());
    let expiry = |chain: &Chain| {
        Expiry::of(&parsed(chain, |_| false), now)?;
        Expiry::of(&parsed(chain, |issuer| roots.contains(issuer)), now)
    };
    let of_files = named.iter().map(|it| (None, chain_in(it)));
    let judge = |(port, chain): (Option<Port>, Chain)| {
        let (found, name) = (expiry(&chain)?, parsed(&chain, |_| false).first()?.name.clone());
        let newer = named.iter().chain(&own).find(|path| {
            let other = chain_in(path);
            parsed(&other, |_| false).first().is_some_and(|it| it.name == name)
                && expiry(&other).is_none()
        });
        // A file that another one has replaced is not used any more.
        (port.is_some() || newer.is_none()).then(|| (port, found, newer.cloned()))
    };
    served.into_iter().chain(of_files).filter_map(judge).collect()
}

fn end_of(path: &Path) -> Option<Vec<u8>> {
    let (mut file, mut bytes) = (access::open(&path.canonicalize().ok()?).ok()?, Vec::new());
    file.seek(SeekFrom::Start(file.metadata().ok()?.len().saturating_sub(FILE_BYTES_MAX))).ok()?;
    file.take(FILE_BYTES_MAX).read_to_end(&mut bytes).ok()?;
    Some(bytes)
}

fn chain_in(path: &str) -> Chain {
    CertificateDer::pem_slice_iter(&end_of(Path::new(path)).unwrap_or_default()).flatten().collect()
}

fn parsed(chain: &Chain, is_root: impl Fn(&[u8]) -> bool) -> Vec<Certificate> {
    let time =
        |at: ASN1Time| Timestamp::from_millis(u64::try_from(at.timestamp()).unwrap_or(0) * 1_000);
    let one = |der: &CertificateDer<'_>| {
        let it = X509Certificate::from_der(der).ok()?.1;
        let common = it.subject().iter_common_name().find_map(|name| name.as_str().ok());
        let others = it.subject_alternative_name().ok().flatten();
        let mut others = others.iter().flat_map(|it| &it.value.general_names);
        let other = others
            .find_map(|it| if let GeneralName::DNSName(name) = it { Some(*name) } else { None });
        Some(Certificate {
            name: common.or(other).unwrap_or("no name").to_owned(),
            from: time(it.validity().not_before),
            until: time(it.validity().not_after),
            has_known_issuer: is_root(it.issuer().as_raw()),
        })
    };
    chain.iter().filter_map(one).collect()
}

/// The latest line that has an error and the name.
async fn renewal_error(name: &str, port: Option<&Port>) -> HostResult<Option<String>> {
    let since = protocol_changes::earlier(wall_clock(), ERRORS_COUNT_FOR);
    let mut text = match port {
        Some(Port { service, is_container: true, .. }) => {
            Container::find(service, None).await?.log(CONTAINER_LINES).await?
        }
        Some(Port { service, .. }) if service.ends_with(".service") => {
            journal::between(&format!("--unit={service}"), since, None).await
        }
        Some(_) | None => String::new(),
    };
    let logs = blocking(|| {
        let is_recent = |path: &&Path| {
            let age = path
                .metadata()
                .and_then(|it| it.modified())
                .map(|it| it.elapsed().unwrap_or_default());
            age.is_ok_and(|it| it < ERRORS_COUNT_FOR)
        };
        Vec::from_iter(RENEWAL_LOGS.iter().map(Path::new).filter(is_recent).filter_map(end_of))
            .join(&b'\n')
    });
    text = text + "\n" + &String::from_utf8_lossy(&logs.await?);
    Ok(error_about(name.trim_start_matches("*."), &text).map(protocol_changes::log_lines::cleaned))
}

fn error_about<'a>(name: &str, log: &'a str) -> Option<&'a str> {
    let mut all = log.lines().rev().filter(|line| {
        let lower = line.to_lowercase();
        line.contains(name)
            && ["error", "fail"].iter().any(|it| lower.contains(it))
            && ["renew", "acme", "obtain"].iter().any(|it| lower.contains(it))
    });
    // certbot ends with a list of the failures, after their reasons.
    all.clone().find_map(|it| Some(it.split_once("with error: ")?.1)).or_else(|| all.next())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_of_a_renewal_is_that_of_this_name() {
        let log = "ERROR:renewal:Failed to renew certificate shop.example with error: Could not bind port 80\n\
            ERROR:renewal:Failed to renew certificate wiki.example with error: too many\n\
            ERROR:renewal:  /etc/letsencrypt/live/shop.example/fullchain.pem (failure)\n\
            [error] open() failed, server: blog.example";
        assert_eq!(error_about("shop.example", log), Some("Could not bind port 80"));
        assert_eq!(error_about("blog.example", log), None);
    }
}
