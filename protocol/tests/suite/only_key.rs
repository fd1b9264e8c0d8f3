//! The only operator key changes the exit code of no mesh that is older than that warning.

use crate::common::{Mesh, driver::Driver};
use protocol::{
    agent::{Input, protection::first_host::OPERATOR_KEY},
    internal::{UNNOTED_KEY, key_remark},
    types::format::Format,
};

#[test]
fn mesh_of_0_3_0_gets_a_remark_also_if_it_has_run_0_4_0() {
    let (old_founder, new_founder) = (&[OPERATOR_KEY, UNNOTED_KEY][..], &[OPERATOR_KEY][..]);
    for (format, facts, is_remark) in [
        (7, old_founder, true),
        (8, old_founder, true),
        (8, new_founder, false),
        (9, old_founder, false),
    ] {
        let mut mesh = Mesh::of(3);
        mesh.upgrade_to(Format(format));
        mesh.upgrade();
        let mut driver = Driver::from_mesh(mesh, 3);
        driver.tell(
            1,
            Input::Facts(facts.iter().map(|it| ((*it).to_owned(), "1".to_owned())).collect()),
        );
        driver.pass(5_000);
        let context = driver.host(2).agent.context();
        let is_warning =
            context.first_host_warnings().iter().any(|it| it.contains("only operator key"));
        assert_eq!(
            (key_remark(context).is_some(), is_warning),
            (is_remark, !is_remark),
            "{format} {facts:?}"
        );
    }
}
