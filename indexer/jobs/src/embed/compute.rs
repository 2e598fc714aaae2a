//! Computes the vectors of pending patterns. Everything here blocks.

use super::EmbedJobError;
use super::state::PendingPattern;
use siltstone_embedder::{Embedder, TextFactorizer, pattern_text};
use siltstone_format::vectors::{PatternVectors, TokenVector};
use siltstone_runtime::models::ModelError;
use std::time::Instant;

/// The low bits of a scale do not compress, and change a similarity by less than the query's quantization.
/// They are cleared here, because a merge must not change a score (RK-1).
const SCALE_MASK: u32 = !0x1ff;

/// Returns the vectors of all `patterns` as token rows.
pub(super) fn token_rows(
    model: &dyn Embedder,
    mut factorizer: TextFactorizer<'_>,
    patterns: &[PendingPattern],
) -> Result<PatternVectors, EmbedJobError> {
    let (mut tokens, mut rows) = (Vec::new(), Vec::with_capacity(patterns.len()));
    for (hash, bytes) in patterns {
        let start = tokens.len();
        let scale = factorizer.factorize(&pattern_text(bytes), &mut tokens);
        rows.push((*hash, start..tokens.len(), f32::from_bits(scale.to_bits() & SCALE_MASK)));
    }
    let vectors = rows.into_iter().map(|(pattern, range, scale)| TokenVector {
        pattern,
        tokens: &tokens[range],
        scale,
    });
    Ok(PatternVectors::of_tokens(model.id(), model.dimension(), vectors.collect())?)
}

/// Returns dense vectors for `patterns`, and runs the model once per distinct text. Stops after the first
/// batch that ends past the deadline.
pub(super) fn dense_rows(
    model: &dyn Embedder,
    patterns: &[PendingPattern],
    batch_texts: usize,
    deadline: Instant,
) -> Result<PatternVectors, EmbedJobError> {
    let mut texts: Vec<_> = patterns.iter().map(|(hash, bytes)| (pattern_text(bytes), *hash)).collect();
    texts.sort_unstable();
    let groups: Vec<_> = texts.chunk_by(|left, right| left.0 == right.0).collect();
    let mut numbers = Vec::new();
    for batch in groups.chunks(batch_texts.max(1)) {
        numbers.extend(
            model
                .embed(&batch.iter().map(|group| group[0].0.as_str()).collect::<Vec<_>>())
                .map_err(ModelError::from)?,
        );
        if Instant::now() >= deadline {
            break;
        }
    }
    let rows = groups.iter().zip(numbers.chunks(model.dimension()));
    let vectors: Vec<_> =
        rows.flat_map(|(group, vector)| group.iter().map(move |(_, hash)| (*hash, vector))).collect();
    Ok(PatternVectors::new(model.id(), model.dimension(), &vectors)?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use siltstone_core::pattern::PatternHash;
    use siltstone_embedder::StaticModel;
    use siltstone_format::vectors::QueryVector;
    use std::collections::BTreeMap;
    use std::time::Duration;

    #[test]
    fn token_rows_and_dense_rows_agree_and_a_deadline_leaves_one_batch() {
        let model = StaticModel::built_in();
        let bodies: [&[u8]; 4] = [
            b"connection refused: \x11",
            b"connection refused (\x11)",
            b"order \x11 was paid",
            b"zone is down",
        ];
        let patterns: Vec<PendingPattern> =
            bodies.iter().map(|bytes| (PatternHash::of(bytes), (*bytes).into())).collect();
        let query = QueryVector::new(&model.embed(&["network error"]).unwrap());
        let scores = |set: PatternVectors| -> BTreeMap<_, _> {
            set.similarities(&query, |token| model.token_product(token, &query.components()))
                .unwrap()
                .collect()
        };
        let tokens = scores(token_rows(model, TextFactorizer::new(model).unwrap(), &patterns).unwrap());
        let dense =
            scores(dense_rows(model, &patterns, 1, Instant::now() + Duration::from_secs(600)).unwrap());
        assert!(
            patterns.iter().all(|(hash, _)| (tokens[hash] - dense[hash]).abs() < 0.003),
            "{tokens:?} {dense:?}"
        );
        assert_eq!(
            dense_rows(model, &patterns, 1, Instant::now()).unwrap().hashes().len(),
            2,
            "both patterns of the first text"
        );
    }
}
