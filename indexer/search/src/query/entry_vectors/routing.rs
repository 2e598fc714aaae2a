//! Offloads expensive searches to the GPU pool. Workers return candidates, which are rescored locally from the stored vectors.

use super::cost_model::ScanCost;
use super::indexed::{ROUNDING, explain_index, local_rows, score_rows};
use super::request::{ResolvedVectorQuery, VectorSearchMode};
use super::{EntryVectorRows, NeighbourCollector};
use crate::gpu::{GpuPool, VectorScan};
use crate::query::QueryError;
use crate::view::NamespaceView;
use siltstone_core::{RowAddress, VectorIndexId};
use siltstone_cost::budget::Money;
use siltstone_runtime::read::OpenedIndex;
use siltstone_vector::{Metric, Strategy};
use std::sync::Arc;

/// A search of one namespace.
pub(super) struct GpuRouting<'a> {
    pub(super) pool: &'a GpuPool,
    pub(super) view: &'a NamespaceView,
    pub(super) asked: &'a ResolvedVectorQuery,
    pub(super) rows: Option<&'a [RowAddress]>,
    pub(super) limit: usize,
}

impl GpuRouting<'_> {
    /// Runs the scans on the pool if they are expensive and the budget allows. Returns the completed indexes; the CPU searches the rest.
    pub(super) fn search(&self, nearest: &mut NeighbourCollector, answer: &mut EntryVectorRows) -> Result<Vec<Arc<OpenedIndex>>, QueryError> {
        let mut done = Vec::new();
        let Some(policy) = self.pool.policy() else { return Ok(done) };
        let (scanned, cost) = self.scans()?;
        if !cost.is_hard(policy.hard_query_ms) {
            return Ok(done);
        }
        let ticket = match self.pool.admit(cost.worker_time_max()) {
            Ok(ticket) => ticket,
            Err(reason) => {
                answer.degraded.push(reason);
                return Ok(done);
            }
        };
        let (mut indexes, damaged) = self.view.open_vector_indexes(&self.asked.field)?;
        answer.degraded.extend(damaged);
        indexes.retain(|opened| scanned.contains(&opened.record.id));
        let shortlists = ticket.search(self.view.name(), indexes.iter().map(|opened| self.scan_of(opened)).collect());
        siltstone_runtime::usage::check()?;
        for (opened, shortlist) in indexes.into_iter().zip(shortlists) {
            // Validate the worker's response, so that its errors are not mistaken for index corruption.
            let is_sound = |rows: &[u32]| rows.is_sorted_by(|a, b| a < b) && rows.last().is_none_or(|last| *last < opened.index.rows());
            match shortlist {
                Ok(rows) if is_sound(&rows) => match score_rows(self.view, &opened, self.asked, rows) {
                    Ok(found) => {
                        found.into_iter().for_each(|neighbour| nearest.offer(neighbour));
                        done.push(opened);
                    }
                    Err(error) => answer.degraded.push(self.view.give_up_index(&opened.record, error)?),
                },
                Ok(_) => answer.degraded.push("a GPU worker returned rows that are not in the index".to_owned()),
                Err(error) => answer.degraded.push(format!("the GPU pool request failed: {error}")),
            }
        }
        answer.used_gpu |= !done.is_empty();
        Ok(done)
    }

    /// Explains the cost model's decision, if there is a pool.
    pub(super) fn explain(&self) -> Result<Option<String>, QueryError> {
        let Some(policy) = self.pool.policy() else { return Ok(None) };
        let (_, cost) = self.scans()?;
        let price = Money::for_time(cost.worker_time_max(), policy.price_per_hour);
        let verdict = match cost.is_hard(policy.hard_query_ms) {
            true => format!("hard: at peak hours they run on the GPU pool, for {price} at most"),
            false => format!("not hard: the threshold for the GPU pool is {} ms", policy.hard_query_ms),
        };
        Ok(Some(format!("exact scans of {} indexed vectors take about {:.1} ms on the CPU; {verdict}", cost.selected, cost.cpu_ms())))
    }

    /// Returns the indexes whose rows the CPU would scan, and the cost of that.
    fn scans(&self) -> Result<(Vec<VectorIndexId>, ScanCost), QueryError> {
        let Self { pool, view, asked, rows, limit } = *self;
        let (dimension, is_exact) = (asked.target.values().len(), asked.way == VectorSearchMode::Exact);
        let mut cost = ScanCost { indexes: 0, rows: 0, selected: 0, dimension, is_exact, queries_per_core: pool.queries_per_core() };
        let mut scanned = Vec::new();
        if asked.target.metric() != Metric::Cosine {
            return Ok((scanned, cost));
        }
        // An exact search on the CPU opens no index, so only the manifest is used.
        let mut records: Vec<_> = view.vector_index_records(&asked.field).collect();
        if !is_exact {
            let (mut opened, _) = view.open_vector_indexes(&asked.field)?;
            opened.retain(|opened| matches!(explain_index(opened, asked, rows, limit).strategy, Strategy::ExactAll | Strategy::ExactOnRows));
            records.retain(|record| opened.iter().any(|opened| opened.record.id == record.id));
        }
        for record in records {
            let in_chunks = |rows: &[RowAddress]| {
                let in_chunk = |chunk| rows.partition_point(|row| row.chunk() <= chunk) - rows.partition_point(|row| row.chunk() < chunk);
                record.chunks.iter().map(in_chunk).sum::<usize>() as u64
            };
            let selected = rows.map_or(u64::MAX, in_chunks).min(record.vectors.into());
            if selected > 0 {
                scanned.push(record.id);
                cost.indexes += 1;
                cost.rows += u64::from(record.vectors);
                cost.selected += selected;
            }
        }
        Ok((scanned, cost))
    }

    fn scan_of(&self, opened: &OpenedIndex) -> VectorScan {
        let filter = self.rows.map(|rows| {
            let mut bits = vec![0; opened.addresses.len().div_ceil(8)];
            local_rows(&opened.addresses, rows).into_iter().for_each(|row| bits[row as usize / 8] |= 1 << (row % 8));
            bits
        });
        let (vector, within) = (self.asked.target.values().to_vec(), self.asked.within.map(|within| within + ROUNDING));
        VectorScan { namespace: self.view.id(), index: opened.record.id, vector, limit: self.limit, within, filter }
    }
}
