//! `hearten document export`: writes the active documents into files that `apply` takes unchanged.

use super::{format, session::Session};
use node_api::{Exit, Failure, Query, views::past::SourcesView};
use protocol::{
    document::{bundle::Source, parse::parse_tests, source_text::written},
    text::counted,
    types::document_key::{DocumentKey, DocumentKind},
};
use sha2::{Digest, Sha256};
use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    io::{self, Write},
    path::Path,
};

/// The hash and name of each exported file, so that the next export can tell edits.
const RECORD: &str = ".hearten-export";

const TESTS: &str = "tests.toml";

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
        files.insert(TESTS.to_owned(), FIRST_TEST.to_owned());
    }
    files
}

fn hash(text: &str) -> String {
    data_encoding::HEXLOWER.encode(&Sha256::digest(text))
}

fn keys(text: &str) -> BTreeSet<DocumentKey> {
    written(&Source { file: String::new(), text: text.to_owned() }).into_keys().collect()
}

/// The names and texts of the *.toml files in a folder and below it, where `apply` looks too.
fn existing(folder: &Path) -> io::Result<BTreeMap<String, String>> {
    let mut found = BTreeMap::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let (path, name) = (entry.path(), entry.file_name().to_string_lossy().into_owned());
        if entry.file_type()?.is_dir() && !name.starts_with('.') {
            let inner = existing(&path)?.into_iter();
            found.extend(inner.map(|(file, text)| (format!("{name}/{file}"), text)));
        } else if name.to_ascii_lowercase().ends_with(".toml")
            && !name.starts_with(".#")
            && !name.starts_with("._")
        {
            let text = fs::read_to_string(path)
                .map_err(|error| io::Error::other(format!("{name}: {error}")))?;
            found.insert(name, text);
        }
    }
    Ok(found)
}

/// Replaces or removes only unedited files of an earlier export. Writes nothing if others conflict.
fn write(folder: &Path, files: &BTreeMap<String, String>) -> io::Result<()> {
    fs::create_dir_all(folder)?;
    // Without a record, all files count as the user's.
    let record = match fs::read_to_string(folder.join(RECORD)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => String::new(),
        read => read?,
    };
    let earlier: BTreeMap<&str, &str> = record
        .lines()
        .filter_map(|line| line.split_once("  "))
        .map(|(sum, name)| (name, sum))
        .collect();
    let exported: BTreeSet<DocumentKey> = files.values().flat_map(|text| keys(text)).collect();
    let (mut kept, mut outdated, mut conflicts) = (BTreeSet::new(), Vec::new(), Vec::new());
    for (name, text) in existing(folder)? {
        let sum = earlier.get(name.as_str()).copied();
        let is_ours = name != TESTS && (sum.is_some() || files.contains_key(&name));
        if files.get(&name) == Some(&text) {
            kept.insert(name);
        } else if sum == Some(hash(&text).as_str()) && !folder.join(&name).is_symlink() {
            outdated.push(name);
        } else if is_ours || !keys(&text).is_disjoint(&exported) {
            conflicts.push(name);
        } else {
            kept.insert(name);
        }
    }
    if !conflicts.is_empty() {
        return Err(io::Error::other(format!(
            "nothing was written, because these files have your edits or repeat a document: {}; move them away, or choose another directory",
            conflicts.join(", ")
        )));
    }
    for name in outdated.iter().filter(|name| !files.contains_key(*name)) {
        fs::remove_file(folder.join(name))?;
    }
    for (name, text) in files.iter().filter(|(name, _)| !kept.contains(*name)) {
        replace(folder, name, text)?;
    }
    let lines = files.iter().map(|(name, text)| format!("{}  {name}\n", hash(text)));
    replace(folder, RECORD, &String::from_iter(lines))
}

/// The file gets mode 0600, because the address of a notifier can be as good as a password.
fn replace(folder: &Path, name: &str, text: &str) -> io::Result<()> {
    let mut file = tempfile::NamedTempFile::new_in(folder)?;
    file.write_all(text.as_bytes())?;
    file.persist(folder.join(name))?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(name: &str, command: &str) -> (String, String) {
        (
            format!("check-{name}.toml"),
            format!("[[check]]\nname = '{name}'\ncommand = '{command}'\n"),
        )
    }

    #[test]
    fn second_export_updates_its_own_files_and_keeps_the_others() {
        let folder = tempfile::tempdir().unwrap();
        let (folder, own) = (folder.path(), check("own", "true"));
        write(folder, &[check("a", "true"), check("b", "true")].into()).unwrap();
        fs::write(folder.join(&own.0), &own.1).unwrap();
        write(folder, &[check("a", "false")].into()).unwrap();
        assert_eq!(existing(folder).unwrap(), BTreeMap::from([check("a", "false"), own]));
    }

    #[test]
    fn edit_or_duplicate_stops_the_export_before_it_writes() {
        for name in ["check-a.toml", "own.toml"] {
            let folder = tempfile::tempdir().unwrap();
            let folder = folder.path();
            write(folder, &[check("a", "true")].into()).unwrap();
            fs::write(folder.join(name), check("a", "edited").1).unwrap();
            let before = existing(folder).unwrap();
            let error = write(folder, &[check("a", "false")].into()).unwrap_err();
            assert!(error.to_string().contains(name), "{error}");
            assert_eq!(existing(folder).unwrap(), before);
        }
    }
}
