//! Tests of work contexts across tasks and threads.

use super::*;
use cpu_time::ThreadTime;
use futures::FutureExt;
use std::time::Duration;
use tokio::sync::oneshot;

/// Spins until the context is stopped.
fn spin() -> LimitError {
    let began = std::time::Instant::now();
    loop {
        if let Err(reason) = check() {
            return reason;
        }
        assert!(began.elapsed() < Duration::from_secs(60), "it was never stopped");
        std::thread::yield_now();
    }
}

#[tokio::test]
async fn a_dropped_query_stops_its_thread_and_keeps_its_turn_until_then() {
    let usage = UsageTracker::default();
    let ((began, has_begun), (go_on, may_go_on)) = (oneshot::channel(), oneshot::channel());
    let query = usage.query().run(async move {
        WorkContext::current().wait_for_turn().await.unwrap();
        assert!(began.send(spawn_blocking(move || may_go_on.blocking_recv().map(|()| spin()))).is_ok());
        std::future::pending::<()>().await;
    });
    let thread = tokio::select! {
        ended = query => panic!("{ended:?}"),
        thread = has_begun => thread.unwrap(),
    };
    assert_eq!(usage.0.queue.load(), (1, 0));
    go_on.send(()).unwrap();
    assert_eq!(thread.await.unwrap(), Ok(LimitError::Cancelled));
    assert_eq!(usage.0.queue.load(), (0, 0));
}

#[tokio::test]
async fn parallel_queries_of_one_namespace_leave_room_for_plain_ones_and_for_other_namespaces() {
    let usage = UsageTracker::new(UsageConfig {
        limits: QueryLimits { running_max: 16, ..QueryLimits::default() },
        ..UsageConfig::default()
    });
    let [first, second, other, plain] = [(); 4].map(|()| usage.query());
    [&first, &second, &other].into_iter().for_each(WorkContext::mark_parallel);
    other.share_among([("bank", 1)]);
    first.wait_for_turn().await.unwrap();
    let mut waiting = std::pin::pin!(second.wait_for_turn());
    assert_eq!(waiting.as_mut().now_or_never(), None);
    assert_eq!((plain.wait_for_turn().now_or_never(), usage.load()), (Some(Ok(())), (2, 1)));
    assert_eq!(other.wait_for_turn().now_or_never(), Some(Ok(())));
    first.end_turn();
    assert_eq!(waiting.now_or_never(), Some(Ok(())));
}

#[tokio::test]
async fn query_times_out_while_running_or_queued() {
    let timeout = Duration::from_millis(20);
    let usage = UsageTracker::new(UsageConfig {
        limits: QueryLimits { timeout, ..QueryLimits::default() },
        ..UsageConfig::default()
    });
    assert_eq!(usage.query().enter(|| spawn_blocking(spin)).await.unwrap(), LimitError::Time { timeout });
    assert_eq!(
        usage.run_part(vec![("shop".to_owned(), 1)], std::future::pending::<()>()).await,
        Err(LimitError::Time { timeout })
    );
    assert_eq!(usage.query().enter(|| join(|| (), spin)).1, LimitError::Time { timeout });
    assert_eq!(check(), Ok(()), "the thread is nobody's afterwards");
}

#[test]
fn cpu_time_is_charged_to_innermost_context() {
    const BURN: Duration = Duration::from_millis(5);
    let usage = UsageTracker::default();
    let (outer, inner, began) = (usage.begin(WorkKind::Seal), usage.begin(WorkKind::Seal), ThreadTime::now());
    outer.enter(|| {
        inner.enter(|| {
            let began = ThreadTime::now();
            while began.elapsed() < BURN {}
        });
    });
    let [outer, inner] = [outer, inner].map(|context| Duration::from_nanos(context.cost()[Resource::CpuNs]));
    assert!(inner >= BURN && outer + inner <= began.elapsed(), "{outer:?} {inner:?}");
    assert_eq!(Duration::from_nanos(usage.report().totals[&WorkKind::Seal][Resource::CpuNs]), outer + inner);
}

#[test]
fn only_busiest_namespaces_get_metric_series() {
    let usage = UsageTracker::new(UsageConfig { metric_namespaces_max: 100, ..UsageConfig::default() });
    for number in 1..=3_000 {
        usage.book(
            WorkKind::Query,
            &[(format!("team-{number}"), 1)].into(),
            WorkCost::of(Resource::CpuNs, number),
        );
    }
    let families = usage.metrics();
    let series: Vec<_> = families
        .iter()
        .filter(|family| family.name().contains("namespace_usage_cpu_nano"))
        .flat_map(|family| family.get_metric())
        .collect();
    assert_eq!((series.len(), usage.report().namespaces.len()), (100, 3_000));
    assert!(series.iter().all(|series| series.get_counter().get_value() > 2_900.0));
}
