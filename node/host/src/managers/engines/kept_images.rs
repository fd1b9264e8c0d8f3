//! Tags the earlier images of Docker that `protocol_changes` chooses. It never deletes an image.

use super::{
    client::{ContainerError, Engine, docker, must_rest},
    events, listing,
    origin::repository_of,
};
use crate::system::{FRESH, Facts, RECENT, filesystems, service_memory::uptime};
use node_disk::blocking::run_blocking;
use protocol_changes::internal::{Image, ImageHost, KeptImages};
use reqwest::Method;
use serde::Deserialize;
use std::{collections::BTreeSet, path::PathBuf, time::Duration};

/// Our tags begin with this. It is also the repository of those images that have none.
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
struct Info {
    docker_root_dir: PathBuf,
}

fn is_ours(name: &str) -> bool {
    name.rsplit_once(':').is_some_and(|(_, tag)| tag.starts_with(TAG))
}

impl Listed {
    fn tags(&self) -> impl Iterator<Item = &String> {
        self.repo_tags.iter().flatten().filter(|it| !it.starts_with("<none>"))
    }

    fn has_name(&self) -> bool {
        self.tags().any(|it| !is_ours(it))
    }

    /// With a tag in a second repository, `docker rmi ID` would fail.
    fn our_name(&self) -> String {
        let mut digests = self.repo_digests.iter().flatten().filter(|it| !it.starts_with("<none>"));
        let repository = digests.next().map_or(TAG, |it| repository_of(it));
        format!("{repository}:{TAG}-{:.12}", self.id.trim_start_matches("sha256:"))
    }
}

/// Never returns.
pub async fn keep_earlier_images(facts: &Facts) {
    let (mut kept, mut has_changed, mut has_tags) = (KeptImages::default(), true, true);
    loop {
        if let Some(engine) =
            docker().filter(|it| !facts.services().that_should_run(&it.key("")).is_empty())
            // Deploys run during a pause. Their events show that the engine works.
            && (!must_rest(facts, None).await || (has_changed && !engine.is_stopped().await))
        {
            let in_use =
                images_in_use(facts, &engine, if has_changed { FRESH } else { RECENT }).await;
            kept.record_use(in_use.clone(), uptime());
            if has_changed || has_tags || kept.has_trial() {
                match update_tags(facts, &engine, &mut kept, &in_use).await {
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
            && facts.services().get(&it.key()).expected.should_run
    });
    own.map(|it| it.details.image.clone()).collect()
}

/// Returns how many images should have our tag.
async fn update_tags(
    facts: &Facts,
    engine: &Engine,
    kept: &mut KeptImages,
    in_use: &BTreeSet<String>,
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
    let host = ImageHost {
        now: uptime(),
        has_outage: facts.services().ask(|it| it.has_outage(uptime())),
        used_percent: used_percent(engine).await?,
    };
    let chosen = kept.choose(&Vec::from_iter(all.iter().map(image)), host);
    let anchor = all.iter().find(|it| it.has_name() && in_use.contains(&it.id));
    for one in &all {
        let ours = Vec::from_iter(one.tags().filter(|it| is_ours(it)));
        if chosen.contains(&one.id) {
            if ours.is_empty() {
                add_tag(engine, &one.id, &one.our_name()).await?;
            }
        } else if let Some(anchor) = anchor {
            // Docker deletes an image with its last tag. So the tag first moves to an image that stays.
            for name in ours {
                add_tag(engine, &anchor.id, name).await?;
                engine.call(Method::DELETE, &format!("/images/{name}?noprune=1")).await?;
            }
        }
    }
    Ok(chosen.len())
}

async fn add_tag(engine: &Engine, id: &str, name: &str) -> Result<(), ContainerError> {
    let (repository, tag) = name.rsplit_once(':').unwrap_or((name, TAG));
    let path = format!("/images/{id}/tag?repo={repository}&tag={tag}");
    let answer = engine.call(Method::POST, &path).await?;
    answer.map(drop).ok_or_else(|| engine.error(format!("the image {id} is gone")))
}

async fn used_percent(engine: &Engine) -> Result<u32, ContainerError> {
    let info = engine.json::<Info>("/info").await?.ok_or(ContainerError::NoEngine)?;
    let space = run_blocking(move || {
        filesystems::space(&info.docker_root_dir).map_err(|it| it.to_string())
    });
    let space = space.await.map_err(|error| error.to_string()).flatten();
    Ok(space.map_err(|why| engine.error(why))?.used_percent)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{from_value, json};

    #[test]
    fn tag_stays_in_the_repository_of_a_pulled_image() {
        for (digest, expected) in [
            ("hub:5000/shop@sha256:77", "hub:5000/shop:hearten-undo-001122334455"),
            ("<none>@<none>", "hearten-undo:hearten-undo-001122334455"),
        ] {
            let answer = json!({ "Id": "sha256:0011223344556677", "Size": 1, "RepoTags": ["<none>:<none>", expected], "RepoDigests": [digest] });
            let image: Listed = from_value(answer).unwrap();
            assert_eq!((image.our_name().as_str(), image.has_name()), (expected, false));
        }
    }
}
