//! Chooses the one line of a log that a colleague would quote: the first new error of a failed start, or the end of its
//! traceback.
//!
//! Lines that the service also writes while it is well are left out first. Among the others, an error comes before its
//! consequences, such as "Exiting".

use crate::log_lines::{cleaned, is_no_error, is_of_visitor};
use protocol_documents::{
    error_lines::{is_error, is_generic},
    redaction::without_passwords,
};
use regex::Regex;
use std::sync::LazyLock;

/// Without the lines of a manager, errors with so many other lines between them belong to one failure.
const GAP_MAX: usize = 5;

/// A longer introduction is the command line of a wrapper.
const CONTEXT_CHARACTERS_MAX: usize = 120;

/// A line of the log, or a whole traceback.
#[derive(Debug, Clone)]
struct Entry {
    text: String,
    kind: Kind,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    /// systemd begins a start, or sees its end.
    Start,
    End,
    Other,
    Warning,
    Error,
    /// The root cause of a traceback.
    Exception,
}

impl Entry {
    const fn is_error(&self) -> bool {
        matches!(self.kind, Kind::Error | Kind::Exception)
    }
}

fn pattern(text: &str) -> Regex {
    Regex::new(text).expect("the tests use it")
}

/// `is_new` gets a raw line.
fn entries(log: &str, is_new: &dyn Fn(&str) -> bool) -> Vec<Entry> {
    static EXCEPTION: LazyLock<Regex> =
        LazyLock::new(|| pattern(r"^[A-Za-z_][A-Za-z0-9_.]*(?:: |$)"));
    static FRAME: LazyLock<Regex> = LazyLock::new(|| pattern(r"^\s+(?:at \S|\.\.\. [0-9]+ )"));
    static PLACE: LazyLock<Regex> =
        LazyLock::new(|| pattern(r#"^\s+File "(?:[^"]*/)?([^"/]+)", line ([0-9]+)$"#));
    let (mut all, mut place) = (Vec::<Entry>::new(), String::new());
    let (mut is_in_python, mut is_chained, mut has_help) = (false, false, false);
    for raw in log.lines().filter(|it| !it.trim().is_empty()) {
        let is_indented = raw.starts_with([' ', '\t']);
        let exception = |text: &str| Entry { text: cleaned(text), kind: Kind::Exception };
        // Many programs print their help after an error.
        has_help |= raw.get(..6).is_some_and(|it| it.eq_ignore_ascii_case("usage:"));
        // Python only names no function for an error in the syntax, whose text says nothing without its place.
        if let Some(found) = PLACE.captures(raw) {
            place = format!(" in {}:{}", &found[1], &found[2]);
        }
        if raw.ends_with("Traceback (most recent call last):") {
            is_in_python = true;
        } else if raw.starts_with("During handling of the above exception") {
            is_chained = true;
        } else if is_in_python && EXCEPTION.is_match(raw) {
            // The exception before was caught, so it is not why the program has ended.
            let was_caught = std::mem::take(&mut is_chained);
            all.pop_if(|it| was_caught && it.kind == Kind::Exception);
            let text = raw.to_owned() + &std::mem::take(&mut place);
            all.extend(is_new(raw).then(|| exception(&text)));
            is_in_python = false;
        } else if let Some(root) = raw.trim_start().strip_prefix("Caused by: ") {
            if is_new(raw) {
                all.pop_if(|it| it.kind == Kind::Exception);
                all.push(exception(root));
            }
        } else if FRAME.is_match(raw) {
            all.last_mut()
                .filter(|it| it.kind == Kind::Error)
                .into_iter()
                .for_each(|it| it.kind = Kind::Exception);
        } else if !(is_indented && (is_in_python || has_help)) {
            all.push(entry(raw, is_new));
        }
    }
    all
}

pub(crate) fn is_warning(text: &str) -> bool {
    static WARNING: LazyLock<Regex> = LazyLock::new(|| {
        pattern(
            r"^.{0,40}?(?:\[[a-z_]*:?[Ww]arn(?:ing)?\]|(?-u:\b)WARN(?:ING)?(?-u:\b)|level=warn|<nwarn>)|^warn: |^Warning: ",
        )
    });
    WARNING.is_match(text)
}

fn entry(raw: &str, is_new: &dyn Fn(&str) -> bool) -> Entry {
    static START: LazyLock<Regex> = LazyLock::new(|| pattern(r"^Start(?:ing|ed) \S+\.service"));
    let text = cleaned(raw);
    // A banner says nothing, and the code above an exception is not its message.
    let is_decoration = text.starts_with("***") || !text.contains(' ') || raw.starts_with("  ");
    let kind = if START.is_match(raw) {
        Kind::Start
    } else if is_generic(raw) {
        if raw.contains(".service") { Kind::End } else { Kind::Other }
    } else if !is_new(raw) {
        return Entry { text: String::new(), kind: Kind::Other };
    } else if is_decoration || is_no_error(&text) || is_of_visitor(&text) || !is_error(&text) {
        Kind::Other
    } else if is_warning(&text) {
        Kind::Warning
    } else {
        Kind::Error
    };
    Entry { text, kind }
}

/// The lines of the last start that has logged an error.
fn last_start(all: &[Entry]) -> Option<&[Entry]> {
    let starts = all.split(|it| it.kind == Kind::Start).skip(1);
    let own = starts.filter_map(|it| it.split(|it| it.kind == Kind::End).next());
    own.filter(|it| it.iter().any(Entry::is_error)).last()
}

/// The last errors that follow each other closely. In a crash loop, they are those of one run.
fn last_errors(all: &[Entry]) -> Option<&[Entry]> {
    let last = all.iter().rposition(Entry::is_error)?;
    let mut first = last;
    for (place, entry) in all[..last].iter().enumerate().rev() {
        let is_earlier_run = entry.text == all[last].text && first < last;
        if first - place > GAP_MAX
            || is_earlier_run
            || matches!(entry.kind, Kind::Start | Kind::End)
        {
            break;
        } else if entry.is_error() {
            first = place;
        }
    }
    Some(&all[first.saturating_sub(1)..])
}

/// The first error, with the line that it continues or that continues it.
fn first_error(run: &[Entry]) -> Option<String> {
    let first = run.iter().position(Entry::is_error)?;
    let (error, later) = (&run[first], &run[first + 1..]);
    let is_short = |text: &str| text.chars().count() <= CONTEXT_CHARACTERS_MAX;
    // A line such as "Exception in worker process" only announces its traceback.
    let announced = later.iter().take(2).find(|it| it.kind == Kind::Exception);
    Some(if let Some(exception) = announced.filter(|_| error.kind == Kind::Error) {
        exception.text.clone()
    } else if error.text.ends_with(':') && !is_short(&error.text) {
        first_error(later).unwrap_or_else(|| error.text.clone())
    } else if let Some(next) =
        later.first().filter(|it| error.text.ends_with(':') && it.kind != Kind::End)
    {
        format!("{} {}", error.text, next.text).trim_end().to_owned()
    } else {
        let is_place = |it: &&Entry| it.text.starts_with(">>>") || it.text.contains(" line ");
        match run[..first].last().filter(is_place).filter(|it| is_short(&it.text)) {
            Some(place) => format!("{} {}", place.text, error.text),
            None => error.text.clone(),
        }
    })
}

/// `None` if no new line of the log is an error.
pub fn quote(log: &str, is_down: bool, is_new: &dyn Fn(&str) -> bool) -> Option<String> {
    let all = entries(log, is_new);
    let error = if is_down {
        last_start(&all).or_else(|| last_errors(&all)).and_then(first_error)
    } else {
        // A running service logs one error for each request, so its earlier lines are no context.
        all.iter().rfind(|it| it.is_error()).map(|it| it.text.clone())
    };
    // A program that went on after a warning has not ended because of it.
    let last = &all[if is_down { all.len().saturating_sub(GAP_MAX + 1) } else { 0 }..];
    let warning = || last.iter().rfind(|it| it.kind == Kind::Warning).map(|it| it.text.clone());
    // A server repeats its advice at each start.
    let text = error.or_else(|| warning().filter(|it| is_down || !it.starts_with("WARNING ")))?;
    Some(without_passwords(&text))
}

/// Why a program has ended, if nothing is known about its good runs. Without an error, these are its last words.
pub fn last_words(log: &str) -> Option<String> {
    let last = log.lines().rfind(|it| !it.trim().is_empty() && !is_generic(it));
    quote(log, true, &|_| true).or_else(|| Some(without_passwords(&cleaned(last?))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warning_is_only_quoted_among_the_last_words() {
        let warning = "WARNING Memory overcommit is off, so a save can fail";
        let went_on = format!("{warning}\n{}", "loading a part of the data\n".repeat(8));
        assert_eq!(quote(warning, true, &|_| true).as_deref(), Some(warning));
        assert_eq!(quote(&went_on, true, &|_| true), None);
    }

    #[test]
    fn quote_has_the_place_of_an_error_in_the_syntax() {
        let python =
            "Traceback (most recent call last):\n  File \"/srv/a/main.py\", line 9, in load\n";
        for (log, expected) in [
            ("\u{1b}[31mERR\u{1b}[0m \u{1b}[36merror=\u{1b}[0mfull".to_owned(), "ERR error=full"),
            (format!("{python}KeyError: 'a'"), "KeyError: 'a'"),
            (
                format!(
                    "{python}  File \"/srv/a/urls.py\", line 2\n    imort a\nSyntaxError: invalid syntax"
                ),
                "SyntaxError: invalid syntax in urls.py:2",
            ),
            (
                "*** FATAL CONFIG FILE ERROR ***\n>>> 'requirepass'\nwrong number of arguments"
                    .to_owned(),
                ">>> 'requirepass' wrong number of arguments",
            ),
        ] {
            assert_eq!(quote(&log, true, &|_| true).unwrap(), expected);
        }
    }
}
