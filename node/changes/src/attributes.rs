//! The extended attributes of a file. They hold its ACL and its SELinux label.

use data_encoding::HEXLOWER;
use rustix::{
    fs::{XattrFlags, fgetxattr, flistxattr, fremovexattr, fsetxattr, lgetxattr, llistxattr},
    io::Errno,
};
use std::{collections::BTreeMap, fs::File, io, path::Path};

/// Each value in hexadecimal.
pub(super) type Attributes = BTreeMap<String, String>;

const LABEL: &str = "security.selinux";

/// It grants privileges, like a setuid bit.
pub(super) const CAPABILITIES: &str = "security.capability";

/// The kernel computes these from the content.
const COMPUTED: [&str; 2] = ["security.ima", "security.evm"];

/// The kernel's limit for the list of names, and for each value.
const BYTES_MAX: usize = 64 << 10;

fn read(
    list: impl Fn(&mut [u8]) -> Result<usize, Errno>,
    get: impl Fn(&str, &mut [u8]) -> Result<usize, Errno>,
) -> io::Result<Attributes> {
    let whole = |call: &dyn Fn(&mut [u8]) -> Result<usize, Errno>| {
        let mut bytes = vec![0; BYTES_MAX];
        let length = call(&mut bytes)?;
        bytes.truncate(length);
        Ok(bytes)
    };
    let names = match whole(&list) {
        Err(Errno::NOTSUP) => Vec::new(),
        names => names?,
    };
    let names = String::from_utf8(names).map_err(io::Error::other)?;
    let own = names.split('\0').filter(|name| !name.is_empty() && !COMPUTED.contains(name));
    own.map(|name| Ok((name.to_owned(), HEXLOWER.encode(&whole(&|bytes| get(name, bytes))?))))
        .collect()
}

pub(super) fn of_file(file: &File) -> io::Result<Attributes> {
    read(|bytes| flistxattr(file, bytes), |name, bytes| fgetxattr(file, name, bytes))
}

/// Follows no link at the end of the path.
pub(super) fn of_path(path: &Path) -> io::Result<Attributes> {
    read(|bytes| llistxattr(path, bytes), |name, bytes| lgetxattr(path, name, bytes))
}

/// Whether a new file in its place would lack one. It would inherit the label of its folder.
pub(super) fn has_own(path: &Path) -> io::Result<bool> {
    let inherited = of_path(path.parent().unwrap_or(path))?.remove(LABEL);
    // The user in a label depends on who has made the file.
    let colon = HEXLOWER.encode(b":");
    let kind = |label: &str| label.split_once(&colon).map(|(_, rest)| rest.to_owned());
    Ok(of_path(path)?
        .iter()
        .any(|(name, it)| name != LABEL || kind(it) != inherited.as_deref().and_then(kind)))
}

/// Also removes the others, such as an ACL that the file has inherited from its folder.
pub(super) fn set(file: &File, wanted: &Attributes) -> io::Result<()> {
    let present = of_file(file)?;
    for name in present.keys().filter(|name| !wanted.contains_key(*name)) {
        match fremovexattr(file, name) {
            // With SELinux, each file has a label.
            Err(Errno::ACCESS) if name == LABEL => {}
            removed => removed?,
        }
    }
    let differs = |(name, value): &(&String, &String)| {
        *name != CAPABILITIES && present.get(*name) != Some(*value)
    };
    for (name, value) in wanted.iter().filter(differs) {
        let value = HEXLOWER.decode(value.as_bytes()).map_err(io::Error::other)?;
        fsetxattr(file, name, &value, XattrFlags::empty())?;
    }
    Ok(())
}
