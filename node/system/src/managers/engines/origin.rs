//! Remembers where each container has come from, and collects the facts about its removal.

use super::{
    ContainerError,
    answers::Details,
    client::Engine,
    listing::{self, Containers},
};
use crate::{
    HostResult,
    facts::{FRESH, Facts},
};
use protocol::types::time::Timestamp;
use protocol_watch::{
    Files, ServiceId, ServiceKind, life::expectations::ContainerOrigin, looks::RemovalFacts,
};
use reqwest::Method;
use std::{io, time::UNIX_EPOCH};

/// Such as `registry:5000/shop` for `registry:5000/shop:1.2@sha256:…`.
fn repository_of(image: &str) -> &str {
    let name = image.split('@').next().unwrap_or(image);
    name.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')).map_or(name, |it| it.0)
}

fn of(details: &Details) -> ContainerOrigin {
    let compose = details.project().zip(details.label("com.docker.compose.service"));
    ContainerOrigin {
        created: Timestamp::from_rfc3339(&details.created).unwrap_or_default(),
        repository: repository_of(&details.config.image).to_owned(),
        compose: compose.map(|(project, service)| (project.to_owned(), service.to_owned())),
        networks: details.networks().map(|(name, _)| name.clone()).collect(),
        command: details.start_of_project(),
        has_visitors: !details.published_ports().is_empty(),
        ..ContainerOrigin::default()
    }
}

/// The labels can name files that only another container has, as those of Portainer do.
pub(super) async fn refreshed(known: ContainerOrigin, details: &Details) -> ContainerOrigin {
    let mut found = of(details);
    if known.created == found.created {
        // An earlier release may have left out options of the command.
        return ContainerOrigin { is_lost: false, command: found.command, ..known };
    }
    found.has_visitors |= known.has_visitors;
    for path in details.compose_files() {
        if tokio::fs::metadata(path).await.is_ok() {
            found.files.push(path.to_owned());
        }
    }
    found
}

/// Removing the first file ends a project. Any other one may be an override that is no longer needed.
async fn state_of_files(origin: &ContainerOrigin) -> Files {
    let mut state = Files::Same;
    for (place, path) in origin.files.iter().enumerate() {
        let edited = tokio::fs::metadata(path).await.and_then(|it| it.modified());
        state =
            state.max(match edited.map(|at| at.duration_since(UNIX_EPOCH).unwrap_or_default()) {
                Ok(at) if Timestamp::default().plus(at) <= origin.created => Files::Same,
                Err(error) if place == 0 && error.kind() == io::ErrorKind::NotFound => Files::Gone,
                Ok(_) | Err(_) => Files::Edited,
            });
    }
    state
}

async fn has_lost_network(
    id: &ServiceId,
    origin: &ContainerOrigin,
) -> Result<bool, ContainerError> {
    let ServiceKind::Container(socket) = &id.kind else { return Ok(false) };
    let engine = Engine(socket.into());
    for name in &origin.networks {
        if engine.call(Method::GET, &format!("/networks/{name}")).await?.is_none() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// For a container that should run, but no longer exists.
pub async fn removal_facts(facts: &Facts, id: &ServiceId) -> HostResult<RemovalFacts> {
    let (origin, all) =
        (facts.services().get(id).expected.origin, listing::all(facts, FRESH).await);
    let all = all.as_ref().as_ref()?;
    // The list may still have it.
    let running = all.iter().filter(|it| it.details.runs() && it.id() != *id);
    Ok(RemovalFacts {
        running: running.map(|it| of(&it.details)).collect(),
        files: state_of_files(&origin).await,
        has_lost_network: has_lost_network(id, &origin).await?,
        command: command_for(&origin, all),
    })
}

/// The command that creates a removed container again. It leaves all containers that exist as they are.
fn command_for(origin: &ContainerOrigin, all: &Containers) -> Option<String> {
    let (up, (project, service)) = origin.command.as_ref().zip(origin.compose.as_ref())?;
    if all.iter().any(|it| it.details.project() == Some(project) && it.details.runs()) {
        Some(format!("{up} --no-recreate --no-deps {}", shlex::try_quote(service).ok()?))
    } else {
        Some(format!("{up} --no-recreate"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use listing::examples::{containers, service};

    #[test]
    fn command_creates_only_the_removed_container_while_its_project_runs() {
        let compose = Some(("shop".to_owned(), "app".to_owned()));
        let origin =
            ContainerOrigin { compose, command: Some("up".to_owned()), ..Default::default() };
        for (project, expected) in
            [("shop", "up --no-recreate --no-deps app"), ("wiki", "up --no-recreate")]
        {
            let all = containers(&[service(project, "db", "172.18.0.2", &[])]);
            assert_eq!(command_for(&origin, &all).unwrap(), expected);
        }
    }

    #[test]
    fn repository_has_neither_tag_nor_digest() {
        for image in ["hub:5000/shop", "hub:5000/shop:1.2", "hub:5000/shop:1@sha256:00"] {
            assert_eq!(repository_of(image), "hub:5000/shop");
        }
    }

    #[tokio::test]
    async fn files_are_compared_with_the_creation_of_the_container() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let (files, later) =
            (vec![file.path().display().to_string()], std::time::Duration::from_secs(9));
        let old = ContainerOrigin { files, ..ContainerOrigin::default() };
        let new = ContainerOrigin {
            created: crate::facts::service_memory::wall_clock().plus(later),
            ..old.clone()
        };
        assert_eq!(
            [state_of_files(&old).await, state_of_files(&new).await],
            [Files::Edited, Files::Same]
        );
        drop(file);
        assert_eq!(state_of_files(&new).await, Files::Gone);
    }
}
