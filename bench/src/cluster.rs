//! Three metadata members and some indexers, each a process on loopback.

use anyhow::{Context, ensure};
use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use tempfile::TempDir;
use tonic::transport::Channel;

/// A child process that is killed on drop.
pub struct Process(pub Child);

impl Process {
    /// Starts the process and returns it with its first line of output.
    fn start(command: &mut Command) -> anyhow::Result<(Self, String)> {
        command.env("AWS_EC2_METADATA_DISABLED", "true").env("RUST_LOG", "error,openraft=off").stdin(Stdio::null()).stdout(Stdio::piped());
        let mut process = Self(command.spawn().with_context(|| format!("failed to start {}", command.get_program().display()))?);
        let mut line = String::new();
        BufReader::new(process.0.stdout.as_mut().context("the process has no stdout")?).read_line(&mut line)?;
        ensure!(!line.is_empty(), "{command:?} exited during startup");
        Ok((process, line))
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// A running indexer.
pub struct Indexer {
    process: Process,
    metrics: String,
    /// Its gRPC address.
    pub address: String,
    /// A connection to that address.
    pub channel: Channel,
}

impl Indexer {
    /// Sends a signal by its name, such as `STOP`.
    pub fn signal(&self, name: &str) -> anyhow::Result<()> {
        ensure!(Command::new("kill").args(["-s", name, &self.process.0.id().to_string()]).status()?.success(), "failed to send SIG{name}");
        Ok(())
    }
}

/// A running cluster, killed on drop.
pub struct Cluster {
    /// In start order.
    pub indexers: Vec<Indexer>,
    _members: Vec<Process>,
    _dir: TempDir,
}

impl Cluster {
    /// Starts a cluster with `count` indexers.
    pub fn start(program: &Path, count: usize) -> anyhow::Result<Self> {
        let dir = TempDir::new()?;
        let listeners = (0..3).map(|_| TcpListener::bind("127.0.0.1:0")).collect::<Result<Vec<_>, _>>()?;
        let addresses = listeners.into_iter().map(|listener| Ok(listener.local_addr()?.to_string())).collect::<anyhow::Result<Vec<_>>>()?;
        let list = (1..).zip(&addresses).map(|(id, address)| format!("{id}={address}")).collect::<Vec<_>>().join(",");
        let (mut members, mut indexers) = (Vec::new(), Vec::new());
        for (id, address) in (1..).zip(&addresses) {
            let mut command = Command::new(program);
            command.args(["metadata", "serve", "--id", &id.to_string(), "--listen", address, "--members", &list, "--data"]);
            members.push(Process::start(command.arg(dir.path().join(format!("member-{id}"))))?.0);
        }
        for number in 0..count {
            let mut command = Command::new(program);
            command.args(["indexer", "--listen", "127.0.0.1:0", "--listen-metrics", "127.0.0.1:0", "--group", &addresses.join(",")]);
            command.arg("--store").arg(dir.path().join("objects")).arg("--data").arg(dir.path().join(format!("indexer-{number}")));
            let (process, ready) = Process::start(&mut command)?;
            let address = |name: &str| ready.split_whitespace().find_map(|word| word.strip_prefix(name)).context("failed to parse the ready line");
            let channel = Channel::from_shared(format!("http://{}", address("grpc=")?))?.connect_lazy();
            indexers.push(Indexer { process, metrics: address("metrics=")?.to_owned(), address: address("grpc=")?.to_owned(), channel });
        }
        Ok(Self { indexers, _members: members, _dir: dir })
    }

    /// Returns a connection to each indexer.
    pub fn channels(&self) -> Vec<Channel> {
        self.indexers.iter().map(|indexer| indexer.channel.clone()).collect()
    }

    /// Returns each metric sample summed over all indexers, keyed by its name without the common prefix.
    pub fn metrics(&self) -> anyhow::Result<BTreeMap<String, f64>> {
        let mut sums = BTreeMap::new();
        for indexer in &self.indexers {
            let (mut stream, mut page) = (TcpStream::connect(&indexer.metrics)?, String::new());
            stream.write_all(b"GET /metrics HTTP/1.1\r\nhost: bench\r\nconnection: close\r\n\r\n")?;
            stream.read_to_string(&mut page)?;
            for (name, value) in page.lines().filter_map(|line| line.strip_prefix("siltstone_indexer_")?.rsplit_once(' ')) {
                *sums.entry(name.to_owned()).or_default() += value.parse::<f64>()?;
            }
        }
        Ok(sums)
    }
}
