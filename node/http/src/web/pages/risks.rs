//! The faults that do no harm yet, each with its cure.

use super::widgets::{Mark, counted, phrase};
use maud::{Markup, html};
use node_api::views::risks::RiskRow;

/// A phone has no room for more.
const SHOWN_MAX: usize = 5;

/// A folded risk shows its cause after a tap. One that is near is never folded.
pub(super) fn section(all: &[RiskRow], is_folded: bool) -> Markup {
    html! {
        section.risks id="risks" { @if !all.is_empty() {
            h2 { "Risks" }
            @for risk in all.iter().take(SHOWN_MAX) {
                details id={ (risk.id) "-" (risk.host) } open[risk.near || !is_folded] {
                    summary { (Mark::Unreported) (risk.headline()) }
                    p { (phrase(&risk.cause)) }
                    @if !risk.command.is_empty() { pre { (risk.command) } }
                    p.soft { "To dismiss it: " code { "hearten ignore " (risk.id) " --host " (risk.host) } }
                }
            }
            @if all.len() > SHOWN_MAX {
                p.soft { "And " (counted(all.len() - SHOWN_MAX, "other risk")) ": see " code { "hearten doctor" } }
            }
        } }
    }
}
