//! Looks up the user and the group of a step.
//!
//! It runs `getent` and `id`. They also know accounts from LDAP and similar sources, whose modules a
//! statically linked program cannot load.

use crate::{
    environment::Environment,
    process::{self, ExitReason, RunOptions},
};
use node_net::accounts::{self, Group, User};
use protocol::document::{command::Command, privileges::Privileges};
use rustix::process::{getegid, geteuid};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, time::Duration};
use tokio_util::sync::CancellationToken;

/// Time limit for one lookup, which may ask a directory server.
const LOOKUP_WITHIN: Duration = Duration::from_secs(5);

/// The exit code of `getent` for a missing entry.
const NOT_FOUND: i32 = 2;

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Account {
    pub uid: u32,
    pub gid: u32,
    pub groups: Vec<u32>,
    /// `HOME`, `USER` and `LOGNAME`.
    #[serde(skip)]
    pub variables: BTreeMap<String, String>,
}

impl Account {
    /// Returns `None` if the command keeps the account of the agent.
    pub async fn of(privileges: &Privileges) -> Result<Option<Self>, String> {
        let (uid, gid) = (geteuid().as_raw(), getegid().as_raw());
        let mut account = match (&privileges.user, &privileges.group) {
            (None, None) => return Ok(None),
            (None, Some(_)) => Self { uid, gid, groups: Vec::new(), variables: BTreeMap::new() },
            (Some(user), _) => Self::of_user(user).await?,
        };
        if let Some(group) = &privileges.group {
            account.gid = group_named(group).await?.gid;
        }
        if uid == 0 {
            Ok(Some(account))
        } else if (account.uid, account.gid) == (uid, gid) {
            Ok(None)
        } else {
            Err("only root can change the user or the group of a step: run the agent as root"
                .into())
        }
    }

    async fn of_user(user: &str) -> Result<Self, String> {
        let User { name, uid, gid, home } = user_named(user).await?;
        let groups = look_up("user", ["id", "-G", &name]).await?;
        let groups: Option<_> = groups.split_whitespace().map(accounts::id).collect();
        let variables = [("HOME", home), ("USER", name.clone()), ("LOGNAME", name)];
        Ok(Self {
            uid,
            gid,
            groups: groups.ok_or_else(|| format!("`id -G {user}` prints no valid groups"))?,
            variables: variables.map(|(name, value)| (name.to_owned(), value)).into(),
        })
    }
}

/// The number of a user or a group in a check. Local names and numbers need no program.
pub async fn id_of(name: &str, is_group: bool) -> Result<u32, String> {
    let local = if is_group {
        Group::named(name).map(|it| it.gid)
    } else {
        User::named(name).map(|it| it.uid)
    };
    let found = match local.or_else(|| accounts::id(name)) {
        Some(id) => Ok(id),
        None if is_group => group_named(name).await.map(|it| it.gid),
        None => user_named(name).await.map(|it| it.uid),
    };
    found.map_err(|why| why.replace("in the step", "in the check"))
}

async fn user_named(name: &str) -> Result<User, String> {
    User::parse(&look_up("user", ["getent", "passwd", name]).await?)
        .ok_or_else(|| format!("`getent passwd {name}` prints no valid entry"))
}

async fn group_named(name: &str) -> Result<Group, String> {
    Group::parse(&look_up("group", ["getent", "group", name]).await?)
        .ok_or_else(|| format!("`getent group {name}` prints no valid entry"))
}

async fn look_up(kind: &str, argv @ [.., name]: [&str; 3]) -> Result<String, String> {
    let command = Command::Argv(argv.map(str::to_owned).into());
    let options = RunOptions { apart: true, ..RunOptions::new(LOOKUP_WITHIN) };
    let ran =
        process::run(&command, &Environment::default(), options, &CancellationToken::new()).await;
    if ran.end.is_success() {
        Ok(ran.output.trim().to_owned())
    } else if ran.end == ExitReason::Exited(NOT_FOUND) {
        Err(format!(
            "this host has no {kind} \"{name}\": create it, or change \"{kind}\" in the step"
        ))
    } else {
        Err(format!("`{}` failed ({}) {}", argv.join(" "), ran.end, ran.errors.trim()))
    }
}
