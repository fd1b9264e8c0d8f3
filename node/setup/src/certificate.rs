//! Self-signed certificates for the web interface.

use data_encoding::HEXLOWER;
use rustls_pki_types::{CertificateDer, pem::PemObject};
use sha2::{Digest, Sha256};
use std::io;

/// The key and the certificate, as PEM.
pub fn self_signed(names: Vec<String>) -> Result<(String, String), rcgen::Error> {
    let key = rcgen::KeyPair::generate()?;
    let mut request = rcgen::CertificateParams::new(names)?;
    request.distinguished_name.push(rcgen::DnType::CommonName, "Hearten");
    request.extended_key_usages.push(rcgen::ExtendedKeyUsagePurpose::ServerAuth);
    Ok((key.serialize_pem(), request.self_signed(&key)?.pem()))
}

/// Its SHA-256, as browsers show it.
pub fn fingerprint(pem: &[u8]) -> io::Result<String> {
    let certificate = CertificateDer::from_pem_slice(pem)
        .map_err(|error| io::Error::other(format!("the certificate can't be read: {error}")))?;
    Ok(HEXLOWER.encode(&Sha256::digest(certificate)))
}
