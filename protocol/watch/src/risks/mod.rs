//! Finds faults before they hurt. `protocol_changes` has the rules for the next start of a service.
//!
//! - `boot` says what a reboot would not bring back.
//! - `certificates` judges a chain as its clients do.
//! - `growth` forecasts when space, inodes or memory run out.

pub(crate) mod boot;
pub(crate) mod certificates;
pub(crate) mod growth;

use protocol_types::risk::{Risk, RiskId};
use std::{collections::BTreeMap, time::Duration};

/// Until then, someone may still be at work.
const RIPE_AFTER: Duration = Duration::from_secs(120);

/// When each risk was first found.
#[derive(Debug, Default)]
pub struct Ripening(BTreeMap<RiskId, Duration>);

impl Ripening {
    /// Takes the result of a look, and returns the risks that have lasted.
    pub fn ripe(&mut self, mut risks: Vec<Risk>, now: Duration) -> Vec<Risk> {
        self.0 = risks.iter().map(|it| (it.id, *self.0.get(&it.id).unwrap_or(&now))).collect();
        risks.retain(|it| !it.kind.is_met_by_reboot() || now >= self.0[&it.id] + RIPE_AFTER);
        risks
    }

    /// Whether a further look could find a risk ripe.
    pub fn is_due(&self, looked_at: Duration, now: Duration) -> bool {
        self.0.values().any(|since| looked_at < *since + RIPE_AFTER && *since + RIPE_AFTER <= now)
    }
}

/// Such as `3 days`.
fn roughly(span: Duration) -> String {
    match span.as_secs().div_ceil(3_600) {
        hours @ ..48 => protocol_types::text::counted(hours, "hour"),
        hours => format!("{} days", hours / 24),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fault_that_is_corrected_within_two_minutes_is_never_reported() {
        let (mut ripening, at) = (Ripening::default(), Duration::from_secs);
        let looks = [(0, 1), (100, 0), (140, 1), (200, 1), (260, 1)];
        let ripe = looks
            .map(|(second, count)| ripening.ripe(vec![Risk::default(); count], at(second)).len());
        assert_eq!(ripe, [0, 0, 0, 0, 1]);
        assert!(ripening.is_due(at(200), at(260)) && !ripening.is_due(at(260), at(280)));
    }
}
