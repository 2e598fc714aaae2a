//! Derives an index expression from the necessary conditions of a query.
//!
//! Every entry of the result matches it. For line filters it is exact where possible, so that no line has to
//! be read. For label filters it only narrows the candidates. Any condition that the index cannot decide
//! safely is omitted.

use super::LogQlError;
use super::context::LogQlContext;
use super::shard_filters::reject_shard_filters;
use crate::plan::logql::labels::{
    CONTAINER, DEPLOYMENT, LEVEL, NAMESPACE, POD, SERVICE, UNKNOWN_SERVICE, label_name, severity_of_word,
};
use crate::plan::logql::otlp::{
    K8S_CONTAINER, K8S_DEPLOYMENT, K8S_NAMESPACE, K8S_POD, SEVERITY_NUMBER, SEVERITY_TEXT, unqualified,
};
use crate::view::NamespaceView;
use siltstone_core::Severity;
use siltstone_logql::{
    LabelFilter, LabelOrigin, LabelPushdown, LabelTest, LineFilter, LineTest, Matcher, PushdownFilters,
    Regex, RequiredLiteral, TextTest,
};
use siltstone_query::{Expr, Field, Literal, Needle, Predicate, Text};
use std::collections::BTreeSet;

/// A condition that every entry of the result matches.
pub(super) struct IndexFilter {
    pub(super) expr: Expr,
    /// Whether every match also passes all line filters.
    pub(super) is_exact: bool,
}

/// A condition, and whether it is exact.
type IndexCondition = (Expr, bool);

/// A text of at most this length occurs in most chunks.
const SHORT_BYTES_MAX: usize = 4;

const UNSURE: IndexCondition = (Expr::All, false);

impl LogQlContext {
    /// Returns the index expression for the necessary conditions of a query.
    pub(super) fn narrow(&self, needs: &PushdownFilters<'_>) -> Result<IndexFilter, LogQlError> {
        reject_shard_filters(needs)?;
        // The evaluator does not check these stages, so they always apply.
        let mut parts: Vec<Expr> = needs.near.iter().map(|text| self.of_near(text)).collect();
        parts.push(self.tenants.clone());
        for uri in &needs.shards_like {
            parts.push(self.shards_like(uri, needs.matchers)?);
        }
        if self.is_plain {
            return Ok(IndexFilter { expr: Expr::And(parts), is_exact: false });
        }
        let indexed = StoredLabels(self.attributes.as_ref(), self.view.namespaces()).narrow(needs);
        parts.push(indexed.expr);
        Ok(IndexFilter { expr: Expr::And(parts).simplify(), is_exact: indexed.is_exact })
    }

    fn of_near(&self, text: &str) -> Expr {
        match self.near.get(text) {
            Some(hashes) if !hashes.is_empty() => Expr::MaskedPatterns(hashes.clone()),
            _ => Expr::Nothing,
        }
    }

    pub(super) fn of_matcher(&self, matcher: &Matcher) -> Expr {
        StoredLabels(self.attributes.as_ref(), self.view.namespaces()).of_matcher(matcher)
    }
}

/// The names of the attributes that labels can refer to, or `None` if there are too many; and the namespaces
/// of the query.
pub(super) struct StoredLabels<'a>(pub(super) Option<&'a BTreeSet<String>>, pub(super) &'a [NamespaceView]);

impl StoredLabels<'_> {
    /// Returns the index expression for the matchers, line filters and label filters of a query.
    pub(super) fn narrow(&self, needs: &PushdownFilters<'_>) -> IndexFilter {
        let (mut parts, mut is_exact) = (Vec::new(), true);
        for filter in &needs.lines {
            let (expr, is_all) = of_lines(filter);
            parts.push(expr);
            is_exact &= is_all;
        }
        parts.extend(needs.matchers.iter().map(|matcher| self.of_matcher(matcher)));
        parts.extend(needs.labels.iter().filter(|need| !need.passes_errors).map(|need| self.of_need(need)));
        IndexFilter { expr: Expr::And(parts).simplify(), is_exact }
    }

    /// Namespace matchers are applied when the view is opened.
    fn of_matcher(&self, matcher: &Matcher) -> Expr {
        if matcher.name == NAMESPACE {
            Expr::All
        } else {
            any_of(&matcher.test, |value| self.of_label(&matcher.name, value))
        }
    }

    fn of_need(&self, need: &LabelPushdown<'_>) -> Expr {
        self.of_filter(need.filter, need.origin != LabelOrigin::Stored)
    }

    fn of_filter(&self, filter: &LabelFilter, is_in_line: bool) -> Expr {
        match filter {
            LabelFilter::And(all) => {
                Expr::And(all.iter().map(|filter| self.of_filter(filter, is_in_line)).collect())
            }
            LabelFilter::Or(any) => {
                Expr::Or(any.iter().map(|filter| self.of_filter(filter, is_in_line)).collect())
            }
            LabelFilter::Test { name, test: LabelTest::Text(test) } => any_of(test, |value| {
                let stored = self.of_label(name, value);
                if is_in_line { Expr::Or(vec![stored, of_field(name, value)]) } else { stored }
            }),
            LabelFilter::Test { .. } => Expr::All,
        }
    }

    /// Entries whose label may have this value, which is not empty.
    fn of_label(&self, name: &str, value: &str) -> Expr {
        let Some(attributes) = self.0 else { return Expr::All };
        let equals = |field: Field| Expr::Field(field, Predicate::Equals(Literal::bare(value)));
        let mut any: Vec<Expr> = attributes
            .iter()
            .filter(|attribute| label_name(attribute) == name)
            .map(|attribute| equals(Field::Attribute(attribute.clone())))
            .collect();
        match name {
            NAMESPACE => return Expr::All,
            K8S_NAMESPACE => {
                let names = self.1.iter().map(NamespaceView::name).filter(|name| unqualified(name) == value);
                any.extend(names.map(|name| Expr::Namespace(Predicate::Equals(Literal::quoted(name)))));
            }
            DEPLOYMENT | K8S_DEPLOYMENT => any.push(equals(Field::Deployment)),
            POD | K8S_POD => any.push(equals(Field::Pod)),
            CONTAINER | K8S_CONTAINER => any.push(equals(Field::Container)),
            SERVICE if value == UNKNOWN_SERVICE => return Expr::All,
            SERVICE => any.extend([Field::Deployment, Field::Container, Field::Pod].map(equals)),
            SEVERITY_NUMBER => any.extend(
                value.parse().map(Severity::from_number).map(|severity| Expr::Severity(severity, severity)),
            ),
            LEVEL | SEVERITY_TEXT => {
                let first = severity_of_word(value);
                // An entry without a severity takes its level from its line.
                any.extend(
                    (name == LEVEL).then_some(Expr::Severity(Severity::UNSPECIFIED, Severity::UNSPECIFIED)),
                );
                if first != Severity::UNSPECIFIED {
                    any.push(Expr::Severity(first, Severity::from_number(first.number() + 3)));
                }
            }
            _ => {}
        }
        Expr::Or(any)
    }
}

/// Returns a necessary condition for a label test, given one for each value that it accepts.
fn any_of<F>(test: &TextTest, of_value: F) -> Expr
where
    F: Fn(&str) -> Expr,
{
    match test {
        TextTest::Is(value) if !value.is_empty() => of_value(value),
        TextTest::Matches(regex) => match literals(regex) {
            Some((values, false)) if values.iter().all(|value| !value.is_empty()) => {
                Expr::Or(values.iter().map(|value| of_value(value)).collect())
            }
            _ => Expr::All,
        },
        _ => Expr::All,
    }
}

/// Matches the lines that may have a field with this value. Both appear literally unless the line has
/// escapes. In a label name, `_` stands for any other character and for the nesting of objects.
fn of_field(name: &str, value: &str) -> Expr {
    // A part of a number is searched in all chunks, which takes longer than reading the field's column.
    let has_letter =
        |part: &&str| part.bytes().any(|byte| byte.is_ascii_alphabetic() && !byte.is_ascii_hexdigit());
    let is_plain = value.bytes().all(|byte| byte.is_ascii_alphanumeric() || b" -_.:@".contains(&byte));
    let mut as_written = Vec::new();
    // Quotes or spaces delimit such a value, so its runs are whole words.
    if is_plain && value.parse::<f64>().is_err() && value.parse::<bool>().is_err() && !name.ends_with('_') {
        let runs = value.split(|letter: char| !letter.is_ascii_alphanumeric());
        let words = runs.filter(|run| has_letter(run) || run.len() > SHORT_BYTES_MAX);
        as_written.extend(words.map(|word| Expr::Text(Text::Term(word.to_ascii_lowercase()))));
    }
    if as_written.is_empty() {
        as_written
            .extend(name.split('_').chain([value]).filter(has_letter).map(|part| containing(part, false)));
    }
    let escape = |byte: u8| match byte {
        _ if !is_plain => "\\".to_owned(),
        _ if byte.is_ascii_alphanumeric() => format!("\\u00{:x}", byte >> 4),
        _ => format!("\\u00{byte:x}"),
    };
    let escapes =
        BTreeSet::from_iter(name.bytes().filter(|byte| *byte != b'_').chain(value.bytes()).map(escape));
    Expr::Or(
        escapes.iter().map(|escape| containing(escape, is_plain)).chain([Expr::And(as_written)]).collect(),
    )
}

fn of_lines(filter: &LineFilter) -> IndexCondition {
    let parts: Vec<IndexCondition> = filter.any.iter().map(of_line_test).collect();
    let is_exact = parts.iter().all(|(_, is_exact)| *is_exact);
    let any = Expr::Or(parts.into_iter().map(|(expr, _)| expr).collect());
    match (filter.is_negated, is_exact) {
        (false, _) => (any, is_exact),
        (true, true) => (Expr::Not(Box::new(any)), true),
        (true, false) => UNSURE,
    }
}

fn of_line_test(test: &LineTest) -> IndexCondition {
    match test {
        LineTest::Contains(text) => exactly(text, false),
        LineTest::Matches(regex) => match literals(regex) {
            Some((texts, ignores_case)) => {
                let parts: Vec<IndexCondition> =
                    texts.iter().map(|text| exactly(text, ignores_case)).collect();
                let is_exact = parts.iter().all(|(_, is_exact)| *is_exact);
                (Expr::Or(parts.into_iter().map(|(expr, _)| expr).collect()), is_exact)
            }
            None => {
                let needed = regex.needed();
                let is_longer = |any: &[RequiredLiteral], bytes: usize| {
                    any.iter().all(|literal| literal.text.len() > bytes)
                };
                let has_long = needed.iter().any(|any| is_longer(any, 2 * SHORT_BYTES_MAX));
                let useful = needed.iter().filter(|any| !has_long || is_longer(any, SHORT_BYTES_MAX));
                (Expr::And(useful.map(|any| any_text(any)).collect()), false)
            }
        },
        LineTest::Pattern(pattern) => {
            (Expr::And(pattern.texts().map(|text| containing(text, false)).collect()), false)
        }
        LineTest::Ip(_) => UNSURE,
    }
}

fn any_text(any: &[RequiredLiteral]) -> Expr {
    Expr::Or(
        any.iter().map(|RequiredLiteral { text, ignores_case }| containing(text, *ignores_case)).collect(),
    )
}

fn exactly(text: &str, ignores_case: bool) -> IndexCondition {
    if is_sure(text, ignores_case) { (containing(text, ignores_case), true) } else { UNSURE }
}

/// Matches the lines that contain a text, or all lines if the index cannot decide that.
fn containing(text: &str, ignores_case: bool) -> Expr {
    if text.is_empty() || !is_sure(text, ignores_case) {
        Expr::All
    } else {
        Expr::Contains(Needle { text: text.to_owned(), ignores_case })
    }
}

/// Whether the index finds exactly the lines that contain the text. Invalid UTF-8 in a body is `�` in its
/// line, and the index folds only ASCII case.
fn is_sure(text: &str, ignores_case: bool) -> bool {
    !text.contains(char::REPLACEMENT_CHARACTER) && (!ignores_case || text.is_ascii())
}

/// The texts that an expression such as `(?i)refused|timed out` is made of, and whether small and capital
/// letters are the same; `None` for any other.
fn literals(regex: &Regex) -> Option<(Vec<String>, bool)> {
    let (rest, ignores_case) = match regex.as_str().strip_prefix("(?i)") {
        Some(rest) => (rest, true),
        None => (regex.as_str(), false),
    };
    let mut texts = vec![String::new()];
    let mut letters = rest.chars();
    while let Some(letter) = letters.next() {
        let letter = match letter {
            '|' => {
                texts.push(String::new());
                continue;
            }
            // Before anything else a backslash has a meaning.
            '\\' => letters.next().filter(char::is_ascii_punctuation)?,
            '.' | '+' | '*' | '?' | '(' | ')' | '[' | ']' | '{' | '}' | '^' | '$' => return None,
            letter => letter,
        };
        texts.last_mut()?.push(letter);
    }
    Some((texts, ignores_case))
}

#[cfg(test)]
mod tests {
    use super::*;
    use siltstone_logql::{LogQuery, Query, parse};

    fn log(text: &str) -> LogQuery {
        match parse(text) {
            Ok(Query::Log(log)) => log,
            other => panic!("{text}: {other:?}"),
        }
    }

    fn of_text(stages: &str) -> (String, bool) {
        let query = log(&format!("{{a=\"b\"}} {stages}"));
        let parts: Vec<IndexCondition> = query.needs().lines.iter().map(|filter| of_lines(filter)).collect();
        let is_exact = parts.iter().all(|(_, is_exact)| *is_exact);
        (Expr::And(parts.into_iter().map(|(expr, _)| expr).collect()).simplify().to_string(), is_exact)
    }

    #[test]
    fn line_filters_become_substring_lookups() {
        for (stages, expected, is_exact) in [
            (r#"|= "refused""#, r#"contains("refused")"#, true),
            (r#"|= "a" or "b" != "c""#, r#"(contains("a") OR contains("b")) AND NOT contains("c")"#, true),
            (r#"|~ "(?i)Time|out\\.""#, r#"contains_any_case("Time") OR contains_any_case("out.")"#, true),
            (r#"|~ "time(d)? out""#, r#"contains("time") AND contains(" out")"#, false),
            (r#"!~ "a.b""#, "*", false),
            (r#"|> "GET <_> took""#, r#"contains("GET ") AND contains(" took")"#, false),
            (r#"|~ "(?i)é""#, "*", false),
            (r#"|= """#, "*", true),
        ] {
            assert_eq!(of_text(stages), (expected.to_owned(), is_exact), "{stages}");
        }
    }

    #[test]
    fn field_filter_requires_its_name_in_the_line() {
        let escapes = [3, 6, 7].map(|digit| format!(r#"contains_any_case("\\u00{digit}") OR "#)).concat();
        let expected = escapes + r#"(contains("http") AND contains("code"))"#;
        assert_eq!(of_field("http_code", "500").simplify().to_string(), expected);
    }
}
