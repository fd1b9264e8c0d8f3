//! The answer for `hearten status HOST`.

use super::state::{FRESH, NOW, Shortages};
use node_disk::blocking::run_blocking;
use node_system::{
    HostResult,
    facts::{Facts, mounts},
};
use protocol_watch::shortage::UseReport;

const DISKS_SHOWN_MAX: usize = 8;
const PERCENT_MIN: u32 = 10;

impl Shortages {
    /// The largest owners of each disk that is not almost empty, and then those of the memory.
    pub async fn reports(&self, facts: &Facts) -> HostResult<Vec<UseReport>> {
        let proc = facts.places().proc.clone();
        let points = run_blocking(move || mounts::mount_points(&proc, |_| true)).await??;
        let disks = facts.filesystems().await.as_ref().clone()?;
        // A network file system has no size here, and is not searched.
        let mut own = Vec::from_iter(points.iter().filter_map(|point| {
            Some((disks.iter().rfind(|it| it.mount == *point)?.space?.used_percent, point))
        }));
        own.sort_by_key(|(percent, _)| std::cmp::Reverse(*percent));
        let fullest = own.first().map_or(0, |(percent, _)| *percent);
        own.retain(|(percent, _)| *percent >= PERCENT_MIN.min(fullest));
        let mut all = Vec::new();
        for (_, mount) in own.into_iter().take(DISKS_SHOWN_MAX) {
            self.measure_disk(facts, mount).await?;
            self.contents_of(facts, mount, FRESH).await?;
            all.push(self.with_disk(mount, |it| it.report(Some(mount.clone()))));
        }
        self.measure_memory(facts)?;
        self.survey_memory(facts, NOW).await?;
        all.push(self.stored.lock().memory.report(None));
        Ok(all)
    }
}
