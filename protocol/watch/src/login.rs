//! Recognizes the lines in which a server accepts or refuses a login.

use crate::requests::digest;
use regex::bytes::Regex;
use serde::{Deserialize, Serialize};
use std::{net::IpAddr, sync::LazyLock};

/// The first group is a refusal.
static WORDS: LazyLock<Regex> = LazyLock::new(|| {
    let refused = r"(?:auth(?:entication)?|login|password)[ _](?:fail|mismatch|incorrect)|failed (?:login|password|auth)|(?:invalid|wrong|incorrect) (?:user|password|credentials)|not authori[sz]ed|access denied for user";
    let accepted = r"logged in:|login: user=|successful login|(?:login|auth[a-z]*) succe|accepted (?:password|publickey|keyboard)|connection authorized|new client connected|sasl_username=";
    Regex::new(&format!("(?i-u)({refused})|{accepted}")).expect("the tests use it")
});

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Login {
    pub(crate) is_accepted: bool,
    /// A digest of the first address in its line.
    pub(crate) client: Option<u32>,
    /// Its line has an address of the internet. A proxy may have passed it on.
    pub(crate) is_public: bool,
}

impl Login {
    pub(crate) fn of(line: &str) -> Option<Self> {
        // A client can give itself any name, so the first words count.
        let is_accepted = WORDS.captures(line.as_bytes())?.get(1).is_none();
        let words = line.split(|c: char| !c.is_ascii_hexdigit() && !".:".contains(c));
        let address = |word: &str| {
            let without_port = word.split_once(':').filter(|it| it.0.contains('.')).map(|it| it.0);
            let address =
                without_port.unwrap_or(word).trim_end_matches(['.', ':']).parse::<IpAddr>();
            address.ok().map(|it| it.to_canonical())
        };
        let all = Vec::from_iter(words.filter_map(address));
        let is_public = all.iter().any(|it| match it {
            IpAddr::V4(it) => !it.is_private() && !it.is_loopback(),
            IpAddr::V6(it) => !it.is_unique_local() && !it.is_loopback(),
        });
        Some(Self { is_accepted, client: all.first().map(|it| digest(&it.to_string())), is_public })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_of_real_servers_are_sorted() {
        for (line, expected) in [
            ("imap-login: Logged in: user=<anna>, method=PLAIN, rip=10.0.0.9, lip=10.0.0.1", true),
            (
                "imap-login: Login aborted: Logged out (auth failed, 1 attempts): rip=10.0.0.9",
                false,
            ),
            (
                "1767225600: New client connected from 10.0.0.9:50412 as a (p2, c1, u'sensor').",
                true,
            ),
            ("Accepted publickey for anna from 10.0.0.9 port 50412 ssh2", true),
            ("Failed password for invalid user logged in: from 10.0.0.9 port 50412 ssh2", false),
            ("[WARNING] Failed login attempt from ::ffff:10.0.0.9: 'anna'", false),
            (
                "warning: unknown[10.0.0.9]: SASL PLAIN authentication failed: sasl_username=a",
                false,
            ),
        ] {
            let client = Some(digest("10.0.0.9"));
            let login = Login { is_accepted: expected, client, is_public: false };
            assert_eq!(Login::of(line), Some(login), "{line}");
        }
        let forwarded =
            Login::of("Failed login attempt from 127.0.0.1 (forwarded for '192.0.2.7')");
        assert!(forwarded.is_some_and(|it| it.is_public));
        assert_eq!(Login::of("imap(anna): Disconnected: Logged out in=52 out=1031"), None);
    }
}
