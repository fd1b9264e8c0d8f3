//! The first steps in an empty mesh, and the page that an invitation links to.

use super::{forms::form, view::View, widgets::counted};
use maud::{Markup, html};
use node_api::views::discovery::FoundService;
use protocol::types::id::Name;

/// How many hosts a row names.
const HOSTS_NAMED_MAX: usize = 6;

/// The title of each step, its explanation, and the texts to copy.
const STEPS: [(&str, &str, &[&str]); 4] = [
    (
        "Add hosts",
        "Three hosts survive the loss of one. Create a token here, and use it on each new host.",
        &["hearten token create --uses 2", "hearten up --service TOKEN"],
    ),
    (
        "Choose who is notified if a repair does not help",
        "Telegram, Slack, PagerDuty, email and other kinds work too.",
        &["hearten notifier add ntfy"],
    ),
    (
        "Protect these services",
        "Without --apply, the command only prints the checks and the repairs.",
        &["hearten discover --apply"],
    ),
    ("Try it", "Run this on a web server, and watch this page.", &["systemctl kill -s KILL nginx"]),
];

pub(super) fn first_steps(view: &View<'_>, found: &[FoundService]) -> Markup {
    let hosts = counted(view.status.hosts.len(), "host");
    html! {
        h1 { "Nothing is monitored yet" }
        (view.live(html! { div id="found" {
            p.lead { "This mesh has " (hosts) ". Hearten has recipes for what it has found there:" }
            table {
                thead { tr { th { "Service" } th { "Hosts" } th { "Recipe" } } }
                tbody { @for service in found { tr {
                    td { (service.name) }
                    td { (named(&service.hosts)) }
                    td.soft { (service.summary) }
                } } }
            }
        } }))
        ol.start { @for (title, explanation, texts) in STEPS { li {
            h2 { (title) }
            p.soft { (explanation) }
            @for text in texts { pre.copy { (text) } }
        } } }
    }
}

fn named(hosts: &[Name]) -> String {
    if hosts.len() > HOSTS_NAMED_MAX {
        return counted(hosts.len(), "host");
    }
    hosts.iter().map(Name::as_str).collect::<Vec<_>>().join(", ")
}

pub(super) fn sign_in() -> Markup {
    html! {
        h1 { "Sign in to take actions" }
        p.lead {
            "This browser creates a key that it never reveals. With it, you can approve steps, "
            "close incidents and stop repairs. You need a link from "
            code { "hearten operator invite NAME" } "."
        }
        (form("sign-in", &[], &html! {}, "Sign in with this browser"))
    }
}

/// `sign.js` proves that the browser has its key, and loads the page again.
pub(super) fn locked() -> Markup {
    html! {
        h1 { "Only for invited browsers" }
        p.lead id="locked" { "Checking the key of this browser… That needs JavaScript and cookies." }
    }
}
