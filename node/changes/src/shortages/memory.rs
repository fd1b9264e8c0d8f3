//! Follows the memory of the host, and finds the service that takes it.

use super::state::{FRESH, Forecast, Freshness, ROUGH, Shortages, explanation};
use node_disk::blocking::run_blocking;
use node_system::{
    HostError, HostResult,
    facts::{Facts, RECENT, load::memory_kilobytes, processes, service_memory::wall_clock},
    managers::{engines::listing, programs},
    services::{uptime, usage::memory_of},
};
use protocol::document::Thresholds;
use protocol_watch::{
    Explanation, TargetKind,
    shortage::{Amount, Level, Marks, Owner, ReliefPlan, Share, Survey},
};
use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

/// A crash that the kernel has caused is examined within this time.
const KILLED_WITHIN: Duration = Duration::from_secs(600);

/// `None` if its restart is not offered. A database uses memory on purpose, and a unit with guests doesn't own theirs.
async fn kind_to_restart(facts: &Facts, name: &str) -> HostResult<Option<TargetKind>> {
    let containers = listing::all(facts, RECENT).await;
    let (kind, id) = if let Some(container) = containers.as_ref().as_ref()?.named(name) {
        (TargetKind::Container, container.id())
    } else {
        let Some(unit) = facts.active_unit(name).await? else { return Ok(None) };
        if unit.spares_children()
            || unit.delegate
            || programs::manager_in(facts, name).await?.is_some()
        {
            return Ok(None);
        }
        (TargetKind::Unit, unit.id())
    };
    let is_open = facts.services().ask(|it| it.is_open_to_restart(name, uptime()));
    Ok((is_open && !facts.services().get(&id).is_database).then_some(kind))
}

impl Shortages {
    pub(super) fn measure_memory(&self, facts: &Facts) -> HostResult<Level> {
        let [used, capacity] = memory_kilobytes(facts)?.map(|it| Amount::of_bytes(it << 10));
        let level = Level { used, capacity };
        self.stored.lock().memory.note(wall_clock(), level);
        Ok(level)
    }

    pub(super) async fn survey_memory(
        &self,
        facts: &Facts,
        (percent, age): Freshness,
    ) -> HostResult<()> {
        if !self.stored.lock().memory.is_outdated(percent, age) {
            return Ok(());
        }
        let (containers, proc) = (listing::all(facts, RECENT).await, facts.places().proc.clone());
        let (began, level) = (Instant::now(), self.stored.lock().memory.level());
        let shares = run_blocking(move || {
            let mut all = BTreeMap::<Owner, Amount>::new();
            for process in processes::list(&proc)?.into_iter().filter(|it| it.rss_bytes > 0) {
                let groups = processes::cgroups(&proc, process.pid).concat();
                let mut containers = containers.iter().flat_map(|it| it.iter());
                let container = containers.find(|it| groups.contains(&it.details.id));
                let service = container
                    .map(|it| it.name().to_owned())
                    .or_else(|| processes::unit_of(&proc, process.pid));
                let owner = service.map_or(Owner::Program(process.name), Owner::Service);
                *all.entry(owner).or_default() +=
                    Amount::of_bytes(memory_of(&proc, [process.pid].into_iter()));
            }
            let large = all.into_iter().filter(|(_, amount)| !level.is_slight(*amount));
            Ok::<_, HostError>(
                large
                    .map(|(owner, amount)| Share {
                        owner,
                        amount,
                        recent: Amount::default(),
                        is_partial: false,
                    })
                    .collect(),
            )
        });
        let survey = Survey { at: wall_clock(), level, shares: shares.await??, is_partial: false };
        self.stored.lock().memory.add(survey, began.elapsed());
        self.save(false).await;
        Ok(())
    }

    /// For each run of a check whose runbook can restart a service. Only a leak that such a restart could end has a forecast.
    pub async fn follow_memory(
        &self,
        facts: &Facts,
        thresholds: Thresholds,
    ) -> HostResult<Option<Forecast>> {
        let level = self.measure_memory(facts)?;
        let freshness = {
            let gauge = &mut self.stored.lock().memory;
            gauge.marks = Marks::of(thresholds);
            let is_new = gauge.is_outdated(100, Duration::MAX);
            if gauge.is_rising() {
                Some(FRESH)
            } else {
                (is_new || gauge.needs_baseline()).then_some(ROUGH)
            }
        };
        if let Some(freshness) = freshness {
            self.survey_memory(facts, freshness).await?;
        }
        let Some((name, left)) = self.stored.lock().memory.leak() else { return Ok(None) };
        let summary = protocol_watch::shortage::summary_of_leak(&name, level, left);
        Ok(kind_to_restart(facts, &name).await?.map(|_| Forecast { summary, has_time: false }))
    }

    /// The service whose restart would give the memory back now, and whether it leaks.
    pub async fn restart_for_memory(
        &self,
        facts: &Facts,
    ) -> HostResult<Option<(TargetKind, String, bool)>> {
        self.measure_memory(facts)?;
        self.survey_memory(facts, FRESH).await?;
        let (holder, leak) = {
            let gauge = &mut self.stored.lock().memory;
            (gauge.holder(), gauge.leak())
        };
        let Some(Owner::Service(name)) = holder.map(|it| it.owner) else { return Ok(None) };
        let is_leak = leak.is_some_and(|it| it.0 == name);
        Ok(kind_to_restart(facts, &name).await?.map(|kind| (kind, name, is_leak)))
    }

    pub(crate) async fn explain_memory(&self, facts: &Facts) -> HostResult<Explanation> {
        let restart = self.restart_for_memory(facts).await?;
        let cause = self.stored.lock().memory.holder().map(|it| it.to_string());
        Ok(explanation(
            cause,
            restart.map(|(_, service, is_leak)| ReliefPlan::Restart { service, is_leak }),
        ))
    }

    /// Says who has had the memory, if the host has lately been short of it.
    pub(crate) async fn holder_before_kill(&self, facts: &Facts) -> HostResult<Option<String>> {
        self.measure_memory(facts)?;
        self.survey_memory(facts, FRESH).await?;
        let holder = self.stored.lock().memory.holder_at_peak(KILLED_WITHIN);
        Ok(holder.map(|it| format!("memory was short, and {} had {}", it.owner, it.size())))
    }
}
