//! Sets linker options that make the release binary smaller.
//!
//! The binary accounts for much of an idle agent's memory. So the linker merges identical functions,
//! and packs relocations where that is safe. It also sets rarely used code apart, because Linux maps
//! 64 KiB around each function that runs.

use std::{env::var, process::Command};

fn main() {
    println!("cargo:rerun-if-changed=build.rs");
    let is = |name: &str, value: &str| var(name).is_ok_and(|is| is == value);
    // On this target, Rust ships its own linker, which supports these options.
    let knows = is("TARGET", "x86_64-unknown-linux-gnu");
    if knows && is("PROFILE", "release") {
        println!("cargo:rustc-link-arg-bins=-Wl,--icf=all");
        // Only glibc 2.36 and later can start such a binary, and the linker doesn't check that.
        if contained_glibc().is_some_and(|version| version >= (2, 36)) {
            println!("cargo:rustc-link-arg-bins=-Wl,-z,pack-relative-relocs");
        }
        let script = concat!(env!("CARGO_MANIFEST_DIR"), "/packaging/cold-code.ld");
        println!("cargo:rerun-if-changed={script}");
        println!("cargo:rustc-link-arg-bins=-T{script}");
    }
}

/// The version of glibc in a static binary. `None` if the binary may run with another glibc than
/// that of this system.
fn contained_glibc() -> Option<(u32, u32)> {
    let has = |name: &str, part: &str| var(name).is_ok_and(|value| value.contains(part));
    let is_native = var("HOST") == var("TARGET")
        && var("RUSTC_LINKER").is_err()
        && !["sysroot", "linker"].iter().any(|part| has("CARGO_ENCODED_RUSTFLAGS", part));
    if !is_native || !has("CARGO_ENCODED_RUSTFLAGS", "+crt-static") {
        return None;
    }
    let output = Command::new("getconf").arg("GNU_LIBC_VERSION").output().ok()?;
    let text = String::from_utf8(output.stdout).ok()?;
    let mut numbers = text.trim().strip_prefix("glibc ")?.split('.');
    Some((numbers.next()?.parse().ok()?, numbers.next()?.parse().ok()?))
}
