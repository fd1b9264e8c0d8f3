//! Looks for the faults that only a restart, a reboot or time will show. A look changes nothing.
//!
//! - `running` finds the services that run, and what their managers need for a start.
//! - `next_start` judges that start. `own_tests` plans the tests of servers and languages, and `server_tests` has their commands.
//! - `sandbox` runs a test, among the files of the host or of a `container_view`.
//! - `boot` finds what a reboot would not bring back.
//! - `certificates` asks the ports that speak TLS.
//! - `growth` measures space, inodes and memory.

mod boot;
mod certificates;
mod container_view;
mod growth;
mod look;
pub(super) mod next_start;
mod own_tests;
mod running;
mod sandbox;
mod server_tests;

pub use look::TestPolicy;

use crate::{Changes, loads, unmanaged::Unmanaged};
use look::{Look, Occasion};
use node_system::{
    HostResult,
    facts::{Facts, service_memory::wall_clock},
    services::uptime,
};
use protocol::types::{risk::Risk, time::Now};
use protocol_changes::{Outlook, Services};
use protocol_watch::Ripening;
use running::Running;
use std::{
    collections::BTreeSet,
    time::{Duration, SystemTime},
};
use tokio::sync::Mutex;

const LOOK_EVERY: Duration = Duration::from_secs(300);
/// While the record changes.
const LOOK_AGAIN: Duration = Duration::from_secs(35);

#[derive(Debug, Default)]
pub struct RiskSearch {
    /// Held during a look.
    memory: Mutex<Memory>,
}

#[derive(Debug, Default)]
struct Memory {
    /// The latest routine look, with the times of the record that it has seen.
    latest: Option<(Duration, Option<SystemTime>)>,
    ripening: Ripening,
    tests: own_tests::Results,
    certificates: certificates::Findings,
    growth: growth::Forecasts,
}

impl RiskSearch {
    /// Returns the risks that have lasted. `None` if no look is due, or if the host watches no service.
    pub async fn routine(
        &self,
        (changes, facts): (&Changes, &Facts),
        policy: impl FnOnce() -> TestPolicy,
    ) -> HostResult<Option<Vec<Risk>>> {
        let (mut memory, now) = (self.memory.lock().await, uptime());
        let saved_at = changes.store.saved_at();
        let is_due = memory.latest.is_none_or(|(at, seen)| {
            now >= at + if seen == saved_at { LOOK_EVERY } else { LOOK_AGAIN }
                || memory.ripening.is_due(at, now)
        });
        let services = if is_due { changes.services() } else { Services::new() };
        if services.is_empty() {
            return Ok(None);
        }
        memory.latest = Some((now, saved_at));
        Unmanaged::update(facts, &services).await?;
        let look = Look { changes, facts, policy: &policy(), occasion: Occasion::Routine };
        let found = look.at_all(&mut memory, services).await?;
        Ok(Some(memory.ripening.ripe(found.risks, now)))
    }

    /// All risks, also one of a second ago.
    pub async fn now(
        &self,
        (changes, facts): (&Changes, &Facts),
        policy: &TestPolicy,
    ) -> HostResult<Outlook> {
        facts.refresh();
        let (mut memory, services) = (self.memory.lock().await, changes.services());
        let look = Look { changes, facts, policy, occasion: Occasion::Asked };
        let known = BTreeSet::from_iter(services.keys().cloned());
        let mut found = look.at_all(&mut memory, services).await?;
        let others = loads::examine_others(facts, &known, &changes.private).await?;
        let look = Look { occasion: Occasion::Discovery, ..look };
        let (running, mut tests) = (look.running(others).await?, own_tests::Results::default());
        look.at_services(&running, &mut tests, &mut found).await?;
        Ok(found)
    }

    /// The risk of this service's next start, if it runs.
    pub async fn of_start(
        &self,
        (changes, facts): (&Changes, &Facts),
        policy: &TestPolicy,
        name: &str,
    ) -> HostResult<Option<Risk>> {
        let (mut memory, mut services) = (self.memory.lock().await, changes.services());
        services.retain(|known, _| known == name || known.strip_suffix(".service") == Some(name));
        let look = Look { changes, facts, policy, occasion: Occasion::Asked };
        let running = look.running(services).await?;
        Ok(look.next_starts(&running, &mut memory.tests).await?.risks.pop())
    }
}

impl Look<'_> {
    async fn at_all(&self, memory: &mut Memory, services: Services) -> HostResult<Outlook> {
        let (running, mut found) = (self.running(services).await?, Outlook::default());
        memory.tests.keep_only(&running);
        self.at_services(&running, &mut memory.tests, &mut found).await?;
        found.risks.extend(boot::missing_devices(self.facts).await?);
        found.risks.extend(Box::pin(memory.certificates.update(self, &running)).await?);
        let now = Now { mono: uptime(), wall: wall_clock() };
        found.risks.extend(Box::pin(memory.growth.update(self, &running, now)).await?);
        Ok(found)
    }

    async fn at_services(
        &self,
        running: &[Running],
        tests: &mut own_tests::Results,
        found: &mut Outlook,
    ) -> HostResult<()> {
        let Outlook { risks, unchecked } = Box::pin(self.next_starts(running, tests)).await?;
        found.risks.extend(risks);
        found.unchecked.extend(unchecked);
        found.risks.extend(Box::pin(self.boot_risks(running)).await?);
        Ok(())
    }
}
