//! Compares the end of the redirects of a site with the one before.
//!
//! An application without its settings sends all visitors to its installer, which is a whole page with a good status.

use serde::{Deserialize, Serialize};

/// The page at which a visitor of a site arrives. Stored on the host as JSON, so a new field needs a default.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Landing {
    pub path: String,
    pub title: String,
    /// The paths of its scripts and style sheets.
    pub files: Vec<String>,
    /// It asks for one password.
    pub is_login: bool,
    /// It is the page that the package of the web server brings.
    pub is_placeholder: bool,
}

impl Landing {
    /// Whether the placeholder of the web server has replaced a real page. Older records only differ in their title.
    pub fn has_lost_content_of(&self, before: &Self) -> bool {
        self.is_placeholder && !before.is_placeholder && self.title != before.title
    }

    /// Whether redirects now end at a page that has nothing in common with the earlier one.
    pub fn is_foreign_to(&self, before: &Self) -> bool {
        let words = |title: &'_ str| {
            let all = title.split(|c: char| !c.is_alphanumeric());
            Vec::from_iter(all.filter(|word| word.len() > 2).map(str::to_lowercase))
        };
        let known = words(&before.title);
        self.path != before.path
            && self.path != "/"
            && !self.is_login
            && !self.files.iter().any(|file| before.files.contains(file))
            && !words(&self.title).iter().any(|word| known.contains(word))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn page_that_has_moved_keeps_a_part_of_its_title_or_a_file() {
        let page = |path: &str, title: &str, file: &str| Landing {
            path: path.into(),
            title: title.into(),
            files: vec![file.into()],
            ..Landing::default()
        };
        let (before, setup) = (page("/", "Tea shop", "/a.css"), page("/setup", "Setup", "/b.css"));
        assert!(setup.is_foreign_to(&before) && !before.is_foreign_to(&setup));
        for harmless in [
            page("/en/", "Home | Tea", "/b.css"),
            page("/de/", "Laden", "/a.css"),
            page("/", "Setup", "/b.css"),
            Landing { is_login: true, ..setup },
        ] {
            assert!(!harmless.is_foreign_to(&before), "{harmless:?}");
        }
    }
}
