//! Finds the owners of a disk, and what a cleanup could take from each.

use super::{
    log_files::{LogFile, Logs},
    logrotate,
    open_files::{self, OpenFile, OpenFiles},
    walk::{Tally, Walk, add, tally_of},
};
use node_disk::{
    blocking::run_blocking,
    file_names::{path_of, text_of},
};
use node_system::{
    HostResult,
    facts::{
        FRESH, Facts,
        filesystems::Space,
        mounts::{self, Usage, Views},
        service_memory::wall_clock,
    },
    managers::engines::{
        listing,
        space::{self, DockerUse},
    },
};
use protocol::types::time::Timestamp;
use protocol_watch::shortage::{
    Amount, FileUse, Item, Level, LogRole, Loss, Owner, Share, StoredImage, Survey, is_audit_log,
    log_role, unused_images,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    time::{Duration, SystemTime},
};

const JOURNAL: &str = "/var/log/journal";
const CACHES_OF_PACKAGES: [&str; 3] =
    ["/var/cache/apt/archives", "/var/cache/dnf", "/var/cache/libdnf5"];
/// The folders in these are the layers of images, which only their engine may remove.
const STORES_OF_LAYERS: [&str; 4] = [
    "/var/lib/docker/overlay2",
    "/var/lib/docker/vfs",
    "/var/lib/containerd",
    "/var/lib/containers/storage/overlay",
];

/// What a cleanup and a message need beyond the sizes.
#[derive(Debug, Default)]
pub(super) struct Contents {
    pub(super) items: Vec<Item>,
    pub(super) logs: BTreeMap<Owner, Logs>,
    pub(super) packages: Vec<LogFile>,
    pub(super) images: Vec<StoredImage>,
    pub(super) journal_bytes: u64,
    written: Vec<OpenFile>,
}

struct Surveyor {
    views: Views,
    since: SystemTime,
    open: OpenFiles,
    rotated_by_logrotate: BTreeSet<PathBuf>,
    /// The name of the container that each log belongs to.
    of_containers: BTreeMap<PathBuf, String>,
    owners: BTreeMap<Owner, Tally>,
    /// The part of the journal that is no longer written.
    old_journal: Amount,
    contents: Contents,
}

pub(super) const fn level_of(space: Space) -> Level {
    Level {
        used: Amount { bytes: space.used_bytes, files: space.inodes_used },
        capacity: Amount { bytes: space.used_bytes + space.available_bytes, files: space.inodes },
    }
}

pub(super) async fn level_now(facts: &Facts, mount: &str) -> HostResult<Level> {
    match facts.usage(&path_of(mount)).await.as_ref().clone()? {
        Usage::Measured { space, .. } => Ok(level_of(space)),
        Usage::Missing(why) | Usage::Broken(why) => Err(why.into()),
    }
}

/// `earlier_images` is only awaited on the disk with the images.
pub(super) async fn survey(
    facts: &Facts,
    mount: &str,
    since: Timestamp,
    earlier_images: impl Future<Output = HostResult<BTreeSet<String>>>,
) -> HostResult<(Survey, Contents)> {
    let (proc, point) = (facts.places().proc.clone(), path_of(mount));
    let views = run_blocking(move || mounts::views(&proc, &point)).await??;
    let docker = space::docker_use(facts, |it| views.has(it)).await.unwrap_or_else(|error| {
        tracing::info!(%error, "Docker doesn't say what it stores");
        None
    });
    let earlier = if docker.is_some() { earlier_images.await? } else { BTreeSet::new() };
    let containers = listing::all(facts, FRESH).await;
    let logs =
        containers.iter().flat_map(|it| it.iter()).filter(|it| !it.details.log_path.is_empty());
    let of_containers =
        logs.map(|it| (path_of(&it.details.log_path), it.name().to_owned())).collect();
    let (proc, level) = (facts.places().proc.clone(), level_now(facts, mount).await?);
    let surveying = run_blocking(move || {
        let surveyor = Surveyor {
            views,
            since: SystemTime::UNIX_EPOCH + Duration::from_millis(since.millis()),
            open: open_files::read(&proc),
            rotated_by_logrotate: logrotate::managed_files(Path::new("/etc")),
            of_containers,
            owners: BTreeMap::new(),
            old_journal: Amount::default(),
            contents: Contents::default(),
        };
        surveyor.run(level, docker.map(|it| (it, earlier)), since)
    });
    Ok(surveying.await?)
}

impl Surveyor {
    fn run(
        mut self,
        level: Level,
        docker: Option<(DockerUse, BTreeSet<String>)>,
        since: Timestamp,
    ) -> (Survey, Contents) {
        let (views, at) = (self.views.clone(), wall_clock());
        let devices =
            BTreeSet::from_iter(views.own.iter().filter_map(|it| Some(it.metadata().ok()?.dev())));
        // The files of an overlay have another device than its folders. Shared memory has a name directly below the root.
        let is_here = |it: &&OpenFile| {
            devices.contains(&it.metadata.dev())
                || (views.has(&it.path)
                    && it.path.parent().is_some_and(|it| it.parent().is_some() && it.exists()))
        };
        let mut written = Vec::from_iter(self.open.values().filter(is_here).cloned());
        written.sort_by_key(|it| std::cmp::Reverse(it.metadata.modified().ok()));
        let (deleted, named): (Vec<_>, Vec<_>) =
            written.iter().partition(|it| it.metadata.nlink() == 0);
        deleted.into_iter().for_each(|it| self.add_deleted(it));
        let is_skipped = |it: &Path| docker.as_ref().is_some_and(|(docker, _)| docker.reports(it));
        let large =
            named.iter().filter(|it| !level.is_slight(tally_of(&it.metadata, self.since)[0]));
        let busy = large.filter_map(|it| it.path.parent()).map(Path::to_owned).collect();
        let walk = Walk { views: &views, busy, is_skipped: &is_skipped, since: self.since };
        let (folders, unfinished) = walk.run(|path, file| self.claim(path, file));
        self.add_folders(folders, level);
        if let Some((docker, earlier)) = docker {
            self.add_docker(docker, &earlier, since);
        }
        self.add_items();
        let unfinished = BTreeSet::from_iter(unfinished.iter().flat_map(|it| it.ancestors()));
        let is_partial = !unfinished.is_empty();
        let share = |(owner, [amount, recent]): (Owner, Tally)| {
            let is_partial =
                matches!(&owner, Owner::Folder(path) if unfinished.contains(&*path_of(path)));
            Share { owner, amount, recent, is_partial }
        };
        let shares = self.owners.into_iter().filter(|(_, [all, _])| !level.is_slight(*all));
        let shares = shares.map(share).collect();
        (Survey { at, level, shares, is_partial }, Contents { written, ..self.contents })
    }

    fn add_to(&mut self, owner: Owner, file: &fs::Metadata) {
        add(self.owners.entry(owner).or_default(), tally_of(file, self.since));
    }

    fn role_of(&self, path: &Path, used: FileUse) -> Option<LogRole> {
        let is_managed = |log: &str| {
            let log = path_of(log);
            self.rotated_by_logrotate.contains(&log) || self.of_containers.contains_key(&log)
        };
        let text = path
            .to_str()
            .filter(|it| ["log", ".out", ".err"].iter().any(|part| it.contains(part)))?;
        log_role(text, used, is_managed)
    }

    fn add_deleted(&mut self, file: &OpenFile) {
        let owner = Owner::DeletedFile(text_of(&file.path));
        let log = self.role_of(&file.path, file.used).and_then(|_| LogFile::deleted(file));
        if log.is_some() {
            self.contents.logs.entry(owner.clone()).or_default().current = log;
        }
        self.add_to(owner, &file.metadata);
    }

    /// Returns whether the file has another owner than its folder.
    fn claim(&mut self, path: &Path, file: &fs::Metadata) -> bool {
        let has_ending = |ending: &str| path.extension().is_some_and(|it| it == ending);
        let owner = if has_ending("journal") || has_ending("journal~") {
            let is_old = path.file_name().is_some_and(|it| it.as_encoded_bytes().contains(&b'@'));
            path.starts_with(JOURNAL).then(|| {
                self.old_journal +=
                    if is_old { tally_of(file, self.since)[0] } else { Amount::default() };
                Owner::Journal
            })
        } else if has_ending("deb") || has_ending("rpm") {
            CACHES_OF_PACKAGES.iter().any(|it| path.starts_with(it)).then(|| {
                self.contents.packages.push(LogFile::unread(path, file));
                Owner::PackageCache
            })
        } else {
            self.claim_log(path, file)
        };
        owner.map(|it| self.add_to(it, file)).is_some()
    }

    fn claim_log(&mut self, path: &Path, file: &fs::Metadata) -> Option<Owner> {
        let used = self.open.get(&(file.dev(), file.ino())).map(|it| it.used).unwrap_or_default();
        let role = self.role_of(path, used)?;
        let (LogRole::Current(name) | LogRole::Rotated(name)) = &role;
        let is_rotated = matches!(role, LogRole::Rotated(_));
        let log = LogFile::named(path, file, is_rotated)?;
        let container = self.of_containers.get(&path_of(name)).cloned();
        let owner = container.map_or_else(|| Owner::Log(name.clone()), Owner::ContainerLog);
        let logs = self.contents.logs.entry(owner.clone()).or_default();
        if is_rotated {
            logs.rotated.push(log)
        } else {
            logs.current = Some(log)
        }
        Some(owner)
    }

    fn add_folders(&mut self, folders: BTreeMap<PathBuf, Tally>, level: Level) {
        let mut sums = folders;
        // Each folder comes after those above it.
        while let Some((folder, sum)) = sums.pop_last() {
            if let Some(above) =
                folder.parent().filter(|it| self.views.own.iter().any(|top| it.starts_with(top)))
            {
                add(sums.entry(above.to_owned()).or_default(), sum);
            }
            let is_layer = || {
                STORES_OF_LAYERS
                    .iter()
                    .any(|it| folder.parent().is_some_and(|above| above.starts_with(it)))
            };
            if !level.is_slight(sum[0]) && !is_layer() {
                self.owners.insert(Owner::Folder(text_of(&folder)), sum);
            }
        }
    }

    fn add_docker(&mut self, docker: DockerUse, earlier: &BTreeSet<String>, since: Timestamp) {
        let DockerUse { mut images, shared_bytes, containers, build_cache_bytes, .. } = docker;
        for image in &mut images {
            let id = image.id.trim_start_matches("sha256:");
            image.is_way_back |= earlier.iter().any(|it| id.starts_with(it));
        }
        let bytes =
            |from| images.iter().filter(|it| it.created >= from).map(|it| it.bytes).sum::<u64>();
        let all = [bytes(Timestamp::default()) + shared_bytes, bytes(since)];
        self.owners.insert(Owner::Images, all.map(Amount::of_bytes));
        let sizes =
            containers.into_iter().map(|(name, bytes)| (Owner::ContainerFiles(name), bytes));
        let sizes = sizes.chain([(Owner::BuildCache, build_cache_bytes)]);
        self.owners.extend(sizes.map(|(owner, bytes)| (owner, [Amount::of_bytes(bytes); 2])));
        self.contents.items.extend(unused_images(&images).into_iter().map(|it| Item {
            loss: Loss::Image { id: it.id.clone(), name: it.name() },
            gain: Amount::of_bytes(it.bytes),
            needs_person: !it.can_be_pulled,
        }));
        self.contents.images = images;
    }

    fn add_items(&mut self) {
        let all_of = |owner| self.owners.get(&owner).map(|it| it[0]).unwrap_or_default();
        self.contents.journal_bytes = all_of(Owner::Journal).bytes;
        let mut all = vec![
            (Loss::PackageCache, all_of(Owner::PackageCache)),
            (Loss::BuildCache, all_of(Owner::BuildCache)),
            (Loss::Journal, self.old_journal),
        ];
        for (owner, Logs { current, rotated }) in &self.contents.logs {
            all.push((Loss::Rotated(owner.clone()), rotated.iter().map(LogFile::amount).sum()));
            all.extend(current.iter().map(|it| (Loss::Middle(owner.clone()), it.middle())));
        }
        let item = |(loss, gain): (Loss, Amount)| {
            let needs_person = matches!(loss.owner(), Owner::Log(path) | Owner::DeletedFile(path) if is_audit_log(&path));
            Item { loss, gain, needs_person }
        };
        self.contents
            .items
            .extend(all.into_iter().filter(|it| it.1 != Amount::default()).map(item));
    }
}

impl Contents {
    /// Why this owner grows, or who writes there.
    pub(super) fn remark_on(&self, owner: &Owner) -> Option<String> {
        if let Owner::ContainerLog(_) = owner {
            return Some("the log option max-size would limit it".to_owned());
        }
        let (Owner::Folder(path) | Owner::Log(path) | Owner::DeletedFile(path)) = owner else {
            return None;
        };
        let path = path_of(path);
        // PostgreSQL marks each file of its WAL until that is archived.
        let marks = fs::read_dir(path.join("archive_status")).into_iter().flatten().flatten();
        let waiting =
            marks.filter(|it| it.path().extension().is_some_and(|it| it == "ready")).count();
        if waiting > 2 {
            return Some(format!("{waiting} of its files wait for archive_command"));
        }
        let is_inside = |it: &&OpenFile| it.path == path || it.path.parent() == Some(&path);
        let writer = &self.written.iter().find(is_inside)?.writer;
        Some(format!(
            "{writer} writes {}",
            if let Owner::Folder(_) = owner { "there" } else { "it" }
        ))
    }
}
