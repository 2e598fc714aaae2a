//! Locates the recorded releases, and reads and writes their files.

use serde::Serialize;
use serde::de::DeserializeOwned;
use std::path::{Path, PathBuf};
use std::process::Command;
use tempfile::TempDir;

/// The directories of all recorded releases.
pub fn releases() -> Vec<PathBuf> {
    let entries = std::fs::read_dir(releases_dir()).unwrap().map(|entry| entry.unwrap().path());
    let mut releases: Vec<PathBuf> = entries.filter(|path| path.is_dir()).collect();
    releases.sort();
    assert!(!releases.is_empty(), "no release is recorded in {}", releases_dir().display());
    releases
}

/// The first release had no HTTP API beyond OTLP, no indexer metrics and no Helm chart. Its segments have
/// format version 1.
pub fn is_first(release: &Path) -> bool {
    release.ends_with("6dd1771")
}

/// Whether a recording must have the features in `features.rs`.
pub fn has_storage_version_2(release: &Path) -> bool {
    !is_first(release) && !release.ends_with("475c973")
}

/// Whether a recording must have the rules in `rules.rs`, and an archived log.
pub fn has_storage_version_3(release: &Path) -> bool {
    has_storage_version_2(release) && !release.ends_with("38cc4de5")
}

/// The releases whose recordings must include HTTP routes, metrics, CRDs and Helm values.
pub fn releases_after_first() -> Vec<PathBuf> {
    let later: Vec<PathBuf> = releases().into_iter().filter(|release| !is_first(release)).collect();
    assert!(!later.is_empty(), "only the first release is recorded in {}", releases_dir().display());
    later
}

pub fn read_text(path: &Path) -> String {
    std::fs::read_to_string(path).unwrap_or_else(|error| panic!("failed to read {}: {error}", path.display()))
}

/// Reads `NAME.json` of a release.
pub fn read_json<T: DeserializeOwned>(release: &Path, name: &str) -> T {
    serde_json::from_str(&read_text(&release.join(format!("{name}.json")))).unwrap()
}

/// Writes `NAME.json` of a release, indented by one space to keep it small.
pub fn write_json(release: &Path, name: &str, value: &impl Serialize) {
    let mut text = Vec::new();
    value
        .serialize(&mut serde_json::Serializer::with_formatter(
            &mut text,
            serde_json::ser::PrettyFormatter::with_indent(b" "),
        ))
        .unwrap();
    text.push(b'\n');
    std::fs::write(release.join(format!("{name}.json")), text).unwrap();
}

pub fn releases_dir() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released")
}

fn tar(args: &[&str], dir: &Path, archive: &Path) {
    let output = Command::new("tar")
        .args(args)
        .arg("--file")
        .arg(archive)
        .arg("--directory")
        .arg(dir)
        .arg(".")
        .output()
        .unwrap();
    assert!(output.status.success(), "tar {args:?}: {}", String::from_utf8_lossy(&output.stderr));
}

/// Extracts an archive of a release into a temporary directory.
pub fn unpack(release: &Path, name: &str) -> TempDir {
    let dir = TempDir::new().unwrap();
    tar(&["--extract", "--gzip"], dir.path(), &release.join(format!("{name}.tar.gz")));
    dir
}

pub fn pack(dir: &Path, release: &Path, name: &str) {
    let plain = [
        "--create",
        "--sort=name",
        "--owner=0",
        "--group=0",
        "--numeric-owner",
        "--mtime=@0",
        "--use-compress-program=gzip -9n",
    ];
    tar(&plain, dir, &release.join(format!("{name}.tar.gz")));
}
