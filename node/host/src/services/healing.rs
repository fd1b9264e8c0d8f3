//! Collects the evidence for a restart without a question. The watcher has the rules.

use super::{ProgramService, UnitService, members::Members, progress, uptime};
use crate::{
    changes::restart_findings::RestartFindings,
    managers::systemd::JobKind,
    system::{Facts, service_memory::watch_time},
};
use protocol::types::id::Name;
use protocol_watch::internal::{Doubt, Stall, Suspect};
use std::{path::Path, time::Duration};
use tokio::time::{Instant, sleep};

/// A site confirms its failure within this time.
const CONFIRMED_WITHIN: Duration = Duration::from_secs(40);
const LOOK_EVERY: Duration = Duration::from_millis(500);

/// A service that runs, whichever manager it has.
#[derive(Debug)]
pub struct Running {
    members: Members,
    started: Duration,
    doubt: Option<Doubt>,
}

impl Running {
    pub fn of_unit(unit: &UnitService) -> Self {
        let state = &unit.state;
        // Without a main process, an admin may have ended it with its own script.
        let doubt = if unit.history.is_database {
            Some(Doubt::Data)
        } else if state.spares_children() || state.delegate || state.main_pid == 0 {
            Some(Doubt::RunsOthers)
        } else {
            let lacks_program = unit.program().is_some_and(|it| !Path::new(&it).exists());
            (state.is_missing() || lacks_program).then_some(Doubt::StartMayFail)
        };
        Self {
            members: Members::Cgroup(state.control_group.clone()),
            started: state.started(),
            doubt,
        }
    }

    pub fn of_program(program: &ProgramService) -> Self {
        let doubt = program.history.is_database.then_some(Doubt::Data);
        Self { members: program.members(), started: program.program.run.started, doubt }
    }

    /// `None` if it serves no one and makes no progress. `probe` is the check of its health address.
    pub async fn doubt(
        &self,
        facts: &Facts,
        findings: RestartFindings,
        probe: Option<Name>,
    ) -> Result<Option<Doubt>, String> {
        let RestartFindings { suspect, is_spent, doubt, .. } = findings;
        if let Some(doubt) = self.doubt.clone().or(doubt) {
            return Ok(Some(doubt));
        } else if crate::managers::programs::manager_in(facts, &suspect.key)
            .await
            .is_ok_and(|it| it.is_some())
        {
            return Ok(Some(Doubt::RunsOthers));
        }
        let has_served = facts.services().get(&suspect.key).has_served_since(self.started);
        let suspect = Suspect { started: self.started, has_served, probe, ..suspect };
        let stall = match stall_since(facts, &suspect, Duration::ZERO).await {
            Ok(stall) => stall,
            Err(doubt) => return Ok(Some(doubt)),
        };
        let progress = progress::observe(&facts.places().proc, &self.members).await?;
        if let Some(doubt) = progress.doubt(stall, is_spent) {
            return Ok(Some(doubt));
        }
        // A long job may have ended meanwhile, and a site that hangs is asked rarely.
        facts.forget();
        Ok(stall_since(facts, &suspect, uptime()).await.err())
    }
}

async fn stall_since(facts: &Facts, suspect: &Suspect, since: Duration) -> Result<Stall, Doubt> {
    let deadline = Instant::now() + CONFIRMED_WITHIN;
    loop {
        let found = facts.services().ask(|it| it.stall_of(suspect, since, watch_time()));
        if found != Err(Doubt::NotYet) || Instant::now() >= deadline {
            return found;
        }
        sleep(LOOK_EVERY).await;
    }
}

/// Makes a web server resolve the names of its backends again.
pub async fn reload_unit(facts: &Facts, name: &str) -> Result<(), String> {
    Ok(facts.systemd().run(JobKind::Reload, name).await?)
}

/// Whether a client has reached it since this time.
pub fn has_served_since(facts: &Facts, service: &str, time: Duration) -> bool {
    facts.services().get(service).has_served_since(time)
}
