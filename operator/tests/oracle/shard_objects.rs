//! Real log files in the quickstart's bucket, for log shards to point to.

use crate::failure::{Context, Result, ensure};
use crate::images;
use crate::nodes::{Nodes, stdout_of};
use crate::quickstart::NAMESPACE;
use siltstone_testkit::Line;
use std::io::Write;
use std::process::Command;

const OBJECTS: usize = 2;
const OBJECT_BYTES: usize = 64 << 20;

/// The quickstart's credentials.
const KEY_ID: &str = "quickstart";
const SECRET: &str = "only-inside-this-cluster";

pub(super) struct ShardObjects {
    endpoint: String,
    hashes: Vec<blake3::Hash>,
}

impl ShardObjects {
    pub(super) fn upload(nodes: &Nodes, lines: &[Line]) -> Result<Self> {
        let address = nodes.kubectl(&[
            "get",
            "service",
            "s3",
            "-n",
            NAMESPACE,
            "-o",
            "jsonpath={.spec.clusterIP}:{.spec.ports[0].port}",
        ])?;
        let mut objects = Self { endpoint: format!("http://{address}"), hashes: Vec::new() };
        for object in 0..OBJECTS {
            let mut content = Vec::new();
            for line in lines.iter().cycle().skip(object) {
                if content.len() >= OBJECT_BYTES {
                    break;
                }
                writeln!(content, "{}", line.body)?;
            }
            let mut file = tempfile::NamedTempFile::new()?;
            file.write_all(&content)?;
            let mut curl = Command::new("curl");
            curl.args([
                "--fail",
                "--silent",
                "--show-error",
                "--noproxy",
                "*",
                "--max-time",
                "300",
                "--aws-sigv4",
                "aws:amz:us-east-1:s3",
            ]);
            curl.args([
                "--user",
                &format!("{KEY_ID}:{SECRET}"),
                "--header",
                "x-amz-content-sha256: UNSIGNED-PAYLOAD",
                "--upload-file",
            ]);
            stdout_of(curl.arg(file.path()).arg(objects.uri(object).replace("s3:/", &objects.endpoint)))?;
            objects.hashes.push(blake3::hash(&content));
        }
        Ok(objects)
    }

    /// Returns the URI of an object. The numbers wrap around.
    pub(super) fn uri(&self, object: usize) -> String {
        format!("s3://logs/shards/{}.log", object % OBJECTS)
    }

    /// Downloads a URI with the CLI, and compares it with an object.
    pub(super) fn has_content(&self, uri: &str, object: usize) -> Result<bool> {
        let mut get = Command::new(images::program()?);
        get.args(["shard", "get", uri, "--endpoint", &self.endpoint]).env_clear();
        get.envs([
            ("AWS_ACCESS_KEY_ID", KEY_ID),
            ("AWS_SECRET_ACCESS_KEY", SECRET),
            ("AWS_REGION", "us-east-1"),
        ]);
        let output =
            get.env("AWS_EC2_METADATA_DISABLED", "true").output().context("failed to start siltstone")?;
        ensure!(
            output.status.success(),
            "failed to download {uri}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
        Ok(blake3::hash(&output.stdout) == self.hashes[object % OBJECTS])
    }
}
