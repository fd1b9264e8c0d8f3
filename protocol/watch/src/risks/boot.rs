//! Finds the services that a reboot would not bring back.

use protocol_types::risk::{Risk, RiskId, RiskKind};

/// How a unit gets started.
#[derive(Debug, Clone, Default)]
pub struct Starter {
    pub unit: String,
    /// As `systemctl is-enabled` prints it.
    pub file_state: String,
    /// An admin has written it.
    pub is_custom: bool,
    /// A target, a socket, a timer, a bus or a cluster starts it.
    pub is_called: bool,
    /// The services that need it.
    pub clients: Vec<Self>,
}

/// A file system on which a service has files.
#[derive(Debug, Clone, Default)]
pub struct MountLook {
    pub is_in_fstab: bool,
    /// A unit has mounted it, and has no file any more, or only one that comes from fstab.
    pub was_in_fstab: bool,
    /// No unit has mounted it, and it has come after the boot.
    pub is_late: bool,
    /// ZFS, an automounter or a program mounts it by itself.
    pub has_manager: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BootGap {
    Disabled {
        unit: String,
    },
    /// `systemctl enable` has no effect on it.
    NoInstallSection {
        unit: String,
    },
    Transient,
    NoRestartPolicy {
        is_of_compose: bool,
    },
    ManagerByHand {
        manager: String,
    },
    NotSaved {
        user: String,
    },
    NoAutostart,
    Mount {
        point: String,
    },
    RunFolder {
        name: String,
    },
    MissingDevice {
        point: String,
    },
}

impl Starter {
    /// `None` if a boot starts it, or if other programs may.
    pub fn gap(&self) -> Option<BootGap> {
        let (unit, state) = (self.unit.clone(), self.file_state.as_str());
        if state == "enabled-runtime" && self.is_custom {
            return Some(BootGap::Disabled { unit });
        } else if self.is_called || self.clients.iter().any(|it| it.gap().is_none()) {
            return None;
        }
        match state {
            "disabled" | "linked" | "linked-runtime" => Some(BootGap::Disabled { unit }),
            "transient" => Some(BootGap::Transient),
            _ if !self.clients.is_empty() => self.clients.iter().find_map(Self::gap),
            "generated" => Some(BootGap::NoInstallSection { unit }),
            "static" if self.is_custom => Some(BootGap::NoInstallSection { unit }),
            _ => None,
        }
    }
}

impl MountLook {
    pub const fn is_by_hand(&self) -> bool {
        !self.is_in_fstab && (self.was_in_fstab || (self.is_late && !self.has_manager))
    }
}

impl BootGap {
    /// `line` turns words into a command for a shell.
    pub fn risk(&self, service: &str, line: &dyn Fn(&[&str]) -> String) -> Risk {
        let name = service.trim_end_matches(".service");
        let plain = |cause: String| (cause, String::new());
        let (cause, command) = match self {
            Self::Disabled { unit } => {
                (format!("{unit} is not enabled"), line(&["systemctl", "enable", unit]))
            }
            Self::NoInstallSection { unit } => (
                format!("nothing starts {unit}"),
                line(&["systemctl", "add-wants", "multi-user.target", unit]),
            ),
            Self::Transient => {
                plain("it was started with systemd-run, and has no unit file".to_owned())
            }
            Self::NoRestartPolicy { is_of_compose: true } => plain(
                "its service in the file of Compose lacks `restart: unless-stopped`".to_owned(),
            ),
            Self::NoRestartPolicy { is_of_compose: false } => (
                "it has no restart policy".to_owned(),
                line(&["docker", "update", "--restart", "unless-stopped", service]),
            ),
            Self::ManagerByHand { manager } => {
                plain(format!("{manager} was started by hand, and not by a unit"))
            }
            Self::NotSaved { user } => (
                "it is not in the saved list of pm2".to_owned(),
                line(&["su", "-", user, "-c", "pm2 save"]),
            ),
            Self::NoAutostart => {
                plain("its section for supervisord has `autostart=false`".to_owned())
            }
            Self::Mount { point } => {
                plain(format!("it uses the mount {point}, which is not in /etc/fstab"))
            }
            Self::RunFolder { name } => plain(format!(
                "someone has created /run/{name} by hand; add RuntimeDirectory={name} to its unit"
            )),
            Self::MissingDevice { point } => plain(format!(
                "/etc/fstab needs a device for {point} that is not there; remove the line, or add nofail"
            )),
        };
        let effect = match self {
            Self::MissingDevice { .. } => "the next boot will stop halfway".to_owned(),
            Self::Disabled { .. }
            | Self::NoInstallSection { .. }
            | Self::Transient
            | Self::NoRestartPolicy { .. }
            | Self::ManagerByHand { .. }
            | Self::NotSaved { .. }
            | Self::NoAutostart
            | Self::Mount { .. }
            | Self::RunFolder { .. } => format!("{name} won't come back after a reboot"),
        };
        let (kind, subject) = (RiskKind::Boot, service.to_owned());
        Risk {
            id: RiskId::of(kind, &[service, &cause]),
            kind,
            subject,
            effect,
            cause,
            command,
            is_near: false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn unit(name: &str, state: &str, is_called: bool, clients: &[Starter]) -> Starter {
        let (unit, file_state) = (name.to_owned(), state.to_owned());
        Starter {
            unit,
            file_state,
            is_custom: name == "shop",
            is_called,
            clients: clients.to_vec(),
        }
    }

    #[test]
    fn unit_comes_back_if_a_chain_of_units_leads_to_the_boot() {
        let [enabled, disabled] =
            [unit("all", "enabled", true, &[]), unit("all", "disabled", false, &[])];
        for (starter, command) in [
            (unit("shop", "disabled", false, &[]), Some("systemctl enable shop")),
            (unit("shop", "disabled", true, &[]), None),
            (unit("shop", "disabled", false, std::slice::from_ref(&enabled)), None),
            (unit("shop", "enabled-runtime", true, &[]), Some("systemctl enable shop")),
            (
                unit("shop", "static", false, &[]),
                Some("systemctl add-wants multi-user.target shop"),
            ),
            (unit("ifup@eth0", "static", false, &[]), None),
            (unit("db@main", "enabled-runtime", false, &[enabled]), None),
            (unit("db@main", "enabled-runtime", false, &[disabled]), Some("systemctl enable all")),
        ] {
            let found = starter.gap().map(|it| it.risk("a", &|words| words.join(" ")).command);
            assert_eq!(found.as_deref(), command, "{starter:?}");
        }
    }

    #[test]
    fn mount_that_a_container_got_at_its_boot_is_not_by_hand() {
        let late = MountLook { is_late: true, ..MountLook::default() };
        assert!(late.is_by_hand() && !MountLook::default().is_by_hand());
        assert!(!MountLook { is_in_fstab: true, ..late }.is_by_hand());
        assert!(!MountLook { has_manager: true, ..late }.is_by_hand());
    }
}
