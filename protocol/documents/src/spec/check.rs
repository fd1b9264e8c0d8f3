//! `[[check]]`: the keys that all kinds of checks have.

use crate::{
    Ahead, Probe, Selector, ServiceHours, Severity, Unusual,
    parse::{
        anomaly::{AHEAD, UNUSUAL, VERDICT, ahead, unusual},
        forms::{NAME, SHORT_TEXT},
        reader::Reader,
        service_hours::{SERVICE_HOURS, service_hours},
    },
    schema::{DURATION, DURATION_OR_ZERO, Key, Table, Value, joined, table, words},
    spec::{
        connection,
        each::{EACH, EachSpec},
        kinds,
        service::{SERVICE, ServiceName, ServiceSpec},
    },
};
use protocol_types::id::{Labels, Name};
use std::{collections::BTreeSet, time::Duration};

table! {
    COMMON = "[[check]]" => Check {
        probe: Probe = Probe::read,
        selector: Selector = |check| Some(check.selector("where")),
        service_hours: Option<Box<ServiceHours>> = |check| Some(service_hours(check)),
        every: Duration = |check| Some(every(check)),
        stale_after: Duration = |check| Some(stale_after(check)),
        unusual: Option<Unusual> = |check| Some(unusual(check)),
        ahead: Option<Box<Ahead>> = |check| Some(ahead(check, every(check)).map(Box::new)),
        /// Use [`Self::for_host`] to read a value that an override can change.
        overrides: Vec<Override> = |_| Some(Vec::new()),
    };
    /// The name of the check. Runbooks and other checks refer to it.
    name -> Name: NAME, required = true, example = "web-alive";
    /// The hosts on which the check runs. Default: all hosts.
    where: Value::Selector, example = "{ role = \"web\" }";
    /// The unit that the check is about, `container:NAME`, or `true` for the one that the check names. The check then
    /// waits while the service starts, only warns while it is stopped, and no step undoes a stop without an approval.
    service -> Option<ServiceSpec>: SERVICE, since = 7, needs = "http|tcp|dns|command|process|plugin|unit|container|listener", example = "shop.service";
    /// Runs the check for each such thing that a host has. `*` in the check and `$HEARTEN_ITEM` stand for it.
    each -> Option<EachSpec>: Value::Table(&EACH), since = 7, needs = "command|http|tcp|unit|container|listener|smart", example = "{ unit = \"nginx.service\" }";
    /// The items that a pattern leaves out. `*` stands for any text.
    except -> Vec<String>: Value::OneOrMore(&SHORT_TEXT), since = 6, needs = "unit|container|disk|listener|site|program|work|each", example = "test-*";
    /// The most items that a pattern covers on a host. Default: 100, or 1,000 with `each`, `site`, `listener`, `program` or `work`.
    max_items -> Option<u32>: Value::Number { min: 1, max: 300 }, since = 6, needs = "unit|container|disk|listener|site|program|work|each", example = "200";
    /// Runs the check on a few of these hosts, and compares their results.
    from -> Option<FromSpec>: Value::Table(&FROM), since = 6, needs = "http|tcp|dns|icmp|command", example = "{ hosts = 3, agree = 2 }";
    /// The times at which the check applies. Default: always.
    service_hours: Value::Table(&SERVICE_HOURS), example = "{ times = [\"Mon..Fri 08:00-18:00\"] }";
    /// The severity of its incidents. Default: it follows from the verdict, or from the labels of the alert or job.
    severity -> Option<Severity>: Value::Choice(&words(&Severity::WORDS)), example = "warning";
    /// The team or person that is responsible for its incidents. Routes see it as the label `owner`.
    owner -> Option<String>: SHORT_TEXT, example = "storage";
    /// The time between two runs. Default: `30s`, or `5s` for alerts.
    every: DURATION, example = "30s";
    /// A run that takes longer is ended and fails. For `unit`, `container`, `log` and `smart`, it counts as `unknown`.
    timeout -> Duration: DURATION, default = "10s";
    /// The number of consecutive runs that change the verdict to `warn` or `fail`. Default: 2, or 1 for alerts,
    /// for logs and after a crash.
    fail_after -> Option<u32>: Value::Number { min: 1, max: 100 }, example = "2";
    /// The number of consecutive runs that change the verdict back to `pass`.
    pass_after -> u32: Value::Number { min: 1, max: 100 }, default = "1";
    /// Each run starts up to this much later, so that not all hosts run it at the same moment.
    jitter -> Duration: DURATION_OR_ZERO, default = "0s", example = "5s";
    /// Checks that explain this one. While one of them fails on the same host, this check opens no incident.
    depends_on -> BTreeSet<Name>: Value::List(&NAME, 32), example = "[\"nginx-runs\"]";
    /// Whether a verdict that changes constantly counts as flapping, and is not repaired.
    flapping -> bool: Value::Boolean, default = "true";
    /// Without a result for this long, the verdict is `unknown`. Default: 3 × (`every` + `timeout`) + 10s.
    stale_after: DURATION, example = "5m";
    /// The verdict for values that are unusual for this host, which Hearten learns.
    unusual: Value::Either(&VERDICT, &Value::Table(&UNUSUAL)), example = "warn";
    /// Warns if a value is going to reach its failure threshold within this time.
    ahead: Value::Either(&DURATION, &Value::Table(&AHEAD)), example = "4h";
    /// Other values for groups of hosts. Each host uses the first override that matches it.
    override: Value::Tables(&OVERRIDE, 16);
}

table! {
    /// Several hosts run the check, and one incident is opened if enough of them agree.
    FROM = "from" => FromSpec {
        agree: u32 = agree,
    };
    /// How many hosts run it. They match `where`, and are in different zones if possible.
    hosts -> u32: Value::Number { min: 1, max: 9 }, default = "3";
    /// How many of them must see the problem. Default: more than half.
    agree: Value::Number { min: 1, max: 9 }, example = "2";
    /// The host to repair. Default: one of the hosts that see the problem.
    host -> Option<Name>: NAME, example = "web-1";
}

table! {
    /// Other values for a group of hosts. All values that it doesn't name stay the same.
    OVERRIDE = "[[check.override]]";
    /// The hosts, among those of the check.
    where: Value::Selector, required = true, example = "{ role = \"db\" }";
    /// Keys of the check, except for `name`, `where`, `service_hours` and `depends_on`. Tables are merged, so
    /// `disk.fail = 95` keeps the path.
    set: Value::Map(&Value::Any("any value")), required = true, example = "{ every = \"10s\" }";
}

/// The name, the kinds, and then the keys that several kinds have.
const PARTS: &[&[&[Key]]] = &[
    &[COMMON.keys.split_at(1).0],
    kinds::KEYS,
    &[connection::KEYS.keys, COMMON.keys.split_at(1).1],
];

pub(crate) const CHECK: Table = Table {
    header: "[[check]]",
    doc: " A check runs repeatedly on every matching host. Its verdict is `pass`, `warn`, `fail` or `unknown`.\n",
    one_of: kinds::NAMES,
    keys: &joined::<{ joined::<0>(PARTS).1 }>(PARTS).0,
};

/// A check with other values for a group of hosts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Override {
    pub selector: Selector,
    /// The complete check. It has the same name, kind, hosts and dependencies, and no overrides.
    pub check: Check,
}

impl Check {
    /// Default time between two runs.
    pub const EVERY: Duration = Duration::from_secs(30);

    /// How often alerts are evaluated if no new ones arrive. This is needed for alerts that expire.
    pub const ALERT_EVERY: Duration = Duration::from_secs(5);

    /// How many bad runs in a row change the verdict.
    pub fn runs_to_fail(&self) -> u32 {
        let is_event = matches!(self.probe, Probe::Alert(_) | Probe::Log(_));
        self.fail_after.unwrap_or(if is_event { 1 } else { 2 })
    }

    /// The service whose state the check follows. `None` for a check that only lists its items.
    pub fn watched_service(&self) -> Option<ServiceName> {
        let own = self.name.item().or(self.probe.item()).filter(|name| !name.contains('*'));
        if matches!(self.probe, Probe::Work(_)) {
            return own.map(ServiceName::parse);
        }
        let implied = matches!(self.probe, Probe::Listener(_)).then_some(&ServiceSpec::Own);
        match self.service.as_ref().or(implied)? {
            ServiceSpec::Named(name) => Some(name.clone()),
            ServiceSpec::Own if self.has_containers() => {
                Some(ServiceName::Container(own?.to_owned()))
            }
            ServiceSpec::Own => Some(ServiceName::unit(own?)),
        }
    }

    fn has_containers(&self) -> bool {
        matches!(self.probe, Probe::Container(_))
            || self.each.as_ref().is_some_and(|each| !each.container.is_empty())
    }

    /// Whether `each` says which services are meant, unlike a rule for all that run.
    pub fn is_for_known_services(&self) -> bool {
        self.each.as_ref().is_some_and(|each| each.patterns().all(|pattern| pattern != "*"))
    }

    /// Whether it is a check with `each` that only lists its items. Reports leave it out while it passes,
    /// because most hosts lack most of the things that recipes are for.
    pub fn is_unbound(&self) -> bool {
        self.each.is_some() && self.name.item().is_none()
    }

    /// Whether the leader makes the verdict, and not the affected host.
    pub const fn is_judged_by_leader(&self) -> bool {
        self.from.is_some() || matches!(self.probe, Probe::Aggregate(_) | Probe::Job(_))
    }

    /// The host that a check with `from` is about.
    pub fn subject(&self) -> Option<&Name> {
        self.from.as_ref()?.host.as_ref()
    }

    /// Whether this host can have an incident about the check.
    pub fn is_about(&self, host: &Name, labels: &Labels) -> bool {
        self.subject() == Some(host) || self.selector.fits(labels)
    }

    /// The first override that matches a host with these labels.
    pub fn override_for(&self, labels: &Labels) -> Option<&Override> {
        self.overrides.iter().find(|one| one.selector.fits(labels))
    }

    /// The check with the values for a host with these labels.
    pub fn for_host(&self, labels: &Labels) -> &Self {
        self.override_for(labels).map_or(self, |one| &one.check)
    }

    /// The check itself, and the result of each override.
    pub fn variants(&self) -> impl Iterator<Item = &Self> {
        std::iter::once(self).chain(self.overrides.iter().map(|one| &one.check))
    }
}

pub(crate) fn every(check: &Reader<'_, '_>) -> Duration {
    check.duration("every").unwrap_or(if check.has("alert") {
        Check::ALERT_EVERY
    } else {
        Check::EVERY
    })
}

pub(crate) fn stale_after(check: &Reader<'_, '_>) -> Duration {
    let timeout = check.duration("timeout").unwrap_or_default();
    // Three intervals with their timeouts, plus the time to kill a program that doesn't stop.
    let runs = every(check).saturating_add(timeout).saturating_mul(3);
    check.duration("stale_after").unwrap_or(runs.saturating_add(Duration::from_secs(10)))
}

fn agree(table: &mut Reader<'_, '_>) -> Option<u32> {
    let hosts = table.number("hosts")?;
    let agree = table.number("agree").unwrap_or(hosts / 2 + 1);
    if agree > hosts {
        table.complain(
            "agree",
            &format!("\"agree\" must not be more than \"hosts\", {hosts}"),
            None,
        );
    }
    Some(agree)
}
