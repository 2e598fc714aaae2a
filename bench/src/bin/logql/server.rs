//! Drives the `siltstone` binary as a black box: a server on loopback, its commands, and its HTTP port.

use anyhow::{Context, ensure};
use siltstone_loggen::{Config, Generator, LogEntry};
use siltstone_proto::v1::SettleRequest;
use siltstone_proto::v1::admin_client::AdminClient;
use std::io::{BufRead, BufReader, BufWriter, Read, Write};
use std::net::TcpStream;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

/// Timeout for each response.
const PATIENCE: Duration = Duration::from_secs(600);

/// A `siltstone dev` process that is killed on drop.
pub(crate) struct Server {
    child: Child,
    grpc: String,
    http: String,
    _data: tempfile::TempDir,
}

/// A keep-alive connection, as Grafana uses.
pub(crate) struct Http(BufReader<TcpStream>);

fn program() -> Command {
    let mut command = Command::new(std::env::var_os("SILTSTONE_PROGRAM").unwrap_or_else(|| "target/release/siltstone".into()));
    command.env("AWS_EC2_METADATA_DISABLED", "true");
    command
}

impl Server {
    /// Starts a server, then imports and indexes generated entries, applying `change` to each.
    pub(crate) fn with_entries(config: &Config, mut change: impl FnMut(&mut LogEntry)) -> anyhow::Result<Self> {
        let server = Self::start()?;
        let mut import = server.command().args(["import", "-", "--json"]).stdin(Stdio::piped()).stdout(Stdio::null()).spawn()?;
        let mut input = BufWriter::with_capacity(1 << 20, import.stdin.take().context("import has no stdin")?);
        let (mut generator, mut entry, mut line) = (Generator::new(config), LogEntry::default(), Vec::new());
        while generator.next_into(&mut entry) {
            change(&mut entry);
            line.clear();
            entry.write_ndjson(&mut line);
            input.write_all(&line)?;
        }
        drop(input.into_inner()?);
        ensure!(import.wait()?.success(), "the import failed");
        tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
            let mut admin = AdminClient::connect(format!("http://{}", server.grpc)).await?;
            anyhow::Ok(tokio::time::timeout(PATIENCE, admin.settle(SettleRequest {})).await??)
        })?;
        Ok(server)
    }

    fn start() -> anyhow::Result<Self> {
        let data = tempfile::tempdir()?;
        let child = program().args(["dev", "--listen", "127.0.0.1:0", "--data"]).arg(data.path()).stdout(Stdio::piped()).spawn();
        let child = child.context("failed to start SILTSTONE_PROGRAM (default: target/release/siltstone)")?;
        let (mut server, mut ready) = (Self { child, grpc: String::new(), http: String::new(), _data: data }, String::new());
        BufReader::new(server.child.stdout.take().context("the server has no stdout")?).read_line(&mut ready)?;
        let address = |name| ready.split_whitespace().find_map(|word| word.strip_prefix(name)).context("the server did not become ready");
        (server.grpc, server.http) = (address("grpc=")?.to_owned(), address("http=")?.to_owned());
        Ok(server)
    }

    /// Returns a client command that connects to this server.
    pub(crate) fn command(&self) -> Command {
        let mut command = program();
        command.env("SILTSTONE_SERVER", &self.grpc);
        command
    }

    pub(crate) fn connect(&self) -> anyhow::Result<Http> {
        let stream = TcpStream::connect(&self.http)?;
        stream.set_read_timeout(Some(PATIENCE))?;
        Ok(Http(BufReader::new(stream)))
    }

    /// Returns the CPU time of the server's current threads in milliseconds, or 0 if the system does not report it.
    pub(crate) fn processor_ms(&self) -> f64 {
        let threads = std::fs::read_dir(format!("/proc/{}/task", self.child.id())).into_iter().flatten().flatten();
        let told = threads.filter_map(|thread| std::fs::read_to_string(thread.path().join("schedstat")).ok());
        told.filter_map(|told| told.split(' ').next()?.parse::<f64>().ok()).sum::<f64>() / 1e6
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl Http {
    /// Returns the response body. Fails unless the status is 200.
    pub(crate) fn get(&mut self, path: &str) -> anyhow::Result<Vec<u8>> {
        let request = format!("GET {path} HTTP/1.1\r\nhost: bench\r\nx-loki-response-encoding-flags: categorize-labels\r\n\r\n");
        self.0.get_mut().write_all(request.as_bytes())?;
        let mut head = String::new();
        while self.0.read_line(&mut head)? > "\r\n".len() {}
        let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")).context("response has no content-length")?;
        let mut body = vec![0; length.parse()?];
        self.0.read_exact(&mut body)?;
        ensure!(head.starts_with("HTTP/1.1 200"), "{}", String::from_utf8_lossy(&body));
        Ok(body)
    }
}
