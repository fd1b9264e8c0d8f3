//! Tests with real agents on loopback.
//!
//! All files are one program, because linking one program is faster than linking forty, and because
//! waiting tests can run in parallel.

mod alerts;
mod at_most_once;
mod bad_commands;
mod bad_documents;
mod bad_forwarding;
mod bad_leader;
mod bad_network;
mod bad_removed;
mod bad_voter;
mod crontabs;
mod crowds;
mod demo;
mod documents;
mod evidence;
mod fence;
mod fencing;
mod floods;
mod forged_log;
mod guarded;
mod haproxy;
mod healing;
mod intakes;
mod jobs;
mod kafka;
mod kafka_login;
mod lab_silence;
mod ladder;
mod leaderless;
mod mail;
mod manual;
mod membership;
mod mesh_itself;
mod namespaces;
mod nginx;
mod notices;
mod old_copies;
mod operators;
mod pace;
mod plugins;
mod prometheus;
mod signals;
mod silence;
mod strangers;
mod surgeons;
mod taken;
mod takeover;
mod unusual;
mod up;
mod voters;
mod workflow;
