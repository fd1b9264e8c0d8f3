//! Opens sockets and files with the rights of another user. So no link of that user can lead root anywhere.
//!
//! Linux has separate credentials for each thread. Only the effective IDs change, so the user can't signal it.

use rustix::{
    process::{Gid, Uid, geteuid},
    thread::{set_thread_groups, set_thread_res_gid, set_thread_res_uid},
};
use socket2::{Domain, SockAddr, Socket, Type};
use std::{fs, io, path::Path, sync::Arc};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::UnixStream,
    sync::{Mutex, oneshot},
};

pub const ANSWER_BYTES_MAX: u32 = 8 << 20;

/// The user of a process.
#[derive(Debug, Clone)]
pub struct Owner {
    pub uid: u32,
    gid: u32,
    groups: Vec<u32>,
    /// A path that hangs then holds only one thread.
    turn: Arc<Mutex<()>>,
}

impl Owner {
    /// `None` if the process has ended.
    pub fn of(proc: &Path, pid: i32) -> Option<Self> {
        let status = fs::read(proc.join(format!("{pid}/status"))).ok()?;
        let status = String::from_utf8_lossy(&status);
        let ids = |key| -> Option<Vec<u32>> {
            let line = status.lines().find_map(|line| line.strip_prefix::<&str>(key))?;
            line.split_whitespace().map(|id| id.parse().ok()).collect()
        };
        // These are the real IDs. Anyone can get another effective one from a setuid program.
        let (uid, gid) = (*ids("Uid:")?.first()?, *ids("Gid:")?.first()?);
        Some(Self { uid, gid, groups: ids("Groups:")?, turn: Arc::default() })
    }

    pub async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let (owner, turn) = (self.clone(), Arc::clone(&self.turn).lock_owned().await);
        let (sender, result) = oneshot::channel();
        std::thread::Builder::new().spawn(move || {
            let _turn = turn;
            if sender.send(owner.enter().and_then(|()| work())).is_err() {
                tracing::debug!(owner.uid, "a path of a user was opened too late");
            }
        })?;
        result.await.map_err(io::Error::other)?
    }

    fn enter(&self) -> io::Result<()> {
        if self.uid != geteuid().as_raw() {
            set_thread_groups(&Vec::from_iter(self.groups.iter().copied().map(Gid::from_raw)))?;
            set_thread_res_gid(None, Gid::from_raw(self.gid), None)?;
            set_thread_res_uid(None, Uid::from_raw(self.uid), None)?;
        }
        Ok(())
    }

    pub async fn connect(&self, path: &Path) -> io::Result<UnixStream> {
        let address = SockAddr::unix(path)?;
        let socket = self.run(move || {
            let socket = Socket::new(Domain::UNIX, Type::STREAM.nonblocking(), None)?;
            socket.connect(&address).map(|()| socket)
        });
        UnixStream::from_std(socket.await?.into())
    }

    /// Sends a request, and reads until the server closes the connection.
    pub async fn ask(&self, path: &Path, request: &str) -> io::Result<String> {
        let (mut stream, mut answer) = (self.connect(path).await?, Vec::new());
        stream.write_all(request.as_bytes()).await?;
        stream.take(ANSWER_BYTES_MAX.into()).read_to_end(&mut answer).await?;
        Ok(String::from_utf8_lossy(&answer).into_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt;

    #[tokio::test]
    #[ignore = "needs root"]
    async fn server_sees_the_user_and_a_socket_of_root_stays_closed() {
        let folder = tempfile::tempdir_in("/tmp").unwrap();
        let path = folder.path().join("socket");
        let server = tokio::net::UnixListener::bind(&path).unwrap();
        let nobody = Owner { uid: 65_534, gid: 65_534, groups: Vec::new(), turn: Arc::default() };
        let set = |path: &Path, mode| {
            fs::set_permissions(path, fs::Permissions::from_mode(mode)).unwrap()
        };
        set(folder.path(), 0o755);
        set(&path, 0o770);
        assert_eq!(
            nobody.connect(&path).await.unwrap_err().kind(),
            io::ErrorKind::PermissionDenied
        );
        set(&path, 0o777);
        let _client = nobody.connect(&path).await.unwrap();
        assert_eq!(server.accept().await.unwrap().0.peer_cred().unwrap().uid(), nobody.uid);
        assert!(geteuid().is_root());
    }
}
