//! The programs that run services. Each has one folder, with its typed facts, its events and its actions.
//!
//! A manager translates its reports into `protocol_watch::life::ServiceFacts`, and leaves the judgment to that module.
//!
//! supervisord, pm2 and the systemd of a user each report a list of `program`. `programs` finds these managers, and
//! `program_service` adds the history. `ownership` leaves out the private programs of users.

pub mod engines;
mod ownership;
mod pm2;
pub mod program;
pub mod program_service;
pub mod programs;
mod supervisord;
pub mod systemd;
