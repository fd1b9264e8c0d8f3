//! Simulates the effects of programs, such as repair steps and notifications, without running them.

use crate::observer::{Observer, lock};
use async_trait::async_trait;
use node_daemon::EffectRunner;
use protocol::{
    agent::{BOOT_ID, DeliveryError, Input, Notification, Output, WorkOrder},
    document::Check,
    record::attempt_report::{AttemptReport, EvidenceSummary},
    types::{
        id::{IncidentId, Name, PeerId},
        outcome::Outcome,
        time::Timestamp,
        verdict::Verdict,
    },
};
use rand::{RngExt, SeedableRng, rngs::StdRng};
use sha2::{Digest, Sha256};
use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

/// Percentage of steps that fix the problem.
const HELPS_PERCENT: u32 = 70;

/// The simulated programs of one host during one life of its agent.
pub struct VirtualEffects {
    me: PeerId,
    boot: u64,
    observer: Arc<Mutex<Observer>>,
    dice: Mutex<StdRng>,
}

impl VirtualEffects {
    /// Creates the programs of a host. `boot` counts how often the host was switched on.
    pub fn new(me: PeerId, boot: u64, observer: Arc<Mutex<Observer>>, seed: u64) -> Self {
        Self { me, boot, observer, dice: Mutex::new(StdRng::seed_from_u64(seed)) }
    }

    fn throw(&self, least: u64, most: u64) -> u64 {
        lock(&self.dice).random_range(least..=most)
    }

    async fn takes(&self, least: u64, most: u64) {
        let millis = self.throw(least, most);
        tokio::time::sleep(Duration::from_millis(millis)).await;
    }

    async fn check(&self, check: Check) -> Input {
        self.takes(2, 30).await;
        let key = (self.me, check.name.clone());
        let verdict = lock(&self.observer).broken.get(&key).copied().unwrap_or(Verdict::Pass);
        let summary = match verdict {
            Verdict::Pass => "it answers",
            Verdict::Warn | Verdict::Fail | Verdict::Unknown => "it does not answer",
        };
        Input::CheckRan {
            check: check.name,
            verdict,
            summary: summary.to_owned(),
            details: Default::default(),
        }
    }

    async fn execute(
        &self,
        order: WorkOrder,
        log_now: &(dyn Fn() -> Timestamp + Send + Sync),
    ) -> Input {
        let WorkOrder { incident, attempt, timeout, variables, .. } = order;
        let answer = |key: &str| variables.get(key).map_or("", String::as_str);
        let started_at = log_now();
        let target = lock(&self.observer).peer_called(answer("HEARTEN_HOST")).unwrap_or(self.me);
        let under_way = UnderWay::begin(&self.observer, (incident, attempt), target);
        let lasts = Duration::from_millis(self.throw(200, 6_000));
        tokio::time::sleep(lasts.min(timeout)).await;
        let helps = self.throw(1, 100) <= u64::from(HELPS_PERCENT);
        drop(under_way);
        let (outcome, exit_code) = match (lasts < timeout, helps) {
            (false, _) => (Outcome::TimedOut, None),
            (true, true) => (Outcome::Succeeded, Some(0)),
            (true, false) => (Outcome::Failed, Some(1)),
        };
        if outcome == Outcome::Succeeded {
            let mut observer = lock(&self.observer);
            match Name::parse(answer("HEARTEN_CHECK")) {
                Ok(check) => drop(observer.broken.remove(&(target, check))),
                // A step for a silent host switches the host on.
                Err(_) => drop(observer.switched_on.insert(target)),
            }
        }
        let finished_at = log_now();
        let report = AttemptReport {
            outcome,
            exit_code,
            started_at: Some(started_at),
            finished_at,
            output: String::new(),
        };
        Input::Finished { incident, attempt, report }
    }

    async fn evidence(&self, incident: IncidentId) -> Input {
        self.takes(10, 400).await;
        let evidence = EvidenceSummary {
            hash: Sha256::digest(incident.to_string()).into(),
            bytes: 1_000,
            taken_by: self.me,
            items_failed: 0,
            keepers: Vec::new(),
        };
        Input::EvidenceTaken { incident, evidence }
    }

    async fn notify(&self, message: Notification) -> Input {
        self.takes(20, 200).await;
        let (incident, notice) = (message.incident, message.notice);
        let mut observer = lock(&self.observer);
        let result = if observer.channel_up {
            let others = message.others.iter().map(|other| (other.incident, other.notice));
            for key in others.chain([(incident, notice)]) {
                *observer.received.entry(key).or_insert(0) += 1;
            }
            Ok("taken".to_owned())
        } else {
            Err(DeliveryError::this_time("nobody answers"))
        };
        Input::NoticeSent { incident, notice, result }
    }
}

#[async_trait]
impl EffectRunner for VirtualEffects {
    async fn carry_out(
        &self,
        output: Output,
        log_now: &(dyn Fn() -> Timestamp + Send + Sync),
    ) -> Option<Input> {
        match output {
            Output::RunCheck { check, .. } => Some(self.check(*check).await),
            Output::Execute(order) => Some(self.execute(order, log_now).await),
            Output::TakeEvidence { incident, .. } => Some(self.evidence(incident).await),
            Output::Notify { message, .. } => Some(self.notify(message).await),
            Output::CheckIn(_) => Some(Input::CheckedIn(Ok(()))),
            Output::Publish(_)
            | Output::Watch { .. }
            | Output::Suspect { .. }
            | Output::StepDown { .. }
            | Output::Probe { .. }
            | Output::RequestWitnessProbe { .. }
            | Output::Propose { .. }
            | Output::Forward { .. }
            | Output::RecordStart { .. }
            | Output::Confirm { .. }
            | Output::SaveLocalStarts(_)
            | Output::Outdated { .. }
            | Output::ChangeMembers(_) => None,
        }
    }

    fn facts(&self) -> BTreeMap<String, String> {
        BTreeMap::from([(BOOT_ID.to_owned(), format!("boot-{}", self.boot))])
    }
}

/// A running attempt. It ends if its agent dies.
struct UnderWay {
    observer: Arc<Mutex<Observer>>,
    key: (IncidentId, u32),
}

impl UnderWay {
    fn begin(observer: &Arc<Mutex<Observer>>, key: (IncidentId, u32), target: PeerId) -> Self {
        lock(observer).executions.insert(key, target);
        Self { observer: Arc::clone(observer), key }
    }
}

impl Drop for UnderWay {
    fn drop(&mut self) {
        lock(&self.observer).executions.remove(&self.key);
    }
}
