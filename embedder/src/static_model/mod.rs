//! The static model has a vector and a weight for each vocabulary piece. A text's vector is the weighted mean
//! of its pieces' vectors plus a bias, normalized. With no layers, it embeds thousands of lines per second on
//! one core. It is trained to approximate a transformer's vectors (`embedder/training`).
//!
//! The built-in models share their weights. The second adds a glossary, and [matches words](WordMatcher).
//!
//! Not handled here: training, and weighting the words of a query.

mod format;
mod glossary;
mod matcher;
mod synonyms;
mod tokens;

pub use matcher::WordMatcher;
pub use tokens::TextFactorizer;

use crate::wordpiece::{Scratch, UNKNOWN, WordPiece};
use crate::{EmbedError, Embedder, PATTERN_TEXT_RULE};
use format::ModelLayout;
use glossary::Glossary;
use siltstone_core::ModelId;
use std::borrow::Cow;
use std::sync::OnceLock;

/// The weights that are compiled into the binary.
static BUILT_IN: &[u8] = include_bytes!("../../model/siltstone-static-1.bin");

/// The name of the built-in model that new stores use, without the pattern text rule suffix.
pub const BUILT_IN_MODEL: &str = "siltstone-static-2";
/// The name and glossary of each built-in model. Stores keep the model that they have, so none may change or
/// be removed.
const BUILT_IN_MODELS: [(&str, &str); 2] = [("siltstone-static-1", ""), (BUILT_IN_MODEL, glossary::BUILT_IN)];

/// A loaded static model.
pub struct StaticModel {
    id: ModelId,
    parts: ModelLayout,
    bytes: Cow<'static, [u8]>,
    pieces: WordPiece,
    glossary: Glossary,
}

impl StaticModel {
    /// The built-in model that new stores use.
    #[must_use]
    pub fn built_in() -> &'static Self {
        Self::built_in_named(BUILT_IN_MODEL).expect("it is in the list")
    }

    /// Returns the built-in model with this name or id, loading it once.
    #[must_use]
    pub fn built_in_named(name: &str) -> Option<&'static Self> {
        static LOADED: [OnceLock<StaticModel>; BUILT_IN_MODELS.len()] =
            [const { OnceLock::new() }; BUILT_IN_MODELS.len()];
        let name = name.strip_suffix(&format!("+p{PATTERN_TEXT_RULE}")).unwrap_or(name);
        let ((name, glossary), loaded) =
            BUILT_IN_MODELS.into_iter().zip(&LOADED).find(|((known, _), _)| *known == name)?;
        Some(loaded.get_or_init(|| {
            let model = Self::load(name, Cow::Borrowed(BUILT_IN))
                .expect("the built-in model is valid; a test loads it");
            Self { glossary: Glossary::parse(glossary), ..model }
        }))
    }

    /// Loads a model's file. `name` becomes the first part of its id.
    ///
    /// # Errors
    /// [`EmbedError::Model`] if the bytes are not a static model, are corrupt or truncated, or have a newer
    /// version, or if `name` is not a valid id.
    pub fn from_bytes(name: &str, bytes: Vec<u8>) -> Result<Self, EmbedError> {
        Self::load(name, Cow::Owned(bytes))
    }

    fn load(name: &str, bytes: Cow<'static, [u8]>) -> Result<Self, EmbedError> {
        let broken = |detail: String| EmbedError::Model { name: name.to_owned(), detail };
        let id = ModelId::new(&format!("{name}+p{PATTERN_TEXT_RULE}"))
            .map_err(|error| broken(error.to_string()))?;
        let parts = ModelLayout::parse(&bytes).map_err(|error| broken(error.to_string()))?;
        let pieces = WordPiece::new(parts.pieces(&bytes).map_err(|error| broken(error.to_string()))?);
        Ok(Self { id, parts, bytes, pieces, glossary: Glossary::default() })
    }

    /// Sets `buffers.ids` to the pieces of a text, each term followed by those of its explanation.
    fn cut(&self, text: &str, buffers: &mut Buffers) {
        buffers.ids.clear();
        for part in text.split(' ').flat_map(|word| [Some(word), self.glossary.explain(word)]).flatten() {
            self.pieces.cut(part, self.parts.pieces_max, &mut buffers.scratch, &mut buffers.ids);
        }
    }

    /// Adds the vectors of pieces to `out`, and returns the sum of their weights.
    fn add_pieces(&self, ids: &[u32], out: &mut [f32]) -> f32 {
        let mut weights = 0.0_f32;
        for &id in ids.iter().filter(|id| **id != UNKNOWN) {
            let row = self.parts.row(&self.bytes, id as usize);
            weights += row.weight;
            for (sum, &number) in out.iter_mut().zip(row.numbers) {
                *sum += row.scale * f32::from(number as i8);
            }
        }
        weights
    }

    /// Writes the vector of one text into `out`, which must be zeroed and have the model's dimension.
    fn write(&self, text: &str, buffers: &mut Buffers, out: &mut [f32]) {
        self.cut(text, buffers);
        let weights = self.add_pieces(&buffers.ids, out);
        if weights <= 0.0 {
            return;
        }
        let mut squares = 0.0_f32;
        for (sum, &bias) in out.iter_mut().zip(&self.parts.bias) {
            *sum = *sum / weights + bias;
            squares += *sum * *sum;
        }
        let length = squares.sqrt();
        if length > f32::MIN_POSITIVE {
            out.iter_mut().for_each(|number| *number /= length);
        } else {
            out.fill(0.0);
        }
    }
}

#[derive(Default)]
struct Buffers {
    scratch: Scratch,
    ids: Vec<u32>,
}

impl Embedder for StaticModel {
    fn id(&self) -> &ModelId {
        &self.id
    }

    fn dimension(&self) -> usize {
        self.parts.dimension
    }

    fn embed(&self, texts: &[&str]) -> Result<Vec<f32>, EmbedError> {
        let mut vectors = vec![0.0; texts.len() * self.parts.dimension];
        let mut buffers = Buffers::default();
        for (text, out) in texts.iter().zip(vectors.chunks_exact_mut(self.parts.dimension)) {
            self.write(text, &mut buffers, out);
        }
        Ok(vectors)
    }
}

/// The built-in model's vocabulary, for tokenizer tests.
#[cfg(test)]
pub(crate) fn built_in_pieces() -> Vec<&'static str> {
    ModelLayout::parse(BUILT_IN)
        .and_then(|parts| parts.pieces(BUILT_IN))
        .expect("the built-in model is valid")
}

#[cfg(test)]
#[path = "static_model_test.rs"]
mod tests;
