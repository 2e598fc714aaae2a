//! Tests `kubectl siltstone web`: the web UI and its API on this machine, with Kubernetes permissions.

use crate::failure::{Context, Result, ensure};
use crate::images::program;
use crate::nodes::Nodes;
use crate::wait::{LONG, until};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::process::{Child, Stdio};

/// Checks that the web UI shows exactly what the user may read. `reader` is the token of a user who may read
/// only `shop`.
pub(crate) async fn check(nodes: &Nodes, reader: &str) -> Result<()> {
    until("the web page is served", LONG, async || {
        let mut command = nodes
            .command(&program()?.to_string_lossy(), &["kubectl", "web", "--port", "0", "--token", reader]);
        let mut child = command.stdout(Stdio::piped()).spawn()?;
        let outcome = visit(&mut child);
        child.kill()?;
        child.wait()?;
        outcome.map(Some)
    })
    .await
}

fn visit(child: &mut Child) -> Result<()> {
    let mut url = String::new();
    BufReader::new(child.stdout.as_mut().context("it has no output")?).read_line(&mut url)?;
    let (address, token) =
        url.trim().trim_start_matches("http://").split_once("/#token=").context("it prints no token")?;
    for (path, token, expected) in [
        ("/", "", "<title>Siltstone"),
        ("/api/v1/count?namespace=*", "", "401 Unauthorized"),
        ("/api/v1/changes?namespace=*&all=true", token, "order <*> was paid"),
        ("/api/v1/count?namespace=*&by=namespace", token, "\"values_total\":1"),
        ("/api/v1/search?namespace=elsewhere", token, "403 Forbidden"),
    ] {
        let (mut stream, mut response) = (TcpStream::connect(address)?, String::new());
        stream.set_read_timeout(Some(LONG))?;
        write!(stream, "GET {path} HTTP/1.1\r\nhost: {address}\r\nauthorization: Bearer {token}\r\n")?;
        write!(stream, "connection: close\r\n\r\n")?;
        stream.read_to_string(&mut response)?;
        ensure!(response.contains(expected), "{path} answers {response}");
    }
    Ok(())
}
