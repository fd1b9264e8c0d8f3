//! The criteria of checks: thresholds, texts and certificates.

use crate::regex::Pattern;
use protocol_types::verdict::Verdict;
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// How a check verifies its server.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TlsOptions {
    /// Replaces the host of the URL in everything but the address of the connection.
    pub server_name: Option<String>,
    /// An absolute path, or a text in PEM.
    pub ca: Option<String>,
    pub insecure: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum TextMatch {
    Contains(String),
    /// The pattern matches the text or a part of it.
    Matches(Pattern),
}

impl TextMatch {
    pub fn fits(&self, text: &str) -> bool {
        match self {
            Self::Contains(part) => text.contains(part),
            Self::Matches(pattern) => pattern.fits(text),
        }
    }
}

/// How long before a certificate expires the verdict is `warn` or `fail`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Expiry {
    pub warn: Option<Duration>,
    pub fail: Option<Duration>,
}

impl Expiry {
    /// An expired certificate always fails.
    pub fn judge(&self, left: Duration) -> Verdict {
        let within = |limit: Option<Duration>| limit.is_some_and(|limit| left <= limit);
        if left.is_zero() || within(self.fail) {
            Verdict::Fail
        } else if within(self.warn) {
            Verdict::Warn
        } else {
            Verdict::Pass
        }
    }
}

/// The verdict is `warn` or `fail` from these numbers on.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Thresholds {
    pub warn: Option<u32>,
    pub fail: Option<u32>,
}

impl Thresholds {
    pub fn judge(&self, number: u32) -> Verdict {
        let reached = |limit: Option<u32>| limit.is_some_and(|limit| number >= limit);
        match (reached(self.fail), reached(self.warn)) {
            (true, _) => Verdict::Fail,
            (false, true) => Verdict::Warn,
            (false, false) => Verdict::Pass,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn value_equal_to_a_threshold_exceeds_it() {
        let thresholds = Thresholds { warn: Some(80), fail: Some(90) };
        assert_eq!(thresholds.judge(79), Verdict::Pass);
        assert_eq!(thresholds.judge(80), Verdict::Warn);
        assert_eq!(thresholds.judge(90), Verdict::Fail);
        assert_eq!(Thresholds { warn: None, fail: Some(90) }.judge(89), Verdict::Pass);
    }

    #[test]
    fn expired_certificate_fails_regardless_of_the_limits() {
        let day = Duration::from_secs(86_400);
        let expiry = Expiry { warn: Some(21 * day), fail: Some(7 * day) };
        assert_eq!(expiry.judge(30 * day), Verdict::Pass);
        assert_eq!(expiry.judge(20 * day), Verdict::Warn);
        assert_eq!(expiry.judge(7 * day), Verdict::Fail);
        assert_eq!(Expiry { warn: Some(day), fail: None }.judge(Duration::ZERO), Verdict::Fail);
    }
}
