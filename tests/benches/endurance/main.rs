//! Three real agents under load get 500 kills, 150 damaged files, 50 restored copies and 25 power
//! failures, in random order. No acknowledged write may be lost, and no step may run twice.
//!
//! The argument is the share of these faults in percent. Needs root and the package xfsprogs.

#![allow(clippy::print_stdout, reason = "a benchmark prints its results")]

mod checker;
mod disk;

use anyhow::{Context, Result, ensure};
use disk::Disk;
use rand::{
    random_range,
    seq::{IndexedRandom, SliceRandom},
};
use std::{fs, iter, path::Path, thread, time::Duration};
use tests::{Host, Mesh, web::pipe};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fault {
    Kill,
    DamagedFile,
    RestoredCopy,
    /// On all hosts at once.
    PowerFailure,
}

const FAULTS: [(Fault, usize); 4] = [
    (Fault::Kill, 500),
    (Fault::DamagedFile, 150),
    (Fault::RestoredCopy, 50),
    (Fault::PowerFailure, 25),
];

const FILES: [&str; 8] = [
    "raft/wal",
    "raft/log/db",
    "raft/log/conf",
    "raft/witness",
    "raft/FORMAT",
    "replica",
    "memory",
    "hosts",
];

fn main() -> Result<()> {
    let percent = std::env::args().skip(1).find(|word| word != "--bench");
    let percent: usize = percent.map_or(Ok(100), |word| word.parse()).context("a percentage")?;
    let counts = FAULTS.map(|(fault, count)| (fault, (count * percent).div_ceil(100)));
    let mut faults: Vec<Fault> =
        counts.into_iter().flat_map(|(fault, count)| iter::repeat_n(fault, count)).collect();
    faults.shuffle(&mut rand::rng());

    let mut mesh = Mesh::empty()?;
    let (folder, disk) = (mesh.folder(), Disk::create(&mesh.folder())?);
    for name in ["h1", "h2", "h3"] {
        mesh.add_host(Host::new(&disk.mounted_at, name)?, "")?;
    }
    mesh.settled()?;
    mesh.apply(&checker::DOCUMENTS.replace("FOLDER", &folder.to_string_lossy()))?;
    fs::write(folder.join("executions"), "")?;
    for host in &mut mesh.hosts {
        host.stop()?;
        copy(&host.data, &folder.join(&host.name))?;
        host.start()?;
    }
    let key = mesh.key();
    let (mut acknowledged, mut steps) = (Vec::new(), 0);
    checker::heal(&mesh, &key)?;
    for (round, fault) in (1..).zip(&faults) {
        let victim = random_range(0..3);
        let (name, other) = (mesh[victim].name.clone(), &mesh[random_range(0..3)]);
        println!(
            "{round}/{}: {fault:?} on {name}, after {} writes and {steps} steps",
            faults.len(),
            acknowledged.len()
        );
        let through = Host::at(&disk.mounted_at, &other.name, other.address);
        acknowledged.extend(thread::scope(|scope| {
            let load = scope.spawn(|| checker::load(&through, &name, &key, round));
            thread::sleep(Duration::from_millis(random_range(0..300)));
            inject(&mut mesh, &disk, victim, *fault).with_context(|| diagnosis(&mesh))?;
            load.join().ok().context("the load panicked")
        })?);
        checker::heal(&mesh, &key).with_context(|| diagnosis(&mesh))?;
        steps = checker::check(&mesh, victim, &acknowledged).with_context(|| diagnosis(&mesh))?;
    }
    for host in 0..3 {
        steps = checker::check(&mesh, host, &acknowledged)?;
    }
    ensure!(steps > 0 && !acknowledged.is_empty(), "there was no load");
    println!("{counts:?}: all {} writes were kept, and {steps} steps ran once", acknowledged.len());
    Ok(())
}

/// The status of each host, and the end of its log. The logs are on the disk that this run deletes.
fn diagnosis(mesh: &Mesh) -> String {
    let describe = |host: &Host| {
        let status = host.ok(&["status"]).unwrap_or_else(|error| error.to_string());
        let log = pipe("tail", &["-n", "40", &host.log().to_string_lossy()], "");
        format!("\n== {}\n{status}\n{}", host.name, log.unwrap_or_default())
    };
    mesh.hosts.iter().map(describe).collect()
}

fn inject(mesh: &mut Mesh, disk: &Disk, victim: usize, fault: Fault) -> Result<()> {
    if fault == Fault::PowerFailure {
        disk.cut_power()?;
        mesh.hosts.iter_mut().try_for_each(Host::kill)?;
        disk.reboot()?;
        return mesh.hosts.iter_mut().try_for_each(Host::start);
    }
    let old_copy = mesh.folder().join(&mesh[victim].name);
    let host = &mut mesh.hosts[victim];
    host.kill()?;
    match fault {
        Fault::DamagedFile => damage(&host.data)?,
        Fault::RestoredCopy => copy(&old_copy, &host.data)?,
        Fault::Kill if rand::random_ratio(1, 5) => copy(&host.data, &old_copy)?,
        Fault::Kill | Fault::PowerFailure => {}
    }
    host.start()
}

/// Flips a bit, zeroes a page, or cuts off the end of a file.
fn damage(data: &Path) -> Result<()> {
    let files = FILES.iter().filter_map(|name| Some((name, fs::read(data.join(name)).ok()?)));
    let files: Vec<_> = files.filter(|(_, bytes)| !bytes.is_empty()).collect();
    let (name, mut bytes) = files.choose(&mut rand::rng()).context("a file")?.clone();
    let at = random_range(0..bytes.len());
    match random_range(0..3) {
        0 => bytes[at] ^= 1,
        1 => bytes[at / 4096 * 4096..].iter_mut().take(4096).for_each(|byte| *byte = 0),
        _ => bytes.truncate(at),
    }
    println!("  {name} at byte {at}");
    fs::write(data.join(name), bytes)?;
    Ok(fs::File::open(data.join(name))?.sync_all()?)
}

/// Copies a data directory without its quarantined stores. The copy survives a power failure.
fn copy(from: &Path, to: &Path) -> Result<()> {
    let script = r#"rm -rf "$0"/raft.quarantine-* "$1" && cp -a "$0" "$1" && find "$1" -type f,d -exec sync {} +"#;
    pipe("sh", &["-c", script, &from.to_string_lossy(), &to.to_string_lossy()], "").map(drop)
}
