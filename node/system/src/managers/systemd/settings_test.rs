//! Finds the command with which a unit tests its settings.

use super::{UnitState, unit::UnitCommand};

/// The programs that can test their configuration, each with the option for that.
const TESTS: [(&str, &str); 5] =
    [("nginx", "-t"), ("openresty", "-t"), ("sshd", "-t"), ("httpd", "-t"), ("haproxy", "-c")];

/// The test that the unit itself runs, or else its own start with the option for a test. Both read the right files.
pub fn test_command(state: &UnitState, variables: &[String]) -> Option<Vec<String>> {
    let start = state.exec_start.first()?;
    let name = start.program.rsplit('/').next()?;
    if name == "apachectl" && !start.words.iter().any(|word| word == "-f") {
        return Some(vec![start.program.clone(), "-t".to_owned()]);
    }
    let option = TESTS.iter().find(|(known, _)| *known == name)?.1.to_owned();
    let mut others = state.exec_start_pre.iter().chain(&state.exec_reload);
    let own = others.find(|it| it.program == start.program && it.words.contains(&option));
    // The option comes first, so that no other one takes it for its value.
    let first = [start.program.clone()].into_iter().chain(own.is_none().then_some(option));
    Some(first.chain(arguments_of(own.unwrap_or(start), variables)?).collect())
}

/// With the values of their variables.
pub fn arguments_of(command: &UnitCommand, variables: &[String]) -> Option<Vec<String>> {
    let value = |key: &str| {
        let mut all = variables.iter().rev();
        all.find_map(|it| it.strip_prefix(key)?.strip_prefix('=')).unwrap_or_default()
    };
    let mut words = Vec::new();
    for word in command.words.iter().skip(1) {
        match word.strip_prefix('$') {
            Some(key) if key.starts_with('{') => {
                words.push(value(key[1..].strip_suffix('}')?).to_owned())
            }
            Some(key) => words.extend(shlex::split(value(key))?),
            None if word.contains('$') => return None,
            None => words.push(word.clone()),
        }
    }
    Some(words)
}

pub fn has_test(state: &UnitState) -> bool {
    state.user.is_empty() && test_command(state, &[]).is_some()
}
