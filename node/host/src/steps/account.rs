//! Looks up the user and the group of a step.
//!
//! It runs `getent` and `id`. They also know accounts from LDAP and similar sources, whose modules a
//! statically linked program cannot load.

use crate::{
    environment::Environment,
    process::{self, ExitReason, RunOptions},
};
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
pub(super) struct Account {
    pub(super) uid: u32,
    pub(super) gid: u32,
    pub(super) groups: Vec<u32>,
    /// `HOME`, `USER` and `LOGNAME`.
    #[serde(skip)]
    pub(super) variables: BTreeMap<String, String>,
}

impl Account {
    /// Returns `None` if the command keeps the account of the agent.
    pub(super) async fn of(privileges: &Privileges) -> Result<Option<Self>, String> {
        let (uid, gid) = (geteuid().as_raw(), getegid().as_raw());
        let mut account = match (&privileges.user, &privileges.group) {
            (None, None) => return Ok(None),
            (None, Some(_)) => Self { uid, gid, groups: Vec::new(), variables: BTreeMap::new() },
            (Some(user), _) => Self::of_user(user).await?,
        };
        if let Some(group) = &privileges.group {
            let entry = look_up("group", ["getent", "group", group]).await?;
            account.gid = parse_id(entry.split(':').nth(2).unwrap_or_default())?;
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
        let entry = look_up("user", ["getent", "passwd", user]).await?;
        let fields: Vec<&str> = entry.split(':').collect();
        let [name, _password, uid, gid, _comment, home, _shell] = fields[..] else {
            return Err(format!("`getent passwd {user}` prints no valid entry"));
        };
        let groups = look_up("user", ["id", "-G", name]).await?;
        let variables = [("HOME", home), ("USER", name), ("LOGNAME", name)];
        Ok(Self {
            uid: parse_id(uid)?,
            gid: parse_id(gid)?,
            groups: groups.split_whitespace().map(parse_id).collect::<Result<_, _>>()?,
            variables: variables.map(|(name, value)| (name.to_owned(), value.to_owned())).into(),
        })
    }
}

/// The number of a user or a group in a check. Local names and numbers need no program.
pub(crate) async fn id_of(name: &str, is_group: bool) -> Result<u32, String> {
    let (kind, database) = if is_group { ("group", "group") } else { ("user", "passwd") };
    let local = std::fs::read(format!("/etc/{database}")).unwrap_or_default();
    let local = String::from_utf8_lossy(&local);
    let entry =
        match (local.lines().find(|line| line.split(':').next() == Some(name)), name.parse()) {
            (Some(entry), _) => entry.to_owned(),
            (None, Ok(number)) => return Ok(number),
            (None, Err(_)) => {
                let entry = look_up(kind, ["getent", database, name]).await;
                entry.map_err(|why| why.replace("in the step", "in the check"))?
            }
        };
    parse_id(entry.split(':').nth(2).unwrap_or_default())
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

fn parse_id(text: &str) -> Result<u32, String> {
    // For the kernel, the highest number means "unchanged", so the command would run as root.
    let id = text.parse().ok().filter(|id| *id != u32::MAX);
    id.ok_or_else(|| format!("\"{text}\" is not the ID of a user or a group"))
}
