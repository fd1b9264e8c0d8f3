//! The undos that have not helped, and are not offered again.

use crate::{diagnosis::Undo, version::State};
use protocol_types::time::Timestamp;
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// Something else may have been broken too, so a useless undo gets another chance after this time.
const USELESS_FOR: Duration = Duration::from_secs(86_400);

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct UselessUndos(Vec<(Timestamp, Vec<Undo>)>);

impl UselessUndos {
    pub fn add(&mut self, all: Vec<Undo>, now: Timestamp) {
        self.0.retain(|(at, _)| now.since(*at) < USELESS_FOR);
        self.0.push((now, all));
    }

    pub fn contains(&self, all: &[Undo], now: Timestamp) -> bool {
        let is_same = |(a, b): (&Undo, &Undo)| {
            a.path == b.path
                && State::is_same(a.good.as_ref(), b.good.as_ref())
                && State::is_same(a.replaced.as_ref(), b.replaced.as_ref())
        };
        let mut recent = self.0.iter().filter(|(at, _)| now.since(*at) < USELESS_FOR);
        recent.any(|(_, it)| it.len() == all.len() && it.iter().zip(all).all(is_same))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_same_undo_is_useless_and_only_for_a_day() {
        let undo = |content: &str| {
            let replaced = Some(State { content: content.to_owned(), ..State::default() });
            vec![Undo { path: "/etc/a".to_owned(), good: None, replaced }]
        };
        let (mut useless, at) = (UselessUndos::default(), Timestamp::from_millis(1));
        useless.add(undo("typo"), at);
        assert!(useless.contains(&undo("typo"), at.plus(USELESS_FOR / 2)));
        assert!(!useless.contains(&undo("another typo"), at));
        assert!(!useless.contains(&undo("typo"), at.plus(USELESS_FOR)));
    }
}
