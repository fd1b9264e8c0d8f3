//! TLS for `http` and `tcp` checks: the proxy, trusted certificates, errors and expiry dates.

use node_disk::blocking::run_blocking;
use node_system::{
    certificates::{Identity, Trust},
    connection::Proxy,
    environment::Environment,
    http_client::{HttpClient, root_cause},
};
use protocol::{
    document::{Expiry, TlsOptions, network_probes::ClientIdentity, spec::ConnectionSpec},
    types::{time::format_span, verdict::Verdict},
};
use rustls::{AlertDescription as Alert, CertificateError as Certificate};
use rustls_pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject};
use std::{
    error::Error,
    sync::Arc,
    time::{Duration, SystemTime},
};
use x509_parser::prelude::{FromDer, X509Certificate};

pub(super) async fn trust(http: &HttpClient, options: &TlsOptions) -> Result<Arc<Trust>, String> {
    if options.insecure {
        Ok(Arc::new(Trust::anyone()))
    } else {
        http.trust_of(options.ca.as_deref()).await
    }
}

/// The secrets of a check are among its variables.
pub(super) fn proxy(
    connection: &ConnectionSpec,
    environment: &Environment,
) -> Result<Option<Proxy>, String> {
    Proxy::of(connection.proxy.as_deref(), |name| {
        let value = environment.get(&format!("secret:{name}"));
        value.map(str::to_owned).ok_or_else(|| "it is not set here".to_owned())
    })
}

/// Reads the files for each run, because certificates are renewed.
pub(super) async fn identity(files: Option<&ClientIdentity>) -> Result<Option<Identity>, String> {
    let Some(files) = files.cloned() else { return Ok(None) };
    let read = run_blocking(move || {
        let chain = CertificateDer::pem_file_iter(&files.certificate)
            .and_then(Iterator::collect::<Result<Vec<_>, _>>);
        let chain =
            chain.map_err(|error| format!("client_certificate {}: {error}", files.certificate))?;
        let key = PrivateKeyDer::from_pem_file(&files.key)
            .map_err(|error| format!("client_key {}: {error}", files.key))?;
        Ok(Some((chain, key)))
    });
    read.await.map_err(|error| error.to_string())?
}

/// The verdict for a connection without an answer, and what to do if the check may be the cause.
#[expect(clippy::wildcard_enum_match_arm, reason = "all other errors of TLS speak for themselves")]
pub(super) fn explained(error: &(dyn Error + 'static)) -> (Verdict, String) {
    let message = root_cause(error);
    let unsupported = || {
        (
            Verdict::Unknown,
            format!("no TLS version or algorithm suits both Hearten and the server: {message}"),
        )
    };
    let Some(tls) = tls_error(error) else {
        // Other clients accept more spaces in the first line.
        let is_unclear = message.contains("invalid HTTP status-code");
        return (if is_unclear { Verdict::Unknown } else { Verdict::Fail }, message);
    };
    let why = match tls {
        rustls::Error::PeerIncompatible(_)
        | rustls::Error::AlertReceived(Alert::HandshakeFailure | Alert::ProtocolVersion | Alert::InsufficientSecurity)
        | rustls::Error::InvalidCertificate(
            Certificate::UnsupportedSignatureAlgorithmContext { .. }
            | Certificate::UnsupportedSignatureAlgorithmForPublicKeyContext { .. },
        ) => return unsupported(),
        rustls::Error::InvalidCertificate(Certificate::UnknownIssuer) => {
            "no trusted authority has signed the certificate (UnknownIssuer): set \"ca\", or let the server send its chain".to_owned()
        }
        rustls::Error::InvalidCertificate(Certificate::NotValidForNameContext { expected, presented }) => {
            let (expected, names) = (expected.to_str(), presented.join(", "));
            format!("the certificate is not for {expected}: set \"server_name\" to one of its names: {names}")
        }
        rustls::Error::InvalidCertificate(Certificate::Expired) => "the certificate has expired".to_owned(),
        rustls::Error::InvalidCertificate(Certificate::NotValidYet) => "the certificate is not valid yet".to_owned(),
        _ => message,
    };
    (Verdict::Fail, why)
}

fn tls_error<'a>(error: &'a (dyn Error + 'static)) -> Option<&'a rustls::Error> {
    // The source of an I/O error skips the error that it contains.
    let inner = error.downcast_ref::<std::io::Error>().and_then(std::io::Error::get_ref);
    error
        .downcast_ref()
        .or_else(|| inner.map_or_else(|| tls_error(error.source()?), |inner| tls_error(inner)))
}

pub(super) fn lifetime(certificate: Option<&[u8]>, expiry: Expiry) -> (Verdict, String) {
    let Some(der) = certificate else {
        return (Verdict::Unknown, "the server sent no certificate".to_owned());
    };
    let Ok((_, certificate)) = X509Certificate::from_der(der) else {
        return (Verdict::Unknown, "the certificate cannot be read".to_owned());
    };
    let ends = u64::try_from(certificate.validity().not_after.timestamp()).unwrap_or(0);
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    let left = Duration::from_secs(ends).saturating_sub(now);
    // Show whole days if more than two days are left.
    let unit = if left > Duration::from_secs(2 * 86_400) { 86_400 } else { 60 };
    let shown = Duration::from_secs(left.as_secs() / unit * unit);
    (expiry.judge(left), format!("certificate expires in {}", format_span(shown)))
}

pub(super) fn has_expired(certificate: &[u8]) -> bool {
    let ends =
        X509Certificate::from_der(certificate).map(|(_, one)| one.validity().not_after.timestamp());
    ends.is_ok_and(|ends| ends < jiff::Timestamp::now().as_second())
}
