//! `siltstone demo`: imports generated logs, prints the suspect of an incident in them, and keeps serving.

use super::dev;
use super::import::{
    ImportProgress, ImportRetryPolicy, SERVER_WAIT_TIMEOUT, SendOptions, SourceResult, StopSignal,
    WriteTotals, connect_with_retries, send_source,
};
use crate::args::{DemoArgs, DevArgs, ServerArgs, TokenArgs};
use crate::client::Client;
use crate::failure::Failure;
use crate::output::{self, Screen, counted, time_text};
use siltstone_core::Clock;
use siltstone_import::{ImportOptions, ImportSource, Input};
use siltstone_loggen::{Config, Generator, Incident, LogEntry};
use siltstone_node::Process;
use siltstone_proto::v1::{ChangesRequest, CountRequest, QuerySpec, SettleRequest};
use std::io::Write;
use std::path::{Path, PathBuf};

/// Seed for the generated cluster and day of logs.
const SEED: u64 = 20;

/// The sample file is written in pieces of about this many bytes.
const WRITE_BYTES: usize = 1 << 20;

/// Commands that the demo suggests. `cargo xtask test` runs the same kinds of queries on the demo binary.
const EXAMPLES: [&str; 4] = [
    "patterns -n shop 'severity>=error'",
    "search -n shop 'why can checkout not reach the database?'",
    "trace --query 'deployment:checkout severity:error status>=500'",
    "import FILE --namespace NAME",
];

/// The sample logs are generated up to 2026-06-01T00:00:00Z and then shifted, so that the demo has the same
/// events at any time of day.
const END_MS: i64 = 1_780_272_000_000;

const MINUTE_MS: i64 = 60_000;
const HOUR_MS: i64 = 60 * MINUTE_MS;

/// The file in the data directory that records when its sample logs end.
const END_FILE: &str = "sample-end";

pub(crate) async fn demo(args: &DemoArgs, clock: &dyn Clock, screen: &mut Screen) -> Result<(), Failure> {
    let requested_ms =
        super::time_of("--end", args.end.as_deref(), clock.now_ns())?.map(|end_ns| end_ns / 1_000_000);
    let running = dev::start(&DevArgs::new(args.data.clone(), args.listen)).await?;
    let (outcome, is_stopped) = tokio::select! {
        outcome = show(args, requested_ms, &running, clock, screen) => (outcome, false),
        _ = siltstone_node::wait_for_stop_signal() => (Ok(()), true),
    };
    if outcome.is_err() || args.once || is_stopped {
        running.shutdown().await;
        return outcome;
    }
    screen.flush()?;
    dev::until_stopped(running).await
}

/// Returns when the sample logs end. A data directory keeps the time of its first run, so that a second run
/// imports no duplicates.
fn end_ms_of(args: &DemoArgs, requested_ms: Option<i64>, now_ms: i64) -> Result<i64, Failure> {
    let path = args.data.join(END_FILE);
    let recorded =
        std::fs::read_to_string(&path).ok().and_then(|text| siltstone_query::parse_time(text.trim(), 0).ok());
    // Earlier versions did not shift the logs, and wrote no such file.
    let recorded_ms =
        recorded.map(|end_ns| end_ns / 1_000_000).or_else(|| sample_path(args).exists().then_some(END_MS));
    let end_ms = recorded_ms.or(requested_ms).unwrap_or(now_ms - now_ms % MINUTE_MS);
    let end = time_text(end_ms * 1_000_000, 3);
    if requested_ms.is_some_and(|requested_ms| requested_ms != end_ms) {
        return Err(Failure::usage(format!(
            "the sample logs in {} end at {end}; omit --end, or use another --data",
            args.data.display()
        )));
    }
    std::fs::write(&path, end)
        .map_err(|error| Failure::failed(format!("failed to write {}: {error}", path.display())))?;
    Ok(end_ms)
}

fn sample_path(args: &DemoArgs) -> PathBuf {
    args.data.join(format!("sample-{}.ndjson", args.lines))
}

async fn show(
    args: &DemoArgs,
    requested_ms: Option<i64>,
    running: &Process,
    clock: &dyn Clock,
    screen: &mut Screen,
) -> Result<(), Failure> {
    let server = ServerArgs {
        server: running.grpc.to_string(),
        ca: None,
        caller: TokenArgs::default(),
        certificate: None,
    };
    let shell = Shell::new(running);
    let client = connect_with_retries(&server).await?;
    let end_ms = end_ms_of(args, requested_ms, clock.now_ns() / 1_000_000)?;
    let generator = Generator::new(&Config::day(SEED, args.lines, END_MS)).shifted(end_ms - END_MS);
    let incidents = generator.incidents();
    let Some(incident) =
        incidents.iter().find(|incident| incident.name.contains("postgres")).or(incidents.first())
    else {
        return Err(Failure::failed("the sample logs contain no incident"));
    };
    screen.line(&format!("data     {}   (delete it to start over)", args.data.display()))?;
    screen.line(&format!("server   gRPC {}, OTLP over HTTP {}", running.grpc, running.http))?;
    fill(args, generator, &client, screen).await?;
    screen.line(&format!("time     the 24 hours up to {}", time_text(end_ms * 1_000_000, 0)))?;
    screen.line("")?;
    screen.line(&format!("{} {}", screen.paint("1", "Incident:"), incident.title))?;
    screen.flush()?;

    // The incident supplies only the hour. The suspect comes from the same query as in the web UI.
    let hour_ns = hour_of(incident, end_ms);
    let [since, until] = hour_ns.map(|time_ns| time_text(time_ns, 0));
    let spec =
        QuerySpec { namespaces: vec!["*".to_owned()], end_ns: Some(hour_ns[1]), ..QuerySpec::default() };
    let request =
        ChangesRequest { spec: Some(spec), new_since_ns: Some(hour_ns[0]), ..ChangesRequest::default() };
    let changes = client.search().changes(request).await?.into_inner();
    screen.line(&format!("$ {}", shell.command(&format!("changes --since {since} --until {until}"))))?;
    output::changes::suspects(screen, &changes, 1)?;

    if args.once {
        screen.line(&screen.paint("1", "Restart the server, then open the incident in a browser:"))?;
        let data = quoted(&args.data.to_string_lossy());
        screen.line(&format!("  {} dev --data {data} --listen {}", shell.program, running.grpc))?;
    } else {
        screen.line(&screen.paint("1", "Open the incident in a browser (Ctrl-C stops the server):"))?;
    }
    // Without `namespace`, the UI selects only the largest one, which does not contain the cause. The `*` is
    // escaped so that terminals treat it as part of the link.
    screen.line(&format!(
        "  http://{}/?view=changes&since={since}&until={until}&namespace=%2A",
        running.http
    ))?;
    screen.line("")?;
    screen.line(&screen.paint("1", "Try in another terminal:"))?;
    for example in EXAMPLES {
        screen.line(&format!("  {}", shell.command(example)))?;
    }
    screen.flush()
}

/// Returns the start and end, in nanoseconds, of the hour in which an incident peaks, counting whole hours
/// back from the end of the logs.
fn hour_of(incident: &Incident, end_ms: i64) -> [i64; 2] {
    let hours_before = (end_ms - incident.start_ms.midpoint(incident.end_ms)) / HOUR_MS;
    [hours_before + 1, hours_before].map(|hours| (end_ms - hours * HOUR_MS).saturating_mul(1_000_000))
}

/// Imports the sample logs unless they are already present. Repeating the import would be harmless; the count
/// check only saves time.
async fn fill(
    args: &DemoArgs,
    generator: Generator,
    client: &Client,
    screen: &mut Screen,
) -> Result<(), Failure> {
    let found = rows_there(client).await?;
    if found >= args.lines {
        return screen.line(&format!("found    {} from an earlier run", counted(found, "entry", "entries")));
    }
    let path = sample_path(args);
    let file = path.clone();
    screen.line(&format!(
        "sample   {} covering one day of a Kubernetes cluster, written to {}",
        counted(args.lines, "line", "lines"),
        path.display()
    ))?;
    screen.flush()?;
    let written = tokio::task::spawn_blocking(move || write_sample(generator, &file)).await;
    written.map_err(|error| Failure::failed(format!("failed to write the sample logs: {error}")))??;
    let name = path.display().to_string();
    let source = tokio::task::spawn_blocking(move || {
        let mut progress = ImportProgress::new(&name);
        let opened = ImportSource::open(Input::File(path), &ImportOptions::default(), &mut |hashed| {
            progress.hashed(&hashed)
        });
        opened.map(|source| (source, progress))
    });
    let opened =
        source.await.map_err(|error| Failure::failed(format!("failed to read the sample logs: {error}")))?;
    let (source, progress) = opened.map_err(|error| Failure::failed(error.to_string()))?;
    let started = std::time::Instant::now();
    let mut sent = WriteTotals::default();
    let retry_policy = ImportRetryPolicy(SERVER_WAIT_TIMEOUT);
    let way = SendOptions {
        client: client.clone(),
        in_flight: 32,
        retry_policy,
        stop: StopSignal::default(),
        replaces_shards: false,
    };
    let SourceResult { read: summary, failure, .. } =
        send_source(&way, source, None, progress, &mut sent).await;
    if let Some(failure) = failure {
        return Err(failure);
    }
    client.admin().settle(SettleRequest {}).await?;
    let seconds = started.elapsed().as_secs_f64();
    screen.line(&format!(
        "import   {} ({:.1} MB of bodies) in {seconds:.1} s, sealed and indexed: {:.0} entries/s, {:.1} MB/s",
        counted(sent.accepted + sent.duplicates, "entry", "entries"),
        summary.body_bytes as f64 / 1e6,
        summary.entries as f64 / seconds,
        summary.body_bytes as f64 / 1e6 / seconds,
    ))
}

async fn rows_there(client: &Client) -> Result<u64, Failure> {
    let status = client.admin().status(siltstone_proto::v1::StatusRequest {}).await?.into_inner();
    let namespaces: Vec<String> = status.namespaces.into_iter().map(|namespace| namespace.name).collect();
    if namespaces.is_empty() {
        return Ok(0);
    }
    let spec = QuerySpec { namespaces, ..QuerySpec::default() };
    Ok(client.search().count(CountRequest { spec: Some(spec) }).await?.into_inner().count)
}

fn write_sample(mut generator: Generator, path: &Path) -> Result<(), Failure> {
    let failed = |error: std::io::Error| {
        Failure::failed(format!("failed to write the sample logs to {}: {error}", path.display()))
    };
    let partial = PathBuf::from(format!("{}.partial", path.display()));
    let mut file = std::fs::File::create(&partial).map_err(failed)?;
    let (mut entry, mut bytes) = (LogEntry::default(), Vec::with_capacity(WRITE_BYTES * 2));
    while generator.next_into(&mut entry) {
        entry.write_ndjson(&mut bytes);
        if bytes.len() >= WRITE_BYTES {
            file.write_all(&bytes).map_err(failed)?;
            bytes.clear();
        }
    }
    file.write_all(&bytes).map_err(failed)?;
    std::fs::rename(&partial, path).map_err(failed)
}

/// Formats commands so that they work when pasted into another terminal in the same directory.
struct Shell {
    program: String,
    /// The `--server` flag, or empty if the server is at the default address.
    at: String,
}

impl Shell {
    fn new(running: &Process) -> Self {
        let at =
            if running.grpc.port() == 7070 { String::new() } else { format!(" --server {}", running.grpc) };
        // `cargo run` invokes the binary by path, and it may not be installed anywhere else.
        Self {
            program: std::env::args_os()
                .next()
                .map_or_else(|| "siltstone".to_owned(), |path| quoted(&path.to_string_lossy())),
            at,
        }
    }

    fn command(&self, arguments: &str) -> String {
        format!("{} {arguments}{}", self.program, self.at)
    }
}

/// Quotes a word for the shell if necessary.
fn quoted(word: &str) -> String {
    let is_plain = word.chars().all(|char| char.is_alphanumeric() || "/._-+".contains(char));
    if is_plain { word.to_owned() } else { format!("'{}'", word.replace('\'', r"'\''")) }
}

#[cfg(test)]
mod tests {
    use super::quoted;

    #[test]
    fn any_path_is_quoted_for_pasting() {
        assert_eq!(quoted("target/release/siltstone-demo"), "target/release/siltstone-demo");
        assert_eq!(quoted("/my logs/it's/siltstone"), r"'/my logs/it'\''s/siltstone'");
    }
}
