//! Asks the person at the terminal, or reads the answer from a pipe.

use node_api::{Exit, Failure};
use std::io::{self, IsTerminal};
use zeroize::Zeroizing;

/// Returns one line without the spaces around it. It is empty at the end of the input.
pub(super) fn ask(question: &str, is_secret: bool) -> Result<Zeroizing<String>, Failure> {
    let failed = |error| Failure::new(Exit::Failed, format!("reading the answer: {error}"));
    let mut line = Zeroizing::new(String::new());
    if io::stdin().is_terminal() && is_secret {
        *line = rpassword::prompt_password(format!("{question} (hidden): ")).map_err(failed)?;
    } else {
        if io::stdin().is_terminal() {
            eprint!("{question}: ");
        }
        io::stdin().read_line(&mut line).map_err(failed)?;
    }
    Ok(Zeroizing::new(line.trim_start_matches('\u{feff}').trim().to_owned()))
}
