//! `hearten apply --prune` with files that contain no document.

use anyhow::{Result, ensure};
use std::fs;
use tests::Mesh;

#[test]
fn empty_input_removes_everything_only_with_a_flag() -> Result<()> {
    let mesh = Mesh::of(&[""])?;
    let check = |name: &str| format!("[[check]]\nname = '{name}'\njob = '{name}'\n");
    let has = |name: &str| mesh[0].ok(&["document", "list"]).map(|list| list.contains(name));
    mesh.apply(&[check("alpha"), check("beta")].concat())?;
    let [empty, full] =
        ["empty.toml", "full.toml"].map(|name| mesh.folder().join(name).display().to_string());
    for text in ["", "\n# No services.\n"] {
        fs::write(&empty, text)?;
        mesh[0].refused(&["apply", &empty, "--prune"], 1, &["empty.toml", "--allow-empty"])?;
        let (code, said) = mesh[0].fails(&["apply", &empty, "--prune", "--check"])?;
        ensure!(code == 9 && said.contains("--allow-empty"), "{code}: {said}");
        ensure!(has("alpha")? && has("beta")?);
    }
    fs::write(&full, check("alpha"))?;
    mesh[0].ok(&["apply", &empty, &full, "--prune"])?;
    ensure!(has("alpha")? && !has("beta")?);
    mesh[0].ok(&["apply", &empty, "--prune", "--allow-empty"])?;
    ensure!(!has("alpha")?);
    Ok(())
}
