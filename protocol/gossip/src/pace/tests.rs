//! Runs the pace of 60 hosts against a model of chitchat, in virtual time.

use super::*;

const HOSTS: usize = 60;

struct Member {
    id: PeerId,
    pace: Pace,
    /// The newest known heartbeat of each host.
    beats: Vec<Beat>,
    /// Only hosts on the same side reach each other. Side 0 has the quorum.
    side: u8,
}

#[derive(Default)]
struct Mesh {
    members: Vec<Member>,
    now: Duration,
    /// The hosts that are silent according to the log.
    silent: BTreeSet<PeerId>,
    connections: BTreeSet<(usize, usize)>,
}

impl Mesh {
    fn quiet() -> Self {
        let mut mesh = Self::default();
        (0..HOSTS).for_each(|_| mesh.join());
        mesh.run(20);
        mesh.connections.clear();
        mesh.run(12);
        mesh
    }

    fn join(&mut self) {
        let id = PeerId::from_random(u64::try_from(self.members.len()).unwrap() + 1);
        self.members.push(Member { id, pace: Pace::default(), beats: vec![0; HOSTS + 1], side: 0 });
    }

    /// Cuts a host off. Its monitors notice that, so the log knows it.
    fn fail_and_report(&mut self, host: usize) {
        self.members[host].side = u8::try_from(host).unwrap();
        self.silent.insert(self.members[host].id);
    }

    /// Returns the number of exchanges.
    fn run(&mut self, seconds: usize) -> usize {
        let mut exchanges = 0;
        for _ in 0..seconds {
            self.now += TICK;
            for host in 0..self.members.len() {
                for other in self.plan(host) {
                    exchanges += usize::from(self.exchange(host, other));
                }
            }
        }
        exchanges
    }

    fn plan(&mut self, host: usize) -> Vec<usize> {
        let ids: Vec<PeerId> = self.members.iter().map(|member| member.id).collect();
        let Member { id, pace, beats, side } = &mut self.members[host];
        let beats = ids.iter().copied().zip(beats.iter().copied());
        let situation = Situation {
            beats: beats.filter(|(peer, _)| peer != id).collect(),
            suspects: self.silent.clone(),
            is_emergency: *side != 0,
            leads: host == 0,
        };
        pace.observe(situation, self.now);
        assert!(pace.plan(*id, self.now).len() <= 7 || host == 0, "only the leader contacts more");
        (0..ids.len()).filter(|other| pace.allows(ids[*other])).collect()
    }

    fn exchange(&mut self, host: usize, other: usize) -> bool {
        let [a, b] = self.members.get_disjoint_mut([host, other]).unwrap();
        if a.side != b.side {
            return false;
        }
        a.beats[host] += 1;
        b.beats[other] += 1;
        a.beats.iter_mut().zip(&b.beats).for_each(|(own, theirs)| *own = (*own).max(*theirs));
        b.beats.clone_from(&a.beats);
        self.connections.insert((host.min(other), host.max(other)));
        true
    }

    /// Whether this host takes exactly the hosts on its side for alive.
    fn is_right(&self, host: &Member) -> bool {
        let verdicts: BTreeMap<_, _> = host.pace.verdicts(self.now).collect();
        let mut others = self.members.iter().filter(|other| other.id != host.id);
        others.all(|other| verdicts[&other.id] == Some(other.side == host.side))
    }

    /// Runs until the condition holds.
    #[track_caller]
    fn within(&mut self, seconds: usize, holds: impl Fn(&Self) -> bool) {
        let needed = (1..100).find(|_| {
            self.run(1);
            holds(self)
        });
        assert!(needed.is_some_and(|needed| needed <= seconds), "it took {needed:?} seconds");
    }

    fn all_are_right(&self) -> bool {
        self.members.iter().all(|host| self.is_right(host))
    }
}

#[test]
fn small_mesh_leaves_everything_to_chitchat() {
    let mut mesh = Mesh::default();
    (0..LARGE).for_each(|_| mesh.join());
    assert_eq!(mesh.plan(0).len(), LARGE);
    assert_eq!(mesh.members[0].pace.verdicts(mesh.now).count(), 0);
}

#[test]
fn quiet_mesh_uses_few_connections() {
    let mut mesh = Mesh::quiet();
    assert_eq!(mesh.run(40), HOSTS * 10);
    assert!(mesh.connections.len() <= HOSTS * PARTNERS && mesh.all_are_right());
}

#[test]
fn new_host_is_never_suspected_and_meets_few_others() {
    let mut mesh = Mesh::quiet();
    let before = mesh.connections.len();
    mesh.join();
    for _ in 0..20 {
        mesh.run(1);
        let mut verdicts = mesh.members.iter().flat_map(|host| host.pace.verdicts(mesh.now));
        assert!(verdicts.all(|(_, is_alive)| is_alive != Some(false)));
    }
    assert!(mesh.all_are_right());
    assert!(mesh.connections.len() - before <= 20, "{before} to {}", mesh.connections.len());
}

#[test]
fn leader_waits_for_a_new_host_that_is_slow_to_answer() {
    let mut mesh = Mesh::quiet();
    mesh.join();
    mesh.members[HOSTS].side = 1;
    mesh.run(10);
    assert!(mesh.members[0].pace.verdicts(mesh.now).all(|(_, is_alive)| is_alive != Some(false)));
    mesh.within(4, |mesh| mesh.is_right(&mesh.members[0]));
}

#[test]
fn single_failure_does_not_speed_up_gossip() {
    let mut mesh = Mesh::quiet();
    mesh.fail_and_report(7);
    let exchanges = mesh.run(20);
    assert!(exchanges <= HOSTS * 5, "{exchanges} exchanges");
    mesh.within(10, Mesh::all_are_right);
}

#[test]
fn all_hosts_soon_hear_a_host_that_has_returned() {
    let mut mesh = Mesh::quiet();
    mesh.fail_and_report(7);
    mesh.run(40);
    mesh.members[7].side = 0;
    mesh.silent.clear();
    mesh.within(6, Mesh::all_are_right);
}

#[test]
fn leader_soon_misses_a_host_that_failed_together_with_its_monitors() {
    let mut mesh = Mesh::quiet();
    mesh.members[7].side = 1;
    mesh.fail_and_report(8);
    mesh.fail_and_report(9);
    mesh.within(15, |mesh| mesh.is_right(&mesh.members[0]));
}

#[test]
fn mesh_calms_down_while_hosts_stay_dead() {
    let mut mesh = Mesh::quiet();
    let before = mesh.connections.len();
    mesh.fail_and_report(7);
    mesh.fail_and_report(8);
    mesh.within(15, |mesh| mesh.is_right(&mesh.members[0]));
    mesh.within(10, Mesh::all_are_right);
    mesh.run(20);
    assert!(mesh.connections.len() - before <= 20, "{before} to {}", mesh.connections.len());
    assert_eq!(mesh.run(20), (HOSTS - 2) * 5);
}

#[test]
fn failure_that_no_monitor_reports_is_detected() {
    let mut mesh = Mesh::quiet();
    mesh.members[7].side = 1;
    mesh.within(60, Mesh::all_are_right);
}

#[test]
fn sides_of_a_partition_know_their_members_and_find_each_other_again() {
    for cut_off in [3, 29] {
        let mut mesh = Mesh::quiet();
        for member in mesh.members.iter_mut().rev().take(cut_off) {
            member.side = 1;
            mesh.silent.insert(member.id);
        }
        // After a minute without a quorum, each side chooses one host to notify people.
        mesh.within(55, Mesh::all_are_right);
        mesh.run(20);
        mesh.members.iter_mut().for_each(|member| member.side = 0);
        mesh.silent.clear();
        mesh.within(8, Mesh::all_are_right);
    }
}
