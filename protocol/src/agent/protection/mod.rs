//! Finds what the mesh no longer survives: the loss of a voter, or of the only host that can notify.
//!
//! `status`, `doctor` and the overview show these weaknesses. `watch` sends one message about each new one, and
//! `couriers` chooses the hosts that deliver a message if this one can't.

pub mod couriers;
pub mod first_host;
pub(super) mod watch;

use super::context::AgentContext;
use crate::{
    text::counted,
    types::{id::Name, time::Timestamp},
};
use std::{fmt, time::Duration};

/// After this time, a mesh that has too few hosts for its old voters is small on purpose.
const SMALL_ON_PURPOSE_AFTER: Duration = Duration::from_secs(24 * 3_600);

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum WeaknessKind {
    Voters,
    /// With the name of the notifier.
    Secret(Name),
    /// Some voters reach each other only through a third.
    Paths,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Weakness {
    pub kind: WeaknessKind,
    pub summary: String,
    /// The next step to end it.
    pub command: String,
}

impl fmt::Display for Weakness {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: run `{}`", self.summary, self.command)
    }
}

impl AgentContext {
    pub fn weaknesses(&self, at: Timestamp) -> Vec<Weakness> {
        // Such a host knows too few others.
        if self.ledger.is_slice() || !self.gossips_with(self.info.id) {
            return Vec::new();
        }
        let notifiers = self.ledger.documents().notifiers();
        let secrets = notifiers.filter_map(|notifier| self.rare_secret(&notifier.name));
        self.few_voters(at).into_iter().chain(self.few_paths()).chain(secrets).collect()
    }

    fn few_voters(&self, at: Timestamp) -> Option<Weakness> {
        let lost = self.ledger.lost_votes()?;
        let others =
            self.ledger.roster().members().filter(|(peer, _)| !self.ledger.may_vote(*peer));
        let others: Vec<_> = others.map(|(_, member)| member).collect();
        let mut summary = match lost.survives {
            0 => "only one host votes now, so most repairs stop if it fails".to_owned(),
            few => format!(
                "the mesh now survives the loss of {}, and not of {}",
                counted(number(few), "voter"),
                lost.survived
            ),
        };
        // The newest host is most often the replacement.
        let command = match others.iter().max_by_key(|member| member.since) {
            Some(newest) if others.len() >= number(lost.missing) => {
                format!("hearten host promote {}", newest.info().name)
            }
            _ if at.since(lost.since) < SMALL_ON_PURPOSE_AFTER => {
                summary += "; add a host";
                "hearten token create".to_owned()
            }
            _ => return None,
        };
        Some(Weakness { kind: WeaknessKind::Voters, summary, command })
    }

    fn few_paths(&self) -> Option<Weakness> {
        let (roster, (lost, apart)) = (self.ledger.roster(), self.single_point()?);
        let mut apart = apart.map(|peer| (roster.name(peer), peer));
        apart.sort();
        let [(one, peer), (other, _)] = apart;
        let (lost, port) = (roster.name(lost), roster.member(peer)?.info().address.port());
        let (cure, command) = match self.possible_voter().map(|peer| roster.name(peer)) {
            Some(name) => (format!("let {name} vote"), format!("hearten host promote {name}")),
            None => ("add a host that both reach".to_owned(), "hearten token create".to_owned()),
        };
        let summary = format!(
            "most repairs stop if {lost} fails, because {one} and {other} don't reach each other; open or forward port {port}/udp to {one}, or {cure}"
        );
        Some(Weakness { kind: WeaknessKind::Paths, summary, command })
    }

    fn rare_secret(&self, notifier: &Name) -> Option<Weakness> {
        let (mut able, mut lacked) = (Vec::new(), None);
        for (peer, member) in self.gossiping_members() {
            match self.lacked_secret(peer, notifier) {
                Some(secret) => lacked = Some(secret),
                None => able.push(&member.info().name),
            }
        }
        let summary = match able[..] {
            [] => {
                format!("no host has the secret of notifier \"{notifier}\", so it reaches no one")
            }
            [only] => format!(
                "only {only} has the secret of notifier \"{notifier}\", so it reaches no one if {only} fails"
            ),
            _ => return None,
        };
        let (kind, command) =
            (WeaknessKind::Secret(notifier.clone()), format!("hearten secret set {}", lacked?));
        Some(Weakness { kind, summary, command })
    }
}

fn number(count: u32) -> usize {
    usize::try_from(count).unwrap_or(usize::MAX)
}
