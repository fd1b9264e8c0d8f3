//! Selectors: which hosts a document applies to, by their labels.

use crate::Pattern;
use protocol_types::id::Labels;
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

/// The label that has the name of a host, unless a user has set it.
pub const HOST_LABEL: &str = "host";

/// Matches hosts whose labels meet all of these conditions. An empty selector matches all hosts.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Selector(pub BTreeMap<String, Condition>);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Condition {
    /// The label has one of these values: `role = "web"`, `role = ["web", "api"]`.
    OneOf(BTreeSet<String>),
    /// The label has none of these values, or doesn't exist: `zone = { not = "a" }`.
    NoneOf(BTreeSet<String>),
    /// The pattern matches the label's value: `rack = { matches = "^r[0-9]+$" }`.
    Matches(Pattern),
}

impl Condition {
    /// The label must have exactly this value.
    pub fn is(value: &str) -> Self {
        Self::OneOf(BTreeSet::from([value.to_owned()]))
    }

    /// Whether this value meets the condition. Pass `None` if the host doesn't have the label.
    pub fn fits(&self, value: Option<&str>) -> bool {
        match self {
            Self::OneOf(wanted) => value.is_some_and(|value| wanted.contains(value)),
            Self::NoneOf(unwanted) => value.is_none_or(|value| !unwanted.contains(value)),
            Self::Matches(pattern) => value.is_some_and(|value| pattern.fits(value)),
        }
    }

    /// Whether it is certain that no value meets both conditions.
    fn excludes(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::OneOf(values), condition) | (condition, Self::OneOf(values)) => {
                !values.iter().any(|value| condition.fits(Some(value)))
            }
            // It is unknown whether two patterns match the same value, and two exclusions always
            // allow some value.
            (Self::NoneOf(_) | Self::Matches(_), Self::NoneOf(_) | Self::Matches(_)) => false,
        }
    }
}

impl Selector {
    /// Matches hosts that have all of these labels.
    pub fn of(labels: impl IntoIterator<Item = (String, String)>) -> Self {
        Self(labels.into_iter().map(|(key, value)| (key, Condition::is(&value))).collect())
    }

    pub fn fits(&self, labels: &Labels) -> bool {
        let fits = |(key, condition): (&String, &Condition)| {
            let is_hidden = key == HOST_LABEL
                && labels.get(NAME_HIDDEN_LABEL).is_some_and(|it| it.contains(&mark_of(condition)));
            condition.fits(labels.get(key).filter(|_| !is_hidden).map(String::as_str))
        };
        self.0.iter().all(fits)
    }

    /// Whether one host could match both selectors. Returns false only if that is certainly
    /// impossible.
    pub fn overlaps(&self, other: &Self) -> bool {
        let disjoint = |(key, condition): (&String, &Condition)| {
            other.0.get(key).is_some_and(|asked| asked.excludes(condition))
        };
        !self.0.iter().any(disjoint)
    }
}

impl fmt::Display for Selector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (place, (label, condition)) in self.0.iter().enumerate() {
            let blank = if place > 0 { " " } else { "" };
            let joined = |values: &BTreeSet<String>| {
                values.iter().map(String::as_str).collect::<Vec<_>>().join(",")
            };
            match condition {
                Condition::OneOf(values) => write!(f, "{blank}{label}={}", joined(values))?,
                Condition::NoneOf(values) => write!(f, "{blank}{label}!={}", joined(values))?,
                Condition::Matches(pattern) => write!(f, "{blank}{label}~{pattern}")?,
            }
        }
        Ok(())
    }
}

/// It has the marks of the conditions for which a host has no label `host`, although it has got its name as one.
pub const NAME_HIDDEN_LABEL: &str = "name_hidden_from";

/// Such as `{host=kvm-1}`. It is stored.
pub fn mark_of(condition: &Condition) -> String {
    format!("{{{}}}", Selector([(HOST_LABEL.to_owned(), condition.clone())].into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(values: &[&str]) -> BTreeSet<String> {
        values.iter().map(|&value| value.to_owned()).collect()
    }

    fn one_of(values: &[&str]) -> Condition {
        Condition::OneOf(set(values))
    }

    fn none_of(values: &[&str]) -> Condition {
        Condition::NoneOf(set(values))
    }

    fn matches(pattern: &str) -> Condition {
        Condition::Matches(Pattern::compile(pattern).unwrap())
    }

    fn role(condition: Condition) -> Selector {
        Selector(BTreeMap::from([("role".to_owned(), condition)]))
    }

    fn fits(condition: Condition, value: Option<&str>) -> bool {
        let labels = value.map(|value| ("role".to_owned(), value.to_owned()));
        role(condition).fits(&labels.into_iter().collect())
    }

    #[test]
    fn list_exclusion_and_pattern_conditions_match_label_values() {
        assert!(fits(one_of(&["web", "api"]), Some("api")));
        assert!(!fits(one_of(&["web", "api"]), Some("db")));
        assert!(!fits(one_of(&["web"]), None));
        assert!(fits(none_of(&["web"]), Some("db")));
        assert!(!fits(none_of(&["web", "db"]), Some("db")));
        assert!(fits(none_of(&["web"]), None), "a host without a role is not a web host");
        assert!(fits(matches("^web-[0-9]+$"), Some("web-12")));
        assert!(!fits(matches("^web-[0-9]+$"), Some("web-x")));
        assert!(!fits(matches(".*"), None));
    }

    #[test]
    fn selector_is_displayed_in_short_form() {
        let conditions = [
            ("role", one_of(&["web", "api"])),
            ("zone", none_of(&["a"])),
            ("rack", matches("^r[0-9]$")),
        ];
        let conditions = conditions.map(|(label, condition)| (label.to_owned(), condition));
        let shown = Selector(BTreeMap::from(conditions)).to_string();
        assert_eq!(shown, "rack~^r[0-9]$ role=api,web zone!=a");
        assert_eq!(Selector::default().to_string(), "");
    }

    #[test]
    fn selectors_overlap_unless_certainly_disjoint() {
        let overlap = |left: Condition, right: Condition| {
            let (left, right) = (role(left), role(right));
            assert_eq!(left.overlaps(&right), right.overlaps(&left));
            left.overlaps(&right)
        };
        assert!(!overlap(one_of(&["web"]), one_of(&["db"])));
        assert!(overlap(one_of(&["web", "api"]), one_of(&["api", "db"])));
        assert!(!overlap(one_of(&["web"]), none_of(&["web", "api"])));
        assert!(overlap(one_of(&["web", "db"]), none_of(&["web"])));
        assert!(!overlap(one_of(&["web"]), matches("^db")));
        assert!(overlap(one_of(&["web", "db-1"]), matches("^db")));
        assert!(overlap(matches("^a"), matches("^b")), "nobody knows");
        assert!(overlap(none_of(&["a"]), none_of(&["b"])));
        assert!(overlap(none_of(&["a"]), matches("^a$")), "nobody knows");
        assert!(role(one_of(&["web"])).overlaps(&Selector::default()));
    }
}
