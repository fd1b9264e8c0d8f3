//! The file `seeds`: DNS names or addresses at which a lost host looks for the voters.
//!
//! It is no key of `hearten.toml`, because an older release would not start with that after a rollback.

use crate::{SetupError, address::parse_advertised, config::PORT};
use node_disk::durable_file;
use std::path::Path;

/// Each host with its port. Without the file, there are none.
pub fn load(data: &Path) -> Result<Vec<(String, u16)>, SetupError> {
    let path = data.join("seeds");
    let bytes =
        durable_file::read_if_present(&path).map_err(SetupError::file(&path))?.unwrap_or_default();
    let mistake = |line, reason| SetupError::Config { path: path.clone(), line, reason };
    let text =
        protocol::text::decode(&bytes).map_err(|error| mistake(error.line, error.to_string()))?;
    let lines = text.lines().map(|line| line.split('#').next().unwrap_or_default().trim()).zip(1..);
    lines
        .filter(|(line, _)| !line.is_empty())
        .map(|(line, number)| {
            parse(line).ok_or_else(|| {
                mistake(
                    number,
                    format!("{line:?} is not a host: write one HOST or HOST:PORT on each line"),
                )
            })
        })
        .collect()
}

fn parse(line: &str) -> Option<(String, u16)> {
    if let Ok(address) = parse_advertised(line) {
        return Some((
            address.ip().to_string(),
            if address.port() == 0 { PORT } else { address.port() },
        ));
    }
    let (host, port) = match line.split_once(':') {
        Some((host, port)) => (host, port.parse().ok()?),
        None => (line, PORT),
    };
    let is_name =
        !host.is_empty() && host.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c));
    is_name.then(|| (host.to_owned(), port))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_and_addresses_are_read_and_a_mistake_names_its_line() {
        let data = tempfile::tempdir().unwrap();
        let read = |text: &str| {
            std::fs::write(data.path().join("seeds"), text).unwrap();
            load(data.path())
        };
        let expected = [("a.example", 4327), ("b", 9), ("::1", 4327)]
            .map(|(host, port)| (host.to_owned(), port));
        assert_eq!(
            read("\u{feff}# voters\r\na.example # first\r\n\r\n b:9\r\n::1").unwrap(),
            expected
        );
        assert!(matches!(read("a\nb, c"), Err(SetupError::Config { line: 2, .. })));
    }
}
