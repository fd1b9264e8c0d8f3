//! What the failure of a check means, for the kinds that watch a part of the host, and no service.

use crate::document::{MeshProbe, Probe, spec::guard::Guard};

/// The name of the host follows each text.
pub(super) struct Wording {
    pub(super) problem: String,
    pub(super) recovery: String,
}

impl Wording {
    /// `None` if only the name or the result of the check can say it.
    pub(super) fn of(probe: &Probe) -> Option<Self> {
        if let Probe::Memory(_) = probe {
            Some(Self {
                problem: "memory is running out".to_owned(),
                recovery: "there is enough memory again".to_owned(),
            })
        } else if let Probe::Smart(drive) = probe {
            let subject = format!("the drive {}", drive.device);
            Some(Self::about(&subject, ["reports a problem", "is fine again"]))
        } else if let Probe::Unit(unit) = probe {
            let states = ["doesn't start its job", "is active again"];
            unit.name.strip_suffix(".timer").map(|_| Self::about(&unit.name, states))
        } else if let Probe::Mesh(spec) = probe {
            Self::of_agent(&spec.part)
        } else {
            let guard = match probe.guard()? {
                Guard::Updates => "the guard against bad updates",
                Guard::Lockout => "the guard against a lockout",
            };
            Some(Self::about(guard, ["doesn't work", "works again"]))
        }
    }

    fn of_agent(part: &MeshProbe) -> Option<Self> {
        match part {
            MeshProbe::Clock(_) => {
                Some(Self::about("the clock", ["differs from the others", "agrees again"]))
            }
            MeshProbe::Follower(_) => {
                Some(Self::about("Hearten", ["lags behind the other hosts", "has caught up"]))
            }
            // No recipe has these, so users have named them.
            MeshProbe::Disk(_) | MeshProbe::Voters(_) | MeshProbe::Leader(_) => None,
        }
    }

    fn about(subject: &str, states: [&str; 2]) -> Self {
        let [problem, recovery] = states.map(|state| format!("{subject} {state}"));
        Self { problem, recovery }
    }
}
