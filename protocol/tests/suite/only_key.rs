//! The only operator key causes a warning, however old the mesh is.

use crate::common::{Mesh, driver::Driver};
use protocol::{
    agent::{Input, protection::first_host::OPERATOR_KEY},
    types::format::Format,
};

#[test]
fn only_key_is_a_warning_whichever_format_the_mesh_comes_from() {
    for format in [7, 8, 9] {
        let mut mesh = Mesh::of(3);
        mesh.upgrade_to(Format(format));
        mesh.upgrade();
        let mut driver = Driver::from_mesh(mesh, 3);
        driver.tell(1, Input::Facts([(OPERATOR_KEY.to_owned(), "1".to_owned())].into()));
        driver.pass(5_000);
        let warnings = driver.host(2).agent.context().first_host_warnings();
        assert!(warnings.iter().any(|it| it.contains("only operator key")), "{format}");
    }
}
