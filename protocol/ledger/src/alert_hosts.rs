//! Finds the hosts that an alert is about.
//!
//! Senders have several labels for that, and write names with and without a domain. The first label
//! that names a known host decides. A later one may name the host that only probed it.

use crate::{Ledger, host_table::Mark};
use protocol_documents::{AlertProbe, HostLabel, Probe};
use protocol_types::feature::Feature;
use protocol_types::{
    alert::{self, Alert},
    id::Name,
    member::Member,
    time::Timestamp,
};

impl Ledger {
    /// Whether a check includes this alert, and the alert is about this host.
    pub fn alert_fits(&self, probe: &AlertProbe, alert: &Alert, member: &Member) -> bool {
        if !self.has(Feature::NoHiddenFailure) || probe.host == HostLabel::Any {
            return probe.fits(alert, member);
        }
        if let Some(outline) = &self.outline {
            // Another label may name a host that the slice lacks.
            return outline.alerts.get(&alert.id()).is_some_and(|probes| probes.contains(probe));
        }
        // Most alerts are about other hosts, and need no search.
        let may_name =
            |text: &&str| alert::names(bare(text), member) || is_short_name(bare(text), member);
        probe.labels.fits(&alert.labels)
            && probe.host_texts(alert).iter().any(may_name)
            && hosts_of(self, probe, alert).iter().any(|host| host.info().id == member.info().id)
    }

    /// A check that selects this alert, if no such check knows its host.
    pub fn lacks_host(&self, alert: &Alert) -> Option<(&Name, &AlertProbe)> {
        let mut lacking = None;
        for check in self.documents.checks() {
            if let Probe::Alert(probe) = &check.probe
                && probe.labels.fits(&alert.labels)
            {
                if probe.host == HostLabel::Any || !hosts_of(self, probe, alert).is_empty() {
                    return None;
                }
                lacking = lacking.or(Some((&check.name, &probe.filter)));
            }
        }
        lacking
    }

    /// The number of active alerts that make no check fail on any host.
    pub fn unmatched_alerts(&self, at: Timestamp) -> usize {
        let is_matched = |alert: &Alert| {
            self.documents.checks().any(|check| {
                let Probe::Alert(probe) = &check.probe else { return false };
                let mut hosts = self.roster.hosts().map(|(_, host)| host);
                probe.labels.fits(&alert.labels)
                    && hosts.any(|host| {
                        check.selector.fits(&host.labels) && self.alert_fits(probe, alert, host)
                    })
            })
        };
        self.alerts.firing(at).filter(|(_, firing)| !is_matched(&firing.alert)).count()
    }
}

/// Whether the text is this host's name without its domain.
fn is_short_name(text: &str, member: &Member) -> bool {
    let names =
        [Some(member.info().name.as_str()), member.labels.get("hostname").map(String::as_str)];
    let mut short = names.into_iter().flatten().filter_map(|name| Some(name.split_once('.')?.0));
    short.any(|short| short.eq_ignore_ascii_case(text))
}

/// The host in a URL, an address with a port, or an absolute domain name.
fn bare(text: &str) -> &str {
    let authority = text.split_once("://").map_or(text, |(_scheme, rest)| rest);
    let authority = authority.split(['/', '?', '#']).next().unwrap_or(authority);
    let host = authority.rsplit('@').next().unwrap_or(authority);
    alert::without_port(host).trim_end_matches('.')
}

/// The hosts with this name or address. A short name counts only if one host has it.
fn hosts_named<'a>(ledger: &'a Ledger, text: &str) -> Vec<&'a Member> {
    let hosts = |mark| ledger.roster.0.marked(mark).map(|(_, member)| member);
    let host = alert::without_port(text);
    let named: Vec<&Member> =
        hosts(host.parse().map_or_else(|_name| Mark::of_name(host), Mark::Address))
            .filter(|member| alert::names(text, member))
            .collect();
    if !named.is_empty() {
        return named;
    }
    let short: Vec<&Member> =
        hosts(Mark::of_name(text)).filter(|member| is_short_name(text, member)).collect();
    if short.len() == 1 { short } else { Vec::new() }
}

pub(crate) fn hosts_of<'a>(
    ledger: &'a Ledger,
    probe: &AlertProbe,
    alert: &Alert,
) -> Vec<&'a Member> {
    let mut found = probe.host_texts(alert).into_iter().map(|text| hosts_named(ledger, bare(text)));
    found.find(|hosts| !hosts.is_empty()).unwrap_or_default()
}
