//! The documents that are tested, and their tests.

use super::selection::Selection;
use protocol::{
    document::{Document, bundle::Source, test::Test},
    types::document_key::DocumentKey,
};
use std::collections::BTreeMap;

/// All documents and their tests.
#[derive(Debug)]
pub(crate) struct Suite {
    pub(crate) sources: Vec<Source>,
    pub(crate) documents: BTreeMap<DocumentKey, Document>,
    /// Without it, each test gets all sources.
    pub(crate) selection: Option<Selection>,
    /// The tests, in file order.
    pub(crate) tests: Vec<Test>,
}
