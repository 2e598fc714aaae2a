//! Narrows the matches of a delete to the entries that have its addresses and ids as a whole. The index finds
//! the candidates, which are then read.

use super::delete::matching_rows;
use crate::query::{QueryError, RowFilter};
use crate::view::{LastChunk, NamespaceView};
use siltstone_core::analyze::{AttributeTextPolicy, unescaped};
use siltstone_core::bitmap::Block;
use siltstone_core::{Entry, RowAddress, Value};
use siltstone_format::manifest::DeletedRows;
use siltstone_query::predicate::parents;
use siltstone_query::{Expr, Field, Identifier, Predicate, SpanQuery, Text, TimeRange};
use siltstone_segment::intersection;

/// Returns the rows to delete in a view of one namespace, and the number of other matches of the filter.
pub(super) fn whole_matches(
    views: &[NamespaceView],
    identifiers: &[Identifier],
    filter: &RowFilter,
) -> Result<(DeletedRows, u64), QueryError> {
    let matches = matching_rows(views, filter.clone())?;
    let search = views.first().map(|view| WholeMatchSearch { view, range: filter.range, identifiers });
    let Some(search) = search.filter(|search| search.narrows(&filter.expr)) else { return Ok((matches, 0)) };
    let whole = search.rows_among(&filter.expr, &Expr::All)?;
    let others = matches.rows().saturating_sub(whole.rows());
    Ok((whole, others))
}

struct WholeMatchSearch<'a> {
    view: &'a NamespaceView,
    range: TimeRange,
    identifiers: &'a [Identifier],
}

impl WholeMatchSearch<'_> {
    /// Whether an expression requires an identifier. One that it negates excludes entries, whole or not.
    fn narrows(&self, expr: &Expr) -> bool {
        !matches!(expr, Expr::Not(_))
            && (self.identifiers_of(expr).next().is_some()
                || expr.parts().iter().any(|part| self.narrows(part)))
    }

    /// `among` are the conditions around the expression, which spare reading entries.
    fn rows_among(&self, expr: &Expr, among: &Expr) -> Result<DeletedRows, QueryError> {
        let candidates = || {
            let expr = Expr::And(vec![expr.clone(), among.clone()]).simplify();
            matching_rows(std::slice::from_ref(self.view), RowFilter { expr, range: self.range })
        };
        match expr {
            _ if !self.narrows(expr) => candidates(),
            Expr::Boost(part, _) => self.rows_among(part, among),
            Expr::Or(parts) => parts.iter().try_fold(DeletedRows::default(), |mut all, part| {
                self.rows_among(part, among)?.iter().for_each(|(chunk, offsets)| all.insert(chunk, offsets));
                Ok(all)
            }),
            Expr::And(parts) => {
                let mut common: Option<DeletedRows> = None;
                for (index, part) in parts.iter().enumerate().filter(|(_, part)| self.narrows(part)) {
                    let others = [&parts[..index], &parts[index + 1..], std::slice::from_ref(among)];
                    let rows = self.rows_among(part, &Expr::And(others.concat()))?;
                    common = Some(common.map(|common| in_both(&common, &rows)).unwrap_or(rows));
                }
                Ok(common.unwrap_or_default())
            }
            clause => self.read_candidates(clause, &candidates()?),
        }
    }

    fn identifiers_of<'e>(&'e self, clause: &'e Expr) -> impl Iterator<Item = &'e Identifier> {
        let words = match clause {
            Expr::Text(Text::Term(word)) => std::slice::from_ref(word),
            Expr::Text(Text::Phrase(words))
            | Expr::Field(Field::Attribute(_), Predicate::Span(SpanQuery::Sloppy(words, 0))) => words,
            _ => &[],
        };
        self.identifiers.iter().filter(move |identifier| identifier.words() == words)
    }

    fn read_candidates(&self, clause: &Expr, candidates: &DeletedRows) -> Result<DeletedRows, QueryError> {
        let identifiers = Vec::from_iter(self.identifiers_of(clause));
        let is_in = |text: &[u8]| identifiers.iter().any(|identifier| identifier.is_whole_in(text));
        let (mut rows, mut last) = (DeletedRows::default(), LastChunk::default());
        let mut entry = Entry::default();
        for (chunk, offsets) in candidates.iter() {
            siltstone_runtime::usage::check()?;
            let mut matches = Block::EMPTY;
            for offset in offsets.iter() {
                self.view.read_entry(RowAddress::new(chunk, offset.into()), &mut last, &mut entry)?;
                if any_searched_text(&entry, clause, &is_in) {
                    matches.insert(offset);
                }
            }
            rows.insert(chunk, &matches);
        }
        Ok(rows)
    }
}

/// Whether one of the texts that a clause searches is accepted.
fn any_searched_text(entry: &Entry, clause: &Expr, accepts: &dyn Fn(&[u8]) -> bool) -> bool {
    let mut texts = entry.attributes.iter().filter_map(|(name, value)| match value {
        Value::Str(text) => Some((name, text)),
        _ => None,
    });
    let Expr::Field(Field::Attribute(field), _) = clause else {
        return accepts(unescaped(&entry.body).as_deref().unwrap_or(&entry.body))
            || texts.any(|(name, text)| AttributeTextPolicy::of(name).has(text) && accepts(text.as_bytes()));
    };
    let names = Vec::from_iter(parents(field).map(|(array, _)| array).chain([field.as_str()]));
    let mut in_body = names.iter().filter_map(|name| siltstone_line::field(&entry.body, name));
    texts.any(|(name, text)| names.contains(&name.as_str()) && accepts(text.as_bytes()))
        || in_body.any(|value| accepts(value.to_string().as_bytes()))
}

fn in_both(left: &DeletedRows, right: &DeletedRows) -> DeletedRows {
    let mut rows = DeletedRows::default();
    for (chunk, offsets) in left.iter() {
        rows.insert(chunk, &intersection(offsets, right.of_chunk(chunk).unwrap_or(&Block::EMPTY)));
    }
    rows
}
