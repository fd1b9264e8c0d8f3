//! Writes another name into `hearten.toml`. Everything else in the file stays, comments too.

use crate::{SetupError, config::Config, data_dir};
use protocol::types::id::Name;
use std::{fs, os::unix::fs::PermissionsExt, path::Path};

pub fn set_name(data: &Path, name: &Name) -> Result<(), SetupError> {
    // A link stays a link.
    let path = data_dir::config_path(data);
    let path = fs::canonicalize(&path).map_err(SetupError::file(&path))?;
    let text = protocol::text::decode_lossy(&fs::read(&path).map_err(SetupError::file(&path))?);
    let damaged = |reason: String| SetupError::Damaged { path: path.clone(), reason };
    let mut document = text
        .parse::<toml_edit::DocumentMut>()
        .map_err(|error| damaged(error.message().to_owned()))?;
    let old = document.get_mut("name").and_then(toml_edit::Item::as_value_mut);
    let old = old.ok_or_else(|| damaged("it has no \"name\"".to_owned()))?;
    let decor = old.decor().clone();
    *old = name.as_str().into();
    *old.decor_mut() = decor;
    let text = document.to_string();
    // The agent restarts next, and must not fail then.
    Config::parse(&text, &path)?;
    let mode = fs::metadata(&path).map_err(SetupError::file(&path))?.permissions().mode();
    node_disk::durable_file::write_durably(&path, text.as_bytes(), mode & 0o777)
        .map_err(SetupError::file(&path))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_name_changes_and_a_broken_file_is_left_alone() {
        let folder = tempfile::tempdir().unwrap();
        let (path, name) = (data_dir::config_path(folder.path()), Name::parse("new").unwrap());
        let text =
            "# mine\nname  = 'old' # short\nadvertise = \"10.0.0.1\"\n[labels]\nname = \"old\"\n";
        fs::write(&path, text).unwrap();
        set_name(folder.path(), &name).unwrap();
        assert_eq!(fs::read_to_string(&path).unwrap(), text.replace("'old'", "\"new\""));
        fs::write(&path, "name = 'old'\n").unwrap();
        assert!(set_name(folder.path(), &name).is_err());
        assert_eq!(fs::read_to_string(&path).unwrap(), "name = 'old'\n");
    }
}
