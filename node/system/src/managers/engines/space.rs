//! Asks Docker what its images, its containers and its build cache take, and has it remove some of that.

use super::{
    ContainerError,
    client::{Engine, docker, must_rest},
    kept_images::{Info, folder_of_containerd, is_ours},
};
use crate::facts::Facts;
use protocol::types::time::Timestamp;
use protocol_watch::shortage::StoredImage;
use reqwest::Method;
use serde::{Deserialize, de::DeserializeOwned};
use std::{
    path::{Path, PathBuf},
    time::Duration,
};

/// A message waits for it. Docker has to measure the files of each container.
const ANSWER_WITHIN: Duration = Duration::from_secs(3);

#[derive(Debug, Clone, Default)]
pub struct DockerUse {
    root: PathBuf,
    containerd: Option<PathBuf>,
    pub images: Vec<StoredImage>,
    /// At least so much is in the layers that images share.
    pub shared_bytes: u64,
    /// The names, with what each has written outside its volumes.
    pub containers: Vec<(String, u64)>,
    /// The part that nothing uses now.
    pub build_cache_bytes: u64,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ListedImage {
    id: String,
    created: i64,
    size: u64,
    /// It is -1 if Docker is too old to know.
    #[serde(default)]
    shared_size: i64,
    repo_tags: Option<Vec<String>>,
    repo_digests: Option<Vec<String>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ListedContainer {
    names: Vec<String>,
    #[serde(rename = "ImageID")]
    image_id: String,
    #[serde(default)]
    size_rw: u64,
}

/// The second form is that of Docker 29.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Usage {
    build_cache: Option<Vec<CacheRecord>>,
    build_cache_usage: Option<CacheSum>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct CacheRecord {
    size: u64,
    in_use: bool,
    shared: bool,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct CacheSum {
    reclaimable: u64,
}

impl DockerUse {
    /// Whether the sizes of Docker cover this folder.
    pub fn reports(&self, folder: &Path) -> bool {
        let has_files_of_users = folder.ends_with("volumes") || folder.ends_with("containers");
        (folder.parent() == Some(&self.root) && !has_files_of_users)
            || self.containerd.as_deref() == Some(folder)
    }
}

impl ListedImage {
    fn shared_bytes(&self) -> u64 {
        self.shared_size.try_into().unwrap_or(0)
    }

    fn stored(&self, containers: &[ListedContainer], has_containerd: bool) -> StoredImage {
        let real = |all: &Option<Vec<String>>| {
            Vec::from_iter(all.iter().flatten().filter(|it| !it.starts_with("<none>")).cloned())
        };
        let (tags, digests) = (real(&self.repo_tags), real(&self.repo_digests));
        let of_digests = || digests.iter().filter_map(|it| Some(it.split_once('@')?.0));
        let of_tags = tags.iter().filter_map(|it| Some(it.rsplit_once(':')?.0));
        // With containerd, an image that was built here has a digest too.
        let names_registry =
            |it: &str| it.split_once('/').is_some_and(|(host, _)| host.contains(['.', ':']));
        StoredImage {
            id: self.id.clone(),
            repositories: of_tags.chain(of_digests()).map(str::to_owned).collect(),
            created: Timestamp::from_millis(1_000 * u64::try_from(self.created).unwrap_or(0)),
            bytes: self.size.saturating_sub(self.shared_bytes()),
            is_used: containers.iter().any(|it| it.image_id == self.id),
            is_way_back: tags.iter().any(|it| is_ours(it)),
            can_be_pulled: of_digests().any(|it| !has_containerd || names_registry(it)),
            tags,
        }
    }
}

async fn ask<T: DeserializeOwned>(engine: &Engine, path: &str) -> Result<T, ContainerError> {
    let answer = tokio::time::timeout(ANSWER_WITHIN, engine.json(path)).await;
    answer.map_err(|late| engine.error(late.to_string()))??.ok_or(ContainerError::NoEngine)
}

/// `None` unless Docker runs, and has its images in a folder that `is_here`.
pub async fn docker_use(
    facts: &Facts,
    is_here: impl Fn(&Path) -> bool,
) -> Result<Option<DockerUse>, ContainerError> {
    let Some(engine) = docker() else { return Ok(None) };
    if must_rest(facts, None).await || engine.is_stopped().await {
        return Ok(None);
    }
    let info: Info = ask(&engine, "/info").await?;
    let (has_containerd, root) = (info.has_containerd(), info.docker_root_dir);
    let containerd = has_containerd.then(folder_of_containerd);
    if !is_here(containerd.as_ref().unwrap_or(&root)) || engine.is_podman().await? {
        return Ok(None);
    }
    let (images, measured, usage) = tokio::join!(
        ask::<Vec<ListedImage>>(&engine, "/images/json?shared-size=1"),
        ask::<Vec<ListedContainer>>(&engine, "/containers/json?all=1&size=1"),
        ask::<Usage>(&engine, "/system/df?type=build-cache"),
    );
    let containers = match measured {
        Ok(all) => all,
        Err(_slow) => ask(&engine, "/containers/json?all=1").await?,
    };
    let usage =
        usage.inspect_err(|error| tracing::debug!(%error, "the build cache is not measured"));
    let (images, Usage { build_cache, build_cache_usage }) = (images?, usage.unwrap_or_default());
    let unused = build_cache.iter().flatten().filter(|it| !it.in_use && !it.shared);
    let named = |it: &ListedContainer| {
        Some((it.names.first()?.trim_start_matches('/').to_owned(), it.size_rw))
    };
    Ok(Some(DockerUse {
        root,
        containerd,
        images: images.iter().map(|it| it.stored(&containers, has_containerd)).collect(),
        shared_bytes: images.iter().map(ListedImage::shared_bytes).max().unwrap_or(0),
        containers: containers.iter().filter_map(named).collect(),
        build_cache_bytes: build_cache_usage
            .map_or_else(|| unused.map(|it| it.size).sum(), |it| it.reclaimable),
    }))
}

/// Docker refuses that for the image of any container. It removes an image together with its last tag.
pub async fn remove_image(image: &StoredImage) -> Result<(), ContainerError> {
    let engine = docker().ok_or(ContainerError::NoEngine)?;
    #[derive(Deserialize)]
    #[serde(rename_all = "PascalCase")]
    struct Found {
        id: String,
    }
    for tag in image.tags.iter().skip(1) {
        // A deploy may have given that name to another image.
        if engine
            .json::<Found>(&format!("/images/{tag}/json"))
            .await?
            .is_some_and(|it| it.id == image.id)
        {
            engine.call(Method::DELETE, &format!("/images/{tag}")).await?;
        }
    }
    engine.call(Method::DELETE, &format!("/images/{}", image.id)).await.map(drop)
}

/// Docker removes the records first that were used least lately.
pub async fn prune_build_cache(kept_bytes: u64) -> Result<(), ContainerError> {
    let engine = docker().ok_or(ContainerError::NoEngine)?;
    // Docker 28 has renamed this parameter.
    let path = format!("/build/prune?all=1&keep-storage={kept_bytes}&reserved-space={kept_bytes}");
    engine.call(Method::POST, &path).await.map(drop)
}
