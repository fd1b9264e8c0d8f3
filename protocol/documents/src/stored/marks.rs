//! How format 6 reads documents, and how they look to older formats.
//!
//! Formats 4 and 5 store a default like a written value. Format 6 has other defaults for `settle`
//! and `repeat`, and a value that a document sets must keep its meaning. So the parser marks a
//! written value that equals the old default: it adds one nanosecond. Documents can't express less
//! than a millisecond, and the stored types stay the same. Older formats drop the mark.

use crate::{Document, On, Repeat, Runbook, Step, runbook::StepOptions};
use protocol_types::feature::Feature;
use protocol_types::{
    fault_injection::{self, InjectedBug},
    format::Format,
    outcome::Outcome,
};
use std::time::Duration;

pub(super) const WRITTEN: Duration = Duration::from_nanos(1);

/// How long a service may take to work again after a successful step without `settle`.
pub const TIME_TO_RECOVER: Duration = Duration::from_secs(30);

/// How long a service may take to start after a boot, unless its runbook sets `start_delay`.
pub const START_DELAY: Duration = Duration::from_secs(120);

impl Repeat {
    /// The stored form of a `repeat` that a document sets.
    pub(crate) fn written(self) -> Self {
        if self == Self::default() { Self { within: self.within + WRITTEN, ..self } } else { self }
    }
}

impl Step {
    pub(crate) fn stored_settle(written: Option<Duration>) -> Duration {
        written.map_or(Duration::ZERO, |settle| settle.max(WRITTEN))
    }

    /// `None` if the commands keep the umask of the agent, which is 077.
    pub fn umask(&self, format: Format) -> Option<u32> {
        self.to_spec().umask_in(format)
    }

    /// How long the trigger is checked after an attempt with this outcome, before the next step runs.
    pub fn time_to_recover(&self, format: Format, outcome: Outcome) -> Duration {
        let is_default = self.settle.is_zero()
            && format.has(Feature::TimeToStart)
            && !fault_injection::is_active(InjectedBug::NoTimeToStart);
        if is_default && matches!(outcome, Outcome::Succeeded) {
            TIME_TO_RECOVER
        } else {
            self.settle
        }
    }
}

impl Runbook {
    /// Whether a step is skipped after it has helped several times. By default, it runs again.
    pub fn limits_helpful_steps(&self, format: Format) -> bool {
        self.repeat != Repeat::default() || !format.has(Feature::NoHiddenFailure)
    }

    pub fn without_marks(mut self) -> Self {
        let unmarked =
            |span: Duration| span - Duration::from_nanos((span.subsec_nanos() % 1_000).into());
        self.repeat.within = unmarked(self.repeat.within);
        for step in &mut self.steps {
            step.settle = unmarked(step.settle);
        }
        self
    }

    /// Takes the marks from `written`, for the values that came from it. A ladder's plan has the
    /// steps of several runbooks.
    pub fn take_marks(&mut self, written: &Self) {
        if self.name == written.name && self.repeat.within + WRITTEN == written.repeat.within {
            self.repeat = written.repeat;
        }
        for step in &mut self.steps {
            let runbook = step.level.as_ref().map_or(&self.name, |level| &level.runbook);
            let is_marked =
                |own: &Step| own.name == step.name && own.settle == step.settle + WRITTEN;
            if *runbook == written.name && written.steps.iter().any(is_marked) {
                step.settle += WRITTEN;
            }
        }
    }
}

impl Document {
    pub fn without_marks(self) -> Self {
        if let Self::Runbook(runbook) = self {
            Self::Runbook(runbook.without_marks())
        } else {
            self
        }
    }

    /// A key in this document that the releases of an older format can't read.
    pub fn key_unknown_in(&self, format: Format) -> Option<&'static str> {
        let Self::Runbook(runbook) = self else { return None };
        let has_delay = matches!(runbook.on, On::StartedCheck { .. });
        let uses = |key: fn(StepOptions) -> bool| runbook.steps.iter().map(Step::options).any(key);
        let keys = [
            ("start_delay", has_delay, Feature::TimeToStart),
            ("umask", uses(|options| options.umask.is_some()), Feature::StepOptions),
            ("replaces_host", uses(|options| options.replaces_host), Feature::StepOptions),
        ];
        let mut used = keys.into_iter().filter(|(_, is_used, _)| *is_used);
        used.find(|(.., feature)| !format.has(*feature)).map(|(key, ..)| key)
    }
}
