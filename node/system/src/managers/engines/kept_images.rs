//! Tags the earlier images of Docker that `protocol_changes` chooses, and deletes those that it gives up.

use super::{
    ContainerError,
    client::{Engine, docker, must_rest},
    events, listing,
};
use crate::facts::{FRESH, Facts, RECENT, filesystems, service_memory::uptime};
use node_disk::blocking::run_blocking;
use protocol_changes::{Image, ImageChoice, ImageHost, KeptImages};
use reqwest::Method;
use serde::Deserialize;
use std::{collections::BTreeSet, path::PathBuf, time::Duration};

/// Our tags begin with this. It is also their repository, so no `docker push --all-tags` of a user has them.
const TAG: &str = "hearten-undo";

const LOOK_EVERY: Duration = Duration::from_secs(60);
/// A build server changes its images all the time.
const BETWEEN_LOOKS: Duration = Duration::from_millis(300);

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Listed {
    id: String,
    size: u64,
    repo_tags: Option<Vec<String>>,
    repo_digests: Option<Vec<String>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Info {
    pub(super) docker_root_dir: PathBuf,
    driver_status: Option<Vec<Vec<String>>>,
}

impl Info {
    /// Whether containerd stores the images, as it does by default since Docker 29.
    pub(super) fn has_containerd(&self) -> bool {
        self.driver_status
            .iter()
            .flatten()
            .flatten()
            .any(|it| it.starts_with("io.containerd.snapshotter"))
    }

    /// containerd may keep the images on another disk than Docker. Returns the one with less free space. This call blocks.
    fn space(&self) -> Result<filesystems::Space, String> {
        let own = filesystems::space(&self.docker_root_dir).map_err(|it| it.to_string())?;
        let other = self.has_containerd().then(|| filesystems::space(&folder_of_containerd()).ok());
        Ok(other.flatten().filter(|it| it.available_bytes < own.available_bytes).unwrap_or(own))
    }
}

/// This call blocks.
pub(super) fn folder_of_containerd() -> PathBuf {
    let text = std::fs::read_to_string("/etc/containerd/config.toml").unwrap_or_default();
    let settings = text.parse::<toml::Table>().unwrap_or_default();
    settings.get("root").and_then(|it| it.as_str()).unwrap_or("/var/lib/containerd").into()
}

pub(super) fn is_ours(name: &str) -> bool {
    name.rsplit_once(':').is_some_and(|(_, tag)| tag.starts_with(TAG))
}

impl Listed {
    fn tags(&self) -> impl Iterator<Item = &String> {
        self.repo_tags.iter().flatten().filter(|it| !it.starts_with("<none>"))
    }

    fn has_name(&self) -> bool {
        self.tags().any(|it| !is_ours(it))
    }

    /// Such as `shop@sha256:…`, from a pull or a push.
    fn foreign_digests(&self) -> impl Iterator<Item = &String> {
        let all = self.repo_digests.iter().flatten();
        all.filter(|it| {
            it.split_once('@').is_some_and(|(name, _)| ![TAG, "<none>"].contains(&name))
        })
    }

    fn our_name(&self) -> String {
        format!("{TAG}:{TAG}-{:.12}", self.id.trim_start_matches("sha256:"))
    }
}

/// Never returns.
pub async fn keep_earlier_images(facts: &Facts) {
    let (mut kept, mut has_changed, mut has_tags) = (KeptImages::default(), true, true);
    loop {
        if let Some(engine) =
            docker().filter(|it| !super::known(facts, it.0.to_str(), |it| it.expected.should_run).is_empty())
            // Deploys run during a pause. Their events show that the engine works.
            && (!must_rest(facts, None).await || (has_changed && !engine.is_stopped().await))
        {
            let in_use =
                images_in_use(facts, &engine, if has_changed { FRESH } else { RECENT }).await;
            kept.record_use(in_use, uptime());
            if has_changed || has_tags || kept.has_trial() {
                match update_tags(facts, &engine, &mut kept).await {
                    Ok(count) => has_tags = count > 0,
                    Err(error) => tracing::info!(%error, "an earlier image may not be kept"),
                }
            }
        }
        tokio::time::sleep(BETWEEN_LOOKS).await;
        has_changed = tokio::time::timeout(LOOK_EVERY, events::next_deploy()).await.is_ok();
    }
}

async fn images_in_use(facts: &Facts, engine: &Engine, age_max: Duration) -> BTreeSet<String> {
    let all = listing::all(facts, age_max).await;
    let own = all.iter().flat_map(|it| it.iter()).filter(|it| {
        it.engine.0 == engine.0
            && !it.details.host_config.auto_remove
            && facts.services().get(&it.id()).expected.should_run
    });
    own.map(|it| it.details.image.clone()).collect()
}

/// Returns how many images should have our tag.
async fn update_tags(
    facts: &Facts,
    engine: &Engine,
    kept: &mut KeptImages,
) -> Result<usize, ContainerError> {
    if engine.is_podman().await? {
        return Ok(0);
    }
    let all = engine.json::<Vec<Listed>>("/images/json").await?.unwrap_or_default();
    let image = |it: &Listed| Image {
        id: it.id.clone(),
        bytes: it.size,
        has_name: it.has_name(),
        has_our_tag: it.tags().any(|it| is_ours(it)),
    };
    let info = engine.json::<Info>("/info").await?.ok_or(ContainerError::NoEngine)?;
    let has_containerd = info.has_containerd();
    let space = run_blocking(move || info.space()).await.map_err(|error| error.to_string());
    let space = space.flatten().map_err(|why| engine.error(why))?;
    let host = ImageHost {
        now: uptime(),
        has_outage: facts.services().ask(|it| it.has_outage(uptime())),
        used_percent: space.used_percent,
        available_bytes: space.available_bytes,
        was_pruned: events::take_prune(),
        loses_replaced_images: has_containerd,
    };
    let chosen = kept.choose(&Vec::from_iter(all.iter().map(image)), host);
    let containers = listing::all(facts, RECENT).await;
    let named =
        containers.iter().flat_map(|it| it.iter()).map(|it| it.details.config.image.as_str());
    apply(engine, &all, &chosen, &Vec::from_iter(named)).await?;
    Ok(chosen.kept.len())
}

/// `named` has the names by which containers know their images.
async fn apply(
    engine: &Engine,
    all: &[Listed],
    chosen: &ImageChoice,
    named: &[&str],
) -> Result<(), ContainerError> {
    let remove = async |name: &str| {
        engine.call(Method::DELETE, &format!("/images/{name}?noprune=1")).await.map(drop)
    };
    let anchor = all.iter().find(|it| it.has_name());
    for one in all {
        let (name, ours) = (one.our_name(), Vec::from_iter(one.tags().filter(|it| is_ours(it))));
        if chosen.kept.contains(&one.id) {
            if ours.contains(&&name) {
                continue;
            }
            add_tag(engine, &one.id, &name).await?;
            // With names in two repositories, `docker rmi ID` would fail. Release 0.5.0 has tagged in the other one.
            let is_unused = |digest: &&String| {
                digest
                    .split_once('@')
                    .is_some_and(|(_, hash)| !named.iter().any(|it| it.ends_with(hash)))
            };
            // With containerd, a digest stands for all tags of its repository.
            let digests = one.foreign_digests().filter(|it| !one.has_name() && is_unused(it));
            for other in digests.chain(ours) {
                remove(other).await?;
            }
        } else if let Some(anchor) = anchor {
            // Docker deletes an image with its last tag. So the tag first moves to an image that stays.
            for name in ours {
                add_tag(engine, &anchor.id, name).await?;
                remove(name).await?;
            }
        }
    }
    for id in &chosen.deleted {
        // Docker refuses that for the image of any container, as a prune does.
        if let Err(error) = engine.call(Method::DELETE, &format!("/images/{id}")).await {
            tracing::info!(%error, "an earlier image stays, although its disk is short of room");
        }
    }
    Ok(())
}

async fn add_tag(engine: &Engine, id: &str, name: &str) -> Result<(), ContainerError> {
    let (repository, tag) = name.rsplit_once(':').unwrap_or((name, TAG));
    let path = format!("/images/{id}/tag?repo={repository}&tag={tag}");
    let answer = engine.call(Method::POST, &path).await?;
    answer.map(drop).ok_or_else(|| engine.error(format!("the image {id} is gone")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::{Router, http::Uri};
    use serde_json::{from_value, json};

    /// The requests for an image `old` with a digest and these tags, beside a named one.
    async fn requests(tags: &[&str], chosen: ImageChoice, named: &str) -> Vec<String> {
        let folder = tempfile::tempdir().unwrap();
        let engine = Engine(folder.path().join("engine.sock"));
        let (sender, received) = std::sync::mpsc::channel();
        let record = async move |method: Method, uri: Uri| {
            sender.send(format!("{method} {}", uri.to_string().replace("?noprune=1", ""))).unwrap();
        };
        let listener = tokio::net::UnixListener::bind(&engine.0).unwrap();
        tokio::spawn(axum::serve(listener, Router::new().fallback(record)).into_future());
        let all = json!([
            { "Id": "old", "Size": 1, "RepoTags": tags, "RepoDigests": ["hub/shop@sha256:77"] },
            { "Id": "new", "Size": 1, "RepoTags": ["hub/shop:1"] },
        ]);
        apply(&engine, &from_value::<Vec<Listed>>(all).unwrap(), &chosen, &[named]).await.unwrap();
        received.try_iter().collect()
    }

    #[tokio::test]
    async fn tag_is_never_in_the_repository_of_a_user() {
        let kept = || ImageChoice { kept: ["old".to_owned()].into(), ..ImageChoice::default() };
        let tag = "POST /images/old/tag?repo=hearten-undo&tag=hearten-undo-old";
        assert_eq!(
            requests(&["hub/shop:hearten-undo-old"], kept(), "hub/shop:1").await,
            [tag, "DELETE /images/hub/shop@sha256:77", "DELETE /images/hub/shop:hearten-undo-old"]
        );
        assert_eq!(requests(&["<none>:<none>"], kept(), "hub/shop:1@sha256:77").await, [tag]);
        assert_eq!(requests(&["hearten-undo:hearten-undo-old"], kept(), "").await, [""; 0]);
    }

    #[tokio::test]
    async fn image_with_a_name_keeps_its_digest() {
        let kept = ImageChoice { kept: ["old".to_owned()].into(), ..ImageChoice::default() };
        let tag = "POST /images/old/tag?repo=hearten-undo&tag=hearten-undo-old";
        assert_eq!(requests(&["hub/shop:0"], kept, "hub/shop:0").await, [tag]);
    }

    #[tokio::test]
    async fn image_outlasts_our_tag_unless_it_must_make_room() {
        let tags = ["hearten-undo:hearten-undo-old"];
        let moved = [
            "POST /images/new/tag?repo=hearten-undo&tag=hearten-undo-old",
            "DELETE /images/hearten-undo:hearten-undo-old",
        ];
        assert_eq!(requests(&tags, ImageChoice::default(), "").await, moved);
        let deleted = ImageChoice { deleted: ["old".to_owned()].into(), ..ImageChoice::default() };
        assert_eq!(
            requests(&tags, deleted, "").await,
            [&moved[..], &["DELETE /images/old"]].concat()
        );
    }
}
