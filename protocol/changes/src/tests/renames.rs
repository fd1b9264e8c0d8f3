//! A name goes back also for data.

use super::*;

/// The shop has been restarted without the file.
fn hint_after_removal(path: &str, error: &str, also: impl Fn(&mut Server)) -> (String, bool) {
    let mut server = Server::with_application();
    server.shop().written.insert(path.to_owned());
    server.write(path, "", 0);
    server.put(path, None, "", 9_999);
    also(&mut server);
    server.restart_shop(&[10_000]);
    server.logs(1, error);
    let found = server.findings();
    (found.diagnosis.findings.hint_text(), found.needs_person)
}

#[test]
fn data_gets_its_name_back_unless_it_is_gone() {
    let of = |path: &str| hint_after_removal(path, &format!("error: no {path}"), |_| {});
    let offer = "An undo would rename /srv/shop/old back to /srv/shop/moved.db";
    assert_eq!(of("/srv/shop/moved.db"), (offer.to_owned(), true));
    assert!(of("/srv/shop/orders.db").0.starts_with("No undo is offered"));
}

#[test]
fn edit_that_is_as_likely_as_a_rename_comes_first() {
    let edit = |server: &mut Server| {
        server.write(ENVIRONMENT, "MODE=live\nCACHE=cache.internal\nDB_PASSWORD=fig-tree", 9_999)
    };
    let (hint, _) = hint_after_removal("/srv/shop/moved.db", "error: no start", edit);
    assert!(hint.starts_with(&format!("An undo would restore {ENVIRONMENT}.")), "{hint}");
}

#[test]
fn name_of_a_password_is_a_risk() {
    const FILE: &str = "/srv/shop/moved.password";
    let (hint, needs_person) = hint_after_removal(FILE, "error: no start", |_| {});
    assert!(needs_person && hint.ends_with(&format!("key or user in {FILE}")), "{hint}");
}
