//! Finds the names and addresses of hosts in lines. A template puts other ones into the file of each host.

use std::collections::BTreeSet;

const NAME_CHARACTERS_MAX: usize = 64;

/// Names and addresses.
#[derive(Debug, Clone, Default)]
pub struct HostNames {
    pub own: BTreeSet<String>,
    /// For all known hosts, including this one.
    pub all: BTreeSet<String>,
}

impl HostNames {
    /// The removed and the added lines, as a template has them. A change from one host to another stays visible.
    pub(crate) fn template_of(&self, sides: [&[String]; 2]) -> [String; 2] {
        let sides = sides.map(|lines| lines.join("\n"));
        let [before, after] = sides.each_ref().map(|text| split(text, &self.all).1);
        let names = if before == after { &self.all } else { &self.own };
        sides.each_ref().map(|text| split(text, names).0)
    }
}

/// Returns the text with a placeholder for each of these names, and the names that it had.
pub(crate) fn split<'a>(text: &'a str, names: &BTreeSet<String>) -> (String, Vec<&'a str>) {
    let (mut plain, mut found, mut rest) = (String::new(), Vec::new(), text);
    while let Some(first) = rest.chars().next() {
        let ends =
            rest.char_indices().take(NAME_CHARACTERS_MAX).filter(|(_, c)| !c.is_alphanumeric());
        let words = ends.map(|(at, _)| &rest[..at]).chain([rest]);
        let begins_word = !plain.ends_with(char::is_alphanumeric);
        let name = begins_word
            .then(|| words.filter(|word| !word.is_empty() && names.contains(*word)).last())
            .flatten();
        plain.push(if name.is_some() { '\0' } else { first });
        found.extend(name);
        rest = &rest[name.map_or(first.len_utf8(), str::len)..];
    }
    (plain, found)
}
