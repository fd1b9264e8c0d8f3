//! Items that only remain because a release has offered them.

mod check_state;
