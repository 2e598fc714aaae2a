//! Semantic search quality on judged questions against a running server, with both built-in models.
//!
//! Ranking is deterministic, so each minimum is the measured score, rounded down. Raise it when ranking
//! improves.

use crate::support::{Server, cli_with, spec};
use siltstone_core::pattern::PatternHash;
use siltstone_proto::v1::{QuerySpec, SearchRequest};
use siltstone_testkit::{Line, all_real_lines, own_lines, shared_path, write_ndjson};
use std::collections::{BTreeMap, HashSet};
use std::path::Path;

const LIMIT: usize = 10;

/// The model that older stores keep, and the default.
const MODELS: [&str; 2] = ["siltstone-static-1", "siltstone-static-2"];

/// Questions about the incidents in the generated lines, with words from the relevant lines.
const OWN_QUESTIONS: [(&str, &[&str]); 8] = [
    (
        "why does the database refuse connections?",
        &["too many clients already", "no free connection", "Connection is not available"],
    ),
    (
        "which disk is full?",
        &[
            "No space left on device",
            "flood stage disk watermark",
            "attempting to reclaim",
            "NodeHasDiskPressure",
        ],
    ),
    ("has a certificate expired?", &["certificate has expired", "acme: authorization error"]),
    (
        "why does the container crash again and again?",
        &["CrashLoopBackOff", "Back-off restarting failed container", "FEATURE_STORE_URL"],
    ),
    ("is redis out of memory?", &["OOM command not allowed", "Memory usage is above 95% of maxmemory"]),
    ("which kafka replicas fall behind?", &["Shrinking ISR", "Consumer lag"]),
    ("why are recommendations missing on the page?", &["recommendations unavailable"]),
    ("which pods were evicted?", &["attempting to reclaim", "Evicted", "evicted"]),
];

/// The relevance grades of patterns, by question.
type Questions = BTreeMap<String, BTreeMap<PatternHash, u32>>;

fn hash_of(body: &str) -> PatternHash {
    siltstone_line::pattern_of_line(body.as_bytes()).0
}

fn own_questions(lines: &[Line]) -> Questions {
    let grades = |words: &[&str]| {
        let relevant = lines.iter().filter(|line| words.iter().any(|words| line.body.contains(words)));
        relevant.map(|line| (hash_of(&line.body), 2)).collect()
    };
    OWN_QUESTIONS.iter().map(|(question, words)| ((*question).to_owned(), grades(words))).collect()
}

/// Loads the test data set's questions. Those without a relevant pattern are skipped, as its documentation
/// specifies.
fn real_questions(folder: &Path, lines: &[Line]) -> Questions {
    let text = std::fs::read_to_string(folder.join("relevance.tsv")).unwrap();
    let mut questions = Questions::new();
    for line in text.lines().skip(1) {
        let [question, row, grade] = line.split('\t').collect::<Vec<_>>().try_into().unwrap();
        let known = questions
            .entry(question.to_owned())
            .or_default()
            .entry(hash_of(&lines[row.parse::<usize>().unwrap()].body))
            .or_default();
        *known = grade.parse::<u32>().unwrap().max(*known);
    }
    questions.retain(|_, grades| grades.values().any(|grade| *grade > 0));
    questions
}

fn ndcg(found: &[PatternHash], grades: &BTreeMap<PatternHash, u32>) -> f64 {
    let discounted = |grades: &mut dyn Iterator<Item = u32>| -> f64 {
        (2_u32..)
            .zip(grades)
            .take(LIMIT)
            .map(|(place, grade)| (f64::from(grade).exp2() - 1.0) / f64::from(place).log2())
            .sum()
    };
    let mut best: Vec<u32> = grades.values().copied().collect();
    best.sort_unstable_by(|left, right| right.cmp(left));
    let ideal = discounted(&mut best.into_iter());
    discounted(&mut found.iter().map(|pattern| grades.get(pattern).copied().unwrap_or(0))) / ideal
}

/// Checks the mean nDCG@10 of hybrid ranking with each of the [`MODELS`].
async fn check(mut lines: Vec<Line>, questions: &Questions, minimums: [f64; 2]) {
    // Use a single namespace, because the judgments do not refer to namespaces.
    lines.iter_mut().for_each(|line| "judged".clone_into(&mut line.namespace));
    let data = tempfile::tempdir().unwrap();
    let server = Server::start(data.path(), &[]);
    let output =
        cli_with(&["import", "-", "--format", "ndjson"], Some(server.grpc), Some(&write_ndjson(&lines)));
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    server.ok(&["model", "add", MODELS[0], "--wait"]);
    let means =
        [mean_ndcg(&server, MODELS[0], questions).await, mean_ndcg(&server, MODELS[1], questions).await];
    assert!(
        means.iter().zip(minimums).all(|(mean, minimum)| *mean >= minimum),
        "nDCG@10 of {MODELS:?} is {means:.4?}, expected at least {minimums:?}"
    );
}

async fn mean_ndcg(server: &Server, model: &str, questions: &Questions) -> f64 {
    let mut search = server.search().await;
    let mut sum = 0.0;
    for (question, grades) in questions {
        // Send it as a question for hybrid ranking. A text that contains query syntax is not a question.
        let as_question = format!("{}?", question.trim_end_matches('?'));
        let query = if siltstone_query::question_words(&as_question).is_some() {
            as_question
        } else {
            format!("near:\"{question}\"")
        };
        let spec = QuerySpec {
            wait_vectors: true,
            model: format!("{model}+p1"),
            ..spec(&["judged".to_owned()], &query)
        };
        let request = SearchRequest {
            spec: Some(spec),
            limit: LIMIT as u32,
            collapse_patterns: true,
            ..SearchRequest::default()
        };
        let response = search.search(request).await.unwrap().into_inner();
        assert_eq!(response.info.unwrap().patterns_waiting, 0);
        let found: Vec<PatternHash> = response
            .rows
            .iter()
            .map(|row| PatternHash(u128::from_str_radix(&row.ranks.as_ref().unwrap().pattern, 16).unwrap()))
            .collect();
        assert_eq!(found.len(), LIMIT);
        assert_eq!(found.iter().collect::<HashSet<_>>().len(), LIMIT, "one row a pattern");
        let value = ndcg(&found, grades);
        println!("{value:.3} {question}");
        sum += value;
    }
    let mean = sum / questions.len() as f64;
    println!("{model}, {} questions: nDCG@{LIMIT} {mean:.4}", questions.len());
    mean
}

#[tokio::test(flavor = "multi_thread")]
async fn questions_find_the_lines_of_incidents() {
    let lines = own_lines(15_000);
    let questions = own_questions(&lines);
    assert!(questions.values().all(|grades| !grades.is_empty()), "each has an answer: {questions:?}");
    check(lines, &questions, [0.52, 0.66]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs shared/data/relevance.tsv and shared/data/vectors_entries.jsonl.gz"]
async fn questions_find_real_lines_judged_relevant() {
    let folder = shared_path("data");
    let mut lines = all_real_lines("vectors_entries.jsonl.gz").unwrap();
    let questions = real_questions(&folder, &lines);
    assert_eq!(questions.len(), 41);
    // Patterns are ranked, so one line per pattern gives the same documents with fewer lines.
    // `cargo xtask soak real` uses all lines.
    if std::env::var_os("SILTSTONE_REAL_LINES").is_none() {
        let mut seen = HashSet::new();
        lines.retain(|line| seen.insert(hash_of(&line.body)));
    }
    check(lines, &questions, [0.525, 0.61]).await;
}
