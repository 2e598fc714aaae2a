//! The collector that samples entries for change detection.

use super::fields::severity_of;
use super::{Collector, LeafInput, StateMemory};
use crate::changes::{
    FieldRole, NumberSource, NumberUnit, POD_FIELD, Sample, SampleScope, SampledLine, SampledNumber,
};
use crate::changes::{duration_ms, durations_in, workload_of_pod};
use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};
use siltstone_core::Value;
use siltstone_core::bitmap::Block;
use siltstone_line::request::{id_in_text, is_request_id};
use siltstone_query::Expr;
use siltstone_segment::{Batch, Column, SegmentError, StoredColumn};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// These bound the size of a sampled line. Longer names and values are ignored, and patterns are cut.
const TEXT_BYTES_MAX: usize = 128;
const PATTERN_BYTES_MAX: usize = 512;
const NUMBERS_MAX: usize = 12;
const TAGS_MAX: usize = 6;

/// Fields are only extracted from bodies up to this size, and durations from this much of their start.
const PARSED_BYTES_MAX: usize = 16 << 10;
const SCANNED_BYTES_MAX: usize = 1 << 10;

/// The field names whose role is remembered during a scan.
const ROLES_MAX: usize = 4_096;

/// Samples the matches in some time slices.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct SampleLines {
    pub(crate) scope: SampleScope,
    /// The fields that may have a trace id, in order of precedence.
    pub(crate) trace_fields: Vec<String>,
    /// The attributes to read.
    pub(crate) attributes: Vec<String>,
}

impl Collector for SampleLines {
    const NAME: &'static str = "sample requests";
    type State = Sample;

    fn collect(&self, input: &LeafInput<'_>, state: &mut Sample) -> Result<(), SegmentError> {
        let mut roles = FxHashMap::default();
        input.scan(|batch| {
            if self.scope.slices.iter().any(|slice| slice.overlaps(batch.time_bounds_ns())) {
                let chosen = self.choose(input, batch, state)?;
                if !chosen.is_empty() {
                    self.read(batch, chosen, &mut roles, state)?;
                    state.trim_if_full();
                }
            }
            Ok(true)
        })
    }

    fn merge(&self, state: &mut Sample, other: Sample, _: &StateMemory) {
        state.merge(other);
    }

    fn is_divisible(&self, _: &Expr) -> bool {
        true
    }
}

fn text_at(column: &Column, row: u16) -> Option<&str> {
    column.text(column.code(row)).filter(|text| !text.is_empty() && text.len() <= TEXT_BYTES_MAX)
}

impl SampleLines {
    /// Returns the rows of a batch that belong to the sample, ascending, with lines that have only their keys
    /// and times.
    fn choose(
        &self,
        input: &LeafInput<'_>,
        batch: &dyn Batch,
        sample: &mut Sample,
    ) -> Result<Vec<(u16, SampledLine)>, SegmentError> {
        let times = batch.timestamps()?;
        let rows: Block = batch
            .matches()
            .iter()
            .filter(|row| self.scope.slices.iter().any(|slice| slice.contains(times[usize::from(*row)])))
            .collect();
        if rows.is_empty() {
            return Ok(Vec::new());
        }
        let mut ids = Vec::new();
        for name in &self.trace_fields {
            for column in [StoredColumn::Attribute(name.clone()), StoredColumn::InBody(name.clone())] {
                ids.push((name, batch.column_of_chunk(&column, &rows)?));
            }
        }
        ids.retain(|(_, column)| !column.present().is_empty());
        let pods = batch.column_of_chunk(&StoredColumn::Pod, &rows)?;
        let in_field = |row| {
            ids.iter().find_map(|(name, ids)| {
                Some((name.as_str(), text_at(ids, row).filter(|id| is_request_id(id))?))
            })
        };
        let others: Block = rows.iter().filter(|row| in_field(*row).is_none()).collect();
        let bodies = if others.is_empty() { Vec::new() } else { batch.bodies(&others)? };
        let mut texts = bodies.iter().map(|body| &body[..body.len().min(SCANNED_BYTES_MAX)]);
        let chosen = rows.iter().filter_map(|row| {
            let time_ns = times[usize::from(row)];
            let id = in_field(row).or_else(|| Some(("", id_in_text(texts.next()?)?.1)));
            let key = match id {
                Some((_, id)) => xxh3_64(id.as_bytes()),
                None => xxh3_64_with_seed(text_at(&pods, row).unwrap_or_default().as_bytes(), time_ns as u64),
            };
            (key <= self.scope.key_max && sample.accepts(key)).then(|| {
                let trace_field = id.map(|(name, id)| {
                    sample.intern(id.as_bytes());
                    sample.intern(name.as_bytes())
                });
                let pod = text_at(&pods, row)
                    .map(|pod| (sample.intern(POD_FIELD.as_bytes()), sample.intern(pod.as_bytes())));
                (
                    row,
                    SampledLine {
                        key,
                        trace_field,
                        time_ns,
                        namespace: input.namespace,
                        address: Some(batch.address(row)),
                        tags: pod.into_iter().collect(),
                        ..Default::default()
                    },
                )
            })
        });
        Ok(chosen.collect())
    }

    fn read(
        &self,
        batch: &dyn Batch,
        chosen: Vec<(u16, SampledLine)>,
        roles: &mut FxHashMap<String, FieldRole>,
        sample: &mut Sample,
    ) -> Result<(), SegmentError> {
        let rows: Block = chosen.iter().map(|(row, _)| *row).collect();
        let (deployments, severities) = (
            batch.column_of_chunk(&StoredColumn::Deployment, &rows)?,
            batch.column_of_chunk(&StoredColumn::Severity, &rows)?,
        );
        let pods = batch.column_of_chunk(&StoredColumn::Pod, &rows)?;
        let mut attributes = Vec::new();
        for name in &self.attributes {
            let column = batch.column_of_chunk(&StoredColumn::Attribute(name.clone()), &rows)?;
            attributes.extend((!column.present().is_empty()).then_some((name, column)));
        }

        for ((row, mut line), body) in chosen.into_iter().zip(batch.bodies(&rows)?) {
            let deployment = deployments.text(deployments.code(row)).filter(|name| !name.is_empty());
            let name = deployment.or_else(|| text_at(&pods, row).map(workload_of_pod));
            line.deployment = sample.intern(name.unwrap_or_default().as_bytes());
            line.is_named_by_pod = deployment.is_none();
            line.severity = severity_of(text_at(&severities, row)).number();
            let (hash, pattern) = siltstone_line::pattern_of_line(&body);
            line.pattern = (hash.0, sample.intern(shortened(&pattern)));
            let in_body =
                if body.len() <= PARSED_BYTES_MAX { siltstone_line::fields(&body) } else { Vec::new() };
            let mut add = |name: &String, value: &Value| {
                let role = roles.get(name).copied().unwrap_or_else(|| {
                    let role =
                        if name.len() <= TEXT_BYTES_MAX { FieldRole::of(name) } else { FieldRole::Ignored };
                    if roles.len() < ROLES_MAX {
                        roles.insert(name.clone(), role);
                    }
                    role
                });
                add_field(&mut line, name, role, value, sample);
            };
            for (name, column) in &attributes {
                column.value(column.code(row)).iter().for_each(|value| add(name, value));
            }
            in_body.iter().for_each(|(name, value)| add(name, value));
            if let Some((upstream, duration_ms)) = siltstone_line::proxied_call(&body) {
                add_field(&mut line, "", FieldRole::Upstream, &Value::Str(upstream.to_owned()), sample);
                let (source, unit) = (NumberSource::Slot(0), NumberUnit::Milliseconds);
                line.numbers.push(SampledNumber { source, unit, value: duration_ms as f32 });
            }
            // A duration in the text is usually the same as the one in a field.
            if line.numbers.iter().all(|number| number.unit == NumberUnit::None) {
                let text = String::from_utf8_lossy(&body[..body.len().min(SCANNED_BYTES_MAX)]);
                for (slot, value) in
                    (0..NUMBERS_MAX.saturating_sub(line.numbers.len()) as u8).zip(durations_in(&text))
                {
                    line.numbers.push(SampledNumber {
                        source: NumberSource::Slot(slot),
                        unit: NumberUnit::Milliseconds,
                        value: value as f32,
                    });
                }
            }
            sample.lines.push(line);
        }
        Ok(())
    }
}

/// Cuts a long pattern between two words.
fn shortened(pattern: &[u8]) -> &[u8] {
    let Some(start) = pattern.get(..PATTERN_BYTES_MAX) else { return pattern };
    &start[..start
        .iter()
        .rposition(|byte| byte.is_ascii_punctuation() || byte.is_ascii_whitespace())
        .unwrap_or(0)]
}

/// If an entry has a field twice, the first value counts.
fn add_field(line: &mut SampledLine, name: &str, role: FieldRole, value: &Value, sample: &mut Sample) {
    let number = || match value {
        Value::Int(number) => Some(*number as f64),
        Value::Float(number) => Some(*number),
        Value::Str(text) => text.parse().ok(),
        Value::Bool(_) => None,
    };
    let text = if let Value::Str(text) = value {
        Some(text.as_str()).filter(|text| text.len() <= TEXT_BYTES_MAX)
    } else {
        None
    };
    match (role, text) {
        (FieldRole::SpanId, Some(id)) if line.span == 0 => line.span = xxh3_64(id.as_bytes()),
        (FieldRole::Status, _) => {
            line.is_server_error |=
                number().is_some_and(|status| [500.0, 502.0, 503.0, 504.0].contains(&status))
        }
        // An inbound cluster of Istio is the workload itself.
        (FieldRole::Upstream, Some(text)) if text.starts_with("inbound|") => {
            line.upstream = Some(line.deployment)
        }
        (FieldRole::Upstream, Some(text)) if text.len() > 1 => {
            line.upstream = Some(sample.intern(text.as_bytes()))
        }
        (FieldRole::UpstreamAddress, Some(text)) if text.len() > 1 => {
            line.upstream_address = text.split(',').next().map(|first| sample.intern(first.as_bytes()));
        }
        (FieldRole::Tag, Some(text)) if line.tags.len() < TAGS_MAX => {
            let name = sample.intern(name.as_bytes());
            if line.tags.iter().all(|(known, _)| *known != name) {
                line.tags.push((name, sample.intern(text.as_bytes())));
            }
        }
        (FieldRole::Number(unit, factor), _) if line.numbers.len() < NUMBERS_MAX => {
            let measured = number()
                .map(|number| (unit, number * factor))
                .or_else(|| Some((NumberUnit::Milliseconds, duration_ms(text?)?)));
            let Some((unit, value)) = measured else { return };
            let source = NumberSource::Field(sample.intern(name.as_bytes()));
            if line.numbers.iter().all(|known| known.source != source) {
                line.numbers.push(SampledNumber { source, unit, value: value as f32 });
            }
        }
        _ => {}
    }
}
