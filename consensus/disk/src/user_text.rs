//! Reads a file that a person has saved.

use protocol_types::text;
use std::{fs, io, path::Path};

/// Like [`fs::read_to_string`], for a text in any form that [`text::decode`] accepts.
pub fn read_text(path: impl AsRef<Path>) -> io::Result<String> {
    Ok(text::decode(&fs::read(path)?)?)
}
