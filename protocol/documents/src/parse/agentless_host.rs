//! `[[agentless]]`: a host that cannot run the agent.

use super::{
    forms::{IP, NAME, SHA256, TEXT},
    host::labels,
    reader::Reader,
};
use crate::{
    AgentlessHost,
    schema::{DURATION, Value, table},
};

table! {
    /// A host without an agent. Its repairs run through a surgeon of Hospital, or over ssh.
    AGENTLESS = "[[agentless]]" => AgentlessHost = agentless_host;
    /// The name of the host.
    name: NAME, required = true, example = "old-db";
    /// Its labels.
    labels: Value::Map(&TEXT), example = "{ role = \"db\" }";
    /// Its IP address.
    address: IP, example = "10.0.0.7";
    /// The SHA-256 of the surgeon's application id, as printed by `hearten agentless new NAME`.
    surgeon_sha256: SHA256, required = true, example = "9f86d08…";
    /// How long a step waits until the surgeon asks for it.
    claim_within: DURATION, default = "5m";
}

fn agentless_host(reader: &mut Reader<'_, '_>) -> Option<AgentlessHost> {
    Some(AgentlessHost {
        name: reader.name("name")?,
        labels: labels(reader),
        address: reader.text("address").and_then(|address| address.parse().ok()),
        surgeon: reader.sha256("surgeon_sha256")?,
        claim_within: reader.duration("claim_within")?,
    })
}
