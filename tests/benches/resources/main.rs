//! Measures what real agents cost: in meshes of several sizes, with many revisions, and over time.
//!
//! ```console
//! $ cargo bench -p tests --bench resources -- scale 10 30 50 100 200
//! $ cargo bench -p tests --bench resources -- revisions 5000
//! $ cargo bench -p tests --bench resources -- soak 60
//! ```
#![expect(clippy::print_stdout, reason = "a benchmark prints its results")]

mod revisions;
mod scale;
mod soak;
mod usage;

use anyhow::{Result, bail};

const USAGE: &str = "arguments: scale HOSTS... | revisions COUNT | soak MINUTES";

fn main() -> Result<()> {
    let mut words = std::env::args().skip(1).filter(|word| word != "--bench");
    let Some(part) = words.next() else {
        println!("{USAGE}");
        return Ok(());
    };
    let numbers = words.map(|word| word.parse()).collect::<Result<Vec<u32>, _>>()?;
    println!("measuring {}\n", tests::hearten().display());
    match (part.as_str(), numbers.as_slice()) {
        ("scale", sizes) if sizes.iter().min() >= Some(&10) => scale::measure(sizes),
        ("scale", _) => bail!("name one or more sizes of at least 10 hosts"),
        ("revisions", [count]) => revisions::measure(*count),
        ("soak", [minutes]) => soak::measure(*minutes),
        _ => bail!(USAGE),
    }
}
