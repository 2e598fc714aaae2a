//! Writes a list of texts, already split into patterns and variables, as streams.

use super::column::ColumnWriter;
use super::streams::BodyStreams;
use crate::rows::Rows;
use crate::wire::put_varint;

/// Variables of a pattern with fewer rows than this are written row by row, because column heads would cost
/// more than columns save.
pub(super) const COLUMN_ROWS_MIN: usize = 4;

/// Writes the variables of rows into streams, reusing its buffers.
#[derive(Default)]
pub(super) struct TextWriter {
    columns: ColumnWriter,
    /// Rows by pattern: `order[starts[p]..starts[p + 1]]` are those of pattern `p`.
    order: Vec<u32>,
    starts: Vec<u32>,
}

impl TextWriter {
    /// `times_ns` has the timestamp of each text, or is empty if the version has no clock layout.
    pub(super) fn put(
        &mut self,
        rows: &Rows,
        are_distinct: bool,
        times_ns: &[i64],
        streams: &mut BodyStreams,
    ) {
        self.group(rows);
        let mut values = Vec::new();
        for (pattern, range) in self.starts.windows(2).enumerate() {
            let members = &self.order[range[0] as usize..range[1] as usize];
            if members.len() < COLUMN_ROWS_MIN {
                for row in members {
                    for value in rows.variables(*row as usize) {
                        put_varint(&mut streams.lengths, value.len() as u64);
                        streams.text.extend_from_slice(value);
                    }
                }
                continue;
            }
            self.columns.begin_pattern(members.iter().filter_map(|row| times_ns.get(*row as usize).copied()));
            let value_of = |slot: usize, index: usize| rows.variable_of(members[index] as usize, slot);
            let slots = rows.patterns[pattern].slots as usize;
            for slot in 0..slots {
                values.clear();
                values.extend((0..members.len()).map(|index| value_of(slot, index)));
                self.columns.put(&values, are_distinct && slots == 1, value_of, streams);
            }
        }
    }

    /// Groups the rows by pattern, preserving their order within each group.
    fn group(&mut self, rows: &Rows) {
        self.starts.clear();
        self.starts.resize(rows.patterns.len() + 1, 0);
        for id in &rows.pattern_ids {
            self.starts[*id as usize + 1] += 1;
        }
        for pattern in 0..rows.patterns.len() {
            self.starts[pattern + 1] += self.starts[pattern];
        }
        let mut next = self.starts.clone();
        self.order.clear();
        self.order.resize(rows.pattern_ids.len(), 0);
        for (row, id) in rows.pattern_ids.iter().enumerate() {
            let place = &mut next[*id as usize];
            self.order[*place as usize] = row as u32;
            *place += 1;
        }
    }
}
