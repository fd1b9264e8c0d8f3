//! The events of an engine, which show who has ended a container.
//!
//! Docker keeps only 256 events, and health checks fill them within minutes. So the agent listens, and keeps those
//! about ends. It asks the engine too, for the time in which it didn't listen.

use super::{ContainerError, answers::Event, client::Engine};
use jiff::Timestamp;
use parking_lot::Mutex;
use reqwest::Method;
use std::{
    collections::{BTreeMap, VecDeque},
    path::PathBuf,
    sync::atomic::{AtomicBool, Ordering::Relaxed},
    time::Duration,
};
use tokio::{sync::Notify, task::JoinHandle};

const ABOUT_ENDS: [&str; 6] = ["kill", "stop", "die", "died", "restart", "cleanup"];
/// An image may have lost its name. A build can do that without an event, but a new container follows.
const ABOUT_DEPLOYS: [&str; 5] = ["pull", "tag", "load", "import", "create"];
const KEPT_MAX: usize = 512;
const LINE_BYTES_MAX: usize = 1 << 20;

/// A proxy of the socket may refuse the stream, and Podman can run without events.
const AFTER_FAILURE: Duration = Duration::from_secs(600);

/// An open request keeps Podman's service alive. It must end now and then, so that an upgrade takes effect.
const STREAM_LASTS: Duration = Duration::from_secs(3_600);

static STREAMS: Mutex<BTreeMap<PathBuf, Stream>> = Mutex::new(BTreeMap::new());

static DEPLOY: Notify = Notify::const_new();
static WAS_PRUNED: AtomicBool = AtomicBool::new(false);

/// The IDs of the containers whose settings `docker update` has changed.
static UPDATED: Mutex<Vec<String>> = Mutex::new(Vec::new());

#[derive(Default)]
struct Stream {
    task: Option<JoinHandle<()>>,
    heard: VecDeque<Event>,
}

/// Call it after the engine has answered. The task never connects again, because that could start the engine.
pub(super) fn follow(engine: &Engine) {
    let mut streams = STREAMS.lock();
    let task = &mut streams.entry(engine.0.clone()).or_default().task;
    if task.as_ref().is_none_or(JoinHandle::is_finished) {
        let engine = engine.clone();
        *task = Some(tokio::spawn(async move {
            if let Ok(Err(error)) = tokio::time::timeout(STREAM_LASTS, listen(&engine)).await {
                tracing::info!(%error, "the events of an engine are only asked for");
                tokio::time::sleep(AFTER_FAILURE).await;
            }
        }));
    }
}

/// Ends at once if there was one since the last call.
pub(super) async fn next_deploy() {
    DEPLOY.notified().await;
}

/// Whether someone has pruned images since the last call.
pub(super) fn take_prune() -> bool {
    WAS_PRUNED.swap(false, Relaxed)
}

/// Whether this container was updated since the last call.
pub(super) fn take_update(id: &str) -> bool {
    UPDATED.lock().extract_if(.., |it| it == id).count() > 0
}

async fn listen(engine: &Engine) -> anyhow::Result<()> {
    let path = r#"/events?filters={"type":["container","image"]}"#;
    let (mut response, mut unread) =
        (engine.request(Method::GET, path).await?.error_for_status()?, Vec::new());
    // An engine that stops just breaks the connection.
    while let Ok(Some(chunk)) = response.chunk().await {
        unread.extend_from_slice(&chunk);
        while let Some(end) = memchr::memchr(b'\n', &unread) {
            let event: Event = serde_json::from_slice(unread.drain(..=end).as_slice())?;
            if ABOUT_DEPLOYS.contains(&event.action.as_str()) {
                DEPLOY.notify_one();
            } else if event.action == "prune" && event.kind == "image" {
                WAS_PRUNED.store(true, Relaxed);
                DEPLOY.notify_one();
            } else if event.action == "update" {
                let mut updated = UPDATED.lock();
                updated.truncate(KEPT_MAX);
                updated.extend(event.container().map(str::to_owned));
            } else if ABOUT_ENDS.contains(&event.action.as_str()) {
                let mut streams = STREAMS.lock();
                let heard = &mut streams.entry(engine.0.clone()).or_default().heard;
                heard.push_front(event);
                heard.truncate(KEPT_MAX);
            }
        }
        anyhow::ensure!(unread.len() < LINE_BYTES_MAX, "an event is too long");
    }
    Ok(())
}

/// The events of a container after this time, oldest first.
pub(super) async fn after(
    engine: &Engine,
    after: Timestamp,
    container: &str,
) -> Result<Vec<Event>, ContainerError> {
    let (since, is_podman) = (after.as_second().max(0), engine.is_podman().await?);
    // Both must not wait for new events. With `until` in the past, Podman returns none at all.
    let now = Timestamp::now();
    let end = match is_podman {
        true => "stream=false".to_owned(),
        false => format!("until={}.{:09}", now.as_second(), now.subsec_nanosecond()),
    };
    let path = format!(
        "/events?since={since}&{end}&filters={}",
        serde_json::json!({ "container": [container] })
    );
    let bytes = engine.call(Method::GET, &path).await?.unwrap_or_default();
    let events: Result<Vec<Event>, _> =
        serde_json::Deserializer::from_slice(&bytes).into_iter().collect();
    let mut events = events.map_err(|error| engine.error(error.to_string()))?;
    if let Some(stream) = STREAMS.lock().get(&engine.0) {
        events.extend(stream.heard.iter().filter(|event| event.is_about(container)).cloned());
    }
    events.retain(|event| i128::from(event.nanos) > after.as_nanosecond());
    events.sort_by_cached_key(|event| (event.nanos, event.action.clone()));
    events.dedup_by(|one, other| (one.nanos, &one.action) == (other.nanos, &other.action));
    Ok(events)
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::{Router, extract::RawQuery, routing::get};

    #[tokio::test]
    async fn stop_is_known_after_the_engine_has_forgotten_it() {
        let folder = tempfile::tempdir().unwrap();
        let engine = Engine(folder.path().join("engine.sock"));
        let answer = async |RawQuery(query): RawQuery| {
            let all = [("kill", "a", 1), ("stop", "b", 2), ("exec_start", "a", 3), ("die", "a", 4)];
            let known = &all[if query.unwrap().contains("since") { 3 } else { 0 }..];
            String::from_iter(known.iter().map(|(action, id, at)| {
                format!(
                    "{}\n",
                    serde_json::json!({ "Action": action, "Actor": { "ID": id }, "timeNano": at })
                )
            }))
        };
        let listener = tokio::net::UnixListener::bind(&engine.0).unwrap();
        tokio::spawn(
            axum::serve(listener, Router::new().route("/events", get(answer))).into_future(),
        );
        let actions = async || {
            let all = after(&engine, Timestamp::UNIX_EPOCH, "a");
            Vec::from_iter(all.await.unwrap().into_iter().map(|event| event.action))
        };
        assert_eq!(actions().await, ["die"]);
        listen(&engine).await.unwrap();
        assert_eq!(actions().await, ["kill", "die"]);
    }
}
