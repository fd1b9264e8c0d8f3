//! The part of the ledger that formats 4 to 6 lack. A field must keep its default until the mesh has
//! its format.

use protocol_types::{internal::since, numbered};

numbered! {
    pub(crate) struct NewState {
        1 => shared: SharedState, since since::ENVELOPES;
    }
}

numbered! {
    /// The state that each slice contains too. Each change of it is sent to all hosts.
    pub(crate) struct SharedState {}
}
