//! Splits Monit's files into words. Its grammar ignores lines, and `include` can stand anywhere.

use crate::{
    files::File,
    output::{NoteKind, Output, Place},
};

#[derive(Debug, Clone)]
pub(super) struct Token {
    pub(super) text: String,
    /// In quotation marks or brackets, and so no keyword.
    pub(super) is_quoted: bool,
    pub(super) at: Place,
}

impl Token {
    /// `keywords` are separated by spaces.
    pub(super) fn is(&self, keywords: &str) -> bool {
        !self.is_quoted && keywords.split(' ').any(|word| word.eq_ignore_ascii_case(&self.text))
    }
}

pub(super) fn read(file: &File, out: &mut Output) -> Vec<Token> {
    file.note_foreign_lines(out);
    let (mut all, mut own) = (Vec::new(), split(file, out).into_iter());
    while let Some(token) = own.next() {
        if !token.is("include") {
            all.push(token);
        } else if let Some(pattern) = own.next() {
            for included in file.include(&pattern.text, &token.at, out) {
                all.extend(read(&included, out));
            }
        } else {
            out.note(&token.at, NoteKind::Mistake, "\"include\" needs a path");
        }
    }
    all
}

fn split(file: &File, out: &mut Output) -> Vec<Token> {
    let is_space = |c: char| c.is_whitespace() || ",;()".contains(c);
    let is_operator = |c: char| "<>=!%".contains(c);
    let (mut tokens, mut rest, mut line) = (Vec::new(), file.text.as_str(), 1);
    while let Some(first) = rest.chars().next() {
        let until = |ends: &dyn Fn(char) -> bool| rest.find(ends).unwrap_or(rest.len());
        let (length, text, is_quoted) = match first {
            '#' => (until(&|c| c == '\n'), None, false),
            '"' | '\'' | '{' | '[' => match closing(rest, first) {
                Some(end) => (end + 1, Some(&rest[1..end]), true),
                None => {
                    out.note(&file.at(line), NoteKind::Mistake, format!("{first} is not closed"));
                    (until(&|c| c == '\n'), None, false)
                }
            },
            _ if is_space(first) || first == '\\' => (first.len_utf8(), None, false),
            _ => {
                let length = if first == '%' {
                    1
                } else if is_operator(first) {
                    until(&|c| !is_operator(c))
                } else if first == '/' || rest[..until(&is_space)].contains("://") {
                    until(&is_space)
                } else {
                    until(&|c| is_space(c) || is_operator(c) || "\"{[".contains(c))
                };
                (length, Some(&rest[..length]), false)
            }
        };
        tokens.extend(text.map(|text| Token {
            text: text.to_owned(),
            is_quoted,
            at: file.at(line),
        }));
        line += rest[..length].matches('\n').count();
        rest = &rest[length..];
    }
    tokens
}

/// Where the quotation mark or the bracket at the beginning of a text is closed.
fn closing(text: &str, opening: char) -> Option<usize> {
    let end = match opening {
        '{' => '}',
        '[' => ']',
        quote => quote,
    };
    let mut is_escaped = false;
    for (at, character) in text.char_indices().skip(1) {
        if character == end && !is_escaped {
            return Some(at);
        }

        is_escaped = character == '\\' && !is_escaped;
    }
    None
}
