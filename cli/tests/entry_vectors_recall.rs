//! Vector search recall on embedded log lines, with the planner's choice and with the graph forced. Filters
//! by namespace, team, deployment and time select 50, 10, 1 and 0.1 % of the rows. Results must be the same
//! when the data arrives in many imports.

use crate::support::vectors::{nearest, number_of, numbers, spec, write_import};
use crate::support::{Server, settle};
use serde_json::{Value, json};
use siltstone_embedder::{Embedder, StaticModel};
use siltstone_proto::v1::search_client::SearchClient;
use siltstone_proto::v1::{ExplainRequest, QuerySpec, SearchWay};
use siltstone_testkit::{Line, halves, own_lines, real_lines};
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::Path;
use std::time::Instant;
use tonic::transport::Channel;

const K: usize = 10;
/// The vector dimension, unless the vectors come from the test data set.
const DIMENSION: usize = 64;
/// One in this many queries is run as an exact scan.
const EXACT_STEP: usize = 10;
/// The fractions of all rows that filters select and namespaces contain.
const PARTS: [(&str, f64); 4] = [("half", 0.5), ("tenth", 0.1), ("hundredth", 0.01), ("thousandth", 0.001)];
/// A row counts as a hit if its cosine is within this tolerance of the true k-th result.
const TIE: f32 = 1e-6;

fn cosines(query: &[f32], vectors: &[Vec<f32>]) -> Vec<f32> {
    let dot = |left: &[f32], right: &[f32]| {
        let mut sums = [0_f64; 8];
        for (left, right) in left.chunks(8).zip(right.chunks(8)) {
            sums.iter_mut()
                .zip(left.iter().zip(right))
                .for_each(|(sum, (left, right))| *sum += f64::from(*left) * f64::from(*right));
        }
        sums.iter().sum::<f64>()
    };
    let length = dot(query, query).sqrt();
    vectors.iter().map(|vector| (dot(query, vector) / (length * dot(vector, vector).sqrt())) as f32).collect()
}

struct Corpus {
    /// Their namespace becomes the attribute `team`.
    lines: Vec<Line>,
    vectors: Vec<Vec<f32>>,
    queries: Vec<Vec<f32>>,
    /// The cosine of each row, per query.
    cosines: Vec<Vec<f32>>,
}

impl Corpus {
    fn new(lines: Vec<Line>, vectors: Vec<Vec<f32>>, queries: Vec<Vec<f32>>) -> Self {
        assert_eq!(lines.len(), vectors.len());
        let cosines = queries.iter().map(|query| cosines(query, &vectors)).collect();
        Self { lines, vectors, queries, cosines }
    }

    /// Imports rows in order. The original namespace becomes the team, and the row number becomes an
    /// attribute.
    fn import(
        &self,
        server: &Server,
        folder: &Path,
        rows: std::ops::Range<usize>,
        namespace_of: &dyn Fn(usize) -> &'static str,
    ) {
        let mut text = String::new();
        for row in rows.clone() {
            let line = &self.lines[row];
            let mut object: Value = serde_json::to_value(line).unwrap();
            (object["team"], object["namespace"], object["row"]) =
                (json!(line.namespace), json!(namespace_of(row)), json!(row));
            writeln!(text, "{object}").unwrap();
        }
        let mut args =
            write_import(folder, &text, &self.vectors[rows].iter().map(Vec::as_slice).collect::<Vec<_>>());
        args.extend(["--in-flight".to_owned(), "1".to_owned()]);
        server.ok(&args.iter().map(String::as_str).collect::<Vec<_>>());
    }

    /// Assigns whole teams to namespaces, so that each has its target fraction of the rows and the last has
    /// the rest.
    fn namespaces(&self) -> Vec<&'static str> {
        let mut teams = BTreeMap::<&str, usize>::new();
        self.lines.iter().for_each(|line| *teams.entry(&line.namespace).or_default() += 1);
        let mut rooms = PARTS.map(|(name, part)| (name, (part * self.lines.len() as f64) as usize));
        let mut teams: Vec<(&str, usize)> = teams.into_iter().collect();
        teams.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
        let mut of_team = BTreeMap::new();
        // Fill the smallest first, or the large ones would take all the small teams.
        for (name, room) in rooms.iter_mut().rev() {
            for (team, count) in &teams {
                if count <= room && !of_team.contains_key(team) {
                    *room -= count;
                    of_team.insert(*team, *name);
                }
            }
        }
        self.lines
            .iter()
            .map(|line| of_team.get(line.namespace.as_str()).copied().unwrap_or("rest"))
            .collect()
    }

    /// A filter that searches only these namespaces.
    fn by_namespace(&self, of_row: &[&'static str], names: &[&'static str]) -> Filter {
        let keeps = of_row.iter().map(|name| names.contains(name)).collect();
        Filter {
            name: format!("in {}", names.join("+")),
            namespaces: names.to_vec(),
            query: "*".into(),
            range: None,
            keeps,
        }
    }

    /// A filter on a field's values that selects about this fraction of the rows.
    fn by_values(&self, of_line: fn(&Line) -> &str, field: &str, part: f64) -> Filter {
        let mut values = BTreeMap::<&str, usize>::new();
        self.lines.iter().for_each(|line| *values.entry(of_line(line)).or_default() += 1);
        let mut values: Vec<_> = values.into_iter().collect();
        values.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
        let mut room = (part * self.lines.len() as f64) as usize;
        let mut chosen = Vec::new();
        for (value, count) in values {
            if count <= room {
                room -= count;
                chosen.push(value);
            }
        }
        let query =
            chosen.iter().map(|value| format!("{field}:\"{value}\"")).collect::<Vec<_>>().join(" OR ");
        let keeps = self.lines.iter().map(|line| chosen.contains(&of_line(line))).collect();
        Filter {
            name: format!("{field} {} %", part * 100.0),
            namespaces: vec!["all"],
            query,
            range: None,
            keeps,
        }
    }

    fn by_time(&self, part: f64) -> Filter {
        let mut times: Vec<i64> = self.lines.iter().map(|line| line.timestamp_ms.unwrap()).collect();
        times.sort_unstable();
        let start = times[times.len() / 3];
        let end = times[times.len() / 3 + (part * times.len() as f64) as usize];
        let keeps =
            self.lines.iter().map(|line| (start..end).contains(&line.timestamp_ms.unwrap())).collect();
        Filter {
            name: format!("time {} %", part * 100.0),
            namespaces: vec!["all"],
            query: "*".into(),
            range: Some((start * 1_000_000, end * 1_000_000)),
            keeps,
        }
    }

    fn filters(&self) -> Vec<Filter> {
        let all = Filter {
            name: "all".into(),
            namespaces: vec!["all"],
            query: "*".into(),
            range: None,
            keeps: vec![true; self.lines.len()],
        };
        let mut filters = vec![all];
        for (_, part) in PARTS {
            filters.extend([
                self.by_values(|line| &line.namespace, "team", part),
                self.by_values(|line| &line.deployment, "deployment", part),
                self.by_time(part),
            ]);
        }
        filters
    }
}

struct Filter {
    name: String,
    namespaces: Vec<&'static str>,
    query: String,
    range: Option<(i64, i64)>,
    keeps: Vec<bool>,
}

impl Filter {
    fn spec(&self, query: &[f32], way: SearchWay) -> QuerySpec {
        let (start_ns, end_ns) = (self.range.map(|(start, _)| start), self.range.map(|(_, end)| end));
        QuerySpec { start_ns, end_ns, ..spec(&self.namespaces, &self.query, query, way) }
    }
}

/// The rows and distances returned for all queries.
type Results = Vec<Vec<(usize, f32)>>;

/// Runs the queries sequentially. Returns the results, their recall and the searches per second.
async fn run_queries(
    search: &mut SearchClient<Channel>,
    corpus: &Corpus,
    filter: &Filter,
    way: SearchWay,
) -> (Results, f64, f64) {
    let (mut results, mut hits, mut wanted, mut seconds) = (Vec::new(), 0, 0, 0.0);
    // A scan of all columns is slow and either exact or wrong, so a few queries are enough.
    let step = if way == SearchWay::Exact { EXACT_STEP } else { 1 };
    for (query, cosines) in corpus.queries.iter().zip(&corpus.cosines).step_by(step) {
        let mut truth: Vec<f32> =
            cosines.iter().zip(&filter.keeps).filter(|(_, keep)| **keep).map(|(cosine, _)| *cosine).collect();
        truth.sort_unstable_by(|left, right| right.total_cmp(left));
        let k = K.min(truth.len());
        let started = Instant::now();
        let rows = nearest(search, filter.spec(query, way), K as u32).await.unwrap().rows;
        seconds += started.elapsed().as_secs_f64();
        assert_eq!(rows.len(), k, "{}", filter.name);
        let neighbors: Vec<(usize, f32)> =
            rows.iter().map(|found| (number_of(found), found.distance.unwrap())).collect();
        for (row, distance) in &neighbors {
            assert!(filter.keeps[*row], "{}: row {row} is filtered out", filter.name);
            assert!(
                (1.0 - cosines[*row] - distance).abs() < 1e-5,
                "the distance is that of the stored vector"
            );
            hits += usize::from(cosines[*row] >= truth[k - 1] - TIE);
        }
        for found in &rows {
            assert!(filter.namespaces.contains(&found.namespace.as_str()), "NS-2: {}", found.namespace);
        }
        wanted += k;
        results.push(neighbors);
    }
    let qps = results.len() as f64 / seconds;
    (results, hits as f64 / wanted as f64, qps)
}

/// Searches with the planner's choice and with the graph forced, and prints a line for each.
async fn measure(search: &mut SearchClient<Channel>, corpus: &Corpus, filter: &Filter) {
    let left = filter.keeps.iter().filter(|keep| **keep).count();
    let request = ExplainRequest {
        analyze: false,
        spec: Some(filter.spec(&corpus.queries[0], SearchWay::Unspecified)),
    };
    let plan = search.explain(request).await.unwrap().into_inner().plan;
    let chosen: Vec<&str> = plan.lines().filter(|line| line.contains(" vectors, ")).map(str::trim).collect();
    for (name, way) in
        [("planned", SearchWay::Unspecified), ("graph", SearchWay::Graph), ("exact", SearchWay::Exact)]
    {
        // The column scan is measured once, because it does not depend on the kind of filter.
        if way == SearchWay::Exact && filter.name != "all" {
            continue;
        }
        let (_, recall, qps) = run_queries(search, corpus, filter, way).await;
        println!(
            "{:<24} {left:>6} rows  {name:<8} recall@{K} {recall:.4}  {qps:>7.0} QPS   {}",
            filter.name,
            chosen.join("; ")
        );
        assert!(recall >= 0.98, "{} {name}: {recall}", filter.name);
        assert!(way != SearchWay::Exact || recall == 1.0);
    }
}

/// Truncates vectors and adds noise, because lines that differ only in numbers have nearly identical vectors.
fn shortened(vectors: &[Vec<f32>], seed: u64) -> Vec<Vec<f32>> {
    let mut noise = numbers(seed);
    vectors
        .iter()
        .map(|vector| {
            vector[..DIMENSION].iter().zip(&mut noise).map(|(number, noise)| number + 0.02 * noise).collect()
        })
        .collect()
}

/// Uses generated lines embedded by the built-in model, enough to build a graph.
#[tokio::test(flavor = "multi_thread")]
async fn recall_holds_with_filters_and_small_batches() {
    let model = StaticModel::built_in();
    let mut lines = own_lines(10_100);
    // There are enough workloads and pods for a filter to select 0.1 % of the rows.
    lines.iter_mut().for_each(|line| {
        (line.namespace, line.deployment) = (std::mem::take(&mut line.deployment), line.pod.clone())
    });
    let vectors = model.embed(&lines.iter().map(|line| line.body.as_str()).collect::<Vec<_>>()).unwrap();
    let vectors: Vec<Vec<f32>> = vectors.chunks_exact(model.dimension()).map(<[f32]>::to_vec).collect();
    let query_vectors: Vec<Vec<f32>> = vectors.iter().step_by(500).cloned().collect();
    check(&Corpus::new(lines, shortened(&vectors, 1), shortened(&query_vectors, 2)), Some(10)).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs shared/data/vectors_entries.jsonl.gz"]
async fn recall_on_real_lines_holds_with_filters_and_small_batches() {
    let real = real_lines("vectors_entries.jsonl.gz", 11_500);
    let read = |name: &str| halves(&real.directory.join(name), 384);
    let (vectors, queries) = (read("vectors.npy"), read("queries.npy"));
    if real.is_whole() {
        return check(&Corpus::new(real.lines, vectors, queries), Some(100)).await;
    }
    let every = |vectors: Vec<Vec<f32>>, step: usize| vectors.into_iter().step_by(step).collect::<Vec<_>>();
    let (vectors, queries) = (every(vectors, real.step), every(queries, 20));
    check(&Corpus::new(real.lines, shortened(&vectors, 1), shortened(&queries, 2)), None).await;
}

async fn check(corpus: &Corpus, parts: Option<usize>) {
    for layout in ["--vector-layout=clustered", "--vector-layout=graph"] {
        println!("{layout}");
        check_layout(corpus, parts, layout).await;
    }
}

/// Imports everything in one go and searches with every filter. If `parts` is given, repeats this by
/// namespace and in that many imports.
async fn check_layout(corpus: &Corpus, parts: Option<usize>, layout: &str) {
    let (data, folder) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let server = Server::start(data.path(), &[layout]);
    let started = Instant::now();
    corpus.import(&server, folder.path(), 0..corpus.lines.len(), &|_| "all");
    println!("imported in {:.1} s", started.elapsed().as_secs_f64());
    let started = Instant::now();
    settle(&server).await;
    println!("sealed and indexed in {:.1} s", started.elapsed().as_secs_f64());
    let mut search = server.search().await;
    for filter in corpus.filters() {
        measure(&mut search, corpus, &filter).await;
    }
    let Some(parts) = parts else { return };
    let (whole, recall, _) = run_queries(&mut search, corpus, &corpus.filters()[0], SearchWay::Graph).await;

    // The same rows in namespaces with 50, 10, 1 and 0.1 % and the rest. Queries search one or several of
    // them.
    let of_row = corpus.namespaces();
    corpus.import(&server, folder.path(), 0..corpus.lines.len(), &|row| of_row[row]);
    settle(&server).await;
    let names = PARTS.map(|(name, _)| name);
    for name in names {
        measure(&mut search, corpus, &corpus.by_namespace(&of_row, &[name])).await;
    }
    for several in [&names[1..], &[names[0], "rest"], &[names[0], names[1], names[2], names[3], "rest"]] {
        measure(&mut search, corpus, &corpus.by_namespace(&of_row, several)).await;
    }
    drop((search, server));

    let data = tempfile::tempdir().unwrap();
    let server = Server::start(
        data.path(),
        &[layout, "--chunk-age-ms-max", "200", "--seal-wait-ms-max", "200", "--seal-body-bytes-min", "1"],
    );
    for part in 0..parts {
        let at = |part: usize| part * corpus.lines.len() / parts;
        corpus.import(&server, folder.path(), at(part)..at(part + 1), &|_| "all");
    }
    settle(&server).await;
    let mut search = server.search().await;
    let (merged, merged_recall, qps) =
        run_queries(&mut search, corpus, &corpus.filters()[0], SearchWay::Graph).await;
    println!("in {parts} imports, merged: recall@{K} {merged_recall:.4}, {qps:.0} QPS; in one: {recall:.4}");
    // An index is built from the stored vectors in arrival order, regardless of how they were imported or
    // indexed along the way.
    assert_eq!(
        (merged_recall, merged),
        (recall, whole),
        "the same rows, in the same order, to the last digit"
    );
}
