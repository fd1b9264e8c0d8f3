use crate::{
    Existing, Host, Plan, Recipe, findings, mesh_wide_plan, plan,
    replacement::{self, RELEASED},
    tests::{NGINX, discovered, existing, host, labeled, ours, services, text},
    versions::new_versions,
    watch,
};
use protocol::{
    document::{
        Check, Document,
        bundle::{Bundle, Source},
        source_text::written,
        spec::ServiceName,
        test::reference::read_tests,
        validate::read_bundle,
    },
    types::document_key::DocumentKey,
};

const POSTGRES: (&str, &str) = ("postgresql@15-main.service", "127.0.0.1:5432");

fn mesh_wide() -> Vec<Recipe> {
    let mut recipes = ours();
    recipes.iter_mut().for_each(Recipe::make_mesh_wide);
    recipes
}

/// Applies the sources, if the mesh would accept them and their tests.
fn apply(mesh: &mut Existing, sources: &[Source]) {
    let current = mesh.documents.iter().map(|(key, one)| (key.clone(), one.document.clone()));
    let after = read_bundle(&Bundle::new([0; 32], 1, sources.to_vec()), &current.collect());
    let after = after.unwrap_or_else(|problems| panic!("{problems}"));
    read_tests(sources, &after).unwrap_or_else(|problems| panic!("{problems}"));
    mesh.documents.extend(sources.iter().flat_map(written));
    mesh.documents.retain(|key, _| after.contains_key(key));
}

fn discover(mesh: &mut Existing, hosts: &[Host]) -> Plan {
    let hosts: Vec<Host> = hosts.iter().map(|host| labeled(host.clone(), mesh)).collect();
    let plan =
        mesh_wide_plan::plan(&mesh_wide(), &hosts, mesh, &mut replacement::renew(mesh), false);
    if !plan.sources.is_empty() {
        apply(mesh, &plan.sources);
    }
    plan
}

fn check(mesh: &Existing, name: &str) -> Check {
    mesh.checks().find(|check| check.name.as_str() == name).unwrap_or_else(|| panic!("{name}"))
}

/// The checks that see the end of a unit on a host.
fn watchers(mesh: &Existing, host: &Host, unit: &str) -> Vec<String> {
    let labels = labeled(host.clone(), mesh).labels;
    let checks =
        mesh.checks().filter(|one| one.probe.kind() == "unit" && one.selector.fits(&labels));
    let own = checks.filter(|one| one.probe.item() == Some(unit) || one.for_item(unit).is_some());
    own.map(|one| one.name.to_string()).collect()
}

fn with_labels(hosts: &[Host]) -> String {
    text(&plan(&ours(), hosts, &Existing::default(), false))
}

#[test]
fn later_hosts_and_services_need_no_document() {
    let mut mesh = Existing::default();
    let first = discover(&mut mesh, &[host("a", &[NGINX])]);
    assert_eq!(
        (services(&first), first.skipped),
        (vec!["nginx nginx.service 127.0.0.1:80 on 1".to_owned()], vec![])
    );
    assert!(!mesh.all().any(|one| matches!(one, Document::Host(_))));
    let later = host("b", &[POSTGRES, ("shop.service", "0.0.0.0:8000")]);
    assert!(discover(&mut mesh, std::slice::from_ref(&later)).sources.is_empty());
    for (unit, expected) in
        [(POSTGRES.0, "postgresql"), (NGINX.0, "nginx-runs"), ("shop.service", "failed-units")]
    {
        assert_eq!(watchers(&mesh, &later, unit), [expected]);
    }
    let ports = check(&mesh, "applications");
    assert!(ports.for_item("shop.service").is_some() && ports.for_item(NGINX.0).is_none());
    assert_eq!(check(&mesh, "sshd").probe.kind(), "listener");
}

#[test]
fn host_tries_the_mesh_wide_checks_for_its_own_unit() {
    let (recipes, a) = (mesh_wide(), host("a", &[("nginx.service", "")]));
    let (found, skipped) = findings(&recipes, &a.report.inventory);
    let checks = found.iter().find(|one| one.name == "nginx").unwrap().checks();
    let names: Vec<&str> = checks.iter().map(|check| check.name.as_str()).collect();
    assert_eq!((names, skipped), (vec!["nginx:nginx.service", "nginx-runs:nginx.service"], vec![]));
    let general =
        &found.iter().find(|one| one.name == "applications").unwrap().checks_beside(&recipes)[0];
    assert!(general.for_item("shop.service").is_some() && general.for_item(NGINX.0).is_none());
}

#[test]
fn unedited_documents_become_what_a_new_mesh_gets() {
    let hosts = [host("a", &[NGINX, POSTGRES]), host("b", &[("nginx.service", "[::1]:81")])];
    let mut fresh = Existing::default();
    discover(&mut fresh, &hosts);
    for (old, hosts) in [(with_labels(&hosts), &hosts[..]), (discovered(&RELEASED, false), &[])] {
        let mut mesh = existing(&old);
        let labels = mesh.documents[&DocumentKey::from_text("host/a").unwrap()].clone();
        let plan = discover(&mut mesh, hosts);
        assert_eq!(plan.advice, [""; 0]);
        assert!(mesh.documents.values().any(|one| *one == labels));
        for (key, new) in
            fresh.documents.iter().filter(|(key, _)| !key.name.as_str().starts_with("failed"))
        {
            let is_for_all = ["agent", "disks", "memory", "programs", "sites", "updates", "work"]
                .iter()
                .any(|it| key.name.as_str().starts_with(it));
            assert!(is_for_all || mesh.documents[key].document == new.document, "{key}");
        }
        let left = mesh.documents.keys().filter(|key| !fresh.documents.contains_key(key));
        assert!(left.clone().all(|key| key.kind.as_str() == "host"), "{:?}", Vec::from_iter(left));
    }
}

#[test]
fn edits_references_and_opt_outs_survive() {
    let hosts = [host("a", &[NGINX, POSTGRES]), host("b", &[NGINX, POSTGRES])];
    let old = with_labels(&hosts);
    let opt_out = |key: &str| {
        let at = old.rfind(&format!("{key} = ")).unwrap();
        format!("{}{key} = \"no\"{}", &old[..at], &old[at + old[at..].find('\n').unwrap()..])
    };
    let dependent = format!("{old}[[check]]\nname = 'own'\ntcp = 'a:1'\ndepends_on = ['nginx']\n");
    for (text, reason, unit, expected) in [
        (
            old.replace("\"HTTP/1.\"", "\"HTTP\""),
            "check/nginx was edited",
            NGINX.0,
            &["nginx-runs"][..],
        ),
        (dependent, "check/own refers to them", NGINX.0, &["nginx-runs"]),
        (opt_out("runs_postgresql_15_main"), "has opted out", POSTGRES.0, &[]),
        (opt_out("runs_nginx"), "", NGINX.0, &[]),
    ] {
        let (before, mut mesh) = (existing(&text), existing(&text));
        let advice = discover(&mut mesh, &hosts).advice.concat();
        assert!(
            advice.contains(reason) && advice.is_empty() == reason.is_empty(),
            "{reason}? {advice}"
        );
        assert_eq!(watchers(&mesh, &hosts[1], unit), expected, "{reason}");
        assert_eq!(watchers(&mesh, &hosts[0], unit).len(), 1, "{reason}");
        let name = if unit == NGINX.0 { "nginx" } else { "postgresql-15-main" };
        assert_eq!(check(&mesh, name) == check(&before, name), !reason.is_empty());
    }
}

#[test]
fn removed_recipe_and_own_runbook_get_no_second_repair() {
    let mut mesh = existing(
        "[[check]]\nname = 'web'\ntcp = 'a:1'\n[[runbook]]\nname = 'own'\non = { check = 'web' }\n\
         step = [{ name = 'a', run = 'systemctl restart nginx shop' }]",
    );
    mesh.removed.insert(DocumentKey::from_text("check/postgresql").unwrap());
    let a = host("a", &[NGINX, POSTGRES, ("shop.service", "")]);
    let skipped = discover(&mut mesh, std::slice::from_ref(&a)).skipped.join("\n");
    assert!(
        skipped.contains("runbook/own repairs it") && skipped.contains("--with postgresql"),
        "{skipped}"
    );
    for unit in [NGINX.0, POSTGRES.0, "shop.service"] {
        assert_eq!(watchers(&mesh, &a, unit), [""; 0], "{unit}");
    }
}

#[test]
fn watch_adds_only_what_is_missing_and_keeps_other_documents() {
    let (shop, url) = (ServiceName::unit("shop"), Some("http://127.0.0.1:8000/\"health"));
    let mut mesh = existing("[[check]]\nname = 'shop'\ntcp = 'a:1'\n");
    let files = |mesh: &mut Existing, service, url| {
        let sources = watch::service(service, url, mesh).unwrap();
        apply(mesh, &sources);
        Vec::from_iter(sources.into_iter().map(|source| source.file))
    };
    assert_eq!(files(&mut mesh, &shop, url), ["watched/shop-2.toml", "watched/shop-health.toml"]);
    assert_eq!(files(&mut mesh, &shop, url), ["watched/shop-health.toml"]);
    let container = ServiceName::Container("shop".to_owned());
    assert_eq!(
        files(&mut mesh, &container, url),
        ["watched/shop-3.toml", "watched/shop-health-2.toml"]
    );
    assert!(watch::service(&ServiceName::unit("a\"b"), None, &mesh).is_err());
    assert!(watch::site("http://localhost/", 2, &mesh).unwrap_err().contains("name its service"));
    let site = watch::site("https://shop.example/cart?a=1", 2, &mesh).unwrap();
    apply(&mut mesh, &[site]);
    assert_eq!(check(&mesh, "shop.example-cart").from.unwrap().hosts, 2);
}

#[test]
fn new_version_of_a_recipe_is_found_and_keeps_edits_and_exceptions() {
    let mut mesh = Existing::default();
    discover(&mut mesh, &[host("a", &[NGINX])]);
    let edit = |mesh: &mut Existing, key: &str, old: &str, new: &str| {
        let text = mesh.documents[&DocumentKey::from_text(key).unwrap()].text.replacen(old, new, 1);
        apply(mesh, &[Source { file: "edit.toml".to_owned(), text }]);
    };
    edit(&mut mesh, "check/failed-units", "\"user@*\"", "\"user@*\", \"mine\"");
    edit(&mut mesh, "check/timer", "\"1m\"", "\"5m\"");
    assert!(new_versions(&mesh_wide(), &mesh.documents).is_empty(), "an edit is no new version");

    let mut newer = mesh_wide();
    for recipe in newer.iter_mut().filter(|one| ["timer", "failed-units"].contains(&&*one.name)) {
        recipe.text = recipe.text.replace("\"1m\"", "\"2m\"");
    }
    let found = new_versions(&newer, &mesh.documents);
    let names = Vec::from_iter(found.iter().map(|one| (&*one.name, one.is_edited)));
    assert_eq!(names, [("failed-units", false), ("timer", true)]);
    apply(&mut mesh, std::slice::from_ref(&found[0].proposed));
    let renewed = check(&mesh, "failed-units");
    assert_eq!(renewed.every.as_secs(), 120);
    assert!(renewed.for_item("mine.service").is_none() && renewed.for_item(NGINX.0).is_none());
    assert_eq!(new_versions(&newer, &mesh.documents).len(), 1);
    newer.iter_mut().for_each(|recipe| recipe.text = recipe.text.replace("\"9s\"", "\"8s\""));
    assert!(new_versions(&newer, &mesh.documents).iter().any(|one| one.name == "sites"));
}
