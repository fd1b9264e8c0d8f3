//! The version of this program, and the formats that it supports.

use protocol::types::format::Format;
use serde::{Deserialize, Serialize};

/// Shows the release of a binary to `strings`. The tests change it in a copy of the binary, to get
/// another release without another build.
static STAMP: &str = concat!("hearten-release format=10 version=", env!("CARGO_PKG_VERSION"), "\n");

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Release {
    pub version: String,
    pub oldest_format: Format,
    pub newest_format: Format,
}

impl Release {
    pub fn own() -> Self {
        let stamp = std::hint::black_box(STAMP);
        let field = |name| stamp.split_whitespace().find_map(|word| word.strip_prefix(name));
        let format = field("format=").and_then(|number| number.parse().ok());
        let (Some(version), Some(format)) = (field("version="), format) else {
            unreachable!("the stamp has both fields")
        };
        let version = version.to_owned();
        Self { version, oldest_format: Format::OLDEST, newest_format: Format(format) }
    }

    pub fn supports(&self, format: Format) -> bool {
        (self.oldest_format..=self.newest_format).contains(&format)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stamp_names_the_newest_format() {
        assert_eq!(Release::own().newest_format, Format::NEWEST);
    }
}
