//! The terminal in full-screen mode. It is restored on every exit.

use crate::cli::format::table;
use crossterm::{
    cursor::{Hide, MoveTo, Show},
    execute, queue,
    style::{Attribute, Print, SetAttribute},
    terminal::{self, Clear, ClearType, EnterAlternateScreen, LeaveAlternateScreen},
};
use std::io::{self, Write};

pub(super) type Line = (Attribute, String);

pub(super) struct Screen(io::Stdout);

impl Screen {
    pub(super) fn open() -> io::Result<Self> {
        terminal::enable_raw_mode()?;
        let mut screen = Self(io::stdout());
        execute!(screen.0, EnterAlternateScreen, Hide)?;
        Ok(screen)
    }

    /// Draws the body, which gets the number of its lines, and a footer below it.
    pub(super) fn draw(
        &mut self,
        body: impl FnOnce(usize) -> Vec<Line>,
        footer: Vec<Line>,
    ) -> io::Result<()> {
        let (width, height) = terminal::size()?;
        let room = usize::from(height).saturating_sub(footer.len());
        let mut lines = body(room);
        lines.resize(room, (Attribute::Reset, String::new()));
        for (row, (style, text)) in (0..height).zip(lines.into_iter().chain(footer)) {
            let text = table::clipped(table::indented(&text, "").trim_end(), width.into());
            queue!(self.0, MoveTo(0, row), Clear(ClearType::CurrentLine), SetAttribute(style))?;
            queue!(self.0, Print(text), SetAttribute(Attribute::Reset))?;
        }
        self.0.flush()
    }
}

impl Drop for Screen {
    fn drop(&mut self) {
        // An error means that the terminal is gone.
        drop(execute!(self.0, Show, LeaveAlternateScreen));
        drop(terminal::disable_raw_mode());
    }
}
