//! `container`: the state of containers of Docker or Podman.

use crate::{
    parse::forms::{CONTAINERS, PATH},
    schema::{Table, Value, table},
    spec::kind::{Kind, Secrets},
};

table! {
    KEYS = "[[check]]";
    /// A container of Docker or Podman that must run and be healthy. With `*`, all that match.
    container: Value::Either(&CONTAINERS, &Value::Table(&CONTAINER)), example = "web";
}

table! {
    /// A container of Docker or Podman, or all that match a pattern.
    CONTAINER = "container" => ContainerSpec {};
    /// The container. `*` stands for any text.
    name -> String: CONTAINERS, required = true, example = "web";
    /// The API of the engine. Default: `/run/docker.sock` and `/run/podman/podman.sock`.
    socket -> Option<String>: PATH, example = "/run/user/1000/podman/podman.sock";
}

impl Kind for ContainerSpec {
    const KEYS: Table = KEYS;
    const SINCE: u32 = 6;
    const HAS_METRICS: bool = false;
    const HAS_BOOT_DELAY: bool = true;

    fn secrets(&self) -> Secrets<'_> {
        Secrets::QUOTED
    }

    fn item(&self) -> Option<&str> {
        Some(&self.name)
    }

    fn set_item(&mut self, item: &str) {
        item.clone_into(&mut self.name);
    }
}
