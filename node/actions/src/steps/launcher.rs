//! `hearten launch`: restricts its own process, and then replaces it with the command of a step.
//!
//! This is a separate program, because code between `fork` and `exec` would be unsafe. If a
//! restriction fails, the command does not run.

use super::cgroup::{self, Cgroup};
use anyhow::Context;
use node_system::account::Account;
use protocol::document::privileges::{Privileges, Resources};
use rustix::{
    process::{Gid, Resource, Rlimit, Uid, geteuid, getrlimit, setrlimit},
    thread::{set_no_new_privs, set_thread_groups, set_thread_res_gid, set_thread_res_uid},
};
use serde::{Deserialize, Serialize};
use std::{
    convert::Infallible,
    os::unix::{fs::fchown, process::CommandExt},
    path::PathBuf,
    process::Command,
};

#[derive(Debug, Serialize, Deserialize)]
struct Restrictions {
    cgroup: Option<PathBuf>,
    /// The limits that the cgroup does not enforce.
    resources: Resources,
    account: Option<Account>,
    no_new_privs: bool,
}

/// Sets the limits of the cgroup, and returns the arguments that go before the command.
pub(super) fn prepare(
    privileges: &Privileges,
    account: Option<Account>,
    cgroup: Option<&Cgroup>,
) -> Result<Vec<String>, String> {
    let mut resources = privileges.resources;
    if let Some(cgroup) = cgroup {
        resources.memory_bytes.take_if(|bytes| cgroup.limit_memory(*bytes));
        resources.processes.take_if(|count| cgroup.limit_processes(*count));
    }
    let is_root = account.as_ref().map_or(geteuid().is_root(), |account| account.uid == 0);
    if resources.processes.is_some() && is_root {
        return Err("this host has no cgroup that can limit the processes of root: set \"user\" in the step, or remove \"processes\"".to_owned());
    }
    let cgroup = cgroup.map(|cgroup| cgroup.path().to_owned());
    let no_new_privs = privileges.no_new_privs;
    let json = serde_json::to_string(&Restrictions { cgroup, resources, account, no_new_privs });
    let json = json.map_err(|error| error.to_string())?;
    Ok(["/proc/self/exe", "launch", &json, "--"].map(str::to_owned).into())
}

/// Runs the command with the restrictions, which are in JSON. The process must have only one thread.
pub fn launch(restrictions: &str, command: &[String]) -> anyhow::Result<Infallible> {
    let Restrictions { cgroup, resources, account, no_new_privs } =
        serde_json::from_str(restrictions).context("reading the restrictions")?;
    let (program, arguments) = command.split_first().context("the command is empty")?;
    // The memory limit may leave no room to do this later.
    let mut command = Command::new(program);
    command.args(arguments);
    if let Some(cgroup) = cgroup {
        cgroup::enter(&cgroup).with_context(|| format!("entering {}", cgroup.display()))?;
    }
    if let Some(account) = account {
        switch_to(&account).context("changing the user and the group")?;
    }
    if no_new_privs {
        set_no_new_privs(true).context("setting no_new_privs")?;
    }
    limit(resources).context("setting the resource limits")?;
    Err(command.exec()).with_context(|| format!("starting {program}"))
}

fn switch_to(account: &Account) -> std::io::Result<()> {
    // Only the owner of the pipe can open `/dev/stdout` and `/dev/stderr`.
    fchown(std::io::stdout(), Some(account.uid), None)?;
    let (uid, gid) = (Uid::from_raw(account.uid), Gid::from_raw(account.gid));
    let groups: Vec<Gid> = account.groups.iter().copied().map(Gid::from_raw).collect();
    set_thread_groups(&groups)?;
    set_thread_res_gid(gid, gid, gid)?;
    Ok(set_thread_res_uid(uid, uid, uid)?)
}

fn limit(resources: Resources) -> std::io::Result<()> {
    let Resources { memory_bytes, processes, cpu_time, open_files, file_size_bytes } = resources;
    for (resource, wanted) in [
        (Resource::Nproc, processes.map(u64::from)),
        (Resource::Cpu, cpu_time.map(|time| time.as_secs())),
        (Resource::Nofile, open_files.map(u64::from)),
        (Resource::Fsize, file_size_bytes),
        // A limit on the address space would break runtimes that reserve much more than they use.
        (Resource::Data, memory_bytes),
    ] {
        let Some(wanted) = wanted else { continue };
        let limit = Some(getrlimit(resource).maximum.map_or(wanted, |most| most.min(wanted)));
        setrlimit(resource, Rlimit { current: limit, maximum: limit })?;
    }
    Ok(())
}
