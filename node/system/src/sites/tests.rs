use super::*;
use std::fs;

/// The addresses in a configuration whose first file is the main one, and its problems.
fn read(server: &str, files: &[(&str, &str)]) -> (Vec<String>, Vec<String>) {
    let folder = tempfile::tempdir().unwrap();
    for (name, text) in files {
        let path = folder.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text.replace("FOLDER", &folder.path().to_string_lossy())).unwrap();
    }
    let (server, mut all) =
        (SERVERS.iter().find(|one| one.units[0] == server).unwrap(), Files::default());
    let sites = server.read(&mut all, &[folder.path().join(files[0].0)]);
    let urls = |site: &WrittenSite| {
        Vec::from_iter(
            site.ports.iter().map(|port| port.url(site.name.as_deref().unwrap_or("localhost"))),
        )
    };
    let mut urls: Vec<String> = sites.iter().flat_map(urls).collect();
    urls.dedup();
    let prefix = format!("{}/", folder.path().display());
    (urls, all.problems.iter().map(|problem| problem.replace(&prefix, "")).collect())
}

#[test]
fn nginx_has_a_site_for_each_server_that_serves_http() {
    let main = r#"
        events {}
        http {
            log_format json '{"a": "$b;"}'; # server { listen 1; }
            init_by_lua_block { x = "}" -- it's }
            }
            include sites/*;
            server { listen 80 default_server; return 444; }
            server { listen 8080 proxy_protocol; }
            server { listen unix:/run/a.sock; }
        }
        stream { server { listen 5432; } }"#;
    let shop = r#"
        server {
            listen 80; listen [::]:80; listen 443 ssl; listen 443 quic;
            server_name *.shop.example ~^x Shop.example www.shop.example;
            location ~ "^/a{2}$" { set $b ${c}d; }
        }
        server { listen 127.0.0.1:443; server_name admin.example; }
        server { server_name _; }"#;
    let (urls, problems) =
        read("nginx", &[("nginx.conf", main), ("sites/shop", shop), ("sites/.old", "{")]);
    assert_eq!(
        urls,
        [
            "http://shop.example",
            "https://shop.example",
            "https://admin.example",
            "http://localhost"
        ]
    );
    assert_eq!(problems, ["port 8080 is not asked, because it expects the PROXY protocol"]);
}

#[test]
fn file_that_cannot_be_read_costs_only_its_own_sites_and_is_named() {
    let files = [
        ("nginx.conf", "http { include sites/*; include gone.conf; }"),
        ("sites/a", "server { server_name a.example;"),
        ("sites/b", "server { server_name b.example; }"),
        ("sites/c", "include sites/c;"),
    ];
    let (urls, problems) = read("nginx", &files);
    assert_eq!(urls, ["http://b.example"]);
    let starts = ["sites/a is left out", "sites/c is left out", "gone.conf does not exist"];
    assert!(
        problems.len() == 3
            && problems.iter().zip(starts).all(|(one, start)| one.starts_with(start)),
        "{problems:?}"
    );
}

#[test]
fn apache_has_its_virtual_hosts_and_the_main_server() {
    let main = "Listen 80\nListen 8081\n<IfModule ssl_module>\n Listen 8443\n</IfModule>\n\
                IncludeOptional sites/*.conf\nIncludeOptional none.conf";
    let sites = "<VirtualHost *:80>\n #ServerName no.example\n</VirtualHost>\n\
                 <virtualhost _default_:8443 \\\n [::]:8443>\n SSLEngine On\n ServerName \"https://shop.example:8443\"\n</virtualhost>";
    let (urls, problems) = read("apache2", &[("apache2.conf", main), ("sites/a.conf", sites)]);
    assert_eq!(urls, ["http://localhost", "https://shop.example:8443", "http://localhost:8081"]);
    assert!(problems.is_empty(), "{problems:?}");
}

#[test]
fn caddy_has_the_addresses_of_its_site_blocks() {
    let main = "{\n email a@b.example\n}\n(common) {\n encode gzip\n}\nshop.example,\nhttp://old.example {\n\
                import common\n handle /api/* {\n reverse_proxy a.example:80\n }\n}\n*.example {\n}\nimport more/*";
    let (urls, problems) =
        read("caddy", &[("Caddyfile", main), ("more/a", ":8080 {\n respond ok\n}")]);
    assert_eq!(urls, ["https://shop.example", "http://old.example", "http://localhost:8080"]);
    assert_eq!(problems, ["*.example is not asked, because it is no single address"]);
    assert_eq!(
        read("caddy", &[("Caddyfile", "# one\nlocalhost:8443\nfile_server browse")]).0,
        ["https://localhost:8443"]
    );
}

#[test]
fn haproxy_has_only_frontends_that_speak_http() {
    let text = "defaults\n mode http\nfrontend web\n bind *:80\n bind :::443 v4v6 ssl crt /a.pem\n\
                acl shop hdr(host) -i shop.example\n use_backend shop if shop\n\
                listen db\n mode tcp\n bind :5432\n server a 10.0.0.1:5432\n\
                listen api\n bind 127.0.0.1:81\n server a 10.0.0.1:80";
    let urls = read("haproxy", &[("haproxy.cfg", text)]).0;
    assert_eq!(urls, ["http://shop.example", "https://shop.example", "http://localhost:81"]);
}

#[test]
fn only_ports_that_the_server_has_open_are_asked() {
    let mut sockets = UnitSockets::default();
    sockets.tcp.insert("0.0.0.0:80".parse().unwrap(), 0);
    let site = |name: &str, address| WrittenSite {
        name: Some(name.to_owned()),
        ports: Vec::from_iter(Port::parse(address, false)),
        ..WrittenSite::default()
    };
    let mut found = Sites::default();
    let written =
        vec![site("a", "80"), site("b", "*:80"), site("c", "81"), site("d", "192.0.2.1:80")];
    found.add(("nginx.service", None), written, &Files::default(), &Ports::Own(sockets));
    let found = found
        .sites
        .iter()
        .map(|site| (site.url.as_str(), site.address.to_string(), site.stands_for_port));
    let local = || "127.0.0.1:80".to_owned();
    assert_eq!(Vec::from_iter(found), [("http://a", local(), true), ("http://b", local(), false)]);
}

#[test]
fn configuration_is_the_one_in_the_command_line() {
    let title = "nginx: master process /usr/sbin/nginx -c /etc/edge.conf";
    assert_eq!(SERVERS[0].files(&Root::default(), title), [PathBuf::from("/etc/edge.conf")]);
    assert_eq!(
        SERVERS[2].files(&Root::default(), "caddy\0run\0--config=/srv/Caddyfile\0"),
        [PathBuf::from("/srv/Caddyfile")]
    );
}

#[test]
fn links_are_followed_unless_another_user_has_made_them() {
    use std::os::unix::fs::{lchown, symlink};
    let folder = tempfile::tempdir().unwrap();
    let at = |name: &str| folder.path().join(name);
    fs::create_dir(at("enabled")).unwrap();
    fs::write(at("shop"), "text").unwrap();
    for (target, link) in [(at("shop"), "a"), ("../shop".into(), "b"), ("circle".into(), "circle")]
    {
        symlink(target, at("enabled").join(link)).unwrap();
    }
    let read = || Files::default().read(&at("enabled"), 0).len();
    assert_eq!(read(), 2);
    if rustix::process::geteuid().is_root() {
        lchown(at("enabled/a"), Some(65_534), None).unwrap();
        assert_eq!(read(), 1);
    }
}

#[test]
fn nginx_server_of_an_api_is_a_site_although_it_refuses_its_first_page() {
    let sites = |root: &str, other: &str| {
        let text =
            format!("http {{ server {{ server_name api; {other} location / {{ {root}; }} }} }}");
        read("nginx", &[("nginx.conf", &text)]).0
    };
    let api = "location /v1 { proxy_pass http://127.0.0.1:1; }";
    assert_eq!(sites("return 404", api), ["http://api"]);
    assert!(sites("return 404", "").is_empty() && sites("return 503", api).is_empty());
}

#[test]
fn site_knows_where_its_first_page_comes_from() {
    for (server, text) in [
        (
            "nginx",
            "http { upstream app { server unix:/run/app.sock; } server { location /admin { proxy_pass http://127.0.0.1:1; }
                location / { try_files $uri @app; } location @app { proxy_pass http://app; } } }",
        ),
        ("apache2", "<VirtualHost *:80>\nProxyPass /admin http://127.0.0.1:1/\nProxyPass / unix:/run/app.sock|http://app/\n</VirtualHost>"),
        ("caddy", "a.example {\nreverse_proxy /* unix//run/app.sock\n}\nb.example {\nreverse_proxy :1\n}"),
        ("haproxy", "frontend a\nmode http\nbind :80\ndefault_backend app\nbackend app\nserver one /run/app.sock\nbackend b\nserver one :1"),
    ] {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("main");
        fs::write(&path, text).unwrap();
        let reader = SERVERS.iter().find(|one| one.units[0] == server).unwrap();
        assert_eq!(reader.read(&mut Files::default(), &[path])[0].backends, [Target::Unix("/run/app.sock".into())], "{server}");
    }
}

#[test]
fn each_site_is_asked_or_named() {
    for (server, text, asked, named) in [
        (
            "nginx",
            "http { server { server_name my_shop.example; } server { listen 81; server_name git.*; } }",
            "http://my_shop.example http://localhost:81",
            "git.*",
        ),
        (
            "nginx",
            "http { server { listen unix:/a; server_name a; } server { server_name b; return 410; } }",
            "",
            "a|b",
        ),
        (
            "apache2",
            "Define D example\n<Macro Site $n>\n<VirtualHost *:80>\nServerName $n.${D}\n</VirtualHost>\n</Macro>\nUse Site a\nuse site b",
            "http://a.example http://b.example",
            "",
        ),
        (
            "apache2",
            "<VirtualHost *:80>\nServerName ${UNSET}\n</VirtualHost>",
            "http://localhost",
            "${UNSET}",
        ),
        ("caddy", "(site) {\n{args.0} {\n}\n}\nimport site a.example secret", "", "a.example"),
        (
            "haproxy",
            "frontend a\nmode http\nbind :81\nuse_backend b if { hdr_beg(host) -i blog. }\nuse_backend b",
            "http://localhost:81",
            "hdr_beg(host) -i blog.",
        ),
    ] {
        let (urls, problems) = read(server, &[("main", text)]);
        let subjects =
            Vec::from_iter(problems.iter().filter_map(|it| it.split(" is not asked").next()));
        assert_eq!([urls.join(" "), subjects.join("|")], [asked, named], "{text}");
    }
}

#[test]
fn haproxy_has_the_names_of_its_maps_and_lists() {
    let text = "frontend a\nmode http\nbind :80\nuse_backend b if { var(txn.txnhost) -m sub a.example:80 }\nacl b hdr(host) -f FOLDER/list\nuse_backend b if b\nacl bad hdr(host) -f none\n\
                use_backend %[req.hdr(host),lower,map_dom(FOLDER/map,b)]\nfrontend b\nbind :443\nuse_backend c if { req.ssl_sni d.example }";
    let (urls, problems) = read(
        "haproxy",
        &[("main", text), ("list", "b.example"), ("map", "# sites\nc.example b\n^x b")],
    );
    assert_eq!(urls, ["http://a.example", "http://b.example", "http://c.example"]);
    assert!(
        problems[0].starts_with("a line of map") && problems[1].starts_with("d.example"),
        "{problems:?}"
    );
}

#[test]
fn caddy_has_the_sites_that_it_has_saved() {
    let route = |host: &str| serde_json::json!({ "match": [{ "host": [host] }] });
    let json = serde_json::json!({ "apps": { "http": { "servers": {
        "a": { "listen": [":443"], "routes": [{ "match": [{ "host": ["*.a"] }], "handle": [{ "routes": [route("x.a")] }] }] },
        "b": { "listen": [":81"], "routes": [route("b"), {}], "automatic_https": { "skip": ["b"] } },
        "c": { "listen": ["tcp/:82"], "routes": [route("c")] },
    } } } });
    let (urls, problems) = read("caddy", &[("autosave.json", &json.to_string())]);
    assert_eq!(urls, ["https://x.a", "http://b:81", "http://localhost:81", "https://c:82"]);
    assert_eq!(problems, ["*.a is not asked, because it is no single name"]);
}

#[test]
fn apache_adds_the_hosts_that_its_files_do_not_show() {
    let dump = "VirtualHost configuration:\n*:80   is a NameVirtualHost\n  default server web-1.lan (/a:1)\n  \
                port 80 namevhost web-1.lan (/a:1)\n  port 80 namevhost a (/a:5)\n    alias www.a\n*:443   b (/b:1)";
    let mut sites = vec![WrittenSite { ports: vec![Port::HTTP], ..WrittenSite::default() }];
    apache_dump::add_missing(dump, "web-1", &mut Files::default(), &mut sites);
    let urls = sites[1..].iter().map(|site| site.ports[0].url(site.name.as_ref().unwrap()));
    assert_eq!(Vec::from_iter(urls), ["http://a", "https://b"]);
}

#[test]
fn apache_drops_a_host_that_it_has_not_loaded() {
    for (dump, expected) in [("*:80   shop.example (/a:1)", 2), ("*:80   web-1.lan (/a:1)", 3)] {
        let site = |name: Option<&str>| WrittenSite {
            name: name.map(str::to_owned),
            ..WrittenSite::default()
        };
        let mut sites = Vec::from([Some("shop.example"), Some("off.example"), None].map(site));
        apache_dump::remove_unlisted(dump, "web-1", &mut sites);
        assert_eq!((sites.len(), sites[0].name.as_deref()), (expected, Some("shop.example")));
    }
}
