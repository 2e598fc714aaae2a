//! The roles of vector indexes. All named indexes search the clustered ones of the default index, with their
//! prefixes as a filter. Up to 38cc4de5, each declared variant had its own, which the state machine still
//! accepts because logs and rolling upgrades have such commands.

use super::coverage::IndexStatus;
use super::definition::{FieldKind, IndexDefinition, VectorLayout, VectorMetric};
use crate::manifest::{IndexCatalog, NamespaceManifest, VectorIndexRecord};
use std::collections::BTreeSet;
use std::sync::Arc;

/// What a vector index is built for.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct VectorVariant {
    metric: VectorMetric,
    layout: VectorLayout,
}

impl VectorVariant {
    /// A clustered index stores directions and lengths, so the one for the cosine serves every metric.
    #[must_use]
    pub fn new(metric: VectorMetric, layout: VectorLayout) -> Self {
        Self { metric: if layout == VectorLayout::Clustered { VectorMetric::Cosine } else { metric }, layout }
    }
}

/// Why a vector index exists.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum VectorIndexRole {
    /// It belongs to the default index, and was built before storage version 2, which records the layout.
    #[default]
    Unlabelled,
    /// It belongs to the default index, whose metric is the cosine.
    Default(VectorLayout),
    /// Named indexes declare it.
    Declared(VectorVariant),
}

impl VectorIndexRole {
    /// The only role whose indexes are built and searched.
    pub const CLUSTERED: Self = Self::Default(VectorLayout::Clustered);

    /// The declared variant, or `None` for the default index.
    #[must_use]
    pub const fn declared(self) -> Option<VectorVariant> {
        if let Self::Declared(variant) = self { Some(variant) } else { None }
    }

    /// The variant that was built, if it is recorded.
    #[must_use]
    pub fn variant(self) -> Option<VectorVariant> {
        if let Self::Default(layout) = self {
            Some(VectorVariant::new(VectorMetric::Cosine, layout))
        } else {
            self.declared()
        }
    }

    /// The stored number.
    pub(in crate::manifest) const fn number(self) -> u16 {
        match self {
            Self::Unlabelled => 0,
            Self::Default(layout) => 1 + layout as u16,
            Self::Declared(VectorVariant { metric, layout }) => 16 * (1 + metric as u16) + 1 + layout as u16,
        }
    }

    pub(in crate::manifest) fn from_number(number: u16) -> Option<Self> {
        let Some(layout) = (number % 16).checked_sub(1) else {
            return (number == 0).then_some(Self::Unlabelled);
        };
        let layout = *[VectorLayout::Clustered, VectorLayout::Graph, VectorLayout::Usearch]
            .get(usize::from(layout))?;
        let Some(metric) = (number / 16).checked_sub(1) else { return Some(Self::Default(layout)) };
        let metric =
            *[VectorMetric::Cosine, VectorMetric::InnerProduct, VectorMetric::L2].get(usize::from(metric))?;
        Some(Self::Declared(VectorVariant::new(metric, layout))).filter(|role| role.number() == number)
    }
}

impl IndexDefinition {
    /// The vector fields, in the order of their declaration.
    pub fn vector_fields(&self) -> impl Iterator<Item = (&str, VectorMetric, VectorLayout)> {
        self.fields.iter().filter_map(|field| match field.kind {
            FieldKind::Vector { metric, layout } => Some((field.name.as_str(), metric, layout)),
            _ => None,
        })
    }
}

impl NamespaceManifest {
    /// Iterates over the vector indexes of a field that were built for the default index. A chunk is in at
    /// most one of them.
    pub fn vector_indexes_of(&self, field: &str) -> impl Iterator<Item = &Arc<VectorIndexRecord>> {
        self.vector_indexes
            .values()
            .filter(move |index| index.role.declared().is_none() && index.field == field)
    }

    /// Returns `None` if the default index has this variant of a field, whose vector indexes are then shared.
    /// Otherwise returns the variant.
    fn unshared_variant(&self, field: &str, variant: VectorVariant) -> Option<VectorVariant> {
        let mut defaults = self.vector_indexes_of(field).peekable();
        let is_shared =
            defaults.peek().is_some() && defaults.all(|index| index.role.variant() == Some(variant));
        (!is_shared).then_some(variant)
    }

    /// Returns the declared variants that need their own vector indexes, with their fields.
    #[must_use]
    pub fn declared_variants<'a>(&self, catalog: &'a IndexCatalog) -> BTreeSet<(&'a str, VectorVariant)> {
        let declared =
            catalog.of_namespace(&self.name).into_iter().flat_map(|index| index.definition.vector_fields());
        let existing = declared.filter(|(field, ..)| self.vector_fields.contains_key(*field));
        existing
            .filter_map(|(field, metric, layout)| {
                Some((field, self.unshared_variant(field, VectorVariant::new(metric, layout))?))
            })
            .collect()
    }

    /// Iterates over the searchable vector indexes of a field.
    pub fn clustered_indexes(&self, field: &str) -> impl Iterator<Item = &Arc<VectorIndexRecord>> {
        self.vector_indexes_of(field).filter(|index| index.role == VectorIndexRole::CLUSTERED)
    }
}

impl IndexStatus {
    pub(super) fn add_vector_fields(&mut self, definition: &IndexDefinition, namespace: &NamespaceManifest) {
        for index in definition.vector_fields().flat_map(|(field, ..)| namespace.vector_indexes_of(field)) {
            self.examined_entries = self.examined_entries.saturating_add(index.vectors.into());
            self.fields.vector = self.fields.vector.saturating_add(index.vectors.into());
        }
    }
}
