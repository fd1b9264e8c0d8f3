//! The environment variables of operator commands.
//!
//! A command does not inherit the agent's variables, because they may contain tokens. It gets
//! `PATH`, `HOME`, `LANG` and the `HEARTEN_…` variables that describe its task. Values are passed
//! only as variables or as whole arguments. They are never inserted into the text of a script, so
//! no label or parameter can inject code.

use protocol::document::command::Command;
use protocol_compat::variables as old_variables;
use std::{
    collections::BTreeMap,
    env,
    ffi::{OsStr, OsString},
};

/// Used if the agent itself has no `PATH`.
const PATH_DEFAULT: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Environment(BTreeMap<String, String>);

impl From<BTreeMap<String, String>> for Environment {
    /// The keys are full names, such as `HEARTEN_HOST`.
    fn from(variables: BTreeMap<String, String>) -> Self {
        Self(variables)
    }
}

impl Environment {
    /// `variable` is the full name, such as `HEARTEN_HOST`. A stored document may ask for an old one.
    pub fn get(&self, variable: &str) -> Option<&str> {
        self.0.get(variable).map(String::as_str).or_else(|| old_variables::value(variable, &self.0))
    }

    /// The variables of the first release that this command gets too.
    pub(crate) fn old_variables(&self, command: &Command) -> Vec<(String, String)> {
        old_variables::for_command(&command.words(), &self.0)
    }

    pub fn variables(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(name, value)| (name.as_str(), value.as_str()))
    }

    /// The names of today's variables that a command sees, including the inherited ones.
    pub fn names(&self) -> Vec<String> {
        let inherited = inherited().into_iter().map(|(name, _)| name.to_owned());
        let mut names: Vec<String> = self.0.keys().cloned().chain(inherited).collect();
        names.sort();
        names
    }

    /// Returns the program and its arguments. A script runs with `/bin/sh -c`. In an array, an
    /// element that consists only of `$HEARTEN_…` is replaced by the variable's value. All other
    /// elements stay unchanged.
    pub fn expand(&self, command: &Command) -> Result<Vec<String>, String> {
        let elements = match command {
            Command::Script(script) => {
                return Ok(vec!["/bin/sh".to_owned(), "-c".to_owned(), script.clone()]);
            }
            Command::Argv(elements) => elements,
        };
        if elements.first().is_none_or(String::is_empty) {
            return Err("the command is empty".to_owned());
        }
        elements.iter().map(|element| self.expand_element(element)).collect()
    }

    fn expand_element(&self, element: &str) -> Result<String, String> {
        let Some(variable) = element.strip_prefix('$').filter(|name| is_ours(name)) else {
            return Ok(element.to_owned());
        };
        let missing = || format!("the argument ${variable} names a variable that is not set here");
        self.get(variable).map(str::to_owned).ok_or_else(missing)
    }
}

/// Whether this is a complete `HEARTEN_…` variable name.
fn is_ours(name: &str) -> bool {
    name.strip_prefix("HEARTEN_").is_some_and(|tail| {
        !tail.is_empty() && tail.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
    })
}

/// `PATH`, `HOME` and `LANG`, which commands inherit from the agent.
pub fn inherited() -> Vec<(&'static str, OsString)> {
    let or = |name: &str, default: &str| env::var_os(name).unwrap_or_else(|| default.into());
    let mut variables = vec![("PATH", or("PATH", PATH_DEFAULT)), ("HOME", or("HOME", "/"))];
    if let Some(language) = env::var_os("LANG").filter(|language| language != OsStr::new("")) {
        variables.push(("LANG", language));
    }
    variables
}

#[cfg(test)]
mod tests {
    use super::*;

    fn argv(elements: &[&str]) -> Command {
        Command::Argv(elements.iter().map(|&element| element.to_owned()).collect())
    }

    fn of_peer(name: &str) -> Environment {
        Environment::from(BTreeMap::from([("HEARTEN_HOST".to_owned(), name.to_owned())]))
    }

    #[test]
    fn variable_is_expanded_only_as_a_whole_argument() {
        let environment = of_peer("web-1; reboot");
        let command =
            argv(&["rescue", "$HEARTEN_HOST", "x$HEARTEN_HOST", "$HOME", "$HEARTEN_", "$"]);
        assert_eq!(
            environment.expand(&command).unwrap(),
            ["rescue", "web-1; reboot", "x$HEARTEN_HOST", "$HOME", "$HEARTEN_", "$"]
        );
        let script = Command::Script("echo $HEARTEN_HOST".to_owned());
        assert_eq!(environment.expand(&script).unwrap(), ["/bin/sh", "-c", "echo $HEARTEN_HOST"]);
    }

    #[test]
    fn old_variable_of_a_stored_document_is_expanded() {
        let environment = of_peer("web-1");
        assert_eq!(
            environment.expand(&argv(&["echo", "$HEARTEN_PEER"])).unwrap(),
            ["echo", "web-1"]
        );
        assert_eq!(environment.get("HEARTEN_PEERS"), None);
    }

    #[test]
    fn unknown_variable_is_named_in_the_error() {
        let environment = of_peer("web-1");
        let refusal = environment.expand(&argv(&["rescue", "$HEARTEN_PARAM_VIP"])).unwrap_err();
        assert_eq!(
            refusal,
            "the argument $HEARTEN_PARAM_VIP names a variable that is not set here"
        );
        assert_eq!(environment.expand(&argv(&[])).unwrap_err(), "the command is empty");
    }
}
