//! Recognizes the page that comes with a web server. A site shows it, with a good status, when it has lost its root.

use super::site_visit::title_of;
use node_disk::{blocking::run_blocking, file_names::matching};
use node_system::{HostResult, facts::installed};
use std::fs;

/// The latest title of a site, and whether it is that of such a page.
#[derive(Default)]
pub(super) struct Placeholder(String, bool);

impl Placeholder {
    pub(super) async fn has_title(&mut self, unit: &str, title: &str) -> HostResult<bool> {
        if self.0 != title {
            let (server, title) = (unit.trim_end_matches(".service").to_owned(), title.to_owned());
            let search =
                move || Self(title.clone(), !title.is_empty() && is_shipped(&server, &title));
            *self = run_blocking(search).await?;
        }
        Ok(self.1)
    }
}

/// Some users keep their own site in that folder. This call blocks.
fn is_shipped(server: &str, title: &str) -> bool {
    ["", "*/"].iter().any(|below| {
        let pattern = format!("/usr/share/{}/{below}index.html", glob::Pattern::escape(server));
        matching(&pattern).any(|path| {
            fs::read(&path).is_ok_and(|page| title_of(&page) == title)
                && installed::is_as_shipped(&path.to_string_lossy())
        })
    })
}
