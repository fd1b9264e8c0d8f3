//! The repairs of a container. They have the same conditions as those of a unit.

use super::{Repair, check_of};
use crate::changes::risks;
use crate::steps::{healing, step_error::StepError};
use node_host::{
    containers::ContainerError,
    internal::{Running, reload_container},
    services::{ContainerService, uptime},
};
use protocol::service::{Objection, ServiceState, may_start};

impl Repair<'_> {
    async fn container(&self, name: Option<&str>) -> Result<ContainerService, StepError> {
        let found = ContainerService::named(&self.daemon.host.facts, name, &self.environment).await;
        found.map_err(|error| {
            let is_missing = matches!(error, ContainerError::Missing(_));
            if is_missing { StepError::declined(error) } else { error.to_string().into() }
        })
    }

    pub(super) async fn start_container(&self, name: Option<&str>) -> Result<String, StepError> {
        let container = self.container(name).await?;
        let (facts, history, around) =
            (&container.facts, &container.history, self.circumstances(&container.facts));
        if let Err(objection) = may_start(facts.state(history, uptime()), history, &around) {
            let log = async { container.last_lines().await.map_err(|error| error.to_string()) };
            return Err(self.decline(container.name(), &objection, log).await);
        }
        let state = facts.state(history, uptime());
        self.check_standing_approval(container.name(), (state, true), (facts, history), &around)
            .await?;
        if !around.is_approved || self.standing_approvals.is_some() {
            risks::refuse_restart(self.daemon, container.name()).await?;
        }
        container.start().await.map_err(|error| error.to_string())?;
        Ok(self.announce(container.name(), facts, &around))
    }

    /// Returns the container if it serves no one, and makes no progress.
    pub(super) async fn judge_container(&self, name: &str) -> Result<ContainerService, StepError> {
        let (before, (check, _)) =
            (self.container(Some(name)).await?, check_of(self.daemon, self.order)?);
        let state = before.facts.state(&before.history, uptime());
        if state != ServiceState::Serving {
            return Err(StepError::spares(name, state));
        }
        risks::refuse_restart(self.daemon, name).await?;
        let running = Running::of_container(&before);
        healing::confirm_uselessness(
            self.daemon,
            &check,
            (name, running),
            &Objection::State(state),
        )
        .await?;
        // That has taken a while.
        let now = self.container(Some(name)).await?;
        self.check_same_run(name, before.history.run(), (&now.facts, &now.history))?;
        Ok(now)
    }

    pub(super) async fn reload_proxy_in(&self, name: &str) -> Result<String, StepError> {
        let ContainerService { facts, history, .. } = &self.container(Some(name)).await?;
        let (around, state) = (self.circumstances(facts), facts.state(history, uptime()));
        self.check_reload(name, state, (facts, history), &around).await?;
        reload_container(&self.daemon.host.facts, name).await?;
        Ok(format!("reloaded {name}, which had the old address of its backend"))
    }
}
