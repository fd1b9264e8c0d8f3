//! Hides the quoted texts of a line. Nothing tells a password from another argument of a call, so a text only stays if it
//! is a key, a number, a path, or the address of a server.

use crate::values::{is_host_key, is_host_name, is_plain};
use protocol_documents::redaction::{BLOT, is_place};
use regex::Regex;
use std::sync::LazyLock;

const QUOTES: [char; 3] = ['"', '\'', '`'];

/// The name of a host or a file ends with one of these, or with two or three letters.
const LONG_ENDINGS: [&str; 12] = [
    "example", "internal", "local", "test", "info", "cloud", "conf", "json", "html", "yaml",
    "toml", "sock",
];

/// For a line of a file.
pub(crate) fn without_literals(line: &str) -> String {
    scan(line, 0, false).0
}

/// For a line of a log. Errors quote names too, so this only changes what has the form of code.
pub(crate) fn without_literals_of_code(line: &str) -> String {
    // A stack trace indents the source, or puts its number before it. The journal may add its own prefix.
    static SOURCE: LazyLock<Regex> =
        LazyLock::new(|| regex(r"(?:^|\]: )(?: {4}|\t|[ >]*[0-9]+ \| )"));
    static CALL_OR_ASSIGNMENT: LazyLock<Regex> =
        LazyLock::new(|| regex(r#"([A-Za-z0-9_]+)\(|[A-Za-z0-9_\]'"] =>? [a-z]?['"`]"#));
    if let Some(margin) = SOURCE.find(line) {
        return line[..margin.end()].to_owned() + &without_literals(&line[margin.end()..]);
    }
    let (mut shown, mut from) = (String::with_capacity(line.len()), 0);
    for found in CALL_OR_ASSIGNMENT.captures_iter(line) {
        // Python prints an exception like a call, with its message as the argument.
        let is_message = found.get(1).is_some_and(|name| {
            ["Error", "Exception", "Warning"].iter().any(|end| name.as_str().ends_with(end))
        });
        let start = found.get(0).map_or(0, |it| it.end() - 1);
        if start >= from && !is_message {
            let (code, end) = scan(line, start, true);
            shown.extend([&line[from..start], &code]);
            from = end;
        }
    }
    shown + &line[from..]
}

fn regex(pattern: &str) -> Regex {
    Regex::new(pattern).expect("the tests use it")
}

/// Goes from `start` to the end of the line, or with `is_one` only over one quoted text or pair of parentheses.
/// Returns what stays of that, and its end.
fn scan(line: &str, start: usize, is_one: bool) -> (String, usize) {
    let (mut shown, mut at, mut depth) = (String::new(), start, 0);
    while let Some(sign) = line[at..].chars().next() {
        let (before, rest) = (&line[..at], &line[at + sign.len_utf8()..]);
        if QUOTES.contains(&sign) && !is_apostrophe(before, sign, rest) {
            let Some((text, after)) = split_literal(rest, sign) else {
                return (up_to_first_quote(&line[start..]), line.len());
            };
            let is_shown = is_key(before, text, after) || is_harmless(last_word(before), text);
            let text = if is_shown { text.to_owned() } else { rest_of(text) };
            shown += &format!("{sign}{text}{sign}");
            at = line.len() - after.len();
        } else {
            depth += i32::from(sign == '(') - i32::from(sign == ')');
            shown.push(sign);
            at += sign.len_utf8();
        }
        if is_one && depth <= 0 {
            break;
        }
    }
    (shown, at)
}

/// If a quote is missing, any part from the first quoted word on may be inside one.
fn up_to_first_quote(code: &str) -> String {
    let start = code.split(QUOTES).next().unwrap_or_default();
    start.trim_end_matches(|c: char| !" (=,[".contains(c)).to_owned() + BLOT
}

/// As in "can't" and "it's".
fn is_apostrophe(before: &str, sign: char, rest: &str) -> bool {
    sign == '\''
        && before.ends_with(char::is_alphabetic)
        && (rest.starts_with("t ") || rest.starts_with("s "))
}

/// The text up to the closing quote, and the rest of the line. `None` if the quotes don't pair up.
fn split_literal(rest: &str, quote: char) -> Option<(&str, &str)> {
    let mut is_escaped = false;
    let (text, after) = rest.split_once(|sign: char| {
        let is_end = sign == quote && !is_escaped;
        is_escaped = sign == '\\' && !is_escaped;
        is_end
    })?;
    (!after.starts_with(char::is_alphanumeric)).then_some((text, after))
}

fn last_word(text: &str) -> &str {
    let is_part = |c: char| c.is_alphanumeric() || c == '_';
    let is_sign = |c: char| " =:>".contains(c) || QUOTES.contains(&c);
    text.trim_end_matches(is_sign).rsplit(|c| !is_part(c)).next().unwrap_or_default()
}

/// As in `{"port": 80}`, `$settings['port']` and `getenv("DB_PORT")`.
fn is_key(before: &str, text: &str, after: &str) -> bool {
    static CONSTANT: LazyLock<Regex> = LazyLock::new(|| regex(r"^[A-Z]+(?:_[A-Z]+)+$"));
    let (start, next) = (before.trim_end(), after.trim_start());
    let begins_entry = start.is_empty() || start.ends_with(['{', '[', '(', ',']);
    let has_value = next.starts_with([':', '=']) && !next.starts_with("==");
    let is_index = after.starts_with(']')
        && before
            .strip_suffix('[')
            .is_some_and(|it| it.ends_with(|c: char| c.is_alphanumeric() || c == ']'));
    text.chars().all(|c| c.is_ascii_alphanumeric() || "_.-".contains(c))
        && ((begins_entry && has_value)
            || is_index
            || (start.ends_with('(') && CONSTANT.is_match(text)))
}

/// Whether this value of a key is a number, a switch, a path, or the address of a server.
pub(crate) fn is_harmless(key: &str, value: &str) -> bool {
    static FORM: LazyLock<Regex> = LazyLock::new(|| {
        let host = r"(?:[a-z0-9.-]*|\[[0-9a-f:]+\])";
        let path = r"(?:unix:|\.{0,2})/[a-z/._:*<>-]*";
        regex(&format!(
            r"^(?:[^[:alnum:]]{{0,3}}|{host}:[0-9]{{2,5}}|[a-z0-9+]+://{host}(?::[0-9]+)?/?|{path})$"
        ))
    });
    let is_ending = |end: &str| {
        LONG_ENDINGS.contains(&end)
            || (matches!(end.len(), 2 | 3) && end.chars().all(|c| c.is_ascii_lowercase()))
    };
    let is_name = value.rsplit_once('.').is_some_and(|(_, end)| is_ending(end))
        && value.split(['/', '_']).all(is_host_name);
    FORM.is_match(value)
        || is_name
        || is_plain(value)
        || is_place(value.trim_start_matches("unix:"))
        || (is_host_key(key) && is_host_name(value))
}

/// A URL keeps its server. Its login and its path can be secret.
fn rest_of(text: &str) -> String {
    static URL: LazyLock<Regex> = LazyLock::new(|| {
        regex(r"^([a-z0-9+]+://)(\S*@)?([a-z0-9.-]+(?::[0-9]{2,5})?)(/[^\s@]*)?$")
    });
    URL.captures(text).map_or_else(
        || BLOT.to_owned(),
        |url| {
            let login = url.get(2).map_or(String::new(), |_| format!("{BLOT}@"));
            let path = url.get(4).map_or(String::new(), |_| format!("/{BLOT}"));
            format!("{}{login}{}{path}", &url[1], &url[3])
        },
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quoted_text_is_hidden_in_any_language_and_after_any_typo() {
        for line in [
            r#"$db = new mysqli("localhost", "shop", "Fig-tree7", "shop");"#,
            r#"$db = new mysqli("localhost, "shop", "Fig-tree7", "shop");"#,
            r#"$db = new mysqli("localhost", "shop", Fig-tree7", "shop");"#,
            r#"login(Fig-tree7", "shop")"#,
            r#"login("a\"Fig", 'b\\', 'tree')"#,
            r#"login("Fig"#,
            r#"login(f"""Fig tree""")"#,
            "const door = `Fig ${a} tree`;",
            "door = open ? 'Fig' : 'tree'",
            "doors = ['Fig', 'tree']",
            "doors = ['Fig']",
            "if given == 'Fig':",
            "{'door': 'fig.tree'}",
            "curl -u'shop:Fig' 'https://chat.example/hooks/tree'",
            "open('amqp://Fig:a/tree@mq:5672/')",
        ] {
            let shown = without_literals(line).to_lowercase();
            assert!(!shown.contains("fig") && !shown.contains("tree"), "{shown}");
        }
    }

    #[test]
    fn keys_numbers_paths_and_servers_stay() {
        for line in [
            r#"app.listen("0.0.0.0", 8000, "8001", "")"#,
            r#"require "lib/db.php"; include '/srv/shop/V2/a'; route('/orders/:name')"#,
            r#"{"backend": "http://api-1:81/", 'host' => 'db-1', "cache": "cache-1:6379"}"#,
            r#"connect($settings['door'], getenv("DB_DOOR"), "db.example.org")"#,
            "<p>It's late, and we can't deliver</p>",
        ] {
            assert_eq!(without_literals(line), line);
        }
        assert_eq!(
            without_literals("'pg://a:b@db:5432/c'"),
            "'pg://[redacted]@db:5432/[redacted]'"
        );
    }

    #[test]
    fn log_loses_the_texts_of_its_code_but_not_those_of_its_errors() {
        for (line, expected) in [
            (
                "#0 db.php(2): mysqli->__construct('localhost', 'fig') fails for 'shop'",
                "#0 db.php(2): mysqli->__construct('localhost', '[redacted]') fails for 'shop'",
            ),
            ("DOOR = 'fig' KeyError: 'port'", "DOOR = '[redacted]' KeyError: 'port'"),
            ("shop[7]:     'door': 'fig',", "shop[7]:     'door': '[redacted]',"),
            ("> 12 | login 'shop', 'fig'", "> 12 | login '[redacted]', '[redacted]'"),
            ("error in login(\"shop, \"fig\")", "error in login([redacted]"),
        ] {
            assert_eq!(without_literals_of_code(line), expected);
        }
        for line in [
            "ModuleNotFoundError: No module named 'flask'",
            r#"open() "/x/Y" failed (2: No such file), unknown directive "lisen""#,
            r#"level=error msg="the disk is full""#,
            "HTTPConnectionPool(host='api', port=81): caused by NewConnectionError('refused')",
        ] {
            assert_eq!(without_literals_of_code(line), line);
        }
    }
}
