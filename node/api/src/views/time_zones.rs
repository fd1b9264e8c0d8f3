//! Warns of jobs that are expected in UTC, although their hosts run them in another time zone.

use protocol::{
    agent::Agent,
    document::{Jobs, Probe, parse::part::Parsed, spec::JobSpec},
    ledger::Ledger,
    types::{
        health_report::TIME_ZONE,
        id::PeerId,
        job::{Due, Schedule, is_host},
        time::Timestamp,
    },
};
use std::{collections::BTreeMap, time::Duration};

/// The time zones that hosts report.
#[derive(Debug, Default)]
pub struct TimeZones(BTreeMap<PeerId, String>);

impl TimeZones {
    pub fn of(agent: &Agent) -> Self {
        let zone = |peer| Some((peer, agent.view().report(peer)?.facts.get(TIME_ZONE)?.clone()));
        Self(agent.ledger().roster().members().filter_map(|(peer, _)| zone(peer)).collect())
    }

    pub(super) fn warning(&self, ledger: &Ledger, parsed: &Parsed) -> Option<String> {
        let check = parsed.document.as_check()?;
        let Probe::Job(JobSpec { jobs: Jobs::Job(job), .. }) = &check.probe else {
            return None;
        };
        if parsed.has_time_zone() {
            return None;
        }
        let hosts = self.0.iter().filter_map(|(peer, zone)| {
            let host = ledger.roster().member(*peer)?;
            let is_named = job.labels.get("host").is_none_or(|name| is_host(name, host));
            (is_named && check.selector.fits(&host.labels)).then_some((zone, &host.info().name))
        });
        let hosts: BTreeMap<_, _> = hosts.collect();
        let differs =
            |(zone, _): &(&String, _)| differs(&job.pace.schedule, zone, ledger.last_at());
        let (zone, host) = hosts.into_iter().find(differs)?;
        Some(format!(
            "check \"{}\" expects its job in UTC, but {host} has the time zone {zone}: write time_zone = \"{zone}\"",
            check.name
        ))
    }
}

/// Whether the schedule has other runs in this zone, at some time of the year.
fn differs(schedule: &Schedule, zone: &str, now: Timestamp) -> bool {
    let mut local = schedule.clone();
    if let Schedule::Cron { time_zone, .. } | Schedule::Calendar { time_zone, .. } = &mut local {
        zone.clone_into(time_zone);
    }
    let (Ok(written), Ok(local)) = (Due::read(schedule), Due::read(&local)) else { return false };
    // These steps reach every season, weekday and hour.
    let mut moments = (0..168).map(|step| now.plus(Duration::from_secs(step * 53 * 3_600)));
    moments.any(|moment| written.after(moment) != local.after(moment))
}
