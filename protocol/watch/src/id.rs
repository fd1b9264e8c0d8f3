//! The one name of a service in all that a host knows about it.

use protocol_types::id::Name;
use serde::{Deserialize, Serialize};
use std::fmt;

const PROGRAMS: [&str; 3] = ["supervisord/", "pm2/", "systemd/"];
const LAUNCH: &str = "check/";
const VOLUME: &str = "volume ";

/// It stays the same across restarts and deploys. It is stored as its text, and sorted by its name.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub struct ServiceId {
    /// As people and reports know it.
    pub name: String,
    pub kind: ServiceKind,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum ServiceKind {
    #[default]
    Unit,
    /// With the socket of its engine. Two engines can have containers of the same name.
    Container(String),
    /// It belongs to supervisord, to pm2, or to the systemd of a user.
    Program,
    Site,
    /// The process of the check with this name. Its runbook has a start program.
    Launch,
    /// A mount point in `/etc/fstab`.
    Volume,
}

impl ServiceId {
    fn new(name: &str, kind: ServiceKind) -> Self {
        Self { name: name.to_owned(), kind }
    }

    pub fn unit(name: &str) -> Self {
        Self::new(name, ServiceKind::Unit)
    }

    pub fn container(engine: &str, name: &str) -> Self {
        Self::new(name, ServiceKind::Container(engine.to_owned()))
    }

    pub fn program(name: &str) -> Self {
        Self::new(name, ServiceKind::Program)
    }

    pub fn site(url: &str) -> Self {
        Self::new(url, ServiceKind::Site)
    }

    pub fn launch(check: &Name) -> Self {
        Self::new(check.as_str(), ServiceKind::Launch)
    }

    pub fn volume(point: &str) -> Self {
        Self::new(point, ServiceKind::Volume)
    }

    pub const fn is_container(&self) -> bool {
        matches!(self.kind, ServiceKind::Container(_))
    }
}

/// Whether a service of this name has a manager other than the systemd of the host or an engine.
pub fn is_program(name: &str) -> bool {
    PROGRAMS.iter().any(|manager| name.starts_with(manager))
}

impl From<&str> for ServiceId {
    fn from(text: &str) -> Self {
        if let Some(point) = text.strip_prefix(VOLUME) {
            Self::volume(point)
        } else if let Some(check) = text.strip_prefix(LAUNCH) {
            Self::new(check, ServiceKind::Launch)
        } else if let Some((engine, name)) = text.rsplit_once(':').filter(|_| text.starts_with('/'))
        {
            Self::container(engine, name)
        } else if is_program(text) {
            Self::program(text)
        } else if text.contains("://") {
            Self::site(text)
        } else {
            Self::unit(text)
        }
    }
}

impl From<String> for ServiceId {
    fn from(text: String) -> Self {
        text.as_str().into()
    }
}

impl From<ServiceId> for String {
    fn from(id: ServiceId) -> Self {
        id.to_string()
    }
}

impl fmt::Display for ServiceId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = &self.name;
        match &self.kind {
            ServiceKind::Unit | ServiceKind::Program | ServiceKind::Site => f.write_str(name),
            ServiceKind::Container(engine) => write!(f, "{engine}:{name}"),
            ServiceKind::Launch => write!(f, "{LAUNCH}{name}"),
            ServiceKind::Volume => write!(f, "{VOLUME}{name}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_has_the_text_that_releases_have_stored() {
        let check = Name::parse("shop").unwrap();
        for (id, text) in [
            (ServiceId::unit("shop@a:b.service"), "shop@a:b.service"),
            (ServiceId::container("/run/a:b.sock", "shop"), "/run/a:b.sock:shop"),
            (ServiceId::program("supervisord/shop:shop_01"), "supervisord/shop:shop_01"),
            (ServiceId::site("https://shop.example:8443"), "https://shop.example:8443"),
            (ServiceId::launch(&check), "check/shop"),
            (ServiceId::volume("/srv/my data:1"), "volume /srv/my data:1"),
        ] {
            assert_eq!((id.to_string().as_str(), ServiceId::from(text)), (text, id));
        }
    }
}
