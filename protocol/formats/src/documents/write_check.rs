//! Makes the stored form of a check.
//!
//! Old log entries must give the same bytes as in their release. Keys after format 6 are left out.

use super::{
    check::{Check, Override},
    probe::{
        AggregateProbe, ContainerProbe, DiskOptions, DiskProbe, DnsProbe, FileOptions, FileProbe,
        HttpProbe, IcmpProbe, ItemRules, JobProbe, JsonTest, LoadProbe, LogProbe, PluginProbe,
        Probe, ProcessOptions, ProcessProbe, RequestOptions, SmartProbe, SocketProbe, Viewpoints,
    },
};
use protocol_documents::{
    self as today, Thresholds, TlsOptions,
    network_probes::UNIX,
    parse::part::Spelling,
    spec::{
        HttpSpec, JsonSpec, ListenerSpec, Number, ProgramSpec, SiteSpec, TcpSpec, WorkSpec,
        items::ITEMS_USUAL,
    },
};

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

/// Format 6 stores the larger twin if one of its keys is written, even with the default value.
pub(super) fn stored_check(it: today::Check, spelling: &Spelling) -> Check {
    let fail_after = it.runs_to_fail();
    let mut probe = stored_probe(it.probe, spelling.has_options);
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
    if spelling.has_status_list {
        keep_ranges(&mut probe);
    }
    let plain = Spelling::default();
    let overrides = it
        .overrides
        .into_iter()
        .zip(spelling.overrides.iter().chain(std::iter::repeat(&plain)))
        .map(|(one, spelling)| Override {
            selector: one.selector,
            check: stored_check(one.check, spelling),
        });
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

fn stored_probe(spec: today::Probe, is_large: bool) -> Probe {
    match spec {
        today::Probe::Command(it) => match it.exit_codes {
            Some(codes) => Probe::CommandWith(it.command, codes),
            None => Probe::Command(it.command),
        },
        // These kinds came after format 6. A harmless probe is stored in their place.
        today::Probe::Listener(ListenerSpec { name, .. })
        | today::Probe::Site(SiteSpec { name, .. })
        | today::Probe::Program(ProgramSpec { name, .. })
        | today::Probe::Work(WorkSpec { name, .. }) => Probe::UnitWith { name, only_failed: true },
        today::Probe::Guard(it) => {
            Probe::UnitWith { name: it.guard.as_str().to_owned(), only_failed: true }
        }
        today::Probe::Http(it) => http(it, is_large),
        today::Probe::Tcp(it) => tcp(it, is_large),
        today::Probe::Process(it) => {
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
        today::Probe::Unit(it) if it.only_failed => {
            Probe::UnitWith { name: it.name, only_failed: true }
        }
        today::Probe::Unit(it) => Probe::Unit(it.name),
        today::Probe::Disk(it) => {
            let probe = DiskProbe { path: it.path, used: it.used, inodes: it.inodes };
            match (it.mounted, it.writable) {
                (false, false) => Probe::Disk(probe),
                (true, false) => Probe::Mount(probe),
                (must_be_mounted, must_be_writable) => {
                    Probe::DiskWith(probe, DiskOptions { must_be_mounted, must_be_writable })
                }
            }
        }
        today::Probe::Load(it) => {
            let probe = LoadProbe { per_cpu_hundredths: it.hundredths, minutes: it.minutes };
            if it.per_cpu { Probe::Load(probe) } else { Probe::TotalLoad(probe) }
        }
        today::Probe::File(it) => {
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
        today::Probe::Log(it) => Probe::Log(Box::new(LogProbe {
            source: it.source,
            matches: it.matches,
            ignore: it.ignore,
            count: it.count,
            within: it.within,
        })),
        today::Probe::Memory(it) => Probe::Memory(it.percent),
        today::Probe::Swap(it) => Probe::Swap(it.average),
        today::Probe::Cpu(it) => Probe::Cpu(it.average, it.of),
        today::Probe::Link(it) => Probe::Link(it.link),
        today::Probe::Mesh(it) => Probe::Mesh(it.part),
        today::Probe::Alert(it) => Probe::Alert(it.filter),
        today::Probe::Dns(it) => Probe::Dns(DnsProbe {
            name: it.name,
            record_type: it.record_type,
            server: it.server,
            expect: it.expect,
            uses_tcp: it.tcp,
            accepts_any_reply: it.any_reply,
            response_millis: it.response_millis,
        }),
        today::Probe::Icmp(it) => Probe::Icmp(IcmpProbe {
            host: it.host,
            count: it.count,
            loss_percent: it.loss_percent,
            rtt_millis: it.rtt_millis,
        }),
        today::Probe::Container(it) => {
            Probe::Container(ContainerProbe { name: it.name, socket: it.socket })
        }
        today::Probe::Smart(it) => Probe::Smart(SmartProbe {
            device: it.device,
            device_type: it.device_type,
            defects: it.defects,
            wear_percent: it.wear_percent,
            temperature_celsius: it.temperature_celsius,
        }),
        today::Probe::Plugin(it) => {
            Probe::Plugin(PluginProbe { argv: it.argv, settings: it.settings, facts: it.facts })
        }
        today::Probe::Aggregate(it) => {
            Probe::Aggregate(AggregateProbe { check: it.check, quorum: it.quorum })
        }
        today::Probe::Job(it) => Probe::Job(JobProbe {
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
        json: it.json.map(json),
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

/// The stored form has only whole limits that are not negative.
fn json(JsonSpec { at, is, min, max }: JsonSpec) -> JsonTest {
    let whole = |limit: Option<Number>| limit?.0.to_string().parse().ok();
    JsonTest { at, is, min: whole(min), max: whole(max) }
}
