//! Groups patterns that differ only by a name. Stored patterns treat only words with digits as variables, so
//! `alice` and `bob` yield two patterns.

use crate::changes::words::{MANY_VALUES_MIN, VALUES_MIN, Word, words};
use rustc_hash::FxHashMap;
use siltstone_core::SharedSort;
use siltstone_core::pattern::{PatternPiece, SLOT_BYTE, pieces};
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// Each round finds one more name in a line.
const ROUNDS: usize = 3;

/// Only the first words are searched for names, because a stack trace has thousands.
const WORDS_MAX: usize = 96;

/// Minimum number of words that stay constant. Otherwise all short lines would merge into one group.
const CONSTANTS_MIN: usize = 2;

/// Patterns that are equal except for their variables. The hash is a sum over the words, so that a word can
/// be subtracted.
struct Shape {
    hash: u64,
    constants: usize,
    candidates: Vec<Candidate>,
    patterns: Vec<usize>,
}

/// A word that may be a name, covering all of its occurrences in a line.
struct Candidate {
    hash: u64,
    values_min: usize,
}

fn hash_of(word: &Word<'_>, place: u64) -> u64 {
    xxh3_64_with_seed(word.text, 2 * place)
}

fn shape_hash(pattern: &[u8]) -> u64 {
    let hashes = words(pattern).zip(0..).map(|(word, place)| {
        xxh3_64_with_seed(word.separator, 2 * place + 1).wrapping_add(if word.is_variable() {
            0
        } else {
            hash_of(&word, place)
        })
    });
    hashes.fold(0, u64::wrapping_add)
}

impl Shape {
    fn new(hash: u64, pattern: &[u8], is_error: bool) -> Self {
        let (mut constants, mut texts, mut candidates) =
            (0, Vec::with_capacity(WORDS_MAX), Vec::<Candidate>::new());
        for (word, place) in words(pattern)
            .zip(0..)
            .take(WORDS_MAX)
            .filter(|(word, _)| !word.text.is_empty() && !word.is_variable())
        {
            constants += 1;
            let Some(values_min) = word.values_min(is_error) else { continue };
            let text = hash_of(&word, 0);
            match texts.iter().position(|known| *known == text).map(|at| &mut candidates[at]) {
                Some(known) => {
                    *known = Candidate {
                        hash: known.hash.wrapping_add(hash_of(&word, place)),
                        values_min: values_min.min(known.values_min),
                    }
                }
                None => {
                    texts.push(text);
                    candidates.push(Candidate { hash: hash_of(&word, place), values_min });
                }
            }
        }
        Self { hash, constants, candidates, patterns: Vec::new() }
    }

    fn join(mut self, shapes: &mut FxHashMap<u64, Self>) {
        let mut patterns = std::mem::take(&mut self.patterns);
        shapes.entry(self.hash).or_insert(self).patterns.append(&mut patterns);
    }
}

/// Returns groups of indexes into `patterns`, which must belong to one workload and level and be in the
/// `siltstone_core::pattern` format.
#[must_use]
pub fn group_variants(patterns: &[&[u8]], are_errors: bool) -> Vec<Vec<usize>> {
    let mut shapes: FxHashMap<u64, Shape> = FxHashMap::default();
    for (at, pattern) in patterns.iter().enumerate() {
        let hash = shape_hash(pattern);
        shapes.entry(hash).or_insert_with(|| Shape::new(hash, pattern, are_errors)).patterns.push(at);
    }
    for _ in 0..ROUNDS {
        let before = shapes.len();
        shapes = without_a_name(shapes);
        if shapes.len() == before {
            break;
        }
    }
    if shapes.len() >= MANY_VALUES_MIN {
        shapes = without_a_name(without_two_names(shapes));
    }
    let mut groups: Vec<Vec<usize>> = shapes.into_values().map(|shape| shape.patterns).collect();
    groups.iter_mut().for_each(|group| group.sort_unstable());
    groups.sort_unstable();
    groups
}

/// In each shape, turns the word whose position has the most distinct values into a variable, if there are
/// enough values.
fn without_a_name(shapes: FxHashMap<u64, Shape>) -> FxHashMap<u64, Shape> {
    // A shape that already has a variable in that position counts as several values.
    let mut values: FxHashMap<u64, usize> = shapes.keys().map(|hash| (*hash, VALUES_MIN)).collect();
    for shape in shapes.values() {
        shape
            .candidates
            .iter()
            .for_each(|word| *values.entry(shape.hash.wrapping_sub(word.hash)).or_default() += 1);
    }
    let mut joined: FxHashMap<u64, Shape> = FxHashMap::default();
    for mut shape in shapes.into_values() {
        let counted = shape
            .candidates
            .iter()
            .enumerate()
            .map(|(at, word)| (values[&shape.hash.wrapping_sub(word.hash)], at));
        let best = counted.filter(|(values, at)| *values >= shape.candidates[*at].values_min).max();
        if let Some((_, at)) = best.filter(|_| shape.constants > CONSTANTS_MIN) {
            shape.hash = shape.hash.wrapping_sub(shape.candidates.remove(at).hash);
            shape.constants -= 1;
        }
        shape.join(&mut joined);
    }
    joined
}

/// Lines like "ada wrote to bob" have no variant that differs in a single word, so their two rarest words are
/// treated as names.
fn without_two_names(shapes: FxHashMap<u64, Shape>) -> FxHashMap<u64, Shape> {
    let (mut frequencies, mut values) =
        (FxHashMap::<u64, usize>::default(), FxHashMap::<u64, usize>::default());
    shapes
        .values()
        .flat_map(|shape| &shape.candidates)
        .for_each(|word| *frequencies.entry(word.hash).or_default() += 1);
    let reduced = shapes.into_values().map(|mut shape| {
        shape.candidates.sort_by_cached_key(|word| frequencies[&word.hash]);
        let rarest = shape.candidates.iter().take(if shape.constants > CONSTANTS_MIN + 1 { 2 } else { 0 });
        let hash = rarest.fold(shape.hash, |hash, word| hash.wrapping_sub(word.hash));
        *values.entry(hash).or_default() += 1;
        (hash, shape)
    });
    let mut joined = FxHashMap::default();
    for (hash, shape) in reduced.collect::<Vec<_>>() {
        let shape = if values[&hash] >= MANY_VALUES_MIN {
            Shape { hash, candidates: Vec::new(), ..shape }
        } else {
            shape
        };
        shape.join(&mut joined);
    }
    joined
}

/// The common pattern of a group of patterns.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct GroupTemplate(pub Vec<u8>);

impl GroupTemplate {
    /// Returns the first pattern with a variable in place of each word that differs in another pattern.
    #[must_use]
    pub fn of<'p>(mut patterns: impl Iterator<Item = &'p [u8]>) -> Self {
        let mut common: Vec<(&[u8], &[u8])> =
            words(patterns.next().unwrap_or_default()).map(|word| (word.separator, word.text)).collect();
        for pattern in patterns {
            common
                .iter_mut()
                .zip(words(pattern))
                .filter(|((_, text), word)| *text != word.text)
                .for_each(|((_, text), _)| *text = &[SLOT_BYTE]);
        }
        Self(common.into_iter().flat_map(|(separator, text)| [separator, text]).flatten().copied().collect())
    }

    /// Returns the whole-word phrases that occur in every line of the group, longest first.
    #[must_use]
    pub fn phrases(&self, bytes_max: usize) -> Vec<&str> {
        let literals = pieces(&self.0)
            .filter_map(|piece| if let PatternPiece::Literal(text) = piece { Some(text) } else { None });
        let phrases = literals.filter_map(|text| {
            // A backslash may start an escape that consumes the following letter.
            let text = text.split(|byte| *byte == b'\\' || byte.is_ascii_control()).next()?;
            let places = words(text)
                .map(|word| word.place)
                .filter(|place| !place.is_empty() && place.end <= bytes_max);
            std::str::from_utf8(&text[places.reduce(|first, last| first.start..last.end)?]).ok()
        });
        let mut phrases: Vec<&str> =
            phrases.filter(|phrase| phrase.chars().any(char::is_alphabetic)).collect();
        phrases.shared_sort_by_key(|phrase| std::cmp::Reverse(phrase.len()));
        phrases
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// Returns the templates of `line` with each of `words` substituted for `%`. `#` is a variable.
    fn templates(line: &str, words: &str) -> Vec<String> {
        let lines: Vec<String> =
            words.split(',').map(|word| line.replace('%', word).replace('#', "\x11")).collect();
        let patterns: Vec<&[u8]> = lines.iter().map(String::as_bytes).collect();
        let templates = group_variants(&patterns, line.starts_with("ERROR"))
            .into_iter()
            .map(|group| GroupTemplate::of(group.iter().map(|at| patterns[*at])));
        templates.map(|template| String::from_utf8(template.0).unwrap().replace('\x11', "#")).collect()
    }

    #[test]
    fn patterns_differing_by_name_are_grouped() {
        for (line, names) in [
            ("Invalid user % from #.#.#.#", "alice,bob"),
            ("User % logged in", "Ada Lovelace,José,o'brien,李雷"),
            ("Accepted password for % from #", "alice,bob,carol,dave,erin"),
            ("user % has no folder /srv/%", "alice,bob"),
            (r#"{"msg":"login","user":"%"}"#, "mohammed,ADMIN,u#"),
            ("bounce for %: #", "a.b@example.com,c@mail.example"),
            ("[#/%/#] GET /", "May,Jun"),
            ("pod web-#-% is ready", "tmhtt,#"),
        ] {
            assert_eq!(templates(line, names), [line.replace("web-#-%", "#").replace('%', "#")]);
        }
    }

    #[test]
    fn paired_and_verb_like_names_are_grouped() {
        let names = |form: &str| {
            ('b'..='z').map(|letter| form.replace('?', &letter.to_string())).collect::<Vec<_>>().join(",")
        };
        assert_eq!(templates("ERROR % today", &names("?ana wrote to ?eo")), ["ERROR # wrote to # today"]);
        assert_eq!(
            templates("ERROR auth % accepted", &(names("?ana") + ",mohammed")),
            ["ERROR auth # accepted"]
        );
    }

    #[test]
    fn unrelated_patterns_are_not_grouped() {
        for (line, words) in [
            ("connection to peer %", "refused,reset,closed,established,lost,timeout"),
            ("the user % today", "created,deleted,login,logout"),
            ("request ended error=%", "quota,auth,disk,dns,tls"),
            ("ERROR cannot reach %", "ads,mail,geo,fonts,stats,#,postgres"),
            ("cannot reach %", "postgres,redis"),
            ("caught in handler: %", "KeyError,ValueError,TypeError,OSError,IndexError"),
            ("# %", "alpha,beta,gamma,delta,epsilon"),
        ] {
            assert_eq!(templates(line, words).len(), words.split(',').count(), "{line}");
        }
    }

    proptest! {
        #[test]
        fn any_pattern_contains_the_phrases_of_its_group(
            lines in prop::collection::vec("(user|[a-cA-Bé .=@\\\\\x10\x11]){0,12}", 0..30),
        ) {
            let patterns: Vec<&[u8]> = lines.iter().map(String::as_bytes).collect();
            let groups = group_variants(&patterns, false);
            let mut all = groups.concat();
            all.sort_unstable();
            prop_assert!(all.into_iter().eq(0..lines.len()));
            for group in groups {
                let template = GroupTemplate::of(group.iter().map(|at| patterns[*at]));
                prop_assert!(
                    template
                        .phrases(20)
                        .iter()
                        .all(|phrase| group.iter().all(|at| lines[*at].contains(phrase)))
                );
            }
        }
    }
}
