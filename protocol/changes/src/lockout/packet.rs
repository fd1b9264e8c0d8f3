//! Follows one packet through the rules of nftables and iptables.
//!
//! A condition that is not known may be true or false. So the result is each place where the packet may be accepted.

use super::{
    ipsets,
    lifeline::range_of,
    rule::Rule,
    tables::{Part, Table, TableId, Tables},
};
use std::{collections::BTreeSet, net::IpAddr};

/// The kernel has the same limit.
const JUMPS_MAX: usize = 16;
const OTHER_PROTOCOLS: [&str; 7] = ["udp", "tcp", "icmp", "icmpv6", "igmp", "sctp", "esp"];
const VERDICTS: [&str; 8] = ["accept", "drop", "reject", "return", "jump", "goto", "-j", "-g"];

#[derive(Debug, Clone, Copy)]
pub(super) struct Packet<'a> {
    pub(super) device: &'a str,
    pub(super) own: IpAddr,
    pub(super) other: IpAddr,
    pub(super) protocol: &'a str,
    /// The port on this host. `None` for any.
    pub(super) port: Option<u16>,
    /// It is the answer of this host, and not the first packet of a caller.
    pub(super) is_reply: bool,
}

/// A table, a chain, and the place of a rule in it. The policy has none.
pub(super) type Exit<'a> = (&'a TableId, &'a str, Option<usize>);

struct Passage<'a> {
    all: &'a Tables,
    id: &'a TableId,
    table: &'a Table,
    exits: BTreeSet<Exit<'a>>,
}

impl Packet<'_> {
    /// `None` if it is dropped for sure.
    pub(super) fn exits<'a>(&self, all: &'a Tables) -> Option<BTreeSet<Exit<'a>>> {
        let mut exits = BTreeSet::new();
        for (id, table) in all.iter().filter(|(id, _)| self.is_seen_by(id)) {
            for chain in table.parts.iter().filter(|it| self.begins_at(it)) {
                let mut passage = Passage { all, id, table, exits: BTreeSet::new() };
                if self.follow(&mut passage, chain, 0) && !chain.drops_by_default() {
                    passage.exits.insert((id, &chain.title, None));
                }
                exits.extend(Some(passage.exits).filter(|it| !it.is_empty())?);
            }
        }
        Some(exits)
    }

    pub(super) fn is_seen_by(&self, id: &TableId) -> bool {
        let name = id.iptables.as_ref().unwrap_or(&id.name);
        name.starts_with("inet ")
            || (name.starts_with("ip") && name.starts_with("ip6") == self.own.is_ipv6())
    }

    fn begins_at(&self, chain: &Part) -> bool {
        let hooks = if self.is_reply { ["output", "postrouting"] } else { ["input", "prerouting"] };
        hooks.iter().any(|hook| {
            chain.head.contains(&format!("filter hook {hook} "))
                || (["ACCEPT", "DROP"].contains(&chain.head.as_str())
                    && chain.chain() == Some(&hook.to_uppercase()))
        })
    }

    /// Returns whether it may come back from this chain.
    fn follow<'a>(&self, passage: &mut Passage<'a>, chain: &'a Part, depth: usize) -> bool {
        let mut may_return = false;
        let lines = chain.lines.iter().enumerate().filter(|_| depth <= JUMPS_MAX);
        for (place, line) in
            lines.flat_map(|(place, it)| without_map(it).into_iter().map(move |it| (place, it)))
        {
            let rule = Rule::new(&line);
            let Some(at) = rule.0.iter().position(|it| VERDICTS.contains(it)) else { continue };
            let fits = self.fits(&rule.0[..at], passage);
            let goes_on = match rule.0[at..] {
                _ if fits == Some(false) => true,
                ["accept", ..] | ["-j", "ACCEPT", ..] => {
                    passage.exits.insert((passage.id, &chain.title, Some(place)));
                    false
                }
                ["drop" | "reject", ..] | ["-j", "DROP" | "REJECT", ..] => false,
                ["return", ..] | ["-j", "RETURN", ..] => {
                    may_return = true;
                    false
                }
                [verb, target, ..] => {
                    let inner = passage.table.part(&format!("chain {target}"));
                    let returns = inner.is_none_or(|it| self.follow(passage, it, depth + 1));
                    let is_jump = ["jump", "-j"].contains(&verb);
                    may_return |= returns && !is_jump;
                    returns && is_jump
                }
                _ => true,
            };
            if !goes_on && fits.is_some() {
                return may_return;
            }
        }
        true
    }

    /// Whether all conditions are true. `None` if that is not known.
    fn fits(&self, mut words: &[&str], passage: &Passage<'_>) -> Option<bool> {
        let mut is_sure = true;
        while !words.is_empty() {
            let (mut is_negated, rest) =
                words.strip_prefix(&["!"]).map_or((false, words), |it| (true, it));
            let (key, rest) = match *rest {
                [_, ".", ..] | [_, _, ".", ..] => return None,
                [family @ ("ip" | "ip6"), ..] if (family == "ip6") != self.own.is_ipv6() => {
                    return Some(false);
                }
                [word, ..] if OTHER_PROTOCOLS.contains(&word) && word != self.protocol => {
                    return Some(false);
                }
                [
                    "ip" | "ip6" | "tcp" | "udp" | "th" | "ct" | "meta" | "counter" | "log",
                    ref rest @ ..,
                ]
                | ["-m" | "--comment" | "prefix", _, ref rest @ ..] => {
                    words = rest;
                    continue;
                }
                [key, ref rest @ ..] => (key, rest),
                [] => break,
            };
            let rest = rest.strip_prefix(&["!="]).inspect(|_| is_negated = true).unwrap_or(rest);
            let (values, rest) = rest.split_at(length_of_values(key, rest));
            match self.has(key, values, passage) {
                Some(has) if has == is_negated => return Some(false),
                has => is_sure &= has.is_some(),
            }
            words = rest;
        }
        is_sure.then_some(true)
    }

    fn has(&self, key: &str, values: &[&str], passage: &Passage<'_>) -> Option<bool> {
        let (source, destination) =
            if self.is_reply { (self.own, self.other) } else { (self.other, self.own) };
        let is_in = |word: &str, ip| Some(range_of(word.split(' ').next()?)?.contains(&ip));
        if let ("--match-set", [name, side]) = (key, values) {
            let ip = if *side == "src" { source } else { destination };
            return any(ipsets::members(passage.all, name)?.iter().map(|it| is_in(it, ip)));
        }
        let is_it = |word: &str| match key.trim_start_matches("--") {
            "saddr" | "-s" | "src-range" => is_in(word, source),
            "daddr" | "-d" => is_in(word, destination),
            "iif" | "iifname" | "-i" | "oif" | "oifname" | "-o" => Some(
                word.strip_suffix(['*', '+'])
                    .map_or(word == self.device, |it| self.device.starts_with(it)),
            ),
            "l4proto" | "protocol" | "nexthdr" | "-p" => Some(word == self.protocol),
            "nfproto" => Some((word == "ipv6") == self.own.is_ipv6()),
            "state" | "ctstate" => {
                Some(word.eq_ignore_ascii_case(if self.is_reply { "established" } else { "new" }))
            }
            "status" => (word == "dnat").then_some(false),
            "dst-type" => Some((word == "LOCAL") != self.is_reply),
            key @ ("dport" | "dports" | "sport" | "sports") => {
                let (low, high) = word.split_once(['-', ':']).unwrap_or((word, word));
                let ports = low.parse::<u16>().ok()?..=high.parse().ok()?;
                // A caller has a high port by chance.
                if key.starts_with('s') == self.is_reply {
                    Some(ports.contains(&self.port?))
                } else {
                    (low == high).then_some(false)
                }
            }
            _ => None,
        };
        let words = values.iter().filter(|it| !["{", "}"].contains(it));
        let found = words.map(|word| match word.strip_prefix('@') {
            Some(set) => {
                any(passage.table.part(&format!("set {set}"))?.lines.iter().map(|it| is_it(it)))
            }
            None => is_it(word),
        });
        any(found).filter(|_| !values.is_empty())
    }
}

fn any(mut all: impl Iterator<Item = Option<bool>>) -> Option<bool> {
    all.try_fold(false, |found, one| Some(found | one?))
}

fn length_of_values(key: &str, words: &[&str]) -> usize {
    let all = words.iter();
    match words {
        _ if key.starts_with('-') => all.take_while(|it| !it.starts_with(['-', '!'])).count(),
        ["{", ..] => words.len().min(all.take_while(|it| **it != "}").count() + 1),
        _ if key == "state" => all
            .take_while(|it| ["new", "established", "related", "invalid", "untracked"].contains(it))
            .count(),
        _ => words.len().min(1),
    }
}

/// Turns `KEY vmap { a : accept, b : drop }` into a rule for each entry.
pub fn without_map(line: &str) -> Vec<String> {
    match line.split_once(" vmap {").and_then(|(key, rest)| Some((key, rest.split_once('}')?.0))) {
        Some((key, map)) => map
            .split(',')
            .map(|entry| format!("{key} {}", entry.trim().replacen(" : ", " ", 1)))
            .collect(),
        None => vec![line.to_owned()],
    }
}
