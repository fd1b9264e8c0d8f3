//! Finds a password in what an import would copy, because every host can read all documents.

use crate::shell::command_words;
use protocol::document::redaction::{is_place, password_places};
use toml_edit::{DocumentMut, Item, Table, Value};

pub(crate) const ADVICE: &str = "it has a password, and every host can read all documents: \
    move that into a file on its host, such as a script or the file of a plugin's --extra-opts; \
    a step or a request can also use `hearten secret set`";

/// The short options that take a password, after a part of the name of their program. Elsewhere, `-p` is a port.
const OPTIONS: [(&str, &str); 16] = [
    ("mysql", "p"),
    ("mariadb", "p"),
    ("mongo", "p"),
    ("sshpass", "p"),
    ("check_pgsql", "p"),
    ("check_radius", "p"),
    ("check_disk_smb", "p"),
    ("check_ldap", "P"),
    ("check_smtp", "P"),
    ("ipmi", "P"),
    ("ldapsearch", "w"),
    ("snmp", "CAX"),
    ("check_hpjd", "C"),
    ("check_nt", "s"),
    ("redis", "ax"),
    ("valkey", "a"),
];

/// The options that take `USER:PASSWORD`.
const LOGINS: [&str; 7] = ["-u", "--user", "-U", "-a", "-b", "--authorization", "--auth"];
const KEY_ENDS: [&str; 11] = [
    "pass",
    "passwd",
    "password",
    "pwd",
    "pw",
    "secret",
    "token",
    "key",
    "auth",
    "community",
    "cookie",
];

/// Whether a value is there, and not only its variable or its file.
fn is_literal(value: &str) -> bool {
    let value = value.trim_matches(['"', '\'']);
    !value.is_empty()
        && !value.starts_with(['$', '`', '-', '@', '~'])
        && !value.contains("${")
        && !is_place(value)
}

fn is_password_key(key: &str) -> bool {
    let key = key.to_lowercase();
    key == "authorization" || KEY_ENDS.iter().any(|end| key.ends_with(end))
}

/// Such as the token in the address of a webhook.
fn has_random_part(url: &str) -> bool {
    let path = url.split_once("://").and_then(|(_, rest)| rest.split_once('/'));
    let is_random = |part: &str| {
        let is_uuid = part.len() == 36 && part.chars().all(|c| c == '-' || c.is_ascii_hexdigit());
        let is_mixed = |it: &str| it.len() >= 16 && it.contains(|c: char| c.is_ascii_digit());
        is_uuid || part.split('-').any(is_mixed)
    };
    path.is_some_and(|(_, it)| it.split(|c: char| !c.is_alphanumeric() && c != '-').any(is_random))
}

pub(crate) fn is_in_text(text: &str) -> bool {
    password_places(text).any(|place| is_literal(&text[place]))
        || text.lines().flat_map(|line| command_words(line.as_bytes())).any(|it| is_in_words(&it))
}

fn is_in_words(words: &[String]) -> bool {
    let mut letters = String::new();
    words.iter().enumerate().any(|(at, word)| {
        let next = words.get(at + 1).map_or("", String::as_str);
        let name = word.rsplit('/').next().unwrap_or_default();
        if at == 0
            || word.starts_with('/')
            || !words[at - 1].starts_with('-')
            || words[at - 1] == "--"
        {
            letters.extend(OPTIONS.iter().filter(|(it, _)| name.contains(it)).map(|(_, it)| *it));
        }
        let (option, value) = match word.split_once('=') {
            Some(pair) if word.starts_with("--") => pair,
            _ if word.starts_with('-') && !word.starts_with("--") && word.len() > 2 => {
                word.split_at_checked(2).unwrap_or_default()
            }
            _ => (word.as_str(), next),
        };
        let is_option = match option.strip_prefix('-') {
            Some(letter) if letter.len() == 1 => letters.contains(letter),
            Some(long) => is_password_key(long),
            None => false,
        };
        let is_login = LOGINS.contains(&option)
            && value
                .split_once(':')
                .is_some_and(|(_, it)| is_literal(it) && it.parse::<u16>().is_err());
        let mut settings = word.split(['?', '&']).filter_map(|it| it.split_once('='));
        // The first word is left out, so each further script is shorter.
        let is_script = word.contains(' ') && at > 0;
        (is_option && is_literal(value))
            || is_login
            || settings.any(|(key, value)| is_password_key(key) && is_literal(value))
            || has_random_part(word)
            || (is_script && is_in_text(word))
    })
}

pub(crate) fn is_in_documents(text: &str) -> bool {
    text.parse::<DocumentMut>().is_ok_and(|it| is_in_table(it.as_table()))
}

fn is_in_table(table: &Table) -> bool {
    table.iter().any(|(key, item)| match item {
        Item::Value(value) => is_in_value(key, value),
        Item::Table(table) => is_in_table(table),
        Item::ArrayOfTables(all) => all.iter().any(is_in_table),
        Item::None => false,
    })
}

fn is_in_value(key: &str, value: &Value) -> bool {
    if let Some(table) = value.as_inline_table() {
        return table.iter().any(|(name, it)| {
            (key == "headers" && is_password_key(name)) || is_in_value(name, it)
        });
    }
    let is_sent = ["command", "run", "http", "send", "request_body"].contains(&key);
    let words = value.as_array().map(|all| all.iter().filter_map(Value::as_str).map(str::to_owned));
    let logs_in = |text: &str| {
        let text = text.to_uppercase();
        key == "send" && ["AUTH ", "PASS ", "LOGIN "].iter().any(|it| text.contains(it))
    };
    is_sent
        && match words.map(Vec::from_iter) {
            Some(words) => is_in_words(&words) || words.iter().any(|it| is_in_text(it)),
            None => value.as_str().is_some_and(|text| is_in_text(text) || logs_in(text)),
        }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn password_is_found_but_a_port_a_file_or_a_variable_is_none() {
        for text in [
            "/usr/lib/nagios/plugins/check_mysql -u nagios -p plum",
            "sudo mysqladmin -pplum ping",
            "check_http -H a -a anna:plum",
            "check_snmp -C plum",
            "check_x --pass=plum",
            "DB_PASS=plum check_x",
            "sh -c 'redis-cli -a plum ping'",
            "curl -H 'Authorization: Bearer plum-plum' http://a/",
            "curl http://a/cron/plum8hq2vlx0tz9key",
            "curl 'http://a/?key=plum'",
            "psql postgres://anna:plum@db/shop",
        ] {
            assert!(is_in_text(text), "{text}");
        }
        for text in [
            "check_tcp -H a -p 3306",
            "check_procs -C mysqld -p 1",
            "check_procs -c 1: -C redis-server -a redis",
            "check_mysql --extra-opts=@/etc/nagios/a.ini -P 3306",
            "check_mysql -p \"$(cat /etc/a)\"",
            "PGPASSWORD=$(cat /etc/a) psql --key /etc/ssl/a.key",
            "docker exec -u 33:33 a b",
            "curl -u anna:$LOGIN http://a/health-of-the-application",
        ] {
            assert!(!is_in_text(text), "{text}");
        }
    }
}
