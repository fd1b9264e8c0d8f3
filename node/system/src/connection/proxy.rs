//! An HTTP proxy. Only a document can choose one, so the environment never redirects a check or a secret.

use super::{ConnectError, Connection, Obstacle, directly, read_answer};
use crate::escaping::Escaping;
use percent_encoding::percent_decode_str;
use reqwest::Url;
use std::time::Duration;
use tokio::io::AsyncWriteExt;

/// It has no `Debug`, because its address can contain a password.
pub struct Proxy(Url);

impl Proxy {
    /// Reads the value of `proxy`. `secret` looks up the names in `${secret:NAME}`.
    pub fn of(
        written: Option<&str>,
        secret: impl Fn(&str) -> Result<String, String>,
    ) -> Result<Option<Self>, String> {
        let Some(written) = written else { return Ok(None) };
        let mut text = written.to_owned();
        for (name, _) in written.split("${secret:").skip(1).filter_map(|rest| rest.split_once('}'))
        {
            let value =
                secret(name).map_err(|why| format!("secret \"{name}\" of the proxy: {why}"))?;
            text = text.replace(&format!("${{secret:{name}}}"), &Escaping::Percent.apply(&value));
        }
        Ok(Some(Self(
            Url::parse(&text).map_err(|error| format!("the proxy is not valid: {error}"))?,
        )))
    }

    /// `HOST:PORT`
    pub fn address(&self) -> String {
        let (host, port) = (self.0.host_str(), self.0.port_or_known_default());
        format!("{}:{}", host.unwrap_or_default(), port.unwrap_or_default())
    }

    pub(crate) fn for_http(&self) -> reqwest::Result<reqwest::Proxy> {
        reqwest::Proxy::all(self.0.clone())
    }

    pub async fn reach(&self, timeout: Duration) -> Result<Connection, ConnectError> {
        directly(&self.address(), timeout).await.map_err(|error| ConnectError {
            kind: Obstacle::OwnSide,
            why: format!("the proxy can't be reached: {}", error.why),
        })
    }

    /// RFC 9110, section 9.3.6.
    pub(super) async fn tunnel(
        &self,
        to: &str,
        timeout: Duration,
    ) -> Result<Connection, ConnectError> {
        let (mut stream, proxy) = (self.reach(timeout / 2).await?.stream, self.address());
        let failed = |kind, why: &str| ConnectError {
            kind,
            why: format!("the proxy {proxy} has no way to {to}: {why}"),
        };
        let request = format!("CONNECT {to} HTTP/1.1\r\nHost: {to}\r\n{}\r\n", self.login());
        let sent = stream.write_all(request.as_bytes()).await;
        sent.map_err(|error| failed(Obstacle::OwnSide, &error.to_string()))?;
        let lines = read_answer(&mut *stream, str::is_empty).await;
        let lines = lines.map_err(|why| failed(Obstacle::OwnSide, &why))?;
        let status = lines[0].split_once(' ').map_or("", |(_, status)| status);
        match status.chars().next() {
            Some('2') => Ok(Connection { stream, peer: format!("{to} through {proxy}") }),
            Some('5') => Err(failed(Obstacle::Unreachable, status)),
            Some(_) | None => Err(failed(Obstacle::OwnSide, &lines[0])),
        }
    }

    /// A line of the header, or nothing.
    fn login(&self) -> String {
        if self.0.username().is_empty() {
            return String::new();
        }
        let pair = format!("{}:{}", self.0.username(), self.0.password().unwrap_or_default());
        let pair = data_encoding::BASE64.encode(&Vec::from_iter(percent_decode_str(&pair)));
        format!("Proxy-Authorization: Basic {pair}\r\n")
    }
}
