//! Finds the exact times in the texts of the API, so that a terminal or a page can show them on its reader's clock.
//!
//! The log has stored such texts since format 1, and scripts read them. A story has its times as values, and needs none of this.

use protocol::types::time::Timestamp;

/// The whole text, in pieces. Each may begin with a time. One after a colon begins a quote, and stays text.
pub fn pieces(text: &str) -> impl Iterator<Item = (Option<Timestamp>, &str)> {
    text.split_inclusive([' ', '(', '\n']).scan(false, |is_quote, word| {
        let bare = word.trim_end_matches([' ', '\n', ':', ';', ',', '.', ')']);
        let at = Timestamp::from_rfc3339(bare).ok().filter(|at| at.to_string() == bare);
        let at = at.filter(|_| !*is_quote);
        *is_quote = word.ends_with(": ");
        Some((at, if at.is_some() { &word[bare.len()..] } else { word }))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn own_times_are_found_and_quoted_ones_stay() {
        for (text, expected) in [
            ("since 2027-01-04T02:15:07.250Z: audit", "since TIME: audit"),
            ("down (2027-01-04T02:15:07.250Z).", "down (TIME)."),
            ("said: 2027-01-04T02:15:07.250Z oops", "said: 2027-01-04T02:15:07.250Z oops"),
            ("failed at 2027-01-04T02:15:07+01:00", "failed at 2027-01-04T02:15:07+01:00"),
        ] {
            let shown = pieces(text).flat_map(|(at, rest)| [at.map_or("", |_| "TIME"), rest]);
            assert_eq!(String::from_iter(shown), expected);
        }
    }
}
