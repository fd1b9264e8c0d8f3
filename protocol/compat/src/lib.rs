//! Reads the words of the first release, commit 58c0cc42, in files and stored documents.
//!
//! - [`files`] translates documents, settings and secrets where they enter the program. So the ledger
//!   sees only today's keys. `table` has the words.
//! - [`variables`] serves the commands that read an old environment variable, because signed text can't
//!   be rewritten.

pub mod files;
mod table;
pub mod variables;

/// The old words that an input contains, each one once.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OldWords(Vec<(&'static str, &'static str)>);

impl OldWords {
    fn add(&mut self, old: &'static str, new: &'static str) {
        if !self.0.contains(&(old, new)) {
            self.0.push((old, new));
        }
    }

    /// Names the new words. `None` if there is no old one.
    pub fn advice(&self) -> Option<String> {
        let advice = self.0.iter().map(|(old, new)| match *new {
            "" => format!("`{old}` is no longer needed"),
            new => format!("`{old}` is now `{new}`"),
        });
        (!self.0.is_empty()).then(|| advice.collect::<Vec<_>>().join(", "))
    }
}
