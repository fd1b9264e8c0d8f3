//! The stored form of triggers and actions. `spec` gives each one without its twins.

use crate::{Fence, HttpCall, Ssh, Wake, command::Command};
use protocol_types::{id::Name, silence::Silence};
use serde::{Deserialize, Serialize};
use std::time::Duration;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum On {
    Check(Name),
    /// A host is silent in this way.
    Peer(Silence),
    /// This ladder runs it as one of its levels.
    Ladder(Name),
    /// Only `hearten runbook run` starts it.
    Operator,
    /// Like `Check`. After the agent has started, the check has this time for its first pass.
    StartedCheck {
        check: Name,
        start_delay: Duration,
    },
}

/// What starts a runbook.
#[derive(Debug, Clone, Copy)]
pub enum OnSpec<'a> {
    Check(&'a Name),
    Peer(&'a Silence),
    Ladder(&'a Name),
    Operator,
}

impl On {
    pub(crate) const fn of_check(check: Name, start_delay: Option<Duration>) -> Self {
        match start_delay {
            Some(start_delay) => Self::StartedCheck { check, start_delay },
            None => Self::Check(check),
        }
    }

    pub const fn spec(&self) -> OnSpec<'_> {
        match self {
            Self::Check(check) | Self::StartedCheck { check, .. } => OnSpec::Check(check),
            Self::Peer(silence) => OnSpec::Peer(silence),
            Self::Ladder(ladder) => OnSpec::Ladder(ladder),
            Self::Operator => OnSpec::Operator,
        }
    }

    pub const fn check(&self) -> Option<&Name> {
        if let Self::Check(check) | Self::StartedCheck { check, .. } = self {
            Some(check)
        } else {
            None
        }
    }

    /// Whether both start a runbook for the same problem.
    pub fn is_like(&self, other: &Self) -> bool {
        self == other || (self.check().is_some() && self.check() == other.check())
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Action {
    Run(Command),
    Notify(Name),
    /// Runs the heal phase of the plugin whose check failed.
    Heal,
    Http(HttpCall),
    Fence(Fence),
    Wake(Wake),
    Ssh(Ssh),
    /// Like `Run`, with keys that need format 6.
    RunWith(Command, StepOptions),
    /// Restarts this container, or else the one of the check.
    RestartContainer(Option<String>),
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepOptions {
    pub umask: Option<u32>,
    /// The command gets a token with which a new machine takes the place of the host.
    pub replaces_host: bool,
}

/// What a step does.
#[derive(Debug, Clone, Copy)]
pub enum ActionSpec<'a> {
    Run(&'a Command),
    Notify(&'a Name),
    Heal,
    Http(&'a HttpCall),
    Fence(&'a Fence),
    Wake(&'a Wake),
    Ssh(&'a Ssh),
    RestartContainer(&'a Option<String>),
}

impl Action {
    pub(crate) fn run(command: Command, umask: Option<u32>, replaces_host: bool) -> Self {
        let options = StepOptions { umask, replaces_host };
        if options == StepOptions::default() {
            Self::Run(command)
        } else {
            Self::RunWith(command, options)
        }
    }

    pub(crate) fn options(&self) -> StepOptions {
        if let Self::RunWith(_, options) = self { *options } else { StepOptions::default() }
    }

    pub const fn spec(&self) -> ActionSpec<'_> {
        match self {
            Self::Run(command) | Self::RunWith(command, _) => ActionSpec::Run(command),
            Self::Heal => ActionSpec::Heal,
            Self::Notify(notifier) => ActionSpec::Notify(notifier),
            Self::Http(call) => ActionSpec::Http(call),
            Self::Fence(fence) => ActionSpec::Fence(fence),
            Self::Wake(wake) => ActionSpec::Wake(wake),
            Self::Ssh(ssh) => ActionSpec::Ssh(ssh),
            Self::RestartContainer(name) => ActionSpec::RestartContainer(name),
        }
    }

    pub const fn command(&self) -> Option<&Command> {
        if let Self::Run(command) | Self::RunWith(command, _) = self { Some(command) } else { None }
    }
}
