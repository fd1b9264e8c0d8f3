//! Says which services of a host have a way back, and why not.

use super::{
    view::{ROWS_MAX, View},
    widgets::counted,
};
use crate::web::from_hosts::services_of;
use maud::{Markup, html};
use node_api::views::coverage::CoverageRow;
use protocol::types::id::{Name, PeerId};

/// With a check, it only shows the services of that check.
pub(super) fn section(view: &View<'_>, peer: Option<PeerId>, check: Option<&Name>) -> Markup {
    let survey = peer.and_then(|peer| Some((peer, view.from_hosts.surveys.get(&peer)?)));
    let rows = survey.map(|(peer, survey)| {
        let mut all = CoverageRow::all(&view.ledger.roster().name(peer), survey);
        let own = check.map(|check| services_of(view.agent, peer, check));
        all.retain(|row| own.as_ref().is_none_or(|own| own.contains(&row.service)));
        all.sort_by_key(|row| row.gaps.is_empty());
        all
    });
    list(&rows.unwrap_or_default())
}

fn list(rows: &[CoverageRow]) -> Markup {
    let gaps = rows.iter().filter(|it| !it.gaps.is_empty()).count();
    html! {
        div id="coverage" { @if let Some(first) = rows.first() { details open[rows.len() == 1] {
            summary { "Way back on " (first.host) @if gaps > 0 { ": " (counted(gaps, "service")) " with a gap" } }
            ul.unwatched { @for row in rows.iter().take(ROWS_MAX) { li {
                b { (row.service.trim_end_matches(".service")) } ": "
                (counted(usize::try_from(row.files).unwrap_or(usize::MAX), "file")) " recorded."
                @for gap in &row.gaps { " No way back for " (gap) "." }
            } } }
        } } }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gap_is_shown_as_text_with_its_reason() {
        let gaps = vec!["<b>, because it is large".to_owned()];
        let row = CoverageRow { host: "a".into(), service: "shop.service".into(), files: 2, gaps };
        let html = list(&[row]).into_string();
        let line = "<b>shop</b>: 2 files recorded. No way back for &lt;b&gt;, because it is large.";
        assert!(html.contains(line), "{html}");
    }
}
