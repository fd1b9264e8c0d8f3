//! Measures space, inodes and the memory of each service, and keeps their trends.

use super::{
    look::{Look, blocking},
    running::Running,
};
use crate::{
    changes::holders,
    checks::host_checks,
    managers::engines::listing,
    services::{uptime, usage::memory_of},
    system::{FRESH, filesystems::Filesystem, mounts, service_memory::wall_clock},
};
use protocol::internal::Risk;
use protocol_watch::internal::{Growth, Measure, Resource};
use std::{fs, path::Path, time::Duration};

const FILE: &str = "growth.json";
const MEASURE_EVERY: Duration = Duration::from_secs(1_800);
const SAVE_EVERY: Duration = Duration::from_secs(3 * 3_600);

/// A smaller share needs no trend.
const SHARE_MIN: f64 = 0.03;

#[derive(Debug, Default)]
pub(super) struct Forecasts {
    /// With the times of the latest measurement, and of the latest save.
    known: Option<(Growth, Duration, Duration)>,
    risks: Vec<Risk>,
}

/// In units of 1,024.
fn amount(count: u64) -> f64 {
    u32::try_from(count >> 20).map_or(f64::MAX, |high| {
        f64::from(high) * 1_024.0
            + f64::from(u32::try_from(count & 0xf_ffff).unwrap_or(0)) / 1_024.0
    })
}

fn of_disk(disk: &Filesystem) -> impl Iterator<Item = Measure> {
    let both = disk.space.into_iter().flat_map(|it| {
        [
            (Resource::Space, it.used_bytes, it.used_bytes + it.available_bytes),
            (Resource::Inodes, it.inodes_used, it.inodes),
        ]
    });
    both.map(|(resource, used, limit)| Measure {
        resource,
        subject: disk.mount.clone(),
        run: disk.device.clone(),
        used: amount(used),
        limit: amount(limit),
    })
}

/// This call blocks.
fn of_service(proc: &Path, one: &Running, available_bytes: u64) -> Measure {
    let used = memory_of(proc, one.pids.iter().copied());
    let limit = fs::read_to_string(format!("/sys/fs/cgroup{}/memory.max", one.service.cgroup));
    let limit = limit.ok().and_then(|it| it.trim().parse().ok()).unwrap_or(u64::MAX);
    Measure {
        resource: Resource::Memory,
        subject: one.name.clone(),
        run: one.pids.first().map(ToString::to_string).unwrap_or_default(),
        used: amount(used),
        limit: amount(limit.min(used + available_bytes)),
    }
}

impl Forecasts {
    pub(super) async fn update(
        &mut self,
        look: &Look<'_>,
        running: &[Running],
    ) -> Result<Vec<Risk>, String> {
        let now = uptime();
        if self.known.as_ref().is_some_and(|(_, at, _)| now < *at + MEASURE_EVERY) {
            return Ok(self.risks.clone());
        }
        let (facts, store, running) =
            (look.facts.clone(), look.changes.store.clone(), running.to_vec());
        let (disks, known) = (facts.filesystems().await.as_ref().clone()?, self.known.clone());
        let containers = listing::all(&facts, FRESH).await;
        let measuring = blocking(move || {
            let (mut growth, _, mut saved_at) =
                known.unwrap_or_else(|| (store.load(FILE), now, now));
            let proc = &facts.places().proc;
            let points = mounts::mount_points(proc, |_| true).map_err(|error| error.to_string())?;
            let (used_percent, kilobytes) = host_checks::memory_use(&facts)?;
            let available =
                kilobytes * 1_024 / 100 * u64::from(100_u32.saturating_sub(used_percent));
            let own = disks.iter().filter(|it| !it.read_only && points.contains(&it.mount));
            let all = own
                .flat_map(of_disk)
                .chain(running.iter().map(|it| of_service(proc, it, available)));
            let all = all.filter(|it| it.limit > 0.0 && it.used >= SHARE_MIN * it.limit);
            let risk = |(measure, left): (Measure, Duration)| {
                let disk = disks.iter().find(|it| it.mount == measure.subject);
                let grower = disk.and_then(|it| holders::of_space(proc, &disks, it, &[]));
                let grower = grower
                    .map(|it| holders::with_containers(it, containers.as_ref().as_ref().ok()));
                measure.risk(left, grower.as_deref())
            };
            let risks = growth.note(all.collect(), wall_clock()).into_iter().map(risk).collect();
            if now >= saved_at + SAVE_EVERY {
                saved_at = now;
                if let Err(error) = store.save(FILE, &growth) {
                    tracing::info!(%error, "the trends of this host can't be saved");
                }
            }
            Ok::<_, String>((Some((growth, now, saved_at)), risks))
        });
        (self.known, self.risks) = measuring.await??;
        Ok(self.risks.clone())
    }
}
