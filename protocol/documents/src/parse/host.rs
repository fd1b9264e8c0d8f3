//! `[[host]]`: what operators say about a host with an agent.

use super::{
    forms::{IP, NAME, TEXT},
    reader::Reader,
    standing_approval::{APPROVE_ALWAYS, StandingApproval},
};
use crate::{
    Host,
    schema::{Value, table},
};
use protocol_types::id::{LABELS_MAX, Labels};

table! {
    /// What you say about a host. Other hosts believe only this, and not what the host reports about itself.
    HOST = "[[host]]" => Host = host;
    /// The name of the host. It may join later.
    name: NAME, required = true, example = "db-1";
    /// Labels that win over those in the `hearten.toml` of the host. Steps on other hosts see only these.
    labels: Value::Map(&TEXT), example = "{ bmc = \"10.0.1.5\" }";
    /// The IP address at which other hosts reach it, for example with `ssh`.
    address: IP, example = "10.0.0.5";
    /// Anything that helps your colleagues.
    description: TEXT, example = "primary database, rack 7";
    /// The services, sites and checks that it doesn't watch. `hearten ignore` writes this key.
    ignore: Value::List(&TEXT, 256), since = 10, example = "[\"cron.service\"]";
    /// The repairs of its services that need no further approval.
    approve_always: Value::Tables(&APPROVE_ALWAYS, 64), since = 9, example = "[{ service = \"shop.service\", repair = \"restart\" }]";
}

fn host(reader: &mut Reader<'_, '_>) -> Option<Host> {
    let standing_approvals = StandingApproval::all_in(reader);
    Some(Host {
        name: reader.name("name")?,
        labels: labels(reader),
        address: reader.text("address").and_then(|address| address.parse().ok()),
        description: reader.string("description"),
        ignore: reader.texts("ignore").into_iter().map(str::to_owned).collect(),
        standing_approvals: standing_approvals?,
    })
}

/// The labels of a host. Complains about labels that are not valid.
pub(super) fn labels(reader: &mut Reader<'_, '_>) -> Labels {
    let labels = reader.labels("labels");
    let written = reader.entries("labels").count();
    if labels.len() != written || written > LABELS_MAX {
        let message = format!("\"labels\" must have at most {LABELS_MAX} valid labels");
        reader.complain("labels", &message, Some("write labels = { role = \"db\" }"));
    }
    labels
}
