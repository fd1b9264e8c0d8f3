//! Alerts from other systems, such as Prometheus, Alertmanager and Kapacitor.
//!
//! The labels of an alert identify it, no matter who sends it or how often. If two Alertmanagers of
//! a cluster send the same alert, there is only one.

use crate::{codec, member::Member, time::Timestamp};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::{collections::BTreeMap, fmt, time::Duration};

pub const LABELS_MAX: usize = 64;

/// Maximum total size of an alert's labels.
pub const LABELS_BYTES_MAX: usize = 4 << 10;

/// Longer summaries are cut.
pub const SUMMARY_BYTES_MAX: usize = 400;

/// How long an alert stays active if it is not repeated or ended. By default, Alertmanager repeats
/// alerts every four hours.
pub const FIRES_FOR: Duration = Duration::from_secs(25 * 3_600);

/// The summary of a check whose alert has run out without an end.
pub const EXPIRED: &str = "its alert has expired, because the sender neither repeated nor ended it";

/// Labels that can contain the affected host. The first existing one is used.
pub const HOST_LABELS: [&str; 5] = ["host", "hostname", "instance", "nodename", "node"];

/// Identifies an alert: a hash of its labels.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct AlertId(u64);

impl fmt::Display for AlertId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "\"{0}\" is not an alert ID: IDs have 16 hexadecimal digits, as shown by `hearten alert list`"
)]
pub struct AlertIdError(String);

impl AlertId {
    pub fn parse(text: &str) -> Result<Self, AlertIdError> {
        let is_one = text.len() == 16 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
        let number = u64::from_str_radix(text, 16).ok().filter(|_| is_one);
        number.map(Self).ok_or_else(|| AlertIdError(text.chars().take(80).collect()))
    }
}

/// A problem that another system reports.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alert {
    /// They identify the alert and describe what it is about.
    pub labels: BTreeMap<String, String>,
    /// One line from the sender.
    pub summary: String,
    /// When the alert began, by the sender's clock.
    pub starts_at: Timestamp,
    /// When the alert ends if it is not repeated. `None` if the sender will report its end.
    pub ends_at: Option<Timestamp>,
}

/// A change of an alert, as a request reports it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum AlertEvent {
    Fires(Alert),
    Ended {
        alert: AlertId,
        /// When the alert had begun, by the sender's clock. If this is `None`, the end applies to
        /// the alerts of all senders.
        starts_at: Option<Timestamp>,
        /// By the sender's clock.
        at: Timestamp,
    },
}

impl AlertEvent {
    pub fn alert(&self) -> AlertId {
        match self {
            Self::Fires(alert) => alert.id(),
            Self::Ended { alert, .. } => *alert,
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AlertError {
    #[error("an alert needs labels, because they identify it")]
    NoLabels,
    #[error(
        "too many or too long labels: an alert can have {LABELS_MAX} labels and {LABELS_BYTES_MAX} bytes in total"
    )]
    TooLarge,
}

impl Alert {
    /// Creates an alert. Labels without a value are dropped, and a long summary is cut.
    pub fn new(
        mut labels: BTreeMap<String, String>,
        summary: &str,
        starts_at: Timestamp,
        ends_at: Option<Timestamp>,
    ) -> Result<Self, AlertError> {
        labels.retain(|_, value| !value.is_empty());
        let bytes: usize = labels.iter().map(|(key, value)| key.len() + value.len()).sum();
        if labels.is_empty() {
            return Err(AlertError::NoLabels);
        }
        if labels.len() > LABELS_MAX || bytes > LABELS_BYTES_MAX {
            return Err(AlertError::TooLarge);
        }
        let line = summary.lines().next().unwrap_or_default();
        let mut end = line.len().min(SUMMARY_BYTES_MAX);
        while !line.is_char_boundary(end) {
            end -= 1;
        }
        Ok(Self { labels, summary: line[..end].trim().to_owned(), starts_at, ends_at })
    }

    pub fn id(&self) -> AlertId {
        let hash = Sha256::digest(codec::encode(&self.labels));
        let mut bits = [0; 8];
        bits.copy_from_slice(&hash[..8]);
        AlertId(u64::from_be_bytes(bits))
    }

    /// Whether the alert respects the limits of [`Alert::new`].
    pub fn is_small(&self) -> bool {
        let remade = Self::new(self.labels.clone(), &self.summary, self.starts_at, self.ends_at);
        remade.is_ok_and(|remade| remade == *self)
    }

    /// Returns the affected host: the value of this label, or of the first existing one in
    /// [`HOST_LABELS`].
    pub fn host(&self, label: Option<&str>) -> Option<&str> {
        let reported = match label {
            Some(label) => self.labels.get(label),
            None => HOST_LABELS.iter().find_map(|label| self.labels.get(*label)),
        };
        reported.map(String::as_str)
    }

    /// The alert's name and summary for people.
    pub fn in_words(&self) -> String {
        let name = self.labels.get("alertname").map_or("an alert", String::as_str);
        match self.summary.as_str() {
            "" => format!("{name} is active"),
            summary => format!("{name} is active: {summary}"),
        }
    }
}

/// Whether the text is this host's name or address. The name can have a domain, and the address can
/// have a port.
pub fn names(reported: &str, member: &Member) -> bool {
    let address = member.info().address.ip();
    let host = without_port(reported);
    let short = host.split('.').next().unwrap_or(host);
    let name = member.info().name.as_str();
    let also = member.labels.get("hostname").map(String::as_str);
    let is = |known: &str| known.eq_ignore_ascii_case(host) || known.eq_ignore_ascii_case(short);
    // An IP address must not be shortened at its first dot.
    match host.parse::<std::net::IpAddr>() {
        // An agentless host may have no address.
        Ok(reported) => reported == address && !address.is_unspecified(),
        Err(_no_address) => is(name) || also.is_some_and(is),
    }
}

/// Removes everything around the host in `10.0.0.1:9100`, `[::1]:9100`, `web-1:9100` and
/// `http://web-1:9100/metrics`.
pub fn without_port(reported: &str) -> &str {
    let reported = reported.split_once("://").map_or(reported, |(_scheme, rest)| rest);
    let reported = reported.split('/').next().unwrap_or(reported);
    if let Some((host, _port)) = reported.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
        return host;
    }
    match reported.split_once(':') {
        // More than one colon: an IPv6 address without a port.
        Some((host, port)) if !port.contains(':') => host,
        Some(_) | None => reported,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn labels(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
        pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
    }

    fn alert(pairs: &[(&str, &str)]) -> Alert {
        Alert::new(labels(pairs), "", Timestamp::from_millis(1), None).unwrap()
    }

    #[test]
    fn alert_id_depends_only_on_the_labels() {
        let one = alert(&[("alertname", "Down"), ("instance", "web-1")]);
        let mut again = one.clone();
        again.summary = "other words".to_owned();
        again.starts_at = Timestamp::from_millis(9);
        assert_eq!(one.id(), again.id());
        assert_eq!(AlertId::parse(&one.id().to_string()), Ok(one.id()));
        for wrong in ["", "7", "INC-42", "+23456789abcdef0", "0123456789abcdefa"] {
            assert!(AlertId::parse(wrong).is_err(), "{wrong}");
        }
        assert_ne!(one.id(), alert(&[("alertname", "Down"), ("instance", "web-2")]).id());
        // Moving characters from the value to the key changes the ID.
        assert_ne!(alert(&[("a", "bc")]).id(), alert(&[("ab", "c")]).id());
    }

    #[test]
    fn host_is_extracted_from_an_address_or_url() {
        for (reported, host) in [
            ("web-1", "web-1"),
            ("web-1:9100", "web-1"),
            ("10.0.0.1:9100", "10.0.0.1"),
            ("[fd00::1]:9100", "fd00::1"),
            ("fd00::1", "fd00::1"),
            ("http://web-1:9100/metrics", "web-1"),
            ("", ""),
        ] {
            assert_eq!(without_port(reported), host, "{reported}");
        }
    }

    #[test]
    fn alert_with_missing_or_oversized_labels_is_rejected() {
        let at = Timestamp::from_millis(1);
        assert_eq!(Alert::new(BTreeMap::new(), "", at, None), Err(AlertError::NoLabels));
        assert_eq!(Alert::new(labels(&[("a", "")]), "", at, None), Err(AlertError::NoLabels));
        let long = "x".repeat(LABELS_BYTES_MAX);
        assert_eq!(Alert::new(labels(&[("a", &long)]), "", at, None), Err(AlertError::TooLarge));
        let reported = Alert::new(labels(&[("a", "b")]), &"ä".repeat(400), at, None).unwrap();
        assert_eq!(reported.summary.len(), SUMMARY_BYTES_MAX);
        assert!(reported.is_small());
    }
}
