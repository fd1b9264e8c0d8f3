//! Prints what happens in the demo.

use std::time::Instant;

pub(crate) struct Narrator {
    began: Instant,
}

impl Narrator {
    pub(super) fn new() -> Self {
        Self { began: Instant::now() }
    }

    /// Prints a line with the time since the start of the demo.
    pub(crate) fn say(&self, text: &str) -> anyhow::Result<()> {
        let seconds = self.began.elapsed().as_secs_f64();
        self.indented(&format!("[{seconds:5.1} s]"), text)
    }

    /// Prints a text to the right of a short label.
    pub(crate) fn indented(&self, label: &str, text: &str) -> anyhow::Result<()> {
        self.line(crate::cli::wrapped(text, &format!("{label:>9}  "), &" ".repeat(11)).trim_end())
    }

    pub(crate) fn line(&self, text: &str) -> anyhow::Result<()> {
        Ok(crate::cli::print(&format!("{text}\n"))?)
    }
}
