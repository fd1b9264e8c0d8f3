//! Asks HAProxy for the backends that have no server left; see "show stat" in its management guide.

use super::members;
use crate::system::{owner::Owner, processes};
use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    time::Duration,
};

const ANSWER_WITHIN: Duration = Duration::from_secs(3);

#[derive(Debug)]
pub(super) struct Proxy {
    owner: Owner,
    socket: PathBuf,
    request: &'static str,
}

/// The backends that are down.
#[derive(Debug, Default)]
pub(super) struct Backends(BTreeMap<String, Down>);

#[derive(Debug)]
struct Down {
    sessions: u64,
    /// Since when clients need it. The idle half of a blue-green pair gets none.
    needed_since: Option<Duration>,
    is_accepted: bool,
}

impl Proxy {
    /// Finds the socket of the master, or else a `stats socket`. This call blocks.
    pub(super) fn of(proc: &Path, pid: i32) -> Option<Self> {
        // The paths of a container are not ours.
        let owner = Owner::of(proc, pid)
            .filter(|it| it.uid == 0 && !processes::is_in_container(proc, pid))?;
        let command = members::text(proc, pid, "cmdline");
        let words = Vec::from_iter(command.split('\0'));
        let values =
            |option| words.windows(2).filter(move |pair| pair[0] == option).map(|pair| pair[1]);
        if let Some(path) = values("-S").find(|path| path.starts_with('/')) {
            return Some(Self {
                owner,
                socket: path.split(',').next()?.into(),
                request: "@1 show stat; quit\n",
            });
        }
        let text =
            String::from_iter(values("-f").filter_map(|path| std::fs::read_to_string(path).ok()));
        let socket =
            text.lines().find_map(|line| match Vec::from_iter(line.split_whitespace())[..] {
                ["stats", "socket", path, ..] if path.starts_with('/') => Some(path.into()),
                _ => None,
            })?;
        Some(Self { owner, socket, request: "show stat\n" })
    }

    pub(super) async fn table(&self) -> std::io::Result<String> {
        tokio::time::timeout(ANSWER_WITHIN, self.owner.ask(&self.socket, self.request)).await?
    }
}

impl Backends {
    pub(super) fn record(&mut self, table: &str, now: Duration) {
        let rows = Vec::from_iter(table.lines().filter_map(|line| {
            let mut cells = line.split(',');
            Some((cells.next()?, cells.next()?, cells.nth(5)?.parse::<u64>().ok()?, cells.nth(9)?))
        }));
        let mut known = std::mem::take(&mut self.0);
        for group in rows.chunk_by(|one, other| one.0 == other.0) {
            let [servers @ .., (name, "BACKEND", sessions, "DOWN")] = group else { continue };
            // Otherwise, an operator has put them all into maintenance.
            if servers.iter().any(|(.., status)| status.starts_with("DOWN")) {
                let mut down = known.remove(*name).unwrap_or(Down {
                    sessions: *sessions,
                    needed_since: None,
                    is_accepted: false,
                });
                let is_needed = *sessions > down.sessions || servers[0].1 == "FRONTEND";
                (down.needed_since, down.sessions) =
                    (down.needed_since.or(is_needed.then_some(now)), *sessions);
                self.0.insert((*name).to_owned(), down);
            }
        }
    }

    /// The one that clients have missed for the longest time.
    pub(super) fn first_missed(&self) -> Option<(Duration, &str)> {
        let open = self.0.iter().filter(|(_, down)| !down.is_accepted);
        open.filter_map(|(name, down)| Some((down.needed_since?, name.as_str()))).min()
    }

    pub(super) fn accept(&mut self) {
        self.0.values_mut().for_each(|down| down.is_accepted = true);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backend_is_missed_only_if_clients_need_it() {
        let is_missed = |rows: &[(&str, &str)], sessions: [u32; 2]| {
            let mut backends = Backends::default();
            for count in sessions {
                let row = |(server, status): &(&str, &str)| {
                    format!("db,{server},0,0,0,0,,{count},0,0,,0,,0,0,0,0,{status},1\n")
                };
                backends.record(&String::from_iter(rows.iter().map(row)), Duration::ZERO);
            }
            backends.first_missed().is_some()
        };
        let listen = [("FRONTEND", "OPEN"), ("a", "DOWN 1/2"), ("BACKEND", "DOWN")];
        assert!(is_missed(&listen, [4, 4]) && is_missed(&listen[1..], [4, 5]));
        assert!(!is_missed(&listen[1..], [4, 4]));
        assert!(!is_missed(&[("a", "MAINT"), ("BACKEND", "DOWN")], [4, 5]));
        assert!(!is_missed(&[("a", "DOWN"), ("b", "UP"), ("BACKEND", "UP")], [4, 5]));
    }
}
