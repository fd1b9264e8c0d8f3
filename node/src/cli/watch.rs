//! `hearten watch`: adds a service, its health address or a site.

use super::{
    arguments::later_commands::WatchOptions, discover, documents, format, session::Session,
};
use node_api::{Exit, Failure, Query, views::full_status::FullStatus};
use node_recipes::watch;
use protocol::document::spec::ServiceName;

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
