//! Compares durable writes with etcd: three voters each, the same disk and the same client, in turns.
//!
//! Each client sends one request after the other to the leader. Hearten stores the start or the end of
//! an alert. etcd stores a key through its JSON gateway. Any refused request ends the run.
//!
//! Afterward, a voter that has missed too many writes has to catch up under load.
//!
//! The arguments are the numbers of clients. Default: 1, 16 and 64.

#![allow(clippy::print_stdout, reason = "a benchmark prints its results")]

mod client;
mod etcd;

use anyhow::{Context, Result, ensure};
use client::Client;
use protocol::types::time::Timestamp;
use std::{
    fs,
    sync::atomic::{AtomicU64, Ordering},
    thread,
    time::{Duration, Instant, UNIX_EPOCH},
};
use tests::{Host, Mesh, until};

const ROUNDS: usize = 5;
const ROUND: Duration = Duration::from_secs(3);

/// More than the leader keeps in its log.
const MISSED_ENTRIES: u64 = 12_000;

/// Writes the start of the item with this number, or its end.
type Write = fn(&mut Client, u64, bool) -> Result<()>;

#[derive(Clone, Copy)]
struct Round {
    per_second: f64,
    median: Duration,
    p99: Duration,
}

fn main() -> Result<()> {
    let counts = std::env::args().skip(1).filter(|word| word != "--bench").map(|word| word.parse());
    let counts: Vec<usize> = counts.collect::<Result<_, _>>().context("a number of clients")?;
    let mut mesh = without_rate_limit()?;
    let etcd = etcd::Etcd::start(&mesh.folder())?;
    println!("clients  system   writes/s     median        p99  ratio");
    for clients in if counts.is_empty() { vec![1, 16, 64] } else { counts } {
        let (mut theirs, mut ours) = (Vec::new(), Vec::new());
        for _ in 0..ROUNDS {
            theirs.push(round(etcd.leader()?, clients, put_key)?);
            let leader = mesh.leader()?;
            ours.push(round(mesh[leader].http.context("a port")?, clients, send_alert)?);
        }
        let [theirs, ours] = [theirs, ours].map(|mut rounds| {
            rounds.sort_by(|one, other| one.per_second.total_cmp(&other.per_second));
            rounds[ROUNDS / 2]
        });
        for (name, Round { per_second, median, p99 }) in [("etcd", theirs), ("hearten", ours)] {
            let [median, p99] = [median, p99].map(|time| time.as_secs_f64() * 1e3);
            let ratio = per_second / theirs.per_second;
            println!("{clients:7}  {name:8}{per_second:9.0}{median:8.2} ms{p99:8.2} ms{ratio:7.2}");
        }
    }
    drop(etcd);
    catch_up(&mut mesh)
}

/// Measures how long a voter needs for a snapshot. The transfer must not cause an election.
fn catch_up(mesh: &mut Mesh) -> Result<()> {
    let (leader, behind) = (mesh.leader()?, mesh.follower()?);
    let port = mesh[leader].http.context("a port")?;
    let term = |host: &Host| host.status().map(|status| status["term"].clone()).context("a status");
    let before = term(&mesh[leader])?;
    mesh.hosts[behind].kill()?;
    // With one client, each write is one log entry.
    let mut client = Client::connect(port)?;
    for number in u64::MAX - MISSED_ENTRIES / 2..u64::MAX {
        [false, true].into_iter().try_for_each(|is_end| send_alert(&mut client, number, is_end))?;
    }
    mesh.apply("[limits]\nat_once = 2\n")?;
    let (took, load) = thread::scope(|scope| {
        let (load, began) = (scope.spawn(|| round(port, 16, send_alert)), Instant::now());
        mesh.hosts[behind].start()?;
        until("it has caught up", || mesh[behind].revision().ok().filter(|has| *has == 1))?;
        anyhow::Ok((began.elapsed(), load.join().ok().context("the load panicked")??))
    })?;
    ensure!(term(&mesh[leader])? == before, "there was an election");
    println!(
        "\na voter caught up with {MISSED_ENTRIES} entries in {took:.2?}, at {:.0} writes/s",
        load.per_second
    );
    Ok(())
}

/// Starts three voters. All clients have one address, and etcd has no rate limit either.
fn without_rate_limit() -> Result<Mesh> {
    let mut mesh = Mesh::with_http(3)?;
    for host in &mut mesh.hosts {
        let path = host.data.join("hearten.toml");
        let config = fs::read_to_string(&path)?;
        fs::write(path, format!("http_requests_per_second = 1000000\n{config}"))?;
        host.stop()?;
        host.start()?;
    }
    mesh.settled()?;
    Ok(mesh)
}

fn round(port: u16, clients: usize, write: Write) -> Result<Round> {
    static NEXT: AtomicU64 = AtomicU64::new(0);
    let began = Instant::now();
    let client = move || {
        let (mut client, mut times) = (Client::connect(port)?, Vec::new());
        while began.elapsed() < ROUND {
            let number = NEXT.fetch_add(1, Ordering::Relaxed);
            for is_end in [false, true] {
                let sent = Instant::now();
                write(&mut client, number, is_end)?;
                times.push(sent.elapsed());
            }
        }
        anyhow::Ok(times)
    };
    let mut times = Vec::new();
    for client in (0..clients).map(|_| thread::spawn(client)).collect::<Vec<_>>() {
        times.extend(client.join().ok().context("a client panicked")??);
    }
    let per_second = f64::from(u32::try_from(times.len())?) / began.elapsed().as_secs_f64();
    times.sort();
    Ok(Round { per_second, median: times[times.len() / 2], p99: times[times.len() * 99 / 100] })
}

fn send_alert(client: &mut Client, number: u64, is_end: bool) -> Result<()> {
    static START: std::sync::LazyLock<String> = std::sync::LazyLock::new(|| {
        Timestamp::default().plus(UNIX_EPOCH.elapsed().unwrap_or_default()).to_string()
    });
    let status = if is_end { "resolved" } else { "firing" };
    let (start, summary) = (&*START, "x".repeat(200));
    let body = format!(
        r#"{{"version":"4","status":"{status}","alerts":[{{"status":"{status}","labels":{{"alertname":"A","instance":"h1","n":"{number}"}},"annotations":{{"summary":"{summary}"}},"startsAt":"{start}"}}]}}"#
    );
    let answer = client.post("/v1/alertmanager", &body)?;
    ensure!(answer.contains(r#""changed":1"#), "nothing was written: {answer}");
    Ok(())
}

fn put_key(client: &mut Client, number: u64, is_end: bool) -> Result<()> {
    // Digits and letters are valid Base64. The values have the sizes of the two alert events.
    let value = "eHh4".repeat(if is_end { 8 } else { 85 });
    client.post("/v3/kv/put", &format!(r#"{{"key":"{number:016}","value":"{value}"}}"#)).map(drop)
}
