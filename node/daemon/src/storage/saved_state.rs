//! Values that the agent saves regularly, so that a restart does not lose them.

use node_disk::durable_file;
use serde::{Serialize, de::DeserializeOwned};
use std::{io, path::Path};

/// Loads a value. Returns the default if there is none, or if it cannot be read.
pub(crate) fn load<T: Default + DeserializeOwned>(data: &Path, name: &str) -> T {
    let path = data.join(name);
    let problem = match durable_file::read_if_present(&path) {
        Ok(None) => return T::default(),
        Ok(Some(bytes)) => match durable_file::unseal(&bytes) {
            Some(value) => return value,
            None => "it is damaged".to_owned(),
        },
        Err(error) => error.to_string(),
    };
    tracing::warn!(path = %path.display(), problem, "a saved file cannot be used; the agent continues without it");
    T::default()
}

pub(crate) fn save<T: Serialize>(data: &Path, name: &str, value: &T) -> io::Result<()> {
    durable_file::write_durably(&data.join(name), &durable_file::seal(value), durable_file::PRIVATE)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn saved_value_is_loaded_and_a_damaged_file_is_ignored() {
        let folder = tempfile::tempdir().unwrap();
        assert!(load::<Vec<u32>>(folder.path(), "it").is_empty());
        save(folder.path(), "it", &vec![7_u32, 8]).unwrap();
        assert_eq!(load::<Vec<u32>>(folder.path(), "it"), [7, 8]);
        let path = folder.path().join("it");
        let mut bytes = std::fs::read(&path).unwrap();
        bytes[5] ^= 1;
        std::fs::write(path, bytes).unwrap();
        assert!(load::<Vec<u32>>(folder.path(), "it").is_empty());
    }
}
