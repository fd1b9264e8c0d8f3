//! Each rule compares one part of a sample with the good state. It begins, confirms and ends deviations, and moves its
//! part of the good state forward while that part works.
//!
//! - `state` has what they share.
//! - `processes` follows roles, ports and queues, and `addresses` the clients of a lost address.
//! - `clients` follows those on other hosts that a change may have broken.
//! - `timers` remembers the waits of its housekeeping.
//! - `visitors` follows requests, and the backends of a proxy.
//! - `errors` follows error lines, `settings` a rejected edit, and `trial` the other lines after a load.
//! - `logins` follows the clients that a server refuses.
//! - `site` judges our own visits, `content` the text that they get, and `successor` a site that another one has replaced.

pub(crate) mod addresses;
pub(crate) mod clients;
mod content;
pub(crate) mod errors;
pub(crate) mod logins;
pub(crate) mod processes;
pub(crate) mod settings;
pub(crate) mod site;
pub(crate) mod state;
pub(crate) mod successor;
pub(crate) mod timers;
pub(crate) mod trial;
pub(crate) mod visitors;
