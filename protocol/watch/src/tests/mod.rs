//! `services` and `outages` play invented samples on a `host`. `corpus` replays recorded ones.

mod corpus;
mod healing;
mod host;
mod outages;
mod search;
mod services;
mod sites;
mod successors;
