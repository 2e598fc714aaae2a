//! The thread that owns a worker's table. Searches that arrive while it is busy share the next pass, whatever
//! their namespaces. A search is never delayed to fill a batch.

use super::message::PassTimes;
use siltstone_vector::gpu::{BackendKind, GpuError, Shortlist, TableSearch, VectorTable};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, mpsc};
use std::time::Instant;
use tokio::sync::{oneshot, watch};

const ENDED: GpuError = GpuError::Table("its thread has ended");

/// A handle to the thread, which exits when the last clone is dropped.
#[derive(Clone)]
pub struct GpuBatcher {
    jobs: mpsc::Sender<Job>,
    fatal: watch::Receiver<Option<GpuError>>,
    pub(super) counters: Arc<PassCounters>,
}

#[derive(Default)]
pub(super) struct PassCounters {
    pub(super) passes: AtomicU64,
    pub(super) busy_ns: AtomicU64,
}

type Reply<T> = oneshot::Sender<Result<T, GpuError>>;
type TableChange = Box<dyn FnOnce(&mut VectorTable) -> Result<(), GpuError> + Send>;

enum Job {
    Search(QueuedSearch),
    Change(TableChange, Reply<()>),
}

struct QueuedSearch {
    search: Arc<TableSearch>,
    queued_at: Instant,
    reply: Reply<(Shortlist, PassTimes)>,
}

impl GpuBatcher {
    /// Opens an empty table. The CPU backend keeps up to `host_bytes_max` in it.
    pub async fn start(kind: BackendKind, host_bytes_max: u64) -> Result<Self, GpuError> {
        let (jobs, queue) = mpsc::channel();
        let (report, opened) = oneshot::channel();
        let (fail, fatal) = watch::channel(None);
        std::thread::spawn(move || match VectorTable::open(kind, host_bytes_max) {
            Ok(mut table) => {
                let counters = Arc::<PassCounters>::default();
                drop(report.send(Ok(Self { jobs, fatal, counters: counters.clone() })));
                fail.send_replace(serve(&mut table, &queue, &counters).err());
            }
            Err(error) => drop(report.send(Err(error))),
        });
        opened.await.unwrap_or(Err(ENDED))
    }

    /// Completes when the backend can no longer search. Only a new process can use the device again.
    pub async fn failure(mut self) -> GpuError {
        self.fatal.wait_for(Option::is_some).await.ok().and_then(|error| error.clone()).unwrap_or(ENDED)
    }

    /// Changes the table between two passes.
    pub(super) async fn change(
        &self,
        change: impl FnOnce(&mut VectorTable) -> Result<(), GpuError> + Send + 'static,
    ) -> Result<(), GpuError> {
        self.send(|reply| Job::Change(Box::new(change), reply)).await
    }

    pub(super) async fn search(&self, search: Arc<TableSearch>) -> Result<(Shortlist, PassTimes), GpuError> {
        self.send(|reply| Job::Search(QueuedSearch { search, queued_at: Instant::now(), reply })).await
    }

    async fn send<T>(&self, job: impl FnOnce(Reply<T>) -> Job) -> Result<T, GpuError> {
        let (reply, receiver) = oneshot::channel();
        self.jobs.send(job(reply)).map_err(|_| ENDED)?;
        receiver.await.unwrap_or(Err(ENDED))
    }
}

/// Returns only fatal errors. Callers may give up at any time, so replies can fail.
fn serve(
    table: &mut VectorTable,
    queue: &mpsc::Receiver<Job>,
    counters: &PassCounters,
) -> Result<(), GpuError> {
    let unless_fatal = |error: Option<GpuError>| error.filter(GpuError::is_fatal).map_or(Ok(()), Err);
    let mut waiting = Vec::new();
    loop {
        let first = match waiting.is_empty().then(|| queue.recv()).transpose() {
            Ok(first) => first,
            Err(mpsc::RecvError) => return Ok(()),
        };
        // Collected first, so that the loaders' next changes wait for a pass.
        for job in Vec::from_iter(first.into_iter().chain(queue.try_iter())) {
            match job {
                Job::Search(search) => waiting.push(search),
                Job::Change(change, reply) => {
                    let outcome = change(table);
                    let _ = reply.send(outcome.clone());
                    unless_fatal(outcome.err())?;
                }
            }
        }
        waiting.retain(|queued| !queued.reply.is_closed());
        let mut joins = table.pass_admission();
        let batch = Vec::from_iter(waiting.extract_if(.., |queued| joins(&queued.search)));
        if !batch.is_empty() {
            unless_fatal(run_pass(table, batch, counters).err())?;
        }
    }
}

fn run_pass(
    table: &mut VectorTable,
    batch: Vec<QueuedSearch>,
    counters: &PassCounters,
) -> Result<(), GpuError> {
    let begun = Instant::now();
    let outcome = table.search(&Vec::from_iter(batch.iter().map(|queued| &*queued.search)));
    let pass = begun.elapsed();
    counters.passes.fetch_add(1, Relaxed);
    counters.busy_ns.fetch_add(pass.as_nanos() as u64, Relaxed);
    let shortlists = match outcome {
        Ok(shortlists) => shortlists,
        Err(error) => {
            batch.into_iter().for_each(|queued| drop(queued.reply.send(Err(error.clone()))));
            return Err(error);
        }
    };
    // A search in one namespace does not pay for the rows that others read.
    let weight = |queued: &QueuedSearch| queued.search.parts.len().max(1) as f64;
    let weights: f64 = batch.iter().map(weight).sum();
    for (queued, shortlist) in batch.into_iter().zip(shortlists) {
        let busy = pass.mul_f64(weight(&queued) / weights);
        let _ =
            queued.reply.send(Ok((shortlist, PassTimes { queued: begun - queued.queued_at, pass, busy })));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use siltstone_core::CommitIndex;
    use siltstone_vector::gpu::TableQuery;

    #[tokio::test]
    async fn only_device_faults_disable_the_backend() {
        let [invalid_value, illegal_address] =
            [1, 700].map(|code| GpuError::Call { function: "cuMemcpyDtoH_v2", code });
        let batcher = GpuBatcher::start(BackendKind::Cpu, 0).await.unwrap();
        for error in [GpuError::OutOfMemory, invalid_value, illegal_address.clone()] {
            let returned = error.clone();
            assert_eq!(batcher.change(|_| Err(returned)).await, Err(error));
        }
        assert_eq!(batcher.change(|_| Ok(())).await, Err(ENDED));
        assert_eq!(batcher.failure().await, illegal_address);
    }

    #[tokio::test]
    async fn waiting_searches_share_one_pass_for_each_dimension() {
        let batcher = GpuBatcher::start(BackendKind::Cpu, 0).await.unwrap();
        let (release, released) = mpsc::channel();
        let blocking = batcher.change(move |_| released.recv().map_err(|_| ENDED));
        let searches = [2, 3, 2, 3, 2].map(|dimension| {
            batcher.search(Arc::new(TableSearch {
                query: TableQuery::new(&vec![1.0; dimension]).unwrap(),
                limit: 1,
                within: None,
                times: 0..=0,
                version: CommitIndex(0),
                parts: Vec::new(),
            }))
        });
        let (.., found, _) =
            futures::join!(blocking, futures::future::try_join_all(searches), async { release.send(()) });
        assert_eq!((found.unwrap().len(), batcher.counters.passes.load(Relaxed)), (5, 2));
    }
}
