//! Renders Markdown for a terminal.

use super::Text;
use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};
use unicode_width::UnicodeWidthStr;

/// Longer lines are hard to read.
pub(in crate::cli) const WIDTH_MAX: usize = 100;

#[derive(Default)]
struct Page {
    text: Text,
    width: usize,
    /// The text of the current block.
    block: String,
    /// For each open list, the next number if it has numbers.
    lists: Vec<Option<u64>>,
    /// The bullet or number of an item whose first line is not written yet.
    marker: Option<String>,
    rows: Vec<Vec<String>>,
    link: String,
}

pub(in crate::cli) fn render(markdown: &str, width: usize) -> Text {
    let mut page = Page { width, ..Page::default() };
    for event in Parser::new_ext(markdown, Options::ENABLE_TABLES) {
        if let Event::Start(tag) = event {
            page.start(tag);
        } else if let Event::End(tag) = event {
            page.end(tag);
        } else if let Event::Text(text) | Event::Code(text) | Event::InlineHtml(text) = event {
            page.block.push_str(&text);
        } else if matches!(event, Event::SoftBreak | Event::HardBreak) {
            page.block.push(' ');
        }
    }
    page.text
}

impl Page {
    fn start(&mut self, tag: Tag<'_>) {
        if let Tag::List(first) = tag {
            self.write_block();
            self.lists.push(first);
        } else if let (Tag::Item, Some(number)) = (&tag, self.lists.last_mut()) {
            self.marker =
                Some(number.map_or_else(|| "•".to_owned(), |number| format!("{number}.")));
            *number = number.map(|number| number + 1);
        } else if let Tag::Link { dest_url, .. } = tag {
            self.link = dest_url.into_string();
        } else if matches!(tag, Tag::TableHead | Tag::TableRow) {
            self.rows.push(Vec::new());
        } else if matches!(tag, Tag::CodeBlock(_)) {
            self.write_block();
        }
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "other markup leaves only its text")]
    fn end(&mut self, tag: TagEnd) {
        match tag {
            TagEnd::Link if self.link.starts_with("http") && !self.block.ends_with(&self.link) => {
                return self.block.push_str(&format!(" ({})", self.link));
            }
            TagEnd::TableCell => {
                let cell = std::mem::take(&mut self.block);
                return self.rows.last_mut().into_iter().for_each(|row| row.push(cell.clone()));
            }
            TagEnd::Item => return self.write_block(),
            TagEnd::Paragraph => self.write_block(),
            TagEnd::Heading(_) => {
                self.text.push_styled(super::BOLD, &std::mem::take(&mut self.block));
                self.text.push_str("\n");
            }
            TagEnd::CodeBlock => {
                let code = std::mem::take(&mut self.block);
                self.text.push_str(&textwrap::indent(&code, "    "));
            }
            TagEnd::Table => self.write_table(),
            TagEnd::List(_) if self.lists.len() > 1 => {
                return self.lists.truncate(self.lists.len() - 1);
            }
            TagEnd::List(_) => self.lists.clear(),
            _ => return,
        }
        if !self.text.ends_with("\n\n") {
            self.text.push_str("\n");
        }
    }

    fn write_block(&mut self) {
        let block = std::mem::take(&mut self.block);
        if !block.is_empty() {
            let margin = " ".repeat(3 * self.lists.len());
            let marked = |marker| format!("{marker:>0$} ", margin.len().saturating_sub(1));
            let first = self.marker.take().map_or_else(|| margin.clone(), marked);
            self.write_wrapped(&block, &first, &margin);
        }
    }

    fn write_wrapped(&mut self, text: &str, first: &str, margin: &str) {
        let options = textwrap::Options::new(self.width)
            .initial_indent(first)
            .subsequent_indent(margin)
            .word_splitter(textwrap::WordSplitter::NoHyphenation);
        self.text.push_str(&(textwrap::fill(text, options) + "\n"));
    }

    /// A table that is too wide becomes one paragraph for each row.
    fn write_table(&mut self) {
        let table = super::table::aligned(&self.rows);
        let mut rows = std::mem::take(&mut self.rows).into_iter();
        let headings = rows.next().unwrap_or_default();
        if table.lines().all(|line| line.width() <= self.width) {
            let (first, rest) = table.split_at(table.find('\n').unwrap_or(0));
            self.text.push_styled(super::BOLD, first);
            return self.text.push_str(rest);
        }
        for row in rows {
            let mut cells = headings.iter().zip(&row);
            cells.next().into_iter().for_each(|(_, first)| self.write_wrapped(first, "", ""));
            for (heading, cell) in cells.filter(|(_, cell)| !cell.is_empty()) {
                let is_named = row.len() > 2 && !heading.is_empty();
                let line = if is_named { format!("{heading}: {cell}") } else { cell.clone() };
                self.write_wrapped(&line, "    ", "    ");
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::ops::Deref;

    fn plain(markdown: &str, width: usize) -> String {
        render(markdown, width).deref().replace(super::super::BOLD, "").replace("\u{1b}[0m", "")
    }

    #[test]
    fn markup_becomes_layout() {
        let markdown = "# Title\n\nUse `every` **often**,\nsee [this](https://a.b/).\n\n\
            1. one two three four five six\n   - inner\n2. two\n\n```toml\n[[check]]\n```\n";
        let expected = "Title\n\nUse every often, see\nthis (https://a.b/).\n\n\
            1. one two three four\n   five six\n    • inner\n2. two\n\n    [[check]]\n\n";
        assert_eq!(plain(markdown, 22), expected);
    }

    #[test]
    fn table_is_aligned_or_becomes_paragraphs_if_it_is_too_wide() {
        let table =
            "| Key | Default | Meaning |\n| --- | --- | --- |\n| `a \\| b` | | how often |\n";
        assert_eq!(plain(table, 80), "Key    Default  Meaning\na | b           how often\n\n");
        assert_eq!(plain(table, 22), "a | b\n    Meaning: how often\n\n");
    }
}
