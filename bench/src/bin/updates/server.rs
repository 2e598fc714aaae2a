//! A `siltstone dev` process on loopback.

use anyhow::{Context, Result};
use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use tonic::transport::Channel;

/// Timeout for each response.
const TIMEOUT: Duration = Duration::from_secs(600);

/// Killed on drop.
pub(crate) struct Server {
    child: Child,
    grpc: String,
    _data: tempfile::TempDir,
}

impl Server {
    pub(crate) fn start() -> Result<Self> {
        let data = tempfile::tempdir()?;
        let mut command = Command::new(std::env::var_os("SILTSTONE_PROGRAM").unwrap_or_else(|| "target/release/siltstone".into()));
        command.args(["dev", "--listen", "127.0.0.1:0", "--data"]).arg(data.path()).env("AWS_EC2_METADATA_DISABLED", "true");
        let child = command.stdout(Stdio::piped()).spawn().context("failed to start SILTSTONE_PROGRAM (default: target/release/siltstone)")?;
        let (mut server, mut ready) = (Self { child, grpc: String::new(), _data: data }, String::new());
        BufReader::new(server.child.stdout.take().context("the server has no stdout")?).read_line(&mut ready)?;
        let address = ready.split_whitespace().find_map(|word| word.strip_prefix("grpc=")).context("the server did not become ready")?;
        server.grpc = format!("http://{address}");
        Ok(server)
    }

    pub(crate) async fn connect(&self) -> Result<Channel> {
        Ok(Channel::from_shared(self.grpc.clone())?.timeout(TIMEOUT).connect().await?)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
