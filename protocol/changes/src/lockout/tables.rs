//! The tables of the firewall, as `nft list ruleset` and `iptables-save` print them. ufw and firewalld write those too.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

pub type Tables = BTreeMap<TableId, Table>;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct TableId {
    /// Such as `ip6tables-nft`. `None` for nftables, which can't load the rules of iptables from its own text.
    pub iptables: Option<String>,
    /// For nftables, it begins with the family.
    pub name: String,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Table {
    pub(super) options: Vec<String>,
    pub(super) parts: Vec<Part>,
}

/// A chain, a set, or another object in a table.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Part {
    /// Such as `chain input`.
    pub(super) title: String,
    /// The hook and the policy of a chain, or the type of a set.
    pub(super) head: String,
    /// Its rules or its elements.
    pub(super) lines: Vec<String>,
}

impl Part {
    pub(super) fn chain(&self) -> Option<&str> {
        self.title.strip_prefix("chain ")
    }

    pub(super) fn drops_by_default(&self) -> bool {
        self.head == "DROP" || self.head.contains("policy drop")
    }

    /// In the words of nftables.
    fn text(&self) -> String {
        let is_list = self.chain().is_some() || self.lines.is_empty();
        let lines = if is_list {
            self.lines.join("\n")
        } else {
            format!("elements = {{ {} }}", self.lines.join(", "))
        };
        format!(
            "\t{} {{\n\t\t{}\n\t}}\n",
            self.title,
            format!("{}\n{lines}", self.head).trim().replace('\n', "\n\t\t")
        )
    }

    fn add(&mut self, line: &str) {
        let elements = line.strip_prefix("elements = {").and_then(|it| it.strip_suffix('}'));
        if let Some(elements) = elements {
            self.lines.extend(elements.split(',').map(|it| it.trim().to_owned()));
        } else if self.chain().is_some() && !line.starts_with("type ") {
            self.lines.push(line.to_owned());
        } else {
            self.head = format!("{}\n{line}", self.head).trim().to_owned();
        }
    }
}

/// Our own table against floods. It is no change of a person, so no undo may name or touch it.
pub const TABLE_OF_BLOCKS: &str = "inet hearten_floods";

/// For the output of `nft list ruleset`.
pub fn without_blocks(text: &str) -> String {
    let parts = text.split_once(&format!("table {TABLE_OF_BLOCKS} {{"));
    let rest = parts.and_then(|(before, own)| Some([before, own.split_once("\n}\n")?.1].concat()));
    rest.unwrap_or_else(|| text.to_owned())
}

pub fn parse_nftables(text: &str) -> Tables {
    let mut all: Vec<(TableId, Table)> = Vec::new();
    // A long set or an inner chain goes on with a deeper indentation.
    for line in without_blocks(text).replace("\n\t\t\t", "\0").replace("\n\t\t}", "\0}").lines() {
        let (depth, line) =
            (line.chars().take_while(|c| *c == '\t').count(), line.trim().replace('\0', "\n"));
        let opened = line.split_once(" {").map(|(title, _)| title.to_owned());
        match (depth, opened, all.last_mut()) {
            _ if line.is_empty() || line == "}" || line.starts_with('#') => {}
            (0, Some(title), _) => {
                let name = title.trim_start_matches("table ").to_owned();
                all.push((TableId { iptables: None, name }, Table::default()));
            }
            (1, Some(title), Some((_, table))) => {
                table.parts.push(Part { title, ..Part::default() })
            }
            (1, None, Some((_, table))) => table.options.push(line),
            (_, _, last) => last
                .and_then(|(_, it)| it.parts.last_mut())
                .into_iter()
                .for_each(|it| it.add(&line)),
        }
    }
    all.into_iter().collect()
}

/// Leaves out a table of which iptables shows only a part.
pub fn parse_iptables(program: &str, text: &str) -> Tables {
    let (mut all, mut name, mut chains) = (Tables::new(), "", BTreeMap::new());
    for line in text.lines() {
        let named =
            |start| line.strip_prefix(start).map(|rest| rest.split_once(' ').unwrap_or((rest, "")));
        if let Some(next) = line.strip_prefix('*') {
            name = next;
        } else if let Some((chain, rest)) = named(":") {
            let policy = rest.split(' ').next().filter(|it| *it != "-").unwrap_or_default();
            chains.insert(
                chain,
                Part {
                    title: format!("chain {chain}"),
                    head: policy.to_owned(),
                    lines: Vec::new(),
                },
            );
        } else if let Some((chain, rule)) = named("-A ") {
            chains.entry(chain).and_modify(|it| it.lines.push(rule.to_owned()));
        } else if line == "COMMIT" {
            let id = TableId { iptables: Some(program.to_owned()), name: name.to_owned() };
            all.insert(
                id,
                Table {
                    options: Vec::new(),
                    parts: std::mem::take(&mut chains).into_values().collect(),
                },
            );
        }
    }
    all.retain(|id, _| !text.contains(&format!("# Table `{}' ", id.name)));
    all
}

impl TableId {
    /// The same table as nftables lists it. `None` for one of the legacy iptables.
    pub fn in_nftables(&self) -> Option<Self> {
        let family = self.iptables.as_ref().map(|it| it.strip_suffix("tables-nft"));
        let name =
            family.map_or(Some(self.name.clone()), |it| Some(format!("{} {}", it?, self.name)))?;
        Some(Self { iptables: None, name })
    }

    /// The input of `nft -f` that rewrites only the parts that differ. The others may have rules of iptables.
    pub fn script_of_changes(&self, now: &Table, wanted: &Table) -> Option<String> {
        let kind = |part: &Part| part.head.replace("policy drop", "policy accept");
        let keeps_kind =
            |old: &Part| wanted.part(&old.title).is_none_or(|it| kind(it) == kind(old));
        if self.iptables.is_some()
            || now.options != wanted.options
            || !now.parts.iter().all(keeps_kind)
        {
            return None;
        }
        let command = |verb: &str, part: &Part| {
            let (kind, name) = part.title.rsplit_once(' ').unwrap_or_default();
            format!("{verb} {kind} {} {name}\n", self.name)
        };
        let old = || now.parts.iter().filter(|it| !wanted.parts.contains(it));
        let flushes = old().filter(|it| !it.lines.is_empty()).map(|it| command("flush", it));
        let deletions =
            old().filter(|it| wanted.part(&it.title).is_none()).map(|it| command("delete", it));
        let new = String::from_iter(
            wanted.parts.iter().filter(|it| !now.parts.contains(it)).map(Part::text),
        );
        Some(format!(
            "{}table {} {{\n{new}}}\n",
            String::from_iter(flushes.chain(deletions)),
            self.name
        ))
    }

    /// The input of `nft -f` or `iptables-restore` that replaces this table at once.
    pub fn script(&self, table: Option<&Table>) -> String {
        let (name, parts) = (&self.name, || table.iter().flat_map(|it| &it.parts));
        if self.iptables.is_some() {
            let chains = || parts().filter_map(|it| Some((it.chain()?, it)));
            let heads = chains().map(|(name, it)| {
                format!(":{name} {} [0:0]\n", if it.head.is_empty() { "-" } else { &it.head })
            });
            let rules = chains().flat_map(|(name, it)| {
                it.lines.iter().map(move |rule| format!("-A {name} {rule}\n"))
            });
            return format!("*{name}\n{}COMMIT\n", String::from_iter(heads.chain(rules)));
        }
        // A table with `persist` can't be declared without it. Each kernel that has this flag can `destroy`.
        let deletion = if table.is_some_and(|it| it.options.iter().any(|it| it.contains("persist")))
        {
            format!("destroy table {name}\n")
        } else {
            format!("table {name}\ndelete table {name}\n")
        };
        let Some(table) = table else { return deletion };
        let parts = parts().map(Part::text);
        // A table with an owner would vanish when `nft` ends. Its owner can only take it over again with `persist`.
        let options = table.options.iter().filter_map(|it| match is_owner_flag(it) {
            true => it.contains("persist").then(|| "\tflags persist\n".to_owned()),
            false => Some(format!("\t{it}\n")),
        });
        format!("{deletion}table {name} {{\n{}}}\n", String::from_iter(options.chain(parts)))
    }
}

fn is_owner_flag(option: &str) -> bool {
    option.starts_with("flags ") && option.contains("owner")
}

impl Table {
    /// Whether only the process that has made it can change it.
    pub fn has_owner(&self) -> bool {
        self.options.iter().any(|it| is_owner_flag(it))
    }

    pub(super) fn part(&self, title: &str) -> Option<&Part> {
        self.parts.iter().find(|it| it.title == title)
    }
}
