//! Decides whether a container that no longer exists is missed.
//!
//! A deploy, scaling down and the end of a project remove containers too. Any other removal counts like a stop.

use crate::life::expectations::ContainerOrigin;
use protocol_types::time::Timestamp;
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// A deploy with new names starts the next container at most this long before it removes the old one.
const DEPLOY_TAKES: Duration = Duration::from_secs(3_600);

/// The state of the Compose files of a container.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Files {
    Same,
    Edited,
    Gone,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct RemovalLook<'a> {
    pub(crate) origin: &'a ContainerOrigin,
    pub(crate) files: Files,
    /// The containers that run now.
    pub(crate) running: &'a [ContainerOrigin],
    /// All containers that should run, whether they exist or not.
    pub(crate) expected: &'a [ContainerOrigin],
    /// `down` also removes the networks of a project, and an updater doesn't.
    pub(crate) has_lost_network: bool,
    /// Another check already reports that clients miss its port.
    pub(crate) is_reported: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Removal {
    /// It is no longer watched.
    Retired,
    /// Its whole project was taken down.
    Stopped,
    /// Nothing shows a `down`. An updater may have failed to create the new one.
    Lost,
}

fn project(origin: &ContainerOrigin) -> Option<&String> {
    origin.compose.as_ref().map(|(project, _)| project)
}

impl RemovalLook<'_> {
    pub(crate) fn judge(&self, now: Timestamp) -> Removal {
        let own = self.origin;
        let takes_over = |it: &ContainerOrigin| {
            let is_replica = own.compose.is_some() && it.compose == own.compose;
            let is_next = it.repository == own.repository
                && it.created > own.created
                && now.since(it.created) < DEPLOY_TAKES
                && (own.compose.is_none() || project(it) != project(own));
            is_replica || is_next
        };
        let is_of_project = |it: &&ContainerOrigin| project(it) == project(own);
        let is = |condition, removal| if condition { removal } else { Removal::Retired };
        if self.is_reported || self.files == Files::Gone || self.running.iter().any(takes_over) {
            Removal::Retired
        } else if own.compose.is_none() {
            is(own.has_visitors, Removal::Lost)
        } else if self.running.iter().any(|it| is_of_project(&it)) {
            is(self.files == Files::Same, Removal::Lost)
        } else {
            // One container speaks for its project, and best one that visitors miss.
            let rank = |it: &ContainerOrigin| (it.has_visitors, it.compose.clone(), it.created);
            let mut all = self.expected.iter().filter(is_of_project);
            let removal = if self.has_lost_network { Removal::Stopped } else { Removal::Lost };
            is(all.all(|it| rank(it) <= rank(own)), removal)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Files::*, Removal::*, *};

    const NOW: Timestamp = Timestamp::from_millis(1_800_000_000_000);

    /// Such as `shop/app`. A name without a project is that of the image. `:80` means visitors, and `+` a new one.
    fn origin(text: &str) -> ContainerOrigin {
        let name = text.trim_end_matches([':', '8', '0', '+']);
        let compose = name.split_once('/').map(|(a, b)| (a.to_owned(), b.to_owned()));
        ContainerOrigin {
            created: if text.ends_with('+') { NOW } else { Timestamp::default() },
            repository: name.rsplit('/').next().unwrap().to_owned(),
            compose,
            has_visitors: text.contains(":80"),
            ..ContainerOrigin::default()
        }
    }

    #[test]
    fn removal_is_missed_unless_something_shows_that_it_was_planned() {
        for (own, files, running, gone, expected) in [
            ("shop/proxy:80", Same, "wiki/proxy:80", "shop/db", Stopped),
            ("shop/proxy:80", Edited, "", "", Stopped),
            ("shop/proxy:80", Gone, "", "", Retired),
            ("shop/db", Same, "", "shop/proxy:80", Retired),
            ("shop/app:80", Same, "", "shop/proxy:80", Retired),
            ("bot/worker", Same, "", "shop/proxy:80", Stopped),
            ("shop/worker", Same, "shop/db", "", Lost),
            ("shop/worker", Edited, "shop/db", "", Retired),
            ("shop/app:80", Same, "shop/app", "", Retired),
            ("blue/app:80", Same, "green/app+", "", Retired),
            ("blog:80", Same, "updater+", "", Lost),
            ("blog:80", Same, "blog+", "", Retired),
            ("experiment", Same, "", "", Retired),
        ] {
            let [running, gone] =
                [running, gone].map(|it| Vec::from_iter(it.split_whitespace().map(origin)));
            let (origin, known) = (&origin(own), &[running.clone(), gone].concat());
            let look = RemovalLook {
                origin,
                files,
                running: &running,
                expected: known,
                has_lost_network: true,
                is_reported: false,
            };
            assert_eq!(look.judge(NOW), expected, "{own} {files:?} {running:?}");
            let otherwise = if expected == Stopped { Lost } else { expected };
            assert_eq!(RemovalLook { has_lost_network: false, ..look }.judge(NOW), otherwise);
            assert_eq!(RemovalLook { is_reported: true, ..look }.judge(NOW), Retired);
        }
    }
}
