//! Sends a resource once, after its next change (long polling), or after every change (server-sent
//! events).
//!
//! All clients that watch the same URL share one task that renders it. So 200 open pages cost hardly
//! more than one, and nothing runs while no page is open.

use super::{
    from_hosts::FromHosts,
    resource::{Parameters, Resource, has},
};
use crate::{backend::Backend, error::ApiError, service_hosts::ServiceHosts};
use axum::{
    http::{HeaderMap, StatusCode, Uri, header},
    response::{
        IntoResponse, Response, Sse,
        sse::{Event, KeepAlive},
    },
};
use futures::{StreamExt, stream};

use parking_lot::Mutex;
use protocol::{
    agent::Agent,
    types::time::{Now, parse_span},
};
use std::{
    collections::BTreeMap,
    convert::Infallible,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::{
    sync::{Semaphore, watch},
    time::{sleep, timeout},
};

/// How many clients can wait for changes. The other connections stay free for alerts.
const WATCHERS_MAX: usize = 240;

/// How often a resource is rendered without a new log entry. Gossip and time change it, too.
const REFRESH: Duration = Duration::from_secs(1);

/// The shortest time between two updates. It combines the log entries of one repair.
const PAUSE: Duration = Duration::from_millis(200);

const WAIT_MAX: Duration = Duration::from_secs(300);

pub(super) type Render = fn(&Agent, Now, &Uri, &FromHosts) -> Result<Resource, ApiError>;

pub(super) struct Live {
    backend: Arc<dyn Backend>,
    pub(super) hosts: Arc<dyn ServiceHosts>,
    watched: Mutex<BTreeMap<String, watch::Sender<Arc<Resource>>>>,
    watchers: Arc<Semaphore>,
    /// When the next reader may lock the agent.
    next_turn: Arc<tokio::sync::Mutex<Instant>>,
    /// Only one update waits for its turn, so that open pages cannot delay new requests.
    updating: tokio::sync::Mutex<()>,
}

impl Live {
    pub(super) fn new(backend: Arc<dyn Backend>, hosts: Arc<dyn ServiceHosts>) -> Self {
        let watchers = Arc::new(Semaphore::new(WATCHERS_MAX));
        Self {
            backend,
            hosts,
            watched: Mutex::default(),
            watchers,
            updating: ().into(),
            next_turn: Arc::new(Instant::now().into()),
        }
    }

    /// Reads from the agent. Readers take turns, and lock it for at most a third of the time, so that
    /// they cannot keep it from repairing.
    pub(super) async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&Agent, Now) -> T + Send + 'static,
    ) -> Result<T, ApiError> {
        let mut turn = Arc::clone(&self.next_turn).lock_owned().await;
        tokio::time::sleep_until((*turn).into()).await;
        let backend = Arc::clone(&self.backend);
        let reading = tokio::task::spawn_blocking(move || {
            let began = Instant::now();
            let result = read(&backend.agent(), backend.now());
            *turn = began + began.elapsed() * 3;
            result
        });
        reading
            .await
            .map_err(|error| ApiError::new(StatusCode::INTERNAL_SERVER_ERROR, error.to_string()))
    }

    async fn render(&self, render: Render, uri: Uri) -> Result<Arc<Resource>, ApiError> {
        self.backend.refresh_health().await;
        let is_first = uri.path() == "/" && super::pages::is_empty(&self.backend.agent());
        let found = FromHosts::gather(&*self.backend, &*self.hosts, &uri, is_first).await;
        self.read(move |agent, now| render(agent, now, &uri, &found)).await?.map(Arc::new)
    }

    pub(super) async fn respond(
        self: &Arc<Self>,
        render: Render,
        uri: Uri,
        request: &HeaderMap,
    ) -> Result<Response, ApiError> {
        let wait =
            Parameters::read(uri.query().unwrap_or_default()).optional("wait", parse_span)?;
        let current = self.render(render, uri.clone()).await?;
        let wants_events = has(request, header::ACCEPT, "text/event-stream");
        let wait = wait.filter(|_| current.is_known(request));
        if !wants_events && wait.is_none() {
            return Ok(current.respond(request));
        }
        let permit = Arc::clone(&self.watchers).try_acquire_owned().map_err(|_full| {
            let why = format!("{WATCHERS_MAX} clients wait for changes already: use another host");
            ApiError::new(StatusCode::SERVICE_UNAVAILABLE, why)
        })?;
        let mut versions = self.watch(render, uri, current);
        if let Some(wait) = wait {
            // After the time limit, the answer says that nothing has changed.
            drop(timeout(wait.min(WAIT_MAX), versions.wait_for(|it| !it.is_known(request))).await);
            return Ok(versions.borrow().respond(request));
        }
        versions.mark_changed();
        let start = (versions, None::<Arc<Resource>>, permit);
        let events = stream::unfold(start, async |(mut versions, sent, permit)| {
            versions.changed().await.ok()?;
            let current = Arc::clone(&versions.borrow_and_update());
            Some((
                stream::iter(changed_parts(&current, sent.as_deref())),
                (versions, Some(current), permit),
            ))
        });
        let events =
            Sse::new(events.flatten().map(Ok::<_, Infallible>)).keep_alive(KeepAlive::default());
        // Otherwise, nginx holds the events back.
        Ok(([("x-accel-buffering", "no")], events).into_response())
    }

    fn watch(
        self: &Arc<Self>,
        render: Render,
        uri: Uri,
        current: Arc<Resource>,
    ) -> watch::Receiver<Arc<Resource>> {
        let mut watched = self.watched.lock();
        let versions = watched.entry(uri.to_string()).or_insert_with(|| {
            tokio::spawn(Arc::clone(self).keep_current(render, uri));
            watch::Sender::new(Arc::clone(&current))
        });
        publish(versions, current);
        versions.subscribe()
    }

    /// Renders a URL again and again, until its last client has left or it no longer exists.
    async fn keep_current(self: Arc<Self>, render: Render, uri: Uri) {
        let (key, mut applied) = (uri.to_string(), self.backend.applied());
        applied.mark_changed();
        loop {
            sleep(PAUSE).await;
            drop(timeout(REFRESH - PAUSE, applied.changed()).await);
            let _updating = self.updating.lock().await;
            let rendered = self.render(render, uri.clone()).await;
            let mut watched = self.watched.lock();
            match (watched.get(&key), rendered) {
                (Some(versions), Ok(next)) if !versions.is_closed() => publish(versions, next),
                _ => return drop(watched.remove(&key)),
            }
        }
    }
}

fn publish(versions: &watch::Sender<Arc<Resource>>, next: Arc<Resource>) {
    versions.send_if_modified(|known| std::mem::replace(known, next).parts != known.parts);
}

fn changed_parts(current: &Resource, sent: Option<&Resource>) -> Vec<Event> {
    let parts =
        current.parts.iter().filter(|part| sent.is_none_or(|sent| !sent.parts.contains(part)));
    // The output of a step can contain carriage returns, which would end a line of the event.
    parts.map(|part| Event::default().data(part.replace('\r', ""))).collect()
}
