//! Answers three questions about a shortage: who has grown, how fast, and what frees it with the least loss?
//!
//! - `level` says how full something is, and `trend` when it will run out.
//! - `owners` adds up the use by owner, and finds the one that has grown.
//! - `gauge` keeps both for one disk or for the memory, and says when to act.
//! - `logs` tells a log from data, and `images` finds those that no one needs. `cleanup` chooses among them.
//! - `flood` tells a flood from visitors who wait for a server that hangs.
//! - `offer` has what a person is asked.

mod cleanup;
mod flood;
mod gauge;
mod images;
mod level;
mod logs;
mod offer;
mod owners;
mod trend;

pub use cleanup::{CUT_AGAIN_FOR, Cleanup, Item, Loss};
pub use flood::{BLOCKED_FOR, Connection, Flood, Visitors};
pub use gauge::{Gauge, Marks, Pressure, summary_of_leak};
pub use images::{StoredImage, unused_images};
pub use level::{Amount, Level, size};
pub use logs::{FileUse, LogRole, is_audit_log, is_text, log_role};
pub use offer::ReliefPlan;
pub use owners::{Grower, Owner, OwnerRow, Share, Survey, UseReport, rounded};
