//! Copies the decoded parts of a chunk's bodies, so that they can be searched without the chunk.

use super::{ChunkBodies, StoredColumn};
use crate::pack::layout::RowLayout;
use crate::pack::substring::VariableBounds;
use std::sync::{Arc, OnceLock};

/// The decoded parts of a chunk's bodies. Most columns have none, and take only a few bytes.
#[derive(Debug)]
pub(in crate::pack) struct DecodedParts {
    layouts: Arc<[RowLayout]>,
    layout_ids: Vec<u16>,
    /// In the order of [`ChunkBodies::all_columns`].
    columns: Vec<(VariableBounds, Option<Box<StoredColumn>>)>,
}

impl ChunkBodies {
    /// Returns the size of the decoded values, and that of all decoded parts.
    pub(in crate::pack) fn decoded_bytes(&self) -> (usize, usize) {
        let decoded =
            self.all_columns().map(|number| self.column(number)).filter(|column| column.is_decoded());
        decoded.fold((0, 0), |(values, all), column| {
            (values + column.value_bytes(), all + column.memory_bytes())
        })
    }

    /// Copies the parts that are decoded here or in an earlier copy of this chunk, and returns their size.
    /// Returns `None` once they exceed `bytes_max`.
    pub(in crate::pack) fn decoded_parts(
        &self,
        earlier: Option<&DecodedParts>,
        bytes_max: usize,
    ) -> Option<(DecodedParts, usize)> {
        fn either<T: Clone>(own: &OnceLock<T>, other: &OnceLock<T>) -> OnceLock<T> {
            if own.get().is_some() { own.clone() } else { other.clone() }
        }
        let mut columns = Vec::with_capacity(self.columns.len() + 1);
        let mut bytes = size_of::<DecodedParts>() + size_of_val(&*self.layout_ids);
        bytes += size_of_val(columns.spare_capacity_mut());
        bytes +=
            self.layouts.iter().map(|layout| size_of_val(layout) + size_of_val(&**layout)).sum::<usize>();
        for (index, number) in self.all_columns().enumerate() {
            let own = self.column(number);
            let other = earlier.and_then(|earlier| earlier.columns.get(index)?.1.as_deref()).unwrap_or(own);
            let copy = (own.is_decoded() || other.is_decoded()).then(|| StoredColumn {
                patterns: either(&own.patterns, &other.patterns),
                pattern_ids: either(&own.pattern_ids, &other.pattern_ids),
                values: either(&own.values, &other.values),
                codes: either(&own.codes, &other.codes),
                has_ascii_variables: either(&own.has_ascii_variables, &other.has_ascii_variables),
                ..StoredColumn::default()
            });
            bytes += copy.as_ref().map_or(0, StoredColumn::memory_bytes);
            (bytes <= bytes_max).then_some(())?;
            columns.push((self.variable_bounds(number), copy.map(Box::new)));
        }
        let (layouts, layout_ids) = (Arc::clone(&self.layouts), self.layout_ids.clone());
        Some((DecodedParts { layouts, layout_ids, columns }, bytes))
    }
}

impl StoredColumn {
    /// Whether any part is decoded. Pattern numbers and values need the patterns.
    fn is_decoded(&self) -> bool {
        self.patterns.get().is_some()
            || self.codes.get().is_some()
            || self.has_ascii_variables.get().is_some()
    }

    fn memory_bytes(&self) -> usize {
        let numbers = [&self.pattern_ids, &self.codes].into_iter().filter_map(OnceLock::get);
        size_of::<Self>()
            + numbers.map(|numbers| size_of_val(&**numbers)).sum::<usize>()
            + self.patterns.get().map_or(0, |patterns| patterns.memory_bytes())
            + self.value_bytes()
    }

    fn value_bytes(&self) -> usize {
        self.values.get().map_or(0, |values| values.memory_bytes())
    }
}

impl DecodedParts {
    /// Returns bodies in which reading any other part fails.
    pub(in crate::pack) fn to_bodies(&self) -> ChunkBodies {
        let mut columns = Vec::from_iter(self.columns.iter().map(|(bounds, decoded)| StoredColumn {
            variable_bytes_max: bounds.bytes_max,
            variable_letters: bounds.letters.into(),
            ..decoded.as_deref().cloned().unwrap_or_default()
        }));
        ChunkBodies {
            skeletons: columns.pop().unwrap_or_default(),
            columns,
            layouts: Arc::clone(&self.layouts),
            layout_ids: self.layout_ids.clone(),
            is_partial_copy: true,
            ..ChunkBodies::default()
        }
    }
}
