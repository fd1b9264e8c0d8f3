//! Runs a test so that it sees the files of the host, but can change nothing and reach nothing.
//!
//! Servers open their logs even for a test, so a read-only view would fail each of them. Instead, each file system gets an
//! overlay in memory, which vanishes afterward. A socket can't be reached through an overlay.

use super::{
    container_view::ContainerView,
    look::{blocking, command_line},
};
use node_disk::file_names::text_of;
use node_net::lookup;
use node_system::{
    access::Writer,
    environment::Environment,
    facts::mounts,
    process::{self, ExitReason, RunOptions},
};
use protocol::{document::command::Command, types::text::raw_bytes};
use protocol_changes::TestRun;
use regex::Regex;
use std::{collections::BTreeMap, path::Path, sync::LazyLock, time::Duration};
use tokio_util::sync::CancellationToken;

const TEST_WITHIN: Duration = Duration::from_secs(20);
const RESOLVE_WITHIN: Duration = Duration::from_secs(3);
const MOUNTS_MAX: usize = 40;
const NAMES_MAX: usize = 12;
const READY: &str = "-- the sandbox is ready --";

/// Its arguments are further lines for `/etc/hosts`, the script for the inside, and the mount points.
/// Nothing is written below `$root` before the `chroot`, because a link could lead out of it.
const OUTSIDE: &str = r#"set -e
PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
hosts=$1 inside=$2 top=/dev/shm root=/dev/shm/root count=0
shift 2
mount -n -t tmpfs -o size=64m none $top
mkdir $root
for point; do
    layer=$top/$((count += 1))
    if [ -f "$point" ]; then mount -n --bind -o ro "$point" "$root$point"; fi
    cd "$point" 2>/dev/null || continue
    mkdir $layer $layer.work
    chown --reference=. $layer
    chmod --reference=. $layer
    mount -n -t overlay -o lowerdir=.,upperdir=$layer,workdir=$layer.work overlay "$root$point" || [ "$point" != / ]
done
if [ -n "$hosts" ]; then
    { cat /etc/hosts; echo; echo "$hosts"; } >$top/hosts
    chmod 644 $top/hosts
    mount -n --bind $top/hosts $root/etc/hosts
fi
"#;

pub(super) const PROC_AND_DEVICES: &str = r#"mount -n -t proc proc $root/proc
for version in 4 6; do { echo 1 >$root/proc/sys/net/ipv$version/ip_nonlocal_bind; } 2>/dev/null || true; done
mount -n -o remount,bind,ro $root/proc
mount -n -t tmpfs -o size=1m,mode=755 none $root/dev
for name in null zero random urandom; do : >$root/dev/$name; mount -n --bind /dev/$name $root/dev/$name; done
ln -s /proc/self/fd $root/dev/fd
ln -s fd/1 $root/dev/stdout
ln -s fd/2 $root/dev/stderr
"#;

const ENTRY: &str = r#"exec chroot $root setpriv --no-new-privs --inh-caps=-all \
    --bounding-set=-all,+chown,+dac_override,+fowner,+setuid,+setgid,+net_bind_service sh -c "$inside"
"#;

#[derive(Debug, Clone)]
pub(super) struct SandboxRun {
    pub(super) words: Vec<String>,
    pub(super) user: Writer,
    /// Each as `NAME=VALUE`.
    pub(super) variables: Vec<String>,
    pub(super) folder: String,
    /// They are empty inside. The overlay would otherwise copy them.
    pub(super) logs: Vec<String>,
    /// A file that has another text inside.
    pub(super) replaced: Option<(String, String)>,
    /// It replaces the files of the host, the `user` and the `logs`.
    pub(super) container: Option<ContainerView>,
}

impl SandboxRun {
    pub(super) fn new(words: Vec<String>, user: Writer) -> Self {
        let (variables, logs) = Default::default();
        Self {
            words,
            user,
            variables,
            folder: "/".to_owned(),
            logs,
            replaced: None,
            container: None,
        }
    }

    /// A failure has the whole output. The sandbox has no DNS, so it gets each name that the host can resolve, or that `is_container`.
    pub(super) async fn run(
        &self,
        proc: &Path,
        is_container: &(dyn Fn(&str) -> bool + Sync),
    ) -> TestRun {
        let proc = proc.to_owned();
        let points = blocking(move || Ok(mounts::points_with_files(&proc)?));
        let points = match points.await.flatten() {
            Ok(all) => Vec::from_iter(all.iter().map(text_of).take(MOUNTS_MAX)),
            Err(why) => return TestRun::Impossible(why.to_string()),
        };
        let mut hosts = String::new();
        for _ in 0..NAMES_MAX {
            let run = self.run_once(&points, &hosts).await;
            let TestRun::Failed(output) = &run else { return run };
            let Some(name) = unresolved_in(output) else { return run };
            let target = format!("{}:1", if is_container(name) { "127.0.0.1" } else { name });
            let found = tokio::time::timeout(RESOLVE_WITHIN, lookup(&target)).await;
            match found.map(|all| all.ok()?.into_iter().next()) {
                Ok(Some(address)) if !hosts.contains(&format!(" {name}\n")) => {
                    hosts += &format!("{} {name}\n", address.ip());
                }
                Ok(None) => return run,
                Ok(Some(_)) | Err(_) => break,
            }
        }
        TestRun::Impossible("it needs a name server".to_owned())
    }

    fn inside(&self) -> String {
        let word = |text: &str| command_line(&[text]);
        let logs = self.logs.iter().map(|it| format!("true >{}\n", word(it)));
        let replaced = self.replaced.iter().map(|(path, _)| format!("cat >{}\n", word(path)));
        let words = [self.user.command(), self.words.clone()].concat();
        format!(
            "{}cd {}\necho {READY}\nexec {} </dev/null",
            String::from_iter(logs.chain(replaced)),
            word(&self.folder),
            command_line(&Vec::from_iter(words.iter().map(String::as_str)))
        )
    }

    fn pairs(&self) -> impl Iterator<Item = (&str, &str)> {
        self.variables.iter().filter_map(|it| it.split_once('='))
    }

    /// The variables are set last, because the programs before run as root.
    fn inside_container(&self) -> String {
        let is_name = |name: &str| {
            !name.starts_with(|c: char| c.is_ascii_digit())
                && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
        };
        let pairs = self.pairs().filter(|(name, _)| !name.is_empty() && is_name(name));
        let exports = pairs.map(|(name, it)| format!("export {name}={}\n", command_line(&[it])));
        let words = Vec::from_iter(self.words.iter().map(String::as_str));
        format!(
            "set -- $(command -v unshare)\n{}echo {READY}\nexec $1 --root=/root --wd={} {} </dev/null\n",
            String::from_iter(exports),
            command_line(&[&self.folder]),
            command_line(&words)
        )
    }

    async fn run_once(&self, points: &[String], hosts: &str) -> TestRun {
        let launcher =
            "nice unshare --mount --net --ipc --uts --pid --fork --kill-child /bin/sh -c";
        let mut words = Vec::from_iter(launcher.split(' ').map(str::to_owned));
        let mut variables = BTreeMap::new();
        let input = if let Some(view) = &self.container {
            words.extend([&view.script(), "sandbox", hosts].map(str::to_owned));
            raw_bytes(&self.inside_container()).into_owned()
        } else {
            let script = [OUTSIDE, PROC_AND_DEVICES, ENTRY].concat();
            words.extend([&script, "sandbox", hosts, &self.inside()].map(str::to_owned));
            words.extend_from_slice(points);
            let pairs =
                self.pairs().filter(|(name, _)| *name != "PATH" && !name.contains([' ', '#']));
            variables.extend(pairs.map(|(name, it)| (name.to_owned(), it.to_owned())));
            self.replaced.as_ref().map(|(_, text)| text.clone().into_bytes()).unwrap_or_default()
        };
        let command = Command::Argv(words);
        let options = RunOptions { input, kill_leftovers: true, ..RunOptions::new(TEST_WITHIN) };
        let ran = process::run(
            &command,
            &Environment::from(variables),
            options,
            &CancellationToken::new(),
        )
        .await;
        match (ran.output.split_once(READY), &ran.end) {
            (None, _) => {
                let why =
                    ran.output.lines().next().map_or_else(|| ran.end.to_string(), str::to_owned);
                TestRun::Impossible(format!("the host can't make one ({why})"))
            }
            (Some(_), ExitReason::Exited(0)) => TestRun::Passed,
            (Some((_, output)), _) if output.contains("No space left") => {
                TestRun::Impossible("it writes too much".to_owned())
            }
            (Some((_, output)), ExitReason::Exited(code)) if !(126..=127).contains(code) => {
                let translated = self.container.as_ref().map(|it| it.with_paths_of_host(output));
                TestRun::Failed(translated.as_deref().unwrap_or(output).trim().to_owned())
            }
            (Some(_), end) => TestRun::Impossible(end.to_string()),
        }
    }
}

fn unresolved_in(output: &str) -> Option<&str> {
    static NAME: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r#"(?i-u)(?:host not found|resolve)[a-z ]*["' ]([a-z0-9][a-z0-9._-]*)[:"']"#)
            .expect("the tests use it")
    });
    Some(NAME.captures(output)?.get(1)?.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{fs, net::TcpListener, os::unix::net::UnixListener};

    async fn run(script: &str, change: impl FnOnce(&mut SandboxRun)) -> TestRun {
        let mut test =
            SandboxRun::new(["bash", "-c", script].map(str::to_owned).into(), Writer::Agent);
        change(&mut test);
        test.run(Path::new("/proc"), &|_| false).await
    }

    #[tokio::test]
    #[ignore = "needs root"]
    async fn test_reads_the_host_but_changes_and_reaches_nothing() {
        let folder = tempfile::tempdir().unwrap();
        let top = folder.path().display().to_string();
        for name in ["settings", "log"] {
            fs::write(folder.path().join(name), "real").unwrap();
        }
        let _socket = UnixListener::bind(folder.path().join("socket")).unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let (port, own) = (listener.local_addr().unwrap().port(), std::process::id());
        let writes = format!(
            "cd {top} && grep -q real settings && test ! -s log && echo a >settings && mkdir new"
        );
        assert_eq!(run(&writes, |it| it.logs = vec![format!("{top}/log")]).await, TestRun::Passed);
        let earlier = Some((format!("{top}/settings"), "earlier".to_owned()));
        assert_eq!(
            run(&format!("grep earlier {top}/settings"), |it| it.replaced = earlier).await,
            TestRun::Passed
        );
        for escape in [
            format!("echo >/dev/tcp/127.0.0.1/{port}"),
            format!("socat /dev/null UNIX-CONNECT:{top}/socket"),
            format!("kill -0 {own}"),
            "mount -t tmpfs none /mnt || exit 1".to_owned(),
            "cat /proc/sys/kernel/hostname >/proc/sys/kernel/hostname".to_owned(),
        ] {
            assert!(matches!(run(&escape, |_| {}).await, TestRun::Failed(_)), "{escape}");
        }
        assert_eq!(run("test $UID = 65534", |it| it.user = Writer::Unclear).await, TestRun::Passed);
        for name in ["settings", "log"] {
            assert_eq!(fs::read_to_string(folder.path().join(name)).unwrap(), "real");
        }
        assert_eq!(fs::read_dir(&top).unwrap().count(), 3);
    }

    #[test]
    fn name_that_a_server_could_not_resolve_is_found() {
        let nginx = r#"[emerg] host not found in upstream "api.example:80" in /etc/nginx/a.conf:3"#;
        assert_eq!(unresolved_in(nginx), Some("api.example"));
        assert_eq!(unresolved_in("'server a/b' : could not resolve address 'db-1'."), Some("db-1"));
        assert_eq!(unresolved_in(r#"unknown directive "resolverr" in a.conf:1"#), None);
    }
}
