//! What the leader has told people without an incident.

use protocol_types::{id::PeerId, numbered, risk::RiskId};

numbered! {
    /// Messages without an incident. The next leader must not repeat them.
    pub struct Announcement {
        /// Each with whether it was near.
        1 => said: Vec<(PeerId, RiskId, bool)>, since Risks;
        /// If one of these returns, it is announced again.
        2 => gone: Vec<(PeerId, RiskId)>, since Risks;
        /// The week of the next letter begins now.
        3 => begins_week: bool, since Risks;
    }
}
