//! A concern, as `hearten doctor` and `discover` print it.

use super::table;
use node_api::concern::{Concern, Level};

pub(in crate::cli) fn describe(concern: &Concern) -> String {
    let Concern { level, area, summary, detail, command, .. } = concern;
    let (word, is_risk) = (table::text(level), *level == Level::Risk);
    let word = if is_risk || !command.is_empty() { word.to_uppercase() } else { word };
    let head =
        if is_risk { format!("{word:11}") } else { format!("{word:9}{:14}", table::text(area)) };
    let margin = " ".repeat(head.len());
    let mut text = table::wrapped(summary, &head, &margin);
    if !detail.is_empty() {
        text += &table::wrapped(detail, &margin, &margin);
    }
    // It stays on one line, so that it can be copied.
    text + &table::indented(command, &format!("{margin}try: "))
}
