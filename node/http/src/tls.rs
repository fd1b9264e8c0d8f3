//! TLS for the HTTP server. It reloads the certificate and the key when one of the files changes,
//! so operators can renew them at any time.

use rustls::ServerConfig;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject};
use std::{
    fmt::Display,
    path::{Path, PathBuf},
    sync::Arc,
    time::SystemTime,
};
use tokio_rustls::TlsAcceptor;

#[derive(Debug, Clone)]
pub struct Files {
    /// The certificate, followed by its intermediate certificates.
    pub certificate: PathBuf,
    pub key: PathBuf,
}

impl Files {
    /// An error says which file is wrong, and why.
    pub fn read(&self) -> Result<TlsAcceptor, String> {
        let problem = |path: &Path, key: &str, why: &dyn Display| {
            let path = path.display();
            format!(
                "{path}: {why}; {key} of hearten.toml has to name a PEM file that the agent can read"
            )
        };
        let (path, name) = (&self.certificate, "http_certificate");
        let chain = read_pem(path).and_then(|pem| CertificateDer::pem_slice_iter(&pem).collect());
        let chain: Vec<_> = chain.map_err(|error| problem(path, name, &error))?;
        if chain.is_empty() {
            return Err(problem(path, name, &"there is no certificate in it"));
        }
        let key = read_pem(&self.key).and_then(|pem| PrivateKeyDer::from_pem_slice(&pem));
        let key = key.map_err(|error| problem(&self.key, "http_key", &error))?;
        let provider = Arc::new(node_net::crypto_provider());
        let config = ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .and_then(|builder| builder.with_no_client_auth().with_single_cert(chain, key));
        let config = config
            .map_err(|error| format!("http_certificate and http_key of hearten.toml: {error}"))?;
        Ok(TlsAcceptor::from(Arc::new(config)))
    }

    /// When the files were last modified. `None` for a missing file.
    fn changed(&self) -> [Option<SystemTime>; 2] {
        [&self.certificate, &self.key]
            .map(|path| std::fs::metadata(path).and_then(|there| there.modified()).ok())
    }
}

pub(super) struct Tls {
    files: Files,
    changed: [Option<SystemTime>; 2],
    acceptor: TlsAcceptor,
}

impl Tls {
    /// Loads the files.
    pub(super) fn of(files: Files) -> Result<Self, String> {
        let changed = files.changed();
        Ok(Self { acceptor: files.read()?, changed, files })
    }

    /// Reloads the files if they changed. If they are invalid, the previous certificate remains in
    /// use.
    pub(super) fn acceptor(&mut self) -> TlsAcceptor {
        let changed = self.files.changed();
        if changed != self.changed {
            self.changed = changed;
            match self.files.read() {
                Ok(acceptor) => self.acceptor = acceptor,
                Err(error) => {
                    tracing::warn!(%error, "cannot load the new certificate; the HTTP server keeps the previous one");
                }
            }
        }
        self.acceptor.clone()
    }
}

/// The text of a PEM file. Its comments may have any encoding.
pub fn read_pem(path: &Path) -> Result<Vec<u8>, rustls_pki_types::pem::Error> {
    let bytes = std::fs::read(path).map_err(rustls_pki_types::pem::Error::Io)?;
    Ok(protocol::text::decode_lossy(&bytes).into_bytes())
}
