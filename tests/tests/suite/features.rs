//! Keeps the promises of `tests/features.tsv` and of the migration guide true.

use anyhow::{Context, Result, ensure};
use regex::Regex;
use std::{fs, path::Path};

fn read(path: &str) -> Result<String> {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(path);
    fs::read_to_string(&path).with_context(|| path.display().to_string())
}

#[test]
fn every_feature_has_an_existing_test_or_an_explanation() -> Result<()> {
    let (rows, page) = (read("features.tsv")?, read("features.md")?);
    let row = Regex::new(r"(?m)^.+\t(.+)\t(same|changed|partial|missing)\t.+\t(.+)$")?;
    assert_eq!(row.find_iter(&rows).count(), 272, "a row is missing or malformed");
    for (_, [what, state, tests]) in row.captures_iter(&rows).map(|row| row.extract()) {
        let needs_test = ["same", "changed"].contains(&state);
        ensure!(tests != "-" || !needs_test, "{what}: needs a test");
        let is_explained = page.contains(&format!("\n| {what} | "));
        ensure!(state == "same" || is_explained, "{what}: needs a row in features.md");
        for test in tests.split(' ').filter(|test| *test != "-") {
            let (file, name) = test.split_once("::").unwrap_or((test, ""));
            let code = read(file)?;
            let before = code.split_once(&format!("fn {name}("));
            let attributes = before.and_then(|(before, _)| before.rsplit("\n\n").next());
            let is_test =
                attributes.is_some_and(|text| text.contains("#[test") || text.contains("::test"));
            // Scripts, scenarios and benchmarks are named by their path.
            ensure!(is_test || name.is_empty(), "{what}: {file} has no test \"{name}\"");
        }
    }
    Ok(())
}

#[test]
fn six_examples_have_fewer_than_30_lines_before_their_tests() -> Result<()> {
    let guide = read("../node/book/guides/migrating.md")?;
    let link = Regex::new(r"documents/[\w-]+\.toml")?;
    assert_eq!(link.find_iter(&guide).count(), 6);
    for file in link.find_iter(&guide).map(|found| found.as_str()) {
        let text = read(&format!("../node/{file}"))?;
        let (documents, _) =
            text.split_once("\n[[test]]").context(format!("{file} has no test"))?;
        ensure!(documents.lines().count() < 30, "{file} is too long");
    }
    Ok(())
}
