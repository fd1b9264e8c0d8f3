//! What only Hearten's own crates share. It can change in any release.

pub mod clock_times;
pub mod envelope;
pub mod healing;
pub mod numbered;
pub mod recurrence;
pub mod report;
pub mod risk;
pub mod service_status;
pub mod shared_change;
pub mod since;
pub mod text_order;
