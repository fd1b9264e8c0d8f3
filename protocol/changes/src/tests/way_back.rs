//! What an undo takes back, and what it leaves.

use super::*;

const WIKI: &str = "/etc/nginx/wiki.conf";
const TYPO: &str = "[emerg] unknown directive in /etc/nginx/shop.conf:1";

impl Server {
    /// nginx has been restarted with the edits, and has failed.
    fn restarted() -> Self {
        let mut server = Self::new();
        server.involved.truncate(1);
        (server.involved[0].loaded_at, server.involved[0].down_since) =
            (at(10_010), Some(at(10_001)));
        server
    }

    fn nginx(&mut self) -> &mut Service {
        self.services.get_mut("nginx.service").unwrap()
    }

    fn with_folder(path: &str) -> Self {
        let mut server = Self::restarted();
        let root =
            Root { path: "/srv/shop".to_owned(), scope: Scope::Application, role: Role::Program };
        server.nginx().roots.insert(root.clone());
        server.write(path, "workers: 4", 1);
        server.history.roots.insert(root);
        server
    }

    fn assert_asks(&self, sentence: &str) {
        let Findings { diagnosis, needs_person, .. } = self.findings();
        assert!(needs_person && diagnosis.findings.hint_text().contains(sentence), "{diagnosis:?}");
    }

    fn assert_leaves(&self, why: &str) {
        let Findings { diagnosis, undo, .. } = self.findings();
        assert!(undo.is_empty() && diagnosis.change.is_empty(), "{diagnosis:?}");
        assert!(diagnosis.findings.hint_text().contains(why), "{why}: {diagnosis:?}");
    }
}

#[test]
fn typo_is_undone_without_the_data_that_came_before_it() {
    let mut server = Server::with_folder("/srv/shop/accounts.yml");
    server.write("/srv/shop/accounts.yml", "workers: 40", 9_900);
    server.write("/srv/shop/orders/1.yaml", "total: 60", 9_999);
    server.write(MAIN, "gzipp off;", 9_990);
    assert_eq!(server.undone(), [MAIN]);
    assert!(
        server
            .findings()
            .diagnosis
            .findings
            .hint_text()
            .ends_with(&format!("An undo would restore {MAIN}"))
    );
    // It could be code that has come with the edit.
    server.write("/srv/shop/accounts.yml", "workers: 41", 9_991);
    assert_eq!(server.undone(), [MAIN]);
    server.assert_asks("It leaves the change of /srv/shop/accounts.yml");
}

#[test]
fn file_outside_of_etc_needs_evidence_that_it_is_a_setting() {
    const FILE: &str = "/srv/shop/app.yml";
    type Observe = fn(&mut Service);
    let evidence: [(Observe, bool); 6] = [
        (|_| {}, false),
        (|it| it.users = [0, 33].into(), false),
        (|it| it.users = [33].into(), true),
        (|it| it.programs = [FILE.to_owned()].into(), true),
        (|it| it.protected = ["/srv/shop".to_owned()].into(), true),
        (|it| (it.users, it.written) = ([33].into(), [FILE.to_owned()].into()), false),
    ];
    for (number, (learn, is_undone)) in evidence.into_iter().enumerate() {
        let mut server = Server::with_folder(FILE);
        learn(server.nginx());
        server.write(FILE, "wrokers: 4", 9_990);
        server.logs(0, &format!("error: cannot use {FILE}"));
        assert_eq!(server.undone().len(), usize::from(is_undone), "{number}");
        assert_eq!(
            server.findings().diagnosis.findings.hint_text().contains("may be data"),
            !is_undone
        );
    }
}

#[test]
fn file_that_keeps_changing_while_its_service_runs_is_data_even_in_etc() {
    let mut server = Server::restarted();
    (1..5).for_each(|count| server.write(SITE, &format!("last = {count}"), 9_000 + count));
    server.logs(0, TYPO);
    server.assert_leaves("/etc/nginx/shop.conf may be data");
}

#[test]
fn change_that_has_worked_stays_even_if_an_error_names_it() {
    let mut server = Server::restarted();
    server.write(WIKI, "listen 81;", 9_700);
    server.nginx().record_load(at(9_710));
    server.write(SITE, "lisen 80;\nproxy_pass http://127.0.0.1:9000;", 9_990);
    server.logs(0, &format!("[emerg] {WIKI} and {SITE} can't be used"));
    assert_eq!(server.undone(), [SITE]);
}

#[test]
fn of_two_edits_only_the_named_one_is_undone_and_without_a_name_the_later_one_first() {
    let mut server = Server::restarted();
    server.write(MAIN, "gzip on;", 9_980);
    server.write(SITE, "lisen 80;\nproxy_pass http://127.0.0.1:9000;", 9_990);
    let Findings { diagnosis, first, needs_person, .. } = server.findings();
    assert!(
        diagnosis
            .findings
            .hint_text()
            .ends_with(&format!("restore {MAIN}, {SITE}. It first tries {SITE} alone")),
        "{diagnosis:?}"
    );
    assert_eq!((first.as_deref(), needs_person), (Some(SITE), true));
    server.logs(0, TYPO);
    assert_eq!(server.undone(), [SITE]);
}

#[test]
fn file_of_another_site_is_not_blamed_for_a_word_or_for_its_time() {
    let mut server = Server::new();
    server.involved[0].loaded_at = at(10_001);
    server.write(WIKI, "server_name wiki.example;\nproxy_pass http://127.0.0.1:9001;", 9_990);
    server.logs(0, REFUSED);
    let Findings { diagnosis, undo, .. } = server.findings();
    assert!(undo.is_empty() && !diagnosis.text().contains(WIKI), "{diagnosis:?}");
}

#[test]
fn edit_that_no_one_has_loaded_goes_back_too_unless_it_cannot() {
    let mut server = Server::restarted();
    server.write(SITE, "lisen 80;\nproxy_pass http://127.0.0.1:9000;", 9_990);
    server.logs(0, TYPO);
    server.write(MAIN, "gzip off; # a note", 10_004);
    assert_eq!(server.undone(), [SITE]);
    server.write(MAIN, "gzip on;", 10_005);
    assert_eq!(server.undone(), [MAIN, SITE]);
    server.assert_asks("That also takes back the edit of /etc/nginx/nginx.conf");
    server.write(WIKI, "lost", 0);
    server.write(WIKI, "listen 81;", 10_006);
    server.assert_leaves("it would also load the edit of /etc/nginx/wiki.conf");
}

#[test]
fn undo_starts_no_service_whose_volume_has_moved_too() {
    const QUADLET: &str = "/etc/containers/systemd/nginx.container";
    let with = |text: &str, second| {
        let mut server = Server::restarted();
        server.write(QUADLET, "Volume=/srv/shop:/data\nVolume=/etc/shop:/conf:ro", 1);
        server.write(QUADLET, text, second);
        server.write(SITE, "lisen 80;\nproxy_pass http://127.0.0.1:9000;", 9_980);
        server.logs(0, TYPO);
        server
    };
    let moved = "Volume=/srv/shop:/daata\nVolume=/etc/shop:/conf:ro";
    assert_eq!(with(moved, 9_990).undone(), [QUADLET, SITE]);
    with(moved, 9_990).assert_asks(&format!("That also takes back the edit of {QUADLET}"));
    // It has worked with that volume, or only its settings have moved.
    assert_eq!(with(moved, 50).undone(), [SITE]);
    assert_eq!(with("Volume=/srv/shop:/data\nVolume=/etc/shop:/c:ro", 9_990).undone(), [SITE]);
}

#[test]
fn quadlet_that_was_edited_after_the_question_stops_the_undo() {
    const QUADLET: &str = "/etc/containers/systemd/nginx.container";
    let mut server = Server::restarted();
    server.write(QUADLET, "Volume=/srv/shop:/data", 1);
    server.write(SITE, "lisen 80;\nproxy_pass http://127.0.0.1:9000;", 9_990);
    server.logs(0, TYPO);
    let undo = server.findings().undo;
    let other = |server: &Server| {
        server.failure(|it| it.record().other_edits(&undo).first().map(Change::name))
    };
    assert_eq!((undo.len(), other(&server)), (1, None));
    server.write(QUADLET, "Volume=/srv/shop:/daata", 10_005);
    assert_eq!(other(&server).as_deref(), Some(QUADLET));
}

#[test]
fn edit_after_the_failure_has_not_caused_it() {
    let mut server = Server::restarted();
    server.involved[0].loaded_at = at(10_100);
    server.write(MAIN, "gzip on;", 10_050);
    assert_eq!(server.undone(), [""; 0]);
}

#[test]
fn question_says_if_a_password_a_key_or_a_user_may_return() {
    for (before, after, is_plain) in [
        ("a 1\npassword = fig-tree", "a 2\npassword = fig-tree", true),
        ("password = fig-tree", "pasword = fig-tree", true),
        ("db = postgres://u:fig-tree@db:5432/x", "db = postgres://u:fig-tree@db:5433/x", true),
        ("ssl_certificate_key /etc/a.key;", "ssl_certificate_key /etc/b.key;", true),
        ("user = www-data", "user = deploy", true),
        ("a 1\nb 2\nc 3", "a 1\nc 3", true),
        ("a 1\npassword = fig-tree", "aa 1\npassword = yam-root", false),
        ("pin = 1234", "pin = 4321", false),
        ("db = postgres://u:fig-tree@db/x", "db = postgres://u:yam-root@db/x", false),
        ("a 1", "aa 1\nrequirepass yam", false),
        ("anna:{PLAIN}fig\nmallory:{PLAIN}yam", "anna:{PLAIN}fig", false),
        (
            "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAA anna",
            "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5BBBB anna",
            false,
        ),
        ("-----BEGIN CERTIFICATE-----\nab", "-----BEGIN CERTIFICATE-----\ncd", false),
        ("anna\nmallory", "anna", false),
        ("users:\n- anna\n- mallory\nport: 1", "users:\n- anna\nprot: 1", false),
        ("AllowUsers anna mallory", "AllowUsers anna", false),
        ("host all mallory md5\nb 2\nc 3", "b 2\ncc 3", false),
        ("staff = anna, mallory\nb 2\nc 3", "staff = anna\nb 2\ncc 3", false),
    ] {
        let mut server = Server::restarted();
        server.write(SITE, before, 50);
        server.write(SITE, after, 9_990);
        server.logs(0, TYPO);
        assert_eq!(server.warns_of_password(), !is_plain, "{before:?} → {after:?}");
    }
}

#[test]
fn value_that_the_question_cannot_show_is_a_risk_unless_it_is_plainly_harmless() {
    const FILE: &str = "/etc/nginx/closed/app.conf";
    for (before, after, error, is_plain) in [
        ("DB_HOST=db.example", "DB_HOST=db.exmaple", "", true),
        ("WORKERS=4", "WORKERS=400", "", true),
        ("A=1\nREGION=north", "A=1", "KeyError: REGION", true),
        ("URL=http://10.0.0.1:2379", "URL=http//10.0.0.1:2379", "", true),
        ("LOGIN=", "LOGIN=fig-tree", "", false),
        ("LOGIN=fig-tree-1", "LOGIN=fig-tree-2", "", false),
        ("MODE=live", "MODE=lvie", "", false),
        ("LOGIN=fig-tree", "LOGIN=yam-root", "LOGIN is wrong", false),
    ] {
        let mut server = Server::restarted();
        server.write(FILE, before, 0);
        server.write(FILE, after, 9_990);
        server.logs(0, error);
        assert_eq!(server.warns_of_password(), !is_plain, "{before:?} → {after:?}");
    }
}

#[test]
fn removal_that_may_name_someone_only_returns_with_a_question_of_its_own() {
    let mut server = Server::restarted();
    server.write(SITE, "proxy_pass http://127.0.0.1:9000;", 9_990);
    let Findings { diagnosis, needs_person, .. } = server.findings();
    assert!(
        needs_person && diagnosis.findings.hint_text().ends_with("that access returns"),
        "{diagnosis:?}"
    );
    server.write(MAIN, "gzip on;", 9_990);
    assert_eq!(server.undone(), [MAIN, SITE]);
    server.assert_asks("that access returns");
    let mut server = Server::restarted();
    server.write(SITE, "port = 1\nlisten_addresses = '*'", 50);
    server.write(SITE, "port = 1", 9_990);
    assert_eq!((server.undone(), server.findings().needs_person), (vec![SITE.to_owned()], false));
}

#[test]
fn approval_of_the_earlier_release_fits_one_file_and_no_more() {
    let file = |content: &str| Some(State { content: content.to_owned(), ..State::default() });
    let one = Undo { path: "/etc/a".to_owned(), good: file("1"), replaced: file("2") };
    let released = |count: usize| {
        use sha2::Digest;
        let side = |content| Some((Kind::File, 0_u32, 0_u32, 0_u32, content));
        let bytes = protocol_types::codec::encode(&vec![("/etc/a", side("1"), side("2")); count]);
        data_encoding::HEXLOWER.encode(&sha2::Sha256::digest(bytes)[..5])
    };
    assert_eq!(Undo::digest(std::slice::from_ref(&one)), released(1));
    assert_ne!(Undo::digest(&[one.clone(), one]), released(2));
}

#[test]
fn settings_that_the_start_misses_are_no_risk_but_a_list_of_users_is() {
    for (text, is_plain) in
        [("port 1\npassword = fig-tree", true), ("anna:fig\nmallory:yam", false)]
    {
        let mut server = Server::restarted();
        server.write(SITE, text, 50);
        server.put(SITE, None, "", 9_990);
        server.logs(0, TYPO);
        assert_eq!(server.warns_of_password(), !is_plain, "{text}");
    }
}

#[test]
fn large_folder_returns_as_a_whole() {
    for count in [100, 300] {
        let mut server = Server::restarted();
        let files = Vec::from_iter((0..count).map(|it| format!("/etc/nginx/parts/{it}.conf")));
        for (kinds, second) in [([Some(Kind::Folder), Some(Kind::File)], 0), ([None; 2], 9_999)] {
            server.put("/etc/nginx/parts", kinds[0], "", second);
            files.iter().for_each(|it| server.put(it, kinds[1], "gzip on;", second));
        }
        server.logs(0, "[emerg] open() /etc/nginx/parts/1.conf failed");
        let Findings { diagnosis, undo, .. } = server.findings();
        assert_eq!(undo.len(), count + 1);
        assert!(
            diagnosis.findings.hint_text().ends_with("restore /etc/nginx/parts with all in it"),
            "{diagnosis:?}"
        );
    }
}

#[test]
fn removed_folder_with_a_list_of_users_returns_with_that_risk() {
    let mut server = Server::restarted();
    server.involved[0].orders = vec![at(10_000)];
    for (kinds, second) in [([Some(Kind::Folder), Some(Kind::File)], 0), ([None; 2], 9_999)] {
        server.put("/etc/wiki", kinds[0], "", second);
        server.put("/etc/wiki/local", kinds[1], "port = 1", second);
        server.put("/etc/wiki/passwd", kinds[1], "anna:fig", second);
    }
    assert_eq!(server.undone().len(), 3);
    server.assert_asks("an old password, key or user in /etc/wiki/passwd");
}

#[test]
fn key_returns_with_that_risk_and_without_its_lines() {
    const KEY: &str = "/etc/nginx/shop.pem";
    let mut server = Server::restarted();
    server.write(KEY, "key", 0);
    server.write(KEY, "half a secret", 9_990);
    server.logs(0, &format!("[emerg] cannot load {KEY}"));
    assert!(server.warns_of_password());
    assert!(!format!("{:?}", server.findings().diagnosis).contains("half"));
}

#[test]
fn password_is_only_taken_back_after_the_plain_edit_that_was_loaded_with_it() {
    let mut server = Server::restarted();
    server.write(WIKI, "password = fig-tree", 0);
    server.write(MAIN, "gzipp off;", 9_990);
    server.write(WIKI, "password = yam-root", 9_991);
    assert!(server.warns_of_password());
    assert_eq!(server.findings().first.as_deref(), Some(MAIN));
}

#[test]
fn one_wrong_port_in_two_sites_goes_back_in_both_although_that_port_is_closed() {
    let mut server = Server::new();
    server.write(WIKI, "server_name wiki.example;\nproxy_pass http://127.0.0.1:9000;", 0);
    server.write(WIKI, "server_name wiki.example;\nproxy_pass http://127.0.0.1:9001;", 9_990);
    server.write(SITE, "listen 80;\nproxy_pass http://127.0.0.1:9001;", 9_990);
    server.involved[0].loaded_at = at(10_001);
    server.logs(0, REFUSED);
    let Findings { undo, first, needs_person, .. } =
        server.failure(|it| Failure { closed_ports: &[9001].into(), ..*it }.findings());
    assert_eq!(Vec::from_iter(undo.iter().map(|it| &it.path)), [SITE, WIKI]);
    assert_eq!((first, needs_person), (None, false));
}

#[test]
fn files_of_one_command_follow_the_named_one_however_many_they_are() {
    for count in [1, 80] {
        let mut server = Server::restarted();
        for number in 0..count {
            server.write(&format!("/etc/nginx/parts/{number}.conf"), "gzip on;", 0);
            server.write(&format!("/etc/nginx/parts/{number}.conf"), "gzipp on;", 9_991);
        }
        server.write(SITE, "lisen 80;\nproxy_pass http://127.0.0.1:9000;", 9_990);
        server.logs(0, TYPO);
        let Findings { diagnosis, undo, first, needs_person, .. } = server.findings();
        assert_eq!((undo.len(), first.as_deref()), (count + 1, Some(SITE)));
        let has_list =
            diagnosis.differences.iter().any(|it| it.title == "the undo touches 81 files");
        let is_short = diagnosis.findings.hint_text().contains("and 78 more");
        assert_eq!([has_list, is_short], [count == 80; 2], "{diagnosis:?}");
        assert!(needs_person, "a standing approval is only for the files that an error points to");
    }
}

#[test]
fn named_change_without_an_offer_has_a_reason() {
    let mut server = Server::new();
    server.write("firewall", "policy accept;\ntcp dport 80 drop", 9_997);
    server.assert_leaves("No undo is offered, because an undo doesn't restore the firewall");
}

#[test]
fn refusal_says_what_to_do_but_puts_no_strange_name_into_a_command() {
    for (path, has_command) in [("/srv/shop/app.yml", true), ("/srv/shop/$(reboot).yml", false)] {
        let mut server = Server::with_folder(path);
        server.write(path, "workers: 40", 9_990);
        server.assert_leaves("may be data");
        let hint = server.findings().diagnosis.findings.hint_text();
        assert_eq!(hint.contains(&format!("run `hearten undo {path} --show`")), has_command);
        assert_eq!(hint.contains('`'), has_command, "{hint}");
    }
}

#[test]
fn cause_shows_the_part_of_a_line_that_differs() {
    for (old, new, expected) in [
        ("index index.php;", "index index.php", "index index.php; → index index.php"),
        ("gzip = on", "gzip on", "gzip = on → gzip on"),
        ("listen 80 ssl;", "listen 80;", "listen 80 ssl → listen 80"),
        ("listen 80;", "listen 81;", "listen 80 → 81"),
    ] {
        let mut server = Server::restarted();
        server.write(MAIN, old, 2);
        server.write(MAIN, new, 9_990);
        let cause = server.findings().diagnosis.findings.cause_text();
        assert!(cause.contains(&format!(": {expected}")), "{cause}");
    }
}
