//! An S3 server, a metadata group of one member and indexers, all on loopback.

use anyhow::{Context, Result, ensure};
use siltstone_store::SeaweedServer;
use siltstone_testkit::s3_proxy::{ProxyFaults, S3Proxy};
use std::io::{BufRead, BufReader};
use std::net::TcpListener;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use tempfile::TempDir;
use tonic::transport::Channel;

const BUCKET: &str = "logs";

/// The services that indexers depend on. They are stopped on drop.
pub(crate) struct Cluster {
    pub(crate) proxy: S3Proxy,
    program: PathBuf,
    s3: SeaweedServer,
    group: String,
    _member: Process,
}

impl Cluster {
    pub(crate) async fn start(program: PathBuf, delay: Duration) -> Result<Self> {
        let s3 = SeaweedServer::start().await?;
        s3.create_bucket(BUCKET).await;
        let proxy = S3Proxy::start("127.0.0.1:0".parse()?, s3.endpoint().trim_start_matches("http://").parse()?)?;
        proxy.set(ProxyFaults { delay, ..ProxyFaults::default() });
        let group = TcpListener::bind("127.0.0.1:0")?.local_addr()?.to_string();
        let mut member = Command::new(&program);
        member.args(["metadata", "serve", "--id", "1", "--listen", &group, "--members", &format!("1={group}")]);
        Ok(Self { proxy, program, s3, group, _member: Process::start(&mut member).await? })
    }

    /// Returns the command for an indexer that accesses S3 directly.
    pub(crate) fn indexer(&self) -> Command {
        self.indexer_on(self.s3.endpoint())
    }

    /// Returns the command for an indexer that accesses S3 through the delaying proxy.
    pub(crate) fn delayed_indexer(&self) -> Command {
        self.indexer_on(&self.proxy.endpoint())
    }

    fn indexer_on(&self, endpoint: &str) -> Command {
        let mut command = Command::new(&self.program);
        command.args(["indexer", "--listen", "127.0.0.1:0", "--group", &self.group]);
        command.args(["--store", &format!("s3://{BUCKET}?endpoint={endpoint}&region=us-east-1")]);
        if let Some(credentials) = self.s3.config(BUCKET).credentials {
            command.env("AWS_ACCESS_KEY_ID", &credentials.access_key_id).env("AWS_SECRET_ACCESS_KEY", &credentials.secret_access_key);
        }
        command
    }
}

/// A server with an empty data directory. It is killed on drop.
pub(crate) struct Process {
    child: Child,
    ready_line: String,
    _data: TempDir,
}

impl Process {
    /// Starts the server and waits until it is ready.
    pub(crate) async fn start(command: &mut Command) -> Result<Self> {
        let data = TempDir::new()?;
        // Processes start and stop constantly, and their peers' warnings would bury the results.
        command.env("RUST_LOG", "error");
        command.arg("--data").arg(data.path()).env("AWS_EC2_METADATA_DISABLED", "true").stdin(Stdio::null()).stdout(Stdio::piped());
        let child = command.spawn().with_context(|| format!("failed to start {}", command.get_program().display()))?;
        let mut process = Self { child, ready_line: String::new(), _data: data };
        let output = process.child.stdout.take().context("failed to read the server's output")?;
        process.ready_line =
            tokio::task::spawn_blocking(|| BufReader::new(output).lines().next()).await?.context("server exited during startup")??;
        Ok(process)
    }

    pub(crate) async fn connect(&self) -> Result<Channel> {
        let address = self.ready_line.split_whitespace().find_map(|word| word.strip_prefix("grpc=")).context("the ready line has no gRPC address")?;
        Ok(Channel::from_shared(format!("http://{address}"))?.connect().await?)
    }

    /// Reads a size from `/proc/PID/status`.
    pub(crate) fn status_bytes(&self, name: &str) -> Result<u64> {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.child.id()))?;
        let kibibytes = status.lines().find_map(|line| line.strip_prefix(name)?.split_whitespace().nth(1)).context("the server has exited")?;
        Ok(kibibytes.parse::<u64>()? << 10)
    }

    /// Stops the process with SIGTERM, so that its peers do not wait for it.
    pub(crate) fn stop(mut self) -> Result<()> {
        ensure!(Command::new("kill").arg(self.child.id().to_string()).status()?.success(), "failed to send SIGTERM");
        self.child.wait()?;
        Ok(())
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // It may already have exited.
        _ = self.child.kill();
        _ = self.child.wait();
    }
}
