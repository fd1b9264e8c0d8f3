//! Compares a sample of a service or a site with its good state.

use super::Watch;
use crate::{
    Ask, Effect, Finding, Health, Loads, Output, Sample, ServiceId,
    deviation::Signal,
    looks::{Asker, of_ports},
    rules::{
        state::{Around, Service},
        successor, visitors,
    },
    service,
};
use protocol_changes::earlier;
use protocol_types::{codec, service_status::ServiceStatus};
use std::time::Duration;

/// A sample of a site or of its server stands for this time.
const CURRENT_FOR: Duration = Duration::from_secs(15);
/// A failing site speaks for the visitors of its server, and at first for those of all others.
const SITE_EXPLAINS_FOR: Duration = Duration::from_secs(3_600);
const SITE_EXPLAINS_OTHERS_FOR: Duration = Duration::from_secs(180);

impl Watch {
    pub(super) fn sampled(&mut self, asker: Asker<'_>, sample: &Sample) -> Vec<Output> {
        let (name, server) = (&asker.id.name, self.server_of(&asker.id.name).unwrap_or_default());
        let health = self.judge(asker, sample);
        let effect = health.effect();
        let is_missed = matches!(sample, Sample::Down { is_removed: true, .. })
            && !self.lost_ports(asker.id).is_empty();
        if let Some(own) = self
            .services
            .get_mut(asker.id)
            .filter(|_| is_missed || matches!(sample, Sample::Work(_)))
        {
            own.recent.needed_at = Some(asker.now.mono);
        }
        let finding = match sample {
            Sample::Ports(ports) => of_ports(&health, name, !ports.open.is_empty()),
            Sample::Down { .. } => Finding::of_health(&health, name, name).with_effect(effect),
            Sample::Work(work) => {
                let mut finding = Finding::of_health(&health, name, name).with_effect(effect);
                finding
                    .details
                    .status
                    .take_if(|it| *it == ServiceStatus::Serving && !work.run.is_only_check);
                finding
            }
            Sample::Site(site) => {
                let mut finding = Finding::of_health(&health, name, &site.server.name);
                finding.details.has_page =
                    matches!(effect, Some(Effect::SomeErrors | Effect::SideErrors));
                finding.details.has_only_side_errors = effect == Some(Effect::SideErrors);
                if effect == Some(Effect::Timeouts) {
                    finding.details.status = Some(ServiceStatus::Frozen);
                }
                finding
            }
            Sample::RemovedSite { .. } => Finding::of_health(
                &health,
                name,
                if let Health::Absent(_) = health { "" } else { &server.name },
            ),
        };
        self.latest_of(asker.check, asker.now).sampled = Some((health, finding.clone()));
        let ask = match effect {
            Some(Effect::Stuck | Effect::Suspended) => Some(Ask::Activity),
            Some(Effect::Asleep) => Some(Ask::Peers),
            Some(_) | None => None,
        };
        [Output::Finding(finding.into())].into_iter().chain(ask.map(Output::Ask)).collect()
    }

    fn judge(&mut self, Asker { check, id, now }: Asker<'_>, sample: &Sample) -> Health {
        let (loads, has_failing_site, has_visitors) = match sample {
            Sample::Work(work) => {
                self.loaded_at = self.loaded_at.max(work.run.loaded);
                let known = self.services.get(id).and_then(|it| it.recent.load.as_ref());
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
                (work.loads, has_clients && self.has_failing_site(id, now.mono), false)
            }
            Sample::Site(site) => (site.loads, false, self.has_visitors(&site.server, now.mono)),
            Sample::Down { .. } | Sample::Ports(_) | Sample::RemovedSite { .. } => {
                (Loads::default(), false, false)
            }
        };
        let successor = if let Sample::RemovedSite { others, .. } = sample {
            successor::find(&id.name, others, &self.services, now.mono)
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
        let service = self.services.entry(id.clone()).or_default();
        let essence = |it: &Service| {
            codec::encode(&(
                it.good.essence(),
                Vec::from_iter(it.deviations.confirmed().map(|it| &it.signal)),
            ))
        };
        let before = essence(service);
        let health = service::judge(service, (&id.name, &mut self.titles), sample, &around);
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
        (own.id, own.seen_at, own.latest.evidence_until) =
            (Some(id.clone()), now.wall, evidence_until);
        health
    }

    fn has_failing_site(&self, server: &ServiceId, now: Duration) -> bool {
        self.services.values().filter(|it| it.good.site.normal.is_some()).any(|site| {
            let limit = if site.good.server == *server {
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

    pub(super) fn has_visitors(&self, server: &ServiceId, now: Duration) -> bool {
        self.services
            .get(server)
            .and_then(|it| it.recent.served_at)
            .is_some_and(|at| now < at + CURRENT_FOR)
    }
}
