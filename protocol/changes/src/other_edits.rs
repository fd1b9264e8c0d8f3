//! Keeps an undo from starting a service whose volume another edit has moved. It could run without its data.

use crate::{
    change::Change,
    ranking::Failure,
    service::{Role, Service, is_quadlet_of},
    version::Subject,
    way_back::{Objection, WayBack},
};

/// These lines of a unit, a Quadlet or the record of a container say where its data is.
const PLACES: [&str; 5] = ["Volume=", "Mount=", "BindPaths=", "StateDirectory=", "mount "];

fn moves_data(change: &Change) -> bool {
    let mut writable = change.removed.iter().filter(|it| !it.ends_with(":ro"));
    writable.any(|line| PLACES.iter().any(|it| line.starts_with(it)))
}

fn defines(subject: &Subject, name: &str, service: &Service) -> bool {
    match subject {
        Subject::Container(container) => container == name,
        Subject::File(path) => {
            service.role_of(path) == Some(Role::Unit) || is_quadlet_of(path, name)
        }
        Subject::Firewall | Subject::Mounts | Subject::Packages => false,
    }
}

impl Failure<'_> {
    /// Only a service that is down counts. One that runs has loaded that edit already.
    pub(crate) fn unless_data_has_moved(&self, mut way_back: WayBack) -> WayBack {
        let undo = way_back.undo();
        let Some(first) = undo.first() else { return way_back };
        for now in self.involved.iter().filter(|it| it.down_since.is_some()) {
            let Some(service) = self.services.get(&now.name) else { continue };
            let Some(good) = service.good_load(self.passed_at) else { continue };
            let own = self.history.subjects().filter(|it| defines(it, &now.name, service));
            let changes = own.filter_map(|it| self.history.change_since(it, good, self.host));
            for moved in changes.filter(moves_data) {
                let path = moved.subject.path().unwrap_or(&now.name);
                match &mut way_back {
                    // It gets its earlier mounts back.
                    WayBack::Containers(_) => {}
                    _ if undo.iter().all(|it| it.path != path) => {
                        return WayBack::Left(
                            first.path.clone(),
                            Objection::OtherEdit(moved.name()),
                        );
                    }
                    WayBack::Offered(offer) => drop(offer.first.take_if(|it| it != path)),
                    WayBack::None
                    | WayBack::Release(..)
                    | WayBack::ByHand(_)
                    | WayBack::Left(..) => {}
                }
            }
        }
        way_back
    }
}
