//! Finds out whether the firewall lets no visitor reach a port. A host without a neighbor can't try it.
//!
//! It follows a new connection through the rules of nftables, which also show those of iptables and
//! ufw. A condition that it doesn't know may be true or false. So a port counts as closed only if no way leads in.

use super::ruleset::ruleset;
use protocol_changes::lockout::without_map;
use std::{collections::BTreeMap, path::Path};

/// The kernel has the same limit.
const JUMPS_MAX: usize = 16;

const OTHER_PROTOCOLS: [&str; 7] = ["udp", "udplite", "icmp", "icmpv6", "igmp", "sctp", "esp"];

/// The names of a version of IP: for tables and conditions, and for `meta nfproto`.
type Family = (&'static str, &'static str);
const IPV4: Family = ("ip", "ipv4");
const IPV6: Family = ("ip6", "ipv6");

/// These send a packet to where the rules don't show.
const DIVERSIONS: [&str; 8] =
    ["dnat", "redirect", "tproxy", "queue", "fwd", "synproxy", "xt", "vmap"];

/// A new connection from outside.
#[derive(Clone, Copy)]
struct Visitor<'a> {
    interface: &'a str,
    family: Family,
    port: u16,
}

/// The ways in which a chain can end, other than by a drop.
#[derive(Clone, Copy, Default)]
struct Endings {
    accepts: bool,
    returns: bool,
    diverts: bool,
}

/// The lines of each chain of a table.
type Table<'a> = BTreeMap<&'a str, Vec<&'a str>>;

/// Whether the port is closed on the interface of the default route. `None` if that can't be known.
pub async fn blocks(proc: &Path, port: u16) -> Option<bool> {
    let routes = |name| std::fs::read_to_string(proc.join(name)).unwrap_or_default();
    let (ipv4, ipv6) = (routes("net/route"), routes("net/ipv6_route"));
    let (interface, family) = way_in(&ipv4, &ipv6)?;
    Some(Visitor { interface, family, port }.is_blocked_by(&ruleset().await?))
}

/// IPv6 only counts on a host without IPv4. Elsewhere, a browser falls back to IPv4.
fn way_in<'a>(ipv4: &'a str, ipv6: &'a str) -> Option<(&'a str, Family)> {
    ipv4.lines().chain(ipv6.lines()).find_map(|line| {
        match line.split_whitespace().collect::<Vec<_>>()[..] {
            [name, "00000000", ..] => Some((name, IPV4)),
            [_, "00", _, _, _, _, _, _, _, name] if name != "lo" => Some((name, IPV6)),
            _ => None,
        }
    })
}

/// Whether the old interface of iptables has a filter, which `nft` doesn't show.
pub fn has_legacy_rules(proc: &Path) -> bool {
    std::fs::read_to_string(proc.join("net/ip_tables_names")).is_ok_and(|it| it.contains("filter"))
}

fn tables(ruleset: &str, (own, _): Family) -> Vec<Table<'_>> {
    let (mut tables, mut chain, mut counts) = (Vec::<Table<'_>>::new(), None, false);
    for line in ruleset.lines().map(str::trim) {
        match (&line.split(' ').take(4).collect::<Vec<_>>()[..], chain) {
            (["table", family, ..], _) => {
                counts = [own, "inet"].contains(family);
                tables.push(Table::new());
            }
            (["flags", "dormant"], None) => counts = false,
            (["chain", name, "{"], _) => chain = counts.then_some(*name),
            (["}"], _) => chain = None,
            (_, Some(name)) => {
                tables
                    .last_mut()
                    .into_iter()
                    .for_each(|all| all.entry(name).or_default().push(line));
            }
            (_, None) => {}
        }
    }
    tables
}

/// A text in quotes and a set in braces are one word each.
fn words(mut rest: &str) -> Vec<&str> {
    let mut words = Vec::new();
    while let Some(first) = rest.chars().next() {
        let end = match first {
            '"' => rest[1..].find('"').map(|at| at + 2),
            '{' => rest.find('}').map(|at| at + 1),
            _ => rest.find(' '),
        };
        let (word, after) = rest.split_at(end.unwrap_or(rest.len()));
        words.push(word);
        rest = after.trim_start();
    }
    words
}

fn members(set: &str) -> impl Iterator<Item = &str> {
    set.trim_matches(['{', '}']).split(',').map(|member| member.trim().trim_matches('"'))
}

impl Visitor<'_> {
    fn is_blocked_by(self, ruleset: &str) -> bool {
        let (mut is_blocked, mut is_diverted) = (false, false);
        for table in tables(ruleset, self.family) {
            let mut known = BTreeMap::new();
            for (name, lines) in &table {
                let is_on_the_way = |line: &&&str| {
                    line.starts_with("type ")
                        && (line.contains(" hook input ") || line.contains(" hook prerouting "))
                };
                let Some(head) = lines.iter().find(is_on_the_way) else { continue };
                let endings = self.follow(&table, name, &mut known, 0);
                is_diverted |= endings.diverts;
                is_blocked |=
                    !endings.accepts && (!endings.returns || head.contains("policy drop"));
            }
        }
        is_blocked && !is_diverted
    }

    fn follow(
        self,
        table: &Table<'_>,
        chain: &str,
        known: &mut BTreeMap<String, Endings>,
        depth: usize,
    ) -> Endings {
        if let Some(endings) = known.get(chain) {
            return *endings;
        }
        let mut all = Endings { diverts: depth > JUMPS_MAX, returns: true, accepts: false };
        let mut may_return = false;
        let lines = table.get(chain).filter(|_| !all.diverts).into_iter().flatten();
        for line in lines.flat_map(|line| without_map(line)) {
            let words = words(&line);
            let is_verdict = |at: &usize| {
                let is_status = matches!(words[..*at], [.., "status"] | [.., "status", "!="]);
                ["accept", "drop", "reject", "return", "jump", "goto"].contains(&words[*at])
                    || (DIVERSIONS.contains(&words[*at]) && !is_status)
            };
            let Some(at) = (0..words.len()).find(is_verdict) else { continue };
            let fits = self.fits(&words[..at]);
            if fits == Some(false) {
                continue;
            }
            let mut goes_on = fits.is_none();
            match words[at..] {
                ["accept", ..] => all.accepts = true,
                ["drop" | "reject", ..] => {}
                ["return", ..] => may_return = true,
                [verb @ ("jump" | "goto"), target, ..] => {
                    let inner = self.follow(table, target, known, depth + 1);
                    (all.accepts, all.diverts) =
                        (all.accepts || inner.accepts, all.diverts || inner.diverts);
                    goes_on |= inner.returns && verb == "jump";
                    may_return |= inner.returns && verb == "goto";
                }
                _ => all.diverts = true,
            }
            if !goes_on {
                all.returns = false;
                break;
            }
        }
        all.returns |= may_return;
        known.insert(chain.to_owned(), all);
        all
    }

    /// Whether all conditions of a rule are true. `None` if that depends on the visitor, or is unknown.
    fn fits(self, mut words: &[&str]) -> Option<bool> {
        let mut is_sure = true;
        while let Some(first) = words.first() {
            let (key, rest) = match words {
                ["counter" | "log", rest @ ..] | ["prefix" | "level", _, rest @ ..] => {
                    words = rest;
                    continue;
                }
                ["tcp" | "th", "dport", rest @ ..] => (Key::Port, rest),
                ["iif" | "iifname", rest @ ..] => (Key::Word(self.interface), rest),
                // Only a diversion gives a connection this status, and then the port counts as open anyway.
                ["ct", "status", "dnat", ..] => return Some(false),
                ["ct", "state", rest @ ..] => (Key::Word("new"), rest),
                [family @ ("ip" | "ip6"), ..] if *family != self.family.0 => return Some(false),
                ["meta", "l4proto", rest @ ..]
                | ["ip", "protocol", rest @ ..]
                | ["ip6", "nexthdr", rest @ ..] => (Key::Word("tcp"), rest),
                ["meta", "nfproto", rest @ ..] => (Key::Word(self.family.1), rest),
                ["fib", "daddr", "type", rest @ ..] => (Key::Word("local"), rest),
                ["ip", "saddr" | "daddr", address, ..] if address.starts_with("127.") => {
                    return Some(false);
                }
                ["ip6", "saddr" | "daddr", "::1", ..] => return Some(false),
                _ if OTHER_PROTOCOLS.contains(first) => return Some(false),
                // The rest may be a part of this condition, as in a concatenation.
                [_, ".", ..] => return None,
                _ => {
                    (is_sure, words) = (false, &words[1..]);
                    continue;
                }
            };
            let (is_wanted, value, rest) = match rest {
                ["!=", value, rest @ ..] => (false, *value, rest),
                [value, rest @ ..] => (true, *value, rest),
                [] => return None,
            };
            match self.is_among(key, value) {
                Some(is_among) if is_among != is_wanted => return Some(false),
                Some(_) => {}
                None => return None,
            }
            words = rest;
        }
        is_sure.then_some(true)
    }

    fn is_among(self, key: Key<'_>, set: &str) -> Option<bool> {
        let is_it = |member: &str| match key {
            Key::Port => {
                let (low, high) = member.split_once('-').unwrap_or((member, member));
                Some((low.parse().ok()?..=high.parse().ok()?).contains(&self.port))
            }
            Key::Word(_) if !member.starts_with(char::is_alphabetic) => None,
            Key::Word(word) => {
                Some(member.strip_suffix('*').map_or(member == word, |it| word.starts_with(it)))
            }
        };
        members(set).try_fold(false, |found, member| Some(found | is_it(member)?))
    }
}

/// The subject of a condition.
#[derive(Clone, Copy)]
enum Key<'a> {
    Port,
    Word(&'a str),
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `|` ends a line. The chain `user` follows after `||`.
    fn blocks(policy: &str, rules: &str) -> bool {
        let (input, user) = rules.split_once("||").unwrap_or((rules, ""));
        let ruleset = format!(
            "table inet f {{|chain in {{|type filter hook input priority filter; policy {policy};|{input}|}}|chain user {{|{user}|}}|}}"
        );
        Visitor { interface: "eth0", family: IPV4, port: 80 }
            .is_blocked_by(&ruleset.replace('|', "\n"))
    }

    const USUAL: &str = "iifname \"lo\" counter accept|ct state related,established counter accept|\
        meta l4proto icmp icmp type echo-request accept|udp dport 68 accept|tcp dport 22 accept";

    #[test]
    fn port_is_closed_if_no_way_leads_in() {
        for (policy, rules) in [
            ("accept", "tcp dport 80 drop"),
            (
                "accept",
                "iif \"eth0\" tcp dport { 80, 443 } counter log prefix \"no accept\" reject with tcp reset",
            ),
            (
                "accept",
                "iifname != \"lo\" tcp dport 1-1023 drop comment \"accept\"|tcp dport 80 accept",
            ),
            ("accept", "jump user||tcp dport != 22 drop"),
            ("drop", USUAL),
            ("accept", "ct status dnat accept|jump user|reject||tcp dport 22 accept"),
            (
                "drop",
                "ct state vmap { invalid : drop, established : accept }|jump user||limit rate 3/minute return",
            ),
            ("drop", "iifname \"wg*\" accept|ip saddr 127.0.0.0/8 accept|ip6 saddr ::1 accept"),
        ] {
            assert!(blocks(policy, rules), "{policy}: {rules}");
        }
    }

    #[test]
    fn port_is_open_if_any_visitor_may_get_in() {
        for (policy, rules) in [
            ("accept", USUAL),
            ("accept", "ip saddr @banned tcp dport { 80, 443 } drop"),
            (
                "accept",
                "tcp dport 80 ct count over 100 drop|tcp dport 80 limit rate over 9/second drop",
            ),
            ("accept", "ip saddr 203.0.113.0/24 tcp dport 80 accept|tcp dport 80 drop"),
            (
                "accept",
                "iif \"eth1\" tcp dport 80 drop|tcp dport 8080 drop|udp dport 80 drop|tcp sport 80 drop",
            ),
            ("accept", "goto user|drop||tcp dport 22 drop"),
            ("drop", "jump user||tcp dport 80 ct state new accept"),
            ("drop", "tcp dport @open accept"),
            ("drop", "ct status != dnat accept"),
            (
                "drop",
                "ct status dnat accept||type nat hook prerouting priority 0;|tcp dport 80 dnat to :8080",
            ),
            ("drop", "tcp dport > 22 accept"),
            ("drop", "ip saddr . tcp dport { 10.0.0.1 . 80 } accept"),
            ("drop", "iifname vmap { \"lo\" : accept, \"eth0\" : jump user }||tcp dport 80 accept"),
            ("drop", "tcp dport vmap @services"),
            ("drop", "tcp dport 80 redirect to :8080"),
            ("drop", "jump user||jump user"),
        ] {
            assert!(!blocks(policy, rules), "{policy}: {rules}");
        }
    }

    #[test]
    fn only_active_tables_for_ipv4_count() {
        let closed = "chain in {\ntype filter hook input priority 0; policy drop;\n}\n}";
        let visitor = Visitor { interface: "eth0", family: IPV4, port: 80 };
        assert!(visitor.is_blocked_by(&format!("table ip f {{\n{closed}")));
        for head in ["table ip6 f {", "table ip f {\nflags dormant"] {
            assert!(!visitor.is_blocked_by(&format!("{head}\n{closed}")), "{head}");
        }
    }

    #[test]
    fn host_without_ipv4_is_judged_by_its_rules_for_ipv6() {
        let route = |name| {
            format!(
                "{0} 00 {0} 00 {0} 00000400 00000001 00000000 00000003 {name}\n",
                "0".repeat(32)
            )
        };
        let ipv6 = route("lo") + &route("ens3");
        assert_eq!(way_in("eth0 00000000 0100000A", &ipv6), Some(("eth0", IPV4)));
        assert_eq!(way_in("docker0 000011AC 00000000", &ipv6), Some(("ens3", IPV6)));
        let blocks = |table, rule| {
            let rules = format!(
                "table {table} f {{\nchain in {{\ntype filter hook input priority 0;\n{rule}\n}}\n}}"
            );
            Visitor { interface: "ens3", family: IPV6, port: 80 }.is_blocked_by(&rules)
        };
        assert!(blocks("ip6", "tcp dport 80 drop") && blocks("inet", "meta nfproto ipv6 drop"));
        assert!(!blocks("ip", "tcp dport 80 drop") && !blocks("inet", "ip protocol tcp drop"));
    }
}
