//! The socket on which `hearten job run` reports to the agent.
//!
//! Every local user can connect, so it is an abstract socket outside the data directory, and accepts
//! nothing else. The kernel tells each side who the other one is.

use crate::{Exit, Failure};
use protocol::types::job::Signal;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::net::{self, AddressFamily, SocketAddrUnix, SocketFlags, SocketType};
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeMap,
    io::{self, Read, Write},
    net::Shutdown,
    os::{
        linux::net::SocketAddrExt,
        unix::{
            fs::MetadataExt,
            net::{SocketAddr, UnixListener, UnixStream},
        },
    },
    path::Path,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    sync::Semaphore,
    time::{sleep, timeout},
};

const MESSAGE_BYTES_MAX: u64 = 16 << 10;

/// For sending a report, and for taking its answer.
const TRANSFER_WITHIN: Duration = Duration::from_secs(5);

/// How long a report can delay a job while the mesh has no leader.
const ANSWER_WITHIN: Duration = Duration::from_secs(15);

/// Each user has this many connections, and each one lasts a while. That limits the writes to the log.
const CONNECTIONS_MAX: usize = 32;
const CONNECTION_COUNTS_FOR: Duration = Duration::from_millis(500);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobReport {
    pub job: String,
    pub signal: Signal,
    /// Connects the start of a run with its end.
    pub run: u64,
    /// The end of the output.
    pub output: String,
    /// The error in it, without the arguments and variables of the job. Only this may leave the host.
    #[serde(default)]
    pub quote: String,
}

/// The name follows from the directory itself, so all paths to it lead to the same agent.
fn name_and_owner(data: &Path) -> io::Result<(String, u32)> {
    let folder = std::fs::metadata(data)?;
    Ok((format!("hearten/jobs/{}/{}", folder.dev(), folder.ino()), folder.uid()))
}

/// Without a time limit, a listener that accepts nothing would keep the job from starting.
fn connect(name: &str) -> io::Result<UnixStream> {
    let socket =
        net::socket_with(AddressFamily::UNIX, SocketType::STREAM, SocketFlags::CLOEXEC, None)?;
    let stream = UnixStream::from(socket);
    stream.set_write_timeout(Some(TRANSFER_WITHIN))?;
    net::connect(&stream, &SocketAddrUnix::new_abstract_name(name.as_bytes())?)?;
    Ok(stream)
}

pub fn send(data: &Path, report: &JobReport) -> Result<(), Failure> {
    let exchange = || -> io::Result<Result<(), Failure>> {
        let (name, owner) = name_and_owner(data)?;
        let mut stream = connect(&name)?;
        let listener = net::sockopt::socket_peercred(&stream)?.uid.as_raw();
        if listener != 0 && listener != owner {
            return Err(io::Error::other(format!("user {listener} has taken its socket")));
        }
        stream.set_read_timeout(Some(ANSWER_WITHIN))?;
        stream.write_all(&serde_json::to_vec(report)?)?;
        stream.shutdown(Shutdown::Write)?;
        Ok(serde_json::from_reader(stream.take(MESSAGE_BYTES_MAX))?)
    };
    // The agent closes the connection while the user has too many.
    let is_busy = |error: &io::Error| {
        use io::ErrorKind::{BrokenPipe, ConnectionReset, UnexpectedEof};
        matches!(error.kind(), BrokenPipe | ConnectionReset | UnexpectedEof)
    };
    let began = Instant::now();
    let mut answer = exchange();
    while answer.as_ref().is_err_and(is_busy) && began.elapsed() < ANSWER_WITHIN {
        std::thread::sleep(CONNECTION_COUNTS_FOR / 4);
        answer = exchange();
    }
    answer.unwrap_or_else(|error| {
        Err(Failure::unavailable(format!(
            "the agent of {} does not answer: {error}",
            data.display()
        )))
    })
}

pub fn listen(data: &Path) -> io::Result<tokio::net::UnixListener> {
    let listener =
        UnixListener::bind_addr(&SocketAddr::from_abstract_name(name_and_owner(data)?.0)?)?;
    listener.set_nonblocking(true)?;
    tokio::net::UnixListener::from_std(listener)
}

/// Passes each report to `record`, with the ID of its user.
pub async fn serve<F: Future<Output = Result<(), Failure>> + Send>(
    listener: tokio::net::UnixListener,
    record: impl Fn(u32, JobReport) -> F + Clone + Send + Sync + 'static,
) {
    let mut shares: BTreeMap<u32, Arc<Semaphore>> = BTreeMap::new();
    loop {
        let accepted = listener.accept().await;
        let (user, stream) = match accepted.and_then(|(one, _)| Ok((one.peer_cred()?.uid(), one))) {
            Ok(accepted) => accepted,
            Err(error) => {
                tracing::warn!(%error, "the socket for jobs could not accept a connection");
                sleep(CONNECTION_COUNTS_FOR).await;
                continue;
            }
        };
        shares.retain(|_, share| share.available_permits() < CONNECTIONS_MAX);
        let share = shares.entry(user).or_insert_with(|| Semaphore::new(CONNECTIONS_MAX).into());
        // The client tries again.
        let Ok(permit) = Arc::clone(share).try_acquire_owned() else { continue };
        let record = record.clone();
        tokio::spawn(async move {
            if let Err(error) = attend(stream, |report| record(user, report)).await {
                tracing::debug!(%error, user, "the report of a job broke off");
            }
            sleep(CONNECTION_COUNTS_FOR).await;
            drop(permit);
        });
    }
}

async fn attend<F: Future<Output = Result<(), Failure>>>(
    mut stream: tokio::net::UnixStream,
    record: impl FnOnce(JobReport) -> F,
) -> io::Result<()> {
    let mut bytes = Vec::new();
    timeout(TRANSFER_WITHIN, (&mut stream).take(MESSAGE_BYTES_MAX).read_to_end(&mut bytes))
        .await??;
    // A client that has given up keeps its result in a file, and its start is outdated.
    let at_once = Timespec { tv_sec: 0, tv_nsec: 0 };
    let has_left = poll(&mut [PollFd::new(&stream, PollFlags::empty())], Some(&at_once))? > 0;
    if has_left {
        return Err(io::ErrorKind::ConnectionAborted.into());
    }
    let answer = match serde_json::from_slice(&bytes) {
        Ok(report) => record(report).await,
        Err(error) => {
            Err(Failure::new(Exit::Usage, format!("this is no report of a job: {error}")))
        }
    };
    timeout(TRANSFER_WITHIN, stream.write_all(&serde_json::to_vec(&answer)?)).await?
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn listener_that_accepts_nothing_cannot_block_a_job() {
        let folder = tempfile::tempdir().unwrap();
        let (name, _) = name_and_owner(folder.path()).unwrap();
        let listener =
            UnixListener::bind_addr(&SocketAddr::from_abstract_name(&name).unwrap()).unwrap();
        net::listen(&listener, 0).unwrap();
        let _fills_the_queue = connect(&name).unwrap();
        let report = JobReport {
            job: "a".to_owned(),
            signal: Signal::Start,
            run: 1,
            output: String::new(),
            quote: String::new(),
        };
        assert_eq!(send(folder.path(), &report).unwrap_err().exit_code, Exit::Unavailable);
    }
}
