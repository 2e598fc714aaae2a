//! The memory of one write request, from before it is decoded until its entries are committed.

use crate::IngestError;
use crate::service::REQUEST_BYTES_MAX;
use siltstone_runtime::memory::{MemoryPool, MemoryUse, Reservation};
use std::sync::Arc;
use std::time::Duration;

/// Shorter than sender timeouts. The OpenTelemetry collector retries after 5 s, while the first copy would
/// still be here.
pub const MEMORY_WAIT: Duration = Duration::from_secs(3);

/// A request that needs this much is accepted however little memory there is, because collectors send them.
const ACCEPTED_BYTES_MIN: u64 = 48 << 20;

/// The default reserves nothing, for callers that limit their own requests.
#[derive(Default)]
pub struct WriteMemory {
    /// The reservation, and the most that one request may need.
    reserved: Option<(Reservation, u64)>,
    estimated_bytes: u64,
    added_bytes: usize,
}

impl WriteMemory {
    /// Waits for `bytes`, and for `spare_bytes` that the caller is likely to [`add`](Self::add). Reserving
    /// both in one step keeps requests from waiting for each other with half of their memory.
    pub(crate) async fn reserve(
        pool: &Arc<MemoryPool>,
        bytes: u64,
        spare_bytes: u64,
    ) -> Result<Self, IngestError> {
        let bytes_max = pool.single_bytes_max(MemoryUse::Writes).max(ACCEPTED_BYTES_MIN);
        if bytes > bytes_max {
            return Err(IngestError::TooMuchMemory { bytes, bytes_max });
        }
        let reserving = pool
            .reserve(MemoryUse::Writes, (bytes + spare_bytes).min(bytes.max(pool.share(MemoryUse::Writes))));
        let reservation =
            tokio::time::timeout(MEMORY_WAIT, reserving).await.map_err(|_| IngestError::Busy)?;
        Ok(Self { reserved: Some((reservation, bytes_max)), estimated_bytes: bytes, added_bytes: 0 })
    }

    /// Adds memory whose size is known only after decoding, such as labels that are copied to every entry.
    pub fn add(&mut self, bytes: usize) -> Result<(), IngestError> {
        self.added_bytes = self.added_bytes.saturating_add(bytes);
        if self.added_bytes > REQUEST_BYTES_MAX {
            return Err(IngestError::TooLarge { bytes: self.added_bytes, bytes_max: REQUEST_BYTES_MAX });
        }
        let bytes = self.bytes();
        let Some((reservation, bytes_max)) = &mut self.reserved else { return Ok(()) };
        match bytes.saturating_sub(reservation.bytes()) {
            0 => Ok(()),
            _ if bytes > *bytes_max => Err(IngestError::TooMuchMemory { bytes, bytes_max: *bytes_max }),
            missing => reservation.try_grow(missing).then_some(()).ok_or(IngestError::Busy),
        }
    }

    const fn bytes(&self) -> u64 {
        self.estimated_bytes + self.added_bytes as u64
    }

    /// Releases the spare memory.
    pub(crate) fn finish(self) -> Option<Arc<Reservation>> {
        let bytes = self.bytes();
        let (mut reservation, _) = self.reserved?;
        reservation.resize(bytes);
        Some(Arc::new(reservation))
    }
}
