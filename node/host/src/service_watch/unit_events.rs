//! Hears when a systemd unit stops.
//!
//! systemd keeps a link in `/run/systemd/units` for each unit that runs, and removes it when the unit
//! is inactive or has failed. Unlike a subscription on D-Bus, watching it costs systemd nothing.

use crate::system::Places;
use rustix::fs::inotify::{self, CreateFlags, WatchFlags};
use std::{convert::Infallible, io, mem::MaybeUninit, os::fd::OwnedFd};
use tokio::{
    io::{Interest, unix::AsyncFd},
    sync::broadcast,
};
use tokio_util::task::AbortOnDropHandle;

pub(super) struct UnitEvents {
    stops: broadcast::Receiver<String>,
    _task: AbortOnDropHandle<()>,
}

impl UnitEvents {
    /// `None` if this host has no such folder.
    pub(super) fn listen(places: &Places) -> Option<Self> {
        let open = || {
            let events = inotify::init(CreateFlags::CLOEXEC | CreateFlags::NONBLOCK)?;
            inotify::add_watch(
                &events,
                places.systemd.with_file_name("units"),
                WatchFlags::DELETE,
            )?;
            super::descriptor::readable(events)
        };
        let events =
            open().inspect_err(|error| tracing::info!(%error, "units are only polled")).ok()?;
        let (sender, stops) = broadcast::channel(64);
        let task = tokio::spawn(async move {
            let Err(error) = receive(&events, &sender).await;
            tracing::warn!(%error, "units are only polled from now on");
        });
        Some(Self { stops, _task: AbortOnDropHandle::new(task) })
    }

    /// The names of the units that stop from now on.
    pub(super) fn subscribe(&self) -> broadcast::Receiver<String> {
        self.stops.resubscribe()
    }
}

async fn receive(
    events: &AsyncFd<OwnedFd>,
    stops: &broadcast::Sender<String>,
) -> io::Result<Infallible> {
    let mut buffer = [MaybeUninit::uninit(); 4_096];
    let mut reader = inotify::Reader::new(events.get_ref(), &mut buffer);
    loop {
        let next = |_: &OwnedFd| {
            Ok(reader.next()?.file_name().map(|name| name.to_string_lossy().into_owned()))
        };
        let name = events.async_io(Interest::READABLE, next).await?;
        if let Some(unit) = name.as_deref().and_then(|name| name.strip_prefix("invocation:")) {
            stops.send(unit.to_owned()).map_err(io::Error::other)?;
        }
    }
}
