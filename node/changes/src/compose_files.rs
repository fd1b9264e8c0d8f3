//! Finds the files from which Compose has made a container. They only explain its change, and are never restored.

use node_disk::file_names::path_of;
use node_system::{managers::engines::answers::Details, safe_open};
use protocol::text::of_raw_bytes;
use serde_json::Value;
use std::{
    collections::BTreeSet,
    io::Read,
    path::{Component, Path, PathBuf},
};

const BYTES_MAX: u64 = 1 << 20;
const FILES_MAX: usize = 16;

pub(super) fn is_environment(path: &str) -> bool {
    !Path::new(path).extension().is_some_and(|it| it == "yaml" || it == "yml")
}

/// This call blocks.
pub(super) fn of(details: &Details) -> BTreeSet<String> {
    let (Some(folder), Some(service)) =
        (details.compose_folder(), details.label("com.docker.compose.service"))
    else {
        return BTreeSet::new();
    };
    let named = details.compose_files().filter(|it| !is_environment(it));
    let named = named.flat_map(|path| environments_in(&read(path).unwrap_or_default(), service));
    // A user who edits the project must not make the agent record other files.
    let is_inside = |path: &PathBuf| {
        path.starts_with(folder) && path.components().all(|it| it != Component::ParentDir)
    };
    let paths = named
        .chain([".env".to_owned()])
        .map(|it| Path::new(folder).join(it).components().collect());
    let paths = paths.filter(is_inside).chain(details.compose_files().map(PathBuf::from));
    let is_plain = |path: &PathBuf| {
        !path.exists() || (path.is_file() && path.canonicalize().is_ok_and(|it| it == *path))
    };
    paths
        .filter(is_plain)
        .filter_map(|it| it.into_os_string().into_string().ok())
        .take(FILES_MAX)
        .collect()
}

fn read(path: &str) -> Option<String> {
    let (file, mut bytes) = (safe_open::open_through_links(&path_of(path)).ok()?.0, Vec::new());
    file.take(BYTES_MAX).read_to_end(&mut bytes).ok().map(|_| of_raw_bytes(&bytes))
}

fn environments_in(text: &str, service: &str) -> Vec<String> {
    let text = text.trim_start_matches('\u{feff}');
    let Ok(mut all) = serde_yaml_ng::from_str::<serde_yaml_ng::Value>(text) else {
        return Vec::new();
    };
    let named = all
        .apply_merge()
        .ok()
        .and_then(|()| serde_json::to_value(&all["services"][service]["env_file"]).ok());
    let named = named.unwrap_or_default();
    let entries = named.as_array().map_or(std::slice::from_ref(&named), Vec::as_slice);
    entries
        .iter()
        .filter_map(|it: &Value| it.as_str().or(it["path"].as_str()))
        .map(str::to_owned)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn environments_are_found_in_each_spelling_but_only_in_the_project() {
        let folder = tempfile::tempdir().unwrap();
        let top = folder.path().canonicalize().unwrap().display().to_string();
        for (name, text) in [
            (
                "a.yaml",
                "\u{feff}x-common: &common {env_file: ./common.env}\r\nservices: {app: {<<: *common}, db: {env_file: db.env}}",
            ),
            (
                "b.yml",
                "services: {app: {ports: !reset [], env_file: [{path: conf/live}, ../other.env, /etc/shadow]}}",
            ),
        ] {
            std::fs::write(folder.path().join(name), text).unwrap();
        }
        let labels = serde_json::json!({
            "com.docker.compose.project.working_dir": top, "com.docker.compose.service": "app",
            "com.docker.compose.project.config_files": format!("{top}/a.yaml,{top}/b.yml"),
        });
        let details =
            serde_json::from_value(serde_json::json!({ "Config": { "Labels": labels } })).unwrap();
        let found = Vec::from_iter(of(&details).iter().map(|it| it.replace(&top, "")));
        assert_eq!(found, ["/.env", "/a.yaml", "/b.yml", "/common.env", "/conf/live"]);
    }
}
