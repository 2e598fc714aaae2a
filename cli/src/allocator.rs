//! The allocator. See `docs/internals/decisions/search.md`; its options are in `.cargo/config.toml`.
//!
//! Pages that are returned to the kernel must be faulted in again by the next burst of work. A server
//! therefore retains them for longer while it is far below its memory limit.

use std::ffi::CString;
use std::ptr::null_mut;
use std::time::Duration;

#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

const LONG_DECAY_MS: isize = 120_000;
const CHECK_INTERVAL: Duration = Duration::from_millis(200);

/// A burst could take the other half of a lower limit between two checks.
const LIMIT_BYTES_MIN: u64 = 1 << 30;

/// Usage must be low at this many consecutive checks before pages are retained again.
const LOW_CHECKS_MIN: u32 = 50;

/// `MALLCTL_ARENAS_ALL`.
const ALL_ARENAS: u32 = 4096;

/// Retains freed pages whenever the process uses less than half of a limit, unless the user has set a decay.
pub(crate) fn retain_pages_within(limit_bytes: u64) {
    let has_decay =
        std::env::var("_RJEM_MALLOC_CONF").is_ok_and(|options| options.contains("dirty_decay_ms"));
    if has_decay || limit_bytes < LIMIT_BYTES_MIN || anonymous_bytes().is_none() {
        return;
    }
    let check = move |mut retention: PageRetention| {
        retention.update(anonymous_bytes().is_some_and(|bytes| bytes < limit_bytes / 2));
        retention
    };
    tokio::spawn(async move {
        let mut retention = PageRetention::default();
        while let Ok(updated) = tokio::task::spawn_blocking(move || check(retention)).await {
            retention = updated;
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    });
}

#[derive(Default)]
struct PageRetention {
    is_active: bool,
    checks_to_wait: u32,
}

impl PageRetention {
    fn update(&mut self, is_usage_low: bool) {
        self.checks_to_wait =
            if is_usage_low { self.checks_to_wait.saturating_sub(1) } else { LOW_CHECKS_MIN };
        if !self.is_active {
            // Wakes the background threads, which may still be sleeping by the long decay.
            write(&format!("arena.{ALL_ARENAS}.decay"), None);
        }
        if self.is_active == (self.checks_to_wait == 0) {
            return;
        }
        self.is_active = !self.is_active;
        let decay_ms = if self.is_active { LONG_DECAY_MS } else { read("opt.dirty_decay_ms") };
        // An arena that does not exist yet rejects the setting, and starts with this default.
        write("arenas.dirty_decay_ms", Some(decay_ms));
        for arena in 0..read::<u32>("arenas.narenas") {
            write(&format!("arena.{arena}.dirty_decay_ms"), Some(decay_ms));
        }
        write(&format!("arena.{ALL_ARENAS}.purge"), None);
    }
}

/// Returns the resident memory that the kernel cannot reclaim. Only Linux reports it.
fn anonymous_bytes() -> Option<u64> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let kib: u64 = status.split_once("RssAnon:")?.1.split_whitespace().next()?.parse().ok()?;
    Some(kib << 10)
}

/// Returns an integer setting, or 0 if it is unknown.
fn read<T: From<u8> + Copy>(name: &str) -> T {
    let (name, mut value, mut bytes) = (CString::new(name).unwrap_or_default(), T::from(0), size_of::<T>());
    // SAFETY: jemalloc writes at most `bytes` bytes, and any bits are a valid integer.
    unsafe {
        tikv_jemalloc_sys::mallctl(name.as_ptr(), (&raw mut value).cast(), &raw mut bytes, null_mut(), 0)
    };
    value
}

/// Changes a setting, or runs a command that takes no value.
fn write(name: &str, mut value: Option<isize>) {
    let name = CString::new(name).unwrap_or_default();
    let (new, bytes) = value.as_mut().map_or((null_mut(), 0), |value| (&raw mut *value, size_of::<isize>()));
    // SAFETY: `new` is valid for `bytes` bytes. Decay settings and purging affect only freed pages.
    unsafe { tikv_jemalloc_sys::mallctl(name.as_ptr(), null_mut(), null_mut(), new.cast(), bytes) };
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn high_usage_suspends_retention() {
        assert!(anonymous_bytes() > Some(100_000));
        let decay_ms = || read::<isize>("arena.0.dirty_decay_ms");
        let (configured_ms, mut retention) = (decay_ms(), PageRetention::default());
        retention.update(true);
        assert_eq!(decay_ms(), LONG_DECAY_MS);
        retention.update(false);
        for _ in 0..LOW_CHECKS_MIN {
            assert_eq!(decay_ms(), configured_ms);
            retention.update(true);
        }
        assert_eq!(decay_ms(), LONG_DECAY_MS);
    }
}
