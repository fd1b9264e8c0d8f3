//! Reads documents from TOML.
//!
//! Each table is first compared with its description ([`schema`](crate::schema)), which reports unknown keys and
//! values that are not valid, all at once, with file, line, key and the closest known word. The code for a kind
//! of document then reads the values and checks what depends on several keys.
//!
//! Every host reads the same documents again when they are committed. So reading never panics, and the same
//! text gives the same result everywhere.

pub(crate) mod address;
pub(crate) mod agentless_host;
pub(crate) mod anomaly;
mod check;
mod defaults;
mod evidence;
pub(crate) mod forms;
pub(crate) mod host;
mod host_power;
pub(crate) mod ladder;
pub(crate) mod limits;
pub(crate) mod maintenance;
pub(crate) mod mesh_settings;
mod notification_policy;
pub(crate) mod notifier;
mod overrides;
mod params;
pub mod part;
mod privileges;
pub(crate) mod reader;
pub(crate) mod runbook;
pub(crate) mod secret;
mod selector;
pub(crate) mod service_hours;
mod smtp;
pub mod standing_approval;
pub(crate) mod step;
pub(crate) mod stream;
pub(crate) mod table;
mod test;
mod test_job;

use crate::{
    Check, Document,
    bundle::{BUNDLE_BYTES_MAX, Source},
    parse::part::{Parsed, Part, Spelling},
    problem::{Lines, Problem, Problems, Report, did_you_mean, quoted, shown},
    schema::Table,
    spec::{check::CHECK, field::FromTable},
    test::Test,
};
use protocol_types::feature::Feature;
use protocol_types::format::Format;
use reader::{Reader, TomlTable};
use std::{collections::BTreeMap, sync::Arc};
use toml::de::{DeTable, DeValue};

/// A walk through one file, and what it has found so far.
struct Walk<'l> {
    file: Arc<str>,
    lines: &'l Lines,
    drafts: Vec<Draft>,
    tests: Vec<Test>,
    report: Report,
}

/// A document at its byte of the text.
struct Draft {
    offset: usize,
    document: Document,
    spelling: Spelling,
    parts: BTreeMap<Part, usize>,
}

/// Reads the documents of one file, in the order of the text. Its tests are read as well, so that
/// a mistake in one is found, but they are no documents.
///
/// # Errors
/// Everything that is wrong with it; of broken TOML only the first fault, because what follows a
/// fault is guesswork.
pub fn parse(source: &Source) -> Result<Vec<Parsed>, Problems> {
    read(source, None).map(|(documents, _tests)| documents)
}

/// The check with these keys, which come from our own code.
///
/// # Panics
/// If they are not valid.
pub fn check_of(keys: &str) -> Check {
    let source = Source { file: "check".to_owned(), text: format!("[[check]]\n{keys}") };
    match parse(&source).map(|mut all| all.remove(0).document) {
        Ok(Document::Check(check)) => check,
        other => panic!("{keys} is no check: {other:?}"),
    }
}

/// Reads the tests of one file, in the order of the text.
///
/// # Errors
/// Everything that is wrong with the file, as [`parse`] tells it.
pub fn parse_tests(source: &Source) -> Result<Vec<Test>, Problems> {
    read(source, None).map(|(_documents, tests)| tests)
}

/// With the `format` of a mesh, it refuses the keys that came later.
pub(crate) fn read(
    source: &Source,
    format: Option<Format>,
) -> Result<(Vec<Parsed>, Vec<Test>), Problems> {
    if format.is_none_or(|format| format.has(Feature::LargeMeshes))
        && crate::host_index::file::Index::in_source(source).is_some()
    {
        return Ok(Default::default());
    }
    let file = shown(&source.file);
    if source.text.len() > BUNDLE_BYTES_MAX {
        let message = format!(
            "the file has {} bytes; documents are at most {BUNDLE_BYTES_MAX} bytes together",
            source.text.len()
        );
        let problem = Problem { file, line: 1, column: 1, key: None, message, hint: None };
        return Err(Problems::one(problem));
    }
    let lines = Lines::of(&source.text);
    let root = match DeTable::parse(&source.text) {
        Ok(root) => root,
        Err(error) => return Err(syntax(&error, &source.text, file, &lines)),
    };
    let mut walk = Walk {
        file: file.as_str().into(),
        lines: &lines,
        drafts: Vec::new(),
        tests: Vec::new(),
        report: Report::default(),
    };
    walk.report.format = format;
    for (key, value) in root.get_ref() {
        walk.read_kind(key.get_ref(), key.span().start, value);
    }
    let Walk { mut drafts, mut tests, report, .. } = walk;
    if let Some(problems) = report.finish(&file, &lines) {
        return Err(problems);
    }
    tests.sort_by_key(|test| test.place);
    // The tree holds its keys in the order of the alphabet; operators read in that of the text.
    drafts.sort_by_key(|draft| draft.offset);
    let file: Arc<str> = file.into();
    let place = |draft: Draft| {
        let (line, column) = lines.place(draft.offset);
        let parts = draft.parts.into_iter().map(|(part, at)| (part, lines.place(at))).collect();
        Parsed {
            document: draft.document,
            spelling: draft.spelling,
            file: Arc::clone(&file),
            line,
            column,
            parts,
        }
    };
    Ok((drafts.into_iter().map(place).collect(), tests))
}

fn syntax(error: &toml::de::Error, text: &str, file: String, lines: &Lines) -> Problems {
    let span = error.span().unwrap_or(0..0);
    let (line, column) = lines.place(span.start.min(text.len()));
    let mut message = format!("not valid TOML: {}", error.message().replace('\n', " "));
    if error.message() == "duplicate key" {
        message = format!("{message} {}", quoted(text.get(span).unwrap_or_default()));
    }
    let hint = protocol_types::text::lookalike(text, line).map(str::to_owned);
    Problems::one(Problem { file, line, column, key: None, message, hint })
}

/// The tables that a file can contain.
pub const ALL_TABLES: &[&Table] = &[
    &CHECK,
    &runbook::RUNBOOK,
    &notifier::NOTIFIER,
    &limits::LIMITS,
    &mesh_settings::MESH,
    &ladder::LADDER,
    &maintenance::MAINTENANCE,
    &host::HOST,
    &agentless_host::AGENTLESS,
    &stream::STREAM,
    &secret::SECRET,
    &mesh_settings::REMOVE,
    &test::TEST,
];

impl Walk<'_> {
    /// Reads everything below one key of the top level: all checks, or the limits.
    fn read_kind<'a>(&mut self, word: &str, offset: usize, value: &'a toml::Spanned<DeValue<'a>>) {
        let Some(schema) = schema_of(word) else {
            let (message, hint) = unknown(word, value.get_ref());
            return self.report.add(offset, Some(word), message, Some(hint));
        };
        let is_list = schema.header.starts_with("[[");
        let hint = Some(format!("write {}", schema.header));
        match (value.get_ref(), TomlTable::of(value)) {
            (_, Some(table)) if !is_list => self.read_one(word, schema, table),
            (DeValue::Array(items), _) if is_list => {
                for item in items.iter() {
                    match TomlTable::of(item) {
                        Some(table) => self.read_one(word, schema, table),
                        None => {
                            let found = table::type_of(item.get_ref());
                            let message = format!("{word} must be a table, not {found}");
                            self.report.add(item.span().start, Some(word), message, hint.clone());
                        }
                    }
                }
            }
            (found, _) => {
                let message = if found.is_array() {
                    format!("{word} is a single table, not a list")
                } else if found.is_table() {
                    format!("{word} is a list of tables, not a single table")
                } else {
                    format!("{word} must be a table, not {}", table::type_of(found))
                };
                self.report.add(value.span().start, Some(word), message, hint);
            }
        }
    }

    fn read_one(&mut self, word: &str, schema: &'static Table, table: TomlTable<'_>) {
        let title = match table.entries.get("name").and_then(|name| name.get_ref().as_str()) {
            Some(name) => format!("{word} {}", quoted(name)),
            None => word.to_owned(),
        };
        table::check_table(schema, table, &title, &mut self.report);
        let reader = &mut Reader::new(schema, table, title, &mut self.report);
        let mut parts = match word {
            "check" => check::parts(reader),
            "runbook" => runbook::parts(reader),
            "ladder" => {
                (0..).map(Part::Level).zip(reader.each("level", |_, it| it.offset())).collect()
            }
            _ => BTreeMap::new(),
        };
        let mut spelling = Spelling {
            has_options: word == "notifier" && !reader.written(&["method", "headers"]).is_empty(),
            has_later_settings: match word {
                "notifier" => reader.has("quotes"),
                "mesh" => {
                    reader.has("alerts_expire_after")
                        || reader.value("web_url").is_some_and(|value| value.is_array())
                }
                _ => false,
            },
            ..Spelling::default()
        };
        let document = match word {
            "check" => check::check(reader).map(|(check, own)| {
                spelling = own;
                Document::Check(check)
            }),
            "runbook" => FromTable::from_table(reader).map(Document::Runbook),
            "ladder" => FromTable::from_table(reader).map(Document::Ladder),
            "notifier" => FromTable::from_table(reader).map(Document::Notifier),
            "limits" => FromTable::from_table(reader).map(Document::Limits),
            "mesh" => FromTable::from_table(reader).map(Document::Mesh),
            "maintenance" => FromTable::from_table(reader).map(Document::Maintenance),
            "host" => FromTable::from_table(reader).map(Document::Host),
            "agentless" => FromTable::from_table(reader).map(Document::AgentlessHost),
            "stream" => FromTable::from_table(reader).map(Document::Stream),
            "secret" => FromTable::from_table(reader).map(Document::Secret),
            "remove" => mesh_settings::remove(reader).map(Document::Remove),
            _ => {
                self.tests.extend(test::test(reader, &self.file, self.lines));
                None
            }
        };
        let offset = table.offset;
        parts.extend(self.report.secret_in_url.take().map(|at| (Part::SecretInUrl, at)));
        parts.extend(self.report.newer_key.take().map(|key| (Part::Newer(key), offset)));
        self.drafts.extend(document.map(|document| Draft { offset, document, spelling, parts }));
    }
}

/// The key of the top level that a header stands for: `check` for `[[check]]`.
fn word_of(schema: &Table) -> &'static str {
    schema.header.trim_matches(['[', ']'])
}

fn schema_of(word: &str) -> Option<&'static Table> {
    ALL_TABLES.iter().copied().find(|schema| word_of(schema) == word)
}

/// The message for a key of the top level that is no kind of document.
fn unknown(word: &str, value: &DeValue<'_>) -> (String, String) {
    let parent = match word {
        "level" => Some("ladder"),
        "step" | "evidence" => Some("runbook"),
        "route" => Some("notifier"),
        _ => None,
    };
    if let Some(parent) = parent {
        let message = format!("\"{word}\" must belong to a {parent}");
        return (message, format!("write [[{parent}.{word}]] below its [[{parent}]]"));
    }
    if !value.is_table() && !value.is_array() {
        let message = format!("key {} does not belong to a document", quoted(word));
        return (message, "write it below a header such as [[check]]".to_owned());
    }
    let headers =
        ALL_TABLES.iter().copied().map(|schema| schema.header).collect::<Vec<_>>().join(", ");
    let hint = did_you_mean(word, ALL_TABLES.iter().copied().map(word_of))
        .unwrap_or_else(|| format!("known are {headers}"));
    (format!("unknown kind of document {}", quoted(word)), hint)
}
