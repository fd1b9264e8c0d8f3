//! What the failure of a check means, for the kinds that watch a part of the host, and no service.

use crate::document::{
    MeshProbe,
    spec::{ProbeSpec, guard::Guard},
};

/// The name of the host follows each text.
pub(super) struct Wording {
    pub(super) problem: String,
    pub(super) recovery: String,
}

impl Wording {
    /// `None` if only the name or the result of the check can say it.
    pub(super) fn of(probe: &ProbeSpec) -> Option<Self> {
        match probe {
            ProbeSpec::Memory(_) => Some(Self {
                problem: "memory is running out".to_owned(),
                recovery: "there is enough memory again".to_owned(),
            }),
            ProbeSpec::Smart(drive) => Some(Self::about(
                &format!("the drive {}", drive.device),
                ["reports a problem", "is fine again"],
            )),
            ProbeSpec::Unit(unit) if unit.name.ends_with(".timer") => {
                Some(Self::about(&unit.name, ["doesn't start its job", "is active again"]))
            }
            ProbeSpec::Guard(spec) => {
                let guard = match spec.guard {
                    Guard::Updates => "the guard against bad updates",
                    Guard::Lockout => "the guard against a lockout",
                };
                Some(Self::about(guard, ["doesn't work", "works again"]))
            }
            ProbeSpec::Mesh(spec) => match spec.part {
                MeshProbe::Clock(_) => {
                    Some(Self::about("the clock", ["differs from the others", "agrees again"]))
                }
                MeshProbe::Follower(_) => {
                    Some(Self::about("Hearten", ["lags behind the other hosts", "has caught up"]))
                }
                // No recipe has these, so users have named them.
                MeshProbe::Disk(_) | MeshProbe::Voters(_) | MeshProbe::Leader(_) => None,
            },
            _ => None,
        }
    }

    fn about(subject: &str, states: [&str; 2]) -> Self {
        let [problem, recovery] = states.map(|state| format!("{subject} {state}"));
        Self { problem, recovery }
    }
}
