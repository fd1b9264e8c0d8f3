//! One simulation run: found a mesh, cause failures, wait until the mesh is calm, and check the
//! result.

use crate::{
    disk::{Health, VirtualDisk},
    effects::VirtualEffects,
    founding::{self, Foundation, Place},
    interpose,
    observer::{Observer, Window, lock},
    socket::{NetworkConditions, Sky, Socket},
    trouble::{FaultRandom, Trouble},
};
use anyhow::{Context, Result, anyhow};
use node_daemon::{Running, TestHooks};
use protocol::{
    document::bundle::Source,
    types::{
        id::{Name, PeerId},
        verdict::Verdict,
    },
};
use rand::{RngExt, SeedableRng, rngs::StdRng};
use simulator::invariants::{Broken, Observed};
use std::{
    collections::BTreeMap,
    net::IpAddr,
    path::Path,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering},
    },
    time::Duration,
};
use turmoil::Sim;

/// Time step of the simulated network. It is also the shortest delay between two hosts.
const TICK: Duration = Duration::from_millis(5);

/// Maximum delay of a message. Most messages are faster.
const TRAVELS_MAX: Duration = Duration::from_millis(20);

const FOUNDED_WITHIN: Duration = Duration::from_secs(60);

const VOTERS: usize = 5;

/// The invariants treat hosts as cut off only after this time, because messages on their way still
/// arrive.
const UNDER_WAY: Duration = Duration::from_secs(1);

#[derive(Debug, Clone)]
pub struct Plan {
    pub hosts: usize,
    pub seed: u64,
    /// Duration of the failures. If `is_troubled` is false, the mesh only runs for this time.
    pub trouble: Duration,
    pub is_troubled: bool,
    /// Quiet time after the failures.
    pub calm: Duration,
    pub conditions: NetworkConditions,
    pub keeps_history: bool,
}

#[derive(Debug)]
pub struct Outcome {
    pub digest: String,
    pub steps: u64,
    /// The simulated time that has passed.
    pub simulated: Duration,
    pub committed: u64,
    pub elections: u32,
    pub incidents: usize,
    pub troubles: u32,
    /// The violated invariant, if any.
    pub violation: Option<Broken>,
    /// The history, if it was recorded.
    pub history: Vec<String>,
}

/// The parts of a host that survive the death of its agent.
struct Machine {
    place: Place,
    ahead: Arc<AtomicI64>,
    disk: Arc<VirtualDisk>,
    /// How often the host was switched on.
    boots: AtomicU64,
    lives: AtomicU64,
    seed: u64,
}

struct Common {
    observer: Arc<Mutex<Observer>>,
    sky: Sky,
    foundation: Foundation,
    documents: Vec<Source>,
    is_founded: AtomicBool,
}

/// Runs an agent from its start to its end.
async fn live(machine: Arc<Machine>, common: Arc<Common>) -> turmoil::Result {
    interpose::set_wall(&machine.ahead);
    let place = &machine.place;
    let is_founder = common.foundation.places[0].peer == place.peer;
    while !is_founder && !common.is_founded.load(Ordering::Relaxed) {
        tokio::time::sleep(TICK).await;
    }
    let life = machine.lives.fetch_add(1, Ordering::Relaxed);
    let seed = machine.seed.wrapping_add(life);
    lock(&common.observer).lives(place.peer, true);
    let socket = Socket::bind(place.address, Arc::clone(&common.sky), seed).await?;
    let boot = machine.boots.load(Ordering::Relaxed);
    let effects = VirtualEffects::new(place.peer, boot, Arc::clone(&common.observer), seed);
    let window = Window { peer: place.peer, observer: Arc::clone(&common.observer) };
    let test_hooks = TestHooks {
        socket: Some(socket),
        hands: Some(Arc::new(effects)),
        disk: Some(Arc::<VirtualDisk>::clone(&machine.disk)),
        onlooker: Some(Arc::new(window)),
    };
    let mut running = Running::begin(&place.data, test_hooks).await?;
    if is_founder && !common.is_founded.load(Ordering::Relaxed) {
        let documents = common.documents.clone();
        founding::commit(&running, &common.foundation, documents).await?;
        common.is_founded.store(true, Ordering::Relaxed);
    }
    running.ended().await?;
    Err(format!("the agent of {} has ended by itself", place.name).into())
}

#[derive(Debug, Clone)]
enum Mend {
    Up(usize),
    CountsAsCutOff(Vec<usize>),
    Network,
    NetworkConditions,
    Disk(usize),
    Channel,
}

struct Stage<'p> {
    plan: &'p Plan,
    sim: Sim<'p>,
    machines: Vec<Arc<Machine>>,
    common: Arc<Common>,
    mends: BTreeMap<(Duration, u32), Mend>,
    count: u32,
    is_cut: bool,
    down: Vec<bool>,
}

/// Runs the simulation. Fails if an agent cannot start, ends by itself or panics.
pub fn run(plan: &Plan) -> Result<Outcome> {
    let memory = Path::new("/dev/shm");
    let dir = if memory.is_dir() { tempfile::tempdir_in(memory)? } else { tempfile::tempdir()? };
    consensus::run_blocking_inline();
    interpose::take_over(plan.seed);
    let outcome = play(plan, dir.path());
    interpose::give_back();
    outcome
}

fn play(plan: &Plan, dir: &Path) -> Result<Outcome> {
    let mut stage = Stage::set(plan, dir)?;
    stage.found()?;
    let fault_random = FaultRandom::new(StdRng::seed_from_u64(plan.seed ^ 0x7eef), plan.hosts);
    stage.trouble(fault_random)?;
    stage.heal()?;
    let until = stage.sim.elapsed() + plan.calm;
    while stage.sim.elapsed() < until && stage.step()? {}
    let mut observer = lock(&stage.common.observer);
    observer.at_end();
    Ok(Outcome {
        digest: observer.digest(),
        steps: observer.steps,
        simulated: stage.sim.elapsed(),
        committed: observer.committed(),
        elections: observer.elections(),
        incidents: observer.truth().incidents().len(),
        troubles: stage.count,
        violation: observer.violation.take(),
        history: observer.history.take().unwrap_or_default(),
    })
}

impl<'p> Stage<'p> {
    fn set(plan: &'p Plan, dir: &Path) -> Result<Self> {
        let mut sim = turmoil::Builder::new()
            .tick_duration(TICK)
            .min_message_latency(Duration::from_millis(1))
            .max_message_latency(TRAVELS_MAX)
            .udp_capacity(4_096)
            .simulation_duration(Duration::from_secs(1_000_000))
            .rng_seed(plan.seed)
            .build();
        let mut hosts: Vec<(Name, IpAddr)> = Vec::new();
        for number in 1..=plan.hosts {
            let name = format!("p{number}");
            let ip = sim.lookup(name.as_str());
            hosts.push((Name::parse(&name)?, ip));
        }
        let foundation = founding::prepare(dir, &hosts)?;
        let text = include_str!("documents.toml").to_owned();
        let documents = vec![Source { file: "stack.toml".to_owned(), text }];
        let names = foundation.places.iter().map(|place| (place.peer, place.name.to_string()));
        let observer = Observer::new(names.collect(), documents.clone(), plan.keeps_history);
        let places = foundation.places.clone();
        let common = Arc::new(Common {
            observer: Arc::new(Mutex::new(observer)),
            sky: Arc::new(Mutex::new(plan.conditions)),
            foundation,
            documents,
            is_founded: AtomicBool::new(false),
        });
        let mut dice = StdRng::seed_from_u64(plan.seed);
        let mut machines = Vec::new();
        for place in places {
            let disk = Arc::new(VirtualDisk::new(&place.data, dice.random()));
            let machine = Arc::new(Machine {
                ahead: Arc::default(),
                disk,
                boots: AtomicU64::new(1),
                lives: AtomicU64::new(0),
                seed: dice.random(),
                place,
            });
            machines.push(Arc::clone(&machine));
            let name = machine.place.name.to_string();
            let common = Arc::clone(&common);
            sim.host(name, move || live(Arc::clone(&machine), Arc::clone(&common)));
        }
        let down = vec![false; machines.len()];
        let mends = BTreeMap::new();
        Ok(Self { plan, sim, machines, common, mends, count: 0, is_cut: false, down })
    }

    /// Simulates one time step. Returns false if an invariant is violated.
    fn step(&mut self) -> Result<bool> {
        self.sim.step().map_err(|error| anyhow!("{error}"))?;
        let now = self.sim.elapsed();
        while let Some(entry) = self.mends.first_entry().filter(|entry| entry.key().0 <= now) {
            let mend = entry.remove();
            self.mend(mend)?;
        }
        let on: Vec<PeerId> = {
            let mut observer = lock(&self.common.observer);
            if observer.violation.is_some() {
                return Ok(false);
            }
            std::mem::take(&mut observer.switched_on).into_iter().collect()
        };
        for place in 0..self.machines.len() {
            if on.contains(&self.machines[place].place.peer) {
                self.up(place);
            }
        }
        Ok(true)
    }

    fn found(&mut self) -> Result<()> {
        let wanted = VOTERS.min(self.plan.hosts);
        let wanted = wanted - usize::from(wanted.is_multiple_of(2));
        while self.sim.elapsed() < FOUNDED_WITHIN {
            if !self.step()? {
                return Ok(());
            }
            let observer = lock(&self.common.observer);
            let all = observer.peers().iter().all(|peer| {
                observer
                    .replica(*peer)
                    .is_some_and(|ledger| ledger.position().index + 2 > observer.committed())
            });
            if all && observer.voters() >= wanted {
                return Ok(());
            }
        }
        let observer = lock(&self.common.observer);
        Err(anyhow!("not founded: {} voters, {} entries", observer.voters(), observer.committed()))
    }

    fn trouble(&mut self, mut fault_random: FaultRandom) -> Result<()> {
        let until = self.sim.elapsed() + self.plan.trouble;
        let mut next = self.sim.elapsed() + fault_random.pause();
        while self.sim.elapsed() < until && self.step()? {
            if self.plan.is_troubled && self.sim.elapsed() >= next {
                next = self.sim.elapsed() + fault_random.pause();
                self.happen(fault_random.draw())?;
            }
        }
        Ok(())
    }

    fn name(&self, place: usize) -> String {
        self.machines[place].place.name.to_string()
    }

    fn others(&self, part: &[usize]) -> Vec<usize> {
        (0..self.machines.len()).filter(|place| !part.contains(place)).collect()
    }

    fn later(&mut self, lasts: Duration, mend: Mend) {
        self.count += 1;
        self.mends.insert((self.sim.elapsed() + lasts, self.count), mend);
    }

    fn happen(&mut self, trouble: Trouble) -> Result<()> {
        lock(&self.common.observer).note(&format!("trouble: {trouble:?}"));
        match trouble {
            Trouble::Break(place, check) => {
                let key = (self.machines[place].place.peer, Name::parse(check)?);
                lock(&self.common.observer).broken.insert(key, Verdict::Fail);
                self.count += 1;
            }
            Trouble::Down(place, power, lasts) if !self.down[place] => {
                self.down(place, power)?;
                self.later(lasts, Mend::Up(place));
            }
            Trouble::Partition(part, lasts) if !self.is_cut => {
                self.is_cut = true;
                for here in &part {
                    for there in self.others(&part) {
                        self.sim.partition(self.name(*here), self.name(there));
                    }
                }
                if lasts > UNDER_WAY {
                    self.later(UNDER_WAY, Mend::CountsAsCutOff(part));
                }
                self.later(lasts, Mend::Network);
            }
            Trouble::OneWay(place, deaf, lasts) if !self.is_cut => {
                self.is_cut = true;
                for other in self.others(&[place]) {
                    let (from, to) = if deaf { (other, place) } else { (place, other) };
                    self.sim.partition_oneway(self.name(from), self.name(to));
                }
                self.later(lasts, Mend::Network);
            }
            // The network is already cut, or the host is down.
            Trouble::Down(..) | Trouble::Partition(..) | Trouble::OneWay(..) => {}
            Trouble::Storm(conditions, lasts) => {
                *lock(&self.common.sky) = conditions;
                self.later(lasts, Mend::NetworkConditions);
            }
            Trouble::ClockStep(place, millis) => {
                self.machines[place].ahead.fetch_add(millis, Ordering::Relaxed);
                lock(&self.common.observer).clocks_jumped = true;
                self.count += 1;
            }
            Trouble::Disk(place, health, lasts) => {
                self.machines[place].disk.set(health);
                self.later(lasts, Mend::Disk(place));
            }
            Trouble::Channel(lasts) => {
                lock(&self.common.observer).channel_up = false;
                self.later(lasts, Mend::Channel);
            }
        }
        Ok(())
    }

    fn down(&mut self, place: usize, power: bool) -> Result<()> {
        self.down[place] = true;
        let machine = Arc::clone(&self.machines[place]);
        self.sim.crash(self.name(place));
        lock(&self.common.observer).lives(machine.place.peer, false);
        if power {
            machine.boots.fetch_add(1, Ordering::Relaxed);
            machine.disk.lose_power().context("the simulated disk")?;
        }
        Ok(())
    }

    fn up(&mut self, place: usize) {
        if std::mem::take(&mut self.down[place]) {
            self.sim.bounce(self.name(place));
        }
    }

    fn mend(&mut self, mend: Mend) -> Result<()> {
        lock(&self.common.observer).note(&format!("mended: {mend:?}"));
        match mend {
            Mend::Up(place) => self.up(place),
            Mend::CountsAsCutOff(part) => {
                let mut observer = lock(&self.common.observer);
                let peers = observer.peers_in_order();
                let side =
                    |(place, peer): (usize, PeerId)| (peer, usize::from(part.contains(&place)));
                observer.parts = Some(peers.into_iter().enumerate().map(side).collect());
            }
            Mend::Network => {
                self.is_cut = false;
                lock(&self.common.observer).parts = None;
                for here in 0..self.machines.len() {
                    for there in here + 1..self.machines.len() {
                        self.sim.repair(self.name(here), self.name(there));
                    }
                }
            }
            Mend::NetworkConditions => *lock(&self.common.sky) = self.plan.conditions,
            Mend::Disk(place) => self.machines[place].disk.set(Health::Well),
            Mend::Channel => lock(&self.common.observer).channel_up = true,
        }
        Ok(())
    }

    fn heal(&mut self) -> Result<()> {
        let open = std::mem::take(&mut self.mends);
        for mend in open.into_values() {
            self.mend(mend)?;
        }
        for machine in &self.machines {
            machine.ahead.store(0, Ordering::Relaxed);
        }
        lock(&self.common.observer).parts = None;
        Ok(())
    }
}
