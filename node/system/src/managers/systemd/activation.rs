//! Finds the sockets on which systemd listens for a service. A connection to one starts that service.

use super::{client::Systemd, error::SystemdError, unit::UnitState};
use crate::facts::{Places, sockets};
use node_disk::{blocking::run_blocking, file_names::read_with_names};
use parking_lot::Mutex;
use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

const ATTENDANTS_MAX: usize = 256;

/// The socket that a path led to, and the descriptor of the process that took its connections. It saves a search of all processes.
static ATTENDANTS: Mutex<BTreeMap<PathBuf, (PathBuf, u64)>> = Mutex::new(BTreeMap::new());

/// A place that a request goes to.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Target {
    Unix(PathBuf),
    Tcp {
        host: String,
        port: u16,
    },
    /// By its name.
    Container(String),
}

impl Target {
    /// Reads an address as checks, systemd and web servers write it.
    pub fn parse(text: &str) -> Option<Self> {
        let (scheme, rest) = text.split_once("://").unwrap_or(("", text));
        let is_unix = text.starts_with('/')
            || scheme == "unix"
            || text.contains("unix:")
            || rest.starts_with("unix/")
            || rest.starts_with("unix@");
        if is_unix {
            let from = if text.starts_with("unix") || text.starts_with('/') {
                text
            } else {
                text.split_once("unix")?.1
            };
            let path = from[from.find('/')?..].split([':', '|']).next()?.trim_start_matches('/');
            // `/var/run` is a link to `/run`.
            let path =
                path.strip_prefix("var/").filter(|rest| rest.starts_with("run/")).unwrap_or(path);
            return Some(Self::Unix(Path::new("/").join(path)));
        }
        let (host, port) = rest.split('/').next()?.rsplit_once(':')?;
        let host = if host.is_empty() { "localhost" } else { host };
        Some(Self::Tcp { host: host.to_owned(), port: port.parse().ok()? })
    }

    /// Whether both may be the same socket. The host of a port is not compared.
    pub fn resembles(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Tcp { port, .. }, Self::Tcp { port: other, .. }) => port == other,
            (Self::Unix(_) | Self::Tcp { .. } | Self::Container(_), _) => self == other,
        }
    }
}

/// An active socket unit with one service for all its connections.
#[derive(Debug, Clone)]
pub struct Activator {
    pub service: String,
    pub targets: Vec<Target>,
}

impl Activator {
    fn of(socket: &UnitState) -> Option<Self> {
        let service = socket.triggers.first().filter(|_| !socket.accept)?.clone();
        let streams = socket.listen.iter().filter(|(kind, _)| kind == "Stream");
        Some(Self {
            service,
            targets: streams.filter_map(|(_, address)| Target::parse(address)).collect(),
        })
    }
}

pub async fn activators(systemd: &Systemd) -> Vec<Activator> {
    match systemd
        .known_units(|unit| unit.name.ends_with(".socket") && unit.active == "active")
        .await
    {
        Ok(sockets) => sockets.iter().filter_map(|socket| Activator::of(socket)).collect(),
        Err(SystemdError::Absent) => Vec::new(),
        Err(error) => {
            tracing::debug!(%error, "the socket units are unknown");
            Vec::new()
        }
    }
}

/// Whether only systemd, or the manager of a user, has this socket open. A server closes it early in its stop.
pub async fn is_unattended(places: &Places, path: &Path) -> bool {
    let (places, path) = (places.clone(), path.to_owned());
    run_blocking(move || has_only_manager(&places, &path)).await.unwrap_or(true)
}

fn has_only_manager(Places { proc, systemd, .. }: &Places, path: &Path) -> bool {
    let known = ATTENDANTS.lock().get(path).cloned();
    if !systemd.exists()
        || known.is_some_and(|(descriptor, inode)| sockets::inode_at(&descriptor) == Some(inode))
    {
        return false;
    }
    let Ok(real) = fs::canonicalize(path) else { return false };
    let listening =
        sockets::listening_paths(proc).into_iter().find(|(_, bound)| Path::new(bound) == real);
    let Some((inode, _)) = listening else { return false };
    let pids = fs::read_dir(proc)
        .into_iter()
        .flatten()
        .flatten()
        .filter_map(|it| it.file_name().to_str()?.parse().ok());
    let mut has_manager = false;
    for (pid, descriptor) in
        pids.filter_map(|pid| Some((pid, sockets::descriptor_of(proc, pid, inode)?)))
    {
        if read_with_names(proc.join(format!("{pid}/comm")))
            .is_ok_and(|name| name.trim() != "systemd")
        {
            let mut attendants = ATTENDANTS.lock();
            if attendants.len() >= ATTENDANTS_MAX {
                attendants.clear();
            }
            attendants.insert(path.to_owned(), (descriptor, inode));
            return false;
        }
        has_manager = true;
    }
    // A user sees no such process, but systemd keeps a link for each unit that runs.
    let runs = |kind| {
        let unit = real.with_extension(kind);
        let link = format!("invocation:{}", unit.file_name().unwrap_or_default().display());
        systemd.with_file_name("units").join(link).is_symlink()
    };
    has_manager || (runs("socket") && !runs("service"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn address_is_read_as_each_program_writes_it() {
        for text in [
            "/run/app.sock",
            "unix:///run/app.sock",
            "unix:///var/run/app.sock:/health",
            "unix:/run/app.sock",
            "http://unix:/run/app.sock:/",
            "proxy:unix:/run/app.sock|fcgi://localhost",
            "unix//run/app.sock",
            "unix@/run/app.sock",
        ] {
            assert_eq!(Target::parse(text), Some(Target::Unix("/run/app.sock".into())), "{text}");
        }
        let wanted = Target::Tcp { host: "localhost".to_owned(), port: 8000 };
        for text in
            ["localhost:8000", ":8000", "http://localhost:8000/a:b", "fcgi://localhost:8000"]
        {
            assert_eq!(Target::parse(text).as_ref(), Some(&wanted), "{text}");
        }
        assert_eq!(Target::parse("http://app"), None);
    }
}
