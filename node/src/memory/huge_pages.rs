//! Some nodes give every process transparent huge pages. In those the allocator's holes are resident too, which can be hundreds of megabytes.

/// With so much, the allocator's part of the memory covers that.
#[cfg(target_os = "linux")]
const LIMIT_BYTES_MIN: u64 = 4 << 30;

/// Turns huge pages off for a process that can't afford them.
#[cfg(target_os = "linux")]
pub(crate) fn limit_huge_pages(limit_bytes: Option<u64>) {
    if limit_bytes.is_some_and(|bytes| bytes < LIMIT_BYTES_MIN)
        && let Err(error) = rustix::thread::disable_transparent_huge_pages(true)
    {
        tracing::debug!(%error, "transparent huge pages stay on");
    }
}

#[cfg(not(target_os = "linux"))]
pub(crate) const fn limit_huge_pages(_: Option<u64>) {}
