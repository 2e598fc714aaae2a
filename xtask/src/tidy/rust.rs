//! Rules for Rust files that no lint checks.

use super::{Problem, Tree};

/// rustfmt's line width. It does not wrap comments, so they are checked here.
const COLUMNS_MAX: usize = 110;

/// Async crates, where a sleeping thread blocks other tasks. They use `tokio::time`.
const ASYNC_DIRECTORIES: [&str; 11] = [
    "indexer/runtime/src/",
    "indexer/ingest/src/",
    "indexer/jobs/src/",
    "indexer/search/src/",
    "indexer/api/src/",
    "indexer/client/src/",
    "metadata/raft/src/",
    "metadata/client/src/",
    "node/src/",
    "cli/src/",
    "cli/metadata/src/",
];

/// Where `unsafe` is allowed, and why.
const UNSAFE_PATHS: [(&str, &str); 9] = [
    (
        "crates/core/src/pattern/kernel.rs",
        "SIMD, with a scalar equivalent and a property test that compares them",
    ),
    (
        "crates/core/src/bytes/kernel.rs",
        "SIMD, with a scalar equivalent and a property test that compares them",
    ),
    (
        "crates/core/src/bitmap/kernels/",
        "SIMD, with a scalar equivalent and a property test that compares them",
    ),
    (
        "crates/rules/src/fingerprints.rs",
        "SIMD, with a scalar equivalent and a property test that compares them",
    ),
    ("indexer/vector/src/kernels/", "SIMD, with a scalar equivalent and a property test that compares them"),
    ("indexer/vector/src/gpu/cuda/", "calls of the CUDA driver, tested against the CPU backend"),
    ("embedder/src/transformer/matrix.rs", "a call of gemm, with a property test against scalar loops"),
    ("cli/src/allocator.rs", "calls of jemalloc's control interface"),
    ("crates/import/tests/memory.rs", "a counting allocator"),
];

/// The first line of generated files, which are exempt.
const GENERATED: &str = "// This file is @generated";

pub(super) fn check(tree: &Tree) -> Vec<Problem> {
    let written = tree.with_extension("rs").filter(|(_, text)| !text.starts_with(GENERATED));
    written.flat_map(|(path, text)| check_file(path, text)).collect()
}

fn check_file(path: &str, text: &str) -> Vec<Problem> {
    let mut problems = Vec::new();
    let is_test = path.contains("/tests/") || path.ends_with("_test.rs");
    if !is_test && !text.starts_with("//!") {
        problems.push(Problem::new(path, 1, "the file does not start with a module comment (//!)"));
    }
    for (line, number) in text.lines().zip(1..) {
        let code = line.trim_start();
        let is_comment = code.starts_with("//");
        // A table row cannot be wrapped.
        if is_comment && !code.ends_with('|') && line.chars().count() > COLUMNS_MAX {
            problems.push(Problem::new(path, number, format!("a comment wider than {COLUMNS_MAX} columns")));
        }
        if is_comment {
            continue;
        }
        let may_be_unsafe = UNSAFE_PATHS.iter().any(|(prefix, _)| path.starts_with(prefix));
        let is_unsafe = ["unsafe {", "unsafe fn", "unsafe impl"].iter().any(|form| code.contains(form));
        // A line with a quote is assumed to contain the keyword in a string, as in this file.
        if is_unsafe && !may_be_unsafe && !code.contains('"') {
            problems.push(Problem::new(
                path,
                number,
                "unsafe code outside the directories allowed in xtask/src/tidy/rust.rs",
            ));
        }
        if !is_test
            && code.contains("thread::sleep(")
            && ASYNC_DIRECTORIES.iter().any(|directory| path.starts_with(directory))
        {
            problems.push(Problem::new(path, number, "a sleeping thread in an async crate: use tokio::time"));
        }
        if (code.starts_with("#[allow(") || code.starts_with("#![allow(")) && !has_reason(text, number) {
            problems.push(Problem::new(path, number, "an allow attribute without a reason"));
        }
    }
    problems
}

/// Whether the attribute that starts at a line includes a reason.
fn has_reason(text: &str, number: usize) -> bool {
    let mut attribute = text.lines().skip(number - 1);
    let first = attribute.next().unwrap_or_default();
    if first.contains(")]") {
        return first.contains("reason");
    }
    attribute.take_while(|line| !line.trim_start().starts_with(")]")).any(|line| line.contains("reason"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn whats(path: &str, text: &str) -> Vec<String> {
        check_file(path, text).into_iter().map(|problem| problem.what).collect()
    }

    #[test]
    fn a_valid_file_has_no_problems() {
        let text = "//! What it does.\n\n#[allow(\n    dead_code,\n    reason = \"x\"\n)]\nfn a() \
                    {}\n#[allow(b, reason = \"c\")]\nfn b() {}\n";
        assert_eq!(whats("crates/core/src/a.rs", text), Vec::<String>::new());
    }

    #[test]
    fn each_rule_reports_its_violation() {
        assert!(whats("a/src/a.rs", "fn a() {}\n")[0].contains("//!"));
        assert_eq!(whats("a/tests/a.rs", "fn a() {}\n"), Vec::<String>::new());
        assert!(whats("a/src/a.rs", &format!("//! {}\n", "x".repeat(COLUMNS_MAX)))[0].contains("wider"));
        assert!(whats("a/src/a.rs", "//! x\nfn a() { unsafe { b() } }\n")[0].contains("unsafe"));
        assert_eq!(
            whats("crates/core/src/bitmap/kernels/a.rs", "//! x\nfn a() { unsafe { b() } }\n"),
            Vec::<String>::new()
        );
        assert!(whats("node/src/a.rs", "//! x\nfn a() { std::thread::sleep(b) }\n")[0].contains("tokio"));
        assert!(whats("a/src/a.rs", "//! x\n#[allow(dead_code)]\nfn a() {}\n")[0].contains("reason"));
        assert!(
            whats("a/src/a.rs", "//! x\n#[allow(\n    dead_code,\n)]\nfn a() {}\n")[0].contains("reason")
        );
    }
}
