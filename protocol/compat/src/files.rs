//! Rewrites TOML files word by word, so that comments, order and line numbers stay.

use crate::{
    OldWords,
    table::{Place, TABLE, is_path},
    variables::{self, OldVariable},
};
use std::ops::Range;
use toml_parser::{
    Source,
    parser::{Event, EventKind, parse_document},
};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FileKind {
    Documents,
    Settings,
    Secrets,
}

/// Returns the text with today's words. A text that is not TOML stays as it is, for its parser to
/// report.
pub fn upgrade(kind: FileKind, text: &str) -> (String, OldWords) {
    rewrite(kind, text, &variables::ALL)
}

/// Like [`upgrade`] for documents, but their variables stay as they are written.
pub fn upgrade_except_variables(text: &str) -> String {
    rewrite(FileKind::Documents, text, &[]).0
}

fn rewrite(kind: FileKind, text: &str, variables: &[OldVariable]) -> (String, OldWords) {
    let root = match kind {
        FileKind::Documents => None,
        FileKind::Settings => Some("settings".to_owned()),
        FileKind::Secrets => Some("secrets".to_owned()),
    };
    let path = Vec::from_iter(root);
    let tables = vec![OpenTable { depth: path.len(), ..OpenTable::default() }];
    let (pairs, edits, words) = Default::default();
    let mut walk = Walk { kind, text, variables, path, tables, key_start: 0, pairs, edits, words };
    // This parser also limits the depth.
    if toml::de::DeTable::parse(text).is_ok() {
        let mut events: Vec<Event> = Vec::new();
        parse_document(&Source::new(text).lex().into_vec(), &mut events, &mut ());
        events.retain(|event| event.kind() != EventKind::Whitespace);
        walk.read(&events);
        walk.drop_keys();
    }
    walk.edits.sort_by_key(|(range, _)| range.start);
    let (mut upgraded, mut copied) = (String::new(), 0);
    for (range, new) in &walk.edits {
        // An edit inside a dropped key has no effect.
        if let Some(between) = text.get(copied..range.start) {
            upgraded.extend([between, new]);
            copied = range.end;
        }
    }
    (upgraded + &text[copied..], walk.words)
}

#[derive(Debug, Clone, Copy, Default)]
struct OpenTable {
    /// Where it begins. This tells tables apart.
    start: usize,
    /// The length of its path.
    depth: usize,
    is_inline: bool,
    open_lists: usize,
}

/// A key with its value.
struct Pair {
    table: OpenTable,
    path: Vec<String>,
    range: Range<usize>,
    value: String,
}

struct Walk<'a> {
    kind: FileKind,
    text: &'a str,
    variables: &'a [OldVariable],
    /// With today's words.
    path: Vec<String>,
    tables: Vec<OpenTable>,
    key_start: usize,
    pairs: Vec<Pair>,
    edits: Vec<(Range<usize>, String)>,
    words: OldWords,
}

impl Walk<'_> {
    fn read(&mut self, events: &[Event]) {
        let (source, root) = (Source::new(self.text), self.path.len());
        let mut continues_key = false;
        for (place, event) in events.iter().enumerate() {
            let range = event.span().start()..event.span().end();
            let Some(table) = self.tables.last_mut() else { return };
            let mut decoded = String::new();
            match event.kind() {
                EventKind::StdTableOpen | EventKind::ArrayTableOpen => table.depth = root,
                EventKind::StdTableClose | EventKind::ArrayTableClose => {
                    (table.start, table.depth) = (range.start, self.path.len());
                }
                EventKind::InlineTableOpen => {
                    let (start, depth) = (range.start, self.path.len());
                    self.tables.push(OpenTable { start, depth, is_inline: true, open_lists: 0 });
                }
                EventKind::InlineTableClose => {
                    self.path.truncate(table.depth);
                    self.tables.pop();
                }
                EventKind::ArrayOpen => table.open_lists += 1,
                EventKind::ArrayClose => {
                    table.open_lists -= 1;
                    self.end_pair(range.end, decoded);
                }
                EventKind::SimpleKey => {
                    if !continues_key {
                        self.path.truncate(table.depth);
                        self.key_start = range.start;
                    }
                    source.get(event).inspect(|raw| raw.decode_key(&mut decoded, &mut ()));
                    let value = events.get(place + 2).map(Event::kind);
                    self.key(range, decoded, value != Some(EventKind::Scalar));
                }
                EventKind::Scalar => {
                    let _kind =
                        source.get(event).map(|raw| raw.decode_scalar(&mut decoded, &mut ()));
                    self.value(range.clone(), &decoded);
                    self.end_pair(range.end, decoded);
                }
                EventKind::KeySep
                | EventKind::KeyValSep
                | EventKind::ValueSep
                | EventKind::Whitespace
                | EventKind::Comment
                | EventKind::Newline
                | EventKind::Error => {}
            }
            continues_key = event.kind() == EventKind::KeySep;
        }
    }

    fn key(&mut self, range: Range<usize>, mut key: String, is_table: bool) {
        let row = TABLE.iter().find(|(place, old, _)| {
            *old == key
                && (matches!(place, Place::Key(path) if is_path(path, &self.path))
                    || matches!(place, Place::TableKey(path) if is_table && is_path(path, &self.path)))
        });
        if let Some(&(_, old, new)) = row {
            self.words.add(old, new);
            self.edits.push((range, new.to_owned()));
            new.clone_into(&mut key);
        }
        self.path.push(key);
    }

    fn value(&mut self, range: Range<usize>, decoded: &str) {
        if self.kind != FileKind::Documents {
            return;
        }
        let mut written = self.text[range.clone()].to_owned();
        for &(place, old, new) in TABLE {
            let upgraded = if let Place::Value(path) = place {
                (decoded == old && is_path(path, &self.path)).then(|| format!("\"{new}\""))
            } else if let Place::Placeholder(path) = place {
                is_path(path, &self.path).then(|| written.replace(old, new))
            } else {
                None
            };
            if let Some(upgraded) = upgraded.filter(|upgraded| *upgraded != written) {
                self.words.add(old, new);
                written = upgraded;
            }
        }
        for variable in self.variables {
            if let Some(renamed) = variable.renamed_in(&written) {
                self.words.add(variable.old, variable.new);
                written = renamed;
            }
        }
        if written != self.text[range.clone()] {
            self.edits.push((range, written));
        }
    }

    fn end_pair(&mut self, end: usize, value: String) {
        if let Some(&table) = self.tables.last().filter(|table| table.open_lists == 0) {
            let (path, range) = (self.path.clone(), self.key_start..end);
            self.pairs.push(Pair { table, path, range, value });
        }
    }

    fn drop_keys(&mut self) {
        let pairs = std::mem::take(&mut self.pairs);
        for pair in &pairs {
            let Some((key, parent)) = pair.path.split_last() else { continue };
            for &(place, old, new) in TABLE {
                if matches!(place, Place::DroppedKey(path) if key == old && is_path(path, parent)) {
                    self.words.add(old, new);
                    self.drop_pair(pair, pair);
                } else if let Place::RemovedCheck(path, beside) = place
                    && pair.value == old
                    && is_path(path, &pair.path)
                {
                    self.words.add(old, new);
                    self.edits.push((pair.range.clone(), new.to_owned()));
                    let is_named = |other: &&Pair| {
                        other.table.start == pair.table.start
                            && is_path(beside, other.path.get(parent.len()..).unwrap_or_default())
                    };
                    pairs.iter().filter(is_named).for_each(|other| self.drop_pair(other, pair));
                }
            }
        }
    }

    /// Makes a comment of it. An inline table has none, so it loses the pair, and the comma on the
    /// side of the pair that `stays`.
    fn drop_pair(&mut self, pair: &Pair, stays: &Pair) {
        let Range { start, end } = pair.range;
        self.edits.push(if !pair.table.is_inline {
            (start..end, format!("# {}", self.text[start..end].replace('\n', "\n# ")))
        } else if start < stays.range.start {
            (start..self.text[end..].find(',').map_or(end, |comma| end + comma + 1), String::new())
        } else {
            (self.text[..start].rfind(',').unwrap_or(start)..end, String::new())
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_are_replaced_in_every_form_of_toml() {
        for (old, new) in [
            (
                "[[runbook]] # a rung\non.peer = 'dark'\n[[runbook.rung]]\n[[ runbook . \"rung\" ]]\nby = \"neighbour\"",
                "[[runbook]] # a rung\non.host = \"unreachable\"\n[[runbook.step]]\n[[ runbook . step ]]\nby = \"neighbor\"",
            ),
            (
                "\u{feff}test = [{ rungs = [{ rung = 'a' }, { rung = 'b' }], peers = { peer = {} } }]\r\n",
                "\u{feff}test = [{ steps = [{ step = 'a' }, { step = 'b' }], hosts = { peer = {} } }]\r\n",
            ),
            (
                "[[check]]\ncommand = ['a', '$HEARTEN_PEER', '${HEARTEN_PEER_ADDRESS} $HEARTEN_PEERS']",
                "[[check]]\ncommand = ['a', '$HEARTEN_HOST', '${HEARTEN_HOST_ADDRESS} $HEARTEN_PEERS']",
            ),
            ("[[notifier]]\ntext = 'ä {rung}: {news}'", "[[notifier]]\ntext = 'ä {step}: {event}'"),
            (
                "[[check]]\nwarn = '60d'\nmesh = 'certificate'\n[[check]]\nwarn = 80",
                "[[check]]\n# warn = '60d'\ncommand = \"true\"\n[[check]]\nwarn = 80",
            ),
            (
                "check = [{ warn = '9d', mesh = 'certificate', fail = '1d' }]",
                "check = [{  command = \"true\" }]",
            ),
        ] {
            let (upgraded, words) = upgrade(FileKind::Documents, old);
            assert_eq!(upgraded, new);
            assert!(words.advice().is_some(), "{old}");
            assert_eq!(upgrade(FileKind::Documents, new), (new.to_owned(), OldWords::default()));
        }
    }

    #[test]
    fn text_of_users_stays() {
        for text in [
            "[[runbook]]\nname = 'dark'\nwhere = { peer = 'crashed', rung = 'guest' }",
            "[[check]]\ncommand = 'HEARTEN_PEER=x; echo $HEARTEN_PEER {rung}'",
            "[[runbook.rung]\nbroken",
            &format!("a = {}", "[".repeat(100_000)),
        ] {
            assert_eq!(upgrade(FileKind::Documents, text), (text.to_owned(), OldWords::default()));
        }
        let secrets = "peer = '$HEARTEN_PEER'";
        assert_eq!(upgrade(FileKind::Secrets, secrets).0, secrets);
    }

    #[test]
    fn variables_can_stay_as_they_are_written() {
        assert_eq!(
            upgrade_except_variables("[[runbook.rung]]\nrun = 'echo $HEARTEN_PEER'"),
            "[[runbook.step]]\nrun = 'echo $HEARTEN_PEER'"
        );
    }

    #[test]
    fn settings_and_secrets_are_upgraded() {
        let (text, words) = upgrade(FileKind::Settings, "seeds = [\n  'a:1',\n]\nname = 'a'");
        assert_eq!(text, "# seeds = [\n#   'a:1',\n# ]\nname = 'a'");
        assert_eq!(words.advice().unwrap(), "`seeds` is no longer needed");
        let (text, words) = upgrade(FileKind::Secrets, "[peer.a]\nx = 'y'\n[peer.b]\n");
        assert_eq!(text, "[host.a]\nx = 'y'\n[host.b]\n");
        assert_eq!(words.advice().unwrap(), "`peer` is now `host`");
    }
}
