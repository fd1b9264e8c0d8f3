//! Answers `hearten discover`: what each host runs, and whether the checks of its recipes pass.
//!
//! A request can't introduce a check. A host only tries the recipes in its binary and in its own
//! folder, and from that folder no check that starts a program: those need a signature.

use crate::{cluster::peer_client::NOT_READY, history::PageCache};
use futures::{StreamExt, stream};
use node_agent::shared_agent::SharedAgent;
use node_api::{
    peer_messages::{PeerRequest, PeerResponse},
    views::{
        discovery::{DiscoveryRow, FoundService, sample},
        service::ServiceAnswers,
    },
};
use node_disk::blocking::run_blocking;
use node_net::{Net, NetError, StreamKind};
use node_probes::{
    checks::{self, Judged, tools::Tools},
    survey::Survey,
};
use node_recipes::{HostReport, Recipe, Trial, findings};
use node_system::{environment::Environment, inventory, secrets::Secrets};
use protocol::{
    agent::Observation,
    codec,
    document::Check,
    history::Period,
    types::{id::PeerId, verdict::Verdict},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::{sync::Mutex, time::timeout};

/// Checks that have not ended by then count as not tried.
const TRIALS_WITHIN: Duration = Duration::from_secs(25);
const ANSWER_WITHIN: Duration = Duration::from_secs(60);
/// A host that has just started, or that is busy for a moment, is asked again for this long.
const RETURNS_WITHIN: Duration = Duration::from_secs(15);
const LOG_WITHIN: Duration = Duration::from_secs(5);
const ASK_AGAIN: Duration = Duration::from_millis(500);

/// A page doesn't wait longer for a host.
const PAGE_WITHIN: Duration = Duration::from_secs(2);
const PAGE_KEPT_FOR: Duration = Duration::from_secs(15);

const HOSTS_AT_ONCE: usize = 64;
const CHECKS_AT_ONCE: usize = 8;
const PROGRAMS_MAX: usize = 256;

#[derive(Default)]
pub(crate) struct State {
    /// One report at a time, so that requests can't overload the host.
    turn: Mutex<()>,
    for_page: Mutex<Option<(Instant, Vec<FoundService>)>>,
    pub(crate) survey_turn: Mutex<()>,
    pub(crate) surveys: PageCache<PeerId, Survey>,
    pub(crate) description_turn: Mutex<()>,
    pub(crate) services: PageCache<(PeerId, String, Period), ServiceAnswers>,
}

pub(crate) struct Discovery {
    pub(crate) agent: SharedAgent,
    pub(crate) me: PeerId,
    pub(crate) net: Net,
    pub(crate) tools: Tools,
    pub(crate) secrets: Secrets,
    pub(crate) state: Arc<State>,
}

impl Discovery {
    async fn recipes(&self) -> Result<Vec<Recipe>, String> {
        let loaded = run_blocking(|| node_recipes::load(None)).await;
        let mut recipes =
            loaded.map_err(|error| error.to_string())?.map_err(|error| error.to_string())?;
        recipes.iter_mut().for_each(Recipe::make_mesh_wide);
        Ok(recipes)
    }

    pub(crate) async fn report(
        &self,
        programs: BTreeSet<String>,
        tries: bool,
    ) -> Result<HostReport, String> {
        // The recipes depend on the format, which a new host learns from the log.
        let began = Instant::now();
        while tries && began.elapsed() < LOG_WITHIN && !self.agent.lock().is_start_in_ledger() {
            tokio::time::sleep(ASK_AGAIN).await;
        }
        let turn = timeout(TRIALS_WITHIN, self.state.turn.lock()).await;
        let _turn = turn.map_err(|_elapsed| "it is busy with another discovery".to_owned())?;
        let mut inventory =
            inventory::take(&self.tools.facts, programs.into_iter().take(PROGRAMS_MAX).collect())
                .await;
        let recipes = if tries { self.recipes().await } else { Ok(Vec::new()) };
        let recipes = recipes.unwrap_or_else(|why| {
            inventory.problems.push(format!("no check was tried: {why}"));
            Vec::new()
        });
        let mut all = Vec::new();
        for finding in findings(&recipes, &inventory).0 {
            let checks = finding.checks_beside(&recipes);
            if finding.recipe.file.is_none()
                || !checks.iter().any(|check| checks::runs_program(&check.probe))
            {
                all.push((finding.id(), checks));
            }
        }
        let trials = stream::iter(all).map(|(finding, checks)| self.try_out(finding, checks));
        let trials =
            trials.buffer_unordered(CHECKS_AT_ONCE).take_until(tokio::time::sleep(TRIALS_WITHIN));
        Ok(HostReport { inventory, trials: trials.concat().await })
    }

    async fn try_out(&self, finding: String, checks: Vec<Check>) -> Vec<Trial> {
        let mut trials = Vec::new();
        let environment = |check: &Check| {
            let item = check.name.item().map(|item| ("HEARTEN_ITEM".to_owned(), item.to_owned()));
            Environment::from(BTreeMap::from_iter(item))
        };
        for check in checks.iter().filter(|check| !check.is_judged_by_leader()) {
            let (run, observed) =
                checks::run_spec(check, &environment(check), &self.tools, Some(&self.secrets))
                    .await;
            trials.push(Trial {
                finding: finding.clone(),
                item: None,
                verdict: run.verdict,
                summary: run.summary,
            });
            let Some(Observation::Items(items)) = observed.filter(|_| run.verdict == Verdict::Pass)
            else {
                continue;
            };
            for item in items {
                let Some(of_item) = check.for_item(&item) else { continue };
                let Judged { run, details, .. } = checks::run_with_details(
                    &of_item,
                    &environment(&of_item),
                    &self.tools,
                    Some(&self.secrets),
                )
                .await;
                if run.verdict != Verdict::Pass || details.status.is_some() {
                    trials.push(Trial {
                        finding: finding.clone(),
                        item: Some(item),
                        verdict: run.verdict,
                        summary: run.summary,
                    });
                }
            }
        }
        trials
    }

    pub(crate) async fn ask_all(
        &self,
        programs: BTreeSet<String>,
        tries: bool,
    ) -> Vec<DiscoveryRow> {
        let hosts: Vec<_> = {
            let agent = self.agent.lock();
            sample(agent.ledger())
                .into_iter()
                .map(|(peer, member)| (peer, member.info().name.clone(), member.labels.clone()))
                .collect()
        };
        let programs = &programs;
        let rows = stream::iter(hosts).map(|(peer, name, labels)| async move {
            DiscoveryRow { name, labels, report: self.ask(peer, programs.clone(), tries).await }
        });
        let mut rows: Vec<DiscoveryRow> = rows.buffer_unordered(HOSTS_AT_ONCE).collect().await;
        rows.sort_by(|one, other| one.name.cmp(&other.name));
        rows
    }

    async fn ask(
        &self,
        peer: PeerId,
        programs: BTreeSet<String>,
        tries: bool,
    ) -> Result<HostReport, String> {
        let within = if tries { ANSWER_WITHIN } else { PAGE_WITHIN };
        if peer == self.me {
            let report = timeout(within, self.report(programs, tries)).await;
            return report.map_err(|_elapsed| "it took too long".to_owned())?;
        }
        let request = codec::encode(&PeerRequest::Inventory { programs, tries });
        // Only a small mesh can afford to wait.
        let is_large = self.agent.lock().context().gossip_core().is_some();
        let (began, mut is_first) = (Instant::now(), true);
        loop {
            let why = if self.is_down(peer, is_large) {
                "it is not up".to_owned()
            } else {
                let left = within.saturating_sub(began.elapsed());
                let answer = self.net.request(peer, StreamKind::Forward, &request, left).await;
                match answer.map(|answer| codec::decode(&answer)) {
                    Ok(Ok(PeerResponse::Inventory(report))) => return Ok(*report),
                    Ok(_) => return Err("it sent an unexpected answer".to_owned()),
                    Err(NetError::Failed { message, .. }) if message == NOT_READY => message,
                    Err(
                        error @ (NetError::Unreachable { .. }
                        | NetError::Refused { .. }
                        | NetError::Lost { .. }),
                    ) => error.to_string(),
                    Err(error) => return Err(format!("{error}; it may have an older release")),
                }
            };
            if !tries || is_large || began.elapsed() >= RETURNS_WITHIN {
                return Err(why);
            }
            if std::mem::take(&mut is_first) {
                tracing::info!(%peer, why, "the discovery waits for a host");
            }
            tokio::time::sleep(ASK_AGAIN).await;
        }
    }

    fn is_down(&self, peer: PeerId, is_large: bool) -> bool {
        let agent = self.agent.lock();
        agent.view().is_alive(peer) == Some(false)
            || (is_large && !agent.ledger().roster().is_running(peer))
    }

    /// The services of all hosts that answer at once. No check runs for this.
    pub(crate) async fn services(&self) -> Vec<FoundService> {
        let mut kept = self.state.for_page.lock().await;
        if let Some((_, services)) = kept.as_ref().filter(|(at, _)| at.elapsed() < PAGE_KEPT_FOR) {
            return services.clone();
        }
        let recipes = self
            .recipes()
            .await
            .inspect_err(|why| tracing::warn!(why, "a recipe is invalid"))
            .unwrap_or_default();
        let programs = recipes.iter().filter_map(Recipe::program).map(str::to_owned).collect();
        let mut all = BTreeMap::new();
        for row in self.ask_all(programs, false).await {
            for finding in
                row.report.iter().flat_map(|report| findings(&recipes, &report.inventory).0)
            {
                let summary = finding.recipe.summary().to_owned();
                let new = FoundService { name: finding.name.clone(), summary, hosts: Vec::new() };
                let is_general = finding.subject().is_empty();
                all.entry((is_general, finding.name)).or_insert(new).hosts.push(row.name.clone());
            }
        }
        kept.insert((Instant::now(), all.into_values().collect())).1.clone()
    }
}
