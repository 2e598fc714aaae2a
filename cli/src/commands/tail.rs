//! `siltstone tail`: streams entries as they arrive, and resumes after a server restart.

use super::query::suggest_namespaces;
use super::spec_of;
use crate::args::{Output, TailArgs};
use crate::client::{Client, connect, try_connect};
use crate::failure::Failure;
use crate::output::table::{Table, TableItem};
use crate::output::{self, Screen};
use siltstone_core::{Clock, ErrorKind};
use siltstone_proto::v1::{ExplainRequest, Order, QuerySpec, Row, SearchRequest, TailRequest, TailResponse};
use std::collections::BTreeMap;
use std::time::Duration;
use tonic::{Code, Status, Streaming};

/// How late an entry may arrive relative to others with the same timestamp. After a reconnect, this window is
/// searched again.
const LATE_NS: i64 = 60_000_000_000;

/// Maximum number of rows per response.
const LIMIT_MAX: u32 = 10_000;

/// Interval between attempts to reconnect to an unavailable server.
const PAUSE: Duration = Duration::from_millis(500);

pub(crate) async fn tail(args: &TailArgs, clock: &dyn Clock, screen: &mut Screen) -> Result<(), Failure> {
    super::hint_if_logql(&args.query.selection.query, screen);
    let output = args.rows.output(args.query.output)?;
    let table = Table::new(screen.style, args.query.namespace_count(), args.rows.fields.clone());
    let spec = QuerySpec { highlight: screen.shows_highlights(output), ..spec_of(&args.query, clock)? };
    let client = connect(&args.query.server).await?;
    let request = TailRequest { spec: Some(spec.clone()), backlog: args.backlog };
    let mut stream = client.search().tail(request).await?.into_inner();
    if output.is_tabular() {
        // Tail responses carry no hints about the query, so get them from an explain request.
        let mut explained = client
            .search()
            .explain(ExplainRequest { spec: Some(spec.clone()), analyze: false })
            .await?
            .into_inner();
        suggest_namespaces(&client, output, explained.info.as_mut()).await;
        explained.info.iter().for_each(|info| output::remarks(screen, info));
    }
    output::rows::print_header(screen, output, &table, &[])?;
    screen.flush()?;
    let mut shower = TailPrinter { screen, output, table, shown: ShownRows::new(clock.now_ns()) };
    let mut has_begun = args.backlog == 0;
    // Use one listener for the whole loop: a new one would miss a Ctrl-C that arrived while entries were
    // being printed.
    let mut interrupted = std::pin::pin!(tokio::signal::ctrl_c());
    loop {
        let frame = tokio::select! {
            frame = stream.message() => frame,
            _ = &mut interrupted => return Ok(()),
        };
        let reason = match frame {
            Ok(Some(frame)) => {
                // The backlog arrives first, in a single message.
                if !std::mem::replace(&mut has_begun, true) {
                    shower.shown.begin(&frame.rows, args.backlog);
                }
                shower.show(&frame.rows, frame.dropped)?;
                continue;
            }
            Ok(None) => "it is shutting down".to_owned(),
            Err(status) if is_unavailable(&status) => status.message().to_owned(),
            // The server ends a stream when its token expires. If the current token is rejected too, resuming
            // fails.
            Err(status) if status.code() == Code::Unauthenticated => {
                // The first stream already waited for the commit token, and the server may have restarted
                // since.
                let spec = QuerySpec { min_commit: String::new(), ..spec.clone() };
                stream = tokio::select! {
                    again = resume(args, &spec, &mut shower) => again?,
                    _ = &mut interrupted => return Ok(()),
                };
                continue;
            }
            Err(status) => return Err(status.into()),
        };
        shower.screen.note(&format!(
            "note: the server is unavailable ({}); the tail will resume when it is back",
            output::printable(reason.as_bytes())
        ));
        // After a restart, earlier acknowledged writes are either visible or never will be, so drop the
        // commit token.
        let spec = QuerySpec { min_commit: String::new(), ..spec.clone() };
        stream = tokio::select! {
            again = resume(args, &spec, &mut shower) => again?,
            _ = &mut interrupted => return Ok(()),
        };
    }
}

/// Reconnects as soon as the server is available, and shows the entries that arrived in the meantime.
async fn resume(
    args: &TailArgs,
    spec: &QuerySpec,
    shower: &mut TailPrinter<'_>,
) -> Result<Streaming<TailResponse>, Failure> {
    loop {
        match missed(args, spec, &shower.shown).await? {
            Some((stream, mut rows)) => {
                if rows.len() as u32 == LIMIT_MAX
                    && rows.last().is_some_and(|oldest| !shower.shown.rows.contains_key(&oldest.address))
                {
                    shower.screen.note(&format!(
                        "note: more than {} entries arrived while disconnected; the oldest are omitted",
                        output::grouped(LIMIT_MAX.into())
                    ));
                }
                rows.reverse();
                shower.show(&rows, 0)?;
                return Ok(stream);
            }
            None => tokio::time::sleep(PAUSE).await,
        }
    }
}

/// Opens a new tail and fetches the newest entries since the last one shown. The tail is opened first so that
/// there is no gap between the two. Returns `None` while the server is unavailable.
async fn missed(
    args: &TailArgs,
    spec: &QuerySpec,
    shown: &ShownRows,
) -> Result<Option<(Streaming<TailResponse>, Vec<Row>)>, Failure> {
    let client: Client = match try_connect(&args.query.server).await {
        Ok(client) => client,
        Err(error) if matches!(error.kind(), ErrorKind::Unavailable) => return Ok(None),
        Err(error) => return Err(error.into()),
    };
    let missed = QuerySpec { start_ns: spec.start_ns.max(Some(shown.since_ns())), ..spec.clone() };
    let request = SearchRequest {
        spec: Some(missed),
        limit: LIMIT_MAX,
        order: Order::Newest.into(),
        ..SearchRequest::default()
    };
    let calls = async {
        let stream =
            client.search().tail(TailRequest { spec: Some(spec.clone()), backlog: 0 }).await?.into_inner();
        Ok((stream, client.search().search(request).await?.into_inner().rows))
    };
    match calls.await {
        Ok(found) => Ok(Some(found)),
        Err(status) if is_unavailable(&status) => Ok(None),
        Err(status) => Err(status.into()),
    }
}

/// Whether a request failed because the server is unreachable or temporarily unavailable. A status sent by
/// the server has no transport error as its source.
pub(super) fn is_unavailable(status: &Status) -> bool {
    status.code() == Code::Unavailable || std::error::Error::source(status).is_some()
}

/// Prints rows, skipping duplicates.
struct TailPrinter<'s> {
    screen: &'s mut Screen,
    output: Output,
    table: Table,
    shown: ShownRows,
}

impl TailPrinter<'_> {
    fn show(&mut self, rows: &[Row], dropped: u64) -> Result<(), Failure> {
        let new: Vec<TableItem<'_>> =
            rows.iter().filter(|row| self.shown.is_new(row)).map(TableItem::Row).collect();
        // A single entry must not push all others off the screen.
        let height = self.screen.style.height / 4;
        output::rows::print(self.screen, self.output, &mut self.table, &new, height)?;
        if dropped > 0 {
            self.screen.note(&format!(
                "{} dropped: the output is being read too slowly",
                output::counted(dropped, "entry", "entries")
            ));
        }
        self.screen.flush()
    }
}

/// The rows already shown that could be received again.
struct ShownRows {
    /// Entries that predate the tail were shown if their timestamp is at least this.
    first_ns: i64,
    /// Timestamps of the most recent rows, by address.
    rows: BTreeMap<u64, i64>,
}

impl ShownRows {
    /// Creates the state for a tail that starts now.
    const fn new(now_ns: i64) -> Self {
        Self { first_ns: now_ns, rows: BTreeMap::new() }
    }

    /// Records the initial rows, of which `backlog` were requested.
    fn begin(&mut self, rows: &[Row], backlog: u32) {
        let is_all = rows.len() < backlog as usize;
        let oldest_ns = rows.iter().map(|row| row.timestamp_ns).min();
        self.first_ns =
            oldest_ns.filter(|_| !is_all).map_or(i64::MIN, |oldest_ns| oldest_ns.saturating_add(1));
    }

    /// Marks a row as shown, and returns whether it is new.
    fn is_new(&mut self, row: &Row) -> bool {
        let is_new = self.rows.insert(row.address, row.timestamp_ns).is_none();
        if self.rows.len() > LIMIT_MAX as usize {
            self.rows.pop_first();
        }
        is_new
    }

    /// Returns the earliest timestamp from which rows may have been missed.
    fn since_ns(&self) -> i64 {
        let earliest_ns =
            self.rows.values().min().map_or(i64::MIN, |time_ns| time_ns.saturating_sub(LATE_NS));
        self.first_ns.max(earliest_ns)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rows(times: impl IntoIterator<Item = i64>) -> Vec<Row> {
        times
            .into_iter()
            .map(|time| Row { address: time as u64, timestamp_ns: time * LATE_NS, ..Row::default() })
            .collect()
    }

    #[test]
    fn tail_queries_missed_rows_after_reconnect() {
        let mut shown = ShownRows::new(70 * LATE_NS);
        assert_eq!(shown.since_ns(), 70 * LATE_NS, "without a backlog nothing older is wanted");
        let backlog = rows([10, 11, 12]);
        shown.begin(&backlog, 3);
        assert!(backlog.iter().all(|row| shown.is_new(row)));
        assert_eq!(shown.since_ns(), 10 * LATE_NS + 1, "what was there before and was not wanted stays out");
        assert_eq!(rows([12, 13]).iter().map(|row| shown.is_new(row)).collect::<Vec<_>>(), [false, true]);
        shown.begin(&backlog, 4);
        assert_eq!(shown.since_ns(), 9 * LATE_NS, "all that was there was shown: others may come late");
        shown.begin(&[], 4);
        assert_eq!(
            ShownRows { rows: BTreeMap::new(), ..shown }.since_ns(),
            i64::MIN,
            "nothing matched so far"
        );
    }

    #[test]
    fn only_the_last_rows_are_remembered() {
        let mut shown = ShownRows::new(0);
        rows(0..20_000).iter().for_each(|row| assert!(shown.is_new(row)));
        assert_eq!((shown.rows.len(), shown.since_ns()), (10_000, 9_999 * LATE_NS));
    }
}
