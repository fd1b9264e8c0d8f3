//! A step that has decided to do nothing. The record of a report is frozen, so its output carries that.

use crate::attempt_report::DECLINED;
use std::fmt;

/// Separates the reason from the quote.
pub const AT_FAILURE: &str = "\nat the failure: ";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Declined<'a> {
    pub reason: &'a str,
    /// The last lines of the failed service.
    pub log: Option<&'a str>,
}

impl<'a> Declined<'a> {
    /// `None` for the output of any other step.
    pub fn parse(output: &'a str) -> Option<Self> {
        let text = output.strip_prefix(DECLINED)?;
        let log = text.split_once(AT_FAILURE).map(|(_, log)| log);
        Some(Self { reason: text.lines().next().unwrap_or_default(), log })
    }
}

impl fmt::Display for Declined<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{DECLINED}{}", self.reason)?;
        self.log.map_or(Ok(()), |log| write!(f, "{AT_FAILURE}{log}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn output_has_the_form_of_earlier_releases() {
        for (output, reason, log) in [
            ("left alone: shop was stopped", "shop was stopped", None),
            ("left alone: shop loops\nat the failure: no port", "shop loops", Some("no port")),
        ] {
            assert_eq!(Declined::parse(output), Some(Declined { reason, log }));
            assert_eq!(Declined { reason, log }.to_string(), output);
        }
        assert_eq!(Declined::parse("shop said: left alone: no port"), None);
    }
}
