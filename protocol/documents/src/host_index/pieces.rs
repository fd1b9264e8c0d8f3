//! Cuts the `[[host]]` tables out of files. Operators sign the result, so the rule can never change.

use super::tree::{self, Hash, Tree};
use crate::source::Source;
use protocol_types::codec;
use toml_parser::lexer::TokenKind;

/// Has each byte of the files once.
#[derive(Debug, Default)]
pub(super) struct Pieces {
    /// The files without their hosts. Those with nothing else are missing.
    pub(super) others: Vec<Source>,
    /// Each has one host.
    pub(super) hosts: Vec<Source>,
}

pub(super) fn leaf(piece: &Source) -> Hash {
    tree::leaf(&codec::encode(&(&piece.file, &piece.text)))
}

impl Pieces {
    pub(super) fn of(sources: &[Source]) -> Self {
        let mut pieces = Self::default();
        sources.iter().for_each(|source| pieces.add(source));
        pieces
    }

    pub(super) fn tree(&self) -> Tree {
        Tree::of(self.hosts.iter().map(leaf))
    }

    fn add(&mut self, Source { file, text }: &Source) {
        let starts = headers(text);
        let ends = starts.iter().skip(1).copied().chain([text.len()]);
        let preamble = &text[..starts.first().copied().unwrap_or(text.len())];
        let (mut rest, mut hosts) = (preamble.to_owned(), Vec::<String>::new());
        for table in starts.iter().zip(ends).map(|(start, end)| &text[*start..end]) {
            let header = table.chars().take_while(|letter| *letter != ']');
            let header = String::from_iter(header.filter(|letter| !" \t\"'".contains(*letter)));
            match hosts.last_mut() {
                Some(host) if header.starts_with("[host.") => host.push_str(table),
                _ if header == "[[host" => hosts.push(table.to_owned()),
                _ => rest.push_str(table),
            }
        }
        let is_blank = |line: &str| line.trim().is_empty() || line.trim().starts_with('#');
        let source = |text| Source { file: file.clone(), text };
        match hosts.first_mut() {
            Some(first) if rest.lines().all(is_blank) => first.insert_str(0, &rest),
            Some(_) | None => self.others.push(source(rest)),
        }
        self.hosts.extend(hosts.into_iter().map(source));
    }
}

/// Where the tables begin. A script or a list can have lines that look the same.
fn headers(text: &str) -> Vec<usize> {
    let (mut starts, mut depth, mut line_is_new) = (Vec::new(), 0_usize, true);
    for token in toml_parser::Source::new(text).lex() {
        let kind = token.kind();
        if kind == TokenKind::LeftSquareBracket && depth == 0 && line_is_new {
            starts.push(token.span().start());
        }
        depth +=
            usize::from(matches!(kind, TokenKind::LeftSquareBracket | TokenKind::LeftCurlyBracket));
        let closes = matches!(kind, TokenKind::RightSquareBracket | TokenKind::RightCurlyBracket);
        depth = depth.saturating_sub(closes.into());
        line_is_new = kind == TokenKind::Newline || (line_is_new && kind == TokenKind::Whitespace);
    }
    starts
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::parse::parse;

    #[test]
    fn pieces_mean_the_same_as_their_file() {
        let script = "[[check]]\nname = 'c'\ncommand = '''\n[[host]]\nname = 'fake'\n'''\n";
        let host = |name| format!("[[host]]\nname = '{name}'\n");
        for (text, others, hosts) in [
            (format!("# all hosts\n\n{}{}", host("a"), host("b")), 0, 2),
            (format!("{}{script}  [ \"host\" . labels ]\nbmc = 'x'\n", host("a")), 1, 1),
            (format!("limits.at_once = 2\n  [[ host ]] # ]\nname = 'a'\n{script}"), 1, 1),
            (format!("{script}{}", host("a")).replace('\n', "\r\n"), 1, 1),
            ("host = [\n{ name = 'a' },\n]\n".to_owned(), 1, 0),
        ] {
            let whole = [Source { file: "f.toml".to_owned(), text }];
            let pieces = Pieces::of(&whole);
            assert_eq!((pieces.others.len(), pieces.hosts.len()), (others, hosts), "{pieces:?}");
            let read = |sources: &[Source]| {
                let all = sources.iter().flat_map(|source| parse(source).unwrap());
                std::collections::BTreeMap::from_iter(
                    all.map(|it| (it.document.key(), it.document)),
                )
            };
            assert_eq!(read(&[pieces.others, pieces.hosts].concat()), read(&whole));
        }
    }
}
