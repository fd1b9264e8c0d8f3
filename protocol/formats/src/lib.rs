//! The layouts of earlier releases. This crate reads them into today's types, and writes them for hosts that need them.
//!
//! It lies below the ledger, which needs these layouts to replay an old log. Nothing in here may change its bytes. A type
//! of today is used as it is while it has its released layout: copy it to here before you change it.
//!
//! - [`documents`]: the stored form of documents, and of the plan of an incident.
//! - [`report`]: signed health reports, whose details were a fact.
//! - [`orders`]: approvals and holds, which had no actions of their own.
//! - [`attempts`]: declined steps, which had no outcome of their own.
//! - [`ignored`]: ignored services, which were labels.
//! - [`records`]: which format can hold a record.
//! - [`schedules`]: the periods of a maintenance, as each format computes them.
//! - [`format_1`]: the ledger of the first release.
//! - [`host_records`]: the files in which a host knew its services.
//! - [`cover`]: the backups that hid a ledger in another one.

pub mod attempts;
pub mod cover;
pub mod documents;
pub mod format_1;
pub mod host_records;
pub mod ignored;
pub mod orders;
pub mod records;
pub mod report;
pub mod schedules;
