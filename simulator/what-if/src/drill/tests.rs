//! Plants one mistake at a time in a good mesh.

use super::*;
use crate::mesh::Vote;
use protocol::{
    document::{bundle::Source, parse::parse_tests},
    types::id::Labels,
};

const GOOD: &str = r#"
[[notifier]]
name     = "pager"
kind     = "ntfy"
url      = "https://ntfy.example/a"
#pager

[[notifier]]
name = "mail"
kind = "ntfy"
url  = "https://ntfy.example/b"
#mail

[[check]]
name  = "web"
where = { role = "web" }
unit  = "nginx"

[[check]]
name  = "postgres"
where = { role = "db" }
tcp   = "127.0.0.1:5432"

[[runbook]]
name = "web"
on   = { check = "web" }
#runbook

[[runbook.step]]
name = "restart"
run  = "systemctl restart nginx"
#step

[[runbook]]
name = "postgres"
on   = { check = "postgres" }

[[runbook.step]]
name = "restart postgres"
run  = "systemctl restart postgresql"
#end
"#;

/// Three web servers and two databases. The voters are in three zones.
fn mesh() -> Mesh {
    let hosts = [("db-1", "b"), ("db-2", "c"), ("web-1", "a"), ("web-2", "a"), ("web-3", "b")];
    Mesh::planned(hosts.map(|(name, zone)| {
        let labels = [("role", &name[..name.len() - 2]), ("zone", zone)]
            .map(|(key, value)| (key.to_owned(), value.to_owned()));
        (Name::parse(name).unwrap(), Labels::from(labels))
    }))
}

fn drill(mesh: &Mesh, text: &str) -> DrillReport {
    with_drill(mesh, text, |drill| drill.run(&|_, _| {}).unwrap())
}

fn with_drill<T>(mesh: &Mesh, text: &str, play: impl FnOnce(Drill<'_>) -> T) -> T {
    let catalog = Catalog::default()
        .with(&[Source { file: "test.toml".to_owned(), text: text.to_owned() }])
        .unwrap();
    let now = Timestamp::from_rfc3339("2026-11-18T12:00:00Z").unwrap();
    play(Drill { mesh, catalog: &catalog, now, within: WITHIN })
}

/// The drill must name the remedy, and its test must fail with the real rules of `hearten test`.
#[track_caller]
fn finds(mesh: &Mesh, text: &str, kind: SurpriseKind, remedy: &str) -> Surprise {
    let report = drill(mesh, text);
    let found = report.surprises.iter().find(|one| one.kind == kind && one.remedy.contains(remedy));
    let all: Vec<_> =
        report.surprises.iter().map(|one| (&one.fault, &one.effect, &one.remedy)).collect();
    let found = found.unwrap_or_else(|| panic!("{all:#?}")).clone();
    let test = Source { file: "drill.toml".to_owned(), text: found.test.clone() };
    assert_eq!(parse_tests(&test).unwrap().len(), 1);
    let faults = simulator::trial::failures(vec![
        Source { file: "test.toml".to_owned(), text: text.to_owned() },
        test,
    ])
    .unwrap();
    assert!(faults.len() == 1 && !faults[0].contains("invariant"), "{faults:?}\n{}", found.test);
    found
}

macro_rules! planted {
    ($($name:ident: $place:literal => $mistake:expr, $kind:ident, $remedy:literal;)+) => {$(
        #[test]
        fn $name() {
            finds(&mesh(), &GOOD.replace($place, $mistake), SurpriseKind::$kind, $remedy);
        }
    )+};
}

planted! {
    step_may_hang_for_an_hour: "#step" => "timeout = \"1h\"", Unreported, "`timeout` of step \"restart\"";
    step_settles_for_an_hour: "#step" => "settle = \"1h\"", Unreported, "`settle` of step \"restart\"";
    step_is_retried_for_hours: "#step" => "retries = 9\nbackoff = \"1m\"", Unreported, "`retries` of step \"restart\"";
    step_polls_for_hours: "#step" => "every = \"1m\"\nwithin = \"3h\"", Unreported, "`within` of step \"restart\"";
    no_neighbor_has_the_label: "#step" => "by = \"neighbor\"\nwhere = { reaches = \"bmc\" }", HeldBack, "`where` or `by`";
    parameter_has_no_value: "#runbook" => "params = { shard = { from = \"label:shard\" } }", HeldBack, "`default`";
    limit_needs_more_hosts_than_there_are: "#runbook" => "limits = { min_healthy_percent = 90 }", HeldBack, "min_healthy_percent";
    maintenance_never_ends: "#end" => "[[maintenance]]\nname = \"always\"\ncron = \"0 * * * *\"\nlasts = \"1h\"\nwhere = { role = \"db\" }", HeldBack, "maintenance";
    fence_lacks_the_address_of_the_controller: "#end" => "[[runbook]]\nname = \"fence\"\non = { host = \"unreachable\" }\n[[runbook.step]]\nname = \"off\"\nfence = { agent = \"fence_ipmilan\", action = \"off\", params = { ip = \"label:bmc\" } }", HeldBack, "[[host]]";
    one_runbook_stops_what_another_starts: "restart postgresql\"" => "restart postgresql; systemctl stop pgbouncer\"\n[[check]]\nname = \"pool\"\nunit = \"pgbouncer\"\n[[runbook]]\nname = \"pool\"\non = { check = \"pool\" }\nstep = [{ name = \"start\", run = \"systemctl start pgbouncer\" }]", Fight, "start pgbouncer again";
    operator_drains_a_host_and_a_runbook_undoes_it: "#end" => "[[runbook]]\nname = \"drain\"\non = { operator = true }\nstep = [{ name = \"stop\", run = [\"/bin/systemctl\", \"stop\", \"nginx.service\"] }]", Fight, "hearten pause";
}

#[test]
fn good_mesh_has_no_surprise() {
    let report = drill(&mesh(), GOOD);
    assert_eq!(report.surprises, []);
    assert!(report.repaired >= 5 && report.notified >= 10, "{report:?}");
}

#[test]
fn there_is_no_notifier() {
    let found = finds(
        &mesh(),
        &GOOD[GOOD.find("[[check]]").unwrap()..],
        SurpriseKind::Unreported,
        "hearten notifier add",
    );
    assert!(found.faults > 5, "one remedy is one surprise: {found:?}");
}

#[test]
fn there_is_only_one_notifier() {
    let found = finds(
        &mesh(),
        &GOOD[GOOD.find("#pager").unwrap()..],
        SurpriseKind::Unreported,
        "a second notifier",
    );
    assert!(found.fault.starts_with("\"mail\" is down while "), "{found:?}");
}

#[test]
#[ignore = "slow"]
fn all_notifiers_are_quiet_at_night() {
    let quiet = "quiet = { cron = \"0 22 * * *\", lasts = \"9h\" }";
    finds(
        &mesh(),
        &GOOD.replace("#pager", quiet).replace("#mail", quiet),
        SurpriseKind::Unreported,
        "`quiet`",
    );
}

fn with_votes(votes: [Vote; 5]) -> Mesh {
    let mut mesh = mesh();
    mesh.hosts.iter_mut().zip(votes).for_each(|(host, vote)| host.vote = vote);
    mesh
}

#[test]
fn two_of_three_voters_share_a_zone() {
    let mesh = with_votes([Vote::Voter, Vote::None, Vote::Leader, Vote::Voter, Vote::None]);
    let found = finds(
        &mesh,
        GOOD,
        SurpriseKind::LostQuorum,
        "hearten host promote db-2; hearten host demote web-2",
    );
    assert_eq!(
        (&*found.fault, &*found.effect),
        ("zone a is lost", "2 of 3 voters are there, so most repairs stop")
    );
}

#[test]
fn there_is_only_one_voter() {
    let mesh = with_votes([Vote::Leader, Vote::None, Vote::None, Vote::None, Vote::None]);
    finds(&mesh, GOOD, SurpriseKind::LostQuorum, "hearten host promote");
}

#[test]
fn one_voter_is_down_already() {
    let mut mesh = mesh();
    mesh.hosts[1].is_up = false;
    finds(&mesh, GOOD, SurpriseKind::LostQuorum, "bring back db-2");
}

#[test]
fn two_voters_share_a_site() {
    let mut mesh = mesh();
    for host in mesh.hosts.iter_mut().filter(|host| host.zone() != "c") {
        host.labels.insert("site".to_owned(), "paris".to_owned());
    }
    assert_eq!(finds(&mesh, GOOD, SurpriseKind::LostQuorum, "").fault, "site paris is lost");
}

#[test]
fn there_are_only_two_zones() {
    let mut mesh = mesh();
    mesh.hosts[1].labels.insert("zone".to_owned(), "b".to_owned());
    finds(&mesh, GOOD, SurpriseKind::LostQuorum, "third zone");
}

#[test]
fn checks_with_the_same_shape_are_tried_once() {
    let copy = |number| {
        format!(
            "[[check]]\nname = \"c{number}\"\nwhere = {{ role = \"web\" }}\ncommand = \"c{number}\"\n[[runbook]]\nname = \"r{number}\"\non = {{ check = \"c{number}\" }}\nstep = [{{ name = \"s{number}\", run = \"s{number}\" }}]\n"
        )
    };
    let (few, many) = (
        drill(&mesh(), GOOD),
        drill(&mesh(), &(GOOD.to_owned() + &(0..20).map(copy).collect::<String>())),
    );
    assert_eq!(few.faults, many.faults);
    assert_ne!(few.skipped[0], many.skipped[0]);
}

#[test]
fn drill_happens_on_a_sunday_night() {
    let night = |text| start_time::at_night(Timestamp::from_rfc3339(text).unwrap()).to_string();
    assert!(night("2026-11-18T12:00:00Z").starts_with("2026-11-22T03:00:00"));
    assert!(night("2026-11-22T03:00:01Z").starts_with("2026-11-29T03:00:00"));
}

#[test]
fn maintenance_that_ends_in_the_morning_is_no_surprise() {
    let night = "[[maintenance]]\nname = \"night\"\ncron = \"0 22 * * *\"\nlasts = \"8h\"";
    let report = drill(&mesh(), &GOOD.replace("#end", night));
    assert_eq!(report.surprises, []);
    assert!(report.skipped.iter().any(|line| line.contains("2026-11-22T06:00")), "{report:?}");
}

#[test]
fn stop_is_undone_unless_the_check_knows_its_service() {
    let text = GOOD.replace("unit  = \"nginx\"", "unit = \"nginx\"\nservice = true");
    let leak = "[[check]]\nname = 'leak'\nmemory = { fail = 90 }\n[[runbook]]\nname = 'leak'\n\
        on = { check = 'leak' }\nstep = [{ name = 'a', run = 'systemctl restart shop' }]\n";
    let stops = with_drill(&mesh(), &(text + leak), |drill| drill.stops(&|_, _| {}).unwrap());
    let [postgres, web] = &stops[..] else { panic!("{stops:?}") };
    let undone_by = postgres.undone_by.as_ref().map(Name::as_str);
    assert_eq!((postgres.verdict, postgres.state, undone_by), ("fail", None, Some("postgres")));
    assert_eq!(
        (web.verdict, web.state, &web.undone_by, web.is_reported),
        ("warn", Some("stopped"), &None, true)
    );
}

fn warnings(text: &str) -> Vec<String> {
    let all = with_drill(&mesh(), text, |drill| drill.warnings().unwrap());
    all.into_iter().map(|warning| warning.effect).collect()
}

#[test]
fn harm_and_rules_without_an_effect_are_reported_but_not_what_looks_like_them() {
    let reboot =
        "[[runbook.step]]\nname = 'reboot'\nrun = 'reboot'\nreboot = true\nsettle = '5m'\n";
    let all_at_once = format!("{reboot}[limits]\nat_once = 9\nshare_percent = 100");
    let maintenance = "[[maintenance]]\nname = 'patch'\ncron = '0 2 * * *'\nlasts = '20h'";
    let (web, unit) = ("where = { role = \"web\" }", "unit  = \"nginx\"");
    let slow = |every: &str| format!("{unit}\nevery = '{every}'");
    for (place, mistake, effect, harmless) in [
        (web, "where = { role = 'www' }", "check \"web\" runs nowhere", "where = { zone = 'c' }"),
        ("#runbook", "where = { role = 'db' }", "no host of its check", "where = { zone = 'a' }"),
        ("#runbook", "mode = 'shadow'", "shadow mode", "mode = 'ask'"),
        (unit, &slow("30m"), "can take 1h to notice", &slow("5m")),
        ("#step", "by = 'leader'", "on another host", "by = 'neighbor'\nwhere = { role = 'db' }"),
        ("#step", &all_at_once, "of 3 hosts at once", reboot),
        ("#end", maintenance, "140 hours", &maintenance.replace("20h", "20m")),
    ] {
        let found = warnings(&GOOD.replace(place, mistake));
        assert!(found.len() == 1 && found[0].contains(effect), "{mistake}: {found:?}");
        assert_eq!(warnings(&GOOD.replace(place, harmless)), [""; 0], "{harmless}");
    }
}

#[test]
#[ignore = "slow"]
fn quiet_time_is_found_at_any_hour_of_the_week() {
    for when in ["cron = '0 20 * * 1-5'", "cron = '0 0 * * *', time_zone = 'America/New_York'"] {
        let quiet = format!("quiet = {{ {when}, lasts = '7h' }}");
        let text = GOOD.replace("#pager", &quiet).replace("#mail", &quiet);
        finds(&mesh(), &text, SurpriseKind::Unreported, "`quiet`");
        assert!(drill(&mesh(), &text).surprises.iter().all(|it| !it.remedy.contains("\"\"")));
    }
}

#[test]
fn single_host_is_no_surprise() {
    let mut mesh = with_votes([Vote::Leader, Vote::None, Vote::None, Vote::None, Vote::None]);
    mesh.hosts.truncate(1);
    let report = drill(&mesh, GOOD);
    assert!(report.surprises.is_empty() && report.repaired > 0, "{report:?}");
    assert!(report.skipped.concat().contains("the loss of the only host"), "{report:?}");
}
