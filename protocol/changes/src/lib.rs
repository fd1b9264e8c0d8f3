//! Lists the changes on a host, and finds the one that may explain a failure.
//!
//! A host keeps the versions of its files, and the times at which each service has loaded them. The last good state
//! of a service is what it had loaded when its check last passed. So an edit that is not loaded yet never counts as good.
//!
//! - `version` and `history` keep the versions, and `touch` their authors. `service` says which files belong to whom.
//! - `change` compares two versions, and `redaction` decides what people see of that. `events` groups changes.
//!   `literals` hides quoted texts, and `host_texts` leaves out what is no change.
//! - `values` says what may be a password, and `passwords` hides those of a service. `visitors` hides its clients.
//! - `log_lines` finds the new errors of a service, and `naming` the changes that they refer to.
//! - `suspects` chooses changes by their time, and `pointers` by the errors. Each is `ranked`, and `ranking` turns all this into a `diagnosis`.
//! - `way_back` chooses what goes back after a failure, `local_undo` for root's own command, and `trial` after a command.
//!   The last two use `changes_since`. `other_edits` has those that would be loaded with it.
//! - `planner` turns a choice into an `offer` with each `risk`, or into a `refusal`. It asks the `record`, and `writers`,
//!   `credentials`, `owners`, `renames` and `releases`. `installers` has the commands for a person.
//!   `plan` has all that the host would change for it, and `useless_undos` remembers those that have not helped.
//!   `coverage` says in advance what could go back.
//! - `definition` compares two containers, and `containers` finds the files behind an `up`, and its way back.
//!   `kept_images` saves the images for that from a prune, and `kept_packages` the packages from apt.
//! - `shared` names a change for other hosts, and `comparison` finds the lines in which a healthy host differs.
//! - `next_start` says whether a service that runs would start again, and `unloaded` which changes that start would load.
//! - `lockout` decides when a change of the network has cut the host off, and what goes back.

mod change;
mod changes_since;
pub mod comparison;
mod containers;
mod coverage;
mod credentials;
mod databases;
mod definition;
mod diagnosis;
mod edit;
mod events;
mod history;
mod host_names;
mod host_texts;
mod installers;
mod kept_images;
mod kept_packages;
mod latest_edit;
mod literals;
mod local_undo;
pub mod lockout;
pub mod log_lines;
pub mod log_quote;
mod naming;
mod next_start;
mod offer;
mod other_edits;
mod owners;
mod password_parts;
mod passwords;
mod plan;
mod planner;
mod pointers;
mod ranked;
mod ranking;
mod record;
mod redaction;
mod refusal;
mod releases;
mod renames;
mod risk;
mod service;
mod shared;
mod statements;
mod suspects;
#[cfg(test)]
mod tests;
mod touch;
mod trial;
mod trial_end;
mod unloaded;
mod useless_undos;
mod values;
mod version;
mod visitors;
mod way_back;
mod writers;

pub use change::{Change, Host, Relations};
pub use coverage::{Coverage, coverage_of};
pub use credentials::has_replaced_password;
pub use databases::databases_of;
pub use definition::ContainerVersion;
pub use diagnosis::{Diagnosis, Difference, Undo};
pub use edit::{Edit, Revoked};
pub use events::{Event, EventKind, TimelineEvent, loads_text};
pub use history::{History, Sighting};
pub use host_names::HostNames;
pub use kept_images::{Image, ImageChoice, ImageHost, KeptImages};
pub use kept_packages::{KeptPackage, PackageDisk};
pub use local_undo::{LocalUndo, NoWayBack, UndoItem, UndoPreview, UndoRequest};
pub use next_start::{Lack, NextStart, Outlook, OwnTest, StartHost, TestRun};
pub use owners::{RECURSION_TAKES, is_of_same_file, is_recursive};
pub use passwords::{Given, Passwords, places_of_parts};
pub use plan::{Obstacle, Operation, Plan, PlanOnHost};
pub use pointers::is_read_by_all;
pub use ranking::{Basis, Failure, Findings, findings_with_plans};
pub use record::{Record, ServiceNow};
pub use renames::other_path;
pub use risk::Risk;
pub use service::{Mentions, Role, Root, Scope, Service, Services};
pub use suspects::earlier;
pub use touch::{Author, Seat, Touch, TouchKind, UNDO_UNIT};
pub use trial::{Caller, TrialCommand, TrialGap, TrialReach, TrialUndo};
pub use trial_end::{TrialEnd, TrialEvidence};
pub use unloaded::{LoadTimes, NewerFile, NextLoad};
pub use useless_undos::UselessUndos;
pub use values::{is_code, shown_command};
pub use version::{Kind, State, Subject};
pub use visitors::{ServerAddresses, without_private_parts};
