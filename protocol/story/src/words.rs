//! Small parts of sentences.

/// A phone shows little more.
const NAMED_MAX: usize = 3;

/// A service or a site as people call it.
pub fn short_name(name: &str) -> &str {
    let name = name.split_once("://").map_or(name, |(_, site)| site.trim_end_matches('/'));
    name.strip_suffix(".service").unwrap_or(name)
}

/// Such as `a, b, c and 2 more`.
pub(crate) fn listed(names: &[String]) -> String {
    let named = names[..names.len().min(NAMED_MAX)].join(", ");
    match names.len().saturating_sub(NAMED_MAX) {
        0 => named,
        more => format!("{named} and {more} more"),
    }
}

pub(crate) fn length(text: &str) -> usize {
    text.chars().count()
}

/// Keeps the beginning, which names the error, and the end, which often has its reason.
pub(crate) fn shortened(text: &str, max: usize) -> String {
    let all = Vec::from_iter(text.chars());
    if all.len() <= max {
        return text.to_owned();
    }
    let (head, tail) = (&all[..max * 2 / 5], &all[all.len() - (max * 3 / 5).saturating_sub(3)..]);
    let (head, tail) = (String::from_iter(head), String::from_iter(tail));
    let head = head.rsplit_once(' ').map_or(head.as_str(), |(words, _)| words);
    let tail = tail.split_once(' ').map_or(tail.as_str(), |(_, words)| words);
    format!("{head} … {tail}")
}

/// Only for our own words. A name or a quote keeps its first letter.
pub(crate) fn capitalized(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().into_iter().flat_map(char::to_uppercase).chain(letters).collect()
}

/// Ends each part with a period. Empty parts are left out.
pub(crate) fn sentences(parts: impl IntoIterator<Item = String>) -> String {
    let parts = parts.into_iter().filter(|it| !it.is_empty());
    let end = |it: String| if it.ends_with(['.', '?', '!', '…']) { it } else { it + "." };
    Vec::from_iter(parts.map(end)).join(" ")
}

/// Whether people can paste this word into a shell of root. A visitor may have chosen the name of a file.
pub(crate) fn is_plain(word: &str) -> bool {
    !word.is_empty()
        && !word.starts_with('-')
        && word.chars().all(|c| c.is_ascii_alphanumeric() || "-_.@:/+".contains(c))
}
