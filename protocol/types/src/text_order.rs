//! Keeps a text from outside from changing the order in which people read a line.

/// These characters can make a command look like another one.
pub const fn reorders_text(character: char) -> bool {
    matches!(character, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Replaces them with a visible sign.
pub fn in_order(text: &str) -> String {
    text.replace(reorders_text, "\u{fffd}")
}
