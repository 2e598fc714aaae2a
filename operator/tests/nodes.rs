//! Where the tests run: a Kubernetes cluster that somebody gives, or one of our own on this machine (`cluster/up`).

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

/// What brings an archive with an image to the nodes of a given cluster, such as `kind load image-archive`.
const LOAD: &str = "SILTSTONE_TEST_LOAD";

/// `cluster/up` ends so where this machine can't have a cluster.
const CAN_NOT: i32 = 3;

/// Nodes of our own.
const NODES: &str = "3";

/// A running cluster.
pub(crate) struct Nodes {
    kubeconfig: PathBuf,
    /// With kubectl and helm.
    path: OsString,
    /// Our own nodes may be lost, and their pods are reached from this machine.
    pub(crate) are_ours: bool,
    /// It ends with the tests.
    is_started: bool,
}

/// Where a cluster of our own keeps everything, as its scripts see it.
fn cluster_dir() -> PathBuf {
    let home = || std::env::var_os("HOME").map(PathBuf::from).unwrap_or_default().join(".cache");
    let caches = || std::env::var_os("XDG_CACHE_HOME").map_or_else(home, PathBuf::from);
    std::env::var_os("CLUSTER_DIR").map_or_else(|| caches().join("k8s-cluster"), PathBuf::from)
}

pub(crate) fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the operator stands in a folder of the repository").to_owned()
}

fn script(name: &str) -> Command {
    Command::new(root().join("operator/tests/cluster").join(name))
}

/// The standard output of a command.
///
/// # Errors
/// When it can't be started or fails; the error has what it said.
pub(crate) fn said(command: &mut Command) -> Result<String> {
    let shown = || std::iter::once(command.get_program()).chain(command.get_args()).map(OsStr::to_string_lossy).collect::<Vec<_>>().join(" ");
    let shown = shown();
    let Output { status, stdout, stderr } = command.output().context(format!("start {shown}"))?;
    if !status.success() {
        fail!("{shown}: {status}\n{}{}", String::from_utf8_lossy(&stdout), String::from_utf8_lossy(&stderr));
    }
    Ok(String::from_utf8_lossy(&stdout).into_owned())
}

/// Signals the processes of a program that have something in their command line or the name of their control group. Those of our own nodes are seen
/// from here.
fn signal(signal: &str, program: &str, mark: &str) -> Result<()> {
    let mut found = Vec::new();
    for process in std::fs::read_dir("/proc").context("list processes")?.flatten() {
        let read = |name: &str| std::fs::read_to_string(process.path().join(name)).unwrap_or_default();
        if read("comm").trim_end() == program && (read("cgroup") + &read("cmdline")).contains(mark) {
            found.push(process.file_name().to_string_lossy().into_owned());
        }
    }
    ensure!(!found.is_empty(), "no {program} runs with {mark}");
    said(Command::new("kill").arg(format!("-{signal}")).args(found)).map(drop)
}

impl Nodes {
    /// The cluster that is given, or a new one; the reason where there can't be one.
    ///
    /// # Errors
    /// When a cluster should start and does not.
    pub(crate) fn find() -> Result<std::result::Result<Self, String>> {
        let own = cluster_dir();
        let mut path = std::env::var_os("PATH").unwrap_or_default();
        path = [own.join("kube/bin").into_os_string(), path, "/usr/sbin".into()].join(OsStr::new(":"));
        if let Some(kubeconfig) = std::env::var_os(GIVEN) {
            let are_ours = Path::new(&kubeconfig) == own.join("kubeconfig");
            return Ok(Ok(Self { kubeconfig: kubeconfig.into(), path, are_ours, is_started: false }));
        }
        let output = script("up").arg("new").env("CLUSTER_NODES", NODES).output().context("start cluster/up")?;
        let errors = String::from_utf8_lossy(&output.stderr);
        match output.status.code() {
            Some(0) => Ok(Ok(Self { kubeconfig: own.join("kubeconfig"), path, are_ours: true, is_started: true })),
            Some(CAN_NOT) => Ok(Err(errors.trim().to_owned())),
            _ => fail!("cluster/up: {}\n{errors}", output.status),
        }
    }

    /// A program that meets this cluster: kubectl, helm.
    pub(crate) fn command(&self, program: &str, arguments: &[&str]) -> Command {
        // Looked up by us: a command is otherwise looked for on our own PATH.
        let found = std::env::split_paths(&self.path).map(|folder| folder.join(program)).find(|path| path.is_file());
        let mut command = Command::new(found.unwrap_or_else(|| program.into()));
        command.args(arguments).env("KUBECONFIG", &self.kubeconfig).env("PATH", &self.path).current_dir(root());
        command
    }

    /// What kubectl answers.
    ///
    /// # Errors
    /// When it fails.
    pub(crate) fn kubectl(&self, arguments: &[&str]) -> Result<String> {
        said(&mut self.command("kubectl", arguments))
    }

    /// Applies what is described as JSON.
    ///
    /// # Errors
    /// When the API server refuses it.
    pub(crate) fn apply(&self, objects: &Value) -> Result<()> {
        self.pipe(&["apply", "-f", "-"], &json!({"apiVersion": "v1", "kind": "List", "items": objects}).to_string())
    }

    /// Whether the API server would take what is described as YAML. Nothing is changed.
    ///
    /// # Errors
    /// When it would not.
    pub(crate) fn would_take(&self, objects: &str) -> Result<()> {
        self.pipe(&["apply", "--dry-run=server", "-f", "-"], objects)
    }

    fn pipe(&self, arguments: &[&str], input: &str) -> Result<()> {
        let mut command = self.command("kubectl", arguments);
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped()).spawn().context("start kubectl")?;
        child.stdin.take().context("kubectl has no standard input")?.write_all(input.as_bytes()).context("tell kubectl what to apply")?;
        let output = child.wait_with_output().context("wait for kubectl")?;
        ensure!(output.status.success(), "kubectl {}: {}", arguments.join(" "), String::from_utf8_lossy(&output.stderr));
        Ok(())
    }

    /// Calls to the API server.
    ///
    /// # Errors
    /// When the kubeconfig can't be used.
    pub(crate) async fn client(&self) -> Result<kube::Client> {
        let kubeconfig = Kubeconfig::read_from(&self.kubeconfig).context("read the kubeconfig")?;
        let config = kube::Config::from_custom_kubeconfig(kubeconfig, &KubeConfigOptions::default()).await.context("understand the kubeconfig")?;
        kube::Client::try_from(config).context("make a client of the API server")
    }

    /// Brings an archive with images to all nodes.
    ///
    /// # Errors
    /// When that fails, or nobody said how it is done on a given cluster.
    pub(crate) fn load(&self, archive: &Path) -> Result<()> {
        if self.are_ours {
            return said(script("load").arg(archive)).map(drop);
        }
        let command = std::env::var(LOAD).context(format!("{LOAD} does not say how images come to the nodes"))?;
        said(self.command("sh", &["-c", &format!("{command} \"$0\"")]).arg(archive)).map(drop)
    }

    /// Brings an image of a shell and programs to all nodes; it runs the first of these.
    ///
    /// # Errors
    /// When that fails.
    pub(crate) fn load_programs(&self, name: &str, programs: &[&str]) -> Result<()> {
        let mut command = script("image");
        if self.are_ours {
            command.env_remove(LOAD);
        }
        said(command.arg(name).args(programs)).map(drop)
    }

    /// Cuts the power of a node.
    ///
    /// # Errors
    /// When that fails.
    pub(crate) fn lose(&self, node: &str) -> Result<()> {
        said(script("down").arg(node)).map(drop)
    }

    /// Starts all nodes that do not run.
    ///
    /// # Errors
    /// When one does not start.
    pub(crate) fn bring_back(&self) -> Result<()> {
        said(script("up").env("CLUSTER_NODES", NODES)).map(drop)
    }

    /// Signals the program of a pod. After KILL, as when memory runs out, the container starts again in its place.
    ///
    /// # Errors
    /// When it does not run here.
    pub(crate) fn signal_pod(&self, name: &str, uid: &str) -> Result<()> {
        signal(name, "siltstone", &format!("/pod{uid}/"))
    }

    /// Makes the API server hang, or go on.
    ///
    /// # Errors
    /// When it does not run here.
    pub(crate) fn pause_api_server(&self, is_paused: bool) -> Result<()> {
        signal(if is_paused { "STOP" } else { "CONT" }, "kube-apiserver", &cluster_dir().to_string_lossy())
    }

    /// Where pods on nodes of our own reach this machine: the last address of the nodes' network.
    ///
    /// # Errors
    /// When the API server does not answer.
    pub(crate) fn own_address(&self) -> Result<IpAddr> {
        let node = self.kubectl(&["get", "node", "node1", "-o", r#"jsonpath={.status.addresses[?(@.type=="InternalIP")].address}"#])?;
        let (network, _) = node.rsplit_once('.').context("the node has no address")?;
        Ok(format!("{network}.254").parse()?)
    }

    /// What pods asked of our own API server, a JSON object a line.
    pub(crate) fn audit_log(&self) -> Option<PathBuf> {
        self.are_ours.then(|| cluster_dir().join("run/control/log/audit"))
    }
}

impl Drop for Nodes {
    fn drop(&mut self) {
        if self.is_started
            && let Err(error) = said(&mut script("down"))
        {
            eprintln!("the cluster did not stop: {error}");
        }
    }
}
