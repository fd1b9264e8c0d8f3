//! The environment variables of the first release, such as `HEARTEN_PEER`.
//!
//! A stored command keeps its meaning: `rm -r /srv/$HEARTEN_PEER` must never run with an empty variable.
//! A document can also name just a script, which reads the variable in a file or on another machine. So a
//! command only loses the old variables if its own text shows that nothing reads them.

use std::collections::BTreeMap;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OldVariable {
    pub old: &'static str,
    pub new: &'static str,
    /// The values that have changed too: the old one, and today's.
    values: &'static [(&'static str, &'static str)],
}

pub(crate) const ALL: [OldVariable; 4] = [
    OldVariable { old: "HEARTEN_PEER", new: "HEARTEN_HOST", values: &[] },
    OldVariable { old: "HEARTEN_PEER_ADDRESS", new: "HEARTEN_HOST_ADDRESS", values: &[] },
    OldVariable { old: "HEARTEN_RUNG", new: "HEARTEN_STEP", values: &[] },
    OldVariable {
        old: "HEARTEN_NEWS",
        new: "HEARTEN_EVENT",
        values: &[("called", "problem"), ("asked", "approval")],
    },
];

/// These words stand before a program.
const PREFIXES: [&str; 11] =
    ["!", "{", "do", "elif", "else", "env", "exec", "if", "then", "until", "while"];

/// These programs and words of the shell hand their environment to no code of the operator.
const PLAIN_PROGRAMS: &str = ": [ } cat cd cp curl done echo exit false fi grep kill mkdir mv ping \
    printenv printf rm set sleep systemctl test touch true";

impl OldVariable {
    /// Says what to write instead.
    pub fn advice(&self) -> String {
        let values = self.values.iter().map(|(old, new)| format!("`{new}` for `{old}`"));
        match Vec::from_iter(values).join(" and ") {
            values if values.is_empty() => format!("write {}", self.new),
            values => format!("write {}, which says {values}", self.new),
        }
    }

    /// Renames `$OLD` and `${OLD}`, if that certainly keeps the meaning of the script.
    pub(crate) fn renamed_in(&self, script: &str) -> Option<String> {
        if !self.values.is_empty() || script.contains(&format!("{}=", self.old)) {
            return None;
        }
        let (mut renamed, mut copied) = (String::new(), 0);
        for (before, _) in self.mentions(script) {
            if before.ends_with('$') || before.ends_with("${") {
                renamed.extend([&before[copied..], self.new]);
                copied = before.len() + self.old.len();
            }
        }
        (copied > 0).then(|| renamed + &script[copied..])
    }

    /// Whether a text names it, and doesn't first give it a value of its own.
    fn is_needed_by(&self, text: &str) -> bool {
        self.mentions(text).next().is_some_and(|(before, after)| {
            let value = after.strip_prefix('=').filter(|_| !before.ends_with(['$', '{']));
            let value = value.and_then(|value| value.split([';', '\n', ' ']).next());
            value.is_none_or(|value| self.mentions(value).next().is_some())
        })
    }

    /// The text before and after each place where the name is a whole word.
    fn mentions<'a>(&self, text: &'a str) -> impl Iterator<Item = (&'a str, &'a str)> {
        text.match_indices(self.old)
            .map(move |(start, name)| (&text[..start], &text[start + name.len()..]))
            .filter(|(before, after)| {
                !before.ends_with(is_in_name) && !after.starts_with(is_in_name)
            })
    }

    fn value<'a>(&self, variables: &'a BTreeMap<String, String>) -> Option<&'a str> {
        let value = variables.get(self.new)?.as_str();
        Some(self.values.iter().find(|(_, new)| *new == value).map_or(value, |(old, _)| *old))
    }
}

/// The value of the old variable with this name, given today's variables.
pub fn value<'a>(name: &str, variables: &'a BTreeMap<String, String>) -> Option<&'a str> {
    ALL.iter().find(|variable| variable.old == name)?.value(variables)
}

/// The old variables that a command gets in addition to today's. `command` is its script, or its
/// arguments with spaces between them.
pub fn for_command(command: &str, variables: &BTreeMap<String, String>) -> Vec<(String, String)> {
    if !is_any_in(command) && runs_only_plain_programs(command) {
        return Vec::new();
    }
    let unset = ALL.iter().filter(|variable| !variables.contains_key(variable.old));
    unset.filter_map(|it| Some((it.old.to_owned(), it.value(variables)?.to_owned()))).collect()
}

/// A quick test: without this, a text needs no old variable.
pub fn is_any_in(text: &str) -> bool {
    ALL.iter().any(|variable| text.contains(variable.old))
}

/// The old variables that the values of a TOML text need. Its comments don't count.
pub fn needed_by(document: &str) -> Vec<OldVariable> {
    let Ok(table) = toml::from_str(document) else { return Vec::new() };
    let document = toml::Value::Table(table);
    ALL.into_iter().filter(|variable| needs(&document, variable)).collect()
}

fn needs(value: &toml::Value, variable: &OldVariable) -> bool {
    value.as_str().is_some_and(|text| variable.is_needed_by(text))
        || value.as_array().is_some_and(|items| items.iter().any(|it| needs(it, variable)))
        || value.as_table().is_some_and(|table| table.values().any(|it| needs(it, variable)))
}

/// This is no parser of the shell. It says no if it doesn't understand a script.
fn runs_only_plain_programs(script: &str) -> bool {
    script.replace(">&", ">").split([';', '&', '|', '\n', '(', ')', '`']).all(|command| {
        let is_assignment = |word: &str| {
            word.split_once('=').is_some_and(|(name, value)| {
                name.chars().all(is_in_name) && !value.contains(['"', '\'', '\\'])
            })
        };
        let words =
            command.split_whitespace().skip_while(|it| PREFIXES.contains(it) || is_assignment(it));
        match Vec::from_iter(words)[..] {
            [] | [">" | ">>", _] => true,
            [target] if target.starts_with('>') => true,
            [program, ..] => PLAIN_PROGRAMS.split(' ').any(|plain| plain == program),
        }
    })
}

const fn is_in_name(character: char) -> bool {
    character.is_ascii_alphanumeric() || character == '_'
}

#[cfg(test)]
mod tests {
    use super::*;

    fn given(command: &str, event: &str) -> Vec<String> {
        let today = [("HOST", "a"), ("HOST_ADDRESS", "10.0.0.1"), ("STEP", "b"), ("EVENT", event)];
        let today = today.map(|(name, value)| (format!("HEARTEN_{name}"), value.to_owned()));
        let old = for_command(command, &today.into()).into_iter();
        old.map(|(name, value)| format!("{name}={value}")).collect()
    }

    fn needed(script: &str) -> Vec<&'static str> {
        let document = format!("# HEARTEN_RUNG\n[[runbook]]\nstep = [{{ run = {script:?} }}]");
        needed_by(&document).iter().map(|variable| variable.old).collect()
    }

    #[test]
    fn command_that_names_an_old_variable_gets_the_old_values() {
        for (event, news) in [("problem", "called"), ("approval", "asked"), ("closed", "closed")] {
            let news = format!("HEARTEN_NEWS={news}");
            assert_eq!(
                given("printenv HEARTEN_NEWS", event),
                [
                    "HEARTEN_PEER=a",
                    "HEARTEN_PEER_ADDRESS=10.0.0.1",
                    "HEARTEN_RUNG=b",
                    news.as_str()
                ]
            );
        }
    }

    #[test]
    fn program_that_may_read_an_old_variable_gets_it() {
        for command in [
            "/opt/wipe",
            "wipe",
            "sh $HOME/wipe.sh",
            "cd /opt && ./wipe",
            ". /opt/library",
            "echo $(wipe)",
            "echo `wipe`",
            "true\nwipe",
            "A=1 env B=2 wipe",
            "A='1 echo ' wipe",
            "if true; then exec wipe; fi",
            "> /tmp/log wipe",
            ">/tmp/log wipe",
            "$PROGRAM",
        ] {
            assert!(given(command, "closed").contains(&"HEARTEN_PEER=a".to_owned()), "{command}");
        }
    }

    #[test]
    fn command_that_reads_no_old_variable_gets_none() {
        for command in [
            "systemctl restart nginx",
            "test -e $HOME/ok || { echo $HEARTEN_HOST >&2; exit 2; }",
            "env > /tmp/env; env >>\"$HOME/env\"",
        ] {
            assert!(given(command, "closed").is_empty(), "{command}");
        }
    }

    #[test]
    fn own_value_of_a_command_stays() {
        let own = ["HEARTEN_HOST", "HEARTEN_PEER"].map(|name| (name.to_owned(), name.to_owned()));
        assert!(for_command("/opt/wipe", &own.into()).is_empty());
    }

    #[test]
    fn document_needs_the_variables_that_it_reads() {
        for script in [
            "echo $HEARTEN_PEER",
            "printenv HEARTEN_PEER",
            "echo HEARTEN_PEER=$HEARTEN_PEER",
            "HEARTEN_PEER=${HEARTEN_PEER:-a}",
            "echo ${HEARTEN_PEER=a}",
            "echo $HEARTEN_PEER; HEARTEN_PEER=a",
        ] {
            assert_eq!(needed(script), ["HEARTEN_PEER"], "{script}");
        }
        assert_eq!(
            needed("echo ${HEARTEN_PEER_ADDRESS} $HEARTEN_NEWS"),
            ["HEARTEN_PEER_ADDRESS", "HEARTEN_NEWS"]
        );
    }

    #[test]
    fn similar_name_or_own_variable_is_not_needed() {
        for script in [
            "echo $HEARTEN_PEERS $MY_HEARTEN_PEER",
            "HEARTEN_PEER=a; echo $HEARTEN_PEER",
            "HEARTEN_PEER=$HEARTEN_HOST /opt/wipe",
        ] {
            assert!(needed(script).is_empty(), "{script}");
        }
    }
}
