//! The folder of real lines, which no clone brings along, and what becomes of a test that wants it.

use std::fs::OpenOptions;
use std::io::Write;
use std::path::{Path, PathBuf};

/// The repository, seen from this crate.
const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");

/// The folder `data` of the test material: in the folder that `SILTSTONE_SHARED` names, or in `shared` beside the repository.
#[must_use]
pub fn find_shared_data() -> Option<PathBuf> {
    let shared = std::env::var_os("SILTSTONE_SHARED").map_or_else(|| Path::new(ROOT).join("../shared"), PathBuf::from);
    // Somebody else's folder may have the same name.
    Some(shared.join("data")).filter(|data| data.join("logs.jsonl.gz").is_file())
}

/// As [`find_shared_data`], for the test of this name: without the folder it is skipped.
#[must_use]
pub fn shared_data(test: &str) -> Option<PathBuf> {
    let found = find_shared_data();
    if found.is_none() {
        skip(test, "no real lines lie beside the repository, and SILTSTONE_SHARED names none");
    }
    found
}

/// Tells that a test is not run, and why: as a line, and as the test's name in the file that `SILTSTONE_SKIPPED` names.
pub fn skip(test: &str, reason: &str) {
    println!("skipped: {test}: {reason}");
    if let Some(list) = std::env::var_os("SILTSTONE_SKIPPED")
        && let Err(error) = add_line(Path::new(&list), test)
    {
        eprintln!("{}: {error}", Path::new(&list).display());
    }
}

/// Many tests may do so at once: each line is one write at the end of the file.
fn add_line(path: &Path, line: &str) -> std::io::Result<()> {
    OpenOptions::new().create(true).append(true).open(path)?.write_all(format!("{line}\n").as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_of_skipped_tests_gather_in_a_file() {
        let folder = tempfile::tempdir().expect("a folder");
        let list = folder.path().join("skipped");
        add_line(&list, "one").expect("the file is made");
        add_line(&list, "two").expect("the file is there");
        assert_eq!(std::fs::read_to_string(list).expect("the file"), "one\ntwo\n");
    }
}
