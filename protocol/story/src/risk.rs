//! A risk is an outage that has not begun yet. Its message has the same lines.

use crate::{
    Lines,
    words::{length, sentences, shortened},
};
use protocol_types::{risk::Risk, text::counted};

/// Pushover takes 1,024 characters, and the other channels more.
const LIST_CHARACTERS: usize = 900;
const CAUSE_CHARACTERS: usize = 140;

/// A risk that one or more hosts have.
#[derive(Debug, Clone)]
pub struct RiskStory<'a> {
    /// Its effect, with all those hosts.
    pub headline: String,
    pub risk: &'a Risk,
    /// The one that has given the cause and the command.
    pub host: &'a str,
}

impl RiskStory<'_> {
    pub fn lines(&self) -> Lines {
        let Self { headline, risk: Risk { id, cause, command, .. }, host } = self;
        let dismiss = format!("To dismiss it: `hearten ignore {id} --host {host}`");
        let cure =
            if command.is_empty() { String::new() } else { format!("Run `{command}` on {host}. ") };
        Lines::of(headline.clone(), &format!("Cause: {cause}"), cure + &dismiss)
    }

    /// The title and the text of one message. It has as many as fit, each with its cause.
    pub fn list(all: &[Self]) -> (String, String) {
        let title = format!("{} found", counted(all.len(), "risk"));
        let (mut text, mut shown) = (format!("{title}:\n"), 0);
        for one in all {
            let cause = shortened(&one.risk.cause, CAUSE_CHARACTERS);
            let line = sentences([format!("- {}: {cause}", one.headline)]) + "\n";
            if length(&text) + length(&line) > LIST_CHARACTERS {
                break;
            }
            (text, shown) = (text + &line, shown + 1);
        }
        let end = match all.len() - shown {
            0 => "`hearten doctor` has their cures.".to_owned(),
            more => format!("`hearten doctor` has {more} more, and the cures."),
        };
        (title, text + &end)
    }
}
