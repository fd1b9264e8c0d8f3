//! `hearten ignore`: leaves a service alone on one host.

use super::{
    arguments::{IgnoreOptions, LabelChange},
    documents, format, host_changes,
    session::{Session, needs_host},
};
use node_api::{
    Exit, Failure, Query,
    views::{PeerRow, PeerView, full_status::FullStatus, service_names::is_name_of},
};
use protocol::{
    document::{bundle::Source, problem::did_you_mean},
    formats::ignored,
    types::{format::Format, id::LABEL_BYTES_MAX},
};
use std::collections::BTreeSet;
use toml_edit::{Item, value};

pub(super) fn run(session: &Session, options: IgnoreOptions) -> Result<(), Failure> {
    let IgnoreOptions { name, host, undo, change } = options;
    if host.is_none() && session.is_remote() {
        return Err(needs_host());
    }
    if !change.dry_run
        && session.lacks_key(&change.key)
        && let Ok(own) = session.own_name()
        && let Ok(name) = shlex::try_quote(&name)
    {
        return Err(key_is_elsewhere(&name, host.as_deref().unwrap_or(&own), undo, change.propose));
    }
    let (operator, status) =
        (documents::author(session, &change)?, session.ask_for::<FullStatus>(Query::Status)?);
    super::upgrade::require_upgraded(status.mesh.format)?;
    let PeerView { row: host, checks, .. } =
        session.ask_for(Query::Peer { name: host.unwrap_or_else(|| status.mesh.own.clone()) })?;
    let checks = checks
        .iter()
        .map(|it| it.name.as_str())
        .flat_map(|it| [it, it.split_once(':').map_or(it, |(_, item)| item)]);
    let mut known = host.ignored_names();
    if !undo {
        // A row names only a few of its hosts.
        let may_run_here = status.services().iter().filter(|it| {
            !it.is_site
                && (it.host_count() > it.hosts.len()
                    || it.hosts.iter().any(|one| one.host == host.name))
        });
        known.extend(may_run_here.map(|it| it.name.as_str()).chain(checks));
        // `hearten doctor` also shows a risk that is too young for a report.
        let is_risk = name
            .strip_prefix("risk-")
            .is_some_and(|it| it.len() == 8 && u32::from_str_radix(it, 16).is_ok());
        known.extend(is_risk.then_some(name.as_str()));
    }
    let meant = BTreeSet::from_iter(known.iter().copied().filter(|it| is_name_of(&name, it)));
    if meant.is_empty() {
        let hint = did_you_mean(&name, known).unwrap_or_else(|| {
            format!(
                "see `hearten host show {}`, add --host, or end a watch with `hearten unwatch`",
                host.name
            )
        });
        let verb = if undo { "ignore" } else { "watch" };
        return Err(Failure::not_found(format!("{} doesn't {verb} \"{name}\"; {hint}", host.name)));
    }
    let source = edited(session, &host, (&meant, undo), Format(status.mesh.format))?;
    let is_final = operator.is_some() && !change.propose;
    documents::apply_sources(session, operator, vec![source], Vec::new(), change)?;
    if is_final && !undo {
        let name = shlex::try_quote(&name)
            .map_err(|error| Failure::new(Exit::Usage, error.to_string()))?;
        format::message(&format!(
            "To watch it again: `hearten ignore {name} --host {} --undo`",
            host.name
        ));
    }
    Ok(())
}

fn key_is_elsewhere(name: &str, host: &str, undo: bool, propose: bool) -> Failure {
    let undo = if undo { " --undo" } else { "" };
    let propose = if propose { " --propose" } else { "" };
    let message = format!(
        "there is no operator's key here: it is usually on the host that founded the mesh, so run this there:\n  hearten ignore {name} --host {host}{undo}{propose}"
    );
    Failure::new(Exit::NotAllowed, message)
}

/// The document of the host, with these names or without them.
fn edited(
    session: &Session,
    host: &PeerRow,
    (names, undo): (&BTreeSet<&str>, bool),
    format: Format,
) -> Result<Source, Failure> {
    let new = Vec::from_iter(
        names.iter().copied().filter(|it| !undo && !host.ignored_names().contains(it)),
    );
    let ended =
        ignored::in_labels(&host.labels).filter(|(_, name)| undo && names.contains(name.as_str()));
    let mut labels =
        Vec::from_iter(ended.map(|(key, _)| LabelChange { key: key.clone(), value: None }));
    if let Some(free) = ignored::free_labels(&host.labels, format) {
        if new.iter().any(|it| it.len() > LABEL_BYTES_MAX) {
            let message =
                format!("that name has more than {LABEL_BYTES_MAX} bytes: upgrade all hosts first");
            return Err(Failure::new(Exit::Usage, message));
        }
        labels.extend(
            new.iter()
                .zip(free)
                .map(|(name, key)| LabelChange { key, value: Some((*name).to_owned()) }),
        );
        return host_changes::with_labels(session, host, &labels);
    }
    host_changes::with_edit(session, &host.name, |table| {
        if !labels.is_empty() {
            host_changes::change_labels(table, host, &labels)?;
        }
        let mut all = table.get("ignore").and_then(Item::as_array).cloned().unwrap_or_default();
        all.retain(|it| !undo || it.as_str().is_none_or(|it| !names.contains(it)));
        all.extend(new);
        all.fmt();
        if all.is_empty() {
            table.remove("ignore")
        } else {
            table.insert("ignore", value(all))
        };
        Ok(())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn command_for_the_host_with_the_key_names_this_host() {
        let Failure { exit_code, message } = key_is_elsewhere("feed", "web-2", true, false);
        assert_eq!(exit_code, Exit::NotAllowed);
        assert!(message.ends_with("hearten ignore feed --host web-2 --undo"), "{message}");
    }
}
