//! Makes a spec from a stored document whose text is not at hand. Later keys get their defaults.
#![allow(clippy::needless_update, reason = "a new key must need no change here")]

use crate::{
    Check, Document, MeshSettings, Notifier, On, Runbook, Step,
    parse::{
        agentless_host::AGENTLESS,
        host::HOST,
        ladder::{LADDER, LEVEL},
        limits::LIMITS,
        maintenance::MAINTENANCE,
        mesh_settings::MESH,
        notifier::NOTIFIER,
        reader::{Reader, TomlTable},
        runbook::{ON, RUNBOOK},
        secret::SECRET,
        step::STEP,
        stream::STREAM,
    },
    problem::Report,
    schema::Table,
    spec::{
        AgentlessHostSpec, AggregateSpec, AlertSpec, CheckSpec, CommandSpec, ConnectionSpec,
        ContainerSpec, CpuSpec, DiskSpec, DnsSpec, FileSpec, FromSpec, HostSpec, HttpSpec,
        IcmpSpec, JobSpec, JsonSpec, LadderSpec, LimitsSpec, LinkSpec, LoadSpec, LogSpec,
        MaintenanceSpec, MemorySpec, MeshSpec, NotifierSpec, OverrideSpec, PluginSpec, ProbeSpec,
        ProcessSpec, RunbookSpec, SecretSpec, SettingsSpec, SmartSpec, Spec, Specs, StepSpec,
        StreamSpec, SwapSpec, TcpSpec, TriggerSpec, UnitSpec,
        check::{CHECK, FROM},
        field::{FromTable, Octal, Size},
        kind::Kind,
    },
    stored::{
        marks::WRITTEN,
        probe::{
            DiskProbe, FileOptions, FileProbe, HttpProbe, LoadProbe, Probe, ProcessOptions,
            ProcessProbe, RequestOptions,
        },
    },
};
use protocol_types::document_key::DocumentKey;
use std::{collections::BTreeMap, time::Duration};
use toml::de::DeTable;

/// Reads a small document, for the defaults of its keys.
fn read<T>(
    schema: &'static Table,
    text: &str,
    read: impl Fn(&mut Reader<'_, '_>) -> Option<T>,
) -> T {
    let spec = DeTable::parse(text).ok().and_then(|entries| {
        let table = TomlTable { entries: entries.get_ref(), offset: 0 };
        read(&mut Reader::new(schema, table, String::new(), &mut Report::default()))
    });
    spec.unwrap_or_else(|| unreachable!("{text} is valid in {}", schema.header))
}

fn defaults<T: FromTable>(schema: &'static Table, text: &str) -> T {
    read(schema, text, T::from_table)
}

fn usual<K: Kind>() -> K {
    let key = K::KEYS.keys[0];
    read(&CHECK, &format!("{} = {}", key.name, key.example_toml()), K::read)
}

impl Document {
    pub fn to_specs(all: &BTreeMap<DocumentKey, Self>) -> Specs {
        all.iter().map(|(key, one)| (key.clone(), one.to_spec())).collect()
    }

    pub fn to_spec(&self) -> Spec {
        let mesh = |settings: MeshSettings| SettingsSpec {
            web_urls: settings.web_url.iter().cloned().collect(),
            has_storm_calm: settings.storm_calm
                != MeshSettings::default().storm_calm.max(settings.storm_window),
            settings,
            ..defaults(&MESH, "")
        };
        match self.clone() {
            Self::Check(it) => Spec::Check(it.to_spec()),
            Self::Runbook(it) => Spec::Runbook(runbook(it)),
            Self::Notifier(it) => Spec::Notifier(it.to_spec()),
            Self::NotifierWith(it, options) => {
                Spec::Notifier(NotifierSpec { quotes: options.quotes, ..it.to_spec() })
            }
            Self::Mesh(it) => Spec::Mesh(mesh(it)),
            Self::MeshWith(it, later) => {
                let mut spec = mesh(it);
                spec.web_urls.extend(later.more_web_urls);
                spec.alerts_expire_after =
                    later.alerts_expire_after.unwrap_or(spec.alerts_expire_after);
                Spec::Mesh(spec)
            }
            Self::Limits(limits) => Spec::Limits(LimitsSpec { limits, ..defaults(&LIMITS, "") }),
            Self::Remove(it) => Spec::Remove(it),
            Self::Ladder(ladder) => Spec::Ladder(LadderSpec {
                level_specs: ladder.levels.iter().map(|_| defaults(&LEVEL, "")).collect(),
                ladder,
                ..defaults(&LADDER, "name = 'a'")
            }),
            Self::Maintenance(maintenance) => Spec::Maintenance(MaintenanceSpec {
                maintenance,
                ..defaults(&MAINTENANCE, "name = 'a'\ncron = '0 0 * * *'\nlasts = '1h'")
            }),
            Self::Stream(stream) => {
                Spec::Stream(StreamSpec { stream, ..defaults(&STREAM, "name = 'a'\ntopic = 'a'") })
            }
            Self::AgentlessHost(agentless_host) => Spec::AgentlessHost(AgentlessHostSpec {
                agentless_host,
                ..defaults(
                    &AGENTLESS,
                    &format!("name = 'a'\nsurgeon_sha256 = '{}'", "0".repeat(64)),
                )
            }),
            Self::Host(host) => Spec::Host(HostSpec { host, ..defaults(&HOST, "name = 'a'") }),
            Self::Secret(secret) => {
                Spec::Secret(SecretSpec { secret, ..defaults(&SECRET, "name = 'a'") })
            }
        }
    }
}

fn runbook(plan: Runbook) -> RunbookSpec {
    let start_delay =
        if let On::StartedCheck { start_delay, .. } = plan.on { Some(start_delay) } else { None };
    RunbookSpec {
        trigger: TriggerSpec { start_delay, ..defaults(&ON, "") },
        step_specs: plan.steps.iter().map(Step::to_spec).collect(),
        plan,
        ..defaults(&RUNBOOK, "name = 'a'\non.operator = true")
    }
}

impl Notifier {
    pub fn to_spec(&self) -> NotifierSpec {
        NotifierSpec {
            notifier: self.clone(),
            ..defaults(&NOTIFIER, "name = 'a'\nkind = 'command'\nrun = 'true'")
        }
    }
}

impl Step {
    pub fn to_spec(&self) -> StepSpec {
        let settle = if self.settle == WRITTEN { Duration::ZERO } else { self.settle };
        StepSpec {
            settle: (!self.settle.is_zero()).then_some(settle),
            umask: self.options().umask.map(Octal),
            replaces_host: self.options().replaces_host,
            ..defaults(&STEP, "")
        }
    }
}

impl Check {
    pub fn to_spec(&self) -> CheckSpec {
        let it = self.clone();
        let overrides = it
            .overrides
            .into_iter()
            .map(|one| OverrideSpec { selector: one.selector, check: one.check.to_spec() });
        let mut spec = CheckSpec {
            probe: it.probe.to_spec(),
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
            ..defaults(&CHECK, "name = 'a'\ncommand = 'true'")
        };
        spec.fail_after = Some(it.fail_after).filter(|runs| *runs != spec.runs_to_fail());
        if let Probe::Each(_, rules) = it.probe {
            (spec.except, spec.max_items) = (rules.except, Some(rules.max));
        } else if let Probe::Remote(_, from) = it.probe {
            spec.from = Some(FromSpec {
                hosts: from.hosts,
                agree: from.agree,
                host: from.host,
                ..defaults(&FROM, "")
            });
        }
        spec
    }
}

impl Probe {
    pub fn to_spec(&self) -> ProbeSpec {
        let command = |command, exit_codes| {
            ProbeSpec::Command(CommandSpec { command, exit_codes, ..usual() })
        };
        let unit = |name, only_failed| ProbeSpec::Unit(UnitSpec { name, only_failed, ..usual() });
        let disk = |it: DiskProbe, mounted, writable| {
            ProbeSpec::Disk(DiskSpec {
                path: it.path,
                used: it.used,
                inodes: it.inodes,
                mounted,
                writable,
                ..usual()
            })
        };
        let load = |it: LoadProbe, per_cpu| {
            ProbeSpec::Load(LoadSpec {
                hundredths: it.per_cpu_hundredths,
                minutes: it.minutes,
                per_cpu,
                ..usual()
            })
        };
        match self.clone() {
            Self::Each(probe, _) | Self::Remote(probe, _) => probe.to_spec(),
            Self::Command(it) => command(it, None),
            Self::CommandWith(it, codes) => command(it, Some(codes)),
            Self::Http(it) => http(it, RequestOptions::default()),
            Self::HttpWith(it, tls) => {
                http(it, RequestOptions { tls, ..RequestOptions::default() })
            }
            Self::Request(it, options) => http(it, *options),
            Self::Tcp { address } => ProbeSpec::Tcp(TcpSpec { address, ..usual() }),
            Self::Socket(it) => ProbeSpec::Tcp(TcpSpec {
                tls: it.tls.is_some(),
                address: it.address,
                send: it.send,
                expect: it.expect,
                connection: ConnectionSpec {
                    tls: it.tls.unwrap_or_default(),
                    identity: it.identity,
                    tls_expires_within: it.tls_expires_within,
                    response_millis: it.response_millis,
                    ..defaults(&CHECK, "")
                },
                ..usual()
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
            Self::Memory(percent) => ProbeSpec::Memory(MemorySpec { percent, ..usual() }),
            Self::Swap(average) => ProbeSpec::Swap(SwapSpec { average, ..usual() }),
            Self::Cpu(average, of) => ProbeSpec::Cpu(CpuSpec { average, of, ..usual() }),
            Self::Link(link) => ProbeSpec::Link(LinkSpec { link, ..usual() }),
            Self::Mesh(part) => ProbeSpec::Mesh(MeshSpec { part, ..usual() }),
            Self::Alert(filter) => ProbeSpec::Alert(AlertSpec { filter, ..usual() }),
            Self::Dns(it) => ProbeSpec::Dns(DnsSpec {
                name: it.name,
                record_type: it.record_type,
                server: it.server,
                expect: it.expect,
                tcp: it.uses_tcp,
                any_reply: it.accepts_any_reply,
                response_millis: it.response_millis,
                ..usual()
            }),
            Self::Icmp(it) => ProbeSpec::Icmp(IcmpSpec {
                host: it.host,
                count: it.count,
                loss_percent: it.loss_percent,
                rtt_millis: it.rtt_millis,
                ..usual()
            }),
            Self::Container(it) => {
                ProbeSpec::Container(ContainerSpec { name: it.name, socket: it.socket, ..usual() })
            }
            Self::Smart(it) => ProbeSpec::Smart(SmartSpec {
                device: it.device,
                device_type: it.device_type,
                defects: it.defects,
                wear_percent: it.wear_percent,
                temperature_celsius: it.temperature_celsius,
                ..usual()
            }),
            Self::Plugin(it) => ProbeSpec::Plugin(PluginSpec {
                argv: it.argv,
                settings: it.settings,
                facts: it.facts,
                ..usual()
            }),
            Self::Aggregate(it) => ProbeSpec::Aggregate(AggregateSpec {
                check: it.check,
                quorum: it.quorum,
                ..usual()
            }),
            Self::Job(it) => ProbeSpec::Job(JobSpec {
                jobs: it.jobs,
                failing_for: it.failing_for,
                forget_after: it.forget_after,
                uuid_sha256: it.uuid,
                run_time: it.run_time,
                regular: it.regular,
                ..usual()
            }),
            Self::Log(it) => ProbeSpec::Log(LogSpec {
                source: it.source,
                matches: it.matches,
                ignore: it.ignore,
                count: it.count,
                within: it.within,
                ..usual()
            }),
        }
    }
}

fn http(it: HttpProbe, options: RequestOptions) -> ProbeSpec {
    let statuses =
        if options.statuses.is_empty() { vec![(it.status, it.status)] } else { options.statuses };
    let connection = ConnectionSpec {
        tls_expires_within: it.tls_expires_within,
        tls: options.tls,
        identity: options.identity,
        response_millis: options.response_millis,
        ..defaults(&CHECK, "")
    };
    ProbeSpec::Http(HttpSpec {
        url: it.url,
        body: it.body,
        statuses,
        connection,
        method: options.method,
        headers: options.headers,
        request_body: options.body,
        login: options.login,
        follow_redirects: options.follows_redirects,
        json: options.json.map(JsonSpec::of_released),
        ..usual()
    })
}

fn process(it: ProcessProbe, options: ProcessOptions) -> ProbeSpec {
    ProbeSpec::Process(ProcessSpec {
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
        ..usual()
    })
}

fn file(it: FileProbe, options: FileOptions) -> ProbeSpec {
    ProbeSpec::File(FileSpec {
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
        ..usual()
    })
}
