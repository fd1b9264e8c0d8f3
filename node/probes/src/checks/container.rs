//! The `container` check: a container must run, and be healthy if it has a health check.

use node_system::{
    facts::Facts,
    managers::engines::{
        self, Container, ContainerError,
        service::{record, status},
    },
};
use protocol::{
    document::{Check, spec::ContainerSpec},
    types::verdict::Verdict,
};
use protocol_watch::{Finding, looks::Look};

pub(super) async fn probe(facts: &Facts, check: &Check, probe: &ContainerSpec) -> Finding {
    let (name, socket) = (&probe.name, probe.socket.as_deref());
    let look = |id, status| {
        let is_watched = check.watched_service().is_some();
        facts.services().look(&check.name, &id, Look::ContainerStatus { status, is_watched })
    };
    let found = async {
        let container = Container::find(name, socket).await?;
        record(facts, &container).await?;
        Ok(look(container.id(), Some(status(facts, &container).await?)))
    };
    found.await.unwrap_or_else(|error: ContainerError| {
        let ids = if let ContainerError::Missing(_) = error {
            engines::ids(name, socket)
        } else {
            Vec::new()
        };
        let worst =
            ids.into_iter().map(|id| look(id, None)).max_by_key(|it| it.verdict == Verdict::Fail);
        worst.unwrap_or_else(|| Finding::new(Verdict::Unknown, error.to_string()))
    })
}
