//! All that the agent knows about Docker and Podman, which share one API.
//!
//! - `client` calls an engine, and `answers` has the types. `podman_socket` reaches a Podman without its socket.
//! - `events` follows the events of each engine.
//! - `container` is one container, and `service` translates it for the judge.
//! - `listing` has all containers, and says which of them need each other. `definition` can create one anew.
//! - `docker` has the other requests of an undo.
//! - `injected` has the secrets and settings that Compose has copied into a container.
//! - `origin` remembers enough to judge a removal, and `kept_images` saves an earlier image from a prune.
//! - `space` measures and removes images and the build cache.
//! - `swarm` lists the services of Swarm.
//! - `quadlets` finds out who has ended a container that systemd runs.

pub mod answers;
mod client;
mod container;
pub mod definition;
pub mod docker;
mod error;
mod events;
pub mod injected;
pub mod kept_images;
pub mod listing;
pub mod origin;
mod podman_socket;
pub mod quadlets;
pub mod service;
pub mod space;
pub mod swarm;

pub use client::{ids, known, must_rest, running};
pub use container::Container;
pub use error::ContainerError;
