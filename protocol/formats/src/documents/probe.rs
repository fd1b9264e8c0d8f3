//! The stored form of each kind of check. A kind that got more keys has several variants.

use protocol_documents::{
    AlertProbe, Expiry, FactKind, Jobs, MeshProbe, Pattern, Quorum, Setting, TextMatch, Thresholds,
    TlsOptions,
    command::Command,
    host_probes::{Average, CpuTime, ExitCodes, LogSource},
    network_probes::{ClientIdentity, RecordType},
    probe::RunTime,
};
use protocol_types::id::Name;
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Probe {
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

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct HttpProbe {
    pub(super) url: String,
    pub(super) status: u16,
    pub(super) body: Option<TextMatch>,
    pub(super) tls_expires_within: Option<Expiry>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ProcessProbe {
    pub(super) name: Option<String>,
    pub(super) pattern: Option<Pattern>,
    pub(super) user: Option<String>,
    pub(super) min: u32,
    pub(super) max: Option<u32>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct DiskProbe {
    pub(super) path: String,
    /// Used space, in percent of the space for ordinary users. Default: 80 and 90.
    pub(super) used: Thresholds,
    /// Used inodes in percent. Default: 80 and 90.
    pub(super) inodes: Thresholds,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct LoadProbe {
    /// Load per processor, in hundredths. Default: 200 and 400.
    pub(super) per_cpu_hundredths: Thresholds,
    pub(super) minutes: u32,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct FileProbe {
    pub(super) path: String,
    pub(super) max_age: Option<Duration>,
    pub(super) min_bytes: u32,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct IcmpProbe {
    pub(super) host: String,
    pub(super) count: u32,
    pub(super) loss_percent: Thresholds,
    /// The average round-trip time.
    pub(super) rtt_millis: Thresholds,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct SmartProbe {
    pub(super) device: String,
    /// The value of `smartctl --device`.
    pub(super) device_type: String,
    pub(super) defects: Thresholds,
    pub(super) wear_percent: Thresholds,
    pub(super) temperature_celsius: Thresholds,
}

/// An executable that scans, analyzes and heals.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct PluginProbe {
    pub(super) argv: Vec<String>,
    pub(super) settings: BTreeMap<String, Setting>,
    pub(super) facts: BTreeSet<FactKind>,
}

/// The number of hosts in a group that must pass another check.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct AggregateProbe {
    pub(super) check: Name,
    pub(super) quorum: Quorum,
}

/// Jobs that must check in, and when a problem with them is reported.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct JobProbe {
    pub(super) jobs: Jobs,
    pub(super) failing_for: Duration,
    pub(super) forget_after: Option<Duration>,
    /// SHA-256 of the UUID that can ping the declared job. The hashed text is the UUID as in a URL:
    /// 32 lowercase digits with hyphens.
    pub(super) uuid: Option<[u8; 32]>,
    pub(super) run_time: Option<RunTime>,
    /// Whether irregular check-ins are a problem.
    pub(super) regular: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ContainerProbe {
    pub(super) name: String,
    /// Default: the usual sockets of Docker and Podman.
    pub(super) socket: Option<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ProcessOptions {
    pub(super) pidfile: Option<String>,
    /// Processes in containers don't count.
    pub(super) is_host_only: bool,
    pub(super) includes_children: bool,
    /// In percent of one core.
    pub(super) cpu_percent: Thresholds,
    pub(super) memory_kib: Thresholds,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct DiskOptions {
    pub(super) must_be_mounted: bool,
    pub(super) must_be_writable: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct FileOptions {
    pub(super) max_bytes: Option<u64>,
    pub(super) contains: Option<TextMatch>,
    pub(super) not_contains: Option<TextMatch>,
    pub(super) owner: Option<String>,
    pub(super) group: Option<String>,
    pub(super) mode: Option<u32>,
    pub(super) sha256: Option<[u8; 32]>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct LogProbe {
    pub(super) source: LogSource,
    pub(super) matches: Pattern,
    pub(super) ignore: Option<Pattern>,
    /// So many lines must match `within` a period.
    pub(super) count: u32,
    pub(super) within: Duration,
}

/// Limits the items that a pattern covers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ItemRules {
    pub(super) except: Vec<String>,
    pub(super) max: u32,
}

/// The settings of an `http` check beyond a plain GET request and its status.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct RequestOptions {
    pub(super) tls: TlsOptions,
    pub(super) identity: Option<ClientIdentity>,
    /// Default: GET.
    pub(super) method: Option<String>,
    pub(super) headers: BTreeMap<String, String>,
    pub(super) body: Option<String>,
    /// A user, and the secret with the password.
    pub(super) login: Option<(String, Name)>,
    /// The first and last status of each range. If there are any, they replace the single status.
    pub(super) statuses: Vec<(u16, u16)>,
    pub(super) follows_redirects: bool,
    pub(super) json: Option<JsonTest>,
    pub(super) response_millis: Thresholds,
}

/// A connection, and one exchange over it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct SocketProbe {
    /// `HOST:PORT`, or `unix://` and a path.
    pub(super) address: String,
    pub(super) tls: Option<TlsOptions>,
    pub(super) identity: Option<ClientIdentity>,
    pub(super) tls_expires_within: Option<Expiry>,
    pub(super) send: Option<String>,
    pub(super) expect: Option<TextMatch>,
    pub(super) response_millis: Thresholds,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct DnsProbe {
    pub(super) name: String,
    pub(super) record_type: RecordType,
    /// `HOST` or `HOST:PORT`. Default: the servers of the host.
    pub(super) server: Option<String>,
    /// Each of these must be among the records.
    pub(super) expect: Vec<String>,
    pub(super) uses_tcp: bool,
    /// Whether a refusal or an answer without records passes.
    pub(super) accepts_any_reply: bool,
    pub(super) response_millis: Thresholds,
}

/// How many hosts run a check, and whose problem its failure is.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Viewpoints {
    pub(super) hosts: u32,
    pub(super) agree: u32,
    /// The host to repair. Without it, one of the hosts that see the failure stands in.
    pub(super) host: Option<Name>,
}

/// A field that an answer must have.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct JsonTest {
    /// A JSON pointer.
    pub(super) at: String,
    /// The allowed values, as text. Empty allows all.
    pub(super) is: Vec<String>,
    pub(super) min: Option<u32>,
    pub(super) max: Option<u32>,
}
