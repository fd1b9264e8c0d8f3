//! `hearten undo`: shows the way back for a service or a path on this host, and takes it.

use super::{
    arguments::{UndoOptions, common::Format},
    format::{self, age, table},
    prompt,
};
use node_api::{
    Exit, Failure, client,
    host_requests::HostRequest,
    views::envelope::{SCHEMA, read},
};
use node_changes::{UndoItem, UndoPreview, UndoRequest};
use node_disk::file_names::text_of;
use serde_json::json;
use std::path::{Path, PathBuf};

pub(super) fn run(data: &Path, options: &UndoOptions) -> Result<(), Failure> {
    let request = UndoRequest {
        targets: options.targets.iter().map(|it| target(it)).collect::<Result<_, _>>()?,
        to: options.to.map(|it| it.at(age::now())),
        with_passwords: options.passwords,
    };
    let mut answer = client::call_host(data, &HostRequest::PreviewUndo(request.clone()))?;
    let preview: UndoPreview = read(&answer)?;
    answer["schema"] = json!(SCHEMA);
    format::show(options.shown, &answer, || text(&preview))?;
    if options.show {
        return Ok(());
    } else if preview.change.is_empty() {
        return Err(Failure::new(Exit::Conflict, "nothing of this can go back"));
    } else if !options.yes {
        confirm("Take this back?")?;
        for item in preview.items.iter().filter(|it| it.has_password && it.stays.is_none()) {
            let name = table::one_line(&item.subject);
            confirm(&format!(
                "An old password, key or user in {name} may then work again. Restore it too?"
            ))?;
        }
    }
    format::message("restoring, and waiting until the services serve …");
    let request = UndoRequest { to: Some(preview.to), ..request };
    let done: String =
        read(&client::call_host(data, &HostRequest::Undo { request, change: preview.change })?)?;
    if options.shown.format() == Format::Table {
        return format::data(&table::flowed(&done, "", 2, format::terminal_width()));
    }
    format::message(&done);
    Ok(())
}

pub(super) fn confirm(question: &str) -> Result<(), Failure> {
    let answer = prompt::ask(&format!("{question} [y/N]"), false)?.to_lowercase();
    if ["y", "yes"].contains(&answer.as_str()) {
        Ok(())
    } else {
        Err(Failure::new(Exit::Failed, "nothing was changed: answer yes, or add --yes"))
    }
}

/// The record has each path without links above it. The path itself may be gone.
fn target(word: &str) -> Result<String, Failure> {
    if !["/", "./", "../"].iter().any(|start| format!("{word}/").starts_with(start)) {
        return Ok(word.to_owned());
    }
    let wrong =
        |why: String| Failure::new(Exit::Usage, format!("\"{word}\" is no usable path: {why}"));
    let path = std::path::absolute(word).map_err(|error| wrong(error.to_string()))?;
    let resolved =
        |above: &Path| Some(above.canonicalize().ok()?.join(path.strip_prefix(above).ok()?));
    let real = path.ancestors().skip(path.file_name().is_some().into()).find_map(resolved);
    let real: PathBuf = real.as_deref().unwrap_or(&path).components().collect();
    Ok(text_of(real))
}

fn text(preview: &UndoPreview) -> String {
    let line = |text: &str, first: &str| table::flowed(text, first, 4, format::terminal_width());
    let item = |item: &UndoItem| {
        let verb = match item.kind.as_str() {
            _ if item.stays.is_some() => "Leave",
            "created" => "Remove",
            _ => "Restore",
        };
        let by = item.author.as_ref().map(|it| format!(" by {it}")).unwrap_or_default();
        let head = format!(
            "{verb} {} ({} {} ago{by})",
            item.subject,
            item.kind,
            age::ago(item.at, age::now())
        );
        let why = item.stays.iter().map(|why| format!("It stays, because {why}"));
        let notes = why.chain(item.notes.iter().cloned()).map(|it| line(&format!("{it}."), "  "));
        line(&head, "") + &String::from_iter(notes) + &table::indented(&item.diff, "  ")
    };
    let mut shown = Vec::from_iter(preview.items.iter().map(item));
    if !preview.loads.is_empty() {
        shown.push(line(&format!("Then reload or restart {}.", preview.loads.join(", ")), ""));
    }
    shown.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn path_loses_the_links_above_it_and_a_service_stays_as_it_is() {
        let folder = tempfile::tempdir().unwrap();
        let top = folder.path().canonicalize().unwrap().display().to_string();
        std::fs::create_dir(format!("{top}/real")).unwrap();
        std::os::unix::fs::symlink("real", format!("{top}/link")).unwrap();
        for (given, expected) in [
            ("link/gone/a", "real/gone/a"),
            ("link", "link"),
            ("real/", "real"),
            ("link/../real", "real"),
        ] {
            assert_eq!(target(&format!("{top}/{given}")).unwrap(), format!("{top}/{expected}"));
        }
        assert_eq!(target("supervisor/shop").unwrap(), "supervisor/shop");
        assert_eq!(Path::new(&target(".").unwrap()), std::env::current_dir().unwrap());
    }
}
