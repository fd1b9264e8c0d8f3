//! Tests with facts of this host and of a fake one.

use super::*;
use crate::{HostError, HostResult};
use std::net::TcpListener;

#[tokio::test]
async fn this_process_is_in_the_process_table() {
    let facts = Facts::default();
    let all = facts.processes().await;
    let all = all.as_ref().as_ref().unwrap();
    let pid = i32::try_from(std::process::id()).unwrap();
    let own = all.iter().find(|process| process.pid == pid).unwrap();
    let program = std::env::args().next().unwrap();
    assert!(own.command.starts_with(&program), "{own:?}");
    assert_eq!(own.uid, rustix::process::getuid().as_raw());
    assert!(own.rss_bytes > 1 << 20 && !own.is_dead(), "{own:?}");
    assert!(all.windows(2).all(|two| two[0].pid < two[1].pid));
}

#[tokio::test]
async fn a_listening_socket_is_found() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let local = listener.local_addr().unwrap();
    // The kernel can skip or repeat an entry while other sockets open and close.
    for _ in 0..100 {
        let sockets = Facts::default().sockets().await;
        let own = sockets.as_ref().as_ref().unwrap().iter().filter(|socket| socket.local == local);
        // Other sockets can have the same port.
        if own.filter(|own| (own.protocol, own.state) == ("tcp", "listen")).count() == 1 {
            return;
        }
    }
    panic!("{local} is not listed once");
}

#[tokio::test]
async fn root_filesystem_usage_matches_df() {
    let facts = Facts::default();
    let mounts = facts.filesystems().await;
    let root =
        mounts.as_ref().as_ref().unwrap().iter().rfind(|fs| fs.mount == "/").unwrap().clone();
    let space = root.space.unwrap();
    assert!(space.used_percent <= 100 && space.used_bytes > 0, "{space:?}");
    let df = std::process::Command::new("df").args(["--output=pcent", "/"]).output().unwrap();
    let df = String::from_utf8(df.stdout).unwrap();
    let shown: i64 = df.lines().last().unwrap().trim().trim_end_matches('%').parse().unwrap();
    // Other processes may write to this disk between the two measurements.
    assert!((shown - i64::from(space.used_percent)).abs() <= 1, "{df} {space:?}");
}

#[tokio::test(start_paused = true)]
async fn concurrent_and_repeated_queries_share_one_collection() {
    let facts = Facts::default();
    let asking: Vec<_> = (0..10)
        .map(|_| {
            let facts = facts.clone();
            tokio::spawn(async move { facts.processes().await })
        })
        .collect();
    for asked in asking {
        assert!(asked.await.unwrap().is_ok());
    }
    assert_eq!(facts.collections(), 1);
    for _ in 0..10 {
        facts.processes().await;
    }
    assert_eq!(facts.collections(), 1);
    tokio::time::advance(FRESH / 2).await;
    facts.forget();
    facts.processes().await;
    assert_eq!(facts.collections(), 2, "the host was changed meanwhile");
    tokio::time::sleep(FRESH).await;
    facts.processes().await;
    assert_eq!(facts.collections(), 3, "it was too long ago");
}

#[tokio::test]
async fn timed_out_collection_is_reused_by_the_next_query() {
    let folder = tempfile::tempdir().unwrap();
    let pipe = folder.path().join("hangs");
    rustix::fs::mknodat(
        rustix::fs::CWD,
        &pipe,
        rustix::fs::FileType::Fifo,
        rustix::fs::Mode::RWXU,
        0,
    )
    .unwrap();
    let facts = Facts::default();
    let slot: Arc<Shared<HostResult<String>>> = Arc::default();
    for _ in 0..5 {
        let path = pipe.clone();
        // Reading a pipe that has no writer hangs in the kernel, like a dead network mount.
        let look = facts.collect(&slot, Duration::ZERO, move || {
            fs::read_to_string(path).map_err(HostError::from)
        });
        assert!(tokio::time::timeout(Duration::from_millis(20), look).await.is_err());
    }
    assert_eq!(facts.collections(), 1, "one thread hangs, not five");
    fs::write(&pipe, "back").unwrap();
    let found = facts.collect(&slot, Duration::ZERO, || Err("not asked".to_owned().into())).await;
    assert_eq!(found.as_ref().as_ref().unwrap(), "back");
}

#[tokio::test]
async fn units_come_from_systemctl_and_are_an_error_without_systemd() {
    let folder = tempfile::tempdir().unwrap();
    let systemctl = folder.path().join("systemctl");
    test_support::write_script(
        &systemctl,
        "#!/bin/sh\nprintf 'Id=a.service\\nLoadState=loaded\\nActiveState=active\\nSubState=running\\n\
         \\nId=b.timer\\nLoadState=loaded\\nActiveState=failed\\nSubState=failed\\n'\n",
    ).unwrap();
    let systemctl = systemctl.to_string_lossy().into_owned();
    let places = Places { systemd: folder.path().into(), systemctl, ..Places::default() };
    let units = Facts::of(places.clone()).units().await;
    let units = units.as_ref().as_ref().unwrap();
    assert_eq!(units.len(), 2);
    assert_eq!((units[0].name.as_str(), units[0].sub.as_str()), ("a.service", "running"));
    assert_eq!((units[1].name.as_str(), units[1].active.as_str()), ("b.timer", "failed"));
    let elsewhere = Places { systemd: folder.path().join("none"), ..places };
    let none = Facts::of(elsewhere).as_json(FactKind::Units).await;
    assert_eq!(none, serde_json::json!({ "error": "this host is not run by systemd" }));
}

#[test]
fn process_is_found_whatever_bytes_its_name_and_cgroups_have() {
    let proc = tempfile::tempdir().unwrap();
    let own = proc.path().join("7");
    fs::create_dir(&own).unwrap();
    // Each field has its number in proc(5).
    let fields: Vec<String> = (4..=52).map(|number| number.to_string()).collect();
    fs::write(own.join("stat"), [b"7 (a\xff) \nb) S ", fields.join(" ").as_bytes()].concat())
        .unwrap();
    fs::write(own.join("cgroup"), b"2:cpu:/\xff\nbad\n1:name=systemd:/a\n0::/b:c\n").unwrap();
    let found = processes::one(proc.path(), 7).unwrap();
    assert_eq!((found.name.as_str(), found.parent, found.threads), ("a\u{fffd}) \nb", 4, 20));
    assert_eq!(processes::exit_status(proc.path(), 7), Some(52));
    assert_eq!(processes::cgroups(proc.path(), 7), ["/a", "/b:c"]);
}

#[test]
fn bad_line_hides_no_other_socket() {
    let proc = tempfile::tempdir().unwrap();
    fs::create_dir(proc.path().join("net")).unwrap();
    for (file, state) in [("net/tcp", "0A"), ("net/udp", "07")] {
        let line = format!("0: 00000000:0035 00000000:0000 {state} 0:3 0:0 0 33 0 99");
        fs::write(proc.path().join(file), format!("heading\nbad\n{line}\n")).unwrap();
    }
    let all = sockets::read(proc.path()).unwrap();
    let found: Vec<_> = all.iter().map(|one| (one.state, one.local.port(), one.inode)).collect();
    assert_eq!(found, [("listen", 53, 99), ("open", 53, 99)]);
    assert_eq!(sockets::listeners(proc.path()), [(all[0].clone(), 3)]);
}

#[test]
fn client_of_the_log_has_no_address_but_a_server_has_one() {
    use std::{
        os::{fd::OwnedFd, unix::net::UnixDatagram},
        process::Command,
    };
    let folder = tempfile::tempdir().unwrap();
    let server = UnixDatagram::bind(folder.path().join("log")).unwrap();
    let client = UnixDatagram::unbound().unwrap();
    client.connect(folder.path().join("log")).unwrap();
    for (socket, expected) in [(client, false), (server, true)] {
        let mut child =
            Command::new("sleep").arg("60").stdin(OwnedFd::from(socket)).spawn().unwrap();
        // The kernel can skip a socket while other tests change its table.
        let is_right = (0..100).any(|_| {
            sockets::has_address(Path::new("/proc"), child.id().cast_signed()) == expected
        });
        child.kill().unwrap();
        child.wait().unwrap();
        assert!(is_right, "{expected}");
    }
}

#[test]
fn file_system_that_has_aborted_is_told_from_one_that_is_mounted_read_only() {
    let proc = tempfile::tempdir().unwrap();
    fs::create_dir(proc.path().join("self")).unwrap();
    for (mount, own, expected) in [
        ("rw", "rw,errors=remount-ro", false),
        ("ro", "ro", false),
        ("rw", "ro", true),
        ("rw", "rw,abort,emergency_ro", true),
    ] {
        let line = format!("9 1 7:0 / /data {mount},relatime - ext4 image {own}\n");
        fs::write(proc.path().join("self/mountinfo"), &line).unwrap();
        assert_eq!(
            mounts::has_aborted(proc.path(), Path::new("/data")).unwrap(),
            expected,
            "{line}"
        );
    }
}

#[test]
fn only_a_volume_of_the_boot_is_permanent() {
    let fstab = "a /my\\040data/ ext4 nofail\n#b /old ext4 defaults\nc /usb vfat user,noauto";
    let found =
        ["/my data", "/old", "/usb"].map(|point| mounts::is_permanent(fstab, Path::new(point)));
    assert_eq!(found, [true, false, false]);
}
