//! The thread that owns a worker's backend. Searches of the same index that arrive while it is busy share the next pass. A search is never
//! delayed to fill a batch.

use super::message::ScanResponse;
use siltstone_core::VectorIndexId;
use siltstone_vector::gpu::{Backend, BackendKind, GpuError};
use siltstone_vector::{CodeSet, Shortlist};
use std::collections::BTreeMap;
use std::sync::{Arc, mpsc};
use std::time::Instant;
use tokio::sync::oneshot;

const ENDED: GpuError = GpuError::Batch("the backend's thread has ended");

/// A handle to the thread, which exits when the last clone is dropped.
#[derive(Clone)]
pub struct GpuBatcher(mpsc::Sender<Job>);

struct Job {
    index: VectorIndexId,
    codes: Arc<CodeSet>,
    /// `None` only loads the index into the backend.
    search: Option<(Shortlist, oneshot::Sender<Result<ScanResponse, GpuError>>)>,
}

impl GpuBatcher {
    pub async fn start(kind: BackendKind) -> Result<Self, GpuError> {
        let ((jobs, queue), (tell, opened)) = (mpsc::channel(), oneshot::channel());
        std::thread::spawn(move || match kind.open() {
            Ok(mut backend) => {
                drop(tell.send(Ok(Self(jobs))));
                serve(backend.as_mut(), &queue);
            }
            Err(error) => drop(tell.send(Err(error))),
        });
        opened.await.unwrap_or(Err(ENDED))
    }

    pub(super) fn load(&self, index: VectorIndexId, codes: Arc<CodeSet>) {
        // If the thread has exited, searches report the error.
        let _ = self.0.send(Job { index, codes, search: None });
    }

    pub(super) async fn search(&self, index: VectorIndexId, codes: Arc<CodeSet>, query: Shortlist) -> Result<ScanResponse, GpuError> {
        let (reply, answer) = oneshot::channel();
        self.0.send(Job { index, codes, search: Some((query, reply)) }).map_err(|_| ENDED)?;
        answer.await.unwrap_or(Err(ENDED))
    }
}

fn serve(backend: &mut dyn Backend, queue: &mpsc::Receiver<Job>) {
    while let Ok(first) = queue.recv() {
        let mut batches: BTreeMap<VectorIndexId, Vec<Job>> = BTreeMap::new();
        for job in std::iter::once(first).chain(queue.try_iter()) {
            batches.entry(job.index).or_default().push(job);
        }
        batches.into_values().for_each(|jobs| search(backend, jobs));
    }
}

fn search(backend: &mut dyn Backend, jobs: Vec<Job>) {
    let Some((index, codes)) = jobs.first().map(|job| (job.index, job.codes.clone())) else { return };
    let (mut queries, replies): (Vec<_>, Vec<_>) = jobs.into_iter().filter_map(|job| job.search).filter(|(_, reply)| !reply.is_closed()).unzip();
    let begun = Instant::now();
    let outcome = backend.search(index.0, codes.table(), &mut queries);
    let busy = begun.elapsed() / queries.len().max(1) as u32;
    for (query, reply) in queries.into_iter().zip(replies) {
        // The caller may have given up meanwhile.
        let _ = reply.send(outcome.clone().map(|()| ScanResponse { rows: query.finish(), busy }));
    }
}
