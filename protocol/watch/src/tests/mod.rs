//! `services` and `outages` play invented samples on a `host`. `corpus` replays recorded ones.

mod clients;
mod corpus;
mod gate;
mod healing;
mod host;
mod logins;
mod looks;
mod outages;
mod recordings;
mod search;
mod services;
mod sites;
mod successors;
mod traffic;

use crate as watch;
