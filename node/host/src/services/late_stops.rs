//! Hears a `systemctl stop` for a unit that has already crashed, and waits for its repair.
//!
//! Such a stop leaves no trace in the unit, and systemd doesn't log it. But it announces each job on its private
//! socket. Nothing is sent there, and only strings are compared, so this needs no client for D-Bus.

use crate::system::Facts;
use data_encoding::HEXLOWER;
use memchr::memmem;
use std::{
    io,
    path::Path,
    time::{Duration, Instant},
};
use tokio::{
    io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader},
    net::UnixStream,
};

/// Listening makes work for systemd, and an older crash needs an approval anyway.
const LISTEN_FOR: Duration = protocol::service::CRASH_IS_NEW_FOR;

/// `daemon-reexec` closes the socket, and a script may stop the unit right after it. So the pause between two tries
/// is this part of the time since then.
const PAUSE_PARTS: u32 = 100;
const PAUSE_MIN: Duration = Duration::from_millis(2);

/// Two signals about one job follow each other within this time.
const TOGETHER: Duration = Duration::from_millis(200);

type Signals = BufReader<UnixStream>;

/// Records the next job of the unit as a stop of this run. If it is a start, a new run replaces that.
pub(super) fn listen(facts: &Facts, unit: &str, run: &str, down_for: Duration) {
    if down_for >= LISTEN_FOR || !facts.services().claim_listening(unit, run) {
        return;
    }
    let (facts, unit, run) = (facts.clone(), unit.to_owned(), run.to_owned());
    tokio::spawn(async move {
        let socket = facts.places().systemd.with_file_name("private");
        match tokio::time::timeout(LISTEN_FOR - down_for, wait_for_job(&socket, &unit, &run)).await
        {
            Ok(Ok(())) => drop(facts.services().update(&unit, |history| {
                if history.run().is_some_and(|latest| latest.id == run) {
                    history.was_stopped = Some(true);
                }
            })),
            Ok(Err(error)) => {
                tracing::info!(%error, unit, "a stop of this crashed unit can't be noticed")
            }
            Err(_elapsed) => {}
        }
    });
}

async fn wait_for_job(socket: &Path, unit: &str, run: &str) -> io::Result<()> {
    let run = HEXLOWER.decode(run.as_bytes()).map_err(io::Error::other)?;
    let mut signals = match connect(socket).await {
        Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => reconnect(socket).await,
        first => first?,
    };
    while let Err(error) = next_job(&mut signals, unit, &run).await {
        tracing::info!(%error, unit, "the connection to systemd is lost; will connect again");
        signals = reconnect(socket).await;
    }
    Ok(())
}

async fn reconnect(socket: &Path) -> Signals {
    let lost_at = Instant::now();
    loop {
        tokio::time::sleep(PAUSE_MIN.max(lost_at.elapsed() / PAUSE_PARTS)).await;
        match connect(socket).await {
            Ok(signals) => return signals,
            Err(error) => tracing::trace!(%error, "systemd is not back yet"),
        }
    }
}

async fn connect(socket: &Path) -> io::Result<Signals> {
    let mut stream = BufReader::new(UnixStream::connect(socket).await?);
    let user = HEXLOWER.encode(rustix::process::geteuid().as_raw().to_string().as_bytes());
    stream.write_all(format!("\0AUTH EXTERNAL {user}\r\nBEGIN\r\n").as_bytes()).await?;
    let mut answer = String::new();
    stream.read_line(&mut answer).await?;
    if !answer.starts_with("OK ") {
        return Err(io::Error::other(format!("systemd answered {answer:?}")));
    }
    Ok(stream)
}

/// Skips the empty job that `try-restart` makes for a unit that doesn't run. Right before a new job, systemd sends
/// the properties of its unit. If they name no job, the new one is empty. Without that proof, the job counts.
async fn next_job(signals: &mut Signals, unit: &str, run: &[u8]) -> io::Result<()> {
    let mut without_job_at: Option<Instant> = None;
    loop {
        let signal = next_signal(signals).await?;
        let is_empty = without_job_at.is_some_and(|at| at.elapsed() < TOGETHER);
        if !is_empty && has_string(&signal, "JobNew") && has_string(&signal, unit) {
            return Ok(());
        }
        let has = |bytes: &[u8]| memmem::find(&signal, bytes).is_some();
        let lacks_job =
            has(run) && has_string(&signal, "Job") && !has(b"/org/freedesktop/systemd1/job/");
        without_job_at = lacks_job.then(Instant::now);
    }
}

async fn next_signal(signals: &mut Signals) -> io::Result<Vec<u8>> {
    // The fixed header has the lengths of the body and of the other fields, in the byte order of this host.
    let mut header = [[0; 4]; 4];
    signals.read_exact(header.as_flattened_mut()).await?;
    let [_, body, _, fields] = header.map(|word| u64::from(u32::from_ne_bytes(word)));
    let mut signal = Vec::new();
    signals.take(fields.next_multiple_of(8) + body).read_to_end(&mut signal).await?;
    Ok(signal)
}

fn has_string(message: &[u8], text: &str) -> bool {
    let length = u32::try_from(text.len()).unwrap_or(u32::MAX).to_ne_bytes();
    memmem::find(message, &[&length, text.as_bytes(), &[0]].concat()).is_some()
}
