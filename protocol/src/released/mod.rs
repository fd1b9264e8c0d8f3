//! Support for the hosts and the callers of older releases.

pub(crate) mod wording;
