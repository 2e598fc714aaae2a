//! The Kubernetes cluster for the tests: an external one, or a local one on this machine (`cluster/up`).

use crate::failure::{Context, Result, ensure, fail};
use kube::config::{KubeConfigOptions, Kubeconfig};
use serde_json::{Value, json};
use std::ffi::{OsStr, OsString};
use std::io::Write;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

/// A kubeconfig to use instead of starting a cluster.
const GIVEN: &str = "SILTSTONE_TEST_KUBECONFIG";

/// The command that loads an image archive onto an external cluster's nodes, such as
/// `kind load image-archive`.
const LOAD: &str = "SILTSTONE_TEST_LOAD";

/// The exit code of `cluster/up` if this machine cannot run a cluster.
const CAN_NOT: i32 = 3;

/// The number of local nodes.
const NODES: &str = "3";

/// A running cluster.
pub(crate) struct Nodes {
    kubeconfig: PathBuf,
    /// A PATH that includes kubectl and helm.
    path: OsString,
    /// Whether the cluster is local. Only then can nodes be killed and pods be reached directly.
    pub(crate) are_ours: bool,
    /// Whether the tests started the cluster, and must stop it.
    is_started: bool,
}

/// Returns the state directory of a local cluster, as its scripts define it.
fn cluster_dir() -> PathBuf {
    let home = || std::env::var_os("HOME").map(PathBuf::from).unwrap_or_default().join(".cache");
    let caches = || std::env::var_os("XDG_CACHE_HOME").map_or_else(home, PathBuf::from);
    std::env::var_os("CLUSTER_DIR").map_or_else(|| caches().join("k8s-cluster"), PathBuf::from)
}

pub(crate) fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .parent()
        .expect("the operator stands in a folder of the repository")
        .to_owned()
}

fn script(name: &str) -> Command {
    Command::new(root().join("operator/tests/cluster").join(name))
}

/// Runs a command and returns its stdout. The error includes its output.
pub(crate) fn stdout_of(command: &mut Command) -> Result<String> {
    let shown = || {
        std::iter::once(command.get_program())
            .chain(command.get_args())
            .map(OsStr::to_string_lossy)
            .collect::<Vec<_>>()
            .join(" ")
    };
    let shown = shown();
    let Output { status, stdout, stderr } = command.output().context(format!("start {shown}"))?;
    if !status.success() {
        fail!("{shown}: {status}\n{}{}", String::from_utf8_lossy(&stdout), String::from_utf8_lossy(&stderr));
    }
    Ok(String::from_utf8_lossy(&stdout).into_owned())
}

/// Signals the processes of a binary whose command line or cgroup contains `mark`. Processes on local nodes
/// are visible from here.
fn signal(signal: &str, program: &str, mark: &str) -> Result<()> {
    let mut found = Vec::new();
    for process in std::fs::read_dir("/proc").context("list processes")?.flatten() {
        let read = |name: &str| std::fs::read_to_string(process.path().join(name)).unwrap_or_default();
        if read("comm").trim_end() == program && (read("cgroup") + &read("cmdline")).contains(mark) {
            found.push(process.file_name().to_string_lossy().into_owned());
        }
    }
    ensure!(!found.is_empty(), "no {program} runs with {mark}");
    stdout_of(Command::new("kill").arg(format!("-{signal}")).args(found)).map(drop)
}

impl Nodes {
    /// Returns the external cluster or starts a local one. The inner error explains why this machine cannot
    /// run one.
    pub(crate) fn find() -> Result<std::result::Result<Self, String>> {
        let own = cluster_dir();
        let mut path = std::env::var_os("PATH").unwrap_or_default();
        path = [own.join("kube/bin").into_os_string(), path, "/usr/sbin".into()].join(OsStr::new(":"));
        if let Some(kubeconfig) = std::env::var_os(GIVEN) {
            let are_ours = Path::new(&kubeconfig) == own.join("kubeconfig");
            return Ok(Ok(Self { kubeconfig: kubeconfig.into(), path, are_ours, is_started: false }));
        }
        let output =
            script("up").arg("new").env("CLUSTER_NODES", NODES).output().context("start cluster/up")?;
        let errors = String::from_utf8_lossy(&output.stderr);
        match output.status.code() {
            Some(0) => {
                Ok(Ok(Self { kubeconfig: own.join("kubeconfig"), path, are_ours: true, is_started: true }))
            }
            Some(CAN_NOT) => Ok(Err(errors.trim().to_owned())),
            _ => fail!("cluster/up: {}\n{errors}", output.status),
        }
    }

    /// Returns a command, such as kubectl or helm, configured for this cluster.
    pub(crate) fn command(&self, program: &str, arguments: &[&str]) -> Command {
        // Resolve the binary here, because it would otherwise be looked up on this process's PATH.
        let found =
            std::env::split_paths(&self.path).map(|folder| folder.join(program)).find(|path| path.is_file());
        let mut command = Command::new(found.unwrap_or_else(|| program.into()));
        command
            .args(arguments)
            .env("KUBECONFIG", &self.kubeconfig)
            .env("PATH", &self.path)
            .current_dir(root());
        command
    }

    /// Runs kubectl and returns its output.
    pub(crate) fn kubectl(&self, arguments: &[&str]) -> Result<String> {
        stdout_of(&mut self.command("kubectl", arguments))
    }

    /// Applies objects given as JSON.
    pub(crate) fn apply(&self, objects: &Value) -> Result<()> {
        self.pipe(
            &["apply", "-f", "-"],
            &json!({"apiVersion": "v1", "kind": "List", "items": objects}).to_string(),
        )
    }

    /// Checks with a server-side dry run that the API server accepts the YAML.
    pub(crate) fn would_take(&self, objects: &str) -> Result<()> {
        self.pipe(&["apply", "--dry-run=server", "-f", "-"], objects)
    }

    fn pipe(&self, arguments: &[&str], input: &str) -> Result<()> {
        let mut command = self.command("kubectl", arguments);
        let mut child = command
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .spawn()
            .context("start kubectl")?;
        child
            .stdin
            .take()
            .context("kubectl has no standard input")?
            .write_all(input.as_bytes())
            .context("tell kubectl what to apply")?;
        let output = child.wait_with_output().context("wait for kubectl")?;
        ensure!(
            output.status.success(),
            "kubectl {}: {}",
            arguments.join(" "),
            String::from_utf8_lossy(&output.stderr)
        );
        Ok(())
    }

    /// Returns a client for the API server.
    pub(crate) async fn client(&self) -> Result<kube::Client> {
        let kubeconfig = Kubeconfig::read_from(&self.kubeconfig).context("read the kubeconfig")?;
        let config = kube::Config::from_custom_kubeconfig(kubeconfig, &KubeConfigOptions::default())
            .await
            .context("understand the kubeconfig")?;
        kube::Client::try_from(config).context("make a client of the API server")
    }

    /// Loads an image archive onto all nodes. An external cluster needs a configured load command.
    pub(crate) fn load(&self, archive: &Path) -> Result<()> {
        if self.are_ours {
            return stdout_of(script("load").arg(archive)).map(drop);
        }
        let command =
            std::env::var(LOAD).context(format!("{LOAD} does not say how images come to the nodes"))?;
        stdout_of(self.command("sh", &["-c", &format!("{command} \"$0\"")]).arg(archive)).map(drop)
    }

    /// Loads an image with a shell and `programs` onto all nodes. The first is its entry point.
    pub(crate) fn load_programs(&self, name: &str, programs: &[&str]) -> Result<()> {
        let mut command = script("image");
        if self.are_ours {
            command.env_remove(LOAD);
        }
        stdout_of(command.arg(name).args(programs)).map(drop)
    }

    /// Cuts the power of a node.
    pub(crate) fn lose(&self, node: &str) -> Result<()> {
        stdout_of(script("down").arg(node)).map(drop)
    }

    /// Starts all nodes that are not running.
    pub(crate) fn bring_back(&self) -> Result<()> {
        stdout_of(script("up").env("CLUSTER_NODES", NODES)).map(drop)
    }

    /// Replaces the cluster with an empty one.
    pub(crate) fn recreate(&self) -> Result<()> {
        stdout_of(&mut script("down"))?;
        self.bring_back()
    }

    /// Returns the disk space of the nodes and their volumes.
    pub(crate) fn disk_bytes(&self) -> Result<u64> {
        // `du` fails if a file is deleted while it runs, but still prints the total.
        let output = Command::new("du")
            .arg("-sk")
            .arg(cluster_dir().join("run"))
            .output()
            .context("failed to start du")?;
        let kibibytes: u64 = String::from_utf8_lossy(&output.stdout)
            .split_whitespace()
            .next()
            .context("du printed no total")?
            .parse()?;
        Ok(kibibytes << 10)
    }

    /// Signals a pod's process. After KILL, the container restarts in place, as after an OOM kill.
    pub(crate) fn signal_pod(&self, name: &str, uid: &str) -> Result<()> {
        signal(name, "siltstone", &format!("/pod{uid}/"))
    }

    /// Pauses or resumes the API server.
    pub(crate) fn pause_api_server(&self, is_paused: bool) -> Result<()> {
        signal(if is_paused { "STOP" } else { "CONT" }, "kube-apiserver", &cluster_dir().to_string_lossy())
    }

    /// Returns the address at which pods on local nodes reach this machine: the last address of the node
    /// network.
    pub(crate) fn own_address(&self) -> Result<IpAddr> {
        let node = self.kubectl(&[
            "get",
            "node",
            "node1",
            "-o",
            r#"jsonpath={.status.addresses[?(@.type=="InternalIP")].address}"#,
        ])?;
        let (network, _) = node.rsplit_once('.').context("the node has no address")?;
        Ok(format!("{network}.254").parse()?)
    }

    /// Returns the path of the local API server's audit log, which has one JSON object per line.
    pub(crate) fn audit_log(&self) -> Option<PathBuf> {
        self.are_ours.then(|| cluster_dir().join("run/control/log/audit"))
    }
}

impl Drop for Nodes {
    fn drop(&mut self) {
        if self.is_started
            && let Err(error) = stdout_of(&mut script("down"))
        {
            eprintln!("the cluster did not stop: {error}");
        }
    }
}
