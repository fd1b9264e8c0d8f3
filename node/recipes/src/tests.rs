use crate::{
    Existing, Host, HostReport, Plan, Recipe, Trial, findings, load, plan,
    recipe::SHIPPED,
    replacement::{self, Renewal},
};
use node_system::inventory::{Inventory, Listeners};
use protocol::{
    document::{
        Document, Mode,
        bundle::{Bundle, Source},
        parse::parse_tests,
        source_text::written,
        test::reference::read_tests,
        validate::read_bundle,
    },
    types::{id::Name, verdict::Verdict},
};
use std::{fs, path::Path};

pub(crate) fn ours() -> Vec<Recipe> {
    load(Some(tempfile::tempdir().unwrap().path())).unwrap()
}

pub(crate) fn host(name: &str, services: &[(&str, &str)]) -> Host {
    let listeners = |addresses: &str| {
        let (unix, tcp): (Vec<&str>, Vec<&str>) =
            addresses.split_whitespace().partition(|one| one.starts_with('/'));
        Listeners {
            tcp: tcp.iter().map(|one| one.parse().unwrap()).collect(),
            unix: unix.into_iter().map(str::to_owned).collect(),
        }
    };
    let services =
        services.iter().map(|(unit, addresses)| ((*unit).to_owned(), listeners(addresses)));
    let inventory = Inventory { services: Some(services.collect()), ..Inventory::default() };
    Host {
        name: Name::parse(name).unwrap(),
        labels: Default::default(),
        report: HostReport { inventory, trials: Vec::new() },
    }
}

pub(crate) const NGINX: (&str, &str) = ("nginx.service", "0.0.0.0:443 [::]:80 0.0.0.0:80");

/// Also checks that the mesh would accept the documents and their tests.
fn planned(hosts: &[Host], existing: &Existing, is_shadow: bool) -> Plan {
    let plan = plan(&ours(), hosts, existing, is_shadow);
    let current = existing.documents.iter().map(|(key, one)| (key.clone(), one.document.clone()));
    let after = read_bundle(&Bundle::new([0; 32], 1, plan.sources.clone()), &current.collect());
    read_tests(
        &plan.sources,
        &after.unwrap_or_else(|problems| panic!("{problems}\n{}", text(&plan))),
    )
    .unwrap();
    plan
}

pub(crate) fn text(plan: &Plan) -> String {
    plan.sources.iter().map(|source| source.text.as_str()).collect()
}

pub(crate) fn existing(text: &str) -> Existing {
    let documents = written(&Source { file: "own".to_owned(), text: text.to_owned() });
    assert!(!documents.is_empty(), "{text}");
    Existing { documents, ..Existing::default() }
}

/// Gives a host the labels that its document has.
pub(crate) fn labeled(mut host: Host, existing: &Existing) -> Host {
    for one in existing.documents.values() {
        if let Document::Host(own) = &one.document
            && own.name == host.name
        {
            host.labels.clone_from(&own.labels);
        }
    }
    host
}

pub(crate) fn services(plan: &Plan) -> Vec<String> {
    let of_services = plan.services.iter().filter(|one| !one.subject.is_empty());
    of_services.map(|one| format!("{} {} on {}", one.name, one.subject, one.hosts.len())).collect()
}

#[test]
fn every_file_is_shipped_and_has_tests_and_evidence() {
    assert_eq!(
        fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("shipped")).unwrap().count(),
        SHIPPED.len()
    );
    for recipe in ours() {
        recipe.validate().unwrap_or_else(|error| panic!("{error}"));
        assert!(!parse_tests(&recipe.example()).unwrap().is_empty(), "{}", recipe.name);
        assert_eq!(
            recipe.text.matches("\nevidence").count(),
            recipe.text.matches("[[runbook]]").count(),
            "{}",
            recipe.name
        );
    }
}

#[test]
fn hosts_with_the_same_service_share_a_document_with_the_real_address() {
    let database = ("postgresql@15-main.service", "10.0.0.3:5433 /run/postgresql/.s.PGSQL.5433");
    let other =
        [("nginx.service", "[::]:8080"), database, ("php8.2-fpm.service", "/run/php/a.sock")];
    let plan = planned(
        &[host("a", &other), host("b", &[NGINX]), host("c", &[NGINX])],
        &Existing::default(),
        false,
    );
    let expected = [
        "nginx nginx.service 127.0.0.1:80 on 2",
        "nginx-2 nginx.service localhost:8080 on 1",
        "php-fpm-8.2 php8.2-fpm.service unix:///run/php/a.sock on 1",
        "postgresql-15-main postgresql@15-main.service 10.0.0.3:5433 on 1",
    ];
    assert_eq!(services(&plan), expected);
    for part in [
        "\"-h\", \"10.0.0.3\", \"-p\", \"5433\"",
        "/etc/php/8.2/fpm",
        "\"hearten*\", \"nginx.service\"",
    ] {
        assert!(text(&plan).contains(part), "{part}? {}", text(&plan));
    }
}

#[test]
fn units_and_sockets_of_ubuntu_rhel_and_arch_find_their_recipes() {
    let recipes = ours();
    for (unit, listener, expected) in [
        ("mysql.service", "127.0.0.1:3306", "mariadb"),
        ("php8.3-fpm.service", "/run/php/php8.3-fpm.sock", "php-fpm"),
        ("redis-server@cache.service", "127.0.0.1:6380", "redis"),
        ("httpd.service", "0.0.0.0:80", "apache"),
        ("php-fpm.service", "/run/php-fpm/www.sock", "php-fpm"),
        ("php-fpm-legacy.service", "/run/php-fpm-legacy/php-fpm.sock", "php-fpm"),
        ("php83-php-fpm.service", "/var/opt/remi/php83/run/php-fpm/www.sock", "php-fpm"),
        ("postgresql-16.service", "127.0.0.1:5432", "postgresql"),
        ("mysqld.service", "0.0.0.0:3306", "mariadb"),
        ("valkey.service", "/run/valkey/valkey.sock", "redis"),
        ("rabbitmq.service", "0.0.0.0:5672", "rabbitmq"),
        ("sshd.service", "0.0.0.0:22", "sshd"),
        ("chronyd.service", "", "chrony"),
        ("crond.service", "", "cron"),
        ("cronie.service", "", "cron"),
    ] {
        let host = host("a", &[(unit, listener)]);
        let (found, _) = findings(&recipes, &host.report.inventory);
        let own = found.iter().find(|one| one.recipe.name == expected);
        let subject = own.unwrap_or_else(|| panic!("{unit}")).subject();
        assert!(!listener.starts_with('/') || subject.contains(listener), "{subject}");
    }
}

#[test]
fn second_run_adds_only_what_is_new_and_keeps_edits() {
    let first = text(&planned(&[host("a", &[NGINX])], &Existing::default(), false));
    let edited = first
        .replace("\"127.0.0.1:80\"", "\"127.0.0.1:81\"")
        .replace("name = \"a\"", "name = \"a\" # rack 7");
    let mesh = existing(&edited);
    assert!(planned(&[labeled(host("a", &[NGINX]), &mesh)], &mesh, false).sources.is_empty());
    let a = labeled(host("a", &[NGINX, ("cron.service", "")]), &mesh);
    let second = planned(&[a, host("b", &[NGINX])], &mesh, false);
    let files: Vec<&str> = second.sources.iter().map(|source| source.file.as_str()).collect();
    assert_eq!(
        files,
        ["discovered/cron.toml", "discovered/hosts/a.toml", "discovered/hosts/b.toml"]
    );
    assert!(
        second.sources[1].text.contains("# rack 7")
            && second.sources[1].text.contains("runs_nginx")
    );
}

#[test]
fn removed_check_and_service_with_its_own_runbook_are_left_alone() {
    let mut mesh = existing(
        "[[check]]\nname = 'web'\ntcp = 'a:1'\n[[runbook]]\nname = 'own'\non = { check = 'web' }\n\
         step = [{ name = 'a', run = 'systemctl restart nginx shop' }]",
    );
    mesh.removed
        .insert(protocol::types::document_key::DocumentKey::from_text("check/memory").unwrap());
    let plan = planned(&[host("a", &[NGINX, ("shop.service", "")])], &mesh, false);
    assert_eq!(plan.skipped, ["a: nginx: runbook/own repairs it already"]);
    assert!(text(&plan).contains("\"nginx.service\", \"shop.service\"]"), "{}", text(&plan));
    let names: Vec<&str> = plan.services.iter().map(|one| one.name.as_str()).collect();
    assert_eq!(names, ["agent", "disks", "failed-units"]);
}

#[test]
fn further_host_starts_no_repair_that_the_operator_does_not_expect() {
    let mut mesh = existing(&text(&planned(&[host("a", &[NGINX])], &Existing::default(), false)));
    let left_out = |mesh: &Existing, is_shadow| {
        let plan = planned(&[host("b", &[NGINX])], mesh, is_shadow);
        assert!(!text(&plan).contains("runs_nginx"), "{}", text(&plan));
        plan.skipped.concat()
    };
    assert!(left_out(&mesh, true).contains("check/nginx is not in shadow mode"));
    let later = planned(&[host("b", &[("cron.service", "")])], &mesh, false);
    assert!(
        later.advice.concat().contains("check/failed-units covers cron.service too"),
        "{later:?}"
    );
    mesh.documents.retain(|key, _| !key.name.as_str().starts_with("nginx"));
    assert!(left_out(&mesh, false).contains("its check was removed"));
}

#[test]
fn host_cannot_put_a_command_into_a_document() {
    for evil in [
        "$(EVIL)", "`EVIL`", ";EVIL", " EVIL", "\nEVIL", "'''EVIL", "\"EVIL", "\\EVIL", "|EVIL",
        "{{EVIL}}", "/../EVIL", ">EVIL",
    ] {
        let units = [format!("php{evil}-fpm.service"), format!("postgresql@{evil}.service")];
        let mut host = host(
            "a",
            &[(&units[0], "0.0.0.0:1"), (&units[1], "0.0.0.0:1"), ("haproxy.service", "")],
        );
        let inventory = &mut host.report.inventory;
        let haproxy = inventory.services.as_mut().unwrap().get_mut("haproxy.service").unwrap();
        haproxy.unix.insert(format!("/run/haproxy/{evil}.sock"));
        inventory.timers.extend([format!("{evil}.timer"), "--EVIL.timer".to_owned()]);
        inventory.certificates.insert(format!("/{evil}"));
        inventory.drives.insert(format!("/dev/{evil}"));
        inventory.containers.insert(evil.to_owned());
        inventory.programs.extend(["openssl".to_owned(), "smartctl".to_owned()]);
        let plan = planned(&[host], &Existing::default(), false);
        assert!(!text(&plan).contains("EVIL"), "{evil}: {}", text(&plan));
        assert_eq!(plan.skipped.len(), 7, "{evil}: {:#?}", plan.skipped);
    }
}

#[test]
fn runbook_asks_first_if_its_check_fails_everywhere_and_only_records_in_shadow_mode() {
    let recipes = ours();
    let tried = |name, verdict| {
        let mut host = host(name, &[NGINX]);
        let nginx = findings(&recipes, &host.report.inventory)
            .0
            .into_iter()
            .find(|one| one.name == "nginx");
        host.report.trials.push(Trial {
            finding: nginx.unwrap().id(),
            item: None,
            verdict,
            summary: "why".to_owned(),
        });
        host
    };
    let mode = |hosts: &[Host], is_shadow| {
        let mesh = existing(&text(&planned(hosts, &Existing::default(), is_shadow)));
        mesh.documents.into_values().find_map(|one| {
            if let Document::Runbook(runbook) = one.document
                && runbook.name.as_str() == "nginx"
            {
                Some(runbook.mode)
            } else {
                None
            }
        })
    };
    let some = [tried("a", Verdict::Fail), tried("b", Verdict::Pass)];
    assert_eq!((mode(&some, false), mode(&some, true)), (Some(Mode::Auto), Some(Mode::Shadow)));
    assert_eq!(mode(&some[..1], false), Some(Mode::Ask));
    assert_eq!(mode(&[tried("a", Verdict::Unknown)], false), None);
    assert_eq!(
        planned(&some, &Existing::default(), false).services.last().unwrap().problems,
        ["a: fail: why"]
    );
}

#[test]
fn own_recipe_is_loaded_and_its_mistakes_name_the_line() {
    let folder = tempfile::tempdir().unwrap();
    let good = "[recipe]\nsummary = 'shop'\nunit = 'shop.service'\nports = [1]\n\n[[check]]\nname = '{{name}}'\ntcp = '{{address}}'\n";
    let read = |text: &str| {
        fs::write(folder.path().join("shop.toml"), text).unwrap();
        load(Some(folder.path())).map_err(|error| error.to_string())
    };
    let recipes = read(&format!("\u{feff}{}", good.replace('\n', "\r\n"))).unwrap();
    let plan = plan(
        &recipes,
        &[host("a", &[("shop.service", "127.0.0.1:8080")])],
        &Existing::default(),
        false,
    );
    assert_eq!(services(&plan), ["shop shop.service 127.0.0.1:8080 on 1"]);
    for (right, wrong, place) in [
        ("ports", "prots", ":4"),
        ("{{address}}", "{{path}}", ":8"),
        ("tcp =", "tpc =", ":8"),
        ("{{name}}", "web", ": "),
    ] {
        let error = read(&good.replace(right, wrong)).unwrap_err();
        assert!(error.contains(&format!("shop.toml{place}")), "{error}");
    }
}

/// The documents for a host with every service whose recipe has changed.
pub(crate) fn discovered(recipes: &[Recipe], is_shadow: bool) -> String {
    let units = replacement::RELEASED
        .iter()
        .filter_map(|one| Some(one.rule.unit.first()?.replace('*', "15-a")));
    let units: Vec<String> = units.collect();
    let mut host = host(
        "a",
        &units
            .iter()
            .map(|unit| (unit.as_str(), "10.0.0.1:7 /run/haproxy/a.sock"))
            .collect::<Vec<_>>(),
    );
    host.report.inventory.containers.insert("shop".to_owned());
    let plan = plan(recipes, &[host], &Existing::default(), is_shadow);
    assert_eq!(plan.services.len(), replacement::RELEASED.len(), "{:?}", plan.skipped);
    text(&plan)
}

fn renewed(mesh: &mut Existing) -> Renewal {
    let renewal = replacement::renew(mesh);
    mesh.documents.extend(renewal.sources.iter().flat_map(written));
    renewal
}

#[test]
fn unedited_old_recipes_become_what_a_new_mesh_gets() {
    let mut current = ours();
    current.retain(|one| replacement::RELEASED.iter().any(|old| old.name == one.name));
    // A check keeps its `except`, which lacks the later names of units.
    for (new, old) in current.iter_mut().zip(replacement::RELEASED.iter()) {
        new.rule.unit.clone_from(&old.rule.unit);
    }
    for is_shadow in [false, true] {
        let mut mesh = existing(&discovered(&replacement::RELEASED, is_shadow));
        let renewal = renewed(&mut mesh);
        assert!(renewal.kept.is_empty(), "{:#?}", renewal.kept);
        for (key, new) in existing(&discovered(&current, is_shadow)).documents {
            assert_eq!(mesh.documents[&key].document, new.document);
        }
        let again = renewed(&mut mesh);
        assert_eq!((again.replaced.len(), again.kept.len()), (0, 0));
    }
}

#[test]
fn edits_and_own_runbooks_survive_the_replacement() {
    let own = "[[runbook]]\nname = 'own'\npriority = 9\non = { check = 'caddy' }\nstep = [{ name = 'restart', run = 'systemctl restart caddy.service' }]\n";
    let edited = discovered(&replacement::RELEASED, false)
        .replace("nginx -t -q", "nginx -t")
        .replace("\"SSH-\"", "\"SSH-2\"")
        + own;
    let (before, mut mesh) = (existing(&edited), existing(&edited));
    let renewal = renewed(&mut mesh);
    let kept: Vec<String> =
        renewal.kept.iter().map(|one| format!("{}: {}", one.runbook, one.reason)).collect();
    assert_eq!(
        kept,
        ["caddy: the new recipe would change what runbook/own does", "nginx: it was edited"]
    );
    assert!(renewal.kept[1].proposed.contains("nginx-runs"));
    for (key, old) in before
        .documents
        .iter()
        .filter(|(key, _)| ["nginx", "caddy", "own"].contains(&key.name.as_str()))
    {
        assert_eq!(mesh.documents[key], *old);
    }
    let sshd = renewal.sources.iter().find(|source| source.file == "discovered/sshd.toml").unwrap();
    assert!(sshd.text.contains("SSH-2") && sshd.text.contains("depends_on"), "{}", sshd.text);
}
