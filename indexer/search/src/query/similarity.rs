//! Compares a query with stored pattern vectors.

use super::SemanticQuery;
use rustc_hash::FxHashMap;
use siltstone_core::pattern::PatternHash;
use siltstone_embedder::StaticModel;
use siltstone_runtime::read::{ReadError, VectorSet};

/// Scores the vector sets of one query.
pub(super) struct PatternScorer<'a> {
    near: &'a SemanticQuery,
    /// The query's model, if its sets may have token rows.
    model: Option<&'static StaticModel>,
    components: Vec<f32>,
    /// The inner product of the query and each token, computed on first use.
    products: Vec<Option<f32>>,
}

impl<'a> PatternScorer<'a> {
    pub(super) fn new(near: &'a SemanticQuery) -> Self {
        let model = StaticModel::built_in_with_id(&near.model);
        Self {
            near,
            model,
            components: near.vector.components(),
            products: vec![None; model.map_or(0, StaticModel::token_count)],
        }
    }

    /// Calls `visit` with each pattern of the sets and its similarity. A pattern may occur in several sets. A
    /// set from another model is an error, because its vectors are not comparable (VE-1).
    pub(super) fn scan<'s>(
        &mut self,
        sets: impl IntoIterator<Item = &'s VectorSet>,
        mut visit: impl FnMut(PatternHash, f32),
    ) -> Result<(), ReadError> {
        let near = self.near;
        for VectorSet { id, key, vectors } in sets {
            if *vectors.model() != near.model {
                return Err(ReadError::OtherModel {
                    set: *id,
                    key: key.to_string(),
                    model: near.model.clone(),
                    found: vectors.model().clone(),
                });
            }
            let similarities = vectors.similarities(&near.vector, |token| self.product(token));
            let similarities = similarities.map_err(|source| ReadError::VectorSet {
                set: *id,
                key: key.to_string(),
                source: Box::new(source),
            })?;
            similarities.for_each(|(hash, similarity)| visit(hash, similarity));
        }
        Ok(())
    }

    /// Returns the similarities of those `patterns` that have a vector in the sets.
    pub(super) fn similarities<'s, T>(
        &mut self,
        sets: impl IntoIterator<Item = &'s VectorSet>,
        patterns: &FxHashMap<PatternHash, T>,
    ) -> Result<FxHashMap<PatternHash, f32>, ReadError> {
        // Several patterns may have the same short id.
        let mut scores = FxHashMap::from_iter(patterns.keys().map(|hash| (hash.short_id(), None)));
        self.scan(sets, |hash, similarity| {
            if let Some(score) = scores.get_mut(&hash.short_id()) {
                *score = Some(similarity);
            }
        })?;
        let mut found = FxHashMap::with_capacity_and_hasher(patterns.len(), Default::default());
        found.extend(patterns.keys().filter_map(|hash| Some((*hash, scores[&hash.short_id()]?))));
        Ok(found)
    }

    fn product(&mut self, token: u16) -> Option<f32> {
        let product = self.products.get_mut(usize::from(token))?;
        if product.is_none() {
            *product = self.model?.token_product(token, &self.components);
        }
        *product
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use siltstone_core::{Epoch, ErrorKind, Incarnation, ModelId, ObjectId, VectorSetId};
    use siltstone_format::vectors::{PatternVectors, QueryVector};
    use siltstone_query::Expr;
    use siltstone_store::paths::ObjectPath;
    use siltstone_vector::fusion::TextOutcome;
    use std::sync::Arc;

    #[test]
    fn patterns_are_scored_by_short_id_and_only_by_sets_of_the_same_model() {
        let model = |id: &str| ModelId::new(id).expect("an id");
        let near = SemanticQuery {
            model: model("ours+p1"),
            text: String::new(),
            outcome: TextOutcome::Open,
            vector: QueryVector::new(&[1.0, 0.0]),
            sets: Vec::new(),
            words: Expr::All,
            collapse: None,
        };
        let set = |id: u64, made_by: &str| VectorSet {
            id: VectorSetId(id),
            key: ObjectPath::Object { incarnation: Incarnation(1), epoch: Epoch(1), object: ObjectId(id) }
                .key(),
            vectors: Arc::new(
                PatternVectors::new(&model(made_by), 2, &[(PatternHash::of(b"a"), &[1.0, 0.0])])
                    .expect("a set"),
            ),
        };
        let hashes = [0, 1, 1 << 127].map(|flipped| PatternHash(PatternHash::of(b"a").0 ^ flipped));
        let patterns = FxHashMap::from_iter(hashes.map(|hash| (hash, ())));
        let mut scorer = PatternScorer::new(&near);
        assert_eq!(scorer.similarities(&[set(1, "ours+p1")], &patterns).expect("our own").len(), 2);
        let foreign = set(2, "theirs+p1");
        let error = scorer.similarities(&[set(1, "ours+p1"), foreign.clone()], &patterns).expect_err("VE-1");
        assert_eq!(error.kind(), ErrorKind::Corrupt);
        let text = error.to_string();
        assert!(
            text.starts_with("VE-1") && text.contains(foreign.key.as_str()) && text.contains("theirs+p1"),
            "{text}"
        );
    }
}
