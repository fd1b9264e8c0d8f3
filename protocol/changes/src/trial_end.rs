//! How a trial ends. If nothing has failed, that depends on what has shown that the change works.

use crate::{
    risk::listed,
    trial::{TrialGap, TrialReach},
};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeSet, time::Duration};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TrialEnd {
    Works,
    NotProven,
    TakenBack,
    /// It has broken something, which still fails.
    StillFails,
}

impl TrialEnd {
    /// After a longer time without an agent, people may have worked on the host. A failure then no longer points to the command.
    pub const EXPIRES_AFTER: Duration = Duration::from_mins(10);

    /// For a trial that a new agent finds. An undo that has begun is always completed.
    pub fn after_absence(absence: Duration, has_way_back: bool) -> Option<(Self, Vec<String>)> {
        let line = "not proven: the agent was away for too long".to_owned();
        (absence > Self::EXPIRES_AFTER && !has_way_back).then(|| (Self::NotProven, vec![line]))
    }
}

/// The evidence for a trial in which nothing has failed.
#[derive(Debug, Clone, Default)]
pub struct TrialEvidence {
    /// The services of which a check passes.
    pub working: BTreeSet<String>,
    /// Whether any service was started or reloaded.
    pub has_load: bool,
    /// For a change of the network, whether the neighbors have confirmed it.
    pub is_reached: Option<bool>,
}

impl TrialReach {
    /// Returns the lines for the caller too.
    pub fn end(&self, seen: &TrialEvidence) -> (TrialEnd, Vec<String>) {
        let Self { services, gaps, unwatched, has_firewall } = self;
        let is_reached = seen.is_reached.or(has_firewall.then_some(false));
        let has_restart = seen.has_load && !seen.working.is_empty();
        let is_untouched = services.is_empty() && is_reached.is_none() && !has_restart;
        let of_host = [
            (is_reached == Some(false), "no other host can confirm the change of the network"),
            (is_untouched, "the command has touched no watched service"),
        ];
        let gaps = (gaps.iter().map(|(gap, service, name)| match gap {
            TrialGap::Rejected => format!("{service} has logged an error about {name}"),
            TrialGap::Unloaded => format!("{service} has not loaded {name}"),
            TrialGap::Logins => format!("no check logs in to {service} with the new {name}"),
        }))
        .chain(
            services.difference(&seen.working).map(|it| format!("no check shows that {it} works")),
        )
        .chain(of_host.into_iter().filter(|it| it.0).map(|it| it.1.to_owned()));
        let (end, first) = match &Vec::from_iter(gaps)[..] {
            [] if services.is_empty() => {
                (TrialEnd::Works, "the change stays, and all still works".to_owned())
            }
            [] => (
                TrialEnd::Works,
                format!("the change stays, and has worked in {}", listed(services)),
            ),
            [gap] => (TrialEnd::NotProven, format!("not proven: {gap}")),
            [gap, others @ ..] => {
                (TrialEnd::NotProven, format!("not proven: {gap}, {}", listed(others)))
            }
        };
        let rest = (!unwatched.is_empty())
            .then(|| format!("no watched service has {}", listed(unwatched)));
        (end, [first].into_iter().chain(rest).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn change_only_works_if_each_touched_service_has_loaded_it_and_passes() {
        let shop = || BTreeSet::from(["shop".to_owned()]);
        let touched = TrialReach { services: shop(), ..TrialReach::default() };
        let [rejected, unloaded, logins] =
            [TrialGap::Rejected, TrialGap::Unloaded, TrialGap::Logins].map(|gap| TrialReach {
                gaps: vec![(gap, "shop".into(), "/a".into())],
                ..touched.clone()
            });
        let firewall = TrialReach { has_firewall: true, ..TrialReach::default() };
        let works = TrialEvidence { working: shop(), ..TrialEvidence::default() };
        for (reach, seen, expected) in [
            (&touched, &works, "the change stays, and has worked in shop"),
            (&touched, &TrialEvidence::default(), "not proven: no check shows that shop works"),
            (&unloaded, &works, "not proven: shop has not loaded /a"),
            (&rejected, &works, "not proven: shop has logged an error about /a"),
            (&logins, &works, "not proven: no check logs in to shop"),
            (&TrialReach::default(), &works, "not proven: the command has touched no"),
            (
                &TrialReach::default(),
                &TrialEvidence { has_load: true, ..works.clone() },
                "the change stays",
            ),
            (&firewall, &works, "not proven: no other host"),
            (
                &firewall,
                &TrialEvidence { is_reached: Some(true), ..works.clone() },
                "the change stays",
            ),
        ] {
            let (end, lines) = reach.end(seen);
            assert!(lines[0].starts_with(expected), "{lines:?}");
            assert_eq!(end == TrialEnd::Works, expected.starts_with("the change"), "{lines:?}");
        }
    }

    #[test]
    fn trial_expires_without_its_agent_unless_its_undo_has_begun() {
        let ends = [(9, false), (11, false), (11, true)].map(|(minutes, has_begun)| {
            TrialEnd::after_absence(Duration::from_mins(minutes), has_begun).is_some()
        });
        assert_eq!(ends, [false, true, false]);
    }
}
