//! Builds the files of a container in the sandbox, as its next start would find them.
//!
//! A running container still sees a mounted file that an editor has replaced. So the mounts come from the host.
//! Its programs are not trusted. They never run as root, and outside of their folder lies only a read-only `/usr`.

use super::{look::command_line, sandbox::PROC_AND_DEVICES};
use crate::roots::has_only_safe_links;
use node_disk::file_names::{path_of, text_of};
use node_system::{
    access::NOBODY,
    facts::mounts,
    managers::engines::listing::Entry,
    services::{members, open_logs::is_log_path},
};
use std::{
    collections::BTreeMap,
    fs, io,
    path::{Component, Path, PathBuf},
};

const MOUNTS_MAX: usize = 40;

/// Its argument has further lines for `/etc/hosts`.
///
/// A link in the container could lead a mount out of it. So each mount point is made in the layer above its files.
const BEGINNING: &str = r#"set -e
PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
top=/dev/shm root=/dev/shm/root count=0
mount -n -t tmpfs -o size=64m,mode=755 none $top
mkdir $root $top/host
imitate() { chown --reference="$1" "$layer/$1" && chmod --reference="$1" "$layer/$1" || chmod 755 "$layer/$1"; } 2>/dev/null
folder() { mkdir -p "$layer/$1"; imitate "$1"; }
file() { : >"$layer/$1"; imitate "$1"; }
enter() { cd "$1"; layer=$top/$((count += 1)); mkdir $layer.work; folder .; }
cover() { mount -n -t overlay -o nodev,nosuid,lowerdir=.,upperdir=$layer,workdir=$layer.work overlay "$root$1"; }
"#;

/// A server may open its output by its name.
const END: &str = r#"for number in 1 2; do if [ -p /proc/self/fd/$number ]; then chmod a+w /proc/self/fd/$number; fi; done
for name in usr bin sbin lib lib64; do
    if [ -L /$name ]; then cp -P /$name $top; elif [ -d /$name ]; then mkdir $top/$name; mount -n --bind -o ro /$name $top/$name; fi
done
ln -s root/proc root/dev $top
cd $top
pivot_root . host
umount -n -l host
"#;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Point {
    Folder,
    File,
}

#[derive(Debug, Clone)]
pub(super) struct ContainerView {
    /// By the path inside. The first one is its root.
    mounts: BTreeMap<PathBuf, (PathBuf, Point)>,
    /// They are empty inside. The overlay would otherwise copy them.
    logs: Vec<PathBuf>,
    hosts: String,
    /// The user of the server, and then its groups. Empty for root.
    ids: Vec<u32>,
}

fn line(words: &[&str], path: &Path) -> String {
    format!("{} {}\n", words.join(" "), command_line(&[&text_of(path)]))
}

fn is_plain(path: &Path) -> bool {
    path.is_absolute() && path.components().all(|it| it != Component::ParentDir)
}

fn ids_of(proc: &Path, pid: i32) -> Vec<u32> {
    let status = members::text(proc, pid, "status");
    let numbers = |key: &'static str| {
        let values = status.lines().find_map(|it| it.strip_prefix(key)).unwrap_or_default();
        values.split_whitespace().filter_map(|it| it.parse().ok())
    };
    let all = numbers("Uid:").take(1).chain(numbers("Gid:").take(1)).chain(numbers("Groups:"));
    Some(Vec::from_iter(all))
        .filter(|it| matches!(it[..], [user, _, ..] if user != 0))
        .unwrap_or_default()
}

impl ContainerView {
    /// `pid` is its server. This call blocks.
    pub(super) fn of(container: &Entry, proc: &Path, pid: i32) -> io::Result<Self> {
        let root = (mounts::root_of(proc, pid)?, Point::Folder);
        let mut all = BTreeMap::from([(PathBuf::from("/"), root)]);
        let mounted = container.details.mounted_paths().into_iter().take(MOUNTS_MAX);
        for (inside, outside) in mounted.filter(|it| is_plain(it.0.as_ref())) {
            let real = Path::new(outside).canonicalize()?;
            if !has_only_safe_links(outside.as_ref()) {
                return Err(io::Error::other(format!("a user has chosen where {outside} leads")));
            }
            let point = match real.metadata()? {
                found if found.is_dir() => Point::Folder,
                found if found.is_file() => Point::File,
                _ => continue,
            };
            all.insert(inside.into(), (real, point));
        }
        let is_log = |it: &PathBuf| {
            is_plain(it) && is_log_path(&it.to_string_lossy()) && !all.contains_key(it)
        };
        let logs = members::written_files(proc, pid).filter(is_log).collect();
        let hosts = match container.details.hosts_path.as_str() {
            "" => String::new(),
            path => fs::read_to_string(path)?,
        };
        Ok(Self { mounts: all, logs, hosts, ids: ids_of(proc, pid) })
    }

    /// Makes the view, and then runs its standard input as a script, without the rights of root.
    pub(super) fn script(&self) -> String {
        let fixed =
            [("/proc", Point::Folder), ("/dev", Point::Folder), ("/etc/hosts", Point::File)];
        let points = Vec::from_iter(
            (self.mounts.iter().map(|(inside, (_, point))| (inside.as_path(), *point)))
                .chain(self.logs.iter().map(|it| (it.as_path(), Point::File)))
                .chain(fixed.map(|(path, point)| (Path::new(path), point))),
        );
        let mut script = BEGINNING.to_owned();
        for (inside, (outside, point)) in &self.mounts {
            if *point == Point::File {
                let target = format!("/dev/shm/root{}", text_of(inside));
                let source = command_line(&[&text_of(outside)]);
                script += &line(&["mount -n --bind -o ro", &source], &path_of(&target));
                continue;
            }
            script += &line(&["enter"], outside);
            for (path, point) in points.iter().filter(|(path, _)| path != inside) {
                let Ok(rest) = path.strip_prefix(inside) else { continue };
                let path = Path::new(".").join(rest);
                for folder in Vec::from_iter(path.ancestors().skip(1)).iter().rev().skip(2) {
                    script += &line(&["folder"], folder);
                }
                script += &line(&[if *point == Point::File { "file" } else { "folder" }], &path);
            }
            if inside.parent().is_none() {
                script += &line(&[r#"printf '%s\n' >$layer/etc/hosts "$1""#], self.hosts.as_ref());
            }
            script += &line(&["cover"], inside);
        }
        // If the server runs as root, its test runs as `nobody`, with access to all files of the view.
        let (ids, more) = match &self.ids[..] {
            [] => (&[NOBODY; 2][..], ",+dac_override"),
            own => (own, ""),
        };
        let groups = Vec::from_iter(ids[1..].iter().map(u32::to_string)).join(",");
        let rights = format!("-all,+sys_chroot,+net_bind_service{more}");
        format!(
            "{script}{PROC_AND_DEVICES}{END}exec setpriv --no-new-privs --reuid={} --regid={} --groups={groups} \
             --bounding-set={rights} --inh-caps={rights} --ambient-caps={rights} sh -s",
            ids[0], ids[1]
        )
    }

    /// Gives each mounted file in the output of a test the path that it has on the host.
    pub(super) fn with_paths_of_host(&self, output: &str) -> String {
        let is_in_path = |c: char| c.is_alphanumeric() || "/._-@+".contains(c);
        let of_host = |word: &str| {
            let (inside, (outside, _)) =
                self.mounts.iter().skip(1).rfind(|it| Path::new(word).starts_with(it.0))?;
            let rest = word.get(text_of(inside).trim_end_matches('/').len()..)?;
            Some(format!("{}{rest}", text_of(outside)))
        };
        let parts = output.split_inclusive(|c| !is_in_path(c)).map(|part| {
            let word = part.trim_end_matches(|c| !is_in_path(c));
            of_host(word).unwrap_or_else(|| word.to_owned()) + &part[word.len()..]
        });
        parts.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::{super::sandbox::SandboxRun, *};
    use node_system::access::Writer;
    use protocol_changes::TestRun;
    use std::process::Command;

    fn view(mounts: &[(&str, &Path)], ids: &[u32]) -> ContainerView {
        let one = |(inside, outside): &(&str, &Path)| {
            let point = if outside.is_file() { Point::File } else { Point::Folder };
            (PathBuf::from(inside), (outside.to_path_buf(), point))
        };
        let (logs, hosts) = (vec!["/srv/a.log".into()], "10.0.0.1 own".to_owned());
        ContainerView { mounts: mounts.iter().map(one).collect(), logs, hosts, ids: ids.into() }
    }

    #[test]
    fn error_names_the_file_on_the_host() {
        let mounts = [("/", "/image"), ("/etc/web", "/srv/web"), ("/etc/web/a", "/srv/b")];
        let view = view(&mounts.map(|(inside, outside)| (inside, Path::new(outside))), &[]);
        assert_eq!(
            view.with_paths_of_host(r#"in /etc/web/a:3, "/etc/web/ab", /etc/webs and /x/etc/web"#),
            r#"in /srv/b:3, "/srv/web/ab", /etc/webs and /x/etc/web"#
        );
    }

    #[tokio::test]
    #[ignore = "needs root"]
    async fn test_reads_the_container_but_changes_and_reaches_nothing() {
        let folder = tempfile::tempdir().unwrap();
        let shell = |script: &str| {
            let ran = Command::new("bash").args(["-ec", script]).current_dir(&folder).output();
            String::from_utf8(ran.ok().filter(|it| it.status.success()).unwrap().stdout).unwrap()
        };
        // The link at the mount point leads to the programs of the host.
        shell(
            "mkdir -p image/etc volume; ln -s /usr/bin image/srv; echo new >settings; echo old >volume/a.log
            cp -L --parents /bin/bash $(ldd /bin/bash | grep -o '/[^ ]*') image",
        );
        let before = shell("find . -printf '%p %s %T@\n'");
        let [image, volume, settings] =
            ["image", "volume", "settings"].map(|it| folder.path().join(it));
        let mounts = [("/", image.as_path()), ("/srv", &volume), ("/srv/in side/a", &settings)];
        let passes = async |ids: &[u32], script: &str| {
            let words = ["/bin/bash", "-ec", script].map(str::to_owned).into();
            let test = SandboxRun {
                container: Some(view(&mounts, ids)),
                variables: vec!["MODE=it's live".to_owned()],
                ..SandboxRun::new(words, Writer::Agent)
            };
            match test.run(Path::new("/proc"), &|_| false).await {
                TestRun::Passed => true,
                TestRun::Failed(_) => false,
                TestRun::Impossible(why) => panic!("{script}: {why}"),
            }
        };
        let reads = r#"[[ $(<'/srv/in side/a') = new && $(</etc/hosts) = *own && $MODE = "it's live" && ! -s /srv/a.log ]]; echo >/dev/stdout"#;
        assert!(passes(&[], &format!("{reads}; echo >/srv/b; echo >/etc/b; (($UID))")).await);
        assert!(passes(&[101, 101], &format!("{reads}; (($UID == 101))")).await);
        assert!(!passes(&[101, 101], "echo >/etc/b").await);
        assert!(!passes(&[], "echo >'/srv/in side/a'").await);
        let finds_host = format!(
            "[[ $(</proc/self/mountinfo) = *' /sys '* || -e /proc/1/root{} ]]",
            settings.display()
        );
        assert!(!passes(&[], &finds_host).await);
        assert_eq!(shell("find . -printf '%p %s %T@\n'"), before);
    }
}
