//! Builds the test images from local binaries and loads them onto all nodes, which cannot pull images.

use crate::failure::{Context, Result, ensure};
use crate::nodes::{Nodes, root, stdout_of};
use std::path::PathBuf;
use std::process::Command;

/// Siltstone's image, in two versions that differ only in their tags. The tests only need pods to be
/// replaced.
pub(crate) const NAME: &str = "siltstone";
pub(crate) const OLD: &str = "old";
pub(crate) const NEW: &str = "new";

/// A shell image for test pods. Local test nodes have it preloaded.
pub(crate) const SHELL: &str = "local/busybox:1";

/// Returns the quickstart's image from a repository.
fn image_in_sample(repository: &str) -> Result<String> {
    let sample =
        std::fs::read_to_string(root().join("deploy/samples/quickstart.yaml")).context("read the sample")?;
    let image = sample
        .lines()
        .filter_map(|line| line.trim().strip_prefix("image: "))
        .find(|image| image.starts_with(repository));
    Ok(image.context(format!("the sample has no image of {repository}"))?.to_owned())
}

/// Returns the `siltstone` binary: `SILTSTONE_PROGRAM`, or the one that `cargo build` put next to this
/// binary.
pub(crate) fn program() -> Result<PathBuf> {
    if let Some(path) = std::env::var_os("SILTSTONE_PROGRAM") {
        return Ok(path.into());
    }
    let own = std::env::current_exe().context("ask for the path of this program")?;
    let path = own
        .ancestors()
        .find(|profile| profile.with_file_name("tmp").as_os_str() == env!("CARGO_TARGET_TMPDIR"))
        .context("this program lies in no target folder")?
        .join("siltstone");
    ensure!(path.is_file(), "there is no {}: cargo build -p siltstone", path.display());
    Ok(path)
}

/// Returns the path of a file that [`make`] has built, as the tutorial does.
pub(crate) fn built(name: &str) -> String {
    format!("{}/dist/{name}", env!("CARGO_TARGET_TMPDIR"))
}

/// Builds all images and loads them onto the nodes.
pub(crate) fn make(nodes: &Nodes) -> Result<()> {
    let mut build = nodes.command(&root().join("deploy/build").to_string_lossy(), &[]);
    build.env("SILTSTONE_PROGRAM", program()?).env("SILTSTONE_DIST", built(""));
    for version in [OLD, NEW] {
        build.args(["--name", &format!("{NAME}:{version}")]);
    }
    print!("{}", stdout_of(&mut build)?);
    nodes.load(built("siltstone-image.tar").as_ref())?;
    if !nodes.are_ours {
        nodes.load_programs(SHELL, &[])?;
    }
    let collector = stdout_of(&mut Command::new(root().join("operator/tests/collector/build")))?;
    // Under any other name than the operator's default, no collector starts.
    let version = stdout_of(Command::new(collector.trim()).arg("--version"))?;
    let version = version.split_whitespace().last().context("the collector printed no version")?;
    nodes.load_programs(
        &format!("otel/opentelemetry-collector-k8s:{version}"),
        &[&format!("{}:/otelcol-k8s", collector.trim())],
    )?;
    let tools = stdout_of(Command::new("sh").arg(root().join("xtask/scripts/test-tools.sh")))?;
    let tool = |name: &str| {
        tools
            .lines()
            .find_map(|line| line.strip_prefix(name)?.strip_prefix(' '))
            .context(format!("the test tools have no {name}"))
    };
    nodes.load_programs(crate::alerts::IMAGE, &[tool("alertmanager")?])?;
    nodes.load_programs(&image_in_sample("chrislusf/")?, &[tool("weed")?])
}
