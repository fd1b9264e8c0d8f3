//! The agent's side of the control socket.
//!
//! A caller can give every order that the agent passes on. So the kernel reports who is calling,
//! and only root and the agent's own user or group are accepted. Time, size and number of requests
//! are limited, so a caller can neither block the agent nor fill its memory.

use crate::{
    access::{Listed, Who},
    exit_code::Exit,
    host_requests::HostRequest,
    requests::{Answer, Failure, Request},
    socket_path::Place,
};
use async_trait::async_trait;
use serde_json::Value;
use std::{
    io,
    os::unix::fs::{FileTypeExt, PermissionsExt},
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{UnixListener, UnixStream, unix::UCred},
    sync::{Semaphore, SemaphorePermit},
    time::timeout,
};

/// The largest request. It has room for the largest set of documents as JSON.
pub const REQUEST_BYTES_MAX: usize = 8 << 20;

/// How long a caller may take to send its request.
const ASK_TIME: Duration = Duration::from_secs(5);

/// How long a caller may take to read the answer.
const TAKE_TIME: Duration = Duration::from_secs(10);

/// How many connections one class of users can have. Further ones are refused.
const CONNECTIONS_MAX: usize = 128;

/// How many complete requests of one class are handled at once. Others have to wait.
const CALLS_MAX: usize = 32;

/// Only a few larger requests are read at once, because they need memory.
const SMALL_BYTES_MAX: u64 = 64 << 10;
const LARGE_MAX: usize = 8;

/// The owner and the group can use the socket.
const MODE: u32 = 0o660;

/// Answers requests. The agent implements it.
#[async_trait]
pub trait Service: Send + Sync + 'static {
    async fn call(&self, request: Request) -> Result<Value, Failure>;

    async fn call_host(&self, _request: HostRequest) -> Result<Value, Failure> {
        Err(Failure::unavailable("only an agent answers this request"))
    }

    /// Reports a caller that may not use the socket.
    fn rejected(&self, _caller: &str, _reason: &str) {}
}

/// The listening socket. Its file is removed when this is dropped.
#[derive(Debug)]
pub struct Listener {
    listener: UnixListener,
    path: PathBuf,
}

impl Listener {
    /// Listens at `path`. It replaces the socket of an earlier agent, which cannot be in use
    /// because the data directory is locked.
    ///
    /// # Errors
    /// The system's error, or `AlreadyExists` if `path` is not a socket.
    pub fn bind(path: &Path) -> io::Result<Self> {
        match std::fs::symlink_metadata(path) {
            Ok(found) if found.file_type().is_socket() => std::fs::remove_file(path)?,
            Ok(_) => {
                let what = format!(
                    "cannot create the control socket: {} exists and is not a socket",
                    path.display()
                );
                return Err(io::Error::new(io::ErrorKind::AlreadyExists, what));
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(error),
        }
        let place = Place::of(path)?;
        let listener = UnixListener::bind(place.path())?;
        // No other user can connect before this line, because the directory is closed to them.
        std::fs::set_permissions(path, std::fs::Permissions::from_mode(MODE))?;
        Ok(Self { listener, path: path.to_owned() })
    }

    pub async fn serve(self, service: Arc<dyn Service>) {
        let shares = Arc::new([Share::new(), Share::new()]);
        loop {
            match self.listener.accept().await {
                Ok((stream, _)) => {
                    let (service, shares) = (Arc::clone(&service), Arc::clone(&shares));
                    tokio::spawn(async move { attend(stream, service.as_ref(), &shares).await });
                }
                Err(error) => {
                    // The process probably has too many open files. Wait until some are closed.
                    tracing::warn!(%error, "the control socket could not accept a connection");
                    tokio::time::sleep(Duration::from_millis(100)).await;
                }
            }
        }
    }
}

impl Drop for Listener {
    fn drop(&mut self) {
        // If this fails, the next start replaces the file.
        drop(std::fs::remove_file(&self.path));
    }
}

/// What one class of users can use. The group has its own share, so it cannot lock out root.
struct Share {
    connections: Semaphore,
    calls: Semaphore,
    large: Semaphore,
}

impl Share {
    fn new() -> Self {
        let [connections, calls, large] =
            [CONNECTIONS_MAX, CALLS_MAX, LARGE_MAX].map(Semaphore::new);
        Self { connections, calls, large }
    }
}

async fn attend(mut stream: UnixStream, service: &dyn Service, [owners, group]: &[Share; 2]) {
    // Held until the answer is written.
    let mut permits = Vec::new();
    let answering = async {
        let caller = stream
            .peer_cred()
            .map_err(|error| Failure::new(Exit::NotAllowed, error.to_string()))?;
        let reject = |exit, message: &str| {
            service.rejected(&format!("user {}", caller.uid()), message);
            Failure::new(exit, message)
        };
        let outsider = "only root and the agent's own user may control it: use sudo";
        let class = class_of(&caller).ok_or_else(|| reject(Exit::NotAllowed, outsider))?;
        let share = if class == Who::Owner { owners } else { group };
        let busy = "too many commands are connected to the agent: try again";
        permits.push(
            share.connections.try_acquire().map_err(|_full| reject(Exit::Unavailable, busy))?,
        );
        let request = read(&mut stream, share, &mut permits).await?;
        let call = match &request {
            ControlRequest::Mesh(request) => request.call(),
            ControlRequest::Host(request) => request.call(),
        };
        // The handler verifies the signatures of operators.
        if call.who != class && !matches!(call.who, Who::Group | Who::Operator(_)) {
            return Err(reject(
                Exit::NotAllowed,
                &format!("{}: use sudo", call.denial("this user")),
            ));
        }
        let request = match request {
            ControlRequest::Mesh(request) => request,
            ControlRequest::Host(request) => return service.call_host(request).await,
        };
        // An upgrade mostly waits for other hosts. It must neither wait for a turn, nor take those of people.
        let is_upgrade = matches!(request, Request::Upgrade { .. });
        let _turn = if is_upgrade { None } else { Some(share.calls.acquire().await) };
        service.call(request).await
    };
    let answer = answering.await;
    if let Ok(Err(error)) = timeout(TAKE_TIME, write(&mut stream, answer)).await {
        tracing::debug!(%error, "a caller did not wait for its answer");
    }
}

fn class_of(caller: &UCred) -> Option<Who> {
    if caller.uid() == 0 || caller.uid() == rustix::process::geteuid().as_raw() {
        return Some(Who::Owner);
    }
    (caller.gid() == rustix::process::getegid().as_raw()).then_some(Who::Group)
}

async fn read<'a>(
    stream: &mut UnixStream,
    share: &'a Share,
    permits: &mut Vec<SemaphorePermit<'a>>,
) -> Result<ControlRequest, Failure> {
    let mut bytes = Vec::new();
    let limit = u64::try_from(REQUEST_BYTES_MAX).unwrap_or(u64::MAX).saturating_add(1);
    let reading = async {
        let mut bounded = stream.take(SMALL_BYTES_MAX);
        bounded.read_to_end(&mut bytes).await?;
        if bounded.limit() == 0 {
            permits.extend(share.large.acquire().await);
            bounded.set_limit(limit - SMALL_BYTES_MAX);
        }
        bounded.read_to_end(&mut bytes).await
    };
    match timeout(ASK_TIME, reading).await {
        Ok(Ok(_)) if bytes.len() > REQUEST_BYTES_MAX => {
            let message = format!("the request is larger than {REQUEST_BYTES_MAX} bytes");
            Err(Failure::new(Exit::Failed, message))
        }
        Ok(Ok(_)) => parse(&bytes).map_err(|error| {
            let message = format!(
                "the agent doesn't understand this request: this command may be of another version ({error})"
            );
            Failure::new(Exit::Failed, message)
        }),
        Ok(Err(error)) => Err(Failure::new(Exit::Failed, error.to_string())),
        Err(_elapsed) => {
            let message = format!("the request was not complete within {ASK_TIME:?}");
            Err(Failure::new(Exit::Failed, message))
        }
    }
}

/// What arrives on the control socket.
enum ControlRequest {
    /// A remote machine can send these too.
    Mesh(Request),
    Host(HostRequest),
}

fn parse(bytes: &[u8]) -> serde_json::Result<ControlRequest> {
    let of_host = serde_json::from_slice(bytes).map(ControlRequest::Host);
    of_host.or_else(|_other| serde_json::from_slice(bytes).map(ControlRequest::Mesh))
}

async fn write(stream: &mut UnixStream, answer: Answer) -> io::Result<()> {
    let bytes = serde_json::to_vec(&answer)?;
    stream.write_all(&bytes).await?;
    stream.shutdown().await
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client;
    use node_setup::data_dir;
    use protocol::types::id::Name;
    use serde_json::json;
    use std::io::{Read, Write};

    struct Echo;

    #[async_trait]
    impl Service for Echo {
        async fn call(&self, request: Request) -> Result<Value, Failure> {
            if let Request::RunCheck { name } = request {
                return Err(Failure::not_found(format!("no check {name}")));
            }
            Ok(json!({ "schema": 1 }))
        }
    }

    fn begin(data: &Path) -> tokio::task::JoinHandle<()> {
        let listener = Listener::bind(&data_dir::control_path(data)).unwrap();
        tokio::spawn(listener.serve(Arc::new(Echo)))
    }

    async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
        tokio::task::spawn_blocking(work).await.unwrap()
    }

    #[tokio::test]
    async fn request_is_answered_and_a_failure_keeps_its_exit_code() {
        let folder = tempfile::tempdir().unwrap();
        // Longer than the path of a socket may be.
        let data = folder.path().join("d".repeat(60)).join("e".repeat(60));
        std::fs::create_dir_all(&data).unwrap();
        let server = begin(&data);
        let socket = data_dir::control_path(&data);
        let mode = std::fs::metadata(&socket).unwrap().permissions().mode() & 0o777;
        assert_eq!(mode, 0o660);
        blocking(move || {
            assert_eq!(client::call(&data, &Request::Leave), Ok(json!({ "schema": 1 })));
            let request = Request::RunCheck { name: Name::parse("x").unwrap() };
            assert_eq!(client::call(&data, &request), Err(Failure::not_found("no check x")));
        })
        .await;
        server.abort();
    }

    #[tokio::test]
    async fn oversized_and_unknown_requests_are_refused() {
        let folder = tempfile::tempdir().unwrap();
        let data = folder.path().to_owned();
        let server = begin(&data);
        blocking(move || {
            let huge = Request::PauseJob { name: "x".repeat(REQUEST_BYTES_MAX), pauses: true };
            let failure = client::call(&data, &huge).unwrap_err();
            assert!(failure.message.contains("larger than"), "{failure}");
            let raw = |request: &[u8]| {
                let socket = data_dir::control_path(&data);
                let mut stream = std::os::unix::net::UnixStream::connect(socket).unwrap();
                stream.write_all(request).unwrap();
                stream.shutdown(std::net::Shutdown::Write).unwrap();
                let mut answer = String::new();
                stream.read_to_string(&mut answer).unwrap();
                answer
            };
            let answer = raw(&vec![b' '; REQUEST_BYTES_MAX + 1]);
            assert!(answer.contains("larger than"), "{answer}");
            let answer = raw(b"{\"reboot\":{}}");
            assert!(answer.contains("another version"), "{answer}");
            assert!(client::call(&data, &Request::Leave).is_ok(), "it still serves");
        })
        .await;
        server.abort();
    }

    #[tokio::test]
    async fn silent_connections_do_not_delay_another_caller() {
        let folder = tempfile::tempdir().unwrap();
        let server = begin(folder.path());
        blocking(move || {
            let connect = |_| {
                std::os::unix::net::UnixStream::connect(data_dir::control_path(folder.path()))
                    .unwrap()
            };
            let mut silent: Vec<_> = (1..CONNECTIONS_MAX).map(connect).collect();
            client::call(folder.path(), &Request::Leave).unwrap();
            silent[0].set_nonblocking(true).unwrap();
            assert!(silent[0].read(&mut [0]).is_err(), "the call waited for a timeout");
            silent.push(connect(0));
            let failure = client::call(folder.path(), &Request::Leave).unwrap_err();
            assert!(failure.message.contains("too many commands"), "{failure}");
        })
        .await;
        server.abort();
    }

    #[tokio::test]
    async fn stale_socket_is_replaced_but_a_regular_file_is_not() {
        let folder = tempfile::tempdir().unwrap();
        let path = data_dir::control_path(folder.path());
        drop(std::os::unix::net::UnixListener::bind(&path).unwrap());
        assert!(path.exists(), "it was left behind");
        let listener = Listener::bind(&path).unwrap();
        drop(listener);
        assert!(!path.exists());
        std::fs::write(&path, "a file").unwrap();
        assert!(Listener::bind(&path).is_err());
        assert_eq!(std::fs::read_to_string(&path).unwrap(), "a file");
    }
}
