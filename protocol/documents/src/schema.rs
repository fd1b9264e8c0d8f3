//! The description of every key that operators write in documents.
//!
//! Each key is described once, next to the code that reads it: its type, default, meaning and an example.
//! Validation, `hearten help`, the reference pages and the JSON Schema for editors are derived from it.

use protocol_types::time::format_span;
use std::time::Duration;

pub(crate) use crate::table_macro::table;

#[derive(Debug, Clone, Copy)]
pub struct Table {
    /// How the table is written, such as `[[check]]`; or the key of an inline table.
    pub header: &'static str,
    pub doc: &'static str,
    /// Exactly one of these keys must be written. Empty if there is no such rule.
    pub one_of: &'static [&'static str],
    pub keys: &'static [Key],
}

#[derive(Debug, Clone, Copy)]
pub struct Key {
    pub name: &'static str,
    pub value: Value,
    pub required: bool,
    /// The value that applies if the key is missing. Empty if it has none.
    pub default: &'static str,
    /// A value that works, for messages and the reference.
    pub example: &'static str,
    /// Another key that must be written as well, or `a|b` for one of several. `kind=a|b` means that the
    /// key belongs to some kinds only.
    pub needs: &'static str,
    pub doc: &'static str,
}

/// What a value may be.
#[derive(Debug, Clone, Copy)]
pub enum Value {
    Text(&'static Form),
    Choice(&'static [&'static str]),
    Number {
        min: u32,
        max: u32,
    },
    /// A positive number with at most two decimal places.
    Decimal,
    Duration {
        min: Duration,
        max: Duration,
    },
    Boolean,
    /// Only `true` has a meaning. Without the key, the answer is no.
    True,
    /// A script, or a program with its arguments.
    Command,
    Selector,
    /// A list with at least one and at most so many items.
    List(&'static Self, usize),
    /// One value, or a list of them.
    OneOrMore(&'static Self),
    Table(&'static Table),
    /// A list of tables, each below a header of its own.
    Tables(&'static Table, usize),
    /// A table whose keys the operator chooses.
    Map(&'static Self),
    /// A short form, or a table with more settings.
    Either(&'static Self, &'static Self),
    /// Checked by the code that reads it.
    Any(&'static str),
}

/// A kind of string, and the test that it has to pass.
#[derive(Debug, Clone, Copy)]
pub struct Form {
    /// With its article: `a name`, `an HTTP address`.
    pub what: &'static str,
    /// Returns the reason if the text is not valid. The reason may be empty.
    pub check: fn(&str) -> Result<(), String>,
    /// Messages must not repeat the text, because it may be a secret.
    pub is_secret: bool,
}

impl Form {
    pub const fn new(what: &'static str, check: fn(&str) -> Result<(), String>) -> Self {
        Self { what, check, is_secret: false }
    }

    pub const fn secret(what: &'static str, check: fn(&str) -> Result<(), String>) -> Self {
        Self { what, check, is_secret: true }
    }
}

/// The longest duration: a year. It keeps sums of durations far from overflow.
pub const DURATION_MAX: Duration = Duration::from_secs(366 * 86_400);

/// A duration that may be zero.
pub const DURATION_OR_ZERO: Value = Value::Duration { min: Duration::ZERO, max: DURATION_MAX };
pub const DURATION: Value = Value::Duration { min: Duration::from_millis(1), max: DURATION_MAX };

impl Table {
    pub fn key(&self, name: &str) -> Option<&'static Key> {
        self.keys.iter().find(|key| key.name == name)
    }
}

impl Key {
    pub const EMPTY: Self = Self {
        name: "",
        value: Value::Boolean,
        required: false,
        default: "",
        example: "",
        needs: "",
        doc: "",
    };

    /// The example, or else the default, as it is written in TOML.
    pub fn example_toml(&self) -> String {
        let text = if self.example.is_empty() { self.default } else { self.example };
        if text.is_empty() { "…".to_owned() } else { self.value.to_toml(text) }
    }
}

impl Value {
    /// What a value must be, with its article: `a duration`.
    pub fn description(&self) -> String {
        match self {
            Self::Text(form) => form.what.to_owned(),
            Self::Choice([only]) => format!("\"{only}\""),
            Self::Choice(words) => format!("one of \"{}\"", words.join("\", \"")),
            Self::Number { min, max: u32::MAX } => format!("a whole number from {min}"),
            Self::Number { min, max } => format!("a whole number from {min} to {max}"),
            Self::Decimal => "a number from 0.01 to 10000 with at most two decimal places".into(),
            Self::Duration { .. } => "a duration".to_owned(),
            Self::Boolean => "true or false".to_owned(),
            Self::True => "true".to_owned(),
            Self::Command => "a script, or a list with a program and its arguments".to_owned(),
            Self::Selector => "a table of labels".to_owned(),
            Self::List(Self::Text(form), _) => format!("a list; each item is {}", form.what),
            Self::List(item, _) => format!("a list; each item is {}", item.description()),
            Self::OneOrMore(item) => format!("{}, or a list", item.description()),
            Self::Table(_) | Self::Map(_) => "a table".to_owned(),
            Self::Tables(..) => "a list of tables".to_owned(),
            Self::Either(short, long) => {
                format!("{} or {}", short.description(), long.description())
            }
            Self::Any(what) => (*what).to_owned(),
        }
    }

    /// The description of the tables that a value holds.
    pub const fn table(&self) -> Option<&'static Table> {
        if let Self::Table(table) | Self::Tables(table, _) = self {
            Some(table)
        } else if let Self::Map(item) | Self::Either(_, item) = self {
            item.table()
        } else {
            None
        }
    }

    /// The shortest and longest duration, in words; nothing where any duration is valid.
    pub fn bounds(&self) -> Option<String> {
        let Self::Duration { min, max } = self else { return None };
        match (*min > Duration::from_millis(1), *max < DURATION_MAX) {
            (true, true) => Some(format!("{} to {}", format_span(*min), format_span(*max))),
            (true, false) => Some(format!("at least {}", format_span(*min))),
            (false, true) => Some(format!("at most {}", format_span(*max))),
            (false, false) => None,
        }
    }

    /// A default or an example as it is written in TOML: strings get quotation marks.
    pub fn to_toml(&self, text: &str) -> String {
        if let Self::OneOrMore(item) | Self::Either(item, _) = self {
            return item.to_toml(text);
        }
        let is_string =
            matches!(self, Self::Text(_) | Self::Choice(_) | Self::Duration { .. } | Self::Command);
        let is_list = matches!(self, Self::Command) && text.starts_with('[');
        if is_string && !is_list && !text.starts_with(['"', '\'']) {
            format!("{text:?}")
        } else {
            text.to_owned()
        }
    }
}

/// The first `N` keys of all these lists, and how many there are.
pub(crate) const fn joined<const N: usize>(mut groups: &[&[&[Key]]]) -> ([Key; N], usize) {
    let (mut all, mut count) = ([Key::EMPTY; N], 0);
    while let &[mut lists, ref other_groups @ ..] = groups {
        while let &[mut keys, ref other_lists @ ..] = lists {
            while let [key, other_keys @ ..] = keys {
                if count < N {
                    all[count] = *key;
                }
                (keys, count) = (other_keys, count + 1);
            }
            lists = other_lists;
        }
        groups = other_groups;
    }
    (all, count)
}

/// The words of a list of pairs, for [`Value::Choice`].
pub(crate) const fn words<T, const N: usize>(pairs: &[(&'static str, T); N]) -> [&'static str; N] {
    let mut words = [""; N];
    let mut place = 0;
    while place < N {
        words[place] = pairs[place].0;
        place += 1;
    }
    words
}
