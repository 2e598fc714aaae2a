//! Compares a query with a message word by word. A mean vector loses the few words that matter in a long
//! line, and cannot show that a line has only one of the query's two topics.
//!
//! Each word of the query is matched with the most similar word of the message (late interaction: Khattab and
//! Zaharia, 2020). The *coverage* is the weighted mean of these similarities.

use super::synonyms::{stem, synonyms};
use super::{Buffers, StaticModel};
use crate::query_text;
use rustc_hash::FxHashMap;

/// These bound the work per message, and the memory.
const QUERY_WORDS_MAX: usize = 16;
const MESSAGE_WORDS_MAX: usize = 96;
const CACHED_WORDS_MAX: usize = 50_000;
/// The similarity of two forms of one word, and the factor for a match with the explanation of a query's
/// term.
const SAME_STEM: f32 = 0.95;
const EXPLAINED: f32 = 0.9;
const SYNONYM: f32 = 0.75;
/// The share of the coverage that requires neighbors in the query to be neighbors in the message.
const ADJACENCY_SHARE: f32 = 0.1;
/// The factor for a part of an identifier or a path. These name a place, not what happened there.
const IN_IDENTIFIER: f32 = 0.75;
/// The penalty for a stack frame, which describes no event.
const FRAME_PENALTY: f32 = 0.15;
/// A long message matches more words by chance. The penalty is per natural logarithm of its distinct words
/// beyond the first few.
const LENGTH_PENALTY: f32 = 0.025;
const SHORT_WORDS: f32 = 8.0;

/// Words that form a question but do not describe its subject. Sorted.
const STOP_WORDS: &[&str] = &[
    "a",
    "about",
    "again",
    "all",
    "am",
    "an",
    "and",
    "any",
    "anyone",
    "anything",
    "are",
    "as",
    "at",
    "be",
    "been",
    "being",
    "but",
    "by",
    "can",
    "could",
    "did",
    "do",
    "does",
    "doing",
    "for",
    "from",
    "get",
    "go",
    "going",
    "had",
    "has",
    "have",
    "how",
    "i",
    "if",
    "in",
    "into",
    "is",
    "it",
    "its",
    "just",
    "many",
    "me",
    "much",
    "my",
    "of",
    "on",
    "or",
    "our",
    "s",
    "so",
    "some",
    "someone",
    "something",
    "such",
    "than",
    "that",
    "the",
    "their",
    "them",
    "there",
    "these",
    "they",
    "this",
    "those",
    "to",
    "us",
    "was",
    "we",
    "were",
    "what",
    "when",
    "where",
    "which",
    "while",
    "who",
    "whom",
    "whose",
    "why",
    "will",
    "with",
    "would",
    "you",
];

fn is_content(word: &str) -> bool {
    STOP_WORDS.binary_search(&word).is_err()
}

/// Splits a text at spaces, brackets and quotes.
fn parts(text: &str) -> impl Iterator<Item = &str> {
    text.split(|char: char| char.is_whitespace() || matches!(char, '[' | ']' | '"'))
}

/// Whether a text is a compound name or a path. The name of an error is exempt: it describes an event.
fn is_identifier(part: &str) -> bool {
    let joins = |bytes: &[u8]| {
        matches!(bytes, [b'a'..=b'z', b'A'..=b'Z', _])
            || matches!(bytes, [before, b'.' | b'/' | b'$' | b'_', after]
                if before.is_ascii_alphabetic() && after.is_ascii_alphabetic())
    };
    // Shorter ones are abbreviations, such as `i/o`.
    part.len() > 4
        && part.as_bytes().windows(3).any(joins)
        && !["Error", "Exception"]
            .iter()
            .any(|ending| part.trim_end_matches(|char: char| !char.is_alphabetic()).ends_with(ending))
}

/// A word of the query, or of the explanation of one.
struct Probe {
    word: String,
    vector: Vec<f32>,
}

struct MessageWord<'m> {
    text: &'m str,
    /// Scales the word's matches.
    factor: f32,
    is_explanation: bool,
}

/// Scores messages for one query.
pub struct WordMatcher {
    model: &'static StaticModel,
    /// The query's words, then the words of their explanations.
    probes: Vec<Probe>,
    /// For each word of the query, the probes of its explanation.
    explanations: Vec<std::ops::Range<usize>>,
    /// For each word of the query, its synonyms.
    synonyms: Vec<Vec<Vec<&'static str>>>,
    /// The similarity of each message word to each probe.
    similarities: FxHashMap<String, Vec<f32>>,
    buffers: Buffers,
    /// If the query has an identifier, those of messages count like other words.
    has_identifier: bool,
}

impl StaticModel {
    /// Returns `None` for a model that ranks by its vectors alone, and for a query without words.
    #[must_use]
    pub fn matcher(&'static self, query: &str) -> Option<WordMatcher> {
        let text = query_text(query).to_lowercase();
        let has_content = text.split_whitespace().any(is_content);
        let mut words = Vec::new();
        for word in text.split_whitespace().filter(|word| is_content(word) || !has_content) {
            if words.len() < QUERY_WORDS_MAX
                && word.chars().all(char::is_alphabetic)
                && !words.contains(&word)
            {
                words.push(word);
            }
        }
        if self.glossary.is_empty() || words.is_empty() {
            return None;
        }
        let (mut explanations, synonyms) = (Vec::new(), words.iter().map(|word| synonyms(word)).collect());
        for at in 0..words.len() {
            let start = words.len();
            words.extend(
                self.glossary
                    .explain(words[at])
                    .into_iter()
                    .flat_map(str::split_whitespace)
                    .filter(|word| is_content(word)),
            );
            explanations.push(start..words.len());
        }
        let mut buffers = Buffers::default();
        let probes = words
            .into_iter()
            .map(|word| Probe { word: word.to_owned(), vector: self.word_vector(word, &mut buffers) })
            .collect();
        Some(WordMatcher {
            model: self,
            probes,
            explanations,
            synonyms,
            similarities: FxHashMap::default(),
            buffers,
            has_identifier: parts(query).any(is_identifier),
        })
    }

    /// Returns a word's unit vector without the bias, which all texts share and which would make all words
    /// similar.
    fn word_vector(&self, word: &str, buffers: &mut Buffers) -> Vec<f32> {
        let mut vector = vec![0.0; self.parts.dimension];
        buffers.ids.clear();
        self.pieces.cut(word, self.parts.pieces_max, &mut buffers.scratch, &mut buffers.ids);
        self.add_pieces(&buffers.ids, &mut vector);
        let length = vector.iter().map(|number| number * number).sum::<f32>().sqrt().max(f32::MIN_POSITIVE);
        vector.iter_mut().for_each(|number| *number /= length);
        vector
    }
}

impl WordMatcher {
    /// The words of the query that describe its subject, in lowercase.
    pub fn words(&self) -> impl Iterator<Item = &str> {
        self.probes.iter().take(self.explanations.len()).map(|probe| probe.word.as_str())
    }

    /// Returns the mean of `cosine` and the coverage of the message, less its penalties.
    /// `weights` has one positive number for each of the [`words`](Self::words).
    pub fn similarity(&mut self, cosine: f32, message: &str, weights: &[f32]) -> f32 {
        if self.similarities.len() > CACHED_WORDS_MAX {
            self.similarities.clear();
        }
        let texts = Vec::from_iter(
            parts(message)
                .filter(|part| part.chars().any(char::is_alphabetic))
                .map(|part| (query_text(part).to_lowercase(), self.has_identifier || !is_identifier(part))),
        );
        let own = texts.iter().flat_map(|(text, is_prose)| text.split(' ').map(|word| (word, *is_prose)));
        let is_frame = matches!(texts.as_slice(), [(first, _), (_, false), ..] if first == "at");
        let mut words = Vec::new();
        for (word, is_prose) in own {
            let explanation = self.model.glossary.explain(word).into_iter().flat_map(str::split_whitespace);
            let factor = if is_prose { 1.0 } else { IN_IDENTIFIER };
            words.push(MessageWord { text: word, factor, is_explanation: false });
            words.extend(explanation.map(|text| MessageWord { text, factor, is_explanation: true }));
        }
        let coverage = self.coverage(&words[..words.len().min(MESSAGE_WORDS_MAX)], weights);
        words.sort_unstable_by_key(|word| word.text);
        words.dedup_by_key(|word| word.text);
        cosine.midpoint(coverage)
            - LENGTH_PENALTY * (words.len() as f32 / SHORT_WORDS).max(1.0).ln()
            - FRAME_PENALTY * f32::from(is_frame)
    }

    fn coverage(&mut self, words: &[MessageWord<'_>], weights: &[f32]) -> f32 {
        let mut best = vec![0.0_f32; self.probes.len()];
        // The best match of each pair of adjacent query words, and the matches of the last content word.
        let (mut pairs, mut before) = (vec![0.0_f32; self.explanations.len() - 1], best.clone());
        let mut matches = Vec::new();
        for MessageWord { text: word, factor, is_explanation } in words {
            if !self.similarities.contains_key(*word) {
                let similarities = self.compare(word);
                self.similarities.insert((*word).to_owned(), similarities);
            }
            matches.clear();
            matches.extend(self.similarities[*word].iter().map(|similarity| factor * similarity.max(0.0)));
            best.iter_mut().zip(&matches).for_each(|(best, matched)| *best = best.max(*matched));
            if is_content(word) {
                for (at, pair) in pairs.iter_mut().enumerate() {
                    *pair = pair.max(before[at] * matches[at + 1]).max(before[at + 1] * matches[at]);
                }
                // An explanation does not separate its term from the next word.
                let kept = f32::from(*is_explanation);
                before.iter_mut().zip(&matches).for_each(|(last, matched)| *last = matched.max(kept * *last));
            }
        }
        let stems = Vec::from_iter(words.iter().map(|word| stem(word.text)));
        let factor_of = |phrase: &Vec<&str>| {
            let found = stems.windows(phrase.len()).zip(words).filter(|(window, _)| window == phrase);
            found.map(|(_, word)| word.factor).fold(0.0, f32::max)
        };
        let of_word = |at: usize| {
            let explained = best[self.explanations[at].clone()].iter().copied().reduce(f32::min);
            let synonym = self.synonyms[at].iter().map(factor_of).fold(0.0, f32::max);
            best[at].max(EXPLAINED * explained.unwrap_or(0.0)).max(SYNONYM * synonym)
        };
        let single = (0..self.explanations.len()).zip(weights).map(|(at, weight)| of_word(at) * weight);
        let single = single.sum::<f32>() / weights.iter().sum::<f32>();
        let adjacent = if pairs.is_empty() { single } else { pairs.iter().sum::<f32>() / pairs.len() as f32 };
        (1.0 - ADJACENCY_SHARE) * single + ADJACENCY_SHARE * adjacent
    }

    fn compare(&mut self, word: &str) -> Vec<f32> {
        let vector = self.model.word_vector(word, &mut self.buffers);
        let similarity = |probe: &Probe| match probe.word == word {
            true => 1.0,
            false if stem(&probe.word) == stem(word) => SAME_STEM,
            false => probe.vector.iter().zip(&vector).map(|(left, right)| left * right).sum(),
        };
        self.probes.iter().map(similarity).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Embedder;

    fn similarity(query: &str, message: &str) -> f32 {
        let model = StaticModel::built_in();
        let mut matcher = model.matcher(query).unwrap();
        let words: Vec<&str> = matcher.words().collect();
        let (weights, vectors) =
            (vec![1.0; words.len()], model.embed(&[&words.join(" "), &query_text(message)]).unwrap());
        let (query, text) = vectors.split_at(model.dimension());
        matcher.similarity(query.iter().zip(text).map(|(left, right)| left * right).sum(), message, &weights)
    }

    #[test]
    fn jargon_and_other_forms_of_a_word_match() {
        for (query, wanted, other) in [
            (
                "which pods ran out of memory?",
                "container api in pod web was OOMKilled",
                "pod web requests more memory than a node has",
            ),
            ("oom", "the worker is out of memory", "the zoom level of the room changed"),
            ("is the disk full?", "write failed: ENOSPC", "attached the disk to the node"),
            ("which retries failed?", "failure while retrying the upload", "the upload failed"),
        ] {
            assert!(similarity(query, wanted) > similarity(query, other), "{query}");
        }
    }

    #[test]
    fn a_synonym_matches_only_as_a_whole_phrase() {
        let of = |message| similarity("missing", message);
        assert!(of("the volume does not exist") > of("the volume does exist, not") + 0.05);
    }

    #[test]
    fn neighbors_in_the_query_count_more_as_neighbors_in_the_message() {
        let of = |message| similarity("host key", message);
        assert!(of("host key cached today") > of("host cached today key") + 0.02);
        let of_term = |message| similarity("db migration", message);
        assert!(of_term("db migration ran today") > of_term("db ran today migration") + 0.04);
        assert!((of("host key cached today") - of("cached key host today")).abs() < 1e-6);
    }

    #[test]
    fn identifiers_count_less_unless_the_query_has_one() {
        let loss =
            |query, message: &str| similarity(query, &message.replace('.', " ")) - similarity(query, message);
        assert!((0.1..FRAME_PENALTY).contains(&loss("upload retry", "store.upload.retry has new value")));
        assert!(loss("upload retry", "at store.upload.retry") > FRAME_PENALTY);
        assert!(loss("upload.retry", "at store.upload.retry").abs() < 1e-6);
        assert!(loss("out of memory", "java.lang.OutOfMemoryError:").abs() < 1e-6);
    }

    #[test]
    fn a_query_keeps_the_words_of_its_subject() {
        assert!(STOP_WORDS.is_sorted());
        let words = |query| {
            StaticModel::built_in()
                .matcher(query)
                .map(|matcher| matcher.words().collect::<Vec<_>>().join(" "))
        };
        assert_eq!(words("Why is the orderQueue of queue 7 stuck?").unwrap(), "order queue stuck");
        assert_eq!(words("who is it").unwrap(), "who is it");
        assert_eq!([words("404"), words("")], [None, None]);
        assert!(StaticModel::built_in_named("siltstone-static-1").unwrap().matcher("stuck queue").is_none());
    }
}
