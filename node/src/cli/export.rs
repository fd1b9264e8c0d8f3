//! `hearten document export`: writes the active documents into files that `apply` takes unchanged.

use super::{format, session::Session};
use node_api::{Exit, Failure, Query, views::past::SourcesView};
use protocol::{
    document::{bundle::Source, parse::parse_tests, source_text::written},
    text::counted,
    types::document_key::{DocumentKey, DocumentKind},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    io::{self, Write},
    os::unix::fs::OpenOptionsExt,
    path::Path,
};

/// `hearten test` refuses files without a test.
const FIRST_TEST: &str = "# Add your own tests here: see `hearten help runbooks`.
[[test]]
name      = \"nothing is repaired while all is well\"
hosts     = { example = {} }
lasts     = \"1m\"
expect_no = [{ step = \"*\" }]
";

pub(super) fn run(session: &Session, folder: &Path) -> Result<(), Failure> {
    let view: SourcesView = session.ask_for(Query::Sources)?;
    let files = files(&view);
    write(folder, &files)
        .map_err(|error| Failure::new(Exit::Failed, format!("{}: {error}", folder.display())))?;
    format::message(&format!(
        "Wrote revision {} into {} in {}. Secrets stay in the mesh, but look for passwords and private addresses before you commit.",
        view.revision,
        counted(files.len(), "file"),
        folder.display()
    ));
    Ok(())
}

/// A file with tests stays whole, and is named after its first document. Each other document gets its own.
fn files(view: &SourcesView) -> BTreeMap<String, String> {
    let (mut files, mut done) = (BTreeMap::new(), BTreeSet::new());
    for source in view.tested.iter().chain(&view.sources) {
        let keys: Vec<DocumentKey> = written(source).into_keys().collect();
        let is_left_out =
            |key: &DocumentKey| key.kind == DocumentKind::Secret || done.contains(key);
        let Some(first) = keys.first().filter(|_| !keys.iter().any(is_left_out)) else { continue };
        files.insert(format!("{}-{}.toml", first.kind.as_str(), first.name), source.text.clone());
        done.extend(keys);
    }
    let has_test = |text: &String| {
        let source = Source { file: String::new(), text: text.clone() };
        parse_tests(&source).is_ok_and(|tests| !tests.is_empty())
    };
    if !files.is_empty() && !files.values().any(has_test) {
        files.insert("tests.toml".to_owned(), FIRST_TEST.to_owned());
    }
    files
}

fn write(folder: &Path, files: &BTreeMap<String, String>) -> io::Result<()> {
    fs::create_dir_all(folder)?;
    for entry in fs::read_dir(folder)? {
        if entry?.path().extension().is_some_and(|extension| extension == "toml") {
            return Err(io::Error::other(
                "it has *.toml files already: remove them, or choose another directory",
            ));
        }
    }
    files.iter().try_for_each(|(name, text)| {
        let mut options = fs::File::options();
        // The address of a notifier can be as good as a password.
        options
            .write(true)
            .create_new(true)
            .mode(0o600)
            .open(folder.join(name))?
            .write_all(text.as_bytes())
    })
}
