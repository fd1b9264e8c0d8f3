//! Follows each file system, says when it needs a cleanup, and explains what fills it.

use super::{
    disk_survey::{self, Contents, level_now, level_of},
    state::{FRESH, Forecast, Freshness, ROUGH, Shortages, explanation},
};
use crate::{holders::filesystem_of, lookup::Lookup, store::HISTORY};
use node_disk::blocking::run_blocking;
use node_system::{
    HostResult,
    facts::{Facts, service_memory::wall_clock},
};
use protocol::{
    document::Thresholds,
    types::{report::SharedCause, time::Timestamp},
};
use protocol_changes::{ContainerVersion, History, Kind};
use protocol_watch::{
    Explanation,
    shortage::{Cleanup, Gauge, Level, Marks, Pressure, ReliefPlan},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Instant,
};

impl Shortages {
    pub(super) fn with_disk<T>(&self, mount: &str, look: impl FnOnce(&mut Gauge) -> T) -> T {
        look(self.stored.lock().disks.entry(mount.to_owned()).or_default())
    }

    pub(super) async fn measure_disk(&self, facts: &Facts, mount: &str) -> HostResult<Level> {
        let level = level_now(facts, mount).await?;
        self.with_disk(mount, |it| it.note(wall_clock(), level));
        Ok(level)
    }

    pub(super) async fn contents_of(
        &self,
        facts: &Facts,
        mount: &str,
        (percent, age): Freshness,
    ) -> HostResult<Arc<Contents>> {
        let mut all = self.contents.lock().await;
        let is_fresh = !self.with_disk(mount, |it| it.is_outdated(percent, age));
        if let Some(known) = all.get(mount).filter(|_| is_fresh) {
            return Ok(Arc::clone(known));
        }
        let (began, since) = (Instant::now(), self.with_disk(mount, |it| it.recent_since()));
        let (survey, contents) =
            Box::pin(disk_survey::survey(facts, mount, since, self.earlier_images())).await?;
        self.with_disk(mount, |it| it.add(survey, began.elapsed()));
        let contents = Arc::new(contents);
        all.insert(mount.to_owned(), Arc::clone(&contents));
        drop(all);
        self.save(false).await;
        Ok(contents)
    }

    /// The beginning of the ID of the image that each container has had before its present one.
    async fn earlier_images(&self) -> HostResult<BTreeSet<String>> {
        let store = self.store.clone();
        let read = run_blocking(move || {
            let (history, services): (History, _) = (store.load(HISTORY), store.services());
            let changes = history.changes_since(Timestamp::default(), &Lookup(&store, &services));
            let earlier = changes.iter().rev().filter_map(|change| {
                let undo = change.undo()?;
                let [good, replaced] = [&undo.good, &undo.replaced].map(|it| {
                    let state = it.as_ref().filter(|it| it.kind == Kind::Image)?;
                    Some(ContainerVersion::of(state)?.image_id.to_owned())
                });
                Some(undo.path).zip(good.filter(|it| Some(it) != replaced.as_ref()))
            });
            BTreeMap::from_iter(earlier).into_values().collect()
        });
        Ok(read.await?)
    }

    pub(super) fn plan(&self, mount: &str, contents: &Contents) -> Option<Cleanup> {
        self.with_disk(mount, |it| {
            let grower = it.grower().map(|it| it.owner);
            Cleanup::plan(&contents.items, (it.level(), it.marks), grower.as_ref())
        })
    }

    /// For each run of a check whose runbook has a cleanup.
    pub async fn follow_disk(
        &self,
        facts: &Facts,
        mount: &str,
        thresholds: Thresholds,
    ) -> HostResult<Option<Forecast>> {
        let (level, marks) = (self.measure_disk(facts, mount).await?, Marks::of(thresholds));
        self.followed.lock().insert(mount.to_owned());
        let freshness = self.with_disk(mount, |it| {
            it.marks = marks;
            match it.is_rising() {
                true => Some(if marks.is_near(level) { FRESH } else { ROUGH }),
                false => (marks.is_high(level) || it.needs_baseline()).then_some(ROUGH),
            }
        });
        let contents = match freshness {
            Some(freshness) => self.contents_of(facts, mount, freshness).await?,
            None => Arc::default(),
        };
        let grower = self.with_disk(mount, |it| it.grower()).map(|it| it.owner);
        if grower.as_ref().is_some_and(|it| self.approved_cuts(mount).contains(it)) {
            return Ok(None);
        }
        let can_shrink = contents.items.iter().any(|it| Some(it.loss.owner()) == grower);
        let pressure = self.with_disk(mount, |it| it.pressure_on_disk(can_shrink));
        let can_help = || {
            self.plan(mount, &contents).is_some()
                || contents
                    .items
                    .iter()
                    .any(|it| it.loss.is_cache() && marks.is_ended_by(level, it.gain))
        };
        Ok(pressure.filter(|it| *it != Pressure::High || can_help()).map(|it| Forecast {
            summary: it.summary(mount, level),
            has_time: it == Pressure::High,
        }))
    }

    /// Names the owner that has grown on the disk with this mount point.
    pub async fn grower_on(&self, facts: &Facts, mount: &str) -> HostResult<Option<String>> {
        self.measure_disk(facts, mount).await?;
        let contents = self.contents_of(facts, mount, FRESH).await?;
        let Some(grower) = self.with_disk(mount, |it| it.grower()) else { return Ok(None) };
        let remark = contents.remark_on(&grower.owner);
        Ok(Some(format!("{grower}{}", remark.map(|it| format!("; {it}")).unwrap_or_default())))
    }

    /// For the check of this path. A disk can also fail for other reasons than its fill.
    pub(crate) async fn explain_disk(&self, facts: &Facts, path: &str) -> HostResult<Explanation> {
        let all = facts.filesystems().await.as_ref().clone()?;
        let Some((disk, space)) = filesystem_of(&all, path).and_then(|it| Some((it, it.space?)))
        else {
            return Ok(Explanation::default());
        };
        let mount = &disk.mount;
        if !self.with_disk(mount, |it| it.marks).is_near(level_of(space)) {
            return Ok(Explanation::default());
        }
        let cause = self.grower_on(facts, mount).await?;
        let contents = self.contents_of(facts, mount, FRESH).await?;
        let plan = self.plan(mount, &contents).filter(|_| self.followed.lock().contains(mount));
        let shared_cause = Some(SharedCause::Disk(mount.clone()));
        Ok(Explanation { shared_cause, ..explanation(cause, plan.map(ReliefPlan::Cleanup)) })
    }
}
