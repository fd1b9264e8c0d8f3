//! The `discover` of release 0.2.0 is told that it is too old, and no other command is.

use anyhow::Result;
use node_api::{Query, Request};
use protocol::types::format::Format;
use tests::{Mesh, until};

#[test]
fn old_discover_is_refused_only_if_the_mesh_has_newer_checks() -> Result<()> {
    let mesh = Mesh::sized(1)?;
    until("the mesh has the newest format", || {
        (mesh[0].json(&["status"]).ok()?["format"] == Format::NEWEST.0).then_some(())
    })?;
    let ask = |request: Request| node_api::client::call(&mesh[0].data, &request);
    let discover = |program: &str, next: Query| {
        ask(Request::Discover { programs: [program.to_owned()].into() })?;
        ask(Request::Query(next))
    };
    mesh.apply("[[check]]\nname = 'plain'\ncommand = 'true'\n")?;
    discover("apt-get", Query::Documents)?;

    mesh.apply("[[check]]\nname = 'newer'\ncommand = 'true'\nservice = 'shop'\n")?;
    let refusal = discover("apt-get", Query::Documents).expect_err("the command is too old");
    assert!(refusal.to_string().contains("too old"), "{refusal}");
    discover("openssl", Query::Documents)?;
    discover("apt-get", Query::Sources)?;
    ask(Request::Query(Query::Documents))?;
    Ok(())
}
