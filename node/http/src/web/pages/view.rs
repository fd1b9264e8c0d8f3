//! What all parts of a page need: the state of the mesh, the time and the query.

use super::{history_charts::Window, widgets::duration};
use crate::web::{
    from_hosts::{self, FromHosts},
    resource::Parameters,
};
use axum::http::Uri;
use maud::{Markup, html};
use node_api::views::StatusView;
use protocol::{
    agent::Agent,
    explain::account::watched_by,
    history::{Excerpt, Period},
    ledger::Ledger,
    types::{
        id::{Name, PeerId},
        time::{Now, Timestamp},
    },
};
use std::cell::RefCell;

/// The length of a list on one page.
pub(super) const ROWS_MAX: usize = 50;

pub(super) struct View<'a> {
    pub(super) agent: &'a Agent,
    pub(super) ledger: &'a Ledger,
    pub(super) status: StatusView,
    pub(super) now: Now,
    /// The time of the log.
    pub(super) at: Timestamp,
    pub(super) query: Parameters,
    pub(super) parts: RefCell<Vec<String>>,
    pub(super) from_hosts: &'a FromHosts,
}

impl<'a> View<'a> {
    pub(super) fn new(agent: &'a Agent, now: Now, uri: &Uri, from_hosts: &'a FromHosts) -> Self {
        let (at, query) = (agent.log_now(now), Parameters::read(uri.query().unwrap_or_default()));
        Self {
            agent,
            ledger: agent.ledger(),
            status: StatusView::of(agent, at),
            now,
            at,
            query,
            parts: RefCell::default(),
            from_hosts,
        }
    }

    pub(super) fn period(&self) -> Period {
        from_hosts::period(self.agent, self.at, &self.query)
    }

    /// It fits all histories that hosts have sent for this page.
    pub(super) fn window(&self) -> Window {
        let all = self.from_hosts.histories.values().filter_map(|answer| answer.as_deref().ok());
        Window::fitting(self.period(), self.at, all.flatten())
    }

    pub(super) fn period_tabs(&self) -> Markup {
        html! {
            nav.tabs aria-label="Period" { @for period in Period::ALL {
                a href=(self.query.link_with(&[("period", period.as_str())]))
                    aria-current=[(period == self.period()).then_some("true")] {
                    @if period == Period::Hour { "1 " } (period.in_words())
                }
            } }
        }
    }

    /// The history that a host has sent for this page, or why it is missing.
    pub(super) fn history(&self, peer: PeerId) -> Result<&'a [Excerpt], &'a str> {
        let answer = self.from_hosts.histories.get(&peer).ok_or("asking the host…")?;
        answer.as_deref().map_err(|failure| failure.message.as_str())
    }

    pub(super) fn is_up(&self, peer: PeerId) -> bool {
        self.ledger.roster().is_running(peer) && self.agent.view().is_alive(peer) != Some(false)
    }

    /// The user's name for the thing that a check watches.
    pub(super) fn subject(&self, peer: PeerId, check: &Name) -> String {
        watched_by(self.agent.context(), peer, check)
    }

    /// Marks an element that the browser replaces when it changes. It must have an `id`.
    pub(super) fn live(&self, element: Markup) -> Markup {
        self.parts.borrow_mut().push(element.0.clone());
        element
    }

    pub(super) fn age(&self, since: Timestamp) -> Markup {
        html! { time datetime=(since) { (duration(self.at.since(since))) } }
    }

    /// Whether one of these texts contains what the user searches for.
    pub(super) fn is_wanted(&self, texts: impl IntoIterator<Item = impl AsRef<str>>) -> bool {
        let wanted = self.query.text("q").to_lowercase();
        texts.into_iter().any(|text| text.as_ref().to_lowercase().contains(&wanted))
    }

    /// Leaves out what no host uses, unless the user searches or asks for it. Returns a link to the rest.
    pub(super) fn hide_unused<T>(&self, all: &mut Vec<T>, is_used: impl Fn(&T) -> bool) -> Markup {
        let before = all.len();
        if self.query.text("q").is_empty() && self.query.text("unused").is_empty() {
            all.retain(is_used);
        }
        let hidden = before - all.len();
        html! { @if hidden > 0 { p { a href="?unused=show" { "Show " (hidden) " that no host uses" } } } }
    }

    /// The rows of the requested page, and what follows below them.
    pub(super) fn paginate<T>(&self, all: impl IntoIterator<Item = T>) -> (Vec<T>, Markup) {
        let skipped: usize = self.query.text("from").parse().unwrap_or(0);
        let mut rest = all.into_iter().skip(skipped);
        let rows: Vec<T> = rest.by_ref().take(ROWS_MAX).collect();
        let search = self.query.text("q");
        let below = html! {
            @if rest.next().is_some() {
                p { a href=(self.query.link_with(&[("from", &(skipped + ROWS_MAX).to_string())])) { "Next page" } }
            } @else if rows.is_empty() && !search.is_empty() {
                p.soft { "Nothing matches your search." }
            }
        };
        (rows, below)
    }
}
