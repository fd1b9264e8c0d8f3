//! One version of all that decides whether packets reach a host.

use super::{
    routing::Routing,
    tables::{Part, Tables},
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Network {
    pub tables: Tables,
    pub routing: Routing,
}

impl Network {
    /// For people.
    pub fn text(&self) -> String {
        let tables = self.tables.iter().map(|(id, it)| {
            format!("# {}\n{}\n", id.iptables.as_deref().unwrap_or("nft"), id.script(Some(it)))
        });
        format!(
            "{}# ip\n{}\n",
            String::from_iter(tables),
            Vec::from_iter(self.routing.lines()).join("\n")
        )
    }

    pub fn has_chain(&self, name: &str) -> bool {
        self.tables.values().flat_map(|it| &it.parts).any(|it| it.chain() == Some(name))
    }

    fn lines(&self) -> Vec<String> {
        let parts = || self.tables.values().flat_map(|it| &it.parts);
        let policies = parts()
            .filter(|it| it.drops_by_default())
            .map(|it| format!("{}: policy drop", it.title));
        let rules =
            parts().flat_map(|part| part.lines.iter().map(|it| format!("{}: {it}", part.title)));
        self.routing.lines().chain(policies).chain(rules).collect()
    }

    /// The lines that only `later` has, with `+`, and then those that it lacks, with `-`.
    pub fn difference(&self, later: &Self) -> Vec<String> {
        let only = |sign: char, one: &Self, other: &Self| {
            let mut known = BTreeSet::from_iter(other.lines());
            one.lines()
                .into_iter()
                .filter(move |it| known.insert(it.clone()))
                .map(move |it| format!("{sign} {it}"))
        };
        only('+', later, self).chain(only('-', self, later)).collect()
    }

    /// This version, with what others have changed between `from` and `to`.
    #[must_use]
    pub fn with_changes(&self, from: &Self, to: &Self) -> Self {
        let mut all = self.clone();
        let (before, after, routing) = (&from.routing, &to.routing, &mut all.routing);
        routing.addresses = merged(&routing.addresses, &before.addresses, &after.addresses);
        routing.leases.extend(&after.leases);
        let [own, before, after] =
            [&*routing, before, after].map(|it| Vec::from_iter(it.entries.clone()));
        routing.entries = merged(&own, &before, &after).into_iter().collect();
        for (id, table) in to.tables.iter().filter(|(id, it)| from.tables.get(id) != Some(it)) {
            let Some((own, before)) = all.tables.get_mut(id).zip(from.tables.get(id)) else {
                all.tables.insert(id.clone(), table.clone());
                continue;
            };
            for part in table.parts.iter().filter(|it| before.part(&it.title) != Some(it)) {
                let before = before.part(&part.title).map_or(&[][..], |it| &it.lines);
                match own.parts.iter_mut().find(|it| it.title == part.title) {
                    Some(Part { lines, .. }) => *lines = merged(lines, before, &part.lines),
                    None => own.parts.push(part.clone()),
                }
            }
        }
        all
    }
}

/// A new item keeps its place, as far as the list is long enough.
fn merged<T: Clone + Ord>(own: &[T], from: &[T], to: &[T]) -> Vec<T> {
    let [has, had, gets] = [own, from, to].map(BTreeSet::from_iter);
    let mut all =
        Vec::from_iter(own.iter().filter(|it| gets.contains(it) || !had.contains(it)).cloned());
    for (place, new) in
        to.iter().enumerate().filter(|(_, it)| !had.contains(it) && !has.contains(it))
    {
        all.insert(place.min(all.len()), new.clone());
    }
    all
}
