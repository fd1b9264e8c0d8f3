//! `hearten watch`: adds a service, its health address or a site. `hearten unwatch` removes them.

use super::{
    arguments::{UnwatchOptions, WatchOptions},
    discover, documents, format,
    session::Session,
};
use node_api::{
    Exit, Failure, Query,
    views::{full_status::FullStatus, service_names::is_name_of},
};
use node_recipes::{is_of_recipe, watch};
use protocol::document::{
    Check, Document, Probe,
    bundle::Source,
    source_text::{Written, removal},
    spec::ServiceName,
};

pub(super) fn run(session: &Session, options: WatchOptions) -> Result<(), Failure> {
    let WatchOptions { subject, health, change, .. } = options;
    let usage = |why: String| Failure::new(Exit::Usage, why);
    let operator = documents::author(session, &change)?;
    let (existing, status) =
        (discover::existing(session)?, session.ask_for::<FullStatus>(Query::Status)?);
    let sources = if subject.contains("://") {
        if health.is_some() {
            return Err(usage("name one site, or a service and its address".to_owned()));
        }
        vec![watch::site(&subject, status.mesh.hosts.len(), &existing).map_err(usage)?]
    } else {
        let known =
            |name: &str| status.services().iter().find(|one| !one.is_site && one.name == name);
        let unit = ServiceName::unit(&subject);
        let service = match subject.strip_prefix("container:") {
            Some(name) => ServiceName::Container(name.to_owned()),
            None if known(unit.as_str()).is_none() && known(&subject).is_some() => {
                ServiceName::Container(subject.clone())
            }
            None => unit,
        };
        let (name, sources) = (
            service.as_str(),
            watch::service(&service, health.as_deref(), &existing).map_err(usage)?,
        );
        format::message(&match known(name) {
            Some(row) => format!("{name} is {}", row.summary()),
            None => format!(
                "warning: no host has reported {name} yet; check the name, and write container:NAME for a container"
            ),
        });
        if sources.is_empty() {
            format::message(&format!(
                "The recipes cover it wherever it runs. To ask it too, add its address: `hearten watch {subject} URL`"
            ));
            return Ok(());
        }
        sources
    };
    documents::apply_sources(session, operator, sources, Vec::new(), change)
}

pub(super) fn end(
    session: &Session,
    UnwatchOptions { name, change, .. }: UnwatchOptions,
) -> Result<(), Failure> {
    let (operator, existing) = (documents::author(session, &change)?, discover::existing(session)?);
    let typed = name.trim_start_matches("container:");
    let is_meant = |check: &Check| {
        let url = if let Probe::Http(http) = &check.probe { Some(http.url.as_str()) } else { None };
        let names = [
            Some(check.name.as_str()),
            url,
            check.probe.item(),
            check.items().map(|it| it.pattern),
        ];
        match typed.strip_prefix("check/") {
            Some(exact) => check.name.as_str() == exact,
            None => names.into_iter().flatten().any(|it| is_name_of(typed, it)),
        }
    };
    let (mut checks, mut own) = (Vec::new(), Vec::new());
    for (key, one) in &existing.documents {
        if !is_of_recipe(one) && one.document.as_check().is_some_and(is_meant) {
            if is_watched(one) { checks.push(key) } else { own.push(key) }
        }
    }
    // Undoing a `watch` leaves the user's own checks alone.
    if checks.is_empty() {
        if let [first, _, ..] = own[..] {
            let all = Vec::from_iter(own.iter().map(ToString::to_string)).join(", ");
            let message =
                format!("\"{name}\" could mean {all}: name one, as in `hearten unwatch {first}`");
            return Err(Failure::new(Exit::Usage, message));
        }
        checks.append(&mut own);
    }
    if checks.is_empty() {
        return Err(Failure::not_found(format!(
            "you have added no check for \"{name}\"; if a recipe watches it, see `hearten ignore --help`"
        )));
    }
    let removed = Vec::from_iter(existing.documents.iter().filter(|(key, one)| {
        let Document::Runbook(runbook) = &one.document else { return checks.contains(key) };
        runbook.on.check().is_some_and(|on| checks.iter().any(|check| check.name == on.base()))
    }));
    let text = String::from_iter(removed.iter().map(|(key, _)| removal(key)));
    let sources = vec![Source { file: "unwatch".to_owned(), text }];
    documents::apply_sources(session, operator, sources, Vec::new(), change)?;
    for (key, one) in removed.iter().filter(|(_, one)| !is_watched(one)) {
        format::message(&format!(
            "also delete {key} from your files (it was first applied from {}), or the next `hearten apply` brings it back",
            one.file
        ));
    }
    for key in own {
        format::message(&format!("your {key} stays; `hearten unwatch {key}` removes it"));
    }
    Ok(())
}

fn is_watched(document: &Written) -> bool {
    document.file.starts_with("watched/")
}
