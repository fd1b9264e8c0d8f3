//! Finds changed, missing and reordered entries in a hash chain. It reads one entry at a time, so a
//! long chain needs no more memory than a short one.

use crate::types::hash_chain::{Head, Link};
use serde::Serialize;

/// How many problems are listed.
const PROBLEMS_MAX: usize = 20;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Problem {
    #[error("entry {0} was changed")]
    Changed(u64),
    #[error("entry {0} does not continue the entry before it: one of them was changed")]
    Unlinked(u64),
    #[error("entry {0} is missing")]
    Missing(u64),
    #[error("entries {0} to {1} are missing")]
    Gap(u64, u64),
    #[error("entry {0} is out of order")]
    OutOfOrder(u64),
    #[error("the line after entry {0} cannot be read")]
    Unreadable(u64),
    #[error("entry {0} was added: the agent has not written it")]
    Added(u64),
    #[error("entry {0} is forged: {1}")]
    Forged(u64, &'static str),
    #[error("the entries up to {0} differ from what {1}")]
    Rewritten(u64, String),
}

#[derive(Debug)]
pub struct ChainCheck {
    last: Head,
    end: u64,
    known: Vec<(Head, String)>,
    problems: Vec<Problem>,
}

impl ChainCheck {
    /// Expects the entries after `start`, up to and including `end`.
    pub fn new(start: Head, end: Head) -> Self {
        let known = vec![(end, "this host has written".to_owned())];
        Self { last: start, end: end.number, known, problems: Vec::new() }
    }

    /// Also compares the chain with the checkpoint of a voter.
    pub fn compare_with(&mut self, voter: &str, signed: Head) {
        self.known.push((signed, format!("{voter} has signed")));
    }

    pub fn push<T: Serialize>(&mut self, link: &Link<T>) {
        let number = link.number;
        if !link.is_intact() {
            // Its number may be wrong too.
            let number = self.last.number.saturating_add(1);
            self.last = Head { number, ..link.head() };
            return self.report(Problem::Changed(number));
        }
        if number > self.end {
            return self.report(Problem::Added(number));
        }
        if number <= self.last.number {
            self.problems.retain(|problem| *problem != Problem::Missing(number));
            return self.report(Problem::OutOfOrder(number));
        }
        if number - 1 == self.last.number && !link.follows(self.last) {
            self.report(Problem::Unlinked(number));
        }
        self.expect_up_to(number - 1);
        self.last = link.head();
        let due: Vec<_> = self.known.extract_if(.., |(head, _)| head.number == number).collect();
        for (_, source) in due.into_iter().filter(|(head, _)| head.hash != link.hash) {
            self.report(Problem::Rewritten(number, source));
        }
    }

    pub fn push_unreadable(&mut self) {
        self.report(Problem::Unreadable(self.last.number));
    }

    pub fn report(&mut self, problem: Problem) {
        if self.problems.len() < PROBLEMS_MAX {
            self.problems.push(problem);
        }
    }

    pub fn finish(mut self) -> Vec<Problem> {
        self.expect_up_to(self.end);
        self.problems
    }

    fn expect_up_to(&mut self, number: u64) {
        match number.saturating_sub(self.last.number) {
            0 => {}
            1 => self.report(Problem::Missing(number)),
            _ => self.report(Problem::Gap(self.last.number + 1, number)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chain(text: &str) -> Vec<Link<char>> {
        let next = |head: &mut Head, entry| {
            let link = Link::after(*head, 0, entry);
            *head = link.head();
            Some(link)
        };
        text.chars().scan(Head::default(), next).collect()
    }

    fn after(tamper: impl Fn(&mut Vec<Link<char>>)) -> Vec<Problem> {
        let mut links = chain("abcde");
        let mut check = ChainCheck::new(Head::default(), links[4].head());
        check.compare_with("db-1", links[3].head());
        tamper(&mut links);
        links.iter().for_each(|link| check.push(link));
        check.finish()
    }

    #[test]
    fn every_kind_of_tampering_is_reported_with_its_entry() {
        assert_eq!(after(|_| ()), []);
        assert_eq!(after(|links| links[1].entry = 'x'), [Problem::Changed(2)]);
        assert_eq!(after(|links| links[1].number = 9), [Problem::Changed(2)]);
        assert_eq!(after(|links| links[1] = chain("ax").remove(1)), [Problem::Unlinked(3)]);
        assert_eq!(after(|links| links.retain(|link| link.number != 1)), [Problem::Missing(1)]);
        assert_eq!(after(|links| links.truncate(3)), [Problem::Gap(4, 5)]);
        assert_eq!(after(|links| links.swap(1, 2)), [Problem::OutOfOrder(2)]);
        assert_eq!(after(|links| *links = chain("abcdef")), [Problem::Added(6)]);
        let rewritten = after(|links| *links = chain("axcde"));
        assert_eq!(rewritten[0], Problem::Rewritten(4, "db-1 has signed".to_owned()));
    }
}
