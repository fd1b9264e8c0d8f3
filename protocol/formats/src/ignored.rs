//! The services that a host leaves alone, as labels. Up to format 9, `[[host]]` has no key for them.
//!
//! A signed text can't be rewritten, so these labels keep their meaning.

use protocol_types::{feature::Feature, format::Format, id::Labels};

/// A number follows it. The value of the label is the name of a service, a site or a check.
const LABEL: &str = "ignored_";

/// Each name with the key of its label.
pub fn in_labels(labels: &Labels) -> impl Iterator<Item = (&String, &String)> {
    labels
        .iter()
        .filter(|(key, _)| key.strip_prefix(LABEL).is_some_and(|it| it.parse::<u32>().is_ok()))
}

/// The keys for further names, if a mesh of this format needs labels.
pub fn free_labels(labels: &Labels, format: Format) -> Option<impl Iterator<Item = String>> {
    let free =
        (1..).map(|number| format!("{LABEL}{number}")).filter(|key| !labels.contains_key(key));
    (!format.has(Feature::RealTypes)).then_some(free)
}
