//! Measures space, inodes and the memory of each service, and keeps their trends.

use super::{
    look::{Look, blocking},
    running::Running,
};
use node_system::{
    HostError, HostResult,
    facts::{filesystems::Filesystem, load::memory_use, mounts},
    services::usage::memory_of,
};
use protocol::types::{risk::Risk, time::Now};
use protocol_watch::{Growth, Measure, Resource};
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
        Now { mono: now, wall }: Now,
    ) -> HostResult<Vec<Risk>> {
        if self.known.as_ref().is_some_and(|(_, at, _)| now < *at + MEASURE_EVERY) {
            return Ok(self.risks.clone());
        }
        let (facts, store, running) =
            (look.facts.clone(), look.changes.store.clone(), running.to_vec());
        let (disks, known) = (facts.filesystems().await.as_ref().clone()?, self.known.clone());
        let measuring = blocking(move || {
            let (mut growth, _, mut saved_at) =
                known.unwrap_or_else(|| (store.load(FILE), now, now));
            let proc = &facts.places().proc;
            let points = mounts::mount_points(proc, |_| true)?;
            let (used_percent, kilobytes) = memory_use(&facts)?;
            let available =
                kilobytes * 1_024 / 100 * u64::from(100_u32.saturating_sub(used_percent));
            let own = disks.iter().filter(|it| !it.read_only && points.contains(&it.mount));
            let all = own
                .flat_map(of_disk)
                .chain(running.iter().map(|it| of_service(proc, it, available)));
            let all = all.filter(|it| it.limit > 0.0 && it.used >= SHARE_MIN * it.limit);
            let short = growth.note(all.collect(), wall);
            if now >= saved_at + SAVE_EVERY {
                saved_at = now;
                if let Err(error) = store.save(FILE, &growth) {
                    tracing::info!(%error, "the trends of this host can't be saved");
                }
            }
            Ok::<_, HostError>((Some((growth, now, saved_at)), short))
        });
        let short;
        (self.known, short) = measuring.await??;
        self.risks.clear();
        for (measure, left) in short {
            let grower = match measure.resource {
                Resource::Memory => None,
                Resource::Space | Resource::Inodes => {
                    Box::pin(look.changes.shortages.grower_on(look.facts, &measure.subject)).await?
                }
            };
            self.risks.push(measure.risk(left, grower.as_deref()));
        }
        Ok(self.risks.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::{
        super::look::{Occasion, TestPolicy},
        *,
    };
    use crate::Changes;
    use node_system::{
        facts::{Facts, Places},
        secrets::Mask,
    };
    use protocol::types::time::Timestamp;
    use protocol_changes::Service;
    use std::{
        io::{BufRead, BufReader, Write},
        process::{Command, Stdio},
    };

    /// It does the work of each hour that it reads. Its memory grows too.
    const WORK: &str = r#"
        my @kept; $| = 1; print "\n";
        while (my $hour = <STDIN>) {
            chomp $hour;
            open my $log, ">>", "space/debug.log"; print $log "x" x 150_000; close $log;
            for (1 .. 15) { open my $file, ">", "inodes/sessions/$hour-$_" }
            open my $backup, ">", "backups/nightly"; print $backup "x" x ($hour % 24 < 6 ? 700_000 * ($hour % 24) : 0); close $backup;
            push @kept, "x" x 1_500_000;
            print "\n";
        }"#;

    /// Only the clock is not real. The agent restarts each day.
    #[tokio::test]
    #[ignore = "needs root"]
    async fn what_grows_on_a_real_host_is_named_but_a_nightly_backup_is_not() {
        let [folder, proc] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let mounts = "for name in space inodes backups; do mkdir $name; mount -t tmpfs -o size=10m,nr_inodes=1000 none $name; done
            mkdir inodes/sessions; head -c 5000000 /dev/zero >backups/first";
        let mut worker = Command::new("sh")
            .args(["-ec", &format!("{mounts}; exec perl -e \"$0\""), WORK])
            .current_dir(&folder)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let (mut hours, answers) = (worker.stdin.take().unwrap(), worker.stdout.take().unwrap());
        let (pid, mut answers) = (worker.id(), BufReader::new(answers).lines());
        answers.next().unwrap().unwrap();
        for name in ["self".to_owned(), pid.to_string()] {
            std::os::unix::fs::symlink(format!("/proc/{pid}"), proc.path().join(name)).unwrap();
        }
        let running = [Running {
            name: "shop.service".to_owned(),
            pids: vec![pid.try_into().unwrap()],
            service: Service::default().into(),
            ..Running::default()
        }];
        let changes = Changes::open(folder.path(), &Default::default(), Vec::new());
        let policy = TestPolicy { may_run: false, mask: Mask::default() };
        let (mut forecasts, mut risks) = (Forecasts::default(), Vec::new());
        for hour in 0..40_u64 {
            writeln!(hours, "{hour}").unwrap();
            answers.next().unwrap().unwrap();
            // The host has 100 MiB for it.
            let free = 100_000 - (memory_of(proc.path(), running[0].pids.iter().copied()) >> 10);
            fs::write(
                proc.path().join("meminfo"),
                format!("MemTotal: 100000 kB\nMemAvailable: {free} kB\n"),
            )
            .unwrap();
            let facts = Facts::of(Places { proc: proc.path().into(), ..Places::default() });
            let look = Look {
                changes: &changes,
                facts: &facts,
                policy: &policy,
                occasion: Occasion::Routine,
            };
            let now = Now {
                mono: Duration::from_secs(hour * 3_600),
                wall: Timestamp::from_millis(hour * 3_600_000),
            };
            forecasts = if hour % 24 == 0 { Forecasts::default() } else { forecasts };
            risks = forecasts.update(&look, &running, now).await.unwrap();
        }
        drop(hours);
        worker.wait().unwrap();
        let top = folder.path().display().to_string();
        let unmounted = Command::new("umount")
            .args(["space", "inodes", "backups"])
            .current_dir(&folder)
            .status();
        assert!(unmounted.unwrap().success());
        risks.retain(|it| it.subject.starts_with(&top) || it.subject == "shop.service");
        let texts = Vec::from_iter(
            risks.iter().map(|it| format!("{}: {}", it.effect, it.cause).replace(&top, "")),
        );
        let expected = [
            ["/inodes will have no free inodes in about", "/inodes/sessions has"],
            ["/space will be full in about", "/space has"],
            ["shop will run out of memory in about", "keeps growing"],
        ];
        for parts in expected {
            assert!(
                texts.iter().any(|text| parts.iter().all(|it| text.contains(it))),
                "{texts:#?}"
            );
        }
        assert_eq!(texts.len(), expected.len(), "{texts:#?}");
    }
}
