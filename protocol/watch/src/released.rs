//! Reads what releases up to 0.4.0 have learned about a service.

use crate::good_state::GoodState;
use serde::Deserialize;

/// An entry of their `services.json`. Its roles, ports, errors and site have the names and forms of the good state.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct ReleasedService {
    pub(crate) expected: GoodState,
}
