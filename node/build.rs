//! Sets linker options that make the release binary smaller.
//!
//! The binary accounts for much of an idle agent's memory. So the linker merges identical functions
//! and packs relocations. It also sets rarely used code apart, because Linux maps 64 KiB around each
//! function that runs.

use std::env::var;

fn main() {
    println!("cargo:rerun-if-changed=build.rs");
    let is = |name: &str, value: &str| var(name).is_ok_and(|is| is == value);
    // On this target, Rust ships its own linker, which supports these options.
    let knows = is("TARGET", "x86_64-unknown-linux-gnu");
    if knows && is("PROFILE", "release") {
        println!("cargo:rustc-link-arg-bins=-Wl,--icf=all");
        println!("cargo:rustc-link-arg-bins=-Wl,-z,pack-relative-relocs");
        let script = concat!(env!("CARGO_MANIFEST_DIR"), "/packaging/cold-code.ld");
        println!("cargo:rerun-if-changed={script}");
        println!("cargo:rustc-link-arg-bins=-T{script}");
    }
}
