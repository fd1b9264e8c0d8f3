//! Splits a line for a shell into its commands. It expands nothing, and works on bytes, as a shell does.

use std::ops::Range;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Word,
    /// Such as `>>` or `2>&`. The next word is its target.
    Redirection,
    /// Such as `&&` or `(`.
    Separator,
}

#[derive(Debug, Default)]
pub(crate) struct Command<'a> {
    /// With their quotes, and without redirections.
    pub(crate) words: Vec<&'a [u8]>,
    /// Empty at the end of the line.
    pub(crate) separator: &'a [u8],
    /// The place after the separator.
    pub(crate) end: usize,
}

/// A comment is left out.
pub(crate) fn tokens(script: &[u8]) -> Vec<(Kind, Range<usize>)> {
    let (mut all, mut at, mut is_in_test) = (Vec::new(), 0, false);
    while let Some(rest) = script.get(at..).filter(|it| it.first().is_some_and(|it| *it != b'#')) {
        let number = rest.iter().take_while(|it| it.is_ascii_digit()).count();
        let arrow = if rest.starts_with(b"&>") { 1 } else { number };
        let arrows = rest[arrow..].iter().take_while(|it| b"<>".contains(it)).count();
        let (kind, length) = match rest {
            [b' ' | b'\t', ..] => {
                at += 1;
                continue;
            }
            _ if arrows > 0 => {
                let is_longer = rest.get(arrow + arrows).is_some_and(|it| b"&|".contains(it));
                (Kind::Redirection, arrow + arrows + usize::from(is_longer))
            }
            [b'&', b'&', ..] | [b'|', b'|' | b'&', ..] => (Kind::Separator, 2),
            [b';' | b'&' | b'|' | b'(' | b')' | b'\n', ..] => (Kind::Separator, 1),
            _ => (Kind::Word, word_length(rest)),
        };
        is_in_test = &rest[..length] == b"[[" || (is_in_test && &rest[..length] != b"]]");
        all.push((if is_in_test { Kind::Word } else { kind }, at..at + length));
        at += length;
    }
    all
}

fn word_length(text: &[u8]) -> usize {
    // The signs that end the open quotes and substitutions.
    let (mut open, mut at) = (Vec::new(), 0);
    while let Some(&byte) = text.get(at) {
        match (open.last().copied(), byte, text.get(at + 1)) {
            (Some(end), ..) if end == byte => open.truncate(open.len() - 1),
            (Some(b'\''), ..) => {}
            (_, b'\\', _) => at += 1,
            (Some(b'`'), ..) => {}
            (_, b'$', Some(next @ (b'(' | b'{'))) => {
                open.push(if *next == b'(' { b')' } else { b'}' });
                at += 1;
            }
            (_, b'`', _) => open.push(byte),
            (Some(b'"'), ..) => {}
            (_, b'"' | b'\'', _) => open.push(byte),
            (Some(b')'), b'(', _) => open.push(b')'),
            (None, ..) if b" \t\n;&|()<>".contains(&byte) => break,
            _ => {}
        }
        at += 1;
    }
    at.min(text.len())
}

pub(crate) fn commands(script: &[u8]) -> Vec<Command<'_>> {
    let (mut all, mut words, mut is_target) = (Vec::new(), Vec::new(), false);
    for (kind, place) in tokens(script) {
        let (end, text) = (place.end, &script[place]);
        match kind {
            Kind::Word if !is_target => words.push(text),
            Kind::Word | Kind::Redirection => {}
            Kind::Separator => {
                all.push(Command { words: std::mem::take(&mut words), separator: text, end });
            }
        }
        is_target = kind == Kind::Redirection;
    }
    all.extend((!words.is_empty()).then_some(Command { words, separator: b"", end: script.len() }));
    all
}

/// A word without its quotes.
pub(crate) fn plain(word: &[u8]) -> String {
    let word = String::from_utf8_lossy(word);
    shlex::split(&word).map_or_else(|| word.to_string(), |parts| parts.join(" "))
}

/// The words of each command, without their quotes.
pub fn command_words(script: &[u8]) -> Vec<Vec<String>> {
    Vec::from_iter(commands(script).into_iter().map(|it| it.words.into_iter().map(plain).collect()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_sign_outside_of_quotes_and_substitutions_ends_a_command() {
        let script = br#"[[ a && b ]] && x 'a;b' "$(y "|")" \; 2>&1 >log|z `p;q` a#b # c; d"#;
        let words = Vec::from_iter(commands(script).iter().map(|it| it.words.len()));
        assert_eq!(words, [5, 4, 3]);
        for end in 0..script.len() {
            assert!(tokens(&script[..end]).iter().all(|(_, place)| !place.is_empty()));
        }
    }
}
