//! Follows the redirects of an `http` check.
//!
//! The HTTP client could do that, but it only shows the last certificate. It also sends the `Host`
//! header of the first server to all others.

use super::{
    result::{Unanswered, is_refusal},
    tls,
};
use node_system::http_client::root_cause;
use protocol::types::verdict::Verdict;
use reqwest::{
    Method, Request, RequestBuilder, Response, Url,
    header::{self, HeaderValue},
    tls::TlsInfo,
};

const REDIRECTS_MAX: usize = 10;

pub(super) struct Redirects {
    pub(super) are_followed: bool,
    /// A server must not be able to send the secrets of a check somewhere else.
    pub(super) has_secrets: bool,
    /// Another name of the first server. The client must resolve it to the addresses of that server.
    pub(super) alias: Option<String>,
}

pub(super) struct Fetched {
    pub(super) response: Response,
    /// The certificate of each server on the way, with its origin.
    pub(super) certificates: Vec<(String, Vec<u8>)>,
    /// The origin that has answered, if it is not the first one.
    pub(super) moved_to: Option<String>,
}

impl Redirects {
    pub(super) async fn fetch(&self, request: RequestBuilder) -> Result<Fetched, Unanswered> {
        let (client, request) = request.build_split();
        let mut request = request.map_err(|error| explained(&error, None))?;
        let (first, host) = (request.url().clone(), request.headers().get(header::HOST).cloned());
        let mut certificates = Vec::new();
        for _ in 0..=REDIRECTS_MAX {
            let origin = request.url().origin().ascii_serialization();
            let moved_to = (request.url().origin() != first.origin()).then(|| origin.clone());
            let copy = request.try_clone().filter(|_| self.are_followed);
            let sent = client.execute(request).await;
            let response = sent.map_err(|error| explained(&error, moved_to.as_deref()))?;
            let certificate =
                response.extensions().get::<TlsInfo>().and_then(TlsInfo::peer_certificate);
            certificates.extend(certificate.map(|der| (origin, der.to_vec())));
            let Some(next) = copy.and_then(|copy| self.redirected(copy, &response, &first)) else {
                return Ok(Fetched { response, certificates, moved_to });
            };
            request = next;
            request.headers_mut().remove(header::HOST);
            if let Some(host) = &host
                && request.url().host() == first.host()
            {
                request.headers_mut().insert(header::HOST, host.clone());
            }
        }
        Err((Verdict::Fail, format!("more than {REDIRECTS_MAX} redirects")).into())
    }

    /// The next request, by the rules of RFC 9110, section 15.4. `None` if this answer is the last.
    fn redirected(
        &self,
        mut request: Request,
        response: &Response,
        first: &Url,
    ) -> Option<Request> {
        let becomes_get = match response.status().as_u16() {
            301 | 302 => *request.method() == Method::POST,
            303 => *request.method() != Method::HEAD,
            307 | 308 => false,
            _ => return None,
        };
        let location = response.headers().get(header::LOCATION)?;
        let last = request.url().clone();
        let next = last.join(&String::from_utf8_lossy(location.as_bytes())).ok()?;
        let is_first = |url: &Url| {
            url.host() == first.host()
                || (self.alias.is_some() && url.domain() == self.alias.as_deref())
        };
        let is_same_host = last.host() == next.host() || (is_first(&last) && is_first(&next));
        let stays = is_same_host && last.scheme() == next.scheme() && last.port() == next.port();
        let is_upgrade = is_same_host && next.scheme() == "https" && next.port().is_none();
        if self.has_secrets && !stays && !is_upgrade {
            return None;
        }
        if !stays {
            for name in
                ["authorization", "proxy-authorization", "www-authenticate", "cookie", "cookie2"]
            {
                request.headers_mut().remove(name);
            }
        }
        if becomes_get {
            *request.method_mut() = Method::GET;
            *request.body_mut() = None;
            for name in ["content-type", "content-length", "content-encoding", "transfer-encoding"]
            {
                request.headers_mut().remove(name);
            }
        }
        match referer(&last, &next) {
            Some(value) => request.headers_mut().insert(header::REFERER, value),
            None => request.headers_mut().remove(header::REFERER),
        };
        *request.url_mut() = next;
        Some(request)
    }
}

/// An encrypted URL is not sent in clear text.
fn referer(last: &Url, next: &Url) -> Option<HeaderValue> {
    let query = last.query().map(|query| format!("?{query}")).unwrap_or_default();
    let text = format!("{}{}{query}", last.origin().ascii_serialization(), last.path());
    HeaderValue::from_str(&text)
        .ok()
        .filter(|_| last.scheme() == "http" || next.scheme() == "https")
}

fn explained(error: &reqwest::Error, moved_to: Option<&str>) -> Unanswered {
    let (verdict, why) = if error.is_builder() {
        (Verdict::Unknown, root_cause(error))
    } else {
        tls::explained(error)
    };
    let place = moved_to.map(|origin| format!("after a redirect to {origin}: "));
    Unanswered { verdict, why: place.unwrap_or_default() + &why, is_refused: is_refusal(error) }
}
