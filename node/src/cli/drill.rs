//! `hearten drill`: prints the surprises, each with its remedy.

use super::{
    arguments::DrillOptions,
    documents,
    format::{self, table},
    live_mesh::{self, failed},
    session::Session,
};
use node_api::{Exit, Failure, Request, views::SCHEMA};
use protocol::{
    drill_report::{DrillReport, Surprise, Warning},
    text::counted,
    trigger::description::shortened,
    types::time::Timestamp,
};
use serde_json::json;
use std::{collections::BTreeMap, io::Write, path::Path};
use what_if::{
    catalog::Catalog,
    drill::{Drill, Loss, Stop},
    mesh::Mesh,
};

const CHECKS_NAMED_MAX: usize = 5;

/// Returns exit code 7 if there is a surprise or a mistake.
pub(super) fn run(session: &Session, options: DrillOptions) -> Result<u8, Failure> {
    let DrillOptions { documents: paths, host, within, tests, shown } = options;
    if let Some(path) = tests.as_ref().filter(|path| path.exists()) {
        return Err(Failure::new(
            Exit::Conflict,
            format!("{} exists: name a new file", path.display()),
        ));
    }
    let files = if paths.is_empty() {
        None
    } else {
        Some(Catalog::default().with(&documents::read(&paths)?).map_err(failed)?)
    };
    let (mut mesh, catalog, now, live) = match (live_mesh::read(session), files) {
        (Ok((mesh, catalog, view)), None) => (mesh, catalog, view.now, Some(view)),
        (Ok((mut mesh, _, view)), Some(files)) => {
            mesh.relabel(files.hosts());
            for (name, _) in files.hosts().filter(|(name, _)| mesh.host(name).is_none()) {
                format::message(&format!(
                    "note: {name} has not joined the mesh, so the drill leaves it out"
                ));
            }
            (mesh, files, view.now, None)
        }
        // A laptop that can't reach its mesh must not report on another one.
        (Err(failure), Some(files))
            if failure.exit_code == Exit::Unavailable && !session.is_remote() =>
        {
            (planned(&files)?, files, clock(), None)
        }
        (Err(failure), _) => return Err(failure),
    };
    mesh.add_name_labels(&catalog);
    let drill = Drill { mesh: &mesh, catalog: &catalog, now, within };
    let mut end = Exit::Done;
    let surprises = if let Some(host) = host {
        mesh.host(&host).ok_or_else(|| {
            Failure::not_found(format!(
                "there is no host \"{host}\": name a host of the mesh, or without a mesh, one of your files"
            ))
        })?;
        let loss = drill.lose(&host, live.is_some_and(|view| view.is_frozen)).map_err(failed)?;
        format::show(shown, &with_schema(&loss), || timeline(&loss))?;
        Vec::from_iter(loss.surprise)
    } else {
        let mut report = drill.run(&live_mesh::progress("faults are tried")).map_err(failed)?;
        report.revision = live.map(|view| view.revision);
        let stops = drill.stops(&live_mesh::progress("stops are tried")).map_err(failed)?;
        report.warnings = drill.warnings().map_err(failed)?;
        let mut answer = with_schema(&report);
        if report.warnings.iter().any(Warning::is_mistake) {
            end = Exit::Degraded;
        }
        answer["stops"] = json!(stops);
        format::show(shown, &answer, || text(&report) + &about_stops(&stops))?;
        if report.revision.is_some()
            && let Err(failure) = session.ask(Request::KeepDrill { report: report.clone() })
        {
            format::message(&format!("warning: the web pages don't show this result: {failure}"));
        }
        report.surprises
    };
    match tests {
        _ if surprises.is_empty() => {
            tests.inspect(|path| {
                format::message(&format!(
                    "there is no surprise, so {} was not written",
                    path.display()
                ))
            });
            return Ok(end.code());
        }
        Some(path) => write_tests(&path, &surprises)?,
        None => format::message(
            "\n--tests FILE writes a test for each surprise, which `hearten test` shows step by step",
        ),
    }
    Ok(Exit::Degraded.code())
}

fn clock() -> Timestamp {
    let since = std::time::UNIX_EPOCH.elapsed().unwrap_or_default();
    Timestamp::default().plus(since)
}

fn planned(files: &Catalog) -> Result<Mesh, Failure> {
    let mesh = Mesh::planned(files.hosts());
    if mesh.hosts.is_empty() {
        return Err(Failure::unavailable(
            "no agent is running here, and the files describe no host: add `[[host]]` documents, or run `hearten connect`",
        ));
    }
    let voters: Vec<&str> = mesh.voters().map(|host| host.name.as_str()).collect();
    format::message(&format!(
        "no agent is running here: the drill takes the {} of the files, with the voters {}",
        counted(mesh.hosts.len(), "host"),
        voters.join(", ")
    ));
    Ok(mesh)
}

fn with_schema(answer: &impl serde::Serialize) -> serde_json::Value {
    let mut answer = json!(answer);
    answer["schema"] = SCHEMA.into();
    answer
}

fn write_tests(path: &Path, surprises: &[Surprise]) -> Result<(), Failure> {
    let test = |one: &Surprise| {
        format!(
            "# {}\n# Remedy: {}\n{}",
            table::one_line(&one.effect),
            table::one_line(&one.remedy),
            one.test
        )
    };
    let text = surprises.iter().map(test).collect::<Vec<_>>().join("\n");
    std::fs::File::create_new(path)
        .and_then(|mut file| file.write_all(text.as_bytes()))
        .map_err(node_setup::SetupError::file(path))?;
    format::message(&format!(
        "\n{} has {}: run `hearten test` on it and on your documents",
        path.display(),
        counted(surprises.len(), "test")
    ));
    Ok(())
}

fn surprise(one: &Surprise) -> String {
    let (count, named) = (
        one.other_checks.len(),
        one.other_checks.iter().take(CHECKS_NAMED_MAX).map(String::as_str),
    );
    let more = if count > CHECKS_NAMED_MAX {
        format!(" and {} more", count - CHECKS_NAMED_MAX)
    } else {
        String::new()
    };
    let others = (count > 0).then(|| {
        table::wrapped(
            &format!("also for {}{more}", named.collect::<Vec<_>>().join(", ")),
            "    ",
            "    ",
        )
    });
    format!(
        "\n{}{}{}{}",
        table::wrapped(&one.fault, "", "  "),
        table::wrapped(&one.effect, "    ", "    "),
        others.unwrap_or_default(),
        table::wrapped(&one.remedy, "    → ", "      ")
    )
}

fn warning(one: &Warning) -> String {
    let remedy = table::wrapped(&one.remedy, "    → ", "      ");
    format!("\n{}{remedy}", table::wrapped(&one.effect, "", "  "))
}

fn text(report: &DrillReport) -> String {
    let warnings = &report.warnings;
    let count = (!warnings.is_empty()).then(|| format!(", {}", counted(warnings.len(), "warning")));
    let skipped: String =
        report.skipped.iter().map(|line| table::wrapped(line, "  ", "    ")).collect();
    let title = if skipped.is_empty() { "" } else { "\nnot tried:\n" };
    format!(
        "{}{}\n{}{}{title}{skipped}",
        report.summary(),
        count.unwrap_or_default(),
        report.surprises.iter().map(surprise).collect::<String>(),
        warnings.iter().map(warning).collect::<String>()
    )
}

fn about_stops(stops: &[Stop]) -> String {
    let outcome = |stop: &Stop| match (&stop.undone_by, stop.is_reported) {
        (Some(_), _) => "a runbook starts it again, unless you add `service` to the check",
        (None, true) => "it stays stopped, and a person is notified",
        (None, false) => "it stays stopped, and no one is notified",
    };
    let mut checks = BTreeMap::<_, Vec<String>>::new();
    stops
        .iter()
        .for_each(|stop| checks.entry(outcome(stop)).or_default().push(stop.check.to_string()));
    let lines = checks.into_iter().map(|(outcome, names)| {
        table::wrapped(&format!("{outcome}: {}", shortened(names.into_iter())), "  ", "    ")
    });
    let title = if stops.is_empty() { "" } else { "\nif an admin stops a service:\n" };
    title.to_owned() + &lines.collect::<String>()
}

fn timeline(loss: &Loss) -> String {
    let lines = loss.timeline.iter().map(|(at, text)| {
        table::wrapped(text.trim_start_matches("given: "), &format!("{at:>8}  "), "          ")
    });
    let result = loss
        .surprise
        .as_ref()
        .map_or_else(|| format!("\n{}", table::wrapped(&loss.result, "", "")), surprise);
    format!("if {} dies now (minutes:seconds):\n{}{result}", loss.host, lines.collect::<String>())
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::document::bundle::Source;

    #[test]
    #[ignore = "slow"]
    fn recipes_have_no_surprise_in_a_well_built_mesh() {
        let recipes = node_recipes::load(Some(tempfile::tempdir().unwrap().path())).unwrap();
        let notifiers = ["pager", "mail"].map(|name| format!("[[notifier]]\nname = \"{name}\"\nkind = \"ntfy\"\nurl = \"https://ntfy.example/a\"\n"));
        let hosts = (0..6)
            .map(|n| format!("[[host]]\nname = \"h{n}\"\nlabels = {{ zone = \"z{}\" }}\n", n % 3));
        let own = Source {
            file: "mesh.toml".to_owned(),
            text: notifiers.into_iter().chain(hosts).collect(),
        };
        let sources: Vec<Source> =
            recipes.iter().map(node_recipes::Recipe::example).chain([own]).collect();
        let catalog = Catalog::default().with(&sources).unwrap();
        let drill = Drill {
            mesh: &Mesh::planned(catalog.hosts()),
            catalog: &catalog,
            now: clock(),
            within: what_if::drill::WITHIN,
        };
        let report = drill.run(&|_, _| {}).unwrap();
        assert_eq!(drill.warnings().unwrap(), []);
        assert!(
            report.surprises.is_empty() && report.repaired > 20 && report.notified > 20,
            "{}",
            text(&report)
        );
    }
}
