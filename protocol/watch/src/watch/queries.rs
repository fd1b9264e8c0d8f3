//! The questions of the host. None of them changes the watcher.

use super::Watch;
use crate::{
    CheckKind, Client, Harm, KnownOutage, Loads, ReasonToAsk, Search, ServiceId, ServiceKind,
    Suspect, Tally, Times, Told,
    deviation::{LOADS_WITHIN, Signal},
    healing::{self, Stall},
    life::{CrashLoop, Expectations, ServiceHistory},
    outage,
    results::Check,
    rules::{
        addresses, clients, settings,
        site::{self, NextVisit, Visitors},
        state::Service,
        timers::Timer,
    },
    search::restart::Conditions,
    service,
};
use protocol_changes::TimelineEvent;
use protocol_changes::{ServiceNow, Services, Undo};
use protocol_story::short_name;
use protocol_types::{
    healing::EarlierOutages,
    id::Name,
    report::OutagePart,
    service_status::ServiceStatus,
    time::{Now, Timestamp},
};
use std::{collections::BTreeSet, time::Duration};

/// The `container` check notices a removal within this time.
const LISTED_FOR: Duration = Duration::from_secs(60);
/// A quiet site is still in use this long after its latest visitor.
const NEXT_VISITOR_WITHIN: Duration = Duration::from_secs(300);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Follows {
    Yes,
    No,
    IfItHasProcesses,
}

/// A crash loop must not push the changes out of a timeline.
const CRASHES_MAX: usize = 6;

/// For the samplers.
impl Watch {
    pub fn is_empty(&self) -> bool {
        self.services.is_empty() && self.told.is_empty()
    }

    pub fn has_sites(&self) -> bool {
        self.services.keys().any(|it| it.kind == ServiceKind::Site)
    }

    pub fn history(&self, id: &ServiceId) -> ServiceHistory {
        self.services.get(id).map(|it| it.life.clone()).unwrap_or_default()
    }

    pub fn histories(&self) -> impl Iterator<Item = (&ServiceId, &ServiceHistory)> {
        self.services.iter().map(|(id, it)| (id, &it.life))
    }

    /// The units, programs and containers that people know by this name.
    pub(crate) fn named(&self, name: &str) -> impl Iterator<Item = (&ServiceId, &Service)> {
        let all =
            self.services.range(ServiceId::unit(name)..).take_while(move |it| it.0.name == name);
        all.filter(|it| it.0.kind <= ServiceKind::Program)
    }

    /// The latest crashes after which a manager has restarted its service. They have no incident.
    pub fn crashes(&self) -> Vec<TimelineEvent> {
        let all = self
            .histories()
            .flat_map(|(id, it)| it.expected.crashes.times().iter().map(move |at| (*at, id)));
        let mut all = Vec::from_iter(all);
        all.sort_by_key(|(at, _)| std::cmp::Reverse(*at));
        let event = |(at, id): (Timestamp, &ServiceId)| {
            let title = format!("crash: {}, restarted by its manager", short_name(&id.name));
            TimelineEvent { at, title, ..TimelineEvent::default() }
        };
        all.into_iter().take(CRASHES_MAX).map(event).collect()
    }

    pub fn files_of(&self, name: &str) -> Option<&protocol_changes::Service> {
        self.named(name).find_map(|(_, it)| it.files.as_ref())
    }

    pub fn names_with_files(&self) -> Vec<String> {
        self.services.iter().filter(|it| it.1.files.is_some()).map(|it| it.0.name.clone()).collect()
    }

    /// The files of all services, by name.
    pub fn files(&self) -> Services {
        self.services
            .iter()
            .filter_map(|(id, it)| Some((id.name.clone(), it.files.clone()?)))
            .collect()
    }

    /// The units that stay items although systemd doesn't list them, as after a boot.
    pub fn expected_units(&self) -> Vec<String> {
        self.names(|id, it| {
            let awaits_update = it.was_enabled && it.was_stopped_in_update == Some(true);
            let Expectations { should_run, was_up, has_failed_job, .. } = it.expected;
            id.kind == ServiceKind::Unit
                && (should_run || was_up || has_failed_job || awaits_update)
        })
    }

    /// These stay items of `work` for a while after their end.
    pub fn recent_containers(&self, now: Duration) -> BTreeSet<String> {
        let is_recent = |it: &Service| it.recent.needed_at.is_some_and(|at| now < at + LISTED_FOR);
        let all = self.services.iter().filter(|(id, it)| id.is_container() && is_recent(it));
        all.map(|(id, _)| id.name.clone()).collect()
    }

    pub fn names(&self, fits: impl Fn(&ServiceId, &ServiceHistory) -> bool) -> Vec<String> {
        self.histories().filter(|(id, it)| fits(id, it)).map(|(id, _)| id.name.clone()).collect()
    }

    /// The latest start and reload among the services that people would miss.
    pub fn latest_loads(&self, except: Option<&ServiceId>, now: Duration) -> Loads {
        let mut loads = Loads::default();
        for (_, it) in
            self.histories().filter(|(id, it)| it.expected.should_run && except != Some(id))
        {
            let Some(run) = it.run() else { continue };
            loads.started =
                loads.started.max(if it.keeps_failing(now) { Duration::ZERO } else { run.started });
            loads.changed = loads.changed.max(run.started).max(it.loaded.unwrap_or_default());
        }
        loads
    }

    /// The services and sites that were removed, and have not come back.
    pub fn uninstalled(&self) -> Vec<(ServiceId, Timestamp)> {
        let gone = self.histories().filter(|(_, it)| !it.expected.should_run);
        gone.filter_map(|(id, it)| Some((id.clone(), it.expected.uninstalled_at?))).collect()
    }

    pub fn id_of(&self, check: &Name) -> Option<ServiceId> {
        self.checks.0.get(check)?.id.clone()
    }

    /// The checks on other hosts that a change of its service may have broken.
    pub fn clients_of(&self, check: &Name) -> Vec<Client> {
        let service = self.checks.0.get(check).and_then(|it| self.services.get(it.id.as_ref()?));
        service.into_iter().flat_map(clients::of).cloned().collect()
    }

    pub fn had_ports(&self, id: &ServiceId) -> bool {
        self.services.get(id).is_some_and(|it| !it.good.ports.is_empty())
    }

    /// Whether a unit that is not down becomes an item of `work`. `is_lasting` says that it is no job.
    pub fn follows_work(&self, id: &ServiceId, is_lasting: bool) -> Follows {
        match self.services.get(id) {
            own if !is_lasting && own.is_none_or(|it| !it.life.expected.should_run) => Follows::No,
            Some(it) if !it.good.roles.is_empty() => Follows::Yes,
            Some(_) | None => Follows::IfItHasProcesses,
        }
    }

    pub fn is_removed(&self, id: &ServiceId) -> bool {
        let expected = self.services.get(id).map(|it| &it.life.expected);
        expected.is_some_and(|it| it.uninstalled_at.is_some() || it.origin.is_lost)
    }

    pub fn deviates(&self, id: &ServiceId) -> bool {
        self.services.get(id).is_some_and(|it| !it.deviations.0.is_empty())
    }

    /// The closed ports whose clients matter.
    pub fn lost_ports(&self, id: &ServiceId) -> BTreeSet<u16> {
        self.services.get(id).into_iter().flat_map(addresses::lost).map(|it| it.port()).collect()
    }

    /// Whether it is confirmed that clients ask for such a port.
    pub(crate) fn is_missed_by_clients(&self, id: &ServiceId) -> bool {
        let mut all = self.services.get(id).into_iter().flat_map(|it| it.deviations.confirmed());
        all.any(|it| matches!(it.signal, Signal::Address(_)))
    }

    pub fn rejected_file(&self, id: &ServiceId) -> Option<String> {
        settings::rejected_file(self.services.get(id)?).map(str::to_owned)
    }

    /// The web server of a site. It stays known while that server is down.
    pub fn server_of(&self, url: &str) -> Option<ServiceId> {
        Some(self.services.get(&ServiceId::site(url))?.good.server.clone())
            .filter(|it| !it.name.is_empty())
    }

    /// Whether this server has had a site that was named in its settings.
    pub fn has_named_site(&self, server: &ServiceId) -> bool {
        let has_name = |url: &str| url.split(':').nth(1) != Some("//localhost");
        self.services.iter().any(|(url, it)| it.good.server == *server && has_name(&url.name))
    }

    /// Whether its log has had a request.
    pub fn has_requests(&self, id: &ServiceId) -> bool {
        self.services.get(id).is_some_and(|it| it.recent.had_request_at.is_some())
    }

    pub fn has_answered(&self, url: &str) -> bool {
        self.services.get(&ServiceId::site(url)).is_some_and(|it| it.good.site.normal.is_some())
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
        let own = self.services.get(&ServiceId::site(url)).unwrap_or(&new);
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

/// For the search for a cause, and for the gate.
impl Watch {
    pub const fn loss(&self) -> Option<&(Timestamp, String)> {
        self.loss.as_ref()
    }

    pub const fn told(&self) -> &Told {
        &self.told
    }

    /// Whether this undo has been tried lately, and has not helped.
    pub fn is_useless(&self, undo: &[Undo], now: Timestamp) -> bool {
        self.useless.contains(undo, now)
    }

    /// Whether it was started after a crash loop, and has not crashed since.
    pub(crate) fn is_on_trial(&self, name: &str, now: Duration) -> bool {
        self.named(name).any(|(_, it)| it.life.crash_loop(now) == Some(CrashLoop::OnTrial))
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
    pub(crate) fn outage_of(&self, check: &Name, now: Now) -> Option<(OutagePart, Vec<Name>)> {
        let own = self.checks.0.get(check)?;
        let has_queue = |name: &str| {
            self.named(name)
                .any(|(_, it)| it.recent.has_tcp_queue || it.recent.waiting_at_port > Some(0))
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
    pub(crate) fn earlier_outages(&self, check: &Name, now: Timestamp) -> Option<EarlierOutages> {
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
    fn has_server_error(&self, url: &str) -> bool {
        self.services.get(&ServiceId::site(url)).is_some_and(service::has_server_error)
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
    pub(crate) fn awaits_state_of(&self, service: &str) -> bool {
        let is_own = |it: &&Check| {
            it.service == service && matches!(it.kind, CheckKind::State | CheckKind::Program)
        };
        self.checks.0.values().filter(is_own).map(|it| it.latest.at).max() == Some(None)
    }

    /// Whether one of its own checks fails, or finds it stopped.
    pub(crate) fn is_interrupted(&self, service: &str, now: Duration) -> bool {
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
                || it.id.as_ref().and_then(|id| self.services.get(id)).is_some_and(is_stuck)
        })
    }

    pub(crate) fn is_starting(&self, service: &str, now: Duration) -> bool {
        self.checks_of(service, now).any(|it| it.latest.status == Some(ServiceStatus::Starting))
    }

    pub(super) fn checks_of(&self, service: &str, now: Duration) -> impl Iterator<Item = &Check> {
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
    pub fn usual_timers(&self, id: &ServiceId, now: Timestamp) -> BTreeSet<Timer> {
        let service = id.name.as_str();
        let asks_it = |it: &&Check| match it.kind {
            CheckKind::Site => it.cause.backends.contains(service),
            CheckKind::Probe | CheckKind::Written => it.service == service,
            CheckKind::State | CheckKind::Listener | CheckKind::Program | CheckKind::Work => false,
        };
        let failing = self.checks.0.values().filter(asks_it).filter(|it| it.failed_at.is_some());
        let times = failing.map(|check| {
            // The visitors of other sites can make a site pass.
            let site = check.id.as_ref().and_then(|it| self.services.get(it));
            let answered_at =
                site.filter(|_| check.kind == CheckKind::Site).map(|it| it.good.answered_at);
            let times = check.times(now);
            Times { passed_at: answered_at.unwrap_or(times.passed_at), ..times }
        });
        let evidence = times.min_by_key(|it| it.passed_at);
        self.services.get(id).map(|it| it.good.timers.usual(evidence)).unwrap_or_default()
    }

    /// Whether its service runs, and no client has come since its repair.
    pub(crate) fn is_unproven(&self, check: &Name) -> bool {
        let own = self.id_of(check).and_then(|id| self.services.get(&id));
        own.filter(|it| it.recent.down_since.is_none()).is_some_and(|own| {
            service::worst(own)
                .map_or(own.recent.lapse.is_some(), |it| service::is_unproven(own, it))
        })
    }

    /// Describes a deviation that has begun after the first time, and has shown again after the second one.
    pub fn new_deviation(&self, began: Duration, seen_after: Duration) -> Option<String> {
        self.services.iter().find_map(|(id, service)| {
            let mut own = service.deviations.0.iter().filter(|it| !it.is_weak);
            let one = own.find(|it| it.first >= began && it.last > seen_after)?;
            Some(format!("{} {}", id.name, one.text))
        })
    }

    /// The worst deviation in the work of a service that had none before this time.
    pub(crate) fn harm_since(&self, began: Duration, now: Duration) -> Option<Harm> {
        let all = self.services.iter().filter(|(_, it)| it.good.server.name.is_empty()).filter_map(
            |(ServiceId { name, .. }, service)| {
                let own = || {
                    service.deviations.0.iter().filter(|it| !it.is_weak && !it.signal.is_of_ports())
                };
                if own().map(|it| it.first).min()? < began {
                    return None;
                }
                let goes_on = own().any(|it| it.events > 0 && now < it.last + LOADS_WITHIN);
                service::worst(service)
                    .map(|it| Harm::Confirmed(format!("{name} {}", it.text)))
                    .or(goes_on.then_some(Harm::Suspected))
            },
        );
        all.max()
    }
}
