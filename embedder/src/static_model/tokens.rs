//! A static model's vectors in factored form. A text's vector is the sum of its tokens' vectors times a
//! scale, where a token's vector includes its share of the bias. The inner product with a query is then a sum
//! of one number per token, so the vector itself need not be stored.

use super::{Buffers, StaticModel};
use crate::wordpiece::UNKNOWN;
use rustc_hash::FxHashMap;
use siltstone_core::ModelId;
use siltstone_core::bytes::{ByteClass, Interner};
use std::ops::Range;

/// The number of components that are summed together. They fit in the vector registers.
const LANES: usize = 32;

/// The caches of a [`TextFactorizer`] are cleared above these sizes: 4 MiB of vectors at 256 dimensions, and
/// about as much for words.
const CACHED_VECTORS_MAX: usize = 4_096;
const CACHED_WORD_TOKENS_MAX: usize = 32_768;
const CACHED_WORD_BYTES_MAX: usize = 256 << 10;

impl StaticModel {
    /// Returns the built-in model with this id. Only their vectors are stored in factored form, because every
    /// process can score them.
    #[must_use]
    pub fn built_in_with_id(id: &ModelId) -> Option<&'static Self> {
        Self::built_in_named(id.as_str()).filter(|model| model.id == *id)
    }

    /// The number of tokens in the vocabulary.
    #[must_use]
    pub fn token_count(&self) -> usize {
        self.parts.piece_count()
    }

    /// Returns the inner product of a token's vector and `query`, or `None` if there is no such token.
    #[must_use]
    pub fn token_product(&self, token: u16, query: &[f32]) -> Option<f32> {
        (usize::from(token) < self.token_count())
            .then(|| self.token_vector(token).zip(query).map(|(left, right)| left * right).sum())
    }

    fn token_vector(&self, token: u16) -> impl Iterator<Item = f32> {
        let row = self.parts.row(&self.bytes, usize::from(token));
        row.numbers
            .iter()
            .zip(&self.parts.bias)
            .map(move |(number, bias)| row.scale * f32::from(*number as i8) + row.weight * bias)
    }
}

/// A token and the position of its cached vector.
#[derive(Clone, Copy)]
struct CachedToken {
    id: u16,
    first_block: usize,
}

/// Computes the tokens and scale of texts. It caches words and token vectors, because the patterns of a
/// namespace share most of them.
pub struct TextFactorizer<'a> {
    model: &'a StaticModel,
    words: Interner,
    /// The range of each word in `word_tokens`.
    word_ranges: Vec<Range<usize>>,
    /// `None` is an unknown word, which counts towards the token limit.
    word_tokens: Vec<Option<CachedToken>>,
    first_blocks: FxHashMap<u16, usize>,
    /// Token vectors, padded with zeros to whole blocks.
    blocks: Vec<[f32; LANES]>,
    buffers: Buffers,
    /// The first block of each token of the current text.
    text_blocks: Vec<usize>,
}

impl<'a> TextFactorizer<'a> {
    /// Returns `None` if the model's token ids do not fit in 16 bits.
    #[must_use]
    pub fn new(model: &'a StaticModel) -> Option<Self> {
        (model.token_count() <= 1 << 16).then(|| Self {
            model,
            words: Interner::default(),
            word_ranges: Vec::new(),
            word_tokens: Vec::new(),
            first_blocks: FxHashMap::default(),
            blocks: Vec::new(),
            buffers: Buffers::default(),
            text_blocks: Vec::new(),
        })
    }

    /// Appends the text's tokens to `tokens`, and returns the scale that normalizes their sum. It is 0 for a
    /// text with no known word.
    pub fn factorize(&mut self, text: &str, tokens: &mut Vec<u16>) -> f32 {
        if self.first_blocks.len() > CACHED_VECTORS_MAX
            || self.word_tokens.len() > CACHED_WORD_TOKENS_MAX
            || self.words.bytes().len() > CACHED_WORD_BYTES_MAX
        {
            self.words = Interner::default();
            self.word_ranges.clear();
            self.word_tokens.clear();
            self.first_blocks.clear();
            self.blocks.clear();
        }
        self.text_blocks.clear();
        let mut room = self.model.parts.pieces_max;
        let mut start = 0;
        while start < text.len() && room > 0 {
            let end = ByteClass::of(b' ').find(text.as_bytes(), start..text.len()).unwrap_or(text.len());
            let word = self.words.intern_range(text.as_bytes(), start..end) as usize;
            if word == self.word_ranges.len() {
                self.add_word(&text[start..end]);
            }
            start = end + 1;
            let range = self.word_ranges[word].clone();
            let taken = range.len().min(room);
            for token in self.word_tokens[range][..taken].iter().flatten() {
                tokens.push(token.id);
                self.text_blocks.push(token.first_block);
            }
            room -= taken;
        }
        let mut squares = [0.0_f32; LANES];
        for block in 0..self.model.parts.dimension.div_ceil(LANES) {
            let mut sums = [0.0_f32; LANES];
            for first in &self.text_blocks {
                sums.iter_mut().zip(&self.blocks[first + block]).for_each(|(sum, number)| *sum += number);
            }
            squares.iter_mut().zip(sums).for_each(|(square, sum)| *square += sum * sum);
        }
        let length = squares.iter().sum::<f32>().sqrt();
        if length > f32::MIN_POSITIVE { 1.0 / length } else { 0.0 }
    }

    fn add_word(&mut self, word: &str) {
        let (model, start) = (self.model, self.word_tokens.len());
        model.cut(word, &mut self.buffers);
        for &id in &self.buffers.ids {
            self.word_tokens.push((id != UNKNOWN).then(|| {
                let id = id as u16;
                let first_block = *self.first_blocks.entry(id).or_insert_with(|| {
                    let first = self.blocks.len();
                    self.blocks.resize(first + model.parts.dimension.div_ceil(LANES), [0.0; LANES]);
                    self.blocks[first..]
                        .as_flattened_mut()
                        .iter_mut()
                        .zip(model.token_vector(id))
                        .for_each(|(place, number)| *place = number);
                    first
                });
                CachedToken { id, first_block }
            }));
        }
        self.word_ranges.push(start..self.word_tokens.len());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Embedder;

    #[test]
    fn the_factored_form_has_the_similarity_of_the_vector() {
        let model = StaticModel::built_in_with_id(StaticModel::built_in().id()).unwrap();
        let query = model.embed(&["database connection trouble"]).unwrap();
        let long = format!("{} {}", "x".repeat(101), "connection refusedly ".repeat(200));
        let vocabulary = crate::static_model::built_in_pieces();
        let many: Vec<String> = vocabulary[..6_000].chunks(20).map(|words| words.join(" ")).collect();
        let texts = [
            "",
            "\u{1f600}",
            "connection refused",
            "OOM Killed db",
            "Größe überschritten 日本 ccbe",
            "refused connection refused",
            &long,
        ];
        let mut factorizer = TextFactorizer::new(model).unwrap();
        for text in texts.into_iter().chain(many.iter().map(String::as_str)).chain(texts) {
            let expected: f32 =
                model.embed(&[text]).unwrap().iter().zip(&query).map(|(left, right)| left * right).sum();
            let mut tokens = Vec::new();
            let scale = factorizer.factorize(text, &mut tokens);
            let found =
                scale * tokens.iter().map(|token| model.token_product(*token, &query).unwrap()).sum::<f32>();
            assert!((found - expected).abs() < 1e-5, "{text}: {found}, expected {expected}");
        }
        assert_eq!(model.token_product(u16::MAX, &query), None);
        assert!(StaticModel::built_in_with_id(&ModelId::new("siltstone-static-1+p0").unwrap()).is_none());
    }
}
