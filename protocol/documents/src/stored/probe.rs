//! The stored form of each kind of check. A kind that got more keys has several variants.

use crate::{
    AlertProbe, Expiry, FactKind, Jobs, MeshProbe, Pattern, Quorum, Setting, TextMatch, Thresholds,
    TlsOptions,
    command::Command,
    host_probes::{Average, CpuTime, ExitCodes, LogSource},
    network_probes::{ClientIdentity, JsonTest, RecordType},
    probe::RunTime,
};
use protocol_types::{id::Name, verdict::Verdict};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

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

/// The number of hosts in a group that must pass another check.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AggregateProbe {
    pub check: Name,
    pub quorum: Quorum,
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

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ContainerProbe {
    pub name: String,
    /// Default: the usual sockets of Docker and Podman.
    pub socket: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProcessOptions {
    pub pidfile: Option<String>,
    /// Processes in containers don't count.
    pub is_host_only: bool,
    pub includes_children: bool,
    /// In percent of one core.
    pub cpu_percent: Thresholds,
    pub memory_kib: Thresholds,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiskOptions {
    pub must_be_mounted: bool,
    pub must_be_writable: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileOptions {
    pub max_bytes: Option<u64>,
    pub contains: Option<TextMatch>,
    pub not_contains: Option<TextMatch>,
    pub owner: Option<String>,
    pub group: Option<String>,
    pub mode: Option<u32>,
    pub sha256: Option<[u8; 32]>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogProbe {
    pub source: LogSource,
    pub matches: Pattern,
    pub ignore: Option<Pattern>,
    /// So many lines must match `within` a period.
    pub count: u32,
    pub within: Duration,
}

/// Limits the items that a pattern covers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ItemRules {
    pub except: Vec<String>,
    pub max: u32,
}

/// The settings of an `http` check beyond a plain GET request and its status.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RequestOptions {
    pub tls: TlsOptions,
    pub identity: Option<ClientIdentity>,
    /// Default: GET.
    pub method: Option<String>,
    pub headers: BTreeMap<String, String>,
    pub body: Option<String>,
    /// A user, and the secret with the password.
    pub login: Option<(String, Name)>,
    /// The first and last status of each range. If there are any, they replace the single status.
    pub statuses: Vec<(u16, u16)>,
    pub follows_redirects: bool,
    pub json: Option<JsonTest>,
    pub response_millis: Thresholds,
}

/// A connection, and one exchange over it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SocketProbe {
    /// `HOST:PORT`, or `unix://` and a path.
    pub address: String,
    pub tls: Option<TlsOptions>,
    pub identity: Option<ClientIdentity>,
    pub tls_expires_within: Option<Expiry>,
    pub send: Option<String>,
    pub expect: Option<TextMatch>,
    pub response_millis: Thresholds,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DnsProbe {
    pub name: String,
    pub record_type: RecordType,
    /// `HOST` or `HOST:PORT`. Default: the servers of the host.
    pub server: Option<String>,
    /// Each of these must be among the records.
    pub expect: Vec<String>,
    pub uses_tcp: bool,
    /// Whether a refusal or an answer without records passes.
    pub accepts_any_reply: bool,
    pub response_millis: Thresholds,
}

/// How many hosts run a check, and whose problem its failure is.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Viewpoints {
    pub hosts: u32,
    pub agree: u32,
    /// The host to repair. Without it, one of the hosts that see the failure stands in.
    pub host: Option<Name>,
}
