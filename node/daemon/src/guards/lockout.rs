//! Lets neighbors confirm each change of this host's network, and takes back one that has cut it off.

use super::lockout_report::{self, Ending};
use crate::{checks::neighbors, cluster::peer_client, context::Daemon, storage::saved_state};
use futures::future::join_all;
use node_api::{peer_fields::ConnectRequest, peer_messages::PeerRequest};
use node_changes::lockout::{self, Contact, Contacts, Lockout, Look, Network, News, Watch};
use node_disk::blocking::run_blocking;
use node_system::{
    network::{self, device_kinds, has_ipsets},
    services::uptime,
};
use protocol::{document::spec::guard::Guard, types::id::PeerId};
use std::{sync::Arc, time::Duration};

const TICK: Duration = Duration::from_secs(5);
const ANSWER_WITHIN: Duration = Duration::from_secs(2);
const NEIGHBORS: usize = 3;

/// Without news, the neighbors call this often: if all could last time, and otherwise.
const LOOK_EVERY: [Duration; 2] = [Duration::from_secs(60), Duration::from_secs(15)];

/// The time for the neighbors to return. With the same change, they are taking it back too.
const RETURN_WITHIN: Duration = Duration::from_secs(45);

/// An update can restart the agent while it cuts the host off.
const SAVED_IS_VALID_FOR: Duration = Duration::from_secs(180);

/// The ID of the boot, and the time since then.
type Saved = (String, Duration, Watch);

pub(crate) async fn watch(daemon: Arc<Daemon>) {
    let (stop, mut watcher) = (&daemon.shutdown.stop, None);
    while stop.run_until_cancelled(daemon.clock.tick(TICK)).await.is_some() {
        if !daemon.agent().has_guard(Guard::Lockout) {
            watcher = None;
        } else if let Err(why) = Box::pin(round(&daemon, &mut watcher)).await {
            // Its check reports that.
            tracing::debug!(why, "the network can't be read");
        }
    }
}

async fn round<'a>(daemon: &'a Daemon, watcher: &mut Option<Watcher<'a>>) -> Result<(), String> {
    let watcher = match watcher {
        Some(watcher) => watcher,
        None => watcher
            .insert(Watcher::open(daemon, Purpose::Guard).map_err(|error| error.to_string())?),
    };
    let found = daemon.shutdown.stop.run_until_cancelled(watcher.look()).await.transpose()?;
    let Some(lockout) = found.flatten() else { return Ok(()) };
    let folder = lockout_report::keep_versions(daemon, &lockout).await;
    let ending = watcher.take_back(&lockout).await;
    if ending.kept.is_none() && daemon.shutdown.stop.is_cancelled() {
        // The next agent tries again.
        watcher.save().await;
        return Ok(());
    }
    watcher.watch.record_end(&lockout, ending.kept.is_some());
    watcher.save().await;
    lockout_report::send(daemon, &lockout, ending, folder).await;
    Ok(())
}

/// What the command of a trial has done to the network.
#[derive(Debug)]
pub(crate) enum NetworkEnd {
    Unchanged,
    Changed {
        is_reached: bool,
    },
    /// Each with a sentence for the caller.
    TakenBack(String),
    StillCutOff(String),
}

/// Notes the network, and who reaches this host with it. A trial needs no recipe for that.
pub(crate) async fn remember_for_trial(daemon: &Daemon) {
    let remembering = async {
        let mut watcher = Watcher::open(daemon, Purpose::Trial { is_intended: false })
            .map_err(|it| it.to_string())?;
        watcher.watch = Watch::default();
        watcher.save().await;
        watcher.look().await.map(drop)
    };
    if let Err(why) = Box::pin(remembering).await {
        tracing::info!(why, "the network can't be read, so this trial doesn't cover it");
    }
}

/// With `is_intended`, a person had paused the host, and nothing goes back.
pub(crate) async fn judge_for_trial(daemon: &Daemon, is_intended: bool) -> NetworkEnd {
    let judging = async {
        let mut watcher =
            Watcher::open(daemon, Purpose::Trial { is_intended }).map_err(|it| it.to_string())?;
        let before = watcher.watch.clone();
        if before.neighbors().next().is_none() || before.is_good(&watcher.network().await?) {
            return Ok(NetworkEnd::Unchanged);
        }
        let lockout = loop {
            watcher.look_at = Duration::ZERO;
            match watcher.look().await? {
                Some(lockout) => break lockout,
                None if watcher.watch.is_suspicious() => tokio::time::sleep(ANSWER_WITHIN).await,
                None => {
                    return Ok(NetworkEnd::Changed {
                        is_reached: !before.is_lost(&watcher.contacts().await),
                    });
                }
            }
        };
        let folder = lockout_report::keep_versions(daemon, &lockout).await;
        let ending = watcher.take_back(&lockout).await;
        let is_back = ending.kept.is_some();
        let (title, text, lines) = lockout_report::words(daemon, &lockout, ending, folder).await;
        let text = format!("{title}.{lines} {text}");
        Ok::<_, String>(if is_back {
            NetworkEnd::TakenBack(text)
        } else {
            NetworkEnd::StillCutOff(text)
        })
    };
    Box::pin(judging).await.unwrap_or_else(|why| {
        tracing::info!(why, "the network can't be read");
        NetworkEnd::Changed { is_reached: false }
    })
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Purpose {
    Guard,
    Trial { is_intended: bool },
}

impl Purpose {
    const fn file(self) -> &'static str {
        match self {
            Self::Guard => "lockout-watch",
            Self::Trial { .. } => "trial-network",
        }
    }
}

struct Watcher<'a> {
    daemon: &'a Daemon,
    purpose: Purpose,
    watch: Watch,
    news: News,
    boot: String,
    /// `None` after news.
    network: Option<Network>,
    /// These are times since the boot.
    look_at: Duration,
    calm_at: Duration,
}

impl<'a> Watcher<'a> {
    fn open(daemon: &'a Daemon, purpose: Purpose) -> std::io::Result<Self> {
        let boot = std::fs::read_to_string("/proc/sys/kernel/random/boot_id")?;
        let (saved_boot, calm_at, mut watch): Saved =
            saved_state::load(&daemon.data, purpose.file());
        if saved_boot != boot
            || (purpose == Purpose::Guard && calm_at + SAVED_IS_VALID_FOR < uptime())
        {
            watch.forget_network();
        }
        Ok(Self {
            daemon,
            purpose,
            watch,
            news: News::open()?,
            boot,
            network: None,
            look_at: Duration::ZERO,
            calm_at,
        })
    }

    async fn network(&mut self) -> Result<Network, String> {
        let has_news = self.news.take();
        let network = match self.network.take().filter(|it| !has_news && !has_ipsets(it)) {
            Some(known) => known,
            None => network::read().await?,
        };
        Ok(self.network.insert(network).clone())
    }

    /// Keeps the neighbors of the last look while they run, and adds further ones.
    fn neighbors(&self) -> Vec<PeerId> {
        let mut all = self.daemon.agent().neighbors_to_ask();
        all.sort_by_key(|peer| !self.watch.neighbors().any(|it| it == *peer));
        all.truncate(NEIGHBORS);
        all
    }

    async fn hears_a_neighbor(&self) -> bool {
        let Some(peer) = self.watch.neighbors().next() else { return false };
        peer_client::ask(self.daemon, peer, &PeerRequest::Time, ANSWER_WITHIN).await.is_ok()
    }

    fn ssh_port(&self) -> u16 {
        let port_of = |name| {
            self.daemon.host.facts.services().ask(|it| it.files_of(name)?.ports.first().copied())
        };
        ["ssh.service", "sshd.service"].into_iter().find_map(port_of).unwrap_or(22)
    }

    async fn contacts(&self) -> Contacts {
        let (daemon, port) = (self.daemon, self.ssh_port());
        let asking = self.neighbors().into_iter().map(|peer| async move {
            match neighbors::ask(daemon, peer, ConnectRequest { port, tries_agent: true }).await {
                Some(true) => (peer, Contact::Inward),
                Some(false) => (peer, Contact::Outward),
                None => (peer, Contact::None),
            }
        });
        join_all(asking).await.into_iter().collect()
    }

    async fn look(&mut self) -> Result<Option<Lockout>, String> {
        let (daemon, began) = (self.daemon, uptime());
        let has_news = self.news.take();
        self.network.take_if(|_| has_news);
        let is_alone = self.watch.neighbors().next().is_none() && self.neighbors().is_empty();
        if is_alone || (!has_news && began < self.look_at && self.hears_a_neighbor().await) {
            self.calm_at = began;
            return Ok(None);
        }
        self.look_at = began;
        let (before, contacts) = (self.network().await?, self.contacts().await);
        let (after, ssh_port) = (self.network().await?, self.ssh_port());
        let (is_steady, has_gaps) =
            (before == after, contacts.values().any(|it| *it < Contact::Inward));
        let routes =
            Vec::from_iter(contacts.keys().filter_map(|peer| daemon.net().book().route(*peer)));
        let (now, own) = (daemon.now(), daemon.agent().info().address);
        let is_intended = match self.purpose {
            Purpose::Guard => {
                daemon.agent().is_held_by_person(now, uptime().saturating_sub(self.calm_at))
            }
            Purpose::Trial { is_intended } => is_intended,
        };
        let addresses = routes.into_iter().chain([own]).map(|it| it.ip().to_canonical()).collect();
        let look = Look {
            at: uptime(),
            devices: device_kinds(&after),
            networks: [before, after],
            contacts,
            addresses,
            ssh_port,
            is_intended,
        };
        // Comparing thousands of rules must not block the agent.
        let mut watch = self.watch.clone();
        let looking = run_blocking(move || (watch.look(look), watch));
        let (found, watch) = looking.await.map_err(|error| error.to_string())?;
        self.watch = watch;
        if !self.watch.is_suspicious() {
            self.calm_at = began;
            self.look_at += if is_steady && !self.watch.has_candidate() {
                LOOK_EVERY[usize::from(has_gaps)]
            } else {
                Duration::ZERO
            };
            self.save().await;
        }
        Ok(found)
    }

    async fn save(&self) {
        let (data, saved): (_, Saved) =
            (self.daemon.data.clone(), (self.boot.clone(), uptime(), self.watch.clone()));
        let file = self.purpose.file();
        let result = run_blocking(move || saved_state::save(&data, file, &saved)).await;
        if !matches!(result, Ok(Ok(()))) {
            tracing::info!(
                ?result,
                "could not save the network, so a restart of the agent forgets it"
            );
        }
    }

    /// If the neighbors don't return, the change was not the cause, and comes back.
    async fn take_back(&self, lockout: &Lockout) -> Ending {
        let (mut ending, mut written) = (Ending::default(), lockout.bad.clone());
        tracing::warn!(
            "the neighbors have lost this host after a change of its network, so it takes that back"
        );
        for (tried, way) in lockout.ways_back.iter().enumerate() {
            written = change_to(way, &written, &mut ending.errors).await;
            let is_last = tried + 1 == lockout.ways_back.len();
            if self
                .have_neighbors_returned(if is_last { RETURN_WITHIN } else { RETURN_WITHIN / 3 })
                .await
            {
                match lockout::disable_ufw(&lockout.bad, &written).await {
                    Ok(is_done) => ending.has_disabled_ufw = is_done,
                    Err(why) => ending.errors.push(why),
                }
                return Ending { kept: Some(written), ..ending };
            }
        }
        change_to(&lockout.bad, &written, &mut ending.errors).await;
        ending
    }

    async fn have_neighbors_returned(&self, within: Duration) -> bool {
        let asking = async {
            while self.watch.is_lost(&self.contacts().await) {
                tokio::time::sleep(ANSWER_WITHIN).await;
            }
        };
        let answer =
            self.daemon.shutdown.stop.run_until_cancelled(tokio::time::timeout(within, asking));
        matches!(answer.await, Some(Ok(())))
    }
}

/// Keeps what others have changed since the network was `known`. Returns the result.
async fn change_to(wanted: &Network, known: &Network, errors: &mut Vec<String>) -> Network {
    let now =
        network::read().await.map_err(|why| errors.push(why)).unwrap_or_else(|()| known.clone());
    let merged = wanted.with_changes(known, &now);
    errors.extend(lockout::write(&now, &merged).await);
    // The kernel may print the result in other words.
    let result = network::read().await.map_err(|why| errors.push(why));
    result.map_or_else(
        |()| wanted.clone(),
        |it| if now == *known { it } else { wanted.with_changes(&merged, &it) },
    )
}
