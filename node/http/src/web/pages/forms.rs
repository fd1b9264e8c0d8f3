//! Forms. The text above each button says what it does. `sign.js` signs and sends the fields.

use super::view::View;
use maud::{Markup, html};

/// `action` and the names of the fields are those that `web::actions` reads.
pub(super) fn form(action: &str, hidden: &[(&str, &str)], fields: &Markup, button: &str) -> Markup {
    html! {
        form method="post" action="/actions" {
            @for (name, value) in [("do", action)].iter().chain(hidden) {
                input type="hidden" name=(name) value=(value);
            }
            (fields)
            button { (button) }
            output {}
        }
    }
}

/// Explains the effect of an action, and asks for the reason.
pub(super) fn with_reason(effect: &str) -> Markup {
    html! {
        p { (effect) }
        label {
            "Reason (visible to everyone)"
            input name="reason" required maxlength="250" autocomplete="off";
        }
    }
}

pub(super) fn freeze() -> Markup {
    let effect = "No new steps start on any host until someone ends the freeze. Running steps finish. Checks continue, and on-call is still notified.";
    html! {
        details name="stop" id="freeze" {
            summary { "Freeze all repairs…" }
            (form("freeze", &[], &with_reason(effect), "Freeze all repairs"))
        }
    }
}

pub(super) fn maintenance(host: &str) -> Markup {
    let fields = html! {
        (with_reason("These hosts are not repaired, and no one is notified of their problems."))
        label { "Hosts" input name="where" value=(host) placeholder="web-1, or role=db" required; }
        label {
            "For"
            select name="for" {
                option value="30m" { "30 minutes" }
                option value="2h" selected { "2 hours" }
                option value="8h" { "8 hours" }
            }
        }
    };
    html! {
        details name="stop" id="maintenance" {
            summary { "Start maintenance…" }
            (form("maintenance", &[], &fields, "Start maintenance"))
        }
    }
}

pub(super) fn pause(host: &str) -> Markup {
    let effect = format!(
        "No step starts for the checks of {host}. The checks continue, and on-call is still notified."
    );
    let fields = html! {
        (with_reason(&effect))
        label {
            "For"
            select name="for" {
                option value="10m" { "10 minutes" }
                option value="30m" selected { "30 minutes" }
                option value="2h" { "2 hours" }
            }
        }
    };
    html! {
        details name="stop" id="pause" {
            summary { "Pause repairs…" }
            (form("pause", &[("host", host)], &fields, &format!("Pause {host}")))
        }
    }
}

/// A list with one entry needs no choice.
pub(super) fn run_check(checks: &[String], hosts: &[String], chosen_host: &str) -> Markup {
    let choice = |title: &str, name: &str, all: &[String]| {
        html! {
            @if let [only] = all { input type="hidden" name=(name) value=(only); } @else {
                label { (title) select name=(name) { @for one in all { option selected[name == "host" && one == chosen_host] { (one) } } } }
            }
        }
    };
    let fields = html! {
        p { "The host runs the check once, within its time limit, and the result appears here. No repair starts." }
        (choice("Check", "check", checks)) (choice("Host", "host", hosts))
    };
    html! {
        details name="stop" id="check" { summary { "Run a check now…" } (form("check", &[], &fields, "Run the check")) }
    }
}

pub(super) fn search(view: &View<'_>, hint: &str) -> Markup {
    html! {
        form.find role="search" {
            @for kept in ["period", "runbook", "zone", "host"].into_iter().filter(|name| !view.query.text(name).is_empty()) {
                input type="hidden" name=(kept) value=(view.query.text(kept));
            }
            input type="search" name="q" value=(view.query.text("q")) placeholder=(hint)
                aria-label=(hint);
            button.quiet { "Find" }
        }
    }
}
