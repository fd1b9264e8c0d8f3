//! The keys with which checks cover an ordinary server: what they accept, and what they refuse.

use crate::common::Mesh;
use protocol::document::{Document, Probe, bundle::Source, parse::parse};

fn text(lines: &str) -> String {
    format!("[[check]]\nname = 'c'\n{lines}\n")
}

fn probe(lines: &str) -> Result<Probe, String> {
    let mut parsed = parse(&Source { file: "f.toml".to_owned(), text: text(lines) })
        .map_err(|problems| problems.to_string())?;
    let Document::Check(check) = parsed.remove(0).document else { panic!("a check") };
    Ok(check.probe)
}

const NEWER: [&str; 27] = [
    "command = 'true'\nexit_codes = 'plugin'",
    "http = 'unix:///run/a.sock:/health'",
    "http = 'http://a/'\nstatus = [200, 399]",
    "http = 'http://a/'\nfollow_redirects = false",
    "http = 'http://a/'\nheaders = { host = 'b', token = '${secret:t}' }\nrequest_body = '{}'",
    "http = 'https://a/'\nclient_certificate = '/c.pem'\nbasic_auth = { user = 'u', password = 'secret:p' }",
    "http = 'http://a/'\njson = { at = '/a', is = [1, true, 'x'] }",
    "http = 'http://a/'\nunusual = 'warn'",
    "http = 'http://a/'\nfrom = {}",
    "tcp = 'unix:///run/a.sock'",
    "tcp = 'a:1'\ntls = true\ntls_expires_within = '7d'",
    "tcp = 'a:1'\nsend = 'PING'\nexpect = { matches = 'PONG' }\nresponse_time = { warn = '1s' }",
    "dns = { name = '.', type = 'NS', server = '127.0.0.1', tcp = true, any_reply = true }",
    "container = 'web'",
    "container = '*'\nexcept = ['a*', 'b']\nmax_items = 5",
    "process = { pidfile = '/run/a.pid', children = true, memory_warn = '256MiB', cpu_fail = 80 }",
    "process = { name = 'a', host_only = false }",
    "unit = { name = 'a.service' }",
    "unit = 'php*-fpm.service'",
    "disk = '*'",
    "disk = { path = '/', writable = false }",
    "file = { path = '/a', mode = '0644', owner = 'root', not_contains = { matches = '_' } }",
    "log = { unit = 'a', matches = 'ERROR|WARNING' }",
    "cpu = { of = 'iowait', warn = 50, over = '0s' }",
    "swap = { warn = 25 }",
    "link = 'eth0'",
    "load = { warn = 5.0, minutes = 1, per_cpu = false }",
];

#[test]
fn newer_keys_need_the_newest_format() {
    for lines in NEWER {
        probe(lines).unwrap_or_else(|problems| panic!("{problems}"));
        let refusal = Mesh::of(1).documents(&text(lines)).expect_err(lines).to_string();
        assert!(refusal.contains("does not exist in format"), "{lines}: {refusal}");
    }
}

#[test]
fn status_takes_numbers_ranges_and_lists() {
    for (status, expected) in [
        ("[200, 399]", &[(200, 399)][..]),
        ("'2xx'", &[(200, 299)]),
        ("['200', '404']", &[(200, 200), (404, 404)]),
        ("[200, 204, '301-308']", &[(200, 200), (204, 204), (301, 308)]),
    ] {
        let Ok(Probe::Http(options)) = probe(&format!("http = 'http://a/'\nstatus = {status}"))
        else {
            panic!("{status}")
        };
        assert_eq!(options.statuses, expected);
    }
}

#[test]
fn mistake_is_reported_with_its_line_and_a_way_out() {
    for (lines, line, message) in [
        ("http = 'http://a/'\nstatus = [404, 200]", 4, "rising ranges"),
        ("http = 'http://a/'\nstatus = '7xx'", 4, "from 100 to 599"),
        ("http = 'http://a/'\nmethod = 'HEAD'\nbody = 'ok'", 4, "no body to test"),
        ("http = 'http://a/'\nfolow_redirects = true", 4, "follow_redirects"),
        ("http = 'unix://run/a.sock'", 3, "unix:///run/app.sock"),
        ("http = 'http://a/'\nbasic_auth = { user = 'u', password = 'hunter2' }", 4, "secret:NAME"),
        ("http = 'http://a/'\njson = { at = '/a', is = nan }", 4, "a number, true or false"),
        ("http = 'http://a/'\njson = { at = '/a', min = '1' }", 4, "a finite number"),
        ("http = 'http://a/'\njson = { at = '/a', min = 0.5, max = -1 }", 4, "less than \"min\""),
        ("http = 'http://a/'\nproxy = 'socks5://a:1'", 4, "begin with http://"),
        ("http = 'http://a/'\nproxy = 'http://a'", 4, "the port is missing"),
        ("http = 'unix:///a'\nproxy = 'http://a:1'", 4, "can't reach a Unix socket"),
        ("http = 'http://a/'\nhttp2 = true\nheaders = { Host = 'b' }", 4, "server_name"),
        ("tcp = 'a:1'\nstarttls = 'smtp'\ntls = true", 4, "cannot be combined"),
        ("tcp = 'a:1'\nexpect = '220'\nstarttls = 'smtp'", 4, "add \"send\""),
        ("dns = '2001:db8::1'", 3, "PTR"),
        ("file = { path = '/a', absent = true, contains = 'b' }", 3, "no effect with \"absent\""),
        ("job = 'a'\nharmless_exit_codes = [256]", 4, "1 to 255"),
        ("http = 'http://a/'\nfrom = { hosts = 2, agree = 3 }", 4, "more than \"hosts\""),
        ("tcp = 'a:1'\nca = '/ca.pem'", 4, "tls = true"),
        ("tcp = 'a:1'\nresponse_time = { fail = '1m' }", 4, "raise \"timeout\""),
        ("dns = 'a..b'", 3, "a domain name"),
        ("dns = { name = 'a', type = 'AAA' }", 3, "AAAA"),
        ("container = '../a'", 3, "the name of a container"),
        ("unit = 'a'\nexcept = 'b'", 4, "without a pattern"),
        ("disk = '/'\nfrom = {}", 4, "without \"http\" or \"tcp\""),
        (
            "process = { name = 'a', memory_warn = '2GiB', memory_fail = '1GiB' }",
            3,
            "must not be more",
        ),
        ("file = { path = '/a', mode = '0999' }", 3, "octal digits"),
        ("log = { matches = 'a' }", 3, "path, unit, journal"),
        ("link = '../eth0'", 3, "network interface"),
        ("command = 'true'\nexit_codes = 'plane'", 4, "plain"),
    ] {
        let problems = probe(lines).expect_err(lines);
        assert!(
            problems.contains(&format!("f.toml:{line}")) && problems.contains(message),
            "{lines}: {problems}"
        );
    }
}

#[test]
fn features_that_need_one_result_refuse_patterns_in_either_order() {
    let user = "[[check]]\nname = 'd'\ntcp = 'a:1'\ndepends_on = ['c']\n";
    let refusal = Mesh::newest(1, &text("unit = '*'")).documents(user).expect_err("a pattern");
    assert!(refusal.to_string().contains("it covers many items"), "{refusal}");
    let mut mesh = Mesh::newest(1, &(text("unit = 'a'") + user));
    let refusal = mesh.documents(&text("tcp = 'a:1'\nfrom = {}")).expect_err("several places");
    assert!(refusal.to_string().contains("it runs in several places"), "{refusal}");
    let runbook = "[[runbook]]\nname = 'r'\non = { check = 'c' }\n[[runbook.step]]\nname = 's'\nrestart_container = true\n";
    let refusal = mesh.documents(runbook).expect_err("no container");
    assert!(refusal.to_string().contains("but it has none"), "{refusal}");
}
