//! The ipsets that the rules of iptables use. They are kept like the sets of one table of nftables.

use super::{
    rule::Rule,
    tables::{Part, Table, TableId, Tables},
};
use std::collections::BTreeSet;

pub fn table_id() -> TableId {
    TableId { iptables: None, name: "ipset".to_owned() }
}

/// Without the lists of attackers.
pub fn names_in(all: &Tables) -> BTreeSet<String> {
    let lines = all.values().flat_map(|it| &it.parts).flat_map(|it| &it.lines);
    lines
        .filter(|it| it.contains("--match-set"))
        .flat_map(|it| Rule::new(it).ipsets())
        .map(str::to_owned)
        .collect()
}

/// Adds the output of `ipset save NAME`. The counters and timeouts of members are left out.
pub fn add(all: &mut Tables, name: &str, saved: &str) {
    let members = saved.lines().filter_map(|line| {
        let member = line.strip_prefix("add ")?.split(' ').nth(1)?;
        Some(format!("{member}{}", if line.ends_with(" nomatch") { " nomatch" } else { "" }))
    });
    let lines = BTreeSet::from_iter(members).into_iter().collect();
    all.entry(table_id()).or_default().parts.push(Part {
        title: format!("set {name}"),
        head: String::new(),
        lines,
    });
}

pub fn members<'a>(all: &'a Tables, name: &str) -> Option<&'a Vec<String>> {
    Some(&all.get(&table_id())?.part(&format!("set {name}"))?.lines)
}

/// The input of `ipset restore`. No set is created or destroyed.
pub fn script(now: &Table, wanted: &Table) -> String {
    let mut script = String::new();
    for (now, wanted) in now.parts.iter().filter_map(|it| Some((it, wanted.part(&it.title)?))) {
        let name = now.title.trim_start_matches("set ");
        let [now, wanted] = [now, wanted].map(|it| BTreeSet::from_iter(&it.lines));
        script.extend(
            now.difference(&wanted)
                .map(|it| format!("del {name} {}\n", it.trim_end_matches(" nomatch"))),
        );
        script.extend(wanted.difference(&now).map(|it| format!("add {name} {it}\n")));
    }
    script
}
