//! Notices a site that shows the page of another one. A web server does that when a name or a root is wrong.

use std::{collections::BTreeMap, time::Duration};

const SITES_MAX: usize = 4_096;
const KEPT_FOR: Duration = Duration::from_secs(3_600);

/// The titles of the first pages of a host, by the address of each site.
#[derive(Debug, Default)]
pub struct Titles(BTreeMap<String, Title>);

#[derive(Debug)]
struct Title {
    text: String,
    former: String,
    first_seen: Duration,
    last_seen: Duration,
}

impl Titles {
    /// Returns the site whose title this one has taken. One that has made the same change is an alias or a copy.
    pub fn record(&mut self, site: &str, text: &str, now: Duration) -> Option<String> {
        if self.0.len() > SITES_MAX {
            self.0.clear();
        }
        let new = |former| Title { text: text.to_owned(), former, first_seen: now, last_seen: now };
        let own = self.0.entry(site.to_owned()).or_insert_with(|| new(String::new()));
        if own.text == text {
            own.last_seen = now;
            return None;
        }
        let (former, before) = (own.text.clone(), own.last_seen);
        let is_other = |it: &Title| {
            it.text == text
                && it.former != former
                && it.first_seen < before
                && now < it.last_seen + KEPT_FOR
        };
        if let Some((other, _)) = self.0.iter().find(|(_, it)| is_other(it)) {
            return Some(other.clone());
        }
        self.0.insert(site.to_owned(), new(former));
        None
    }

    pub fn forget(&mut self, site: &str) {
        self.0.remove(site);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_title_is_fine_unless_another_site_had_it_before() {
        for (visits, expected) in [
            ("a=Shop b=Wiki a=Shop a=Wiki a=Wiki", Some("b")),
            ("a=Shop b=Wiki a=Shop a=Wiki a=Shop", None),
            ("a=Shop b=Wiki a=Shop a=Sale", None),
            ("a=Shop b=Shop b=Sale a=Shop a=Sale", None),
            ("a=Shop b=Shop a=Shop b=Sale a=Sale", None),
        ] {
            let mut titles = Titles::default();
            let last = visits.split(' ').zip(0..).fold(None, |_, (visit, now)| {
                titles.record(&visit[..1], &visit[2..], Duration::from_secs(now))
            });
            assert_eq!(last.as_deref(), expected, "{visits}");
        }
    }
}
