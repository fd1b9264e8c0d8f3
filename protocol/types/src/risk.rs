//! A fault that does no harm yet. Hosts send theirs in health reports.

use super::text_order::reorders_text;
use crate::{codec, numbered};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::fmt;

/// A host reports the most urgent ones.
pub const RISKS_MAX: usize = 8;

/// Sent in health reports: add variants only at the end.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum RiskKind {
    #[default]
    Start,
    Boot,
    Certificate,
    Shortage,
}

/// The same fault has the same one on all hosts.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct RiskId(u32);

numbered! {
    pub struct Risk {
        1 => id: RiskId, since Risks;
        2 => kind: RiskKind, since Risks;
        /// The service, the site or the disk.
        3 => subject: String, since Risks;
        /// Such as `shop won't survive its next restart`.
        4 => effect: String, since Risks;
        5 => cause: String, since Risks;
        /// Cures it, on its host. It may be empty.
        6 => command: String, since Risks;
        /// It will break soon, even if no one touches anything.
        7 => is_near: bool, since Risks;
    }
}

impl RiskKind {
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Start => "start",
            Self::Boot => "boot",
            Self::Certificate => "certificate",
            Self::Shortage => "shortage",
        }
    }

    pub const fn is_met_by_reboot(self) -> bool {
        matches!(self, Self::Start | Self::Boot)
    }
}

impl fmt::Display for RiskId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "risk-{:08x}", self.0)
    }
}

impl RiskId {
    /// `key` tells it from the other risks of its kind.
    pub fn of(kind: RiskKind, key: &[&str]) -> Self {
        let hash = Sha256::digest(codec::encode(&(kind, key)));
        Self(u32::from_be_bytes([hash[0], hash[1], hash[2], hash[3]]))
    }
}

impl Risk {
    /// Another host can send any text. A command that would be changed by that is left out.
    #[must_use]
    pub fn bounded(&self) -> Self {
        let line = |text: &str, bytes_max: usize| {
            let end = text.char_indices().find(|(at, _)| *at >= bytes_max);
            let text = end.map_or_else(|| text.to_owned(), |(at, _)| format!("{}…", &text[..at]));
            text.replace(|c: char| c.is_control() || reorders_text(c), " ")
        };
        let command = Some(line(&self.command, 200)).filter(|it| *it == self.command);
        Self {
            subject: line(&self.subject, 100),
            effect: line(&self.effect, 140),
            cause: line(&self.cause, 360),
            command: command.unwrap_or_default(),
            ..*self
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_of_another_host_stays_one_short_line_and_no_command_is_cut() {
        let risk = Risk {
            cause: format!("a\n\u{202e}{}", "ä".repeat(900)),
            command: format!("rm -r /srv/{}", "a".repeat(300)),
            ..Risk::default()
        };
        let Risk { cause, command, .. } = risk.bounded();
        assert!(cause.starts_with("a  ä") && cause.len() < 370, "{cause}");
        assert_eq!(command, "");
    }
}
