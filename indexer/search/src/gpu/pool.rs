//! The client of the GPU pool: which searches it gets, and whether it can take them now.

use super::GpuPermit;
use super::budget_share::GpuBudgetShare;
use super::costs::{Choice, MeasuredCosts, SearchClass};
use parking_lot::Mutex;
use siltstone_cost::budget::{Budget, Money};
use siltstone_format::manifest::Manifest;
use siltstone_metrics::MetricFamilies;
use siltstone_runtime::Runtime;
use siltstone_runtime::cluster::Cluster;
use siltstone_runtime::roles::Role;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::time::{Duration, Instant};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

/// The interval between wallet checks.
const EXCHANGE_PAUSE: Duration = Duration::from_millis(200);
/// The first block is acquired this long before a peak period.
const AHEAD_MS: i64 = 10_000;
/// How long a stopping process tries to return its blocks.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

/// A search is charged at most a fixed time, and that in which the slowest supported GPU reads its codes.
const PASS_TIME: Duration = Duration::from_millis(1);
const ELEMENTS_PER_NS: u64 = 200;

/// A handle to the GPU pool. Cheap to clone. The default value means that there is no pool.
#[derive(Clone, Default)]
pub struct GpuPool(Option<Arc<Pool>>);

pub(super) struct Pool {
    pub(super) cluster: Cluster,
    pub(super) funds: GpuBudgetShare,
    pub(super) costs: Mutex<MeasuredCosts>,
    /// Those that have a permit.
    pub(super) searches: AtomicUsize,
    pub(super) charged_ns: AtomicU64,
    is_closed: AtomicBool,
    hard_on_gpu: AtomicU64,
    hard_on_cpu: AtomicU64,
}

impl GpuPool {
    pub fn start(runtime: &Runtime, tasks: &mut JoinSet<()>) -> Self {
        let pool = Arc::new(Pool {
            cluster: runtime.cluster.clone(),
            funds: GpuBudgetShare::new(runtime.metadata.clone(), runtime.clock.clone()),
            costs: Mutex::default(),
            searches: 0.into(),
            charged_ns: 0.into(),
            is_closed: false.into(),
            hard_on_gpu: 0.into(),
            hard_on_cpu: 0.into(),
        });
        tasks.spawn(pool.clone().keep_funded());
        Self(Some(pool))
    }

    /// Returns the budget if a pool is configured.
    pub(crate) fn budget(&self, manifest: &Manifest) -> Option<Arc<Budget>> {
        let (budget, _) = self.0.as_ref()?.funds.budget(manifest)?;
        budget.policy.is_some().then_some(budget)
    }

    /// Chooses where a search runs. `model` is its predicted CPU time, if there is one.
    pub(crate) fn choose(&self, budget: &Budget, class: SearchClass, model: Option<Duration>) -> Choice {
        let Some((pool, policy)) = self.0.as_ref().zip(budget.policy.as_ref()) else { return Choice::Easy };
        let threshold = Duration::from_millis(policy.hard_query_ms.into());
        pool.costs.lock().choose(class, model, threshold, Instant::now())
    }

    /// Returns the expected CPU time of a search of this many elements, and a sentence on where it runs.
    pub(crate) fn explain(
        &self,
        budget: &Budget,
        class: SearchClass,
        model: Duration,
        elements: u64,
    ) -> Option<(Duration, String)> {
        let policy = budget.policy.as_ref()?;
        let (cpu, prefers_pool) = self.0.as_ref()?.costs.lock().expected(class, model);
        let verdict = if cpu < Duration::from_millis(policy.hard_query_ms.into()) {
            format!("not hard: the threshold for the GPU pool is {} ms", policy.hard_query_ms)
        } else if prefers_pool || policy.hard_query_ms == 0 {
            let charge = Money::for_time(charged_time_max(elements), policy.price_per_hour);
            format!("hard: at peak hours they run on the GPU pool, for {charge} at most")
        } else {
            "hard, but measured to cost more on the GPU pool".to_owned()
        };
        Some((cpu, verdict))
    }

    /// Admits a search of indexes with this many elements, which would take `cpu` here, or returns the reason
    /// why it must run on the CPU.
    pub(crate) fn admit(
        &self,
        budget: &Budget,
        class: SearchClass,
        cpu: Duration,
        elements: u64,
    ) -> Result<GpuPermit, String> {
        let (pool, policy) = self.0.as_ref().zip(budget.policy.as_ref()).ok_or("there is no GPU pool")?;
        let now_ms = pool.funds.clock.now_ms();
        let peak = policy.schedule.peak_ms(now_ms);
        if now_ms < peak.start {
            return Err(format!("the GPU pool is off until {}", policy.schedule.format(peak.start)));
        }
        let workers = pool.cluster.members(Role::Gpu);
        if workers.is_empty() {
            let reason = budget.uptime_shortage(now_ms);
            return Err(reason.unwrap_or_else(|| "no worker of the GPU pool is up".to_owned()));
        }
        let hold = pool.funds.hold(charged_time_max(elements))?;
        Ok(GpuPermit::new(pool.clone(), class, workers, hold, cpu))
    }

    /// Records the CPU time of a search that did or did not call workers.
    pub(crate) fn record(&self, class: SearchClass, has_called: bool, cpu: Duration) {
        match &self.0 {
            Some(pool) if has_called => pool.costs.lock().record_on_pool(class, cpu, Instant::now()),
            Some(pool) => pool.costs.lock().record_on_cpu(class, cpu, Instant::now()),
            None => {}
        }
    }

    /// Counts a hard search of some namespaces.
    pub(crate) fn count(&self, is_on_gpu: bool, namespaces: u64) {
        if let Some(pool) = &self.0 {
            if is_on_gpu { &pool.hard_on_gpu } else { &pool.hard_on_cpu }.fetch_add(namespaces, Relaxed);
        }
    }

    /// Returns all blocks, so that a restart does not consume budget.
    pub async fn close(&self) {
        let Some(pool) = &self.0 else { return };
        pool.is_closed.store(true, Relaxed);
        let returned = async {
            while !pool.funds.exchange(false).await {
                sleep(EXCHANGE_PAUSE).await;
            }
        };
        // On timeout, the blocks expire.
        let _ = timeout(CLOSE_TIMEOUT, returned).await;
    }

    pub fn add_metrics(&self, families: &mut MetricFamilies) {
        let counters = self.0.as_ref().map(|pool| {
            [&pool.hard_on_gpu, &pool.hard_on_cpu, &pool.charged_ns].map(|count| count.load(Relaxed) as f64)
        });
        let [on_gpu, on_cpu, charged_ns] = counters.unwrap_or_default();
        families.counters(
            "hard_searches_total",
            "Expensive vector searches, counted per namespace searched, by where they ran.",
            "ran_on",
            [("gpu", on_gpu), ("cpu", on_cpu)],
        );
        families.counter(
            "gpu_charged_seconds_total",
            "GPU worker time charged to queries.",
            charged_ns / 1e9,
        );
    }
}

fn charged_time_max(elements: u64) -> Duration {
    PASS_TIME + Duration::from_nanos(elements / ELEMENTS_PER_NS)
}

impl Pool {
    async fn keep_funded(self: Arc<Self>) {
        while !self.is_closed.load(Relaxed) {
            let now_ms = self.funds.clock.now_ms();
            let budget = self.funds.budget(&self.funds.metadata.manifest());
            let policy = budget.as_ref().and_then(|(budget, _)| budget.policy.as_ref());
            let is_peak =
                policy.is_some_and(|policy| policy.schedule.peak_ms(now_ms).start <= now_ms + AHEAD_MS);
            self.funds.exchange(is_peak && !self.cluster.members(Role::Gpu).is_empty()).await;
            sleep(EXCHANGE_PAUSE).await;
        }
    }
}
