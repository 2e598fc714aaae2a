//! Groups the rows of one batch by their codes, so that each distinct key is built and looked up once per batch instead of once per row.

use rustc_hash::FxHashMap;

/// Pairs of codes are numbered through a table up to this size, and through a hash map beyond it.
const TABLE_MAX: usize = 1 << 15;

/// The distinct combinations of codes among some rows.
pub(crate) struct Combinations {
    /// For each of the rows, the index of its combination.
    pub(crate) of_rows: Vec<u16>,
    /// For each combination, its first row.
    pub(crate) examples: Vec<u16>,
}

impl Combinations {
    /// Each column is given as the code of every row of the batch, and the number of codes.
    pub(crate) fn of<'c>(rows: &[u16], columns: impl Iterator<Item = (&'c [u16], usize)>) -> Self {
        let mut found = Self { of_rows: vec![0; rows.len()], examples: rows.iter().take(1).copied().collect() };
        for (codes, code_count) in columns {
            let mut table = vec![u16::MAX; Some(found.examples.len() * code_count).filter(|size| *size <= TABLE_MAX).unwrap_or(0)];
            let mut map = FxHashMap::default();
            found.examples.clear();
            for (combination, row) in found.of_rows.iter_mut().zip(rows) {
                let pair = usize::from(*combination) * code_count + usize::from(codes[usize::from(*row)]);
                let known = table.get_mut(pair).unwrap_or_else(|| map.entry(pair).or_insert(u16::MAX));
                if *known == u16::MAX {
                    *known = found.examples.len() as u16;
                    found.examples.push(*row);
                }
                *combination = *known;
            }
        }
        found
    }
}
