//! Random `stats` pipelines.

use super::buckets::{BUCKETS, Buckets, period};
use super::data::{Choices, NOW_NS, Record};
use super::filter::{Formula, TERMS};
use super::oracle::{Call, Expected, compare, most_frequent_kind, number_of, text_of};
use super::scenario::{Scenario, Target};
use super::stages::random_entries;
use siltstone_core::{Severity, Value};
use siltstone_search::native::{QueryRequest, RowsRequest, Table};
use siltstone_testkit::Rng;
use siltstone_testkit_system::{SECOND_NS, admin};
use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

const NUMERIC_FUNCTIONS: &[&str] = &[
    "sum",
    "sum",
    "avg",
    "min",
    "max",
    "range",
    "rate",
    "first",
    "last",
    "stddev",
    "variance",
    "median",
    "p5",
    "p99",
    "percentile",
];

/// The last two have about one group per entry.
const KEYS: &[&str] = &[
    "namespace",
    "deployment",
    "pod",
    "container",
    "severity",
    "status",
    "user",
    "rare",
    "nowhere",
    "amount",
    "x",
    "x",
    "tags",
    "time",
    "time",
    "time",
    "took",
    "size",
];

type Key = Vec<Option<String>>;
type Row = Vec<Expected>;

/// A column, an operator and a literal.
type Comparison = (usize, &'static str, Value);

enum Stage {
    Where(Formula<Comparison>),
    /// Columns, and whether each is descending.
    Sort(Vec<(usize, bool)>),
    Limit(usize),
}

struct StatsQuery {
    /// `time` is the time bucket, and `tags` stands for its elements.
    keys: Vec<&'static str>,
    buckets: Buckets,
    fills: bool,
    calls: Vec<Call>,
    /// Whether `eval` adds a column with the first call as a percentage of the second.
    has_percentage: bool,
    /// If set, the query is written as `top` with this limit.
    top: Option<usize>,
    stages: Vec<Stage>,
    /// The columns of a final `fields` stage.
    output: Option<Vec<usize>>,
    /// Whether a stage filters or sorts by a column that may come from a sketch.
    depends_on_sketch: bool,
}

fn random_call(random: &mut Rng) -> Call {
    let (function, field) = match random.index(13) {
        0 | 1 => ("count", ""),
        2 => ("count", random.pick(&["took", "pod", "rare", "nowhere"])),
        3 | 4 => (
            "count_distinct",
            random.pick(&["took", "user", "size", "id", "pod", "severity", "namespace", "rare", "body"]),
        ),
        5 if random.once_in(2) => (random.pick(&["min", "max", "range"]), "timestamp"),
        6 => ("count_if", random.pick(TERMS).0),
        7 if random.once_in(2) => ("rate", ""),
        8 | 9 => (random.pick(NUMERIC_FUNCTIONS), random.pick(&["wait", "wait", "x", "x", "len(body)"])),
        _ => (
            random.pick(NUMERIC_FUNCTIONS),
            random.pick(&["took", "took", "amount", "amount", "size", "ms", "status", "rare", "user"]),
        ),
    };
    Call { function, field }
}

fn satisfies(row: &Row, (column, operator, literal): &Comparison) -> bool {
    let order = row[*column].value().and_then(|value| match (&row[*column], number_of(literal)) {
        (Expected::Severity(Severity::UNSPECIFIED), _) => None,
        (Expected::Severity(severity), _) => {
            Some(severity.number().cmp(&Severity::from_name(&text_of(literal)).number()))
        }
        (Expected::Time(time_ns), Some(second)) => ((time_ns / SECOND_NS) as f64).partial_cmp(&second),
        (_, Some(number)) => number_of(&value)?.partial_cmp(&number),
        (_, None) => Some(text_of(&value).cmp(&text_of(literal))),
    });
    order.map_or(*operator == "!=", |order| match *operator {
        "=" => order.is_eq(),
        "!=" => order.is_ne(),
        "<" => order.is_lt(),
        "<=" => order.is_le(),
        ">" => order.is_gt(),
        _ => order.is_ge(),
    })
}

fn sort(rows: &mut [Row], keys: &[(usize, bool)]) {
    rows.sort_by(|left, right| {
        let orders = keys.iter().map(|(column, is_descending)| {
            compare(left[*column].value().as_ref(), right[*column].value().as_ref(), *is_descending)
        });
        orders.fold(Ordering::Equal, Ordering::then)
    });
}

impl StatsQuery {
    fn new(keys: Vec<&'static str>, calls: Vec<Call>) -> Self {
        Self {
            keys,
            buckets: BUCKETS[0],
            fills: false,
            calls,
            has_percentage: false,
            top: None,
            stages: Vec::new(),
            output: None,
            depends_on_sketch: false,
        }
    }

    fn random(random: &mut Rng, is_large: bool) -> Self {
        // On many entries, so many groups would take hundreds of passes.
        let (candidates, keys_max) = if is_large { (&KEYS[..KEYS.len() - 2], 2) } else { (KEYS, 3) };
        let mut keys = Vec::new();
        for key in if random.once_in(5) { Vec::new() } else { random.several(candidates, keys_max) } {
            keys.extend((!keys.contains(&key)).then_some(key));
        }
        if random.once_in(5) {
            let limit = random.pick(&[1, 3]);
            let stages = vec![Stage::Sort(vec![(keys.len(), true)]), Stage::Limit(limit)];
            let has_only_fields = !keys.is_empty() && !keys.contains(&"time") && !keys.contains(&"tags");
            let top = (has_only_fields && random.once_in(2)).then_some(limit);
            return Self { stages, top, ..Self::new(keys, vec![Call { function: "count", field: "" }]) };
        }
        let mut query = Self::new(keys, (0..=random.index(4)).map(|_| random_call(random)).collect());
        query.buckets = random.pick(BUCKETS);
        query.fills = query.keys.len() <= 2 && random.once_in(2);
        query.has_percentage = random.once_in(5);
        if query.has_percentage {
            query.calls.insert(0, Call { function: "count_if", field: random.pick(TERMS).0 });
            query.calls.insert(1, Call { function: "count", field: "status" });
        }
        let columns = query.columns();
        for _ in 0..random.index(4) {
            let used = random.several(&columns, 2);
            let comparisons: Vec<_> = used
                .iter()
                .map(|column| query.random_comparison(random, *column))
                .map(Formula::Leaf)
                .collect();
            let (kind, depth) = (random.index(3), random.index(3));
            let stage = match kind {
                0 => Stage::Limit(random.pick(&[1, 3, 10, 100])),
                1 if !used.iter().any(|column| query.has_unit(*column)) => {
                    Stage::Where(Formula::random(random, &comparisons, depth))
                }
                _ => Stage::Sort(used.iter().map(|column| (*column, random.once_in(2))).collect()),
            };
            query.depends_on_sketch |=
                kind != 0 && used.iter().any(|column| query.call(*column).is_some_and(Call::may_use_sketch));
            query.stages.push(stage);
        }
        query.output = random.once_in(4).then(|| random.several(&columns, 3));
        query
    }

    fn random_comparison(&self, random: &mut Rng, column: usize) -> Comparison {
        let literal = match self.call(column) {
            None if column >= self.keys.len() => Value::Int(random.pick(&[0, 25, 100])),
            Some(Call { field: "timestamp", .. }) => Value::Int(random.time_ns() / SECOND_NS),
            None if self.keys[column] == "time" => Value::Int(random.time_ns() / SECOND_NS),
            None if self.keys[column] == "severity" => {
                Value::Str(random.pick(&["debug", "info", "warn", "error"]).to_owned())
            }
            None if random.once_in(2) => {
                Value::Str(random.pick(&["web", "shop", "u3", "error", "slow"]).to_owned())
            }
            None
            | Some(Call {
                function: "count" | "count_distinct" | "sum" | "min" | "max" | "first" | "last",
                ..
            }) => Value::Int(random.pick(&[0, 1, 2, 10, 70, 404])),
            // No result is within rounding error of these.
            Some(_) => Value::Float(random.pick(&[0.123_456_7, 41.987_654_3, 404.135_797_1])),
        };
        (column, random.pick(&["=", "!=", "<", "<=", ">", ">", ">=", ">="]), literal)
    }

    fn call(&self, column: usize) -> Option<Call> {
        self.calls.get(column.checked_sub(self.keys.len())?).copied()
    }

    fn columns(&self) -> Vec<usize> {
        (0..self.keys.len() + self.calls.len() + usize::from(self.has_percentage)).collect()
    }

    fn has_unit(&self, column: usize) -> bool {
        matches!(
            self.call(column),
            Some(Call { field: "wait", .. } | Call { function: "range", field: "timestamp" })
        )
    }

    fn name(&self, column: usize) -> String {
        self.keys.get(column).map_or_else(|| format!("a{column}"), |key| (*key).to_owned())
    }

    fn text(&self) -> String {
        let first = self.keys.len();
        if let Some(limit) = self.top {
            return format!("top {limit} {} | rename count as a{first}", self.keys.join(", "));
        }
        let calls: Vec<_> = (first..)
            .zip(&self.calls)
            .map(|(column, call)| format!("{} as {}", call.text(), self.name(column)))
            .collect();
        let keys: Vec<_> = self
            .keys
            .iter()
            .map(|key| match *key {
                "time" => format!("time({}{})", self.buckets.text, if self.fills { ", fill" } else { "" }),
                "tags" => "each(tags)".to_owned(),
                key => key.to_owned(),
            })
            .collect();
        let mut stages = vec![format!(
            "stats {}{}{}",
            calls.join(", "),
            if keys.is_empty() { "" } else { " by " },
            keys.join(", ")
        )];
        if self.has_percentage {
            stages.push(format!("eval a{} = 100 * a{first} / a{}", first + self.calls.len(), first + 1));
        }
        stages.extend(self.stages.iter().map(|stage| match stage {
            Stage::Where(formula) => {
                format!(
                    "where {}",
                    formula.text(&|(column, operator, literal)| format!(
                        "{} {operator} {literal}",
                        self.name(*column)
                    ))
                )
            }
            Stage::Sort(keys) => {
                let keys = keys.iter().map(|(column, is_descending)| {
                    self.name(*column) + if *is_descending { " desc" } else { "" }
                });
                format!("sort {}", keys.collect::<Vec<_>>().join(", "))
            }
            Stage::Limit(limit) => format!("limit {limit}"),
        }));
        let names = |columns: &Vec<usize>| {
            columns.iter().map(|column| self.name(*column)).collect::<Vec<_>>().join(", ")
        };
        stages.extend(self.output.as_ref().map(|columns| format!("fields {}", names(columns))));
        stages.join(" | ")
    }

    /// The values of `key` under which an entry is counted.
    fn key_values(&self, record: &Record, key: &str) -> BTreeSet<Option<String>> {
        match (key, record.text(key)) {
            ("time", _) => [Some(self.buckets.containing(record.time_ns()).start.to_string())].into(),
            ("tags", Some(array)) => array
                .replace(['[', ']', '"'], "")
                .split(',')
                .map(|element| (!element.is_empty()).then(|| element.to_owned()))
                .collect(),
            (_, text) => [text].into(),
        }
    }

    fn time_column(&self) -> Option<usize> {
        self.keys.iter().position(|key| *key == "time")
    }

    fn groups<'a>(&self, request: &QueryRequest, entries: &'a [Record]) -> BTreeMap<Key, Vec<&'a Record>> {
        let mut groups: BTreeMap<Key, Vec<&Record>> = BTreeMap::new();
        if self.keys.is_empty() {
            groups.insert(Vec::new(), Vec::new());
        }
        for record in entries {
            let mut keys = vec![Key::new()];
            for name in &self.keys {
                keys = self
                    .key_values(record, name)
                    .into_iter()
                    .flat_map(|value| keys.iter().map(move |key| [key.clone(), vec![value.clone()]].concat()))
                    .collect();
            }
            keys.into_iter().for_each(|key| groups.entry(key).or_default().push(record));
        }
        if self.top.is_some() {
            groups.remove(&vec![None; self.keys.len()]);
        }
        if let (true, Some(column), Some(period)) = (self.fills, self.time_column(), period(request, entries))
        {
            let series =
                if self.keys.len() == 1 { vec![vec![None]] } else { groups.keys().cloned().collect() };
            for mut key in series {
                for start_ns in self.buckets.starts_ns(&period) {
                    key[column] = Some(start_ns.to_string());
                    groups.entry(key.clone()).or_default();
                }
            }
        }
        groups
    }

    /// Returns all columns of the result, or `None` if it is too large, depends on rounding or is not
    /// specified.
    fn evaluate(&self, request: &QueryRequest, entries: &[Record]) -> Option<Vec<Row>> {
        let groups = self.groups(request, entries);
        let period = period(request, entries).unwrap_or_default();
        let has_rate = self.calls.iter().any(|call| call.function == "rate");
        if groups.len() > 10_000 || (has_rate && period.end - period.start < 2 * SECOND_NS) {
            return None;
        }
        let kinds: Vec<_> =
            self.calls.iter().map(|call| most_frequent_kind(entries, call.field)).collect::<Option<_>>()?;
        let row = |(key, group): (Key, Vec<&Record>)| {
            let span = self.time_column().map_or(period.clone(), |column| {
                self.buckets.containing(key[column].as_ref().unwrap().parse().unwrap())
            });
            let open_end_ns = if span.start < NOW_NS { NOW_NS } else { i64::MAX };
            let span_ns = span.end.min(request.end_ns.unwrap_or(open_end_ns))
                - span.start.max(request.start_ns.unwrap_or(0));
            let mut cells: Row = self
                .calls
                .iter()
                .zip(&kinds)
                .map(|(call, kind)| call.evaluate(&group, *kind, span_ns as f64 / 1e9))
                .collect();
            if let (true, &[Expected::Exact(part), Expected::Exact(whole), ..]) =
                (self.has_percentage, &cells[..])
            {
                cells.push(if whole == 0.0 { Expected::Null } else { Expected::Exact(100.0 * part / whole) });
            }
            let key = key.into_iter().zip(&self.keys).map(|(text, name)| match text {
                Some(text) if *name == "time" => Expected::Time(text.parse().unwrap()),
                Some(text) if *name == "severity" => Expected::Severity(Severity::from_name(&text)),
                text => text.map_or(Expected::Null, Expected::Text),
            });
            key.chain(cells).collect()
        };
        let mut rows: Vec<Row> = groups.into_iter().map(row).collect();
        sort(&mut rows, &(0..self.keys.len()).map(|column| (column, false)).collect::<Vec<_>>());
        for stage in &self.stages {
            match stage {
                Stage::Where(formula) => {
                    rows.retain(|row| formula.holds(&|comparison| satisfies(row, comparison)))
                }
                Stage::Limit(limit) => rows.truncate(*limit),
                Stage::Sort(keys) => {
                    sort(&mut rows, keys);
                    if rows.windows(2).any(|pair| {
                        keys.iter().any(|(column, _)| pair[0][*column].is_close_to(&pair[1][*column]))
                    }) {
                        return None;
                    }
                }
            }
        }
        Some(rows)
    }

    async fn check(&self, target: &Target, filter: &QueryRequest, limit: u32, rows: &[Row]) -> Table {
        let request = QueryRequest { query: format!("{} | {}", filter.query, self.text()), ..filter.clone() };
        let context = format!("{}, limit {limit}", target.describe(&request));
        let response =
            target.engine.table(&admin(), RowsRequest { limit, ..request.into() }).await.expect(&context);
        let is_truncated = limit != 0 && rows.len() > limit as usize;
        let (table, rows) = (response.found, if is_truncated { &rows[..limit as usize] } else { rows });
        assert_eq!((table.rows.len(), response.info.is_truncated), (rows.len(), is_truncated), "{context}");

        let output = self.output.clone().unwrap_or_else(|| self.columns());
        assert_eq!(table.columns.len(), output.len(), "{context}");
        for (index, (found, column)) in table.columns.iter().zip(output).enumerate() {
            assert_eq!(found.name, self.name(column), "{context}");
            let may_be_approximate =
                target.has_small_state && self.call(column).is_some_and(Call::may_use_sketch);
            assert!(may_be_approximate || !found.is_approximate, "{context}: {} is approximate", found.name);
            for (cells, row) in table.rows.iter().zip(rows) {
                assert!(
                    row[column].accepts(&cells[index], found.is_approximate),
                    "{context}: {found:?} of\n{cells:?}, expected\n{row:?}"
                );
            }
        }
        table
    }
}

/// Checks one random query on every target.
pub(super) async fn check_random(scenario: &Scenario, random: &mut Rng) {
    let (filter, matches) = random_entries(random, &scenario.records);
    let (query, limit) = (StatsQuery::random(random, scenario.is_large), random.pick(&[0, 0, 0, 5]));
    let Some(rows) = query.evaluate(&filter, &matches) else { return };
    for target in
        scenario.targets.iter().filter(|target| !(target.has_small_state && query.depends_on_sketch))
    {
        query.check(target, &filter, limit, &rows).await;
    }
}

/// Checks that one group with thousands of values uses sketches exactly when its state does not fit.
pub(super) async fn check_sketches(scenario: &Scenario) {
    let calls = [("p99", "size"), ("count_distinct", "id"), ("median", "took"), ("sum", "amount")];
    let query = StatsQuery::new(Vec::new(), calls.map(|(function, field)| Call { function, field }).into());
    let all = super::scenario::request("*");
    let rows = query.evaluate(&all, &scenario.records).unwrap();
    for target in &scenario.targets {
        let table = query.check(target, &all, 0, &rows).await;
        assert_eq!(
            table.columns.iter().any(|column| column.is_approximate),
            target.has_small_state,
            "{}",
            target.name
        );
    }
}
