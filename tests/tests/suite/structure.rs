//! The import cycles of the crates, and the names in them. See `tests/structure`.

use anyhow::{Result, ensure};
use std::process::Command;

#[test]
#[ignore = "needs python3"]
fn code_keeps_the_limits_of_its_structure() -> Result<()> {
    tests::parts::program("python3", "python3")?;
    let done = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/structure/run")).output()?;
    let [output, errors] = [&done.stdout, &done.stderr].map(|text| String::from_utf8_lossy(text));
    ensure!(done.status.success(), "{output}{errors}");
    Ok(())
}
