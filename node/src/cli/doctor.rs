//! `hearten doctor`: runs all examinations, and prints their findings.

use super::{
    arguments::DoctorOptions,
    format::{self, age, concerns::describe},
    risks,
    session::Session,
};
use crate::doctor::{addresses, bundle, files};
use node_api::{
    Exit, Failure, Request,
    concern::{Area, Concern, Level, edit},
    views::{envelope::SCHEMA, risks::RisksView},
};
use node_disk::durable_file::{PRIVATE, write_durably};
use node_setup::{SetupError, config::Config, data_dir};
use serde_json::json;
use std::collections::BTreeSet;

/// The exit code is 7 if there is a problem. Warnings and risks don't change it.
pub(super) fn run(session: &Session, options: &DoctorOptions) -> Result<u8, Failure> {
    let (bundle, shown) = (options.bundle.as_deref(), options.shown);
    if options.before_reboot {
        return risks::before_reboot(session, shown);
    } else if let Some(path) = bundle.filter(|path| path.symlink_metadata().is_ok()) {
        let message = format!("{} exists: delete it, or name a new file", path.display());
        return Err(Failure::new(Exit::Conflict, message));
    }
    let mut findings = examine(session)?;
    let troubled: BTreeSet<Area> =
        findings.iter().filter(|one| one.level != Level::Ok).map(|one| one.area).collect();
    findings.retain(|one| one.level != Level::Ok || !troubled.contains(&one.area));
    findings.sort_by_key(|one| one.area);
    let found = risks::of_mesh(session).unwrap_or_else(|why| RisksView {
        risks: Vec::new(),
        unchecked: vec![format!("the risks: {why}")],
    });
    let answer = json!({
        "schema": SCHEMA,
        "findings": findings,
        "risks": found.risks,
        "unchecked": found.unchecked,
    });
    format::show(shown, &answer, || {
        findings.iter().map(describe).chain([risks::text(&found)]).collect::<String>()
    })?;
    if let Some(path) = bundle {
        let (text, file) = (
            format!("{:#}\n", bundle::collect(session.data(), &findings, age::now())),
            path.display(),
        );
        write_durably(path, text.as_bytes(), PRIVATE).map_err(|error| {
            Failure::new(Exit::Failed, format!("cannot write {file}: {error}: name another file"))
        })?;
        format::message(&format!(
            "wrote {file}: it has no secrets, but the names and addresses of your hosts"
        ));
    }
    let has_problem = findings.iter().any(|one| one.level == Level::Problem);
    Ok(if has_problem { Exit::Degraded } else { Exit::Done }.code())
}

fn examine(session: &Session) -> Result<Vec<Concern>, Failure> {
    if session.is_remote() {
        format::message(
            "asking the hosts; run this command on one of them to examine its files too",
        );
        return session.ask_for(Request::Diagnose);
    }
    let data = session.data();
    let config = match Config::load(data) {
        Err(error @ (SetupError::NotAPeer { .. } | SetupError::File { .. })) => {
            return Err(error.into());
        }
        loaded => loaded,
    };
    format::message("examining this host, and asking the others");
    let mut findings = [files::permissions(data, config.as_ref().ok()), files::disk(data)].concat();
    match &config {
        Ok(config) => {
            findings.extend(addresses::settings(data, config));
            findings.push(addresses::certificate(config, age::now()));
        }
        Err(error) => findings.extend([
            Area::Settings
                .problem("hearten.toml has a mistake", edit(data_dir::config_path(data)))
                .because(error),
            Area::Certificates.skipped("this needs valid settings"),
        ]),
    }
    match session.ask_for::<Vec<Concern>>(Request::Diagnose) {
        Ok(of_agent) => findings.extend(of_agent),
        Err(failure) => {
            let command = "systemctl restart hearten; journalctl -u hearten -n 20";
            findings.push(Area::Agent.problem("it doesn't answer", command).because(failure));
            findings.extend(config.iter().flat_map(addresses::free_ports));
            findings.extend(
                [Area::Clocks, Area::Versions, Area::Notifiers]
                    .map(|area| area.skipped("this needs the agent")),
            );
        }
    }
    Ok(findings)
}
