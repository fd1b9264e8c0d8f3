//! Finds a vote or a key that only one host has. `status` warns of it, but no one is woken.

use crate::{agent::context::AgentContext, types::operators::Role};
use std::collections::BTreeMap;

/// The fact of a host that has an operator's key file. Two hosts with the same value share one file.
pub const OPERATOR_KEY: &str = "operator_key";

/// A smaller mesh can't lose its first host anyway.
const HOSTS_MIN: usize = 3;

impl AgentContext {
    pub fn first_host_warnings(&self) -> Vec<String> {
        if !self.could_lose_a_host() {
            return Vec::new();
        }
        self.lone_vote().into_iter().chain(self.lone_key()).collect()
    }

    fn could_lose_a_host(&self) -> bool {
        self.ledger.roster().members().nth(HOSTS_MIN - 1).is_some()
    }

    /// A mesh that once had more voters has a weakness instead.
    fn lone_vote(&self) -> Option<String> {
        let [only] = Vec::from_iter(self.raft_status.voters.keys())[..] else { return None };
        let is_meant = self.ledger.settings().voters_max == 1;
        let will_grow = self.ledger.mesh()?.trust.voters().len() >= HOSTS_MIN;
        (!is_meant && !will_grow && self.ledger.lost_votes().is_none()).then(|| {
            format!(
                "most repairs stop if {} fails, because only it votes: let three hosts vote with `hearten host promote`",
                self.ledger.roster().name(*only)
            )
        })
    }

    fn lone_key(&self) -> Option<String> {
        let admins = self.trust.operators.iter().filter(|(_, it)| it.role == Role::Admin);
        let [(admin, _)] = Vec::from_iter(admins)[..] else { return None };
        let mut hosts = self.gossiping_members();
        hosts.sort_by_key(|(_, member)| std::cmp::Reverse(member.joined_at));
        let files = hosts.into_iter().filter_map(|(peer, member)| {
            Some((self.view.report(peer)?.facts.get(OPERATOR_KEY)?, &member.info().name))
        });
        let [host] = Vec::from_iter(BTreeMap::from_iter(files).into_values())[..] else {
            return None;
        };
        (!self.ledger.remote_operators().contains(admin)).then(|| {
            format!(
                "the only operator key is on {host}, and dies with it: copy it to /root/.config/hearten/operator.key on a second host, or add an admin with `hearten operator add`"
            )
        })
    }
}
