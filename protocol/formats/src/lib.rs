//! The layouts of earlier releases. This crate reads them into today's types, and writes them for hosts that need them.
//!
//! It lies below the ledger, which needs these layouts to replay an old log. Nothing in here may change its bytes. A type
//! of today is used as it is while it has its released layout: copy it to here before you change it.
//!
//! - [`documents`]: the stored form of documents, and of the plan of an incident.

pub mod documents;
