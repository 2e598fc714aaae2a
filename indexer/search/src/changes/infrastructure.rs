//! Looks up the ports and phrases of common software in `infrastructure.txt`.

use aho_corasick::AhoCorasick;
use std::sync::LazyLock;

/// A kind of server, such as `postgres`.
pub(super) type Technology = &'static str;

/// What a line reports about its own workload, the most serious first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Lifecycle {
    Crash,
    Stop,
    Distress,
    SlowStatement,
    Start,
}

struct Phrase {
    technology: Technology,
    kind: &'static str,
    text: &'static str,
}

static PHRASES: LazyLock<(Vec<Phrase>, AhoCorasick)> = LazyLock::new(|| {
    let lines = include_str!("infrastructure.txt").lines().filter(|line| !line.starts_with('#'));
    let phrases = Vec::from_iter(lines.filter_map(|line| line.split_once(": ")).flat_map(|(head, texts)| {
        let (technology, kind) = head.split_once(' ').unwrap_or(("", head));
        texts.split(" | ").map(move |text| Phrase { technology, kind, text })
    }));
    let texts = phrases.iter().map(|phrase| phrase.text);
    let finder = AhoCorasick::builder().ascii_case_insensitive(true).build(texts);
    (phrases, finder.expect("the phrases are few and short"))
});

fn phrases_in(text: &[u8]) -> impl Iterator<Item = &'static Phrase> {
    let (phrases, finder) = &*PHRASES;
    let begins_word = |at: usize| at == 0 || !text[at - 1].is_ascii_alphabetic();
    let found = finder.find_overlapping_iter(text).filter(move |found| begins_word(found.start()));
    found.map(|found| &phrases[found.pattern().as_usize()])
}

impl Lifecycle {
    pub(crate) fn of(pattern: &[u8]) -> Option<Self> {
        let kinds = phrases_in(pattern).filter_map(|phrase| match phrase.kind {
            "crash" => Some(Self::Crash),
            "stop" => Some(Self::Stop),
            "distress" => Some(Self::Distress),
            "slow" => Some(Self::SlowStatement),
            "start" => Some(Self::Start),
            _ => None,
        });
        kinds.min()
    }

    pub(super) const fn description(self) -> &'static str {
        match self {
            Self::Crash => "a crash",
            Self::Stop => "a shutdown",
            Self::Distress => "contention or exhaustion",
            Self::SlowStatement => "a slow statement",
            Self::Start => "a start",
        }
    }
}

/// Whether an error attributes the failure to a callee or the network.
pub(super) fn is_remote_failure(text: &str) -> bool {
    phrases_in(text.as_bytes()).any(|phrase| phrase.kind == "failure")
}

/// Finds a phrase of the kind `name`, `server` or `client`.
pub(super) fn technology_in(kind: &str, text: &[u8]) -> Option<Technology> {
    phrases_in(text).find(|phrase| phrase.kind == kind).map(|phrase| phrase.technology)
}

pub(super) fn technology_at(port: &str) -> Option<Technology> {
    PHRASES
        .0
        .iter()
        .find(|phrase| (phrase.kind, phrase.text) == ("port", port))
        .map(|phrase| phrase.technology)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_phrase_is_found_as_its_kind() {
        for Phrase { technology, kind, text } in &PHRASES.0 {
            let is_found = match *kind {
                "port" => technology_at(text) == Some(technology),
                "name" | "server" | "client" => technology_in(kind, text.as_bytes()) == Some(technology),
                "failure" => is_remote_failure(&text.to_uppercase()),
                _ => Lifecycle::of(text.as_bytes()).is_some(),
            };
            assert!(is_found, "{kind}: {text}");
        }
        assert_eq!(technology_in("name", b"gnats"), None);
    }
}
