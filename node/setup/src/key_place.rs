//! Finds out whether this host has an operator's key, without reading it.

use crate::{SetupError, operator_key};
use node_disk::durable_file::{PRIVATE, write_durably};
use protocol::types::time::Timestamp;
use std::{
    ffi::OsString,
    os::unix::{
        ffi::{OsStrExt, OsStringExt},
        fs::MetadataExt,
    },
    path::{Path, PathBuf},
};

/// It has the path of the key that has founded the mesh, because the agent may have another home than the operator.
const FILE: &str = "key-place";

pub(crate) fn remember(data: &Path, key: &Path) -> Result<(), SetupError> {
    // With a public key, `ssh-agent` signs, and may be on another machine.
    if key.extension().is_some_and(|it| it == "pub") {
        return Ok(());
    }
    let (file, key) = (data.join(FILE), std::path::absolute(key).map_err(SetupError::file(key))?);
    write_durably(&file, key.as_os_str().as_bytes(), PRIVATE).map_err(SetupError::file(file))
}

/// When the key file of this host was written. A copy has another time. `None` if the agent sees no such file.
pub fn written_at(data: &Path) -> Option<Timestamp> {
    let first = std::fs::read(data.join(FILE)).map(OsString::from_vec).map(PathBuf::from);
    let mut places = first.into_iter().chain([operator_key::path(None, data)]);
    let file = places.find_map(|place| place.metadata().ok())?;
    let millis = file.ctime() * 1_000 + file.ctime_nsec() / 1_000_000;
    Some(Timestamp::from_millis(millis.try_into().ok()?))
}
