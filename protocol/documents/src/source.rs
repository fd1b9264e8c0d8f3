//! A file of documents.

use serde::{Deserialize, Serialize};

/// One file of documents as the operator wrote it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Source {
    pub file: String,
    pub text: String,
}
