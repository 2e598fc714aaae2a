//! Checks that the operator is idle: none of its objects has changed, and it has written nothing except its
//! Lease.

use crate::failure::{Context, Result, ensure};
use crate::nodes::Nodes;
use serde_json::Value;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufRead, BufReader, Seek, SeekFrom};

/// The kinds that the operator creates or writes in the cluster's namespace.
const KINDS: &str = "searchclusters,searchbackups,lognamespaces,deployments,statefulsets,replicasets,\
                     services,secrets,configmaps,serviceaccounts,persistentvolumeclaims,\
                     poddisruptionbudgets,rolebindings,pods";

/// The verbs that modify objects.
const WRITES: [&str; 5] = ["create", "update", "patch", "delete", "deletecollection"];

/// A request from the audit log.
struct Request {
    verb: String,
    resource: String,
    uri: String,
}

/// A snapshot from the start of an idle period.
pub(crate) struct IdleCheck {
    /// The version of each object, by kind and name.
    versions: BTreeMap<String, String>,
    /// The length of the audit log at that time.
    log_end: u64,
}

fn versions(nodes: &Nodes, namespace: &str) -> Result<BTreeMap<String, String>> {
    let template = r#"jsonpath={range .items[*]}{.kind}/{.metadata.name}{" "}{.metadata.uid}/{.metadata.resourceVersion}{"\n"}{end}"#;
    let lines = nodes.kubectl(&["get", KINDS, "-n", namespace, "-o", template])?;
    Ok(lines
        .lines()
        .filter_map(|line| line.split_once(' '))
        .map(|(name, version)| (name.to_owned(), version.to_owned()))
        .collect())
}

impl IdleCheck {
    /// Takes the snapshot.
    pub(crate) fn begin(nodes: &Nodes, namespace: &str) -> Result<Self> {
        let log_end = nodes
            .audit_log()
            .map(std::fs::metadata)
            .transpose()
            .context("read the audit log")?
            .map_or(0, |file| file.len());
        Ok(Self { versions: versions(nodes, namespace)?, log_end })
    }

    /// Checks that nothing has changed since the snapshot. The error names any changes.
    pub(crate) fn end(self, nodes: &Nodes, namespace: &str, operator: &str) -> Result<()> {
        let writes = self.write_requests(nodes, operator)?;
        ensure!(writes.is_empty(), "the operator wrote at rest:\n{}", writes.join("\n"));
        let now = versions(nodes, namespace)?;
        let changed: Vec<&String> = now
            .iter()
            .filter(|(name, version)| self.versions.get(*name) != Some(version))
            .map(|(name, _)| name)
            .collect();
        let gone: Vec<&String> = self.versions.keys().filter(|name| !now.contains_key(*name)).collect();
        ensure!(changed.is_empty() && gone.is_empty(), "changed at rest: {changed:?}; gone: {gone:?}");
        Ok(())
    }

    /// Returns the operator's writes since the snapshot, except to its Lease. Empty if the audit log is not
    /// available.
    fn write_requests(&self, nodes: &Nodes, operator: &str) -> Result<Vec<String>> {
        let is_write =
            |request: &Request| WRITES.contains(&request.verb.as_str()) && request.resource != "leases";
        let requests = self.requests(nodes, operator)?;
        // The operator renews its Lease constantly, so a log without its requests proves nothing.
        ensure!(
            nodes.audit_log().is_none() || !requests.is_empty(),
            "the API server's log knows nothing of {operator}"
        );
        Ok(requests
            .into_iter()
            .filter(is_write)
            .map(|request| format!("{} {}", request.verb, request.uri))
            .collect())
    }

    /// Returns the number of the operator's requests since the snapshot, including completed watches.
    pub(crate) fn calls(&self, nodes: &Nodes, operator: &str) -> Result<usize> {
        Ok(self.requests(nodes, operator)?.len())
    }

    fn requests(&self, nodes: &Nodes, operator: &str) -> Result<Vec<Request>> {
        let Some(path) = nodes.audit_log() else { return Ok(Vec::new()) };
        let mut log = File::open(path).context("open the log of requests")?;
        log.seek(SeekFrom::Start(self.log_end)).context("go to where the rest began")?;
        let mut requests = Vec::new();
        for line in BufReader::new(log).lines() {
            let line = line.context("read the log of requests")?;
            // The last line may be incomplete.
            let Ok(request) = serde_json::from_str::<Value>(&line) else { continue };
            let text = |pointer: &str| {
                request.pointer(pointer).and_then(Value::as_str).unwrap_or_default().to_owned()
            };
            if text("/user/username").ends_with(&format!(":{operator}")) {
                requests.push(Request {
                    verb: text("/verb"),
                    resource: text("/objectRef/resource"),
                    uri: text("/requestURI"),
                });
            }
        }
        Ok(requests)
    }
}
