//! `hearten stats`: the figures of the incidents, or the weekly letter.

use super::{
    arguments::StatsOptions,
    format::{
        self,
        table::{self, cells},
    },
    session::Session,
};
use node_api::{
    Exit, Failure, Query,
    views::{
        StatsRow,
        envelope::{SCHEMA, rows},
    },
};
use serde_json::json;

pub(super) fn show(session: &Session, options: StatsOptions) -> Result<(), Failure> {
    let StatsOptions { by, days, shown, .. } = options;
    let mut answer = session.ask(Query::Stats { by, days })?;
    // The figures stay those of `/v1/stats`.
    let letter = answer.as_object_mut().and_then(|fields| fields.remove("letter"));
    if !options.letter {
        let all: Vec<StatsRow> = rows(&answer)?;
        let all = all.iter().map(|row| cells!(row: name, count, helped, notified, mean, last));
        return format::show(shown, &answer, || table::of(all, "no incidents in this time"));
    }
    let too_old = || Failure::new(Exit::Conflict, "this agent writes no letter: upgrade it first");
    let letter = letter.as_ref().and_then(|it| it.as_str()).ok_or_else(too_old)?;
    format::show(shown, &json!({ "schema": SCHEMA, "letter": letter }), || {
        table::indented(letter, "")
    })
}
