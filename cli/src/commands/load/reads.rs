//! The queries of a load test, mixed by weight in a deterministic order.

use crate::client::Client;
use crate::failure::Failure;
use serde::Deserialize;
use siltstone_proto::v1::{
    CountRequest, HistogramRequest, Order, PatternsRequest, QuerySpec, SearchRequest, VectorQuery,
};
use siltstone_query::{ParseOptions, parse, parse_time, question_words};
use std::io::Read as _;
use std::num::NonZeroU32;
use std::path::Path;
use tonic::Status;

const FILE_BYTES_MAX: u64 = 64 << 20;

/// 2^64 divided by the golden ratio. Its multiples are evenly spread, so even a short step matches the file's
/// mix.
const PHASE_STEP: u64 = 0x9e37_79b9_7f4a_7c15;

/// A line of the file.
#[derive(Deserialize, Clone, Default)]
#[serde(default, deny_unknown_fields)]
struct Read {
    query: String,
    call: Call,
    namespaces: Vec<String>,
    since: Option<String>,
    until: Option<String>,
    vector: Option<Vec<f32>>,
    recall: Option<f32>,
    /// 0 uses the server's default.
    limit: u32,
    order: Option<RowOrder>,
    weight: Option<NonZeroU32>,
}

#[derive(Deserialize, Clone, Copy, Default)]
#[serde(rename_all = "lowercase")]
enum Call {
    #[default]
    Search,
    Count,
    Histogram,
    Patterns,
}

#[derive(Deserialize, Clone, Copy)]
#[serde(rename_all = "lowercase")]
enum RowOrder {
    Best,
    Newest,
}

/// A query, the cumulative weight up to it, and how often it was sent.
struct WeightedRead {
    read: Read,
    weights: u64,
    sent: usize,
}

pub(super) struct ReadLoad {
    lines: Vec<WeightedRead>,
    weights: u64,
    namespaces: Vec<String>,
    phase: u64,
}

impl ReadLoad {
    pub(super) fn open(path: &Path, namespaces: &[String], now_ns: i64) -> Result<Self, Failure> {
        let mut text = String::new();
        let read = match std::fs::File::open(path)
            .and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_string(&mut text))
        {
            Ok(bytes) if bytes as u64 > FILE_BYTES_MAX => {
                Err(format!("the file is larger than {} MiB", FILE_BYTES_MAX >> 20))
            }
            Ok(_) => Self::parse(&text, namespaces, now_ns),
            Err(error) => Err(error.to_string()),
        };
        read.map_err(|reason| Failure::usage(format!("invalid --reads {}: {reason}", path.display())))
    }

    fn parse(text: &str, namespaces: &[String], now_ns: i64) -> Result<Self, String> {
        let (mut lines, mut weights) = (Vec::new(), 0);
        for (number, line) in (1..)
            .zip(text.lines().map(str::trim))
            .filter(|(_, line)| !line.is_empty() && !line.starts_with('#'))
        {
            let read = Read::parse(line, now_ns).map_err(|reason| format!("line {number}: {reason}"))?;
            if read.namespaces.is_empty() && namespaces.is_empty() {
                return Err(format!(
                    "line {number}: the query has no namespaces; specify one with --namespace"
                ));
            }
            weights += u64::from(read.weight.map_or(1, NonZeroU32::get));
            lines.push(WeightedRead { read, weights, sent: 0 });
        }
        if lines.is_empty() {
            return Err("the file contains no queries".to_owned());
        }
        Ok(Self { lines, weights, namespaces: namespaces.to_vec(), phase: 0 })
    }

    fn next_read(&mut self) -> Read {
        self.phase = self.phase.wrapping_add(PHASE_STEP);
        let point = ((u128::from(self.phase) * u128::from(self.weights)) >> 64) as u64;
        let at = self.lines.partition_point(|line| line.weights <= point);
        let line = &mut self.lines[at];
        line.sent += 1;
        let mut read = line.read.clone();
        if read.namespaces.is_empty() {
            read.namespaces.push(self.namespaces[(at + line.sent) % self.namespaces.len()].clone());
        }
        read
    }

    pub(super) fn next_call(
        &mut self,
        client: &Client,
        now_ns: i64,
    ) -> impl Future<Output = Result<(), Status>> + use<> {
        let Read { query, call, namespaces, since, until, vector, recall, limit, order, .. } =
            self.next_read();
        let vector = vector.map(|values| VectorQuery { values, recall, ..VectorQuery::default() });
        let [start_ns, end_ns] = [since, until].map(|time| parse_time(&time?, now_ns).ok());
        let (mut search, spec) = (
            client.search(),
            Some(QuerySpec { namespaces, query, start_ns, end_ns, vector, ..QuerySpec::default() }),
        );
        let order = match order {
            None => Order::Unspecified,
            Some(RowOrder::Best) => Order::Best,
            Some(RowOrder::Newest) => Order::Newest,
        };
        async move {
            let info = match call {
                Call::Search => {
                    search
                        .search(SearchRequest {
                            spec,
                            limit,
                            order: order.into(),
                            ..SearchRequest::default()
                        })
                        .await?
                        .into_inner()
                        .info
                }
                Call::Count => search.count(CountRequest { spec }).await?.into_inner().info,
                Call::Histogram => {
                    search.histogram(HistogramRequest { spec, step_ns: 0 }).await?.into_inner().info
                }
                Call::Patterns => {
                    search
                        .patterns(PatternsRequest { spec, limit, group: false, rank_by_bytes: false })
                        .await?
                        .into_inner()
                        .info
                }
            };
            // A query on a misspelled namespace costs nothing, and would inflate the result.
            let unknown = info.and_then(|mut info| info.unknown_namespaces.pop());
            unknown.map_or(Ok(()), |name| Err(Status::not_found(format!("there is no namespace {name:?}"))))
        }
    }
}

impl Read {
    fn parse(line: &str, now_ns: i64) -> Result<Self, String> {
        let read = match line.starts_with('{') {
            true => serde_json::from_str(line).map_err(|error| error.to_string())?,
            false => Self { query: line.to_owned(), ..Self::default() },
        };
        for (key, time) in [("since", &read.since), ("until", &read.until)] {
            time.as_ref()
                .map(|time| parse_time(time, now_ns))
                .transpose()
                .map_err(|error| format!("{key}: {error}"))?;
        }
        if !read.query.trim().is_empty() && question_words(&read.query).is_none() {
            parse(&read.query, &ParseOptions { now_ns }).map_err(|error| error.render())?;
        }
        Ok(read)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn queries_follow_weights_and_namespaces_rotate() {
        let text = "# a remark\ntimeout\n\n{\"call\": \"count\", \"namespaces\": [\"bank\"], \"weight\": 4}";
        let mut reads = ReadLoad::parse(text, &["a".to_owned(), "b".to_owned()], 0).unwrap();
        let queried: Vec<String> = (0..100).flat_map(|_| reads.next_read().namespaces).collect();
        for (name, share) in [("a", 10), ("b", 10), ("bank", 80)] {
            assert!(
                queried.iter().filter(|queried| *queried == name).count().abs_diff(share) <= 2,
                "{name}: {queried:?}"
            );
        }
    }

    #[test]
    fn invalid_line_is_named() {
        for line in [
            "(open",
            "{",
            r#"{"call": "tail"}"#,
            r#"{"weight": 0}"#,
            r#"{"since": "soon"}"#,
            r#"{"qurey": "x"}"#,
        ] {
            let error = ReadLoad::parse(&format!("fine\n{line}"), &["shop".to_owned()], 0).err();
            assert!(error.is_some_and(|reason| reason.starts_with("line 2: ")), "{line}");
        }
        assert!(ReadLoad::parse("fine", &[], 0).is_err() && ReadLoad::parse("\n", &[], 0).is_err());
    }
}
