//! Decides which servers checks, steps and notifiers trust, by the rules of curl with OpenSSL.
//!
//! The rules for browsers refuse certificates that are common on private servers. A check that
//! refuses them would restart a healthy server. So a certificate is also accepted if it is in the
//! store itself, if it has version 1 or the flag of an authority, or if only its subject has its
//! name.

use rustls::{
    CertificateError, DigitallySignedStruct, Error, RootCertStore, SignatureScheme,
    client::{
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
        verify_server_cert_signed_by_trust_anchor,
    },
    crypto::{WebPkiSupportedAlgorithms, verify_tls13_signature_with_raw_key},
    server::ParsedCertificate,
};
use rustls_pki_types::{CertificateDer, ServerName, UnixTime, pem::PemObject};
use std::net::IpAddr;
use x509_parser::prelude::{ASN1Time, FromDer, GeneralName, X509Certificate, X509Version};

/// How many intermediate certificates an unusual one can have.
const CHAIN_MAX: u32 = 3;

#[derive(Debug)]
pub struct Trust {
    /// `None` accepts any certificate.
    store: Option<Store>,
    algorithms: WebPkiSupportedAlgorithms,
}

#[derive(Debug)]
struct Store {
    certificates: Vec<CertificateDer<'static>>,
    /// Those that have not expired.
    authorities: RootCertStore,
}

/// A client certificate with its chain, and its key.
pub type Identity = (Vec<CertificateDer<'static>>, rustls_pki_types::PrivateKeyDer<'static>);

impl Trust {
    pub fn client_config(
        self: std::sync::Arc<Self>,
        identity: Option<Identity>,
    ) -> Result<rustls::ClientConfig, Error> {
        let builder =
            rustls::ClientConfig::builder_with_provider(node_net::crypto_provider().into())
                .with_safe_default_protocol_versions()?
                .dangerous()
                .with_custom_certificate_verifier(self);
        match identity {
            Some((chain, key)) => builder.with_client_auth_cert(chain, key),
            None => Ok(builder.with_no_client_auth()),
        }
    }

    pub fn anyone() -> Self {
        Self {
            store: None,
            algorithms: node_net::crypto_provider().signature_verification_algorithms,
        }
    }

    pub fn of(certificates: Vec<CertificateDer<'static>>) -> Self {
        let is_current =
            |der: &&CertificateDer<'_>| parse(der).is_ok_and(|one| one.validity().is_valid());
        let mut authorities = RootCertStore::empty();
        authorities.add_parsable_certificates(certificates.iter().filter(is_current).cloned());
        Self { store: Some(Store { certificates, authorities }), ..Self::anyone() }
    }

    /// Reads the certificates of this host. This call blocks.
    pub fn of_host() -> Self {
        let found = rustls_native_certs::load_native_certs();
        for error in &found.errors {
            tracing::debug!(%error, "a certificate of this host cannot be read");
        }
        Self::of(found.certs)
    }

    /// Reads the value of `ca`: a path, or a text in PEM. This call blocks.
    pub fn of_key(ca: &str) -> Result<Self, String> {
        let wrong = |why: &dyn std::fmt::Display| {
            format!("{}: {why}", if ca.starts_with('/') { ca } else { "\"ca\"" })
        };
        let text = if ca.starts_with('/') {
            protocol::text::decode_lossy(&std::fs::read(ca).map_err(|error| wrong(&error))?)
        } else {
            ca.to_owned()
        };
        // OpenSSL can append its own settings to a certificate.
        let text = text.replace("TRUSTED CERTIFICATE-----", "CERTIFICATE-----");
        let read = CertificateDer::pem_slice_iter(text.as_bytes()).map(|der| {
            let der = der.map_err(|error| wrong(&error))?;
            let (rest, _) = X509Certificate::from_der(&der).map_err(|error| wrong(&error))?;
            Ok(der[..der.len() - rest.len()].to_vec().into())
        });
        let certificates: Vec<_> = read.collect::<Result<_, String>>()?;
        if certificates.is_empty() {
            return Err(wrong(&"it contains no certificate in PEM"));
        }
        Ok(Self::of(certificates))
    }
}

fn parse<'a>(der: &'a CertificateDer<'_>) -> Result<X509Certificate<'a>, Error> {
    let parsed = X509Certificate::from_der(der).ok().map(|(_, certificate)| certificate);
    parsed.ok_or_else(|| CertificateError::BadEncoding.into())
}

impl Store {
    /// Whether an authority in the store vouches for a certificate that only OpenSSL accepts.
    fn has_signed_unusual(&self, leaf: &X509Certificate<'_>, sent: &[X509Certificate<'_>]) -> bool {
        (leaf.version() == X509Version::V1 || leaf.is_ca()) && self.vouches_for(leaf, sent, 0)
    }

    /// `below` is the number of intermediate certificates between this one and the server's.
    fn vouches_for(
        &self,
        certificate: &X509Certificate<'_>,
        sent: &[X509Certificate<'_>],
        below: u32,
    ) -> bool {
        let usage = certificate.extended_key_usage();
        let is_for_servers =
            usage.is_ok_and(|usage| usage.is_none_or(|usage| usage.value.server_auth));
        let is_understood = certificate
            .extensions()
            .iter()
            .all(|one| !one.critical || !one.parsed_extension().unsupported());
        let signs = |issuer: &X509Certificate<'_>| {
            let longest = issuer
                .basic_constraints()
                .ok()
                .flatten()
                .and_then(|one| one.value.path_len_constraint);
            issuer.subject() == certificate.issuer()
                && issuer.validity().is_valid()
                && longest.is_none_or(|longest| below <= longest)
                && !limits_names(issuer)
                && certificate.verify_signature(Some(issuer.public_key())).is_ok()
        };
        let is_root = |issuer: X509Certificate<'_>| {
            (issuer.is_ca() || issuer.version() == X509Version::V1) && signs(&issuer)
        };
        let leads_to_root = |issuer: &X509Certificate<'_>| {
            below < CHAIN_MAX
                && issuer.is_ca()
                && signs(issuer)
                && self.vouches_for(issuer, sent, below + 1)
        };
        is_for_servers
            && is_understood
            && (self.certificates.iter().flat_map(parse).any(is_root)
                || sent.iter().take(4).any(leads_to_root))
    }

    /// Whether an authority of this chain may only sign certain names.
    fn limits_names(&self, leaf: &X509Certificate<'_>, sent: &[X509Certificate<'_>]) -> bool {
        let is_used = |root: &X509Certificate<'_>| {
            sent.iter().chain([leaf]).any(|one| one.issuer() == root.subject())
        };
        sent.iter().any(limits_names)
            || self
                .certificates
                .iter()
                .flat_map(parse)
                .any(|root| limits_names(&root) && is_used(&root))
    }
}

fn limits_names(authority: &X509Certificate<'_>) -> bool {
    !authority.name_constraints().is_ok_and(|constraints| constraints.is_none())
}

/// The subject counts only if the certificate has no other names, and if `trusts_subject` agrees.
fn check_name(
    leaf: &X509Certificate<'_>,
    wanted: &str,
    trusts_subject: impl FnOnce() -> bool,
) -> Result<(), Error> {
    let address = wanted.parse::<IpAddr>().ok();
    let fits = |name: &str| {
        let name = name.trim_end_matches('.');
        let domain =
            name.strip_prefix("*.").filter(|domain| domain.contains('.') && address.is_none());
        let parent = wanted.split_once('.').map(|(_, parent)| parent);
        name.eq_ignore_ascii_case(wanted)
            || domain.zip(parent).is_some_and(|(a, b)| a.eq_ignore_ascii_case(b))
    };
    let others = leaf.subject_alternative_name().ok().flatten();
    let others = others.iter().flat_map(|names| &names.value.general_names);
    let mut names: Vec<(String, bool)> = others
        .filter_map(|name| {
            if let GeneralName::DNSName(name) = name {
                Some(((*name).to_owned(), address.is_none() && fits(name)))
            } else if let GeneralName::IPAddress(bytes) = name {
                let four = <[u8; 4]>::try_from(*bytes).map(IpAddr::from);
                let own = four.or_else(|_| <[u8; 16]>::try_from(*bytes).map(IpAddr::from)).ok()?;
                Some((own.to_string(), address == Some(own)))
            } else {
                None
            }
        })
        .collect();
    if names.is_empty() && trusts_subject() {
        let subject = leaf.subject().iter_common_name().last().and_then(|name| name.as_str().ok());
        names.extend(subject.map(|name| (name.to_owned(), fits(name))));
    }
    if names.iter().any(|(_, fits)| *fits) {
        return Ok(());
    }
    let expected =
        ServerName::try_from(wanted.to_owned()).ok().ok_or(CertificateError::NotValidForName)?;
    let presented = names.into_iter().map(|(name, _)| name).collect();
    Err(CertificateError::NotValidForNameContext { expected, presented }.into())
}

impl ServerCertVerifier for Trust {
    fn verify_server_cert(
        &self,
        der: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let Some(store) = &self.store else { return Ok(ServerCertVerified::assertion()) };
        let leaf = parse(der)?;
        if ASN1Time::now() > leaf.validity().not_after {
            return Err(CertificateError::Expired.into());
        } else if !leaf.validity().is_valid() {
            return Err(CertificateError::NotValidYet.into());
        }
        let sent: Vec<_> = intermediates.iter().flat_map(parse).collect();
        if !store.certificates.contains(der) {
            let (authorities, algorithms) = (&store.authorities, self.algorithms.all);
            let signed = ParsedCertificate::try_from(der).and_then(|parsed| {
                verify_server_cert_signed_by_trust_anchor(
                    &parsed,
                    authorities,
                    intermediates,
                    now,
                    algorithms,
                )
            });
            match signed {
                Ok(()) => {}
                Err(_) if store.has_signed_unusual(&leaf, &sent) => {}
                Err(_) if leaf.subject() == leaf.issuer() => {
                    return Err(CertificateError::UnknownIssuer.into());
                }
                Err(error) => return Err(error),
            }
        }
        // The limits of an authority were only checked for the other names.
        let trusts_subject = || !store.limits_names(&leaf, &sent);
        check_name(&leaf, name.to_str().trim_end_matches('.'), trusts_subject)
            .map(|()| ServerCertVerified::assertion())
    }

    // The usual functions for signatures refuse certificates of version 1.
    fn verify_tls12_signature(
        &self,
        message: &[u8],
        der: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let leaf = parse(der)?;
        let key = &leaf.public_key().subject_public_key.data;
        let of_scheme =
            self.algorithms.mapping.iter().filter(|(scheme, _)| *scheme == signed.scheme);
        let mut algorithms = of_scheme.flat_map(|(_, algorithms)| *algorithms);
        let is_valid =
            algorithms.any(|one| one.verify_signature(key, message, signed.signature()).is_ok());
        is_valid
            .then(HandshakeSignatureValid::assertion)
            .ok_or_else(|| CertificateError::BadSignature.into())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        der: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature_with_raw_key(
            message,
            &parse(der)?.public_key().raw.into(),
            signed,
            &self.algorithms,
        )
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
