//! `hearten watch`: adds a service, its health address or a site. `hearten unwatch` removes them.

use super::{
    arguments::later_commands::{UnwatchOptions, WatchOptions},
    discover, documents, format,
    ignore::is_name_of,
    session::Session,
};
use node_api::{Exit, Failure, Query, views::full_status::FullStatus};
use node_recipes::watch;
use protocol::document::{
    bundle::Source,
    source_text::removal,
    spec::{ProbeSpec, ServiceName},
};

pub(super) fn run(session: &Session, options: WatchOptions) -> Result<(), Failure> {
    let WatchOptions { subject, health, change } = options;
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
    UnwatchOptions { name, change }: UnwatchOptions,
) -> Result<(), Failure> {
    let (operator, existing) = (documents::author(session, &change)?, discover::existing(session)?);
    let typed = name.trim_start_matches("container:");
    let checks = Vec::from_iter(existing.checks().filter(|check| {
        let url =
            if let ProbeSpec::Http(http) = &check.probe { Some(http.url.as_str()) } else { None };
        let names = [Some(check.name.as_str()), url, check.items().map(|it| it.pattern)];
        names.into_iter().flatten().any(|it| is_name_of(typed, it))
    }));
    let added = existing.documents.iter().filter(|(key, it)| {
        it.file.starts_with("watched/") && checks.iter().any(|check| check.name == key.name)
    });
    let text = String::from_iter(added.map(|(key, _)| removal(key)));
    if let Some(check) = checks.first().filter(|_| text.is_empty()) {
        return Err(Failure::not_found(format!(
            "check/{} is from a recipe or your files: see `hearten help delete`, or `hearten ignore --help`",
            check.name
        )));
    }
    if text.is_empty() {
        return Err(Failure::not_found(format!(
            "`hearten watch` has added nothing for \"{name}\"; to leave a service alone, see `hearten ignore --help`"
        )));
    }
    documents::apply_sources(
        session,
        operator,
        vec![Source { file: "unwatch".to_owned(), text }],
        Vec::new(),
        change,
    )
}
