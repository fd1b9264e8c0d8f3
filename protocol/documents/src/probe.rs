//! Values that the checks of jobs, alerts, plugins and groups have.

use crate::{Pattern, Selector};
use protocol_types::{
    alert::{self, Alert},
    job::JobRegistration,
    member::Member,
    word_enum,
};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, time::Duration};

pub use crate::criteria::{Expiry, TextMatch, Thresholds, TlsOptions};

/// How long a job can run after it has reported its start. A declared limit sorts first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum RunTime {
    AtMost(Duration),
    Learned,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Jobs {
    Job(Box<JobRegistration>),
    /// All registered jobs with these labels.
    Those(Selector),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlertProbe {
    pub labels: Selector,
    pub host: HostLabel,
}

/// Which label of an alert contains the affected host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum HostLabel {
    /// The first label of [`protocol_types::alert::HOST_LABELS`] that names a known host.
    Usual,
    Named(String),
    /// No label: the alerts apply to every host that the check is for.
    Any,
    /// A part of a label: the first group of the pattern, or the whole match if the pattern has no
    /// group. An alert that doesn't match has no host.
    Part {
        /// Default: the first existing label of [`protocol_types::alert::HOST_LABELS`].
        label: Option<String>,
        pattern: Pattern,
    },
}

impl AlertProbe {
    /// The texts in this alert that may name its host, best first.
    pub fn host_texts<'a>(&self, alert: &'a Alert) -> Vec<&'a str> {
        let of = |label: Option<&String>| -> Vec<&'a str> {
            let labels = label.map_or(alert::HOST_LABELS.to_vec(), |label| vec![label.as_str()]);
            labels.into_iter().filter_map(|label| alert.host(Some(label))).collect()
        };
        match &self.host {
            HostLabel::Any => Vec::new(),
            HostLabel::Usual => of(None),
            HostLabel::Named(label) => of(Some(label)),
            HostLabel::Part { label, pattern } => {
                of(label.as_ref()).into_iter().filter_map(|text| pattern.part(text)).collect()
            }
        }
    }

    /// Whether the check includes this alert, and its first host label names this host. This is the
    /// rule of formats 4 and 5: see `Ledger::alert_fits`.
    pub fn fits(&self, alert: &Alert, member: &Member) -> bool {
        let host = match &self.host {
            HostLabel::Any => return self.labels.fits(&alert.labels),
            HostLabel::Usual => alert.host(None),
            HostLabel::Named(label) => alert.host(Some(label)),
            HostLabel::Part { label, pattern } => {
                alert.host(label.as_deref()).and_then(|reported| pattern.part(reported))
            }
        };
        host.is_some_and(|host| alert::names(host, member)) && self.labels.fits(&alert.labels)
    }
}

pub const SETTINGS_DEPTH_MAX: usize = 16;

/// A setting of a plugin: any TOML value, as the operator wrote it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Setting {
    /// A string. Dates are stored as strings, too.
    Text(String),
    Integer(i64),
    /// Any other number, as JSON text. So all peers have exactly the same digits.
    Number(String),
    Truth(bool),
    List(#[serde(deserialize_with = "protocol_types::codec::nested")] Vec<Self>),
    Table(#[serde(deserialize_with = "protocol_types::codec::nested")] BTreeMap<String, Self>),
}

word_enum! {
    /// A kind of facts about a host. They are collected once for all plugins.
    pub enum FactKind {
        Processes = "processes",
        Units = "units",
        Filesystems = "filesystems",
        Sockets = "sockets",
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Quorum {
    AtLeast(u32),
    AtLeastPercent(u32),
}

impl Quorum {
    /// The number of hosts that are needed in a group of this size.
    pub fn of(self, size: u32) -> u32 {
        match self {
            Self::AtLeast(count) => count,
            Self::AtLeastPercent(percent) => {
                let needed = u64::from(size).saturating_mul(u64::from(percent)).div_ceil(100);
                u32::try_from(needed).unwrap_or(u32::MAX)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentage_of_hosts_is_rounded_up() {
        assert_eq!(Quorum::AtLeastPercent(51).of(2), 2);
        assert_eq!(Quorum::AtLeastPercent(50).of(4), 2);
        assert_eq!(Quorum::AtLeastPercent(34).of(3), 2);
        assert_eq!(Quorum::AtLeast(2).of(1), 2);
        assert_eq!(Quorum::AtLeastPercent(100).of(0), 0);
    }

    #[test]
    fn deep_nesting_is_an_error() {
        use protocol_types::codec::{VERSION, decode};
        let nested = |depth| [&[VERSION][..], &[4, 1].repeat(depth), &[3, 1]].concat();
        assert!(decode::<Setting>(&nested(20)).is_ok());
        let error = decode::<Setting>(&nested(1_000_000)).unwrap_err();
        assert!(error.to_string().contains("nested more than"), "{error}");
        assert!(decode::<Setting>(&nested(20)).is_ok(), "an error leaves no depth behind");
    }
}
