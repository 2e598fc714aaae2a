//! Distance ranges, the distance column, recall targets and index layouts through the CLI, compared with
//! brute force.

use crate::support::vectors::{Dataset, npy, numbers};
use crate::support::{Server, text, wait_until};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use tempfile::TempDir;

const DIMENSION: usize = 12;
const LIMIT: usize = 20;
const METRICS: [&str; 3] = ["cosine", "l2", "dot"];

/// A query, and the rows that it matches.
type Filter = (&'static str, fn(usize) -> bool);

const ALL: Filter = ("*", |_| true);
const FILTERS: [Filter; 3] = [
    ALL,
    ("declined", |row| row.is_multiple_of(3)),
    ("paid deployment:cart row>=500", |row| row % 3 > 0 && row % 2 == 1 && row >= 500),
];

/// The lengths of the vectors differ, so that each metric has its own order.
fn entry(row: usize) -> (Value, Vec<f32>) {
    let body = ["order declined", "order paid", "order paid"][row % 3];
    let deployment = ["web", "cart"][row % 2];
    let scale = 1.0 + (row % 5) as f32 / 4.0;
    let entry = json!({"timestamp_ms": 1_700_000_000_000 + row, "namespace": "shop", "deployment": deployment,
        "row": row, "body": body});
    (entry, numbers(row as u64 + 1).take(DIMENSION).map(|number| number * scale).collect())
}

fn query_vector() -> Vec<f32> {
    numbers(1_000_003).take(DIMENSION).collect()
}

/// The CLI, with a query vector and a server that holds a data set.
struct VectorCli {
    server: Server,
    directory: TempDir,
    dataset: Dataset,
}

impl VectorCli {
    async fn start(layout: &str, indexed: usize, live: usize) -> Self {
        let directory = tempfile::tempdir().unwrap();
        std::fs::write(directory.path().join("query.npy"), npy(&[&query_vector()])).unwrap();
        let server = Server::start(&directory.path().join("data"), &["--vector-layout", layout]);
        Self { dataset: Dataset::load(&server, indexed, live, entry).await, server, directory }
    }

    fn restart(self, layout: &str) -> Self {
        self.server.kill();
        Self {
            server: Server::start(&self.directory.path().join("data"), &["--vector-layout", layout]),
            ..self
        }
    }

    /// Runs a command with the query vector and space-separated flags. Returns its output or its error
    /// message.
    fn run(&self, command: &str, query: &str, flags: &str) -> Result<String, String> {
        let vector = self.directory.path().join("query.npy");
        let mut args = vec![command, "-n", "shop", query, "--vector", vector.to_str().unwrap()];
        args.extend(flags.split_whitespace());
        let output = self.server.cli(&args);
        if output.status.success() { Ok(text(&output.stdout)) } else { Err(text(&output.stderr)) }
    }

    fn search(&self, query: &str, flags: &str) -> Vec<Value> {
        self.run("search", query, &format!("{flags} -o json"))
            .unwrap()
            .lines()
            .map(|line| serde_json::from_str(line).unwrap())
            .collect()
    }

    fn count(&self, query: &str, flags: &str) -> usize {
        self.run("count", query, &format!("{flags} -o raw")).unwrap().trim().parse().unwrap()
    }

    /// Returns the names of the stages that a search runs.
    fn stages(&self, query: &str, flags: &str) -> BTreeSet<String> {
        let analyzed: Value =
            serde_json::from_str(&self.run("explain", query, &format!("{flags} --analyze -o json")).unwrap())
                .unwrap();
        analyzed["stages"]
            .as_array()
            .unwrap()
            .iter()
            .map(|stage| stage["name"].as_str().unwrap().to_owned())
            .collect()
    }

    fn truth(&self, metric: &str, (_, is_match): Filter) -> Vec<(f64, usize)> {
        self.dataset.truth(metric, &query_vector(), is_match)
    }

    /// Checks that a search returns the first expected rows. Rows whose distances differ only by rounding may
    /// be in either order.
    fn check(&self, query: &str, flags: &str, expected: &[(f64, usize)]) {
        let found = self.search(query, &format!("{flags} --limit {LIMIT}"));
        let rows: BTreeSet<usize> = found.iter().map(row_of).collect();
        assert_eq!((found.len(), rows.len()), (expected.len().min(LIMIT), found.len()), "{query} {flags}");
        for (found, (at_rank, _)) in found.iter().zip(expected) {
            let (own, _) = expected
                .iter()
                .find(|(_, row)| *row == row_of(found))
                .unwrap_or_else(|| panic!("{query} {flags}: {found}"));
            let shown = found["distance"].as_f64().unwrap();
            assert!(
                (shown - at_rank).abs() < 1e-5 && (shown - own).abs() < 1e-5,
                "{query} {flags}: expected {at_rank}: {found}"
            );
        }
    }
}

fn row_of(found: &Value) -> usize {
    found["attributes"]["row"].as_u64().unwrap() as usize
}

/// Returns the first rank from `rank` on with a gap before it that rounding cannot close, and a distance in
/// that gap.
fn cut(truth: &[(f64, usize)], rank: usize) -> (usize, f64) {
    let rank = (rank..truth.len()).find(|rank| truth[*rank].0 - truth[rank - 1].0 > 1e-4).unwrap();
    (rank, f64::midpoint(truth[rank - 1].0, truth[rank].0))
}

#[tokio::test(flavor = "multi_thread")]
async fn distance_ranges_combine_with_limits_and_filters() {
    for layout in ["clustered", "graph"] {
        let cli = VectorCli::start(layout, 1_500, 150).await;
        for (metric, filter) in FILTERS
            .map(|filter| ("cosine", filter))
            .into_iter()
            .chain([("l2", FILTERS[1]), ("dot", FILTERS[2])])
        {
            let truth = cli.truth(metric, filter);
            let [(few, near), (some, middle), (most, far)] =
                [5, 3 * LIMIT, truth.len() - 10].map(|rank| cut(&truth, rank));
            for (range, expected) in [
                (format!("--within={near}"), &truth[..few]),
                (format!("--beyond={middle}"), &truth[some..]),
                (format!("--beyond={far}"), &truth[most..]),
                (format!("--beyond={near} --within={middle}"), &truth[few..some]),
                (format!("--beyond={middle} --within={near}"), &truth[..0]),
            ] {
                let flags = format!("--metric {metric} {range}");
                cli.check(filter.0, &flags, expected);
                assert_eq!(
                    cli.count(filter.0, &flags),
                    expected.len(),
                    "CT-1: {layout} {} {flags}",
                    filter.0
                );
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_distance_is_a_column_for_where_and_sort() {
    let cli = VectorCli::start("clustered", 1_500, 150).await;
    for (metric, filter) in METRICS.into_iter().zip(FILTERS) {
        let truth = cli.truth(metric, filter);
        let flags = format!("--metric {metric}");
        let query = filter.0;
        let [(few, near), (some, middle)] = [5, 3 * LIMIT].map(|rank| cut(&truth, rank));
        let between = format!("{query} | where distance > {near} and distance <= {middle}");
        let reversed = |rows: &[(f64, usize)]| rows.iter().rev().copied().collect::<Vec<_>>();
        cli.check(&between, &flags, &truth[few..some]);
        assert_eq!(cli.count(&between, &flags), some - few, "CT-1: {between}");
        cli.check(
            &format!("{query} | where distance < {middle}"),
            &format!("{flags} --within={near}"),
            &truth[..few],
        );
        cli.check(&format!("{query} | sort distance"), &flags, &truth);
        cli.check(&format!("{query} | sort distance desc"), &flags, &reversed(&truth));
        cli.check(&format!("{between} | sort distance desc"), &flags, &reversed(&truth[few..some]));
    }
    let third = cli.search("*", "--limit 3")[2]["distance"].clone();
    let counts = ["<", "<="].map(|operator| cli.count(&format!("* | where distance {operator} {third}"), ""));
    assert_eq!(counts, [2, 3], "a printed distance equals itself");
    for query in ["* | where distance < 0.5 or deployment:web", "* | sort row"] {
        let message = cli.run("search", query, "").unwrap_err();
        assert!(message.contains("distance"), "{query}: {message}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_of_addresses_and_distances_reads_no_other_column() {
    let cli = VectorCli::start("clustered", 1_500, 150).await;
    let rows = cli.search("declined", "--limit 20");
    // A table has the shortest decimal of the 32-bit distance.
    let distance_of =
        |row: &Value| (row["distance"].as_f64().unwrap() as f32).to_string().parse::<f64>().unwrap();
    let project = |row: &Value| json!({"address": row["address"], "distance": distance_of(row)});
    assert_eq!(
        (rows.len(), cli.search("declined | fields address, distance | limit 20", "")),
        (20, rows.iter().map(project).collect())
    );
    let project = |row: &Value| {
        json!({"row": row_of(row), "distance": distance_of(row),
        "deployment": row["deployment"]})
    };
    assert_eq!(
        cli.search("declined | fields row, distance, deployment | limit 20", ""),
        rows.iter().map(project).collect::<Vec<_>>()
    );

    let reads_columns = |query: &str| {
        cli.stages(query, "").iter().any(|stage| !stage.starts_with("vector ") && stage != "open")
    };
    assert_eq!(
        ["* | fields address, distance", "* | fields address, distance, deployment", "*"].map(reads_columns),
        [false, true, true]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_cosine_is_approximate_without_a_recall_target() {
    let cli = VectorCli::start("clustered", 1_500, 0).await;
    for metric in METRICS {
        for (recall, is_approximate) in
            [("", metric == "cosine"), ("--recall 0.9", true), ("--recall 1", false)]
        {
            let flags = format!("--metric {metric} {recall}");
            let stages = cli.stages("*", &flags);
            assert_eq!(
                (stages.contains("vector lists"), stages.contains("vector scan")),
                (is_approximate, !is_approximate),
                "{flags}"
            );
            // All lists of so small an index are scanned.
            cli.check("*", &flags, &cli.truth(metric, ALL));
        }
    }
    for recall in ["0", "-0.5", "1.01", "NaN", "inf"] {
        let message = cli.run("search", "*", &format!("--recall={recall}")).unwrap_err();
        assert!(message.contains("expected a number above 0 and at most 1"), "{recall}: {message}");
    }
    assert!(cli.run("search", "*", "--beyond=NaN").unwrap_err().contains("the distance must be a number"));
    for flag in ["--recall", "--beyond"] {
        let message = text(&cli.server.cli(&["search", "-n", "shop", flag, "0.5"]).stderr);
        assert!(
            message.contains(flag) && message.contains("requires --vector FILE or --like ADDRESS"),
            "{message}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_layout_searches_the_same_stored_index() {
    // Enough rows for a graph.
    let mut cli = VectorCli::start("graph", 10_100, 0).await;
    let mut indexes = BTreeSet::new();
    for (layout, description) in [("graph", "a graph"), ("clustered", " lists"), ("usearch", "a graph")] {
        cli = cli.restart(layout);
        let mut line = String::new();
        wait_until(layout, || {
            line = cli
                .run("explain", "*", "")
                .unwrap()
                .lines()
                .find(|line| line.contains("10100 vectors"))
                .unwrap()
                .to_owned();
            line.contains(description)
        });
        indexes.insert(line.split(':').next().unwrap().to_owned());
        assert_eq!(indexes.len(), 1, "{layout}: {line}");
        for filter in FILTERS {
            let truth = cli.truth("cosine", filter);
            for flags in ["--limit 50", "--limit 50 --vector-search graph"] {
                let found: BTreeSet<usize> = cli.search(filter.0, flags).iter().map(row_of).collect();
                let hits = truth[..50].iter().filter(|(_, row)| found.contains(row)).count();
                assert!(
                    hits >= 49 && found.len() == 50 && found.iter().all(|row| filter.1(*row)),
                    "{layout} {} {flags}: {hits} of 50",
                    filter.0
                );
            }
        }
        for metric in ["l2", "dot"] {
            cli.check("*", &format!("--metric {metric}"), &cli.truth(metric, ALL));
        }
    }
    let nearest = |cli: &VectorCli| {
        cli.search("*", "--limit 2 --vector-search graph").iter().map(row_of).collect::<Vec<_>>()
    };
    let before = nearest(&cli);
    cli.server.ok(&["delete", "-n", "shop", &format!("row:{}", before[0]), "--yes"]);
    assert_eq!(nearest(&cli)[0], before[1], "a graph returns no deleted row (DL-1)");
}
