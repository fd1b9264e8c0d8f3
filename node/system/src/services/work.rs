//! Samples what a running service does: its processes, its ports and queues, its visitors, its backends, and its lines.

use super::{
    attempts::Attempts,
    backends::{self, Proxy},
    census::Census,
    loads,
    members::Members,
    open_logs::{OpenLogs, is_log_path},
    rejections, serving, threads, uptime,
    usage::{Usage, memory_of},
};
use crate::{
    HostError, HostResult,
    facts::{Facts, service_memory::Sampled, sockets::Queues},
    managers::systemd::journal_stream::{JournalStream, Line, Source},
};
use node_disk::{blocking::run_blocking, file_names::path_of};
use protocol::{document::Check, types::time::Timestamp};
use protocol_watch::{Clients, Run, Sample, ServiceId, Timer, WorkSample};
use std::{
    net::SocketAddr,
    path::{Path, PathBuf},
    time::{Duration, UNIX_EPOCH},
};

/// Each sample looks at so many files that a server has written.
const DATA_FILES_MAX: usize = 8;

/// A running service.
#[derive(Debug, Clone)]
pub struct Subject {
    pub id: ServiceId,
    pub members: Members,
    pub run: Run,
    /// The file in which its manager keeps its output.
    pub output: Option<PathBuf>,
    pub journal: Option<Source>,
    /// An admin has set it up. A daemon of the distribution, such as rsyslog, may write the logs of others.
    pub is_custom: bool,
    /// The addresses of the host that lead to this container.
    pub published: Vec<SocketAddr>,
}

impl Subject {
    pub fn new(id: ServiceId, members: Members, load: String, started: Duration) -> Self {
        let journal = if let Members::Cgroup(group) = &members {
            Some(Source::Cgroup(group.clone()))
        } else {
            None
        };
        let run = Run { load, started, loaded: started, needs_ports: true, ..Run::default() };
        Self { id, members, run, journal, output: None, is_custom: true, published: Vec::new() }
    }
}

/// The open files and sockets with which one service is sampled.
#[derive(Debug, Default)]
struct Sampler {
    census: Census,
    logs: OpenLogs,
    attempts: Attempts,
    proxy: Option<Proxy>,
    usage: Usage,
    /// The kernel logs each further attempt to read them.
    has_hidden_timers: bool,
}

pub async fn examine(facts: &Facts, check: &Check, subject: Subject) -> HostResult<Sampled> {
    let (mut sampler, proc) =
        (facts.run_memory().lock::<Sampler>(check).await, facts.places().proc.clone());
    let (queues, services, id) = (facts.queues().await, facts.services(), &subject.id.clone());
    let has_own_logs = !subject.run.has_guests
        && (subject.is_custom
            || sampler.census.addresses().next().is_some()
            || services.get(id).expected.should_run);
    let source = subject.journal.as_ref().filter(|_| {
        (has_own_logs || !sampler.census.queues.is_empty()) && facts.places().systemd.exists()
    });
    let lines = source.map(|it| facts.shared::<JournalStream>().take(it)).unwrap_or_default();
    let rejected = services.ask(|it| it.rejected_file(id));
    let may_be_restarted = !subject.run.has_guests && !services.get(id).is_database;
    let data = services.ask(|it| {
        let written = it.files_of(&id.name).into_iter().flat_map(|it| &it.written);
        Vec::from_iter(written.filter(|it| !is_log_path(it)).take(DATA_FILES_MAX).cloned())
    });
    let read = run_blocking(move || {
        let mut sample =
            sampler.read(&proc, &subject, queues.as_ref().as_ref()?, &lines, has_own_logs);
        if may_be_restarted {
            sample.timers = sampler.timers(&proc);
        }
        let edited = rejected.as_deref().and_then(rejections::edited_at);
        let data = data.iter().filter(|_| !sample.listeners.is_empty());
        let written_at = data
            .filter_map(|it| path_of(it).symlink_metadata().and_then(|it| it.modified()).ok())
            .max();
        let written_at = written_at.and_then(|it| it.duration_since(UNIX_EPOCH).ok());
        let written_at = written_at.map(|it| Timestamp::default().plus(it));
        Ok::<_, HostError>((sampler, Box::new(WorkSample { edited, written_at, ..sample })))
    });
    let (mut sampler, mut sample) = read.await??;
    if sample.run.needs_ports {
        let drained = sampler.census.queues.values().filter(|(_, waiting)| *waiting == 0);
        let ports = Vec::from_iter(drained.filter_map(|(address, _)| Some((*address)?.port())));
        serving::record_use(facts, id, [sample.run.started; 2], &ports).await?;
    }
    sample.has_served = services.get(id).has_served_since(sample.run.started);
    if let Some(proxy) = &sampler.proxy {
        // Its own check reports a proxy that hangs.
        let table = proxy
            .table()
            .await
            .inspect_err(|error| tracing::debug!(%error, "the backends of HAProxy are unknown"));
        sample.backends = table.ok().as_deref().map(backends::down_in);
    }
    if sample.logged.has_requests || services.ask(|it| it.deviates(id)) {
        sample.loads = loads::latest(facts, None).await;
    }
    Ok(sampler.judge(facts, check, id, Sample::Work(sample)))
}

/// The processor time in percent and the memory in bytes, from the sample that [`examine`] has just taken.
pub async fn usage(facts: &Facts, check: &Check) -> (Option<f64>, Option<u64>) {
    let usage = facts.run_memory().lock::<Sampler>(check).await.usage;
    (usage.processor_percent, usage.memory_bytes)
}

/// For a container that doesn't run. Its clients show whether it is still needed.
pub async fn examine_ended(
    facts: &Facts,
    check: &Check,
    id: &ServiceId,
    is_removed: bool,
) -> HostResult<Sampled> {
    let mut sampler = facts.run_memory().lock::<Sampler>(check).await;
    let clients = Some(sampler.clients(Vec::new(), facts.queues().await.as_ref().as_ref()?));
    Ok(sampler.judge(facts, check, id, Sample::Down { clients, is_removed }))
}

impl Sampler {
    /// This call blocks.
    fn read(
        &mut self,
        proc: &Path,
        subject: &Subject,
        host: &Queues,
        journal: &[Line],
        has_own_logs: bool,
    ) -> WorkSample {
        let run = subject.run.clone();
        let is_new = self.census.take(proc, &subject.members.pids(proc), run.has_guests, host);
        let Census { members, queues, cpu_time, whole_cpu_time, .. } = &self.census;
        self.usage
            .add(uptime(), *whole_cpu_time, || memory_of(proc, members.iter().map(|it| it.0)));
        let (is_server, tcp) = (!queues.is_empty(), queues.values().filter(|it| it.0.is_some()));
        let mut sample = WorkSample {
            run,
            members: members.iter().map(|(_, one)| one.clone()).collect(),
            cpu_time: *cpu_time,
            listeners: self.census.addresses().collect(),
            waiting: queues.values().map(|it| it.1).max().unwrap_or(0),
            waiting_for_tcp: tcp.map(|it| it.1).max().unwrap_or(0),
            logged: self.logs.read(),
            backends: Some(Vec::new()),
            ..WorkSample::default()
        };
        if is_new || self.logs.is_outdated {
            let writers =
                if is_server || has_own_logs { self.census.leaders() } else { Vec::new() };
            let is_first = self.logs.is_empty();
            self.logs.find(proc, &writers, subject.output.clone());
            if is_first {
                sample.logged_earlier = self.logs.read();
            }
            let first = members.iter().find(|(_, one)| one.name == "haproxy");
            self.proxy = first.and_then(|(pid, _)| Proxy::of(proc, *pid));
        }
        // The paths of a container are not ours.
        let has_own_paths = has_own_logs && !matches!(subject.members, Members::Container(_));
        let errors =
            journal.iter().filter(|it| sample.logged.add(&it.text, it.priority) && has_own_paths);
        sample.complaints = errors.flat_map(rejections::complaints_in).collect();
        for logged in [&mut sample.logged, &mut sample.logged_earlier] {
            logged.keep_own(has_own_logs, is_server);
        }
        if self.census.has_own_network {
            sample.clients = Some(self.clients(subject.published.clone(), host));
        } else if !sample.run.has_guests {
            sample.clients = Some(self.clients(sample.listeners.clone(), host));
        }
        sample
    }

    /// Empty unless it is a server. This call blocks.
    fn timers(&mut self, proc: &Path) -> Vec<Timer> {
        if self.census.queues.is_empty() || self.has_hidden_timers {
            return Vec::new();
        }
        let found =
            threads::timers(proc, &Vec::from_iter(self.census.members.iter().map(|it| it.0)));
        self.has_hidden_timers = found.is_none();
        found.unwrap_or_default()
    }

    fn clients(&mut self, own: Vec<SocketAddr>, host: &Queues) -> Clients {
        let open = host.values().filter_map(|(address, _)| *address).collect();
        Clients { own, open, asked: self.attempts.take() }
    }

    fn judge(&mut self, facts: &Facts, check: &Check, id: &ServiceId, sample: Sample) -> Sampled {
        let sampled = facts.services().sample(&check.name, id, sample);
        self.attempts.watch(&facts.services().ask(|it| it.lost_ports(id)));
        sampled
    }
}
