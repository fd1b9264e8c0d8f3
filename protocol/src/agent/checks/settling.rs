//! Decides whether this host has survived a change: all its services have served for a while.

use super::{ScheduledCheck, removed_sites::CHANGED_WITHIN};
use crate::{
    agent::Agent,
    document::Probe,
    ledger::incident::Incident,
    types::{
        id::Name,
        incident_state::IncidentState,
        refusal::Refusal,
        service_health::ServiceHealth,
        time::{Now, Timestamp},
        verdict::Verdict,
    },
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// A restart may make a check fail for a shorter time.
const FAILS_FOR: Duration = Duration::from_secs(20);
/// A further run confirms that a service stays down.
const DOWN_FOR: Duration = Duration::from_secs(5);
const RECHECK_EVERY: Duration = Duration::from_secs(5);

#[derive(Debug, Clone)]
pub struct Settling {
    lasts: Duration,
    /// Checks, their items, or services.
    except: BTreeSet<String>,
    began_at: Option<Timestamp>,
    good_since: Option<Duration>,
    bad_since: BTreeMap<Name, Duration>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Settled {
    /// With the number of checks that show it.
    Yes(usize),
    /// With the check that it waits for.
    NotYet(Option<Name>),
    No(Name),
}

/// What the health of one check means for the wait.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Progress {
    Good,
    Starting,
    Unclear,
    Bad,
}

impl Progress {
    /// Whether the check runs early. That must not use up the bad results that it allows a slow service.
    const fn hastens(self, ScheduledCheck { check, .. }: &ScheduledCheck) -> bool {
        match self {
            Self::Good => false,
            Self::Unclear => matches!(check.probe, Probe::Unit(_)) && check.fail_after.is_none(),
            Self::Starting => check.fail_after.is_none(),
            Self::Bad => true,
        }
    }
}

impl Settling {
    pub const fn new(lasts: Duration, except: BTreeSet<String>) -> Self {
        Self { lasts, except, began_at: None, good_since: None, bad_since: BTreeMap::new() }
    }

    fn leaves_out(&self, check: &Name, service: &str) -> bool {
        let (base, item) = (check.base(), check.item().unwrap_or_default());
        let names =
            [check.as_str(), base.as_str(), item, service, service.trim_end_matches(".service")];
        names.iter().any(|it| !it.is_empty() && self.except.contains(*it))
    }

    /// `None` for a check that doesn't count.
    fn progress_of(&self, tracked: &ScheduledCheck) -> Option<Progress> {
        use Probe::{Alert, Command, Container, Dns, Guard, Http, Mesh, Process, Tcp, Unit};
        let ScheduledCheck { check, details, .. } = tracked;
        let service = details.service.as_str();
        if check.name.is_remote()
            || check.items().is_some()
            || matches!(check.probe, Alert(_) | Guard(_) | Mesh(_))
            || self.leaves_out(&check.name, service)
        {
            return None;
        }
        let is_about_service = !details.is_left_to_others()
            && (!service.is_empty()
                || matches!(
                    check.probe,
                    Command(_) | Container(_) | Dns(_) | Http(_) | Process(_) | Tcp(_) | Unit(_)
                ));
        let Some(state) = &tracked.state else {
            return is_about_service.then_some(Progress::Unclear);
        };
        let is_recent = self.began_at?.since(state.since) < CHANGED_WITHIN;
        match ServiceHealth::of(state.verdict, details) {
            _ if details.is_starting => Some(Progress::Starting),
            _ if state.verdict == Verdict::Fail => {
                (is_about_service || is_recent).then_some(Progress::Bad)
            }
            ServiceHealth::Stopped => is_recent.then_some(Progress::Bad),
            _ if !is_about_service || details.is_absent => None,
            ServiceHealth::Works if state.verdict == Verdict::Warn || tracked.bad_in_row == 0 => {
                Some(Progress::Good)
            }
            ServiceHealth::Works
            | ServiceHealth::Unproven
            | ServiceHealth::Unknown
            | ServiceHealth::Starting
            | ServiceHealth::Confirming
            | ServiceHealth::Unreachable
            | ServiceHealth::Down => Some(Progress::Unclear),
        }
    }
}

impl Agent {
    /// Whether this host is paused, and no repair is under way.
    fn holds_repairs(&self, now: Now) -> bool {
        let me = self.context.info.id;
        !self.pauses_of(me, now).is_empty()
            && !self.context.ledger.open_incidents().any(|it| {
                it.peer == me
                    && matches!(it.state, IncidentState::Acting | IncidentState::Verifying)
            })
    }

    /// The checks of this host whose repair needs a person.
    fn checks_left_to_a_person(&self) -> BTreeSet<Name> {
        let waits = |it: &&Incident| {
            it.peer == self.context.info.id
                && (it.state == IncidentState::HandedOver
                    || matches!(it.held, Some(Refusal::AwaitingApproval { .. })))
        };
        let all = self.context.ledger.open_incidents().filter(waits);
        all.filter_map(|it| it.trigger.check().cloned()).collect()
    }

    /// Call it every second. At the end, each check runs once more, because its result may be older than the change.
    pub fn settle(&mut self, now: Now, settling: &mut Settling) -> Settled {
        settling.began_at.get_or_insert(self.log_now(now));
        let (holds_repairs, left) = (self.holds_repairs(now), self.checks_left_to_a_person());
        let counted =
            self.checks.tracked.values_mut().filter_map(|it| Some((settling.progress_of(it)?, it)));
        let mut counted = Vec::from_iter(counted);
        let is_starting = counted.iter().any(|(progress, _)| *progress == Progress::Starting);
        let (earlier, mut failed) = (std::mem::take(&mut settling.bad_since), Vec::new());
        for (_, tracked) in counted.iter_mut().filter(|(progress, it)| progress.hastens(it)) {
            tracked.repeat_after(RECHECK_EVERY, now.mono);
        }
        for (_, tracked) in counted.iter().filter(|(progress, _)| *progress == Progress::Bad) {
            let stays_down =
                (holds_repairs || left.contains(&tracked.check.name)) && tracked.has_dead_service();
            let patience = if stays_down { DOWN_FOR } else { FAILS_FOR };
            // A site fails while its application starts.
            let since = earlier
                .get(&tracked.check.name)
                .filter(|_| stays_down || !is_starting)
                .unwrap_or(&now.mono);
            settling.bad_since.insert(tracked.check.name.clone(), *since);
            failed.extend(
                (tracked.began >= Some(*since + patience)).then(|| tracked.check.name.clone()),
            );
        }
        if let Some(check) = failed.into_iter().next() {
            return Settled::No(check);
        }
        if let Some((_, tracked)) = counted.iter().find(|(progress, _)| *progress != Progress::Good)
        {
            settling.good_since = None;
            return Settled::NotYet(Some(tracked.check.name.clone()));
        }
        let (end, count) =
            (*settling.good_since.get_or_insert(now.mono) + settling.lasts, counted.len());
        if now.mono < end {
            return Settled::NotYet(None);
        }
        counted.retain(|(_, it)| it.began < Some(end));
        for (_, tracked) in counted.iter_mut().filter(|(_, it)| it.running_since.is_none()) {
            tracked.due = tracked.due.min(now.mono);
        }
        let mut removed = self
            .checks
            .removed
            .0
            .iter()
            .filter(|(_, at)| now.mono < **at + CHANGED_WITHIN + settling.lasts);
        match removed.find(|(site, _)| !settling.leaves_out(site, "")) {
            _ if !counted.is_empty() => Settled::NotYet(None),
            Some((site, _)) => Settled::No(site.clone()),
            None => Settled::Yes(count),
        }
    }
}
