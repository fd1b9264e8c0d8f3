//! The commands with which servers test their settings. Each is known to be only a test.

/// The name of a server's test, its words, and whether it opens all files that the settings name.
pub(super) fn test_of_server(
    program: &str,
    arguments: &[String],
) -> Option<(String, Vec<String>, bool)> {
    let name = program.rsplit('/').next()?;
    let own = Vec::from_iter(arguments.iter().map(String::as_str));
    let value = |option: &str| {
        let joined = own.iter().find_map(|it| it.strip_prefix(option)?.strip_prefix('='));
        joined.or_else(|| own.windows(2).find(|pair| pair[0] == option).map(|pair| pair[1]))
    };
    let with = |test: &[&'static str]| [&[program], test, &own].concat();
    let (shown, words, is_thorough) = match name {
        _ if name.starts_with("php-fpm") => (2, with(&["-t"]), true),
        "lighttpd" => (2, with(&["-tt"]), false),
        "dnsmasq" => (2, with(&["--test"]), false),
        "postgres" => (2, with(&["-C", "port"]), false),
        "mariadbd" => (3, [&[program], &own[..], &["--help", "--verbose"]].concat(), false),
        "dovecot" => (
            1,
            vec!["doveconf", "-n", "-c", value("-c").unwrap_or("/etc/dovecot/dovecot.conf")],
            false,
        ),
        "master" if program.contains("postfix") => (2, vec!["postfix", "check"], false),
        "caddy" => {
            let adapter = value("--adapter").into_iter().flat_map(|it| ["--adapter", it]);
            (
                2,
                [program, "validate", "--config", value("--config")?]
                    .into_iter()
                    .chain(adapter)
                    .collect(),
                true,
            )
        }
        "named" if value("-t").is_none() => {
            (2, ["named-checkconf", "-z"].into_iter().chain(value("-c")).collect(), true)
        }
        "unbound" => (1, ["unbound-checkconf"].into_iter().chain(value("-c")).collect(), true),
        "prometheus" => {
            let file = value("--config.file").unwrap_or("/etc/prometheus/prometheus.yml");
            (3, vec!["promtool", "check", "config", file], true)
        }
        _ => return None,
    };
    let title = match name {
        "mariadbd" => "mariadbd --help --verbose".to_owned(),
        _ => words[..shown].join(" ").rsplit('/').next()?.to_owned(),
    };
    Some((title, words.into_iter().map(str::to_owned).collect(), is_thorough))
}

/// Also knows the servers whose test is otherwise found in their unit. nginx has all its arguments in one title.
pub(super) fn test_in_container(
    program: &str,
    arguments: &[String],
) -> Option<(String, Vec<String>)> {
    let (name, own) = (program.rsplit('/').next()?, arguments.join(" "));
    let (test, options): (_, &[&str]) = match name {
        "nginx" | "openresty" => ("-t", &["-c", "-p", "-e"]),
        "haproxy" => ("-c", &["-f"]),
        "httpd" => ("-t", &["-f", "-d", "-D"]),
        _ => return test_of_server(program, arguments.get(1..)?).map(|it| (it.0, it.1)),
    };
    let own = Vec::from_iter(own.split(' '));
    let kept = own.windows(2).filter(|pair| options.contains(&pair[0])).flatten();
    let words = [program, test].into_iter().chain(kept.copied()).map(str::to_owned);
    Some((format!("{name} {test}"), words.collect()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn test_in_a_container_keeps_only_the_options_that_name_settings() {
        for (program, arguments, expected) in [
            (
                "/nginx",
                &["nginx: master process nginx -c /a -g daemon off;"][..],
                Some("/nginx -t -c /a"),
            ),
            ("/haproxy", &["haproxy", "-W", "-f", "/a", "-sf", "7"], Some("/haproxy -c -f /a")),
            ("/postgres", &["postgres", "-D", "/a"], Some("/postgres -C port -D /a")),
            ("/busybox", &["httpd", "-f"], None),
        ] {
            let arguments = Vec::from_iter(arguments.iter().copied().map(str::to_owned));
            let found = test_in_container(program, &arguments).map(|it| it.1.join(" "));
            assert_eq!(found.as_deref(), expected);
        }
    }

    #[test]
    fn test_reads_the_files_that_the_server_reads_and_other_programs_have_none() {
        for (start, expected) in [
            (
                "/usr/bin/caddy run --environ --config /etc/c",
                Some(("caddy validate", "/usr/bin/caddy validate --config /etc/c")),
            ),
            (
                "/usr/bin/prometheus --config.file=/etc/p.yml",
                Some(("promtool check config", "promtool check config /etc/p.yml")),
            ),
            (
                "/usr/sbin/php-fpm8.2 -y /etc/p",
                Some(("php-fpm8.2 -t", "/usr/sbin/php-fpm8.2 -t -y /etc/p")),
            ),
            ("/usr/sbin/named -t /var/named/chroot", None),
            ("/opt/shop/master -t", None),
        ] {
            let words = shlex::split(start).unwrap();
            let found = test_of_server(&words[0], &words[1..])
                .map(|(name, words, _)| (name, words.join(" ")));
            assert_eq!(
                found.as_ref().map(|(name, words)| (name.as_str(), words.as_str())),
                expected
            );
        }
    }
}
