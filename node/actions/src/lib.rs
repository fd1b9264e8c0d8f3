//! Carries out what `protocol` has decided, within its time limits and output sizes, and reports how it ended.
//!
//! - [`steps`]: runs the command of a step with its privileges and secrets, outside the agent.
//! - [`attempt_journal`]: stores what must survive a crash, before the action starts.
//! - [`evidence`]: collects what a repair would destroy.
//! - [`notifiers`]: sends notifications through all kinds of notifiers, and decides when to retry.
//! - [`http_request`], [`ssh`], [`fence`], [`wake_on_lan`]: actions on other hosts.

pub mod attempt_journal;
pub mod evidence;
pub mod fence;
pub mod http_request;
pub mod notifiers;
pub mod ssh;
pub mod steps;
pub mod wake_on_lan;
