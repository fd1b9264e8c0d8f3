//! Ports, scripts, file systems and a proxy that parallel tests can't disturb.
//!
//! Tests are threads of one process. A child of one test has a copy of all open files until it starts
//! its program. So a socket or a file can stay open after another test has closed it.

mod closed_port;
mod proxy;
mod script;
mod tmpfs;
pub mod waiting;

pub use closed_port::ClosedPort;
pub use proxy::MockProxy;
pub use script::write_script;
pub use tmpfs::repeat_with_tmpfs;
