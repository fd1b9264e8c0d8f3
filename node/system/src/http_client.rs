//! The HTTP client for checks, HTTP steps and webhooks.
//!
//! - It follows no redirects. A check tests exactly this URL, and a message must not go anywhere
//!   else.
//! - It ignores the proxy settings in the agent's environment. Only a document can name a proxy.
//! - It does not reuse connections, because a check must test whether a new one can be opened.
//! - It reads only a limited part of each body.
//!
//! Certificates are verified against the root certificates of the host.

use crate::{
    certificates::{Identity, Trust},
    connection::Proxy,
    name_resolver::NameResolver,
};
use protocol::document::spec::ClientSpec;
use std::{
    error::Error,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::sync::Mutex;

/// How soon checks trust a certificate that was added to the host.
const TRUST_KEPT_FOR: Duration = Duration::from_secs(300);

#[derive(Debug, thiserror::Error)]
pub enum HttpError {
    #[error("TLS cannot be set up: {0}")]
    Tls(#[from] rustls::Error),
    #[error("the HTTP client cannot be set up: {0}")]
    Client(#[from] reqwest::Error),
}

/// Cheap to clone.
#[derive(Debug, Clone)]
pub struct HttpClient {
    client: reqwest::Client,
    /// What checks trust, and until when. Without a time, it is not read from the host.
    trust: Arc<Mutex<Option<TimedTrust>>>,
}

type TimedTrust = (Arc<Trust>, Option<Instant>);

impl HttpClient {
    /// Creates a client that verifies certificates against the roots of the host.
    ///
    /// On a host without root certificates, `http://` still works, and every `https://` request
    /// fails with an unknown issuer.
    pub fn new() -> Result<Self, HttpError> {
        // An error means that the provider is already installed. This program uses only one.
        if node_net::crypto_provider().install_default().is_err() {
            tracing::trace!("the TLS provider was already installed");
        }
        match Self::builder().build() {
            Ok(client) => Ok(Self { client, trust: Arc::default() }),
            Err(error) => {
                tracing::warn!(
                    reason = root_cause(&error),
                    "no usable root certificates on this host: https requests will fail"
                );
                Self::with_roots(rustls::RootCertStore::empty())
            }
        }
    }

    /// Creates a client that trusts only these root certificates, in DER format.
    pub fn trusting(roots: &[&[u8]]) -> Result<Self, HttpError> {
        let mut store = rustls::RootCertStore::empty();
        for root in roots {
            store.add(rustls_pki_types::CertificateDer::from(root.to_vec()))?;
        }
        let trust = Trust::of(roots.iter().map(|root| root.to_vec().into()).collect());
        let trust = Arc::new(Mutex::new(Some((Arc::new(trust), None))));
        Ok(Self { trust, ..Self::with_roots(store)? })
    }

    fn with_roots(roots: rustls::RootCertStore) -> Result<Self, HttpError> {
        let provider = Arc::new(node_net::crypto_provider());
        let config = rustls::ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()?
            .with_root_certificates(roots)
            .with_no_client_auth();
        let client = Self::builder().tls_backend_preconfigured(config).build()?;
        Ok(Self { client, trust: Arc::default() })
    }

    /// A client for one notification or step. It finds and trusts servers as a check does.
    ///
    /// `secret` looks up the secrets of the proxy, and `timeout` is the time for the whole request.
    pub async fn with(
        &self,
        spec: &ClientSpec,
        secret: impl Fn(&str) -> Result<String, String>,
        timeout: Duration,
    ) -> Result<Self, String> {
        let proxy = Proxy::of(spec.proxy.as_deref(), secret)?;
        let builder = Self::for_check(self.trust_of(spec.ca.as_deref()).await?, None);
        let builder = routed(builder.map_err(|error| error.to_string())?, proxy.as_ref(), timeout)?;
        let client = builder.build().map_err(|error| root_cause(&error))?;
        Ok(Self { client, trust: Arc::clone(&self.trust) })
    }

    /// The certificates in the value of `ca`, or else those of the host.
    pub async fn trust_of(&self, ca: Option<&str>) -> Result<Arc<Trust>, String> {
        let Some(ca) = ca.map(str::to_owned) else { return self.trust_of_checks().await };
        let read = node_disk::blocking::run_blocking(move || Trust::of_key(&ca)).await;
        Ok(Arc::new(read.map_err(|error| error.to_string()).flatten()?))
    }

    pub(super) async fn trust_of_checks(&self) -> Result<Arc<Trust>, String> {
        let mut kept = self.trust.lock().await;
        if let Some((trust, until)) = &*kept
            && until.is_none_or(|until| Instant::now() < until)
        {
            return Ok(Arc::clone(trust));
        }
        let trust = node_disk::blocking::run_blocking(Trust::of_host)
            .await
            .map_err(|error| error.to_string())?;
        let (trust, _) = kept.insert((Arc::new(trust), Some(Instant::now() + TRUST_KEPT_FOR)));
        Ok(Arc::clone(trust))
    }

    /// Each run of a check has its own client. A resumed TLS session would skip the certificate.
    pub fn for_check(
        trust: Arc<Trust>,
        identity: Option<Identity>,
    ) -> Result<reqwest::ClientBuilder, HttpError> {
        Ok(Self::builder().tls_backend_preconfigured(trust.client_config(identity)?))
    }

    pub fn for_http2(
        trust: Arc<Trust>,
        identity: Option<Identity>,
    ) -> Result<reqwest::ClientBuilder, HttpError> {
        let mut config = trust.client_config(identity)?;
        config.alpn_protocols = vec![b"h2".to_vec()];
        Ok(Self::builder().tls_backend_preconfigured(config).http2_prior_knowledge())
    }

    fn builder() -> reqwest::ClientBuilder {
        reqwest::Client::builder()
            .redirect(reqwest::redirect::Policy::none())
            .dns_resolver(NameResolver)
            .no_proxy()
            .http1_only()
            .pool_max_idle_per_host(0)
            .tls_info(true)
            // curl accepts these too.
            .http1_allow_obsolete_multiline_headers_in_responses(true)
            .http1_allow_spaces_after_header_name_in_responses(true)
            .http1_ignore_invalid_headers_in_responses(true)
            .http1_max_headers(1_000)
            .user_agent(concat!("hearten/", env!("CARGO_PKG_VERSION")))
    }

    pub fn request(&self, method: reqwest::Method, url: reqwest::Url) -> reqwest::RequestBuilder {
        self.client.request(method, url)
    }
}

/// Adds the proxy, and gives each address of a name its share of the time for the request.
pub fn routed(
    builder: reqwest::ClientBuilder,
    proxy: Option<&Proxy>,
    timeout: Duration,
) -> Result<reqwest::ClientBuilder, String> {
    // With a single address, the limit of the caller comes first.
    let builder = builder.connect_timeout(timeout + timeout / 10);
    let Some(proxy) = proxy else { return Ok(builder) };
    Ok(builder.proxy(proxy.for_http().map_err(|error| root_cause(&error))?))
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum UrlError {
    #[error("\"{text}\": {why}")]
    Malformed { text: String, why: String },
    #[error("\"{text}\" is neither http nor https")]
    Scheme { text: String },
}

/// Parses a URL. Only `http` and `https` are allowed.
pub fn parse_url(text: &str) -> Result<reqwest::Url, UrlError> {
    let url = reqwest::Url::parse(text)
        .map_err(|error| UrlError::Malformed { text: text.to_owned(), why: error.to_string() })?;
    if matches!(url.scheme(), "http" | "https") {
        Ok(url)
    } else {
        Err(UrlError::Scheme { text: text.to_owned() })
    }
}

/// Reads at most `max_bytes` of the body. Stops at a read error.
pub async fn body_beginning(mut response: reqwest::Response, max_bytes: usize) -> String {
    let mut body = Vec::new();
    while body.len() < max_bytes {
        match response.chunk().await {
            Ok(Some(chunk)) => {
                body.extend_from_slice(&chunk[..chunk.len().min(max_bytes - body.len())])
            }
            Ok(None) | Err(_) => break,
        }
    }
    String::from_utf8_lossy(&body).trim_start_matches('\u{feff}').to_owned()
}

/// Returns the innermost cause of an error, such as "Connection refused (os error 111)".
pub fn root_cause(error: &dyn Error) -> String {
    let mut cause = error;
    while let Some(source) = cause.source() {
        cause = source;
    }
    let said = cause.to_string();
    // The answer of a server without TLS is not a valid TLS record.
    if said.contains("InvalidContentType") {
        return format!("{said}: that port seems to speak no TLS; is it http:// instead?");
    } else if said.contains("UnknownIssuer") {
        return format!("{said}: set \"ca\", or let the server send its chain");
    }
    said
}
