//! Test support: a mesh of real agents on loopback, for tests and benchmarks.
//!
//! The agents are real processes with real QUIC, TLS and disks. Tests wait for conditions with
//! [`until`] and never rely on fixed sleeps. All files of a mesh are in one temporary directory.
//! Its [`logs`] outlive the test.

pub mod authority;
pub mod broker;
pub mod browser;
pub mod hook;
pub mod host;
pub mod http_mock;
pub mod impostor;
pub mod intakes;
pub mod lab;
pub mod local_user;
pub mod logs;
pub mod mesh;
pub mod monitoring;
pub mod parts;
pub mod releases;
pub mod sample;
pub mod shop;
pub mod smtp_mock;
pub mod stranger;
pub mod surgeon;
pub mod tls_proxy;
pub mod turn;
pub mod web;

pub use authority::Authority;
pub use broker::Broker;
pub use hook::Hook;
pub use host::Host;
pub use http_mock::HttpMock;
pub use impostor::Impostor;
pub use lab::{Bed, Lab};
pub use mesh::Mesh;
pub use stranger::Stranger;
pub use tls_proxy::TlsProxy;
pub use turn::Turn;
pub use web::post;

use anyhow::{Result, bail};
use std::{
    path::PathBuf,
    time::{Duration, Instant},
};

/// Default timeout for conditions. It is long, so that tests do not fail on a busy machine.
/// Successful tests do not wait longer because of it.
pub const PATIENCE: Duration = Duration::from_secs(180);

const PAUSE_MIN: Duration = Duration::from_millis(20);

/// Benchmarks measure how long they wait, so their pauses don't grow.
const PAUSE_MAX: Duration =
    if cfg!(debug_assertions) { Duration::from_millis(100) } else { PAUSE_MIN };

/// Waits until `look` returns a value. Fails after `patience` with `what` in the error.
pub fn until_within<T>(
    patience: Duration,
    what: &str,
    mut look: impl FnMut() -> Option<T>,
) -> Result<T> {
    let began = Instant::now();
    loop {
        let looking = Instant::now();
        if let Some(found) = look() {
            return Ok(found);
        }
        if began.elapsed() > patience {
            bail!("waited {patience:?} in vain until {what}");
        }
        // A look that runs a command costs more than the whole mesh, so a long wait takes fewer.
        let pause = (looking.elapsed() * 8).min(began.elapsed() / 10);
        std::thread::sleep(pause.clamp(PAUSE_MIN, PAUSE_MAX));
    }
}

/// Waits until `look` returns a value, for at most [`PATIENCE`].
pub fn until<T>(what: &str, look: impl FnMut() -> Option<T>) -> Result<T> {
    until_within(PATIENCE, what, look)
}

/// Returns the `hearten` binary of this checkout, or the one in `HEARTEN_BIN`.
///
/// # Panics
/// If it is missing.
pub fn hearten() -> PathBuf {
    std::env::var_os("HEARTEN_BIN").map_or_else(|| binary("hearten-under-test"), PathBuf::from)
}

/// Returns a binary of this package. Cargo builds it before the tests and benchmarks.
///
/// # Panics
/// If it is missing.
pub fn binary(name: &str) -> PathBuf {
    let path = build_folder().join(name);
    assert!(path.exists(), "{} is missing: run the tests with cargo", path.display());
    path
}

fn build_folder() -> PathBuf {
    let own = std::env::current_exe().expect("a test knows its own path");
    // target/PROFILE/build/tests/0123/out/suite-0123
    own.ancestors().nth(5).expect("a test is built below target").to_owned()
}
