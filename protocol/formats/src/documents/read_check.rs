//! Reads a stored check whose text is not at hand. Later keys get their defaults.
#![allow(clippy::needless_update, reason = "a new key must need no change here")]

use super::{
    check::Check,
    probe::{
        DiskProbe, FileOptions, FileProbe, HttpProbe, JsonTest, LoadProbe, Probe, ProcessOptions,
        ProcessProbe, RequestOptions,
    },
};
use protocol_documents::{
    self as today,
    parse::{ALL_TABLES, check_of},
    spec::{
        AggregateSpec, AlertSpec, CommandSpec, ConnectionSpec, ContainerSpec, CpuSpec, DiskSpec,
        DnsSpec, FileSpec, FromSpec, HttpSpec, IcmpSpec, JobSpec, JsonSpec, LinkSpec, LoadSpec,
        LogSpec, MemorySpec, MeshSpec, Number, Octal, PluginSpec, ProcessSpec, Size, SmartSpec,
        SwapSpec, TcpSpec, UnitSpec,
    },
};

/// A check with the example of this kind, and with the defaults of all other keys.
fn example(kind: &str) -> today::Check {
    let key = ALL_TABLES.iter().find(|it| it.header == "[[check]]").and_then(|it| it.key(kind));
    let key = key.unwrap_or_else(|| unreachable!("{kind} is a kind of check"));
    check_of(&format!("name = 'a'\n{kind} = {}", key.example_toml()))
}

macro_rules! usual {
    ($kind:ident) => {{
        let today::Probe::$kind(usual) = example(&stringify!($kind).to_lowercase()).probe else {
            unreachable!("each kind has the name of its key")
        };
        usual
    }};
}

impl Check {
    pub(super) fn read(&self) -> today::Check {
        let it = self.clone();
        let overrides = it
            .overrides
            .into_iter()
            .map(|one| today::Override { selector: one.selector, check: one.check.read() });
        let mut spec = today::Check {
            probe: it.probe.read(),
            overrides: overrides.collect(),
            name: it.name,
            selector: it.selector,
            service_hours: it.service_hours,
            severity: it.severity,
            owner: it.owner,
            every: it.every,
            timeout: it.timeout,
            pass_after: it.pass_after,
            jitter: it.jitter,
            depends_on: it.depends_on,
            flapping: it.flapping,
            stale_after: it.stale_after,
            unusual: it.unusual,
            ahead: it.ahead,
            ..example("command")
        };
        spec.fail_after = Some(it.fail_after).filter(|runs| *runs != spec.runs_to_fail());
        if let Probe::Each(_, rules) = it.probe {
            (spec.except, spec.max_items) = (rules.except, Some(rules.max));
        } else if let Probe::Remote(_, from) = it.probe {
            spec.from = Some(FromSpec { hosts: from.hosts, agree: from.agree, host: from.host });
        }
        spec
    }
}

impl Probe {
    fn read(&self) -> today::Probe {
        let command = |command, exit_codes| {
            today::Probe::Command(CommandSpec { command, exit_codes, ..usual!(Command) })
        };
        let unit =
            |name, only_failed| today::Probe::Unit(UnitSpec { name, only_failed, ..usual!(Unit) });
        let disk = |it: DiskProbe, mounted, writable| {
            today::Probe::Disk(DiskSpec {
                path: it.path,
                used: it.used,
                inodes: it.inodes,
                mounted,
                writable,
                ..usual!(Disk)
            })
        };
        let load = |it: LoadProbe, per_cpu| {
            today::Probe::Load(LoadSpec {
                hundredths: it.per_cpu_hundredths,
                minutes: it.minutes,
                per_cpu,
                ..usual!(Load)
            })
        };
        match self.clone() {
            Self::Each(probe, _) | Self::Remote(probe, _) => probe.read(),
            Self::Command(it) => command(it, None),
            Self::CommandWith(it, codes) => command(it, Some(codes)),
            Self::Http(it) => http(it, RequestOptions::default()),
            Self::HttpWith(it, tls) => {
                http(it, RequestOptions { tls, ..RequestOptions::default() })
            }
            Self::Request(it, options) => http(it, *options),
            Self::Tcp { address } => today::Probe::Tcp(TcpSpec { address, ..usual!(Tcp) }),
            Self::Socket(it) => today::Probe::Tcp(TcpSpec {
                tls: it.tls.is_some(),
                address: it.address,
                send: it.send,
                expect: it.expect,
                connection: ConnectionSpec {
                    tls: it.tls.unwrap_or_default(),
                    identity: it.identity,
                    tls_expires_within: it.tls_expires_within,
                    response_millis: it.response_millis,
                    ..usual!(Http).connection
                },
                ..usual!(Tcp)
            }),
            Self::Process(it) => process(it, ProcessOptions::default()),
            Self::ProcessWith(it, options) => process(it, options),
            Self::Unit(name) => unit(name, false),
            Self::UnitWith { name, only_failed } => unit(name, only_failed),
            Self::Disk(it) => disk(it, false, false),
            Self::Mount(it) => disk(it, true, false),
            Self::DiskWith(it, options) => {
                disk(it, options.must_be_mounted, options.must_be_writable)
            }
            Self::Load(it) => load(it, true),
            Self::TotalLoad(it) => load(it, false),
            Self::File(it) => file(it, FileOptions::default()),
            Self::FileWith(it, options) => file(it, *options),
            Self::Memory(percent) => today::Probe::Memory(MemorySpec { percent, ..usual!(Memory) }),
            Self::Swap(average) => today::Probe::Swap(SwapSpec { average, ..usual!(Swap) }),
            Self::Cpu(average, of) => today::Probe::Cpu(CpuSpec { average, of, ..usual!(Cpu) }),
            Self::Link(link) => today::Probe::Link(LinkSpec { link, ..usual!(Link) }),
            Self::Mesh(part) => today::Probe::Mesh(MeshSpec { part, ..usual!(Mesh) }),
            Self::Alert(filter) => today::Probe::Alert(AlertSpec { filter, ..usual!(Alert) }),
            Self::Dns(it) => today::Probe::Dns(DnsSpec {
                name: it.name,
                record_type: it.record_type,
                server: it.server,
                expect: it.expect,
                tcp: it.uses_tcp,
                any_reply: it.accepts_any_reply,
                response_millis: it.response_millis,
                ..usual!(Dns)
            }),
            Self::Icmp(it) => today::Probe::Icmp(IcmpSpec {
                host: it.host,
                count: it.count,
                loss_percent: it.loss_percent,
                rtt_millis: it.rtt_millis,
                ..usual!(Icmp)
            }),
            Self::Container(it) => today::Probe::Container(ContainerSpec {
                name: it.name,
                socket: it.socket,
                ..usual!(Container)
            }),
            Self::Smart(it) => today::Probe::Smart(SmartSpec {
                device: it.device,
                device_type: it.device_type,
                defects: it.defects,
                wear_percent: it.wear_percent,
                temperature_celsius: it.temperature_celsius,
                ..usual!(Smart)
            }),
            Self::Plugin(it) => today::Probe::Plugin(PluginSpec {
                argv: it.argv,
                settings: it.settings,
                facts: it.facts,
                ..usual!(Plugin)
            }),
            Self::Aggregate(it) => today::Probe::Aggregate(AggregateSpec {
                check: it.check,
                quorum: it.quorum,
                ..usual!(Aggregate)
            }),
            Self::Job(it) => today::Probe::Job(JobSpec {
                jobs: it.jobs,
                failing_for: it.failing_for,
                forget_after: it.forget_after,
                uuid_sha256: it.uuid,
                run_time: it.run_time,
                regular: it.regular,
                ..usual!(Job)
            }),
            Self::Log(it) => today::Probe::Log(LogSpec {
                source: it.source,
                matches: it.matches,
                ignore: it.ignore,
                count: it.count,
                within: it.within,
                ..usual!(Log)
            }),
        }
    }
}

fn http(it: HttpProbe, options: RequestOptions) -> today::Probe {
    let statuses =
        if options.statuses.is_empty() { vec![(it.status, it.status)] } else { options.statuses };
    let connection = ConnectionSpec {
        tls_expires_within: it.tls_expires_within,
        tls: options.tls,
        identity: options.identity,
        response_millis: options.response_millis,
        ..usual!(Http).connection
    };
    today::Probe::Http(HttpSpec {
        url: it.url,
        body: it.body,
        statuses,
        connection,
        method: options.method,
        headers: options.headers,
        request_body: options.body,
        login: options.login,
        follow_redirects: options.follows_redirects,
        json: options.json.map(json),
        ..usual!(Http)
    })
}

fn process(it: ProcessProbe, options: ProcessOptions) -> today::Probe {
    today::Probe::Process(ProcessSpec {
        name: it.name,
        pattern: it.pattern,
        user: it.user,
        min: it.min,
        max: it.max,
        pidfile: options.pidfile,
        host_only: options.is_host_only,
        children: options.includes_children,
        cpu_percent: options.cpu_percent,
        memory_kib: options.memory_kib,
        ..usual!(Process)
    })
}

fn file(it: FileProbe, options: FileOptions) -> today::Probe {
    today::Probe::File(FileSpec {
        path: it.path,
        max_age: it.max_age,
        min_bytes: it.min_bytes,
        max_size: options.max_bytes.map(Size),
        mode: options.mode.map(Octal),
        contains: options.contains,
        not_contains: options.not_contains,
        owner: options.owner,
        group: options.group,
        sha256: options.sha256,
        ..usual!(File)
    })
}

fn json(JsonTest { at, is, min, max }: JsonTest) -> JsonSpec {
    let [min, max] = [min, max].map(|limit| limit.map(|limit| Number(limit.into())));
    JsonSpec { at, is, min, max }
}
