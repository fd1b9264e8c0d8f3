//! Reads the hosts and documents of the mesh for the simulator, and shows the progress of a simulation.

use super::{format, session::Session};
use node_api::{
    Exit, Failure, Query,
    views::{PeerRow, PeerState, Role, past::SourcesView},
};
use parking_lot::Mutex;
use protocol::types::id::Name;
use std::time::{Duration, Instant};
use what_if::{
    catalog::Catalog,
    mesh::{Host, Mesh, Vote},
};

const PROGRESS_EVERY: Duration = Duration::from_secs(2);

pub(super) fn failed(why: String) -> Failure {
    Failure::new(Exit::Failed, why)
}

pub(super) fn read(session: &Session) -> Result<(Mesh, Catalog, SourcesView), Failure> {
    let view: SourcesView = session.ask_for(Query::Sources)?;
    let catalog = if view.sources.is_empty() {
        Catalog::default()
    } else {
        Catalog::default().with(&view.sources).map_err(failed)?
    };
    let rows: Vec<PeerRow> = session.rows(Query::Peers)?;
    let host = |row: PeerRow| {
        let vote = match row.role {
            Role::Leader => Vote::Leader,
            Role::Voter => Vote::Voter,
            Role::Learner | Role::Spare => Vote::Spare,
            Role::Member => Vote::None,
        };
        let name = Name::parse(&row.name).map_err(|error| failed(error.to_string()))?;
        Ok(Host {
            name,
            labels: row.labels,
            vote,
            is_up: matches!(row.state, PeerState::Up | PeerState::Suspect),
        })
    };
    let hosts = rows
        .into_iter()
        .filter(|row| row.state != PeerState::Invited)
        .map(host)
        .collect::<Result<_, Failure>>()?;
    Ok((Mesh { hosts }, catalog, view))
}

/// Prints a line every few seconds.
pub(super) fn progress(noun: &'static str) -> impl Fn(usize, usize) + Sync {
    let printed = Mutex::new(Instant::now());
    move |done, all| {
        let mut printed = printed.lock();
        if printed.elapsed() >= PROGRESS_EVERY {
            *printed = Instant::now();
            format::message(&format!("{done} of {all} {noun} …"));
        }
    }
}
