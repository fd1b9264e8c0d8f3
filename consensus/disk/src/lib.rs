//! Files that survive a crash, and threads for blocking work.

pub mod blocking;
pub mod durable_file;
#[doc(hidden)]
pub mod user_text;
