//! The watcher of one host.

use crate::{
    deviation::{Client, LOADS_WITHIN, Signal},
    good_state::GoodState,
    healing::{self, Stall, Suspect},
    health::Health,
    life::Titles,
    outage::{self, KnownOutage},
    reason_to_ask::ReasonToAsk,
    requests::Tally,
    results::{Check, Results, Times},
    rules::{
        addresses, clients, settings,
        site::{self, NextVisit, Visitors},
        state::{Around, Service},
        successor,
        timers::Timer,
        visitors,
    },
    sample::{CheckKind, CheckResult, Input, Loads, Sample},
    search::{Search, restart::Conditions},
    service,
    undo::Harm,
};
use protocol_changes::{ServiceNow, earlier};
use protocol_types::{
    codec,
    healing::{Cure, EarlierOutages},
    id::Name,
    report::OutagePart,
    service_status::ServiceStatus,
    time::{Now, Timestamp},
};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// Containers and instances of units come and go.
const KEPT_MAX: usize = 8_192;
/// Counts and times are stored this often, and twice soon after a load. So a crash of the agent makes no good load a suspect.
const SAVE_EVERY: Duration = Duration::from_secs(1_800);
const SAVE_AFTER_LOAD: Duration = Duration::from_secs(40);
/// A sample of a site or of its server stands for this time.
const CURRENT_FOR: Duration = Duration::from_secs(15);
/// A quiet site is still in use this long after its latest visitor.
const NEXT_VISITOR_WITHIN: Duration = Duration::from_secs(300);
/// A failing site speaks for the visitors of its server, and at first for those of all others.
const SITE_EXPLAINS_FOR: Duration = Duration::from_secs(3_600);
const SITE_EXPLAINS_OTHERS_FOR: Duration = Duration::from_secs(180);

/// Stored on the host as JSON, so a new field needs a default.
///
/// Only [`Self::handle`] changes it. Ask [`Self::take_unsaved`] after each input. The other methods say what to sample,
/// and what is known about a failure.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Watch {
    services: BTreeMap<String, Service>,
    checks: Results,
    outages: u64,
    /// When the stored state was found damaged, and the name of its file.
    loss: Option<(Timestamp, String)>,
    #[serde(skip)]
    titles: Titles,
    #[serde(skip)]
    is_unsaved: bool,
    #[serde(skip)]
    saved_at: Duration,
    #[serde(skip)]
    loaded_at: Duration,
}

impl Watch {
    /// `failures` has the last pass and the first failure of each failing check.
    pub fn knowing(
        services: BTreeMap<String, GoodState>,
        failures: BTreeMap<Name, (Timestamp, Timestamp)>,
    ) -> Self {
        let services =
            services.into_iter().map(|(key, good)| (key, Service { good, ..Service::default() }));
        let checks = failures.into_iter().map(|(name, (passed_at, failed_at))| {
            (
                name,
                Check {
                    proven_at: Some(passed_at),
                    failed_at: Some(failed_at),
                    ..Check::default()
                },
            )
        });
        Self {
            services: services.collect(),
            checks: Results(checks.collect()),
            is_unsaved: true,
            ..Self::default()
        }
    }

    pub fn after_damage(at: Timestamp, file: String) -> Self {
        Self { loss: Some((at, file)), is_unsaved: true, ..Self::default() }
    }

    /// Returns the health that a sample shows, or the one that replaces the result of a check.
    pub fn handle(&mut self, now: Now, input: &Input) -> Option<Health> {
        match input {
            Input::Started { has_booted } => self.resume(*has_booted, now),
            Input::Sampled { check, key, sample } => {
                return Some(self.judge(now, check, key, sample));
            }
            Input::Checked { check, result } => {
                let loss = self.loss.clone();
                let has_no_port = result.has_no_port && self.had_ports(&result.service);
                let result = &CheckResult { has_no_port, ..result.clone() };
                return self.change_check(check, |it| it.record(result, loss.as_ref(), now));
            }
            Input::Explained { check, cause } => {
                self.change_check(check, |it| {
                    it.cause.clone_from(cause);
                    it.past.blame(cause.service.as_deref());
                });
            }
            Input::Repaired { check } => {
                let own = self.checks.0.get(check)?;
                let parts = self
                    .checks
                    .0
                    .values()
                    .filter(|it| it.outage.is_some() && it.outage == own.outage);
                for key in parts.chain([own]).filter_map(|it| it.key.clone()) {
                    self.services
                        .entry(key)
                        .and_modify(|it| it.recent.repaired_at = Some(now.mono));
                }
                let outage = own.outage.filter(|_| own.cause.change.is_some());
                for one in
                    self.checks.0.values_mut().filter(|it| outage.is_some() && it.outage == outage)
                {
                    one.past.record_try(Cure::Undo, now.wall, one.failed_at);
                }
                // A further part of the outage may still be unconfirmed. Its errors from before must not count as harm.
                for Service { deviations, recent, .. } in self.services.values_mut() {
                    if deviations
                        .0
                        .iter()
                        .any(|it| it.events > 0 && !it.is_confirmed && !it.is_weak)
                    {
                        recent.repaired_at = Some(now.mono);
                    }
                }
            }
            Input::Blamed { service, client, host, passed_at } => {
                let work = self.checks_of(service, now.mono).find(|it| it.kind == CheckKind::Work);
                let key = work?.key.clone()?;
                clients::suspect(self.services.get_mut(&key)?, (client, host), *passed_at, now);
            }
            Input::Heard { check, client, fails } => {
                let key = self.key_of(check)?;
                let service = self.services.get_mut(&key)?;
                let before = service.deviations.confirmed().count();
                clients::follow(service, client, *fails, now.mono);
                self.is_unsaved |= service.deviations.confirmed().count() != before;
            }
            Input::Accepted { key } => {
                service::accept(self.services.entry(key.clone()).or_default());
                self.titles.forget(key);
                self.is_unsaved = true;
            }
            Input::Removed { key } => {
                let good = &mut self.services.get_mut(key)?.good;
                (good.roles, good.ports) = Default::default();
            }
        }
        None
    }

    /// Whether the state must be stored now.
    pub fn take_unsaved(&mut self, now: Duration) -> bool {
        let every = if self.saved_at < self.loaded_at + 2 * SAVE_AFTER_LOAD {
            SAVE_AFTER_LOAD
        } else {
            SAVE_EVERY
        };
        let is_due = std::mem::take(&mut self.is_unsaved) || now >= self.saved_at + every;
        self.saved_at = if is_due { now } else { self.saved_at };
        is_due
    }

    fn resume(&mut self, has_booted: bool, now: Now) {
        for (key, Service { good, deviations, .. }) in &mut self.services {
            deviations.resume(has_booted, now.mono);
            good.addresses.values_mut().filter(|_| has_booted).for_each(|at| *at = Duration::ZERO);
            for at in [Duration::ZERO, now.mono].into_iter().filter(|_| !good.title.is_empty()) {
                self.titles.record(key, &good.title, at);
            }
        }
        self.checks
            .0
            .values_mut()
            .for_each(|it| it.has_booted |= has_booted && it.failed_at.is_some());
        self.is_unsaved |= has_booted && !self.services.is_empty();
        self.saved_at = now.mono;
    }

    fn judge(&mut self, now: Now, check: &Name, key: &str, sample: &Sample) -> Health {
        let (loads, has_failing_site, has_visitors) = match sample {
            Sample::Work(work) => {
                self.loaded_at = self.loaded_at.max(work.run.loaded);
                let known = self.services.get(key).and_then(|it| it.recent.load.as_ref());
                if known.is_some_and(|it| *it != work.run.load) {
                    let name =
                        self.checks.0.get(check).map(|it| it.service.clone()).unwrap_or_default();
                    let times = [work.run.started, work.run.loaded];
                    self.checks.record_load(
                        &name,
                        times.map(|at| earlier(now.wall, now.mono.saturating_sub(at))),
                    );
                }
                let has_clients = work.logged.has_requests
                    || work.backends.as_ref().is_some_and(|it| !it.is_empty());
                (work.loads, has_clients && self.has_failing_site(key, now.mono), false)
            }
            Sample::Site(site) => (site.loads, false, self.has_visitors(&site.server, now.mono)),
            Sample::Down { .. } | Sample::Ports(_) | Sample::RemovedSite { .. } => {
                (Loads::default(), false, false)
            }
        };
        let successor = if let Sample::RemovedSite { others, .. } = sample {
            successor::find(key, others, &self.services, now.mono)
        } else {
            None
        };
        let server =
            if let Sample::Site(it) = sample { self.services.get(&it.server) } else { None };
        let server_logs_since = server.and_then(|it| it.recent.logs_since);
        let results = &self.checks;
        let around = Around {
            now,
            check,
            results,
            loads,
            has_failing_site,
            server_logs_since,
            visitors_hang_at: server.and_then(visitors::hang_at),
            successor,
        };
        forget_oldest(&mut self.services, |it| it.seen_at);
        let service = self.services.entry(key.to_owned()).or_default();
        let essence = |it: &Service| {
            codec::encode(&(
                it.good.essence(),
                Vec::from_iter(it.deviations.confirmed().map(|it| &it.signal)),
            ))
        };
        let before = essence(service);
        let health = service::judge(service, (key, &mut self.titles), sample, &around);
        (service.seen_at, self.is_unsaved) =
            (now.wall, self.is_unsaved || essence(service) != before);

        let by_visitors = has_visitors.then(|| now.mono.saturating_sub(CURRENT_FOR));
        let visited_at = service.recent.visit.as_ref().map(|(at, _)| *at).max(by_visitors);
        // Each visit of a site has its own result, so its passes are exact.
        let worst = service::worst(service)
            .filter(|it| it.signal != Signal::Answer && !matches!(sample, Sample::Ports(_)));
        let evidence_until =
            worst.map(|it| it.proven_at).or(visited_at.map(|at| around.date_of(at)));
        let own = self.checks.0.entry(check.clone()).or_default();
        (own.key, own.seen_at, own.latest.evidence_until) =
            (Some(key.to_owned()), now.wall, evidence_until);
        health
    }

    fn change_check<T>(&mut self, name: &Name, change: impl FnOnce(&mut Check) -> T) -> T {
        let essence = |all: &Results| {
            all.0
                .get(name)
                .map(|it| (it.failed_at, it.outage, it.cause.clone()))
                .unwrap_or_default()
        };
        forget_oldest(&mut self.checks.0, |it| it.seen_at);
        let before = essence(&self.checks);
        let result = change(self.checks.0.entry(name.clone()).or_default());
        outage::assign(&mut self.checks, name, &mut self.outages);
        self.is_unsaved |= essence(&self.checks) != before;
        result
    }

    fn has_failing_site(&self, server: &str, now: Duration) -> bool {
        self.services.values().filter(|it| it.good.site.normal.is_some()).any(|site| {
            let limit = if site.good.server == server {
                SITE_EXPLAINS_FOR
            } else {
                SITE_EXPLAINS_OTHERS_FOR
            };
            site.deviations.get(&Signal::Answer).is_some_and(|it| {
                !(100..400).contains(&it.status)
                    && it.quiet_for(now) < CURRENT_FOR
                    && (!it.is_confirmed || now < it.first + limit)
            })
        })
    }

    fn has_visitors(&self, server: &str, now: Duration) -> bool {
        self.services
            .get(server)
            .and_then(|it| it.recent.served_at)
            .is_some_and(|at| now < at + CURRENT_FOR)
    }
}

/// What to sample.
impl Watch {
    pub fn key_of(&self, check: &Name) -> Option<String> {
        self.checks.0.get(check)?.key.clone()
    }

    /// The checks on other hosts that a change of its service may have broken.
    pub fn clients_of(&self, check: &Name) -> Vec<Client> {
        let service = self.checks.0.get(check).and_then(|it| self.services.get(it.key.as_ref()?));
        service.into_iter().flat_map(clients::of).cloned().collect()
    }

    pub fn had_ports(&self, key: &str) -> bool {
        self.services.get(key).is_some_and(|it| !it.good.ports.is_empty())
    }

    pub fn had_processes(&self, key: &str) -> bool {
        self.services.get(key).is_some_and(|it| !it.good.roles.is_empty())
    }

    pub fn deviates(&self, key: &str) -> bool {
        self.services.get(key).is_some_and(|it| !it.deviations.0.is_empty())
    }

    /// The closed ports whose clients matter.
    pub fn lost_ports(&self, key: &str) -> BTreeSet<u16> {
        self.services.get(key).into_iter().flat_map(addresses::lost).map(|it| it.port()).collect()
    }

    /// Whether it is confirmed that clients ask for such a port.
    pub fn is_missed_by_clients(&self, key: &str) -> bool {
        let mut all = self.services.get(key).into_iter().flat_map(|it| it.deviations.confirmed());
        all.any(|it| matches!(it.signal, Signal::Address(_)))
    }

    pub fn rejected_file(&self, key: &str) -> Option<String> {
        settings::rejected_file(self.services.get(key)?).map(str::to_owned)
    }

    /// The web server of a site. It stays known while that server is down.
    pub fn server_of(&self, url: &str) -> Option<String> {
        Some(self.services.get(url)?.good.server.clone()).filter(|it| !it.is_empty())
    }

    /// Whether this server has had a site that was named in its settings.
    pub fn has_named_site(&self, server: &str) -> bool {
        let has_name = |url: &str| url.split(':').nth(1) != Some("//localhost");
        self.services.iter().any(|(url, it)| it.good.server == server && has_name(url))
    }

    /// Whether its log has had a request.
    pub fn has_requests(&self, key: &str) -> bool {
        self.services.get(key).is_some_and(|it| it.recent.had_request_at.is_some())
    }

    pub fn has_answered(&self, url: &str) -> bool {
        self.services.get(url).is_some_and(|it| it.good.site.normal.is_some())
    }

    /// `times` are the interval of the check, the latest load of the server, and the latest repair on the host.
    pub fn next_visit(
        &self,
        url: &str,
        times: [Duration; 4],
        sites: u32,
        now: Duration,
    ) -> NextVisit {
        let new = Service::default();
        let own = self.services.get(url).unwrap_or(&new);
        let is_in_use = |Service { recent, .. }: &Service| {
            recent.partly_served_at.is_some_and(|at| {
                now < at + NEXT_VISITOR_WITHIN && recent.failed_visitor_at <= Some(at)
            })
        };
        let visitors = Visitors {
            are_all_served: self.has_visitors(&own.good.server, now),
            are_partly_served: self.services.get(&own.good.server).is_some_and(is_in_use),
        };
        site::next_visit(own, times, sites, visitors, now)
    }
}

/// What is known about a failure.
impl Watch {
    pub const fn loss(&self) -> Option<&(Timestamp, String)> {
        self.loss.as_ref()
    }

    /// Whether any service of the host fails.
    pub fn has_outage(&self, now: Duration) -> bool {
        let mut all = self.checks.0.values().filter(|it| it.is_current(now));
        all.any(|it| it.failed_at.is_some() && !it.service.is_empty())
    }

    pub fn times(&self, check: &Name, now: Timestamp) -> Option<Times> {
        Some(self.checks.0.get(check)?.times(now))
    }

    /// Also returns the checks that should run now.
    pub fn outage_of(&self, check: &Name, now: Now) -> Option<(OutagePart, Vec<Name>)> {
        let own = self.checks.0.get(check)?;
        let has_queue = |key: &str| {
            self.services
                .get(key)
                .is_some_and(|it| it.recent.has_tcp_queue || it.recent.waiting_at_port > Some(0))
        };
        let (number, awaited) = (own.outage?, outage::awaited(&self.checks, own, has_queue, now));
        let due = awaited.iter().filter(|(_, is_due)| *is_due).map(|(name, _)| *name);
        let due = due.chain(outage::released(&self.checks, own)).cloned();
        let awaits_backend = !awaited.is_empty() || outage::awaits_site(&self.services, own, now);
        Some((OutagePart { number, awaits_backend }, due.collect()))
    }

    /// The outages that a service or a site has suffered or caused in the last 30 days.
    pub fn outages_of(&self, service: &str, now: Timestamp) -> Vec<KnownOutage> {
        outage::of_service(&self.checks, service, now)
    }

    /// For a check that fails.
    pub fn earlier_outages(&self, check: &Name, now: Timestamp) -> Option<EarlierOutages> {
        self.checks.0.get(check).filter(|it| it.failed_at.is_some())?.past.earlier(now)
    }

    pub fn conditions(
        &self,
        search: &Search<'_>,
        involved: &[ServiceNow],
        now: Duration,
    ) -> Conditions {
        let those = |holds: &dyn Fn(&str) -> bool| {
            involved.iter().map(|it| &it.name).filter(|it| holds(it)).cloned().collect()
        };
        Conditions {
            has_server_error: search.site().is_some_and(|it| self.has_server_error(&it.url)),
            open: those(&|it| self.is_open_to_restart(it, now)),
            awaited: those(&|it| self.awaits_state_of(it)),
            interrupted: those(&|it| self.is_interrupted(it, now)),
            starting: those(&|it| self.is_starting(it, now)),
        }
    }

    /// Whether a site fails with 5xx, or gives no answer.
    pub fn has_server_error(&self, url: &str) -> bool {
        self.services.get(url).is_some_and(service::has_server_error)
    }

    /// Whether a rule follows its state, and finds it running or stopped. A user's own check and an ignored service have
    /// no such rule. Any other state has an incident of its own.
    pub fn is_open_to_restart(&self, service: &str, now: Duration) -> bool {
        use ServiceStatus::{AnswersWrongly, Busy, Frozen, Serving, Stopped};
        let mut all = self
            .checks_of(service, now)
            .filter(|it| matches!(it.kind, CheckKind::State | CheckKind::Program))
            .peekable();
        all.peek().is_some()
            && all.all(|it| {
                matches!(
                    it.latest.status,
                    None | Some(Serving | AnswersWrongly | Busy | Frozen | Stopped)
                )
            })
    }

    /// Whether a rule has followed its state for an earlier agent, and none has a result for this one yet.
    pub fn awaits_state_of(&self, service: &str) -> bool {
        let is_own = |it: &&Check| {
            it.service == service && matches!(it.kind, CheckKind::State | CheckKind::Program)
        };
        self.checks.0.values().filter(is_own).map(|it| it.latest.at).max() == Some(None)
    }

    /// Whether one of its own checks fails, or finds it stopped.
    pub fn is_interrupted(&self, service: &str, now: Duration) -> bool {
        self.checks_of(service, now).any(|it| {
            it.latest.interrupted_at.is_some() && it.latest.status != Some(ServiceStatus::Starting)
        })
    }

    /// Whether it runs, but takes no connections or gives no answers.
    pub fn hangs(&self, service: &str, now: Duration) -> bool {
        let is_silent = |it: &Check| {
            matches!(it.latest.status, Some(ServiceStatus::Frozen | ServiceStatus::Busy))
        };
        let is_stuck = |it: &Service| {
            [Signal::Queue, Signal::Suspended]
                .iter()
                .any(|signal| it.deviations.get(signal).is_some())
        };
        self.checks_of(service, now).any(|it| {
            is_silent(it)
                || it.key.as_ref().and_then(|key| self.services.get(key)).is_some_and(is_stuck)
        })
    }

    pub fn is_starting(&self, service: &str, now: Duration) -> bool {
        self.checks_of(service, now).any(|it| it.latest.status == Some(ServiceStatus::Starting))
    }

    fn checks_of(&self, service: &str, now: Duration) -> impl Iterator<Item = &Check> {
        let all = self.checks.0.values().filter(move |it| it.service == service);
        all.filter(move |it| it.kind != CheckKind::Site && it.is_current(now))
    }

    /// Whether it serves no one. Only evidence from after `since` counts.
    pub fn stall_of(
        &self,
        suspect: &Suspect,
        since: Duration,
        now: Now,
    ) -> Result<Stall, ReasonToAsk> {
        healing::stall_of((&self.services, &self.checks), suspect, since, now)
    }

    pub fn tally_of(&self, suspect: &Suspect, now: Now) -> Tally {
        healing::tally_of((&self.services, &self.checks), suspect, now)
    }

    /// The timers that its threads had while it served.
    pub fn usual_timers(&self, service: &str, key: &str, now: Timestamp) -> BTreeSet<Timer> {
        let asks_it = |it: &&Check| match it.kind {
            CheckKind::Site => it.cause.backends.contains(service),
            CheckKind::Probe | CheckKind::Written => it.service == service,
            CheckKind::State | CheckKind::Listener | CheckKind::Program | CheckKind::Work => false,
        };
        let failing = self.checks.0.values().filter(asks_it).filter(|it| it.failed_at.is_some());
        let times = failing.map(|check| {
            // The visitors of other sites can make a site pass.
            let site = check.key.as_ref().and_then(|it| self.services.get(it));
            let answered_at =
                site.filter(|_| check.kind == CheckKind::Site).map(|it| it.good.answered_at);
            let times = check.times(now);
            Times { passed_at: answered_at.unwrap_or(times.passed_at), ..times }
        });
        let evidence = times.min_by_key(|it| it.passed_at);
        self.services.get(key).map(|it| it.good.timers.usual(evidence)).unwrap_or_default()
    }

    /// Whether its service runs, and no client has come since its repair.
    pub fn is_unproven(&self, check: &Name) -> bool {
        let own = self.key_of(check).and_then(|key| self.services.get(&key));
        own.filter(|it| it.recent.down_since.is_none()).is_some_and(|own| {
            service::worst(own)
                .map_or(own.recent.lapse.is_some(), |it| service::is_unproven(own, it))
        })
    }

    /// The worst deviation in the work of a service that had none before this time.
    pub fn harm_since(&self, began: Duration, now: Duration) -> Option<Harm> {
        let all = self.services.iter().filter(|(_, it)| it.good.server.is_empty()).filter_map(
            |(key, service)| {
                let own = || {
                    service.deviations.0.iter().filter(|it| !it.is_weak && !it.signal.is_of_ports())
                };
                if own().map(|it| it.first).min()? < began {
                    return None;
                }
                // The key of a container begins with the socket of its engine.
                let name = self
                    .checks
                    .0
                    .values()
                    .find(|it| it.key.as_ref() == Some(key))
                    .map_or(key, |it| &it.service);
                let goes_on = own().any(|it| it.events > 0 && now < it.last + LOADS_WITHIN);
                service::worst(service)
                    .map(|it| Harm::Confirmed(format!("{name} {}", it.text)))
                    .or(goes_on.then_some(Harm::Suspected))
            },
        );
        all.max()
    }
}

fn forget_oldest<K: Ord + Clone, V>(all: &mut BTreeMap<K, V>, seen_at: impl Fn(&V) -> Timestamp) {
    if all.len() > KEPT_MAX
        && let Some(oldest) =
            all.iter().min_by_key(|(_, it)| seen_at(it)).map(|(key, _)| key.clone())
    {
        all.remove(&oldest);
    }
}
