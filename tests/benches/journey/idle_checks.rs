//! Compares idle agents with as many agents of serf, first without checks and then with 20.

use crate::{
    crash::Running,
    figures::{self, Figures},
    idle::mebibytes,
};
use anyhow::{Context, Result};
use serde_json::json;
use std::{
    fs,
    io::{Read, Write},
    net::TcpListener,
    process::{Command, Stdio},
    time::{Duration, Instant},
};
use tests::{Mesh, until};

/// Connections from the start of a mesh stay open for two minutes.
const WARM_UP: Duration = Duration::from_secs(130);

/// Two runs of each check.
const WINDOW: Duration = Duration::from_secs(60);

pub(crate) fn measure(mesh: &Mesh, figures: &mut Figures) -> Result<()> {
    let free = || Ok::<_, anyhow::Error>(TcpListener::bind("127.0.0.1:0")?.local_addr()?);
    let (first, mut serf) = (free()?, Vec::new());
    for number in 0..mesh.hosts.len() {
        let mut command = Command::new("serf");
        command
            .args(["agent", &format!("-node=s{number}"), &format!("-rpc-addr={}", free()?)])
            .stdout(Stdio::null());
        command.arg(format!("-bind={}", if number == 0 { first } else { free()? }));
        command.args((number > 0).then(|| format!("-join={first}")));
        serf.push(Running(command.spawn().context("starting serf: install the package `serf`")?));
        until("serf listens", || std::net::TcpStream::connect(first).ok())?;
    }
    let ours = mesh.hosts.iter().map(|host| host.pid()).collect::<Result<Vec<u32>>>()?;
    let theirs: Vec<u32> = serf.iter().map(|agent| agent.0.id()).collect();
    std::thread::sleep(WARM_UP);
    compare(0, [&ours, &theirs], figures)?;
    mesh.apply(&documents(mesh, theirs[0])?)?;
    until("all checks pass", || {
        mesh[0].status()?["hosts"]
            .as_array()?
            .iter()
            .all(|host| host["health"] == "passing")
            .then_some(())
    })?;
    std::thread::sleep(WINDOW / 6);
    compare(20, [&ours, &theirs], figures)
}

/// Checks of most built-in kinds. The server that they ask is a thread of this program.
fn documents(mesh: &Mesh, pid: u32) -> Result<String> {
    let server = TcpListener::bind("127.0.0.1:0")?;
    let address = server.local_addr()?;
    std::thread::spawn(move || {
        for mut stream in server.incoming().flatten() {
            if stream.read(&mut [0; 1_024]).is_ok_and(|length| length > 0) {
                drop(stream.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok"));
            }
        }
    });
    let file = mesh.folder().join("serf.pid");
    fs::write(&file, format!("{pid}\n"))?;
    let file = file.display();
    let kinds = [
        (4, format!("http = 'http://{address}/'")),
        (3, format!("tcp = '{address}'")),
        (2, "process = 'serf'".to_owned()),
        (2, format!("process = {{ pidfile = '{file}', memory_warn = '1GiB' }}")),
        (2, "disk = { path = '/', fail = 100 }".to_owned()),
        (1, format!("file = '{file}'")),
        (1, format!("log = {{ path = '{file}', matches = 'ERROR' }}")),
        (1, "memory = {}".to_owned()),
        (1, "swap = {}".to_owned()),
        (1, "load = { fail = 100 }".to_owned()),
        (1, "cpu = { fail = 100 }".to_owned()),
        (1, "link = 'lo'".to_owned()),
    ];
    let all = kinds.iter().flat_map(|(count, lines)| std::iter::repeat_n(lines, *count));
    Ok(all
        .enumerate()
        .map(|(number, lines)| format!("[[check]]\nname = 'c{number}'\n{lines}\n"))
        .collect())
}

/// Prints the medians.
fn compare(checks: u32, pids: [&[u32]; 2], figures: &mut Figures) -> Result<()> {
    let times = || {
        pids.iter()
            .map(|pids| pids.iter().map(|pid| cpu_time(*pid)).collect())
            .collect::<Result<Vec<Vec<Duration>>>>()
    };
    let (began, before) = (Instant::now(), times()?);
    std::thread::sleep(WINDOW);
    let (after, seconds) = (times()?, began.elapsed().as_secs_f64());
    let median = |mut all: Vec<f64>| {
        all.sort_by(f64::total_cmp);
        all[all.len() / 2]
    };
    for (place, name) in ["hearten", "serf"].into_iter().enumerate() {
        let used = after[place]
            .iter()
            .zip(&before[place])
            .map(|(after, before)| (*after - *before).as_secs_f64() / seconds * 100.0);
        let memory = |key| {
            let all = pids[place].iter().map(|pid| mebibytes(&format!("/proc/{pid}/status"), key));
            all.collect::<Result<_>>().map(median)
        };
        // The rest of the resident memory is code, which the kernel can drop and read again.
        let (percent, resident, data) =
            (median(used.collect()), memory("VmRSS:")?, memory("RssAnon:")?);
        println!(
            "{name:<8} {checks:>2} checks   {percent:.3} % of a core   {resident:.1} MiB resident   \
             {data:.1} MiB data   load {}",
            figures::load_average()
        );
        figures.keep(json!({
            "program": name, "checks": checks, "cpu_percent": percent,
            "resident_mib": resident, "data_mib": data,
        }))?;
    }
    Ok(())
}

/// The time of all threads, also of those that have ended. The kernel counts it in steps of 10 ms.
fn cpu_time(pid: u32) -> Result<Duration> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat"))?;
    let fields = stat.rsplit_once(") ").context("a process has a state")?.1.split(' ');
    let ticks = fields.skip(11).take(4).map(str::parse::<u64>).sum::<Result<u64, _>>()?;
    Ok(Duration::from_millis(ticks * 1_000 / rustix::param::clock_ticks_per_second()))
}
