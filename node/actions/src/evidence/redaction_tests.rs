//! Tests the redaction with output that was really cut.

use node_system::process::bounded_output::Output;
use protocol::document::redaction::*;

fn redaction(patterns: &[&str]) -> Redaction {
    let patterns: Vec<String> = patterns.iter().map(|&pattern| pattern.to_owned()).collect();
    Redaction::new(&patterns).unwrap()
}

#[test]
fn all_matches_of_all_patterns_are_redacted() {
    let redaction = redaction(&["password=\\S+", "(?s)-----BEGIN.*?END-----"]);
    let text = "a password=x1 b\npassword=$1\n-----BEGIN\nkey\nEND-----\nrest";
    assert_eq!(redaction.apply(text), "a [redacted] b\n[redacted]\n[redacted]\nrest");
    assert_eq!(Redaction::default().apply("as it is"), "as it is");
    assert!(Redaction::new(&["(".to_owned()]).unwrap_err().contains("the pattern \"(\""));
}

#[test]
fn partial_secret_next_to_a_gap_is_redacted() {
    // The gap splits a secret of about 4,000 bytes, so neither half matches.
    let secret = format!("<{}>", "s3cret".repeat(700));
    let whole = format!("{}{secret}{}", "a\n".repeat(8_000), "b\n".repeat(8_000));
    let mut output = Output::new(36_000);
    output.push(whole.as_bytes());
    let cut = output.into_text();
    assert!(cut.contains("s3cret") && cut.contains("left out"), "the gap splits the secret");
    let redacted = redaction(&["<[a-z0-9]+>"]).apply(&cut);
    assert!(!redacted.contains("s3cret"), "{}", redacted.len());
    assert!(redacted.starts_with("a\n") && redacted.ends_with("b\n"));
    assert!(redacted.contains("left out"), "the text still says that something is missing");
}
