//! Asks Docker from a thread of `run_blocking`. All calls here block.

use node_system::managers::engines::{
    ContainerError,
    answers::Details,
    docker::{self, Export, Order},
};
use std::{
    io::{self, Cursor, Read},
    time::Duration,
};

/// A message waits for a question, and a container may take minutes to stop.
const ASK_WITHIN: Duration = Duration::from_secs(20);
const ACT_WITHIN: Duration = Duration::from_secs(300);

fn within<T>(
    limit: Duration,
    request: impl Future<Output = Result<T, ContainerError>>,
) -> io::Result<T> {
    let runtime = tokio::runtime::Handle::try_current().map_err(io::Error::other)?;
    runtime
        .block_on(async { tokio::time::timeout(limit, request).await })?
        .map_err(io::Error::other)
}

pub(super) fn ask<T>(request: impl Future<Output = Result<T, ContainerError>>) -> io::Result<T> {
    within(ASK_WITHIN, request)
}

pub(super) fn act<T>(request: impl Future<Output = Result<T, ContainerError>>) -> io::Result<T> {
    within(ACT_WITHIN, request)
}

pub(super) fn order(container: &str, order: Order<'_>) -> io::Result<()> {
    act(docker::order(container, order))
}

pub(super) fn inspect(container: &str) -> io::Result<Details> {
    let missing = || io::Error::other(ContainerError::Missing(container.to_owned()));
    ask(docker::container(container))?.ok_or_else(missing)
}

/// A tar archive with the files of a container.
pub(super) struct Files(Export, Cursor<Vec<u8>>);

impl Files {
    pub(super) fn of(container: &str) -> io::Result<Self> {
        Ok(Self(act(Export::of(container))?, Cursor::default()))
    }
}

impl Read for Files {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if usize::try_from(self.1.position()) == Ok(self.1.get_ref().len()) {
            self.1 = Cursor::new(act(self.0.next())?);
        }
        self.1.read(buffer)
    }
}
