//! Compares the processor of a binary with that of this one.
//!
//! Running it proves nothing: a host with QEMU for foreign containers runs any binary, ten times as slowly.

use anyhow::{Context, Result, bail};
use std::{fs::File, io::Read, path::Path};

const ELF: &[u8] = b"\x7fELF";

/// The field `e_machine` of an ELF header ends here.
const HEADER_BYTES: u64 = 20;

/// `None` for a script.
fn machine_of(path: &Path) -> Result<Option<u16>> {
    let mut header = Vec::new();
    let read = File::open(path).and_then(|it| it.take(HEADER_BYTES).read_to_end(&mut header));
    read.with_context(|| path.display().to_string())?;
    let field = header.get(18..).and_then(|it| it.first_chunk());
    Ok(field.filter(|_| header.starts_with(ELF)).map(|it| u16::from_le_bytes(*it)))
}

fn name_of(machine: u16) -> &'static str {
    match machine {
        62 => "x86_64",
        183 => "aarch64",
        _ => "another processor",
    }
}

pub(super) fn check(path: &Path) -> Result<()> {
    if let Some(machine) = machine_of(path)?
        && Some(machine) != machine_of(Path::new("/proc/self/exe"))?
    {
        let own = std::env::consts::ARCH;
        bail!(
            "this binary is for {}, but this host needs one for {own}: use the file of the release that ends with {own}",
            name_of(machine)
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn binary_for_another_processor_is_refused_without_running_it() {
        let folder = tempfile::tempdir().unwrap();
        let (path, mut header) = (folder.path().join("hearten"), [0; 64]);
        File::open("/proc/self/exe").unwrap().read_exact(&mut header).unwrap();
        std::fs::write(&path, header).unwrap();
        check(&path).unwrap();
        header[18] = if header[18] == 183 { 62 } else { 183 };
        std::fs::write(&path, header).unwrap();
        let said = check(&path).unwrap_err().to_string();
        assert!(said.contains("x86_64") && said.contains("aarch64"), "{said}");
    }
}
