//! Examines the addresses in `hearten.toml`: their ports, tokens and certificate.

use node_api::concern::{Area, Concern, edit, word};
use node_http::{Files, auth::Authenticator};
use node_setup::{
    config::{Config, Http},
    data_dir,
};
use protocol::types::time::Timestamp;
use std::{
    io,
    net::{SocketAddr, TcpListener, UdpSocket},
    path::Path,
};

const DAY_SECONDS: i64 = 86_400;

/// Automatic renewals happen earlier, so they have probably failed by then.
const RENEW_DAYS: i64 = 14;

/// Tries to open the ports. The agent must not be running.
pub(crate) fn free_ports(config: &Config) -> Vec<Concern> {
    let mut findings = vec![Area::Ports.ok("the ports of the agent are free")];
    findings.extend(
        UdpSocket::bind(config.listen).err().map(|error| unusable(config.listen, "udp", &error)),
    );
    if let Http::At(address) = config.http {
        findings
            .extend(TcpListener::bind(address).err().map(|error| unusable(address, "tcp", &error)));
    }
    findings
}

fn unusable(address: SocketAddr, protocol: &str, error: &io::Error) -> Concern {
    if error.kind() == io::ErrorKind::AddrInUse {
        let command = format!("ss -lnp --{protocol} sport = :{}", address.port());
        Area::Ports.problem(format!("{address}/{protocol} is already in use"), command)
    } else {
        Area::Ports
            .problem(format!("cannot listen on {address}/{protocol}"), "ip -brief address")
            .because(error)
    }
}

pub(crate) fn settings(data: &Path, config: &Config) -> Vec<Concern> {
    let (file, mut findings) =
        (data_dir::config_path(data), vec![Area::Settings.ok("hearten.toml is valid")]);
    let advertised = config.advertise.ip();
    if let Err(error) = node_setup::seeds::load(data) {
        findings.push(
            Area::Settings
                .problem("the seeds can't be used", edit(data.join("seeds")))
                .because(error),
        );
    }
    if UdpSocket::bind((advertised, 0)).is_err()
        && !node_setup::own_address::may_move(data, config).is_ok_and(|it| it)
    {
        let summary = format!(
            "this host advertises {advertised}, which is not its address; that only works with NAT"
        );
        findings.push(Area::Ports.warning(summary, edit(&file)));
    }
    let Http::At(address) = config.http else { return findings };
    let tokens = config.intake_tokens.as_ref();
    for complaint in Authenticator::new(address, tokens.cloned(), &config.http_users).complaints() {
        findings.push(
            Area::Settings
                .problem("some HTTP clients are rejected", edit(tokens.unwrap_or(&file)))
                .because(complaint),
        );
    }
    if tokens.is_none() && !address.ip().is_loopback() {
        let summary =
            format!("{address} accepts no alerts and shows no pages until you set `intake_tokens`");
        findings.push(Area::Settings.warning(summary, edit(&file)));
    }
    findings
}

/// Only the HTTP server has a certificate. The keys of hosts don't expire.
pub(crate) fn certificate(config: &Config, now: Timestamp) -> Concern {
    let area = Area::Certificates;
    let create = format!("hearten certificate {} {}", config.name, config.advertise.ip());
    let Some((certificate, key)) = config.http_certificate.clone().zip(config.http_key.clone())
    else {
        if matches!(config.http, Http::At(address) if !address.ip().is_loopback()) {
            return area.warning("HTTP clients send their tokens without encryption", create);
        }
        return area.ok("none is needed");
    };
    let (shown, key_shown) = (word(&certificate), word(&key));
    let replace = format!("mv {shown} {shown}.old; mv {key_shown} {key_shown}.old; {create}");
    let files = Files { certificate, key };
    let (from, until) = match files.read().and_then(|_| validity(&files.certificate)) {
        Ok(validity) => validity,
        Err(error) => {
            return area
                .problem(format!("{shown} or its key cannot be used"), replace)
                .because(error);
        }
    };
    let now = i64::try_from(now.millis() / 1_000).unwrap_or_default();
    let days = (until - now) / DAY_SECONDS;
    if now > until {
        area.problem(format!("{shown} has expired: renew it, or create a self-signed one"), replace)
    } else if now < from {
        area.problem(format!("{shown} is not valid yet, or the clock is wrong"), "timedatectl")
    } else if days < RENEW_DAYS {
        area.warning(
            format!("{shown} expires in {days} days: renew it, or create a self-signed one"),
            replace,
        )
    } else {
        area.ok(format!("{shown} is valid for {days} more days"))
    }
}

/// When the first certificate of a file starts and ends, in seconds since 1970.
fn validity(path: &Path) -> Result<(i64, i64), String> {
    use rustls_pki_types::{CertificateDer, pem::PemObject};
    let der = node_http::tls::read_pem(path)
        .and_then(|pem| CertificateDer::from_pem_slice(&pem))
        .map_err(|error| error.to_string())?;
    let (_, parsed) =
        x509_parser::parse_x509_certificate(&der).map_err(|error| error.to_string())?;
    Ok((parsed.validity().not_before.timestamp(), parsed.validity().not_after.timestamp()))
}
