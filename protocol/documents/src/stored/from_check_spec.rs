//! Makes the stored form of a check from its spec.
//!
//! Old log entries must give the same bytes as in their release. Keys after format 6 are left out.

use crate::{
    Check, Thresholds, TlsOptions,
    check::Override,
    network_probes::{UNIX, Viewpoints},
    parse::reader::Reader,
    spec::{
        CheckSpec, HttpSpec, ListenerSpec, ProbeSpec, ProgramSpec, SiteSpec, TcpSpec, WorkSpec,
        items::ITEMS_USUAL,
    },
    stored::probe::{
        AggregateProbe, ContainerProbe, DiskOptions, DiskProbe, DnsProbe, FileOptions, FileProbe,
        HttpProbe, IcmpProbe, ItemRules, JobProbe, LoadProbe, LogProbe, PluginProbe, Probe,
        ProcessOptions, ProcessProbe, RequestOptions, SmartProbe, SocketProbe,
    },
};

/// Format 6 stores the larger twin if one of its keys is written, even with the default value.
pub(crate) fn written_check(spec: &CheckSpec, check: &mut Reader<'_, '_>) -> Check {
    let keys = ["headers", "answer_contains", "follow_redirects", "response_time", "tls"];
    let has_ranges = check.value("status").is_some_and(|value| !value.is_integer());
    let is_large = !check.written(&keys).is_empty()
        || has_ranges
        || check.table("process").is_some_and(|it| it.has("host_only") || it.has("children"));
    let mut stored = stored_check(spec.clone(), is_large);
    if has_ranges {
        keep_ranges(&mut stored.probe);
    }
    stored
}

/// A list with a single status is stored as a range.
fn keep_ranges(probe: &mut Probe) {
    if let Probe::Remote(inner, _) = probe {
        keep_ranges(inner);
    } else if let Probe::Request(probe, options) = probe
        && options.statuses.is_empty()
    {
        options.statuses.push((probe.status, probe.status));
    }
}

impl CheckSpec {
    pub fn to_stored(&self) -> Check {
        stored_check(self.clone(), false)
    }
}

fn stored_check(it: CheckSpec, is_large: bool) -> Check {
    let fail_after = it.runs_to_fail();
    let mut probe = stored_probe(it.probe, is_large);
    if !it.except.is_empty() || it.max_items.is_some() {
        let rules = ItemRules { except: it.except, max: it.max_items.unwrap_or(ITEMS_USUAL) };
        probe = Probe::Each(Box::new(probe), rules);
    }
    if let Some(from) = it.from {
        probe = Probe::Remote(
            Box::new(probe),
            Viewpoints { hosts: from.hosts, agree: from.agree, host: from.host },
        );
    }
    let overrides = it
        .overrides
        .into_iter()
        .map(|one| Override { selector: one.selector, check: stored_check(one.check, false) });
    Check {
        probe,
        fail_after,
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
    }
}

fn stored_probe(spec: ProbeSpec, is_large: bool) -> Probe {
    match spec {
        ProbeSpec::Command(it) => match it.exit_codes {
            Some(codes) => Probe::CommandWith(it.command, codes),
            None => Probe::Command(it.command),
        },
        // These kinds came after format 6. A harmless probe is stored in their place.
        ProbeSpec::Listener(ListenerSpec { name, .. })
        | ProbeSpec::Site(SiteSpec { name, .. })
        | ProbeSpec::Program(ProgramSpec { name, .. })
        | ProbeSpec::Work(WorkSpec { name, .. }) => Probe::UnitWith { name, only_failed: true },
        ProbeSpec::Guard(it) => {
            Probe::UnitWith { name: it.guard.as_str().to_owned(), only_failed: true }
        }
        ProbeSpec::Http(it) => http(it, is_large),
        ProbeSpec::Tcp(it) => tcp(it, is_large),
        ProbeSpec::Process(it) => {
            let probe = ProcessProbe {
                name: it.name,
                pattern: it.pattern,
                user: it.user,
                min: it.min,
                max: it.max,
            };
            let options = ProcessOptions {
                pidfile: it.pidfile,
                is_host_only: it.host_only,
                includes_children: it.children,
                cpu_percent: it.cpu_percent,
                memory_kib: it.memory_kib,
            };
            if is_large || options != ProcessOptions::default() {
                Probe::ProcessWith(probe, options)
            } else {
                Probe::Process(probe)
            }
        }
        ProbeSpec::Unit(it) if it.only_failed => {
            Probe::UnitWith { name: it.name, only_failed: true }
        }
        ProbeSpec::Unit(it) => Probe::Unit(it.name),
        ProbeSpec::Disk(it) => {
            let probe = DiskProbe { path: it.path, used: it.used, inodes: it.inodes };
            match (it.mounted, it.writable) {
                (false, false) => Probe::Disk(probe),
                (true, false) => Probe::Mount(probe),
                (must_be_mounted, must_be_writable) => {
                    Probe::DiskWith(probe, DiskOptions { must_be_mounted, must_be_writable })
                }
            }
        }
        ProbeSpec::Load(it) => {
            let probe = LoadProbe { per_cpu_hundredths: it.hundredths, minutes: it.minutes };
            if it.per_cpu { Probe::Load(probe) } else { Probe::TotalLoad(probe) }
        }
        ProbeSpec::File(it) => {
            let probe = FileProbe { path: it.path, max_age: it.max_age, min_bytes: it.min_bytes };
            let options = FileOptions {
                max_bytes: it.max_size.map(|size| size.0),
                mode: it.mode.map(|mode| mode.0),
                contains: it.contains,
                not_contains: it.not_contains,
                owner: it.owner,
                group: it.group,
                sha256: it.sha256,
            };
            if options == FileOptions::default() {
                Probe::File(probe)
            } else {
                Probe::FileWith(probe, Box::new(options))
            }
        }
        ProbeSpec::Log(it) => Probe::Log(Box::new(LogProbe {
            source: it.source,
            matches: it.matches,
            ignore: it.ignore,
            count: it.count,
            within: it.within,
        })),
        ProbeSpec::Memory(it) => Probe::Memory(it.percent),
        ProbeSpec::Swap(it) => Probe::Swap(it.average),
        ProbeSpec::Cpu(it) => Probe::Cpu(it.average, it.of),
        ProbeSpec::Link(it) => Probe::Link(it.link),
        ProbeSpec::Mesh(it) => Probe::Mesh(it.part),
        ProbeSpec::Alert(it) => Probe::Alert(it.filter),
        ProbeSpec::Dns(it) => Probe::Dns(DnsProbe {
            name: it.name,
            record_type: it.record_type,
            server: it.server,
            expect: it.expect,
            uses_tcp: it.tcp,
            accepts_any_reply: it.any_reply,
            response_millis: it.response_millis,
        }),
        ProbeSpec::Icmp(it) => Probe::Icmp(IcmpProbe {
            host: it.host,
            count: it.count,
            loss_percent: it.loss_percent,
            rtt_millis: it.rtt_millis,
        }),
        ProbeSpec::Container(it) => {
            Probe::Container(ContainerProbe { name: it.name, socket: it.socket })
        }
        ProbeSpec::Smart(it) => Probe::Smart(SmartProbe {
            device: it.device,
            device_type: it.device_type,
            defects: it.defects,
            wear_percent: it.wear_percent,
            temperature_celsius: it.temperature_celsius,
        }),
        ProbeSpec::Plugin(it) => {
            Probe::Plugin(PluginProbe { argv: it.argv, settings: it.settings, facts: it.facts })
        }
        ProbeSpec::Aggregate(it) => {
            Probe::Aggregate(AggregateProbe { check: it.check, quorum: it.quorum })
        }
        ProbeSpec::Job(it) => Probe::Job(JobProbe {
            jobs: it.jobs,
            failing_for: it.failing_for,
            forget_after: it.forget_after,
            uuid: it.uuid_sha256,
            run_time: it.run_time,
            regular: it.regular,
        }),
    }
}

fn http(it: HttpSpec, is_large: bool) -> Probe {
    let status = it.statuses.first().map_or(0, |(first, _)| *first);
    let statuses = if it.statuses == [(status, status)] { Vec::new() } else { it.statuses };
    let probe = HttpProbe {
        status,
        url: it.url,
        body: it.body,
        tls_expires_within: it.connection.tls_expires_within,
    };
    let options = RequestOptions {
        tls: TlsOptions::default(),
        statuses,
        method: it.method,
        headers: it.headers,
        body: it.request_body,
        login: it.login,
        follows_redirects: it.follow_redirects,
        json: it.json.map(|json| json.to_stored()),
        identity: it.connection.identity,
        response_millis: it.connection.response_millis,
    };
    let tls = it.connection.tls;
    if is_large || options != RequestOptions::default() || probe.url.starts_with(UNIX) {
        Probe::Request(probe, Box::new(RequestOptions { tls, ..options }))
    } else if tls == TlsOptions::default() {
        Probe::Http(probe)
    } else {
        Probe::HttpWith(probe, tls)
    }
}

fn tcp(it: TcpSpec, is_large: bool) -> Probe {
    let has_options = it.tls
        || it.send.is_some()
        || it.expect.is_some()
        || it.connection.response_millis != Thresholds::default();
    if !is_large && !has_options && !it.address.starts_with(UNIX) {
        return Probe::Tcp { address: it.address };
    }
    Probe::Socket(Box::new(SocketProbe {
        tls: it.tls.then_some(it.connection.tls),
        address: it.address,
        send: it.send,
        expect: it.expect,
        identity: it.connection.identity,
        tls_expires_within: it.connection.tls_expires_within,
        response_millis: it.connection.response_millis,
    }))
}
