//! Compares text search with tantivy on the real logs, single-threaded: count and top 10 per query kind, build time, and index size.
//!
//! Both engines index only the bodies, with positions and frequencies, in one in-memory segment. Each result is the best of several runs,
//! averaged over the queries of a kind, in microseconds. The run fails if the counts differ. Run with `--release`. `SILTSTONE_SHARED` names the
//! test data directory.

use anyhow::{Context, bail, ensure};
use bytes::Bytes;
use flate2::read::GzDecoder;
use siltstone_core::{ChunkId, EntryFlags, NamespaceId, Severity, analyze};
use siltstone_format::manifest::{ByteRange, StorageVersion};
use siltstone_format::pack::{PackPatterns, PackReader, PackWriter, StoredChunk};
use siltstone_format::{EntryRef, RowsBuilder};
use siltstone_query::{Expr, Text};
use siltstone_segment::{
    CachedValue, ChunkAccess, ChunkFetcher, ChunkRows, FetchError, Leaf, ScoringTerms, Segment, SegmentBuilder, SegmentFooter, SegmentKey,
    SegmentLeaf, SegmentSource, TimeOrder,
};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use tantivy::collector::{Count, TopDocs};
use tantivy::query::{BooleanQuery, Occur, PhraseQuery, Query, RegexQuery, TermQuery};
use tantivy::schema::{Field, IndexRecordOption, Schema, TextFieldIndexing, TextOptions};
use tantivy::tokenizer::{LowerCaser, SimpleTokenizer, TextAnalyzer};
use tantivy::{Index, IndexWriter, Searcher, TantivyDocument, Term};

/// Runs per query. The fastest is reported.
const ROUNDS: usize = 9;
const LIMIT: usize = 10;
/// Number and length of the prefix queries, which are derived from the term queries.
const PREFIXES: usize = 60;
const PREFIX_CHARS: usize = 3;

struct Line {
    body: Vec<u8>,
    timestamp_ns: i64,
}

struct BenchQuery {
    kind: String,
    expr: Expr,
    terms: Vec<String>,
}

fn main() -> anyhow::Result<()> {
    let shared = siltstone_bench::shared_data()?;
    let lines = read_lines(&shared.join("logs.jsonl.gz"))?;
    let queries = read_queries(&shared.join("text_queries.jsonl"))?;
    let body_bytes: usize = lines.iter().map(|line| line.body.len()).sum();
    let megabytes = body_bytes as f64 / 1e6;
    println!("{} lines, {megabytes:.1} MB of bodies", lines.len());

    let chunks = chunks_of(&lines)?;
    let started = Instant::now();
    let mut builder = SegmentBuilder::new(NamespaceId(1), StorageVersion::NEWEST);
    for (id, chunk) in &chunks {
        builder.add(*id, &chunk.rows, &chunk.offsets)?;
    }
    let segment = builder.finish()?;
    let built = started.elapsed();
    println!("siltstone  {:>9} bytes, built at {:>6.1} MB/s", segment.bytes.len(), megabytes / built.as_secs_f64());
    let cache = Arc::new(CachedSegment { bytes: segment.bytes.into(), values: Mutex::default() });
    let footer = Arc::new(SegmentFooter::open(cache.bytes.slice(segment.footer_at..))?);
    for (name, bytes) in footer.block_bytes() {
        println!("           {bytes:>9} {name}");
    }
    let times = chunks.iter().map(|(id, chunk)| (*id, Arc::from(chunk.rows.timestamps_ns.as_slice()))).collect();
    let stored = stored_chunks(&chunks)?;
    let source = SegmentLeaf::new(Segment::new(Arc::clone(&footer), cache.clone()), Arc::new(Memory { chunks, times, stored }));

    let started = Instant::now();
    let peer = Peer::build(&lines)?;
    println!("tantivy    {:>9} bytes, built at {:>6.1} MB/s", peer.bytes()?, megabytes / started.elapsed().as_secs_f64());

    let mut by_kind: BTreeMap<&str, [Duration; 5]> = BTreeMap::new();
    let mut counts: BTreeMap<&str, u32> = BTreeMap::new();
    for asked in &queries {
        let peer_query = peer.query(asked)?;
        let count = source.count(&asked.expr)?;
        let peer_count = peer.searcher.search(&peer_query, &Count)? as u64;
        ensure!(count == peer_count, "{}: counted {count} rows, but tantivy counted {peer_count}", asked.expr);
        let terms = ScoringTerms::of(&asked.expr);
        let figures = by_kind.entry(&asked.kind).or_default();
        *counts.entry(&asked.kind).or_default() += 1;
        figures[0] += best_of(|| Ok(source.count(&asked.expr)?))?;
        figures[1] += best_of(|| Ok(peer.searcher.search(&peer_query, &Count)?))?;
        figures[2] += best_of(|| {
            let statistics = source.statistics(&terms)?;
            Ok(source.top_k(&asked.expr, &terms, &statistics, LIMIT)?)
        })?;
        figures[3] += best_of(|| Ok(peer.searcher.search(&peer_query, &TopDocs::with_limit(LIMIT).order_by_score())?))?;
        figures[4] += best_of(|| Ok(source.by_time(&asked.expr, TimeOrder::Newest, LIMIT, None)?))?;
    }
    println!(
        "{:8} {:>4} | {:>9} {:>9} {:>7} | {:>9} {:>9} {:>7} | newest",
        "kind", "n", "count µs", "tantivy", "ratio", "top µs", "tantivy", "ratio"
    );
    for (kind, figures) in by_kind {
        let number = counts[kind];
        let [count, peer_count, top, peer_top, newest] = figures.map(|sum| sum.as_secs_f64() * 1e6 / f64::from(number));
        println!(
            "{kind:8} {number:>4} | {count:>9.2} {peer_count:>9.2} {:>6.1}x | {top:>9.2} {peer_top:>9.2} {:>6.1}x | {newest:.2}",
            peer_count / count,
            peer_top / top
        );
    }
    println!("memory after all queries: {} bytes", footer.memory_bytes() + cache.values().values().map(|(_, bytes)| bytes).sum::<usize>());
    Ok(())
}

/// The shortest of several runs.
fn best_of<T, F>(mut run: F) -> anyhow::Result<Duration>
where
    F: FnMut() -> anyhow::Result<T>,
{
    let mut best = Duration::MAX;
    for _ in 0..ROUNDS {
        let started = Instant::now();
        std::hint::black_box(run()?);
        best = best.min(started.elapsed());
    }
    Ok(best)
}

fn read_lines(path: &std::path::Path) -> anyhow::Result<Vec<Line>> {
    let file = File::open(path).with_context(|| format!("failed to open {}", path.display()))?;
    let mut lines = Vec::new();
    for (number, line) in BufReader::new(GzDecoder::new(file)).lines().enumerate() {
        let line: serde_json::Value = serde_json::from_str(&line?)?;
        let time_ms = line["timestamp_ms"].as_i64().unwrap_or(1_700_000_000_000 + number as i64);
        // tantivy's tokenizer does not handle escapes (`\n`, `#012`) or colour codes, so it would produce a different token after each.
        let body = line["body"].as_str().unwrap_or_default().replace(['\\', '\x1b', '#'], "/");
        lines.push(Line { body: body.into(), timestamp_ns: time_ms * 1_000_000 });
    }
    Ok(lines)
}

fn read_queries(path: &std::path::Path) -> anyhow::Result<Vec<BenchQuery>> {
    let mut queries = Vec::new();
    let mut prefixes = BTreeSet::new();
    for line in BufReader::new(File::open(path).with_context(|| format!("failed to open {}", path.display()))?).lines() {
        let line: serde_json::Value = serde_json::from_str(&line?)?;
        let kind = line["kind"].as_str().context("query has no kind")?;
        let terms: Vec<String> = line["terms"].as_array().context("no terms")?.iter().filter_map(|term| Some(term.as_str()?.to_owned())).collect();
        let term = |term: &String| Expr::Text(Text::Term(term.clone()));
        let (name, expr) = match kind {
            "term" => (kind.to_owned(), term(&terms[0])),
            "and" => (format!("and{}", terms.len()), Expr::And(terms.iter().map(term).collect())),
            "or" => (format!("or{}", terms.len()), Expr::Or(terms.iter().map(term).collect())),
            "andnot" => {
                let excluded = terms[1..].iter().map(|word| Expr::Not(Box::new(term(word))));
                (kind.to_owned(), Expr::And(std::iter::once(term(&terms[0])).chain(excluded).collect()))
            }
            "phrase" => (format!("phrase{}", terms.len()), Expr::Text(Text::Phrase(terms.clone()))),
            other => bail!("unknown query kind: {other}"),
        };
        if kind == "term" && terms[0].chars().count() > PREFIX_CHARS {
            prefixes.insert(terms[0].chars().take(PREFIX_CHARS).collect::<String>());
        }
        queries.push(BenchQuery { kind: name, expr, terms });
    }
    let step = (prefixes.len() / PREFIXES).max(1);
    for prefix in prefixes.into_iter().step_by(step).take(PREFIXES) {
        queries.push(BenchQuery { kind: "prefix".to_owned(), expr: Expr::Text(Text::Prefix(prefix.clone())), terms: vec![prefix] });
    }
    Ok(queries)
}

fn chunks_of(lines: &[Line]) -> anyhow::Result<BTreeMap<ChunkId, ChunkRows>> {
    let mut chunks = BTreeMap::new();
    let mut builder = RowsBuilder::new(NamespaceId(1));
    for (number, of_chunk) in (1..).zip(lines.chunks(siltstone_core::CHUNK_ROWS_MAX)) {
        for line in of_chunk {
            builder.push(&EntryRef {
                body: &line.body,
                timestamp_ns: line.timestamp_ns,
                severity: Severity::UNSPECIFIED,
                flags: EntryFlags::default(),
                deployment: "",
                pod: "",
                container: "",
                attributes: &[],
                vectors: &[],
            })?;
        }
        let offsets = (0..of_chunk.len() as u16).collect();
        chunks.insert(ChunkId(number), ChunkRows { rows: Arc::new(builder.finish()), offsets });
    }
    Ok(chunks)
}

/// Writes the chunks to a pack and opens them again.
fn stored_chunks(chunks: &BTreeMap<ChunkId, ChunkRows>) -> anyhow::Result<BTreeMap<ChunkId, Arc<StoredChunk>>> {
    let mut writer = PackWriter::new(NamespaceId(1), StorageVersion::NEWEST);
    chunks.iter().try_for_each(|(id, chunk)| writer.add_chunk(*id, &chunk.rows, &chunk.offsets))?;
    let pack = writer.finish();
    let (footer, bytes) = (pack.footer, Bytes::from(pack.bytes));
    let reader = PackReader::open(&bytes[footer.offset as usize..], &footer, &ByteRange { offset: 0, len: bytes.len() as u32 })?;
    let stored = reader.chunks().iter().map(|entry| {
        let range = entry.range_without_vectors();
        let bytes = bytes.slice(range.offset as usize..range.end() as usize);
        (entry.chunk, Arc::new(StoredChunk::new(reader.namespace(), entry, &PackPatterns::default(), bytes)))
    });
    Ok(stored.collect())
}

/// A segment in memory, with an unbounded cache of decoded values and their sizes.
struct CachedSegment {
    bytes: Bytes,
    values: Mutex<HashMap<SegmentKey, (CachedValue, usize)>>,
}

impl CachedSegment {
    fn values(&self) -> MutexGuard<'_, HashMap<SegmentKey, (CachedValue, usize)>> {
        self.values.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl SegmentSource for CachedSegment {
    fn read(&self, range: Range<u64>) -> Result<Bytes, FetchError> {
        SegmentSource::read(&self.bytes, range)
    }

    fn get(&self, key: &SegmentKey) -> Option<CachedValue> {
        self.values().get(key).map(|(value, _)| Arc::clone(value))
    }

    fn get_or_load(&self, key: SegmentKey, load: &mut dyn FnMut() -> Option<(CachedValue, usize)>) -> Option<CachedValue> {
        self.get(&key).or_else(|| load().map(|loaded| Arc::clone(&self.values().entry(key).or_insert(loaded).0)))
    }
}

/// Columns held in memory, standing in for the pack cache.
struct Memory {
    chunks: BTreeMap<ChunkId, ChunkRows>,
    times: BTreeMap<ChunkId, Arc<[i64]>>,
    stored: BTreeMap<ChunkId, Arc<StoredChunk>>,
}

impl ChunkFetcher for Memory {
    fn timestamps(&self, chunk: ChunkId) -> Result<Arc<[i64]>, FetchError> {
        Ok(Arc::clone(&self.times[&chunk]))
    }

    fn rows(&self, chunk: ChunkId) -> Result<ChunkRows, FetchError> {
        Ok(self.chunks[&chunk].clone())
    }

    fn stored(&self, chunk: ChunkId, _: ChunkAccess) -> Result<Arc<StoredChunk>, FetchError> {
        Ok(Arc::clone(&self.stored[&chunk]))
    }
}

/// The same bodies in tantivy.
struct Peer {
    index: Index,
    searcher: Searcher,
    body: Field,
}

impl Peer {
    fn build(lines: &[Line]) -> anyhow::Result<Self> {
        let mut schema = Schema::builder();
        let indexing = TextFieldIndexing::default().set_tokenizer("log").set_index_option(IndexRecordOption::WithFreqsAndPositions);
        let body = schema.add_text_field("body", TextOptions::default().set_indexing_options(indexing));
        let index = Index::create_in_ram(schema.build());
        index.tokenizers().register("log", TextAnalyzer::builder(SimpleTokenizer::default()).filter(LowerCaser).build());
        let mut writer: IndexWriter = index.writer_with_num_threads(1, 1 << 30)?;
        for line in lines {
            let mut document = TantivyDocument::default();
            document.add_text(body, str::from_utf8(&line.body)?);
            writer.add_document(document)?;
        }
        writer.commit()?;
        let segments = index.searchable_segment_ids()?;
        if segments.len() > 1 {
            writer.merge(&segments).wait()?;
        }
        writer.wait_merging_threads()?;
        let searcher = index.reader()?.searcher();
        Ok(Self { index, searcher, body })
    }

    /// Returns the size of the single segment.
    fn bytes(&self) -> anyhow::Result<u64> {
        let usage = self.searcher.space_usage()?;
        ensure!(self.index.searchable_segment_ids()?.len() == 1, "the tantivy index must have exactly one segment");
        Ok(usage.total().get_bytes())
    }

    fn query(&self, asked: &BenchQuery) -> anyhow::Result<Box<dyn Query>> {
        let term = |term: &String| Term::from_field_text(self.body, term);
        let term_query = |word: &String| -> Box<dyn Query> { Box::new(TermQuery::new(term(word), IndexRecordOption::WithFreqs)) };
        let with = |occur: Occur| asked.terms.iter().map(|word| (occur, term_query(word))).collect::<Vec<_>>();
        Ok(match &asked.expr {
            Expr::Text(Text::Term(word)) => term_query(word),
            Expr::Text(Text::Phrase(words)) => Box::new(PhraseQuery::new(words.iter().map(term).collect())),
            Expr::Text(Text::Prefix(prefix)) => Box::new(RegexQuery::from_pattern(&format!("{prefix}.*"), self.body)?),
            Expr::Or(_) => Box::new(BooleanQuery::new(with(Occur::Should))),
            Expr::And(_) if asked.kind == "andnot" => {
                let mut clauses = with(Occur::MustNot);
                clauses[0].0 = Occur::Must;
                Box::new(BooleanQuery::new(clauses))
            }
            Expr::And(_) => Box::new(BooleanQuery::new(with(Occur::Must))),
            other => bail!("query has no tantivy equivalent: {other}"),
        })
    }
}

/// Equal counts show that both analyzers agree on the corpus. Check that again when the analyzer version changes.
const _: () = assert!(analyze::ANALYZER_VERSION == 2, "compare the analyzers again");
