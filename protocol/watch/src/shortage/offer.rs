//! What a host offers against a shortage. An approval names it by its digest.

use super::{cleanup::Cleanup, flood::Flood};
use protocol_changes::{Diagnosis, Difference};
use protocol_story::{Offer, Remedy, short_name};
use protocol_types::{codec, healing::Relief};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

const DIGEST_BYTES: usize = 5;

/// Stored on the host as JSON.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReliefPlan {
    Cleanup(Cleanup),
    /// Of the service that has the memory.
    Restart {
        service: String,
        is_leak: bool,
    },
    /// Only for a flood with culprits.
    Block(Flood),
}

impl ReliefPlan {
    pub(crate) fn summary(&self) -> Option<Relief> {
        match self {
            Self::Cleanup(it) => Some(Relief::Cleanup { is_routine: it.is_routine() }),
            Self::Restart { is_leak, .. } => is_leak.then_some(Relief::Leak),
            Self::Block(_) => Some(Relief::Block),
        }
    }

    /// It leaves out the sizes, which change all the time.
    pub fn digest(&self) -> String {
        let bytes = match self {
            Self::Cleanup(it) => codec::encode(&Vec::from_iter(it.0.iter().map(|it| &it.loss))),
            Self::Restart { .. } => return String::new(),
            Self::Block(it) => codec::encode(&(it.port, it.named_culprits())),
        };
        String::from_iter(
            Sha256::digest(bytes)[..DIGEST_BYTES].iter().map(|it| format!("{it:02x}")),
        )
    }

    /// Adds its question, and the list that belongs to it.
    pub fn add_to(&self, diagnosis: &mut Diagnosis) {
        let offer = match self {
            Self::Cleanup(it) => {
                let title = "The cleanup would remove".to_owned();
                diagnosis.differences =
                    vec![Difference { title, lines: it.lines(), is_undone: true }];
                Offer {
                    action: it.action(),
                    risks: it.risks(),
                    effects: it.effects(),
                    ..Offer::default()
                }
            }
            Self::Restart { service, .. } => Offer {
                action: format!("restart {}", short_name(service)),
                effects: vec!["It loses what it holds in memory".to_owned()],
                ..Offer::default()
            },
            Self::Block(it) => Offer {
                action: format!("block {} on port {} for an hour", it.named_culprits(), it.port),
                ..Offer::default()
            },
        };
        (diagnosis.findings.remedy, diagnosis.change) =
            (Some(Remedy::Relief(offer)), self.digest());
    }
}
