//! Says when clients will refuse a chain of certificates.

use super::roughly;
use protocol_types::{
    risk::{Risk, RiskId, RiskKind},
    time::Timestamp,
};
use std::time::Duration;

const DAY: Duration = Duration::from_secs(86_400);

/// Tools renew a certificate when a third of its life is left, or earlier. So the last sixth shows a failure.
const WARNED_PART: u32 = 6;
const WARNED_MAX: Duration = DAY.saturating_mul(21);
const NEAR_PART: u32 = 24;
const NEAR_MAX: Duration = DAY.saturating_mul(3);

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Certificate {
    pub name: String,
    pub from: Timestamp,
    pub until: Timestamp,
    /// A root of this host has signed it, so clients need no further certificate of the chain.
    pub has_known_issuer: bool,
}

/// The certificate of a chain that ends first, if that is soon.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Expiry {
    pub certificate: Certificate,
    is_intermediate: bool,
    left: Duration,
}

impl Expiry {
    /// The chain begins with the certificate of the server.
    pub fn of(chain: &[Certificate], now: Timestamp) -> Option<Self> {
        let last = chain.iter().position(|it| it.has_known_issuer).unwrap_or(chain.len());
        let needed = chain.iter().enumerate().take(last + 1);
        let (place, first) = needed.min_by_key(|(_, it)| it.until)?;
        let left = first.until.since(now);
        (left < WARNED_MAX.min(first.until.since(first.from) / WARNED_PART)).then(|| Self {
            certificate: first.clone(),
            is_intermediate: place > 0,
            left,
        })
    }

    /// `newer` is a file with a later end, and the command that loads it.
    pub fn risk(&self, subject: &str, newer: Option<(&str, String)>, error: Option<&str>) -> Risk {
        let Certificate { name, from, until, .. } = &self.certificate;
        let which = if self.is_intermediate { "an intermediate" } else { "the" };
        let end = match self.left {
            Duration::ZERO => "has expired".to_owned(),
            left => format!("expires in {}", roughly(left)),
        };
        let (cause, command) = match (newer, error) {
            (Some((path, command)), _) => (format!("{path} is newer, but is not loaded"), command),
            (None, Some(error)) => (format!("its renewal fails: {error}"), String::new()),
            (None, None) if self.is_intermediate => (
                format!("clients need \"{name}\" too; get the new chain from its authority"),
                String::new(),
            ),
            (None, None) => (
                "no newer one is on this host, so renew it, and reload its server".to_owned(),
                String::new(),
            ),
        };
        Risk {
            id: RiskId::of(RiskKind::Certificate, &[name, &until.to_string()]),
            kind: RiskKind::Certificate,
            subject: subject.to_owned(),
            effect: format!("{which} certificate of {subject} {end}"),
            cause,
            command,
            is_near: self.left < NEAR_MAX.min(until.since(*from) / NEAR_PART),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW_HOURS: u64 = 100_000;

    fn at(hours: u64) -> Timestamp {
        Timestamp::from_millis(hours * 3_600_000)
    }

    fn certificate(days: u64, hours_left: u64) -> Certificate {
        let end = NOW_HOURS + hours_left;
        Certificate {
            name: "a".to_owned(),
            from: at(end - days * 24),
            until: at(end),
            has_known_issuer: false,
        }
    }

    fn risk(chain: &[Certificate]) -> Option<Risk> {
        Expiry::of(chain, at(NOW_HOURS)).map(|it| it.risk("shop.example", None, None))
    }

    #[test]
    fn warning_follows_the_time_of_the_usual_renewal() {
        for (days, hours_left, is_near) in [
            (90, 29 * 24, None),
            (90, 14 * 24, Some(false)),
            (90, 2 * 24, Some(true)),
            (6, 47, None),
            (6, 20, Some(false)),
            (6, 5, Some(true)),
        ] {
            assert_eq!(risk(&[certificate(days, hours_left)]).map(|it| it.is_near), is_near);
        }
    }

    #[test]
    fn intermediate_counts_unless_clients_have_a_root_below_it() {
        let mut chain = [certificate(365, 4_000), certificate(1_000, 240)];
        assert_eq!(
            risk(&chain).unwrap().effect,
            "an intermediate certificate of shop.example expires in 10 days"
        );
        chain[0].has_known_issuer = true;
        assert_eq!(risk(&chain), None);
    }
}
