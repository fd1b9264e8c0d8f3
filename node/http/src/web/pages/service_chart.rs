//! The lanes of a service. They share one time axis, so a change stands above the outage that it has caused.

use super::{
    checks::percent,
    history_charts::{Window, with_unit},
};
use maud::{Markup, html};
use node_api::views::{check_history::Scale, service::ServiceView};
use protocol::history::{Excerpt, Period};

pub(super) fn lanes(service: &ServiceView, period: Period, histories: &[Excerpt]) -> Markup {
    let window = Window::fitting(period, service.until, histories);
    let lane = |title: &str, figure: &str, drawing: Markup| {
        html! { li { b { (title) } span.soft { (figure) } (drawing) } }
    };
    let events = |title: &str, class: &str, spans: Vec<_>| {
        let (count, drawing) = window.events(title, class, &spans);
        lane(title, &count.to_string(), drawing)
    };
    let outages = service.outages.iter().map(|it| (it.began, it.ended.unwrap_or(service.until)));
    html! {
        div id="lanes" { @if !service.answers.is_empty() {
            ol.tracks {
                (lane("Answers", &percent(service.answers.iter().map(|it| it.value).sum()), window.strip(&service.answers)))
                @for (title, metric, factor, unit) in service.metrics() {
                    @let [now, top] = [metric.latest.value, Scale::of(metric).high].map(|it| with_unit(it * factor, unit));
                    (lane(title, &format!("last {now} · scale 0 to {top}"), window.line_chart(metric, 44)))
                }
                @if !service.row.is_site { (events("Starts and reloads", "start", service.loads.iter().map(|at| (*at, *at)).collect())) }
                (events("Changes", "change", service.changes.iter().map(|it| (it.at, it.at)).collect()))
                (events("Outages", "outage", outages.collect()))
            }
            (window.axis())
        } }
    }
}
