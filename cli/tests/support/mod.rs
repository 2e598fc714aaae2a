//! Runs the `siltstone` binary as a server or as a command, and sends requests to it.

pub(crate) mod cgroup;
pub(crate) mod group;
pub(crate) mod indexers;
mod proxy;
pub(crate) mod vectors;

pub(crate) use siltstone_testkit_system::process::{Process, Signal, WAIT_TIMEOUT, command};

use siltstone_proto::v1::admin_client::AdminClient;
use siltstone_proto::v1::search_client::SearchClient;
use siltstone_proto::v1::{CountRequest, Order, QuerySpec, Row, SearchRequest, SettleRequest};
use std::fmt::Display;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream, ToSocketAddrs};
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::time::{Duration, Instant};
use tonic::transport::Channel;

pub(crate) const SILTSTONE: &str = env!("CARGO_BIN_EXE_siltstone");

/// The path of something that `xtask/scripts/test-tools.sh` installs.
pub(crate) fn tool(name: &str) -> PathBuf {
    std::env::var_os("SILTSTONE_TOOLS")
        .map_or_else(|| Path::new(env!("CARGO_MANIFEST_DIR")).join("../target/tools"), PathBuf::from)
        .join(name)
}

/// Waits until a condition holds.
pub(crate) fn wait_until(what: &str, mut holds: impl FnMut() -> bool) {
    let begun = Instant::now();
    loop {
        let attempted = Instant::now();
        if holds() {
            return;
        }
        assert!(begun.elapsed() < WAIT_TIMEOUT, "timed out: {what}");
        // Many conditions start a process, and must leave CPU time to the work that they wait for.
        let pause = 2 * attempted.elapsed();
        std::thread::sleep(pause.clamp(Duration::from_millis(5), Duration::from_millis(100)));
    }
}

/// Repeats an attempt until it succeeds, and returns its result. A timeout reports the last error.
pub(crate) async fn retry<T, E: Display>(mut attempt: impl AsyncFnMut() -> Result<T, E>) -> T {
    let begun = Instant::now();
    loop {
        match attempt().await {
            Ok(result) => return result,
            Err(error) => assert!(begun.elapsed() < WAIT_TIMEOUT, "timed out: {error}"),
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

/// Like [`wait_until`], for an asynchronous condition.
pub(crate) async fn eventually(what: &str, mut holds: impl AsyncFnMut() -> bool) {
    retry(async || holds().await.then_some(()).ok_or(what)).await;
}

/// Returns a `siltstone` command.
pub(crate) fn siltstone(args: &[&str]) -> Command {
    let mut command = command(SILTSTONE);
    command.args(args);
    command
}

/// Returns the `siltstone dev` command for a directory and free ports.
pub(crate) fn dev(data: &Path, extra: &[&str]) -> Command {
    let mut command = siltstone(&["dev", "--listen", "127.0.0.1:0", "--data"]);
    command.arg(data).args(extra);
    command
}

/// A running `siltstone dev` or `siltstone indexer`.
pub(crate) struct Server {
    pub(crate) process: Process,
    pub(crate) grpc: SocketAddr,
    pub(crate) http: SocketAddr,
}

impl Server {
    /// Starts on a directory and waits until it is ready.
    pub(crate) fn start(data: &Path, extra: &[&str]) -> Self {
        Self::spawn(&mut dev(data, extra))
    }

    /// Like [`start`](Self::start), with environment variables.
    pub(crate) fn start_with(data: &Path, extra: &[&str], variables: &[(&str, &str)]) -> Self {
        Self::spawn(dev(data, extra).envs(variables.iter().copied()))
    }

    pub(crate) fn spawn(command: &mut Command) -> Self {
        let process = Process::serve(command);
        assert!(process.ready.starts_with("siltstone ready "), "the ready line is {:?}", process.ready);
        let address = |key| process.address(key).parse().unwrap();
        Self { grpc: address("grpc="), http: address("http="), process }
    }

    /// Kills the process without giving it a chance to clean up.
    pub(crate) fn kill(self) {
        self.process.kill();
    }

    /// Returns the CPU time that the process has used. Requires Linux.
    pub(crate) fn cpu_seconds(&self) -> f64 {
        let stat = std::fs::read_to_string(format!("/proc/{}/stat", self.process.id())).unwrap();
        stat.split(' ').skip(13).take(2).map(|ticks| ticks.parse::<f64>().unwrap()).sum::<f64>() / 100.0
    }

    /// Returns the metrics page of a server that was started with `--listen-metrics`.
    pub(crate) fn metrics(&self) -> String {
        get(self.process.address("metrics="), "/metrics")
    }

    /// Returns a command of the CLI for this server.
    pub(crate) fn command(&self, args: &[&str]) -> Command {
        let mut command = siltstone(args);
        command.env("SILTSTONE_SERVER", self.grpc.to_string());
        command
    }

    /// Runs a command of the CLI against this server.
    pub(crate) fn cli(&self, args: &[&str]) -> Output {
        cli_with(args, Some(self.grpc), None)
    }

    /// Like [`cli`](Self::cli), but the command must succeed. Returns its standard output.
    pub(crate) fn ok(&self, args: &[&str]) -> String {
        let output = self.cli(args);
        assert!(output.status.success(), "siltstone {args:?}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    }

    pub(crate) async fn search(&self) -> SearchClient<Channel> {
        SearchClient::connect(format!("http://{}", self.grpc))
            .await
            .unwrap()
            .max_decoding_message_size(256 << 20)
    }
}

/// Runs a command of the CLI; `input` becomes its standard input.
pub(crate) fn cli_with(args: &[&str], server: Option<SocketAddr>, input: Option<&[u8]>) -> Output {
    let server = server.map(|server| ("SILTSTONE_SERVER", server.to_string()));
    run_with_input(siltstone(args).envs(server), input.unwrap_or_default())
}

fn run_with_input(command: &mut Command, input: &[u8]) -> Output {
    let mut process = Process::spawn(command.stdin(Stdio::piped()).stderr(Stdio::piped()));
    let mut stdin = process.take_stdin();
    std::thread::scope(|scope| {
        // A command that rejects its input early closes the pipe.
        scope.spawn(move || drop(stdin.write_all(input)));
        process.output()
    })
}

/// Runs a command of the CLI on a pseudo-terminal, and types `input`. Returns the exit code and the screen's
/// contents.
pub(crate) fn cli_on_terminal(
    server: &Server,
    args: &[&str],
    variables: &[(&str, &str)],
    input: &str,
) -> (i32, String) {
    let script = "import os, pty, sys; sys.exit(os.waitstatus_to_exitcode(pty.spawn(sys.argv[1:])))";
    let mut python = command("python3");
    python.args(["-c", script, SILTSTONE]).args(args).env("SILTSTONE_SERVER", server.grpc.to_string());
    python.env("COLUMNS", "200").envs(variables.iter().copied());
    let output = run_with_input(&mut python, input.as_bytes());
    (output.status.code().unwrap(), text(&output.stdout))
}

pub(crate) fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// Posts logs over OTLP/HTTP. Returns the status code and body.
pub(crate) fn http(addr: SocketAddr, head: &str, body: &[u8]) -> (u16, Vec<u8>) {
    post(addr, "/v1/logs", head, body)
}

/// A raw HTTP request: status code and body.
pub(crate) fn post(addr: SocketAddr, path: &str, head: &str, body: &[u8]) -> (u16, Vec<u8>) {
    send(addr, "POST", path, head, body)
}

/// Like [`post`], with any method.
pub(crate) fn send(addr: SocketAddr, method: &str, path: &str, head: &str, body: &[u8]) -> (u16, Vec<u8>) {
    let mut stream = TcpStream::connect(addr).unwrap();
    write!(
        stream,
        "{method} {path} HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\ncontent-length: {}\r\n{head}\r\n",
        body.len()
    )
    .unwrap();
    stream.write_all(body).unwrap();
    let mut response = Vec::new();
    stream.read_to_end(&mut response).unwrap();
    let end = response.windows(4).position(|window| window == b"\r\n\r\n").unwrap();
    let status = text(&response[..end]).split_whitespace().nth(1).unwrap().parse().unwrap();
    (status, response[end + 4..].to_vec())
}

/// Returns the response of `/ready`, including headers, or an empty string if nothing is listening.
pub(crate) fn ready(addr: SocketAddr) -> String {
    get(addr, "/ready")
}

/// Like [`ready`], for any path.
pub(crate) fn get(addr: impl ToSocketAddrs, path: &str) -> String {
    let Ok(mut stream) = TcpStream::connect(addr) else { return String::new() };
    write!(stream, "GET {path} HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n").unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    response
}

/// Flushes, seals, merges and indexes everything.
pub(crate) async fn settle(server: &Server) {
    AdminClient::connect(format!("http://{}", server.grpc))
        .await
        .unwrap()
        .settle(SettleRequest {})
        .await
        .unwrap();
}

pub(crate) fn spec(namespaces: &[String], query: &str) -> QuerySpec {
    QuerySpec { namespaces: namespaces.to_vec(), query: query.to_owned(), ..QuerySpec::default() }
}

pub(crate) async fn count(search: &mut SearchClient<Channel>, namespaces: &[String], query: &str) -> u64 {
    search.count(CountRequest { spec: Some(spec(namespaces, query)) }).await.unwrap().into_inner().count
}

pub(crate) async fn rows(
    search: &mut SearchClient<Channel>,
    namespaces: &[String],
    query: &str,
    order: Order,
) -> Vec<Row> {
    let request = SearchRequest {
        spec: Some(spec(namespaces, query)),
        limit: 10_000,
        order: order.into(),
        ..SearchRequest::default()
    };
    search.search(request).await.unwrap().into_inner().rows
}
