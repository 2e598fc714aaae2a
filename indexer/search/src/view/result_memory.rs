//! The memory of one query's result entries and intermediate results. A query that does not fit is rejected.

use parking_lot::Mutex;
use siltstone_runtime::memory::{MemoryPool, MemoryUse, Reservation};
use siltstone_runtime::read::ReadError;
use siltstone_runtime::usage::WorkContext;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// Intermediate results are not copied when they are sent, so they may be this many times as large as the
/// entries of a result.
const INTERMEDIATE_FACTOR: u64 = 3;

/// A result up to this size is never rejected because of other results. The query queue bounds their number.
const SMALL_RESULT_BYTES: u64 = 2 << 20;

/// Memory is reserved in steps, so that most rows do not lock the pool.
const STEP_BYTES: u64 = 64 << 10;

/// The memory of one query, released on drop.
pub(super) struct ResultMemory {
    entry_bytes_max: u64,
    state: Mutex<State>,
}

struct State {
    reservation: Reservation,
    /// The entries that were read for the current part of the response.
    part_bytes: u64,
    /// Entries that are retained across parts.
    kept_bytes: u64,
    intermediate_bytes: u64,
}

impl State {
    const fn bytes(&self) -> u64 {
        self.part_bytes.saturating_add(self.kept_bytes).saturating_add(self.intermediate_bytes)
    }

    fn trim(&mut self) {
        if self.reservation.bytes().saturating_sub(self.bytes()) > STEP_BYTES {
            self.reservation.resize(self.bytes() + STEP_BYTES);
        }
    }
}

impl ResultMemory {
    pub(super) fn new(pool: &Arc<MemoryPool>, entry_bytes_max: u64) -> Arc<Self> {
        let reservation = pool.reservation(MemoryUse::Results);
        let state = State { reservation, part_bytes: 0, kept_bytes: 0, intermediate_bytes: 0 };
        Arc::new(Self { entry_bytes_max, state: Mutex::new(state) })
    }

    /// Releases the entries of the current part, which the caller has sent or dropped.
    pub(super) fn begin_part(&self) {
        let mut state = self.state.lock();
        state.part_bytes = 0;
        state.trim();
    }

    /// Retains the entries of the current part until the query ends.
    pub(super) fn keep_part(&self) {
        let mut state = self.state.lock();
        state.kept_bytes += std::mem::take(&mut state.part_bytes);
    }

    /// Adds to the current part.
    pub(super) fn add(&self, bytes: usize) -> Result<(), ReadError> {
        let mut state = self.state.lock();
        state.part_bytes += bytes as u64;
        self.fit(&mut state)?;
        Ok(WorkContext::current().check_memory(state.bytes())?)
    }

    /// Grows the reservation to what the query holds.
    fn fit(&self, state: &mut State) -> Result<(), ReadError> {
        let (bytes, bytes_max) = (state.bytes(), self.entry_bytes_max);
        if state.part_bytes + state.kept_bytes > bytes_max
            || bytes > bytes_max.saturating_mul(INTERMEDIATE_FACTOR)
        {
            return Err(ReadError::ResultTooLarge { bytes_max });
        }
        match bytes.saturating_sub(state.reservation.bytes()) {
            0 => {}
            _ if bytes <= SMALL_RESULT_BYTES => state.reservation.resize(bytes + STEP_BYTES),
            missing if state.reservation.try_grow(missing.saturating_add(STEP_BYTES)) => {}
            _ => return Err(ReadError::TooManyResults),
        }
        Ok(())
    }

    fn release(&self, bytes: u64) {
        let mut state = self.state.lock();
        state.intermediate_bytes -= bytes;
        state.trim();
    }
}

/// The memory of an intermediate result. It grows on request and is released on drop.
pub(crate) struct StateReservation {
    memory: Arc<ResultMemory>,
    bytes: AtomicU64,
}

impl StateReservation {
    pub(super) const fn new(memory: Arc<ResultMemory>) -> Self {
        Self { memory, bytes: AtomicU64::new(0) }
    }

    /// Reserves more bytes, and returns whether they were available.
    pub(crate) fn try_reserve(&self, bytes: u64) -> bool {
        let mut state = self.memory.state.lock();
        state.intermediate_bytes += bytes;
        let fits =
            state.bytes() <= WorkContext::current().memory_bytes_max() && self.memory.fit(&mut state).is_ok();
        if fits {
            self.bytes.fetch_add(bytes, Ordering::Relaxed);
        } else {
            state.intermediate_bytes -= bytes;
        }
        fits
    }

    /// Grows to at least this size, and returns whether the memory was available.
    pub(crate) fn try_reserve_total(&self, bytes: u64) -> bool {
        let missing = bytes.saturating_sub(self.bytes.load(Ordering::Relaxed));
        missing == 0 || self.try_reserve(missing)
    }

    /// Returns bytes that were reserved earlier.
    pub(crate) fn release(&self, bytes: u64) {
        self.bytes.fetch_sub(bytes, Ordering::Relaxed);
        self.memory.release(bytes);
    }
}

impl Drop for StateReservation {
    fn drop(&mut self) {
        self.memory.release(*self.bytes.get_mut());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use siltstone_runtime::memory::MemoryShares;

    const LARGE: u64 = 3 << 20;

    /// With borrowing, three large results fit.
    fn pool() -> Arc<MemoryPool> {
        let mut shares = MemoryShares::default();
        shares[MemoryUse::Results] = 5 << 20;
        MemoryPool::without_caches(shares)
    }

    #[test]
    fn large_results_share_a_limit_and_small_ones_pass() {
        let pool = pool();
        let hold = |bytes: u64| {
            let memory = ResultMemory::new(&pool, LARGE);
            memory.add(bytes as usize).map(|()| memory)
        };
        let mut held = vec![hold(LARGE), hold(LARGE), hold(LARGE)];
        assert!(held.iter().all(Result::is_ok) && hold(SMALL_RESULT_BYTES).is_ok());
        assert!(matches!(hold(LARGE), Err(ReadError::TooManyResults)));
        held.pop();
        assert!(hold(LARGE).is_ok());
    }

    #[test]
    fn intermediate_results_share_a_limit_and_release_memory() {
        let pool = pool();
        let hold = |bytes: u64| {
            let reservation = StateReservation::new(ResultMemory::new(&pool, LARGE));
            reservation.try_reserve(bytes).then_some(reservation)
        };
        assert!(hold(10 << 20).is_none(), "too large by itself");
        let held = [hold(LARGE), hold(LARGE), hold(LARGE)];
        assert!(held.iter().all(Option::is_some) && hold(LARGE).is_none());
        drop(held);
        assert_eq!(pool.held(MemoryUse::Results).bytes, 0);
    }

    #[test]
    fn only_kept_parts_count_toward_the_result_limit() {
        let memory = ResultMemory::new(&pool(), 1_000);
        for _ in 0..3 {
            memory.add(600).unwrap();
            memory.begin_part();
        }
        memory.add(600).unwrap();
        memory.keep_part();
        memory.begin_part();
        assert!(matches!(memory.add(600), Err(ReadError::ResultTooLarge { bytes_max: 1_000 })));
    }
}
