//! Lets `cargo run`, `cargo test` and `cargo test -p NAME` share one build.
//!
//! Cargo builds a library again for each set of features, and all crates above it too. This crate
//! asks for all features that the workspace uses, and the tests of each crate depend on it.
//!
//! It is only a dev-dependency, unlike a crate of `cargo-hakari`. So a release, which is built with
//! `-p node`, gets no feature that only tests need. `tests/structure/builds` checks both.
