//! Runs the command of a step outside the agent, so that it survives a restart of the agent.
//!
//! ```text
//! agent ── hearten supervise ─┬─ hearten launch, which becomes the command
//!                             └─ hearten guard
//! ```
//!
//! - [`client`]: the agent starts a supervisor and sends it the order. After a crash, a `spare` one is ready sooner.
//! - [`supervisor`]: enforces the time limit, masks the output and saves the report.
//! - [`files`]: how a restarted agent finds its supervisors and their reports.
//! - [`launcher`]: drops privileges. A step without restrictions has no launcher.
//! - `cgroup`, `secret_files`: what the supervisor prepares for the command.

mod cgroup;
pub mod client;
pub mod files;
pub mod launcher;
mod secret_files;
pub mod spare;
pub mod supervisor;

/// The ID of an account, also of one in LDAP or another directory. A number stands for itself.
pub async fn user_id(name: &str) -> Option<u32> {
    if let Ok(id) = name.parse() {
        return Some(id);
    }
    let user = Some(name.to_owned());
    let privileges = protocol::document::privileges::Privileges { user, ..Default::default() };
    let account = node_system::account::Account::of(&privileges).await;
    Some(account.inspect_err(|error| tracing::warn!(error, "an account is unknown")).ok()??.uid)
}
