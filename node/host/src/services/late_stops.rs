//! Hears a `systemctl stop` for a unit that has already crashed, and waits for its repair.
//!
//! Such a stop changes no property, and systemd doesn't log it. But it announces each job on its private
//! socket. Nothing is sent there, and only two strings are compared, so this needs no client for D-Bus.

use crate::system::Facts;
use data_encoding::HEXLOWER;
use memchr::memmem;
use std::{io, path::Path, time::Duration};
use tokio::{
    io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader},
    net::UnixStream,
};

/// Listening makes work for systemd, and an older crash needs an approval anyway.
const LISTEN_FOR: Duration = protocol::service::CRASH_IS_NEW_FOR;

/// Records the next job of the unit as a stop of this run. If it is a start, a new run replaces that.
pub(super) fn listen(facts: &Facts, unit: &str, run: &str, down_for: Duration) {
    if down_for >= LISTEN_FOR || !facts.services().claim_listening(unit, run) {
        return;
    }
    let (facts, unit, run) = (facts.clone(), unit.to_owned(), run.to_owned());
    tokio::spawn(async move {
        let socket = facts.places().systemd.with_file_name("private");
        match tokio::time::timeout(LISTEN_FOR - down_for, next_job(&socket, &unit)).await {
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

async fn next_job(socket: &Path, unit: &str) -> io::Result<()> {
    let mut stream = BufReader::new(UnixStream::connect(socket).await?);
    let user = HEXLOWER.encode(rustix::process::geteuid().as_raw().to_string().as_bytes());
    stream.write_all(format!("\0AUTH EXTERNAL {user}\r\nBEGIN\r\n").as_bytes()).await?;
    let mut answer = String::new();
    stream.read_line(&mut answer).await?;
    if !answer.starts_with("OK ") {
        return Err(io::Error::other(format!("systemd answered {answer:?}")));
    }
    loop {
        // The fixed header has the lengths of the body and of the other fields, in the byte order of this host.
        let mut header = [[0; 4]; 4];
        stream.read_exact(header.as_flattened_mut()).await?;
        let [_, body, _, fields] = header.map(|word| u64::from(u32::from_ne_bytes(word)));
        let mut message = Vec::new();
        (&mut stream).take(fields.next_multiple_of(8) + body).read_to_end(&mut message).await?;
        if ["JobNew", unit].iter().all(|text| has_string(&message, text)) {
            return Ok(());
        }
    }
}

fn has_string(message: &[u8], text: &str) -> bool {
    let length = u32::try_from(text.len()).unwrap_or(u32::MAX).to_ne_bytes();
    memmem::find(message, &[&length, text.as_bytes(), &[0]].concat()).is_some()
}
