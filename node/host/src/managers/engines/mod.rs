//! All that the agent knows about Docker and Podman, which share one API.
//!
//! - `client` calls an engine, and `answers` has the types. `podman_socket` reaches a Podman without its socket.
//! - `events` follows the events of each engine.
//! - `container` is one container, and `service` translates it for the judge.
//! - `listing` has all containers, and says which of them need each other. `definition` can create one anew.
//! - `injected` has the secrets and settings that Compose has copied into a container.
//! - `origin` remembers enough to judge a removal, and `kept_images` saves an earlier image from a prune.
//! - `swarm` lists the services of Swarm.
//! - `quadlets` finds out who has ended a container that systemd runs.

pub(crate) mod answers;
mod client;
mod container;
pub(crate) mod definition;
mod events;
pub(crate) mod injected;
pub mod kept_images;
pub(crate) mod listing;
pub(crate) mod origin;
mod podman_socket;
pub(crate) mod quadlets;
pub(crate) mod service;
pub(crate) mod swarm;

pub use client::ContainerError;
pub(crate) use client::{keys, must_rest, name_in, running};
pub use container::Container;
