//! Says what one rule of nftables or iptables can do to the packets of the neighbors.

use super::{lifeline::Lifeline, tables::Table};

const SOURCES: [&str; 2] = ["saddr", "-s"];
const DESTINATIONS: [&str; 2] = ["daddr", "-d"];
const DEVICES: [&str; 6] = ["iif", "iifname", "oif", "oifname", "-i", "-o"];

/// These ipsets hold only attackers, and are not read.
const BAN_LISTS: [&str; 3] = ["f2b-", "crowdsec", "sshguard"];

pub(super) struct Rule<'a>(pub(super) Vec<&'a str>);

impl<'a> Rule<'a> {
    pub(super) fn new(line: &'a str) -> Self {
        // A text in quotes is one word.
        let words = line.split('"').enumerate().flat_map(|(place, part)| {
            part.split(move |c: char| place % 2 == 0 && (c.is_whitespace() || c == ','))
        });
        Self(words.filter(|it| !it.is_empty()).collect())
    }

    pub(super) fn has(&self, verdicts: &[&str]) -> bool {
        self.0.iter().any(|word| verdicts.iter().any(|it| word.eq_ignore_ascii_case(it)))
    }

    pub(super) fn drops(&self) -> bool {
        self.has(&["drop", "reject", "queue", "nfqueue"])
    }

    /// The titles of the chains to which it may jump. For iptables, they include its verdict.
    pub(super) fn jumps(&self) -> impl Iterator<Item = String> {
        self.values(&["jump", "goto", "-j", "-g"]).flatten().map(|name| format!("chain {name}"))
    }

    /// The values that follow each of these words, unless they are negated.
    fn values(&self, keys: &[&str]) -> impl Iterator<Item = Vec<&'a str>> {
        let words = &self.0;
        let places = (0..words.len())
            .filter(move |at| keys.contains(&words[*at]) && !words[..*at].ends_with(&["!"]));
        places.filter_map(|at| match &words[at + 1..] {
            [] | ["!=" | "vmap" | "." | "&", ..] => None,
            ["{", rest @ ..] => Some(rest.iter().copied().take_while(|it| *it != "}").collect()),
            [one, ..] => Some(vec![*one]),
        })
    }

    fn has_only_other(&self, keys: &[&str], table: &Table, lifeline: &Lifeline) -> bool {
        let is_other =
            |text: &str| text.split(' ').next().and_then(|it| lifeline.is_in(it)) == Some(false);
        self.values(keys).any(|all| {
            all.iter().all(|word| match word.strip_prefix('@') {
                Some(set) => table
                    .part(&format!("set {set}"))
                    .is_some_and(|it| it.lines.iter().all(|it| is_other(it))),
                None => is_other(word),
            })
        })
    }

    /// Whether it is only about other addresses or interfaces, as the rules of fail2ban, Docker or a VPN are.
    pub(super) fn is_about_others(&self, table: &Table, lifeline: &Lifeline) -> bool {
        self.has_only_other(&SOURCES, table, lifeline)
            || self.has_only_other(&DESTINATIONS, table, lifeline)
            || self
                .values(&DEVICES)
                .any(|all| all.iter().all(|it| !it.starts_with('@') && !lifeline.has_device(it)))
            || self
                .values(&["--match-set"])
                .flatten()
                .any(|set| BAN_LISTS.iter().any(|it| set.starts_with(it)))
    }

    /// Without the lists of attackers.
    pub(super) fn ipsets(&self) -> Vec<&'a str> {
        let names = self.0.windows(2).filter(|it| it[0] == "--match-set").map(|it| it[1]);
        names.filter(|name| !BAN_LISTS.iter().any(|it| name.starts_with(it))).collect()
    }
}
