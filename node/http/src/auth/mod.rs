//! Authenticates HTTP requests with tokens from a file, or by their local user.
//!
//! Without a token file, root, the agent's user and `http_users` can send requests over loopback, and
//! other hosts cannot send any. Web pages are rejected, because a page in a browser must not be able
//! to send alerts.

pub(crate) mod token_file;

use crate::{
    auth::token_file::{Access, Bearer, at, bearer, lines},
    client::{Caller, Sender},
    client_quota::{ClientQuota, Share},
    error::ApiError,
    local_user::{self, is_privileged},
    namespace::Namespace,
};
use axum::http::{HeaderMap, StatusCode, header};
use parking_lot::Mutex;
use protocol::types::alert::without_port;
use std::{
    collections::VecDeque,
    net::SocketAddr,
    path::PathBuf,
    time::{Duration, Instant},
};

const NO_TOKEN: &str = "a token is required: send `Authorization: Bearer TOKEN`, or the token as the password of any user; the valid tokens are in the file `intake_tokens` of hearten.toml";

const NO_FILE: &str = "requests are not accepted: other hosts can reach this address, but hearten.toml names no token file; set `intake_tokens`";

/// How many requests a client can send for a long time. With other busy clients, it is less.
const PER_SECOND: usize = 1_000;

/// How long a request counts. In this time, a client can send all of its requests at once.
const COUNTED_FOR: Duration = Duration::from_secs(2);

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AuthenticatedClient {
    pub(crate) jobs: Namespace,
    pub(crate) sender: Sender,
}

#[derive(Debug)]
pub struct Authenticator {
    address: SocketAddr,
    tokens: Option<PathBuf>,
    /// The entries of `http_users`, with their IDs if they exist.
    users: Vec<(String, Option<u32>)>,
    per_second: usize,
    requests: ClientQuota,
    recent: Mutex<VecDeque<(Instant, Share)>>,
}

// Callers may rely on this, and a lock of `parking_lot` does not imply it.
impl std::panic::RefUnwindSafe for Authenticator {}
impl std::panic::UnwindSafe for Authenticator {}

impl Authenticator {
    pub fn new(at: SocketAddr, tokens: Option<PathBuf>, users: &[String]) -> Self {
        let users = users.iter().map(|name| (name.clone(), local_user::id_of(name))).collect();
        let (per_second, requests) = (PER_SECOND, Self::quota(PER_SECOND));
        Self { address: at, tokens, users, per_second, requests, recent: Mutex::default() }
    }

    /// Replaces the default rate limit, if there is another one.
    pub(super) fn with_rate(self, per_second: Option<std::num::NonZeroUsize>) -> Self {
        let per_second = per_second.map_or(PER_SECOND, usize::from);
        Self { per_second, requests: Self::quota(per_second), ..self }
    }

    fn quota(per_second: usize) -> ClientQuota {
        // A request counts for two seconds, and a single client can use half of the quota.
        ClientQuota::new(per_second.saturating_mul(4))
    }

    /// The mistakes in the token file, or in `http_users`.
    pub fn complaints(&self) -> Vec<String> {
        let Some(file) = &self.tokens else {
            let unknown = self.users.iter().filter(|(_, id)| id.is_none());
            return unknown
                .map(|(name, _)| {
                    format!(
                        "http_users: {name:?} is not in /etc/passwd; use the number of the user"
                    )
                })
                .collect();
        };
        match node_disk::user_text::read_text(file) {
            Ok(known) => {
                lines(&known).filter_map(|line| line.access().err()).map(|e| at(file, &e)).collect()
            }
            Err(error) => vec![format!("{}: {error}", file.display())],
        }
    }

    /// Authenticates a request by its headers, and applies the rate limit.
    pub fn open(&self, caller: &Caller) -> Result<AuthenticatedClient, ApiError> {
        is_from_no_page(&caller.headers)?;
        self.check_rate_limit(self.known(caller, token(&caller.headers).as_deref())?)
    }

    /// Like [`Self::open`], for clients that send their token in the URL or the body.
    pub(crate) fn open_with_key(
        &self,
        caller: &Caller,
        key: &str,
    ) -> Result<AuthenticatedClient, ApiError> {
        self.check_rate_limit(self.by_key(caller, key)?)
    }

    /// Like [`Self::open`], for requests with a secret that the calling function checks. Rejects
    /// web pages.
    pub(crate) fn open_to_secret(&self, caller: &Caller) -> Result<AuthenticatedClient, ApiError> {
        is_from_no_page(&caller.headers)?;
        self.check_rate_limit(self.by_secret(caller)?)
    }

    /// Authenticates a client by its token, without applying the rate limit.
    pub(crate) fn by_key(
        &self,
        caller: &Caller,
        key: &str,
    ) -> Result<AuthenticatedClient, ApiError> {
        is_from_no_page(&caller.headers)?;
        self.known(caller, Some(key))
    }

    /// Accepts a request with a job's own secret, without applying the rate limit. The calling
    /// function checks the secret. Web pages are accepted too, because this secret only permits
    /// pings of one job.
    pub(crate) fn by_secret(&self, caller: &Caller) -> Result<AuthenticatedClient, ApiError> {
        self.check_host(caller)?;
        Ok(AuthenticatedClient { jobs: Namespace::ALL, sender: caller.sender() })
    }

    pub(super) fn is_listed(&self, user: u32) -> bool {
        self.users.iter().any(|(_, id)| *id == Some(user))
    }

    /// Without tokens, a browser has the rights of its user. So other host names are rejected.
    pub(super) fn check_host(&self, caller: &Caller) -> Result<(), ApiError> {
        if self.tokens.is_none() && self.address.ip().is_loopback() {
            is_for_loopback(&caller.headers)?;
        }
        Ok(())
    }

    /// Checks that a client may send alerts and jobs, without applying the rate limit.
    pub(super) fn may_send(&self, caller: &Caller) -> Result<(), ApiError> {
        is_from_no_other_site(&caller.headers)?;
        self.known(caller, token(&caller.headers).as_deref()).map(drop)
    }

    /// Applies the rate limit.
    pub(crate) fn check_rate_limit(
        &self,
        known: AuthenticatedClient,
    ) -> Result<AuthenticatedClient, ApiError> {
        if self.counts(&known.sender, Instant::now()) {
            Ok(known)
        } else {
            Err(ApiError::new(
                StatusCode::TOO_MANY_REQUESTS,
                format!(
                    "too many requests: {} has used its share of {} per second",
                    known.sender, self.per_second
                ),
            ))
        }
    }

    /// Applies the rate limit to a client that is only known by its address.
    pub(crate) fn limit_rate(&self, caller: &Caller) -> Result<(), ApiError> {
        self.count_request(caller.sender())
    }

    pub(crate) fn count_request(&self, sender: Sender) -> Result<(), ApiError> {
        self.check_rate_limit(AuthenticatedClient { jobs: Namespace::ALL, sender }).map(drop)
    }

    /// Counts a request. Returns `false` if its client has sent too many.
    fn counts(&self, client: &Sender, now: Instant) -> bool {
        let mut recent = self.recent.lock();
        while recent.front().is_some_and(|(at, _)| now.duration_since(*at) >= COUNTED_FOR) {
            recent.pop_front();
        }
        let share = self.requests.take(client, 1).ok();
        let accepted = share.is_some();
        recent.extend(share.map(|share| (now, share)));
        accepted
    }

    /// Like [`Self::open`], for the HTML pages of this server. Pages of other sites are rejected by
    /// their origin. The browser asks for the token as a password.
    pub(crate) fn open_to_browser(&self, caller: &Caller) -> Result<AuthenticatedClient, ApiError> {
        is_from_no_other_site(&caller.headers)?;
        self.check_rate_limit(self.known(caller, token(&caller.headers).as_deref())?)
    }

    /// Authenticates a request for the web interface, the API or the metrics, without applying the rate limit.
    pub(super) fn may_read(&self, caller: &Caller) -> Result<Sender, ApiError> {
        is_link_or_own_page(&caller.headers)?;
        let (access, sender) = self.identify(caller, token(&caller.headers).as_deref())?;
        if self.tokens.is_some() && matches!(access, Access::Send(_)) {
            // With this status, a browser asks for another token.
            let why = "this token is only for alerts and jobs: use one that has `read` after it in the token file";
            return Err(ApiError::new(StatusCode::UNAUTHORIZED, why));
        }
        Ok(sender)
    }

    /// Checks that a reader may also see scripts and their output. Without tokens, that is limited
    /// to the users who can read the data directory anyway.
    pub(super) fn may_see_scripts(&self, caller: &Caller) -> Result<(), ApiError> {
        if self.tokens.is_some() || caller.from.user.is_some_and(is_privileged) {
            return Ok(());
        }
        let why = "this page shows scripts and their output, so only root and the agent's user can open it without a token: see `hearten help web-interface`";
        Err(ApiError::new(StatusCode::FORBIDDEN, why))
    }

    /// Authenticates a change of silences, and applies the rate limit.
    pub(crate) fn open_to_silencer(&self, caller: &Caller) -> Result<Sender, ApiError> {
        let sender = self.may_silence(caller)?;
        self.count_request(sender.clone()).map(|()| sender)
    }

    /// Sources of alerts, such as `http_users`, may not.
    pub(super) fn may_silence(&self, caller: &Caller) -> Result<Sender, ApiError> {
        is_from_no_page(&caller.headers)?;
        let (access, sender) = self.identify(caller, token(&caller.headers).as_deref())?;
        let is_owner = self.tokens.is_none() && caller.from.user.is_some_and(is_privileged);
        if access != Access::Silence && !is_owner {
            let why = "silences need a token that has `silence` after it in the token file: see `hearten help silences`";
            return Err(ApiError::new(StatusCode::FORBIDDEN, why));
        }
        Ok(sender)
    }

    fn known(&self, caller: &Caller, token: Option<&str>) -> Result<AuthenticatedClient, ApiError> {
        let (Access::Send(jobs), sender) = self.identify(caller, token)? else {
            let why =
                "this token can only read: use one without `read` or `silence` for alerts and jobs";
            return Err(ApiError::new(StatusCode::FORBIDDEN, why));
        };
        Ok(AuthenticatedClient { jobs, sender })
    }

    fn identify(&self, caller: &Caller, token: Option<&str>) -> Result<(Access, Sender), ApiError> {
        match &self.tokens {
            Some(file) => {
                let closed = |why| ApiError::new(StatusCode::SERVICE_UNAVAILABLE, why);
                let known = node_disk::user_text::read_text(file).map_err(|error| {
                    let file = file.display();
                    closed(format!(
                        "requests are not accepted now: cannot read the token file: {file}: {error}"
                    ))
                })?;
                let missing = || ApiError::new(StatusCode::UNAUTHORIZED, NO_TOKEN);
                let found = bearer(token.unwrap_or_default(), &known).ok_or_else(missing)?;
                // The token could otherwise get too many permissions.
                let Bearer { name, access } = found.map_err(|why| {
                    closed(format!("this token is not accepted: {}", at(file, &why)))
                })?;
                Ok((access, Sender::Token(name)))
            }
            None if !self.address.ip().is_loopback() => {
                Err(ApiError::new(StatusCode::FORBIDDEN, NO_FILE))
            }
            None => {
                is_for_loopback(&caller.headers)?;
                if !caller.from.user.is_some_and(|user| is_privileged(user) || self.is_listed(user))
                {
                    let why = format!(
                        "{} may not use this address without a token: add the user to `http_users` in hearten.toml, or set `intake_tokens`",
                        caller.sender()
                    );
                    return Err(ApiError::new(StatusCode::FORBIDDEN, why));
                }
                Ok((Access::Send(Namespace::ALL), caller.sender()))
            }
        }
    }
}

fn from_page() -> ApiError {
    ApiError::new(StatusCode::FORBIDDEN, "requests from web pages are not accepted")
}

/// A link on another site, such as a chat, may lead here. Unlike a form, it sends no origin.
pub(crate) fn is_link_or_own_page(headers: &HeaderMap) -> Result<(), ApiError> {
    let is_link = headers.get("sec-fetch-mode").is_some_and(|mode| mode == "navigate");
    if is_link && !headers.contains_key(header::ORIGIN) {
        Ok(())
    } else {
        is_from_no_other_site(headers)
    }
}

fn is_from_no_other_site(headers: &HeaderMap) -> Result<(), ApiError> {
    let text = |name: &str| headers.get(name).and_then(|value| value.to_str().ok());
    let is_own = text("origin").map_or_else(
        || text("sec-fetch-site") != Some("cross-site"),
        |origin| origin.split_once("://").is_some_and(|(_, host)| Some(host) == text("host")),
    );
    is_own.then_some(()).ok_or_else(from_page)
}

/// Rejects requests from web pages, which browsers mark with these headers.
fn is_from_no_page(headers: &HeaderMap) -> Result<(), ApiError> {
    let site = headers.get("sec-fetch-site");
    let other = site.is_some_and(|site| site != "none" && site != "same-origin");
    if headers.contains_key(header::ORIGIN) || other { Err(from_page()) } else { Ok(()) }
}

/// The bearer token, or the password of basic authentication. The user name doesn't matter, because
/// many systems require one.
fn token(headers: &HeaderMap) -> Option<String> {
    told_as(headers, "Bearer ").or_else(|| {
        let reported = data_encoding::BASE64.decode(told_as(headers, "Basic ")?.as_bytes()).ok()?;
        let reported = String::from_utf8(reported).ok()?;
        reported.split_once(':').map(|(_, password)| password.to_owned())
    })
}

/// The value of the `Authorization` header, if it has this scheme.
fn told_as(headers: &HeaderMap, kind: &str) -> Option<String> {
    let reported = headers.get(header::AUTHORIZATION).and_then(|value| value.to_str().ok());
    reported
        .and_then(|reported| reported.strip_prefix(kind))
        .map(|reported| reported.trim().to_owned())
}

fn is_for_loopback(headers: &HeaderMap) -> Result<(), ApiError> {
    let host = headers.get(header::HOST).and_then(|host| host.to_str().ok());
    match host.filter(|host| !is_loopback(host)) {
        Some(host) => {
            let host: String = host.chars().take(80).collect();
            let message = format!("the request is for host {host:?}, which is not this one");
            Err(ApiError::new(StatusCode::FORBIDDEN, message))
        }
        None => Ok(()),
    }
}

/// Other names that resolve to this host are rejected, because they can come from an attacker's
/// name server (DNS rebinding).
fn is_loopback(host: &str) -> bool {
    let name = without_port(host);
    let address = name.parse::<std::net::IpAddr>();
    name.eq_ignore_ascii_case("localhost") || address.is_ok_and(|address| address.is_loopback())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client::Origin;

    fn caller(pairs: &[(header::HeaderName, &str)]) -> Caller {
        let pairs = pairs.iter().map(|(name, value)| (name.clone(), value.parse().unwrap()));
        Caller {
            headers: pairs.collect(),
            from: Origin { address: [127, 0, 0, 1].into(), user: Some(0) },
        }
    }

    fn jobs(known: Result<AuthenticatedClient, ApiError>) -> Result<Namespace, StatusCode> {
        known.map(|known| known.jobs).map_err(|error| error.status)
    }

    fn authenticator(at: &str, tokens: Option<PathBuf>) -> Authenticator {
        Authenticator::new(at.parse().unwrap(), tokens, &[])
    }

    #[test]
    fn loopback_accepts_local_programs_but_not_web_pages() {
        let authenticator = authenticator("127.0.0.1:4328", None);
        for host in ["127.0.0.1:4328", "localhost:4328", "LOCALHOST", "[::1]:4328"] {
            assert_eq!(
                jobs(authenticator.open(&caller(&[(header::HOST, host)]))),
                Ok(Namespace::ALL),
                "{host}"
            );
        }
        let other = caller(&[(header::HOST, "evil.example:4328")]);
        let refused = authenticator.open(&other).unwrap_err().message;
        assert!(refused.contains("for host \"evil.example:4328\""), "{refused}");
        let page = caller(&[(header::ORIGIN, "https://evil.example")]);
        assert_eq!(jobs(authenticator.open(&page)), Err(StatusCode::FORBIDDEN));
    }

    #[test]
    fn busy_client_is_refused_while_others_are_served() {
        let (authenticator, start) = (authenticator("127.0.0.1:4328", None), Instant::now());
        let client = |number: u8| Sender::at([10, 0, 0, number].into());
        let accepted = |number: u8, after: u64| {
            let at = start + Duration::from_millis(after);
            (0..5_000).take_while(|_| authenticator.counts(&client(number), at)).count()
        };
        assert_eq!(accepted(1, 0), 2_000);
        assert_eq!(accepted(1, 1_000), 0);
        assert_eq!(accepted(2, 1_000), 1_000);
        assert_eq!(accepted(1, 2_000), 1_500, "the first requests no longer count");
    }

    #[test]
    fn non_loopback_address_requires_a_valid_token() {
        assert_eq!(
            jobs(authenticator("10.0.0.1:4328", None).open(&caller(&[]))),
            Err(StatusCode::FORBIDDEN)
        );
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("tokens");
        let open = |reported: &str| {
            let authenticator = authenticator("10.0.0.1:4328", Some(file.clone()));
            authenticator.open(&caller(&[(header::AUTHORIZATION, reported)]))
        };
        assert_eq!(jobs(open("Bearer x")), Err(StatusCode::SERVICE_UNAVAILABLE));
        std::fs::write(&file, "# senders\nprometheus s3cret\ngrafana other # comment\n").unwrap();
        assert_eq!(jobs(open("Bearer s3cret")), Ok(Namespace::ALL));
        assert_eq!(jobs(open("Bearer other")), Ok(Namespace::ALL));
        let other = Sender::Token("grafana".to_owned());
        assert_eq!(
            open("Bearer other").unwrap().sender,
            other,
            "the token identifies the client, not its address"
        );
        // The password is `other`.
        assert_eq!(open("Basic YW55Ym9keTpvdGhlcg==").unwrap().sender, other);
        for wrong in [
            "Basic b3RoZXI6eA==",
            "Basic b3RoZXI=",
            "Bearer prometheus",
            "Bearer senders",
            "Bearer ",
            "s3cret",
            "Basic s3cret",
        ] {
            assert_eq!(jobs(open(wrong)), Err(StatusCode::UNAUTHORIZED), "{wrong}");
        }
    }

    #[test]
    fn ping_is_accepted_with_a_token_in_the_url_or_a_job_secret() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("tokens");
        std::fs::write(&file, "jobs s3cret\n").unwrap();
        let authenticator = authenticator("10.0.0.1:4328", Some(file));
        assert_eq!(jobs(authenticator.open_with_key(&caller(&[]), "s3cret")), Ok(Namespace::ALL));
        assert_eq!(
            jobs(authenticator.open_with_key(&caller(&[]), "jobs")),
            Err(StatusCode::UNAUTHORIZED)
        );
        assert_eq!(
            jobs(authenticator.open_with_key(&caller(&[]), "")),
            Err(StatusCode::UNAUTHORIZED)
        );
        assert_eq!(jobs(authenticator.open_to_secret(&caller(&[]))), Ok(Namespace::ALL));
        // A browser requests an image in another site's page without an origin.
        let mut page = caller(&[]);
        page.headers.insert("sec-fetch-site", "cross-site".parse().unwrap());
        assert_eq!(jobs(authenticator.open_to_secret(&page)), Err(StatusCode::FORBIDDEN));
        assert_eq!(jobs(authenticator.open_with_key(&page, "s3cret")), Err(StatusCode::FORBIDDEN));
        // Only clients that know a job's secret can find the job.
        assert_eq!(jobs(authenticator.by_secret(&page)), Ok(Namespace::ALL));
    }

    #[test]
    fn browser_request_with_a_foreign_origin_or_wrong_token_is_rejected() {
        let here = authenticator("127.0.0.1:4328", None);
        let from =
            |origin: &str| caller(&[(header::HOST, "127.0.0.1:4328"), (header::ORIGIN, origin)]);
        assert_eq!(jobs(here.open_to_browser(&from("http://127.0.0.1:4328"))), Ok(Namespace::ALL));
        for other in ["http://evil.example", "null", "http://127.0.0.1:80"] {
            assert_eq!(
                jobs(here.open_to_browser(&from(other))),
                Err(StatusCode::FORBIDDEN),
                "{other}"
            );
        }
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("tokens");
        std::fs::write(&file, "jobs s3cret\n").unwrap();
        let there = authenticator("10.0.0.1:4328", Some(file));
        let with = |password: &str| {
            let reported = data_encoding::BASE64.encode(format!("me:{password}").as_bytes());
            there.open_to_browser(&caller(&[(header::AUTHORIZATION, &format!("Basic {reported}"))]))
        };
        assert_eq!(jobs(with("s3cret")), Ok(Namespace::ALL));
        assert_eq!(jobs(with("jobs")), Err(StatusCode::UNAUTHORIZED));
    }

    #[test]
    fn token_on_an_invalid_line_is_rejected_with_the_line_number() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("tokens");
        std::fs::write(
            &file,
            "ops one\nshop two namespace=a\ntypo five namspace=shop\nmany six a b\n",
        )
        .unwrap();
        let authenticator = authenticator("10.0.0.1:4328", Some(file.clone()));
        assert_eq!(authenticator.complaints().len(), 2);
        let barred = authenticator.open_with_key(&caller(&[]), "five").unwrap_err();
        assert_eq!(barred.status, StatusCode::SERVICE_UNAVAILABLE);
        let place = format!("{}:3: ", file.display());
        assert!(barred.message.contains(&place), "{barred:?}");
    }
}
