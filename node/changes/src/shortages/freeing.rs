//! Carries out a cleanup. It goes through the owner where there is one, and ends as soon as the disk has room.

use super::{
    disk_survey::{Contents, level_now},
    log_files::LogFile,
    state::{FRESH, NOW, Shortages},
};
use node_disk::blocking::run_blocking;
use node_system::{
    HostResult,
    access::Writer,
    facts::{Facts, package_managers, service_memory::wall_clock},
    managers::engines::space,
};
use protocol_watch::shortage::{Amount, CUT_AGAIN_FOR, Cleanup, Item, Loss, Owner};
use std::collections::BTreeSet;

const VACUUM_SECONDS: u32 = 60;

/// The oldest first, until the `excess` is gone.
async fn remove(mut all: Vec<LogFile>, mut excess: Amount) -> HostResult<()> {
    all.sort_by_key(LogFile::modified);
    all.retain(|it| {
        let is_needed = excess != Amount::default();
        excess = excess - it.amount();
        is_needed
    });
    Ok(run_blocking(move || all.iter().try_for_each(LogFile::remove)).await??)
}

/// Takes about the `excess` from one item, if that can be divided.
async fn take(item: &Item, contents: &Contents, excess: Amount) -> HostResult<()> {
    match &item.loss {
        Loss::PackageCache if run_blocking(package_managers::is_any_running).await? => {
            Err("a package manager runs".to_owned().into())
        }
        // `apt-get clean` may need an inode for its lock.
        Loss::PackageCache => remove(contents.packages.clone(), excess).await,
        Loss::BuildCache => Ok(space::prune_build_cache((item.gain - excess).bytes).await?),
        Loss::Journal => {
            let kept = contents.journal_bytes.saturating_sub(excess.bytes).max(1);
            let size = format!("--vacuum-size={kept}");
            let vacuum =
                move || Writer::Agent.output(VACUUM_SECONDS, &["journalctl", "--quiet", &size]);
            Ok(run_blocking(vacuum).await?.map(drop)?)
        }
        Loss::Image { id, .. } => match contents.images.iter().find(|it| it.id == *id) {
            Some(image) => Ok(space::remove_image(image).await?),
            None => Ok(()),
        },
        Loss::Middle(owner) => {
            let log = contents.logs.get(owner).and_then(|it| it.current.clone());
            Ok(run_blocking(move || log.iter().try_for_each(|it| it.cut())).await??)
        }
        Loss::Rotated(owner) => {
            remove(
                contents.logs.get(owner).map(|it| it.rotated.clone()).unwrap_or_default(),
                excess,
            )
            .await
        }
    }
}

impl Shortages {
    /// Frees what can be downloaded or built again. Like the next ones, it returns a line for each item that it has taken.
    pub async fn free_caches(&self, facts: &Facts, mount: &str) -> HostResult<Vec<String>> {
        self.free(facts, mount, |contents| {
            contents
                .items
                .iter()
                .filter(|it| it.loss.is_cache())
                .map(|it| it.loss.clone())
                .collect()
        })
        .await
    }

    /// Takes nothing but the items of this plan, and only those that could still be offered.
    pub async fn clean(
        &self,
        facts: &Facts,
        mount: &str,
        plan: &Cleanup,
    ) -> HostResult<Vec<String>> {
        let is_as_shown = |contents: &Contents, shown: &Item| {
            contents
                .items
                .iter()
                .any(|it| it.loss == shown.loss && (shown.needs_person || !it.needs_person))
        };
        let choose = |contents: &Contents| {
            plan.0.iter().filter(|it| is_as_shown(contents, it)).map(|it| it.loss.clone()).collect()
        };
        let until = wall_clock().plus(CUT_AGAIN_FOR);
        let cuts = plan.0.iter().filter(|it| matches!(it.loss, Loss::Middle(_)));
        self.stored.lock().cuts.extend(cuts.map(|it| (mount.to_owned(), it.loss.owner(), until)));
        let done = self.free(facts, mount, choose).await;
        self.save(true).await;
        done
    }

    pub(super) fn approved_cuts(&self, mount: &str) -> Vec<Owner> {
        let (mut stored, now) = (self.stored.lock(), wall_clock());
        stored.cuts.retain(|(.., until)| now < *until && until.since(now) <= CUT_AGAIN_FOR);
        stored.cuts.iter().filter(|it| it.0 == mount).map(|it| it.1.clone()).collect()
    }

    pub fn has_approved_cuts(&self) -> bool {
        !self.stored.lock().cuts.is_empty()
    }

    /// Cuts the logs again whose approval lasts, if they fill their disk again.
    pub async fn cut_again(&self, facts: &Facts) -> HostResult<Vec<String>> {
        let mounts = BTreeSet::from_iter(self.stored.lock().cuts.iter().map(|it| it.0.clone()));
        let mut done = Vec::new();
        for mount in &mounts {
            let (level, approved) =
                (self.measure_disk(facts, mount).await?, self.approved_cuts(mount));
            if !self.with_disk(mount, |it| it.marks).is_near(level) {
                continue;
            }
            let choose = |contents: &Contents| {
                let large = contents.items.iter().filter(|it| !level.is_slight(it.gain));
                let losses = large.map(|it| it.loss.clone());
                Vec::from_iter(
                    losses.filter(|it| matches!(it, Loss::Middle(log) if approved.contains(log))),
                )
            };
            let latest = self.contents_of(facts, mount, FRESH).await?;
            if !choose(&latest).is_empty() {
                done.extend(self.free(facts, mount, choose).await?);
            }
        }
        Ok(done)
    }

    async fn free(
        &self,
        facts: &Facts,
        mount: &str,
        choose: impl FnOnce(&Contents) -> Vec<Loss>,
    ) -> HostResult<Vec<String>> {
        let _turn = self.freeing.lock().await;
        let mut level = self.measure_disk(facts, mount).await?;
        let (contents, marks) =
            (self.contents_of(facts, mount, NOW).await?, self.with_disk(mount, |it| it.marks));
        let (mut done, mut failures) = (Vec::new(), Vec::new());
        for loss in choose(&contents) {
            let item = contents.items.iter().find(|it| it.loss == loss);
            let Some(item) = item.filter(|_| !marks.has_room(level)) else { continue };
            let result = take(item, &contents, marks.excess(level)).await;
            let before = std::mem::replace(&mut level, level_now(facts, mount).await?);
            self.with_disk(mount, |it| it.note_relief(wall_clock(), level));
            match result {
                Ok(()) => done.push(format!(
                    "removed {} ({})",
                    loss.text(),
                    before.text_of(before.used - level.used)
                )),
                Err(why) => failures.push(format!("could not remove {}: {why}", loss.text())),
            }
        }
        if !done.is_empty() {
            // The next growth is compared with this.
            self.contents_of(facts, mount, NOW).await?;
        } else if !failures.is_empty() {
            return Err(failures.join("\n").into());
        }
        Ok([done, failures].concat())
    }
}
