//! Finds what someone has only set up by hand: units, containers, mounts, and folders in `/run`.

use super::{
    look::{Look, blocking, command_line},
    running::Running,
};
use crate::{holders::filesystem_of, loads::before_now, scan::time_of};
use node_disk::file_names::{matching, path_of, read_with_names, text_of};
use node_system::{
    HostResult, crontabs,
    facts::{Facts, filesystems::Filesystem, mounts},
    managers::systemd::UnitState,
    services::uptime,
};
use protocol::types::{risk::Risk, text::raw_bytes};
use protocol_watch::{BootGap, MountLook, Starter};
use std::{
    collections::BTreeSet,
    fs,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

const DEPTH_MAX: u32 = 3;
const TMPFILES: [&str; 2] = ["/etc/tmpfiles.d/*.conf", "/usr/lib/tmpfiles.d/*.conf"];

struct Boot {
    /// When it has ended.
    ended: Duration,
    fstab: String,
    /// The commands of cron, `rc.local` and the units, which can start or create anything.
    scripts: Vec<(String, String)>,
    units: Vec<Arc<UnitState>>,
    has_containers: bool,
}

fn without_comments(paths: impl Iterator<Item = PathBuf>) -> String {
    let texts = paths.filter_map(|it| read_with_names(it).ok());
    let text = String::from_iter(texts.map(|it| it + "\n"));
    String::from_iter(text.split_inclusive('\n').filter(|it| !it.trim_start().starts_with('#')))
}

/// The source, the mount point and the options of each line that a boot mounts.
fn entries(fstab: &str) -> impl Iterator<Item = (&str, PathBuf, Vec<&str>)> {
    fstab.lines().filter_map(|line| {
        let mut words = line.split_whitespace();
        let (source, point) = (words.next()?, mounts::unescaped(&raw_bytes(words.next()?)));
        let options = Vec::from_iter(words.nth(1).unwrap_or_default().split(','));
        let is_mounted = !options.contains(&"noauto") || options.contains(&"x-systemd.automount");
        (is_mounted && point.is_absolute()).then_some((source, point, options))
    })
}

impl Boot {
    /// Whether a script names it that doesn't belong to this unit.
    fn has_script_for(&self, name: &str, own: &str) -> bool {
        let is_outside = |c: char| !c.is_alphanumeric() && !"/_.@-".contains(c);
        let mut words =
            self.scripts.iter().filter(|it| it.0 != own).flat_map(|it| it.1.split(is_outside));
        words.any(|it| {
            it.trim_end_matches(".service") == name
                || (name.starts_with('/') && Path::new(it).starts_with(name))
        })
    }

    /// Only root can create one, and the service runs as a user. This call blocks.
    fn run_folder(&self, one: &Running) -> Option<BootGap> {
        let unit =
            one.unit.as_ref().filter(|it| !it.user.is_empty() && it.exec_start_pre.is_empty())?;
        let ended_at = before_now(uptime().saturating_sub(self.ended));
        let paths = one.service.sockets.iter().chain(&one.service.written);
        let mut names = paths.filter_map(|it| {
            Some(it.trim_start_matches("/var").strip_prefix("/run/")?.split_once('/')?.0)
        });
        let name = names.find(|name| {
            let path = format!("/run/{name}");
            let is_late = |it: fs::Metadata| {
                it.uid() != 0 && it.created().is_ok_and(|at| time_of(at) > ended_at)
            };
            let mut of_units = self.units.iter().flat_map(|it| &it.runtime_directory);
            fs::metadata(&path).is_ok_and(is_late)
                && unit.triggered_by.is_empty()
                && !of_units.any(|it| Path::new(it).starts_with(name))
                && !self.scripts.iter().any(|it| it.1.contains("mkdir") && it.1.contains(&path))
                && !without_comments(TMPFILES.into_iter().flat_map(matching)).contains(&path)
        })?;
        Some(BootGap::RunFolder { name: name.to_owned() })
    }
}

impl Look<'_> {
    pub(super) async fn boot_risks(&self, running: &[Running]) -> HostResult<Vec<Risk>> {
        if running.is_empty() || !self.facts.places().systemd.exists() {
            return Ok(Vec::new());
        }
        let ended = self.unit("multi-user.target").await?.active_enter;
        let units = self.facts.recent_unit_states().await.as_ref().clone()?;
        let has_containers = running.iter().any(|it| it.service.is_container);
        let boot = blocking(move || {
            let of_unit = |it: &Arc<UnitState>| {
                let words = it.commands().flat_map(|it| &it.words).map(String::as_str);
                (it.name.clone(), Vec::from_iter(words.chain([it.working_directory()])).join(" "))
            };
            let cron = without_comments(crontabs::read_by_cron());
            let at_boot =
                String::from_iter(cron.split_inclusive('\n').filter(|it| it.contains("@reboot")));
            let others = at_boot + &without_comments([PathBuf::from("/etc/rc.local")].into_iter());
            let scripts = units.iter().filter(|it| it.starts_at_boot()).map(of_unit);
            let scripts = scripts.chain([(String::new(), others)]).collect();
            Arc::new(Boot {
                ended,
                fstab: without_comments([PathBuf::from("/etc/fstab")].into_iter()),
                scripts,
                units,
                has_containers,
            })
        })
        .await?;
        let (filesystems, mut risks) = (self.facts.filesystems().await, Vec::new());
        // A host that still boots has not started all yet.
        for one in running.iter().filter(|_| !ended.is_zero()) {
            let mut gap = self.gap_of_start(one, &boot).await?;
            if gap.is_none() {
                gap = self.gap_of_mounts(one, &boot, filesystems.as_ref().as_ref()?).await?;
            }
            if gap.is_none() && one.unit.as_ref().is_some_and(|it| !it.user.is_empty()) {
                let (one, boot) = (one.clone(), Arc::clone(&boot));
                gap = blocking(move || boot.run_folder(&one)).await?;
            }
            risks.extend(gap.map(|it| it.risk(&one.name, &command_line)));
        }
        Ok(risks)
    }

    async fn starter(&self, unit: &UnitState, depth: u32) -> HostResult<Starter> {
        let mut clients = Vec::new();
        for name in unit.clients().filter(|_| depth < DEPTH_MAX && !unit.is_called()) {
            let client = self.unit(name).await?;
            clients.push(Box::pin(self.starter(&client, depth + 1)).await?);
        }
        Ok(Starter {
            unit: unit.name.clone(),
            file_state: unit.unit_file_state.clone(),
            is_custom: unit.is_custom(),
            is_called: unit.is_called(),
            clients,
        })
    }

    async fn gap_of_start(&self, one: &Running, boot: &Boot) -> HostResult<Option<BootGap>> {
        let service = &one.service;
        let gap = match &one.unit {
            // A job that someone has started is not meant to come back.
            Some(unit)
                if unit.unit_file_state != "disabled"
                    && (!unit.is_lasting() || unit.is_only_run_by_hand())
                    && service.ports.is_empty()
                    && service.sockets.is_empty() =>
            {
                None
            }
            // Its socket only starts it for the first command, so its containers would wait for that.
            Some(unit) if unit.name == "docker.service" && boot.has_containers => {
                let is_called = unit.clients().next().is_some();
                Starter { is_called, ..self.starter(unit, 0).await? }.gap()
            }
            Some(unit) => self.starter(unit, 0).await?.gap(),
            None => one.gap.clone(),
        };
        let folders = service.sources.iter().filter_map(|it| Some(it.rsplit_once('/')?.0));
        let is_scripted = match (&gap, &one.unit) {
            (None, _) => false,
            (Some(_), Some(unit)) => {
                let mut starts = boot
                    .scripts
                    .iter()
                    .filter(|it| it.1.contains("systemctl") || it.1.contains("service "));
                starts.any(|it| {
                    it.0 != unit.name && it.1.contains(unit.name.trim_end_matches(".service"))
                })
            }
            (Some(_), None) => {
                let mut names = folders.chain(one.name.split('/').next());
                names.any(|it| boot.has_script_for(it, &one.name))
            }
        };
        Ok(gap.filter(|_| !is_scripted))
    }

    async fn gap_of_mounts(
        &self,
        one: &Running,
        boot: &Boot,
        all: &[Filesystem],
    ) -> HostResult<Option<BootGap>> {
        let service = &one.service;
        let paths = service.roots.iter().map(|it| &it.path).chain(&service.folders);
        let paths = paths.chain(service.written.iter().filter(|_| !service.is_container));
        let used = paths.filter_map(|it| filesystem_of(all, it)).filter(|it| {
            it.mount != "/"
                && !["/run", "/dev", "/proc", "/sys", "/tmp"]
                    .iter()
                    .any(|top| Path::new(&it.mount).starts_with(top))
        });
        for (point, kind) in BTreeSet::from_iter(used.map(|it| (&it.mount, &it.kind))) {
            let unit = self.unit(&mounts::unit_of_mount(point)).await?;
            let has_own_file = !unit.fragment_path.is_empty() && unit.source_path != "/etc/fstab";
            let is_automounted =
                all.iter().any(|it| it.kind == "autofs" && Path::new(point).starts_with(&it.mount));
            let has_script =
                boot.scripts.iter().any(|it| it.1.contains("mount") && it.1.contains(point));
            let look = MountLook {
                is_in_fstab: has_script || entries(&boot.fstab).any(|it| it.1 == path_of(point)),
                was_in_fstab: !has_own_file
                    && (unit.source_path == "/etc/fstab" || unit.inactive_exit < unit.active_enter),
                is_late: unit.active_enter > boot.ended,
                has_manager: has_own_file
                    || is_automounted
                    || kind == "zfs"
                    || kind.starts_with("fuse"),
            };
            if look.is_by_hand() {
                return Ok(Some(BootGap::Mount { point: point.clone() }));
            }
        }
        Ok(None)
    }
}

/// systemd waits for such a device, and then opens an emergency shell. A container has no devices, so it is left out.
pub(super) async fn missing_devices(facts: &Facts) -> HostResult<Vec<Risk>> {
    let mounted = facts.filesystems().await.as_ref().clone()?;
    let is_container = Path::new("/run/systemd/container").exists();
    let fstab = blocking(|| without_comments([PathBuf::from("/etc/fstab")].into_iter())).await?;
    let gaps = blocking(move || absent(&fstab, &mounted, |it| is_container || it.exists())).await?;
    Ok(gaps.iter().map(|it| it.risk("/etc/fstab", &command_line)).collect())
}

fn absent(fstab: &str, mounted: &[Filesystem], exists: impl Fn(&Path) -> bool) -> Vec<BootGap> {
    let device = |source: &str| match source.split_once('=') {
        Some((key @ ("UUID" | "LABEL" | "PARTUUID" | "PARTLABEL"), value)) => {
            Some(format!("/dev/disk/by-{}/{}", key.to_lowercase(), value.trim_matches('"')))
        }
        Some(_) | None => source.starts_with("/dev/").then(|| source.to_owned()),
    };
    let is_absent = |(source, point, options): &(&str, PathBuf, Vec<&str>)| {
        !options.iter().any(|it| ["nofail", "_netdev", "x-systemd.automount"].contains(it))
            && mounted.iter().all(|it| path_of(&it.mount) != *point)
            && device(source).is_some_and(|it| !exists(&path_of(&it)))
    };
    let all = entries(fstab).filter(is_absent);
    all.map(|it| BootGap::MissingDevice { point: text_of(it.1) }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_device_that_the_boot_waits_for_must_be_there() {
        let fstab = "UUID=1 /old ext4 defaults 0 2\nUUID=2 /usb ext4 nofail\n/dev/sdb /new xfs rw\n\
            UUID=3 none swap sw\n/dev/sr0 /cd iso9660 user,noauto\ntmpfs /cache tmpfs size=1g";
        let found = absent(fstab, &[], |it| it == Path::new("/dev/sdb"));
        assert_eq!(found, [BootGap::MissingDevice { point: "/old".to_owned() }]);
    }

    #[test]
    fn mount_has_the_name_that_systemd_gives_it() {
        assert_eq!(mounts::unit_of_mount("/srv/my-shop/.data"), r"srv-my\x2dshop-.data.mount");
    }

    #[test]
    fn mount_point_in_latin_1_is_found_in_both_tables() {
        let folder = tempfile::tempdir().unwrap();
        let (fstab, table) = (folder.path().join("fstab"), folder.path().join("self/mounts"));
        fs::create_dir(folder.path().join("self")).unwrap();
        fs::write(&fstab, b"/dev/a /caf\xe9 ext4 rw\n/dev/b /caf\xe8 ext4 rw\n").unwrap();
        fs::write(table, b"/dev/a /caf\xe9 nfs rw 0 0\n").unwrap();
        let mounted = node_system::facts::filesystems::read(folder.path()).unwrap();
        let gaps = absent(&without_comments([fstab].into_iter()), &mounted, |_| false);
        let [BootGap::MissingDevice { point }] = &gaps[..] else { panic!("{gaps:?}") };
        assert_eq!(mounts::unit_of_mount(point), r"caf\xe8.mount");
    }
}
