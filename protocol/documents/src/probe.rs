//! The kinds of probes that a check can use.

use crate::{
    MeshProbe, Pattern, Selector,
    command::Command,
    host_probes::{
        Average, ContainerProbe, CpuTime, DiskOptions, ExitCodes, FileOptions, ItemRules, LogProbe,
        ProcessOptions,
    },
    network_probes::{DnsProbe, RequestOptions, SocketProbe, Viewpoints},
};
use protocol_types::{
    alert::{self, Alert},
    id::Name,
    job::JobRegistration,
    member::Member,
    verdict::Verdict,
    word_enum,
};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

pub use crate::criteria::{Expiry, TextMatch, Thresholds, TlsOptions};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Probe {
    /// A program with the monitoring-plugin exit codes: 0 pass, 1 warn, 2 fail, 3 unknown.
    Command(Command),
    /// An HTTP request and the expected response.
    Http(HttpProbe),
    /// Passes if a TCP connection can be opened.
    Tcp {
        /// `HOST:PORT`.
        address: String,
    },
    /// The number of matching processes.
    Process(ProcessProbe),
    Unit(String),
    Disk(DiskProbe),
    /// Used memory in percent. Memory that the kernel can free counts as free.
    Memory(Thresholds),
    Load(LoadProbe),
    /// A file that must exist and be recent enough.
    File(FileProbe),
    /// An executable that communicates in JSON. It scans, analyzes and heals.
    Plugin(PluginProbe),
    /// The results of another check on a group of hosts. Only the leader evaluates it.
    Aggregate(AggregateProbe),
    Mesh(MeshProbe),
    /// Fails while an external system reports an alert about this host.
    Alert(AlertProbe),
    /// Jobs that must check in by a deadline. Only the leader evaluates it, from the ledger.
    Job(JobProbe),
    /// Echo requests, as `ping` sends them.
    Icmp(IcmpProbe),
    /// The health that a drive reports about itself.
    Smart(SmartProbe),
    /// Like [`Self::Http`], with other rules for the identity of the server.
    HttpWith(HttpProbe, TlsOptions),
    /// Like [`Self::Disk`], but fails unless the path is a mount point.
    Mount(DiskProbe),
    CommandWith(Command, ExitCodes),
    /// Like [`Self::Http`], with any request.
    Request(HttpProbe, Box<RequestOptions>),
    Socket(Box<SocketProbe>),
    Dns(DnsProbe),
    Container(ContainerProbe),
    ProcessWith(ProcessProbe, ProcessOptions),
    UnitWith {
        name: String,
        /// Whether a unit that is merely inactive passes.
        only_failed: bool,
    },
    DiskWith(DiskProbe, DiskOptions),
    FileWith(FileProbe, Box<FileOptions>),
    Log(Box<LogProbe>),
    Cpu(Average, CpuTime),
    Swap(Average),
    /// A network interface that must be up.
    Link(String),
    /// Like [`Self::Load`], but not divided by the number of processors.
    TotalLoad(LoadProbe),
    /// A probe with a pattern, and more rules for its items.
    Each(#[serde(deserialize_with = "protocol_types::codec::nested")] Box<Self>, ItemRules),
    /// A probe that several hosts run. The leader compares their results.
    Remote(#[serde(deserialize_with = "protocol_types::codec::nested")] Box<Self>, Viewpoints),
}

/// Jobs that must check in, and when a problem with them is reported.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobProbe {
    pub jobs: Jobs,
    pub failing_for: Duration,
    pub forget_after: Option<Duration>,
    /// SHA-256 of the UUID that can ping the declared job. The hashed text is the UUID as in a URL:
    /// 32 lowercase digits with hyphens.
    pub uuid: Option<[u8; 32]>,
    pub run_time: Option<RunTime>,
    /// Whether irregular check-ins are a problem.
    pub regular: bool,
}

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

impl Probe {
    /// The name of the kind, which is also its key in TOML: `command`, `http`, …
    pub const fn kind(&self) -> &'static str {
        match self {
            Self::Command(_) | Self::CommandWith(..) => "command",
            Self::Http(_) | Self::HttpWith(..) | Self::Request(..) => "http",
            Self::Tcp { .. } | Self::Socket(_) => "tcp",
            Self::Dns(_) => "dns",
            Self::Process(_) | Self::ProcessWith(..) => "process",
            Self::Unit(_) | Self::UnitWith { .. } => "unit",
            Self::Container(_) => "container",
            Self::Disk(_) | Self::Mount(_) | Self::DiskWith(..) => "disk",
            Self::Memory(_) => "memory",
            Self::Load(_) | Self::TotalLoad(_) => "load",
            Self::Cpu(..) => "cpu",
            Self::Swap(_) => "swap",
            Self::Link(_) => "link",
            Self::File(_) | Self::FileWith(..) => "file",
            Self::Log(_) => "log",
            Self::Each(probe, _) | Self::Remote(probe, _) => probe.kind(),
            Self::Plugin(_) => "plugin",
            Self::Aggregate(_) => "aggregate",
            Self::Mesh(_) => "mesh",
            Self::Alert(_) => "alert",
            Self::Job(_) => "job",
            Self::Icmp(_) => "icmp",
            Self::Smart(_) => "smart",
        }
    }

    /// Whether its results contain metrics that a host can learn.
    pub const fn has_metrics(&self) -> bool {
        if let Self::Each(probe, _) | Self::Remote(probe, _) = self {
            return probe.has_metrics();
        }
        !matches!(
            self,
            Self::Unit(_)
                | Self::UnitWith { .. }
                | Self::Container(_)
                | Self::Link(_)
                | Self::Plugin(_)
                | Self::Aggregate(_)
                | Self::Mesh(_)
                | Self::Alert(_)
                | Self::Job(_)
        )
    }

    /// Whether the leader makes the verdict, and not the affected host.
    pub const fn is_judged_by_leader(&self) -> bool {
        matches!(self, Self::Aggregate(_) | Self::Job(_) | Self::Remote(..))
    }

    /// The host that a check with `from` is about.
    pub const fn subject(&self) -> Option<&Name> {
        if let Self::Remote(_, from) = self { from.host.as_ref() } else { None }
    }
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

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HttpProbe {
    pub url: String,
    pub status: u16,
    pub body: Option<TextMatch>,
    pub tls_expires_within: Option<Expiry>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProcessProbe {
    pub name: Option<String>,
    pub pattern: Option<Pattern>,
    pub user: Option<String>,
    pub min: u32,
    pub max: Option<u32>,
}

impl ProcessProbe {
    pub fn judge(&self, count: u32) -> Verdict {
        let enough = count >= self.min && self.max.is_none_or(|max| count <= max);
        if enough { Verdict::Pass } else { Verdict::Fail }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiskProbe {
    pub path: String,
    /// Used space, in percent of the space for ordinary users. Default: 80 and 90.
    pub used: Thresholds,
    /// Used inodes in percent. Default: 80 and 90.
    pub inodes: Thresholds,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoadProbe {
    /// Load per processor, in hundredths. Default: 200 and 400.
    pub per_cpu_hundredths: Thresholds,
    pub minutes: u32,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileProbe {
    pub path: String,
    pub max_age: Option<Duration>,
    pub min_bytes: u32,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct IcmpProbe {
    pub host: String,
    pub count: u32,
    pub loss_percent: Thresholds,
    /// The average round-trip time.
    pub rtt_millis: Thresholds,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SmartProbe {
    pub device: String,
    /// The value of `smartctl --device`.
    pub device_type: String,
    pub defects: Thresholds,
    pub wear_percent: Thresholds,
    pub temperature_celsius: Thresholds,
}

/// An executable that scans, analyzes and heals.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PluginProbe {
    pub argv: Vec<String>,
    pub settings: BTreeMap<String, Setting>,
    pub facts: BTreeSet<FactKind>,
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

/// The number of hosts in a group that must pass another check.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AggregateProbe {
    pub check: Name,
    pub quorum: Quorum,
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
