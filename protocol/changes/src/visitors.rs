//! Hides the visitors in the log of a service. No wording tells a visitor from a server, so only known addresses stay.

use crate::{literals::without_literals_of_code, password_parts::changes_in, values::is_code};
use protocol_documents::redaction::BLOT;
use regex::{Captures, Regex};
use std::{collections::BTreeSet, net::IpAddr, ops::Range, sync::LazyLock};

const HIDDEN: &str = "[address]";

/// The addresses that the settings of some services have, or to which those services have connected.
#[derive(Debug, Clone, Default)]
pub struct ServerAddresses {
    addresses: BTreeSet<IpAddr>,
    /// The names of sites, programs and their folders that only look random.
    names: BTreeSet<String>,
}

/// A unit such as `postgresql@17-main.service` is no mail address.
const UNIT_TYPES: [&str; 7] = ["service", "socket", "timer", "target", "mount", "slice", "scope"];

/// Whether this part of a path may be a token.
fn is_random(part: &str) -> bool {
    let is_token = |word: &str| {
        let (changes, has_digit) =
            (changes_in(word.as_bytes()), word.contains(|c: char| c.is_ascii_digit()));
        match word.len() {
            ..8 => false,
            8..16 => changes >= 3,
            16..20 => changes >= 3 || has_digit,
            20.. => true,
        }
    };
    let is_uuid = part.len() >= 32 && part.chars().all(|c| c.is_ascii_hexdigit() || c == '-');
    // Dashes are letters of Base64 too.
    let is_dense = part.len() >= 16 && changes_in(part.as_bytes()) * 4 >= part.len();
    !is_code(part)
        && (is_uuid
            || (is_dense && part.contains(char::is_uppercase) && !part.contains('.'))
            || part.split(|c: char| !c.is_ascii_alphanumeric()).any(is_token))
}

/// Hides mail addresses, the queries of URLs, random parts of paths, and the quoted texts of code.
pub fn without_private_parts(log: &str) -> String {
    ServerAddresses::default().without_private_parts(log)
}

/// The longest address at the start of this word. A port or a colon may follow it.
fn leading_address(word: &str) -> Option<(usize, IpAddr)> {
    let ends = [word.len()].into_iter().chain(word.rmatch_indices([':', '.']).map(|(at, _)| at));
    ends.take(3).find_map(|end| Some((end, word[..end].parse::<IpAddr>().ok()?.to_canonical())))
}

fn addresses_in(text: &str) -> impl Iterator<Item = (Range<usize>, IpAddr)> {
    static WORD: LazyLock<Regex> = LazyLock::new(|| {
        let old = r"[0-9]{1,3}(?:\.[0-9]{1,3}){3}";
        Regex::new(&format!(r"(?i-u)\b[23f][0-9a-f]{{3}}:[0-9a-f]{{0,4}}:[0-9a-f:.]*|{old}"))
            .expect("the tests use it")
    });
    WORD.find_iter(text).filter_map(|word| {
        let (length, address) = leading_address(word.as_str())?;
        Some((word.start()..word.start() + length, address))
    })
}

impl ServerAddresses {
    pub(crate) fn of(addresses: BTreeSet<IpAddr>) -> Self {
        Self { addresses, names: BTreeSet::new() }
    }

    pub(crate) fn add_names<'a>(&mut self, names: impl Iterator<Item = &'a String>) {
        self.names.extend(names.filter(|it| is_random(it)).cloned());
    }

    pub(crate) fn add_from(&mut self, text: &str) {
        self.addresses.extend(addresses_in(text).map(|(_, address)| address));
    }

    pub fn merge(&mut self, other: &Self) {
        self.addresses.extend(&other.addresses);
        self.names.extend(other.names.iter().cloned());
    }

    fn without_private_parts(&self, log: &str) -> String {
        static QUERY: LazyLock<Regex> = LazyLock::new(|| {
            Regex::new(r#"(/[^\s?]*)\?[^\s'"]+|<[^\s<>@]+@[^\s<>]+>"#).expect("the tests use it")
        });
        static MAIL: LazyLock<Regex> = LazyLock::new(|| {
            let sign = r"[[:alnum:][^\s[:ascii:]]_-]";
            Regex::new(&format!(r"(://)?(?:{sign}|[.+%])+(?:@|%40)(?:{sign}+\.)+([A-Za-z]{{2,}})"))
                .expect("the tests use it")
        });
        static PART: LazyLock<Regex> = LazyLock::new(|| {
            Regex::new(r"(://|/)([A-Za-z0-9_~%+=.-]*[A-Za-z0-9_=-])").expect("the tests use it")
        });
        let log = Vec::from_iter(log.split('\n').map(without_literals_of_code)).join("\n");
        let log = QUERY.replace_all(&log, |found: &Captures<'_>| {
            found.get(1).map_or(HIDDEN, |path| path.as_str()).to_owned()
        });
        let log = MAIL.replace_all(&log, |found: &Captures<'_>| {
            // A URL has a user and a server there.
            let is_other = found.get(1).is_some() || UNIT_TYPES.contains(&&found[2]);
            if is_other { &found[0] } else { HIDDEN }.to_owned()
        });
        let log = PART.replace_all(&log, |found: &Captures<'_>| {
            let is_token =
                &found[1] == "/" && is_random(&found[2]) && !self.names.contains(&found[2]);
            if is_token { format!("/{BLOT}") } else { found[0].to_owned() }
        });
        log.into_owned()
    }

    /// Like [`without_private_parts`], and hides all other IP addresses.
    pub fn hide_visitors(&self, log: &str) -> String {
        let log = self.without_private_parts(log);
        let (mut shown, mut from) = (String::with_capacity(log.len()), 0);
        for (place, address) in addresses_in(&log) {
            if !(address.is_loopback()
                || address.is_unspecified()
                || self.addresses.contains(&address))
            {
                shown.extend([&log[from..place.start], HIDDEN]);
                from = place.end;
            }
        }
        shown + &log[from..]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_addresses_of_the_settings_stay() {
        let mut servers = ServerAddresses::default();
        servers.add_from("db = 10.0.0.2:5432\ncache = [fd00::7]:6379");
        for (line, expected) in [
            ("user=<a@b.example> disconnected", "user=[address] disconnected"),
            ("203.0.113.9 GET /a?key=b\nfailed", "[address] GET /a\nfailed"),
            (
                "rip=2001:DB8::9: connect to 10.0.0.2:5432",
                "rip=[address]: connect to 10.0.0.2:5432",
            ),
            ("Connection reset by 203.0.113.9 port 5", "Connection reset by [address] port 5"),
            (
                "lost connection with a[::ffff:10.0.0.20].",
                "lost connection with a[::ffff:[address]].",
            ),
            ("upstream 2001:db8:0:0:0:0:0:9:51234", "upstream [address]:51234"),
            (
                "2026:10:11:12 from [fd00::7] to 127.0.0.1",
                "2026:10:11:12 from [fd00::7] to 127.0.0.1",
            ),
        ] {
            assert_eq!(servers.hide_visitors(line), expected);
        }
    }

    #[test]
    fn log_loses_mail_addresses_and_tokens_but_no_names() {
        let mut servers = ServerAddresses::default();
        servers.add_names(["b2b4you.example".to_owned(), "my2shop4you".to_owned()].iter());
        for token in [
            "9fK2mQ7x",
            "c3k9fa-8d1e44a07b5c9e2f6a3d",
            "00000000-aaaa-4000-8000-000000000000",
            "xK-q2_Zr-8Tb_mV7-a",
            "qwhzkdmvtrplsnbxcfgj",
        ] {
            let shown = servers.hide_visitors(&format!("GET /reset/{token}/ failed."));
            assert_eq!(shown, "GET /reset/[redacted]/ failed.");
        }
        for (line, expected) in [
            ("Key (mail)=(jürgen.a+b@mail.example) exists", "Key (mail)=([address]) exists"),
            ("GET /users/anna%40mail.example/ failed", "GET /users/[address]/ failed"),
        ] {
            assert_eq!(servers.hide_visitors(line), expected);
        }
        for line in [
            "postgresql@17-main.service refuses 'shop'@'localhost' and express@4.18.2",
            "pg://shop@db.example/shop and https://a1b2c3d4.example/orders/4711 fail",
            "/usr/lib/x86_64-linux-gnu/python3.11/site-packages/oauth2client/ImportLoaderFactory.java",
            "/srv/my2shop4you/releases/20270105120000/libssl.so.3 is missing",
        ] {
            assert_eq!(servers.hide_visitors(line), line);
        }
    }
}
