//! Files that survive a crash, and threads for blocking work.

pub mod blocking;
pub mod durable_file;
pub mod file_names;
pub mod user_text;
