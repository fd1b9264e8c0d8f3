//! The gaps in the way back of a service.

use super::*;

#[test]
fn each_gap_has_its_reason() {
    type Change = fn(&mut Server);
    let cases: [(Change, &[&str]); 6] = [
        (|_| {}, &["its packages, because no archive has it"]),
        (|it| it.shop().keeps_data = true, &["its program, because an older one"]),
        (|it| it.shop().roots.clear(), &["its settings, because", "its packages"]),
        (|it| it.history.lacks_fanotify = true, &["files that it could write", "its packages"]),
        (|it| it.history.incomplete = ["/etc/nginx".to_owned()].into(), &["its packages"]),
        (
            |it| it.history.incomplete = ["/srv/shop".to_owned()].into(),
            &["some files in /srv/shop, because it has too many", "its packages"],
        ),
    ];
    for (change, expected) in cases {
        let mut server = Server::with_application();
        change(&mut server);
        let shop = ("shop", &server.services["shop.service"]);
        let gaps = coverage_of(&server.history, shop, Some("no archive has it")).gaps;
        let fits = gaps.iter().zip(expected).all(|(gap, start)| gap.starts_with(start));
        assert!(fits && gaps.len() == expected.len(), "{gaps:?}");
    }
}

#[test]
fn data_and_the_files_of_others_are_not_counted() {
    let mut server = Server::with_application();
    server.write("/srv/shop/app.py", "pass", 1);
    server.write("/srv/shop/orders.json", "[]", 1);
    server.shop().written.insert("/srv/shop/orders.json".to_owned());
    let found = coverage_of(&server.history, ("shop", &server.services["shop.service"]), None);
    assert_eq!((found.files, found.gaps), (2, Vec::new()));
}
