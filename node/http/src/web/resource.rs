//! What the server sends for a URL, and the parameters of a request.

use crate::error::ApiError;
use axum::{
    body::Bytes,
    http::{HeaderMap, HeaderValue, StatusCode, header},
    response::{IntoResponse, Response},
};
use flate2::{Compression, read::GzEncoder};
use node_api::{Exit, Failure};
use sha2::{Digest, Sha256};
use std::{collections::BTreeMap, fmt::Display, io::Read};

pub(super) const JSON: &str = "application/json";

/// Pages load nothing from other sites, and run no inline script.
const POLICY: &str = "default-src 'none'; style-src 'self'; script-src 'self'; img-src data:; connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'";

#[derive(Debug)]
pub(super) struct Resource {
    pub(super) status: StatusCode,
    pub(super) body: Bytes,
    /// The parts that are sent as events when they change.
    pub(super) parts: Vec<String>,
    media_type: &'static str,
    hash: String,
}

impl Resource {
    pub(super) fn new(
        media_type: &'static str,
        body: impl Into<Bytes>,
        parts: Vec<String>,
    ) -> Self {
        let body = body.into();
        let hash = data_encoding::HEXLOWER.encode(&Sha256::digest(&body)[..16]);
        Self { status: StatusCode::OK, body, parts, media_type, hash }
    }

    /// Whether the client already has this version.
    pub(super) fn is_known(&self, request: &HeaderMap) -> bool {
        self.status.is_success() && has(request, header::IF_NONE_MATCH, &self.hash)
    }

    pub(super) fn respond(&self, request: &HeaderMap) -> Response {
        // The tag is weak, because it is the same with and without compression.
        let tag = format!("W/\"{}\"", self.hash);
        let headers = [
            (header::CONTENT_TYPE, self.media_type),
            (header::ETAG, &tag),
            (header::CACHE_CONTROL, "private, no-cache"),
            (header::VARY, "accept, accept-encoding"),
            (header::CONTENT_SECURITY_POLICY, POLICY),
            (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        ];
        if self.is_known(request) {
            return (StatusCode::NOT_MODIFIED, headers).into_response();
        }
        let mut packed = Vec::new();
        let is_packed = has(request, header::ACCEPT_ENCODING, "gzip")
            && GzEncoder::new(&self.body[..], Compression::fast()).read_to_end(&mut packed).is_ok();
        let encoding = is_packed.then_some([(header::CONTENT_ENCODING, "gzip")]);
        let login = (self.status == StatusCode::UNAUTHORIZED)
            .then_some([(header::WWW_AUTHENTICATE, "Basic realm=\"hearten\"")]);
        let body = if is_packed { packed.into() } else { self.body.clone() };
        (self.status, headers, encoding, login, body).into_response()
    }
}

/// Whether a header of a request contains this text.
pub(super) fn has(request: &HeaderMap, name: header::HeaderName, text: &str) -> bool {
    request.get_all(name).iter().flat_map(HeaderValue::to_str).any(|value| value.contains(text))
}

/// The query of a URL, or the fields of a form.
#[derive(Debug, Default)]
pub(super) struct Parameters(BTreeMap<String, String>);

impl Parameters {
    pub(super) fn read(encoded: impl AsRef<[u8]>) -> Self {
        Self(form_urlencoded::parse(encoded.as_ref()).into_owned().collect())
    }

    pub(super) fn names(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }

    /// The same query as a link, with other values for some parameters. An empty value removes one.
    pub(super) fn link_with(&self, changes: &[(&str, &str)]) -> String {
        let kept = self.0.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        let all: BTreeMap<&str, &str> = kept.chain(changes.iter().copied()).collect();
        let pairs = all.into_iter().filter(|(_, value)| !value.is_empty());
        format!("?{}", form_urlencoded::Serializer::new(String::new()).extend_pairs(pairs).finish())
    }

    /// Empty if the parameter is missing.
    pub(super) fn text(&self, name: &str) -> &str {
        self.0.get(name).map_or("", |value| value.trim())
    }

    pub(super) fn optional<T, E: Display>(
        &self,
        name: &str,
        parse: impl Fn(&str) -> Result<T, E>,
    ) -> Result<Option<T>, ApiError> {
        let value = Some(self.text(name)).filter(|text| !text.is_empty()).map(parse);
        value.transpose().map_err(|why| bad_request(format!("\"{name}\" is not valid: {why}")))
    }

    pub(super) fn required<T, E: Display>(
        &self,
        name: &str,
        parse: impl Fn(&str) -> Result<T, E>,
    ) -> Result<T, ApiError> {
        self.optional(name, parse)?.ok_or_else(|| bad_request(format!("\"{name}\" is missing")))
    }
}

pub(super) fn bad_request(message: impl Into<String>) -> ApiError {
    ApiError::new(StatusCode::BAD_REQUEST, message)
}

pub(super) fn not_found(what: &str, name: &str) -> ApiError {
    ApiError::new(StatusCode::NOT_FOUND, format!("there is no {what} \"{name}\""))
}

impl From<Failure> for ApiError {
    fn from(failure: Failure) -> Self {
        let status = match failure.exit_code {
            Exit::Usage
            | Exit::Failed
            | Exit::Done
            | Exit::Degraded
            | Exit::Pending
            | Exit::Unproven
            | Exit::Drift => StatusCode::BAD_REQUEST,
            Exit::NotFound => StatusCode::NOT_FOUND,
            Exit::NotAllowed => StatusCode::FORBIDDEN,
            Exit::Conflict => StatusCode::CONFLICT,
            Exit::Unavailable => StatusCode::SERVICE_UNAVAILABLE,
        };
        Self::new(status, failure.message)
    }
}
