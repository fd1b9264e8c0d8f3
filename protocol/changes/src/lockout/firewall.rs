//! Finds the firewall from before a lockout, with all that others have added since and that can't be its cause.

use super::{
    lifeline::Lifeline,
    rule::Rule,
    tables::{Part, Table, TableId, Tables},
};
use similar::{Algorithm, ChangeTag, capture_diff_slices};
use std::collections::BTreeSet;

/// `None` if no difference can have cut the host off.
pub(super) fn way_back(good: &Tables, now: &Tables, lifeline: &Lifeline) -> Option<Tables> {
    let (mut all, mut is_suspect) = (now.clone(), false);
    for (id, table) in now.iter().filter(|(id, it)| good.get(id) != Some(it)) {
        let empty = Table::default();
        let mut merge = Merge {
            id,
            good: good.get(id).unwrap_or(&empty),
            now: table,
            lifeline,
            culprits: BTreeSet::new(),
        };
        merge.culprits = merge.new_firewalls();
        if merge.is_suspect() {
            is_suspect = true;
            // In nftables, each program has its own table.
            if id.iptables.is_none() && !good.contains_key(id) {
                all.remove(id);
            } else {
                all.insert(id.clone(), merge.table());
            }
        } else if id.iptables.is_some() && merge.was_flushed() {
            all.insert(id.clone(), merge.table());
        }
    }
    // `flush ruleset` also removes the tables of other programs.
    for (id, table) in good.iter().filter(|(id, _)| !now.contains_key(id)) {
        all.retain(|other, _| {
            id.in_nftables().is_none() || other.in_nftables() != id.in_nftables()
        });
        all.insert(id.clone(), table.clone());
    }
    is_suspect.then_some(all)
}

/// These chains, and all to which they lead.
fn reached<'a>(table: &'a Table, mut all: Vec<&'a Part>) -> Vec<&'a Part> {
    let (mut known, mut next) = (BTreeSet::from_iter(all.iter().map(|it| it.title.clone())), 0);
    while let Some(part) = all.get(next).copied() {
        let titles = part.lines.iter().flat_map(|it| Vec::from_iter(Rule::new(it).jumps()));
        all.extend(titles.filter(|it| known.insert(it.clone())).filter_map(|it| table.part(&it)));
        next += 1;
    }
    all
}

/// The chains that filter the packets of the host itself, and the maps that may lead to more.
fn on_the_way<'a>(id: &TableId, table: &'a Table) -> Vec<&'a Part> {
    let is_first = |it: &&Part| match id.iptables {
        Some(_) => id.name != "nat" && !it.head.is_empty() && it.chain() != Some("FORWARD"),
        None => {
            it.title.starts_with("map ")
                || (it.head.contains("type filter hook") && !it.head.contains("hook forward"))
        }
    };
    reached(table, table.parts.iter().filter(is_first).collect())
}

fn differences(good: &[String], now: &[String]) -> Vec<(ChangeTag, String)> {
    let steps = capture_diff_slices(Algorithm::Myers, good, now);
    steps
        .iter()
        .flat_map(|it| it.iter_changes(good, now))
        .map(|it| (it.tag(), it.value()))
        .collect()
}

struct Merge<'a> {
    id: &'a TableId,
    good: &'a Table,
    now: &'a Table,
    lifeline: &'a Lifeline,
    /// The programs whose new chains can block. Half of a firewall would mislead, so all their chains go back.
    culprits: BTreeSet<String>,
}

/// A program begins the names of its chains with its own, as in `ufw-user-input`.
fn program_of(title: &str) -> Option<&str> {
    Some(title.strip_prefix("chain ")?.split_once('-')?.0)
}

impl Merge<'_> {
    fn new_firewalls(&self) -> BTreeSet<String> {
        let new = on_the_way(self.id, self.now)
            .into_iter()
            .filter(|it| self.good.part(&it.title).is_none() && self.may_block(it));
        new.filter_map(|it| program_of(&it.title)).map(str::to_owned).collect()
    }

    fn is_of_culprit(&self, title: &str) -> bool {
        program_of(title).is_some_and(|it| self.culprits.contains(it))
    }

    fn is_stricter(&self, part: &Part) -> bool {
        let Some(good) = self.good.part(&part.title) else { return self.may_block(part) };
        let is_suspect = |(tag, line): &(ChangeTag, String)| match (tag, Rule::new(line)) {
            (ChangeTag::Equal, _) => false,
            (ChangeTag::Insert, rule) => !self.stays(&rule),
            (ChangeTag::Delete, rule) => {
                (!rule.drops() || rule.has(&["accept"]))
                    && !rule.is_about_others(self.good, self.lifeline)
            }
        };
        (part.drops_by_default() && !good.drops_by_default())
            || differences(&good.lines, &part.lines).iter().any(is_suspect)
    }

    /// `iptables -F` and `iptables-restore` also remove the chains of other programs.
    fn was_flushed(&self) -> bool {
        let mut used = self.good.parts.iter().filter(|it| !it.lines.is_empty());
        used.any(|good| self.now.part(&good.title).is_none_or(|it| it.lines.is_empty()))
    }

    fn is_suspect(&self) -> bool {
        let has_other_elements = |now: &Part| {
            let good = self.good.part(&now.title).filter(|_| now.chain().is_none());
            good.is_some_and(|good| self.elements(good, true).ne(self.elements(now, true)))
        };
        on_the_way(self.id, self.now).into_iter().any(|it| self.is_stricter(it))
            || self.now.parts.iter().any(has_other_elements)
    }

    /// The elements of a set that may concern the neighbors, or else the others.
    fn elements<'a>(&self, set: &'a Part, are_ours: bool) -> impl Iterator<Item = &'a String> {
        let is_ours = |line: &str| {
            line.split(' ').next().and_then(|it| self.lifeline.is_in(it)) != Some(false)
        };
        // The kernel fills a dynamic set with the addresses of its callers.
        set.lines
            .iter()
            .filter(move |it| (is_ours(it) && !set.head.contains("dynamic")) == are_ours)
    }

    fn may_block(&self, chain: &Part) -> bool {
        let mut rules = reached(self.now, vec![chain])
            .into_iter()
            .flat_map(|it| &it.lines)
            .map(|it| Rule::new(it));
        chain.drops_by_default()
            || rules.any(|it| it.drops() && !it.is_about_others(self.now, self.lifeline))
    }

    /// Whether a chain looks like one of fail2ban or a VPN.
    fn is_of_others(&self, chain: &Part) -> bool {
        let mut rules = chain.lines.iter().map(|it| Rule::new(it));
        !self.may_block(chain)
            && !self.is_of_culprit(&chain.title)
            && rules.any(|it| it.has(&["return"]) || it.is_about_others(self.now, self.lifeline))
    }

    /// For a new rule.
    fn stays(&self, rule: &Rule<'_>) -> bool {
        let chains = Vec::from_iter(rule.jumps().filter_map(|it| self.now.part(&it)));
        let is_harmless = if chains.is_empty() {
            rule.has(&["accept"])
        } else {
            !rule.has(&["goto", "-g"]) && chains.iter().all(|it| self.is_of_others(it))
        };
        rule.is_about_others(self.now, self.lifeline) || (is_harmless && !rule.drops())
    }

    fn part(&self, good: &Part, now: &Part) -> Part {
        if now.chain().is_none() {
            // A list of allowed hosts returns whole. One of banned hosts only loses the neighbors.
            let has_only_grown =
                good.head == now.head && self.elements(good, true).all(|it| now.lines.contains(it));
            let others = self.elements(if has_only_grown { now } else { good }, false);
            return Part {
                lines: self.elements(good, true).chain(others).cloned().collect(),
                ..good.clone()
            };
        }
        let (mut lines, mut was_narrowed) = (differences(&good.lines, &now.lines), false);
        // Only in iptables do several programs share a chain.
        if self.id.iptables.is_none() && lines.iter().any(|(tag, _)| *tag == ChangeTag::Delete) {
            return good.clone();
        }
        lines.retain(|(tag, line)| match tag {
            ChangeTag::Equal | ChangeTag::Delete => true,
            ChangeTag::Insert => {
                let rule = Rule::new(line);
                // After "drop all but these", an accept was not meant for everyone.
                let opens_more = was_narrowed
                    && rule.has(&["accept"])
                    && !rule.is_about_others(self.now, self.lifeline);
                was_narrowed |= rule.drops() && rule.has(&["!", "!="]);
                self.stays(&rule) && !opens_more && !good.lines.contains(line)
            }
        });
        Part { lines: lines.into_iter().map(|(_, line)| line).collect(), ..good.clone() }
    }

    fn table(&self) -> Table {
        let both = [self.good, self.now].map(|it| on_the_way(self.id, it)).concat();
        let (is_shared, was_flushed) = (self.id.iptables.is_some(), self.was_flushed());
        let merged = self.now.parts.iter().filter_map(|now| {
            // A chain of iptables that is built in always exists.
            let unused =
                Part { title: now.title.clone(), head: "ACCEPT".to_owned(), lines: Vec::new() };
            let good = self
                .good
                .part(&now.title)
                .or((is_shared && !now.head.is_empty()).then_some(&unused));
            let leads_to_culprit =
                now.lines.iter().any(|it| Rule::new(it).jumps().any(|it| self.is_of_culprit(&it)));
            let is_aside =
                is_shared && !leads_to_culprit && both.iter().all(|it| it.title != now.title);
            match good {
                _ if self.is_of_culprit(&now.title) => good.cloned(),
                Some(good) if was_flushed => Some(self.part(good, now)),
                _ if is_aside => Some(now.clone()),
                // A ban that has ended must not return.
                Some(_)
                    if now.head.is_empty() && self.is_of_others(now) && !self.is_stricter(now) =>
                {
                    Some(now.clone())
                }
                Some(good) => Some(self.part(good, now)),
                None => (now.chain().is_none() || self.is_of_others(now)).then(|| now.clone()),
            }
        });
        let removed = self.good.parts.iter().filter(|it| self.now.part(&it.title).is_none());
        let merged = Vec::from_iter(merged.chain(removed.cloned()));
        // A rule that stays needs its chain.
        let mut parts =
            Vec::from_iter(reached(self.now, merged.iter().collect()).into_iter().cloned());
        parts.sort_by_key(|it| it.chain().is_some());
        Table { options: self.good.options.clone(), parts }
    }
}
