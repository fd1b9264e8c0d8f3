//! `hearten import`. The documents go to standard output, and the report to standard error.

use super::{
    arguments::{ImportCommand, ImportOptions, common::Shown},
    format,
    session::Session,
    setup,
};
use node_api::{Exit, Failure, views::SCHEMA};
use node_import::{CronOptions, Import, NoteKind};
use protocol::{
    text::counted,
    types::id::{Labels, Name},
};
use std::{io, path::Path};

const CHANGE_THE_CRONTAB: &str = "Each job may be one hour late, however often it runs. To change that, add grace = \"5m\" to its check.\n\
    Replace each line of the crontab as its comment shows. Otherwise, its job counts as missed.";
const FOR_ALL_HOSTS: &str = "The checks are for all hosts. To choose some, add --where KEY=VALUE.";

pub(super) fn run(session: &Session, command: ImportCommand) -> Result<u8, Failure> {
    let for_hosts =
        |options: ImportOptions, noun, read: fn(&Path, &Labels) -> io::Result<Import>| {
            let advice = options.labels.is_empty().then_some(FOR_ALL_HOSTS);
            let import = read(&options.file, &options.labels.into_iter().collect());
            report(&options.file, import, noun, advice, options.shown)
        };
    match command {
        ImportCommand::Monit(options) => for_hosts(options, "test", node_import::monit),
        ImportCommand::Nrpe(options) => for_hosts(options, "command", node_import::nrpe),
        ImportCommand::Cron { file, host, user, system, shown } => {
            let import = node_import::cron(&file, &cron_options(session, host, user, system)?);
            report(&file, import, "job", Some(CHANGE_THE_CRONTAB), shown)
        }
    }
}

pub(super) fn cron_options(
    session: &Session,
    host: Option<Name>,
    user: Option<String>,
    is_of_the_system: bool,
) -> Result<CronOptions, Failure> {
    let host = match host {
        Some(host) => host.to_string(),
        None => session
            .own_name()
            .or_else(|_no_agent| setup::own_name().map(|name| name.to_string()))?,
    };
    // Cron's own path lacks /usr/local/bin.
    let own =
        std::env::current_exe().map_err(|error| Failure::new(Exit::Failed, error.to_string()))?;
    let data = std::path::absolute(session.data()).unwrap_or_else(|_| session.data().to_owned());
    if own.starts_with(&data) {
        let message = "the installed `hearten` is older than the mesh, and cron would call it: update its package first";
        return Err(Failure::new(Exit::Conflict, message));
    }
    let mut words = vec![own.to_string_lossy()];
    if data != Path::new(node_setup::data_dir::DEFAULT) {
        words.extend(["--data-dir".into(), data.to_string_lossy()]);
    }
    let program = shlex::try_join(words.iter().map(AsRef::as_ref));
    Ok(CronOptions {
        host,
        user,
        is_of_the_system,
        known_users: node_net::accounts::User::all().into_iter().map(|it| it.name).collect(),
        time_zone: node_system::facts::time_zone(),
        program: program.map_err(|error| Failure::new(Exit::Failed, error.to_string()))?,
    })
}

/// The exit code is 1 if the files have a mistake.
fn report(
    file: &Path,
    import: io::Result<Import>,
    noun: &str,
    advice: Option<&str>,
    shown: Shown,
) -> Result<u8, Failure> {
    let import = import.map_err(|error| {
        let exit =
            if error.kind() == io::ErrorKind::NotFound { Exit::NotFound } else { Exit::Failed };
        Failure::new(exit, format!("{}: {error}", file.display()))
    })?;
    let mut answer = serde_json::json!(import);
    answer["schema"] = SCHEMA.into();
    format::show(shown, &answer, || import.documents.clone())?;
    for note in &import.notes {
        format::message(&note.to_string());
    }
    format::message(&format!(
        "translated {} of {}",
        import.translated,
        counted(import.found, noun)
    ));
    if let Some(advice) = advice.filter(|_| !import.documents.is_empty()) {
        format::message(advice);
    }
    let has_mistakes = import.notes.iter().any(|note| note.kind == NoteKind::Mistake);
    Ok(if has_mistakes { Exit::Failed } else { Exit::Done }.code())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    fn names(text: &str) -> BTreeSet<String> {
        let tables: toml::Table = text.parse().unwrap();
        let all = ["check", "runbook"].into_iter().filter_map(|kind| tables.get(kind)?.as_array());
        all.flatten().map(|one| one["name"].as_str().unwrap().to_owned()).collect()
    }

    #[test]
    fn import_takes_no_name_of_a_shipped_recipe() {
        let folder = tempfile::tempdir().unwrap();
        let recipes = node_recipes::load(Some(folder.path())).unwrap();
        let taken = BTreeSet::from_iter(recipes.iter().flat_map(|one| names(&one.example().text)));
        let file = folder.path().join("nrpe.cfg");
        let commands = taken.iter().map(|name| format!("command[{name}]=/a\n"));
        std::fs::write(&file, String::from_iter(commands)).unwrap();
        let imported = names(&node_import::nrpe(&file, &Labels::default()).unwrap().documents);
        assert_eq!(imported.len(), taken.len());
        assert_eq!(imported.intersection(&taken).next(), None, "add it to RECIPES in node/import");
    }
}
