//! Limits and measures the memory of a server.

use super::Server;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};

/// A child memory cgroup, like a container's. Only cgroup v1 allows one under a cgroup that has processes,
/// and only if its files are writable.
pub(crate) struct MemoryGroup(pub(crate) PathBuf);

impl MemoryGroup {
    pub(crate) fn new(limit_bytes: u64) -> Option<Self> {
        static NEXT: AtomicUsize = AtomicUsize::new(0);
        let groups = std::fs::read_to_string("/proc/self/cgroup").ok()?;
        let own = groups.lines().find_map(|line| line.split_once(":memory:"))?.1;
        let name = format!("siltstone-test-{}-{}", std::process::id(), NEXT.fetch_add(1, Ordering::Relaxed));
        let path = Path::new("/sys/fs/cgroup/memory").join(own.trim_start_matches('/')).join(name);
        std::fs::create_dir(&path).ok()?;
        let group = Self(path);
        std::fs::write(group.0.join("memory.limit_in_bytes"), limit_bytes.to_string()).ok()?;
        Some(group)
    }

    /// Moves a running server into the group, with the memory that it has.
    pub(crate) fn add(&self, server: &Server) {
        // Newer kernels have no such setting. `peak_bytes` includes that memory in any case.
        let _ = std::fs::write(self.0.join("memory.move_charge_at_immigrate"), "1");
        std::fs::write(self.0.join("cgroup.procs"), server.process.id().to_string()).unwrap();
    }
}

impl Drop for MemoryGroup {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir(&self.0);
    }
}

pub(crate) fn status_number(process: u32, name: &str) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{process}/status")).expect("the server lives");
    let line = status.lines().find_map(|line| line.strip_prefix(name)).expect("the server was not killed");
    line.trim_matches(|char: char| !char.is_ascii_digit()).parse().unwrap()
}

/// Excludes the binary's file-backed pages, which can be reclaimed at any time and are charged to the cgroup
/// that first read them.
pub(crate) fn peak_bytes(server: &Server) -> u64 {
    (status_number(server.process.id(), "VmHWM:") - status_number(server.process.id(), "RssFile:")) << 10
}
