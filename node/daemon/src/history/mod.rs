//! Keeps the verdicts and metrics of this host's checks, and fetches those of other hosts.
//!
//! - `recorder` collects the latest minutes in memory, and `files` has the rest on disk.
//! - `queries` answers commands, pages and other hosts. `page_cache` keeps the answers for open pages.

mod files;
mod page_cache;
pub(crate) mod queries;
mod recorder;

pub(crate) use page_cache::PageCache;
pub(crate) use recorder::{Recorder, keep};
