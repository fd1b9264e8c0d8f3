//! Checks that cover many items: all units, containers or file systems that match a pattern.

use crate::{Check, Probe, spec::EachSpec};

/// The default of `max_items`. The verdicts of so many items take a third of a health report.
pub const ITEMS_USUAL: u32 = 100;

/// The default for what a host finds by itself. A report then leaves out passing items.
const ITEMS_FOUND: u32 = 1_000;

/// The items that a check covers.
#[derive(Debug, Clone, Copy)]
pub struct ItemsSpec<'a> {
    /// The probe with the pattern in the place of a name.
    pub probe: &'a Probe,
    pub pattern: &'a str,
    /// Its patterns replace `pattern`, which then is the first of them.
    pub each: Option<&'a EachSpec>,
    pub except: &'a [String],
    pub max: u32,
}

impl Check {
    /// `None` if the check is about one thing.
    pub fn items(&self) -> Option<ItemsSpec<'_>> {
        let each = self.each.as_ref().filter(|_| self.is_unbound());
        let pattern = match each {
            Some(each) => each.patterns().next()?.as_str(),
            None => self.probe.item().filter(|name| name.contains('*'))?,
        };
        let is_found = each.is_some() || self.probe.is_learned();
        let max = self.max_items.unwrap_or(if is_found { ITEMS_FOUND } else { ITEMS_USUAL });
        Some(ItemsSpec { probe: &self.probe, pattern, each, except: &self.except, max })
    }

    /// The check of one item. `None` if this check doesn't cover it.
    pub fn for_item(&self, item: &str) -> Option<Self> {
        self.items().filter(|items| items.covers(item))?;
        let name = self.name.with_item(item)?;
        let mut check = Self {
            name,
            except: Vec::new(),
            max_items: None,
            overrides: Vec::new(),
            ..self.clone()
        };
        check.probe.set_item(item);
        Some(check)
    }
}

impl ItemsSpec<'_> {
    /// As for `systemctl`, the name of a service may lack its type.
    pub fn covers(&self, item: &str) -> bool {
        let is_unit = matches!(
            self.probe,
            Probe::Unit(_) | Probe::Listener(_) | Probe::Work(_) | Probe::Program(_)
        ) || self.each.is_some_and(|each| !each.unit.is_empty());
        let short = item.strip_suffix(".service").filter(|_| is_unit);
        let fits = |pattern: &str| {
            [item].into_iter().chain(short).any(|name| wildcard_fits(pattern, name))
        };
        let is_meant = self
            .each
            .map_or_else(|| fits(self.pattern), |each| each.patterns().any(|one| fits(one)));
        // An item must not be a pattern itself.
        is_meant && !self.except.iter().any(|one| fits(one)) && !item.contains('*')
    }
}

/// Only `*` is special, because names of units and paths can contain `?` and `[`.
pub fn wildcard_fits(pattern: &str, text: &str) -> bool {
    let Some((first, others)) = pattern.split_once('*') else { return pattern == text };
    let (middle, last) = others.rsplit_once('*').unwrap_or(("", others));
    let rest = text.strip_prefix(first).and_then(|it| it.strip_suffix(last));
    rest.and_then(|it| middle.split('*').try_fold(it, |rest, part| Some(rest.split_once(part)?.1)))
        .is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn star_stands_for_any_text_and_no_part_is_used_twice() {
        for (pattern, fitting, other) in [
            ("a?[b]", "a?[b]", "axb"),
            ("a*a", "aa", "a"),
            ("*.service", "/ü/.service", "a.services"),
            ("a**b*b*c", "abbc", "abc"),
        ] {
            assert!(wildcard_fits(pattern, fitting) && !wildcard_fits(pattern, other), "{pattern}");
        }
        assert!(wildcard_fits("*", ""));
    }
}
