//! Three members in one process: election, replication, loss of one, catching up by log and by snapshot.

use crate::support::{Group, create, names, parts};
use async_trait::async_trait;
use openraft::rt::WatchReceiver;
use siltstone_disk::{DelaySwitch, DelayedDisk, LossyDisk, SyncDelay};
use siltstone_metadata_client::{ClientError, MetadataClient};
use siltstone_raft::{
    InProcessNetwork, MemberTransport, Peer, PeerRequest, PeerResponse, Transport, TransportError,
};
use siltstone_raft::{MetadataNode, NodeConfig};
use siltstone_wal::WalConfig;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

/// Waits until every member has these namespaces.
async fn converge(group: &Group, wanted: &[&str]) {
    for node in group.nodes.values() {
        let mut manifests = node.watch();
        let seen =
            manifests.wait_for(|manifest| wanted.iter().all(|name| manifest.names.contains_key(*name)));
        let seen = tokio::time::timeout(Duration::from_secs(30), seen).await;
        assert!(seen.is_ok(), "a member shows {:?}, not {wanted:?}", names(node));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn three_members_elect_replicate_and_survive_the_loss_of_one() {
    let mut group = Group::start().await;
    group.create("a").await;
    converge(&group, &["a"]).await;
    let incarnations: Vec<_> = group.nodes.values().map(MetadataClient::incarnation).collect();
    assert!(incarnations.iter().all(|incarnation| *incarnation == incarnations[0]), "one life for all");

    let first = group.leader(None).await;
    let follower = *group.nodes.keys().find(|id| **id != first).unwrap();
    assert!(
        matches!(create(&group.nodes[&follower], "x").await, Err(ClientError::Unavailable { .. })),
        "only the leader takes commands"
    );

    group.stop_member(first).await;
    let second = group.leader(None).await;
    assert_ne!(second, first);
    group.create("b").await;
    converge(&group, &["a", "b"]).await;

    // It restarts after a power loss with its durable state, and catches up from the log.
    let disk = group.disks[&first].crash(7);
    group.disks.insert(first, disk);
    group.start_member(first).await;
    group.create("c").await;
    converge(&group, &["a", "b", "c"]).await;
    for node in group.nodes.values() {
        node.shutdown().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_that_is_far_behind_gets_a_snapshot() {
    let mut group = Group::start().await;
    let leader = group.leader(None).await;
    let lagging = *group.nodes.keys().find(|id| **id != leader).unwrap();
    group.stop_member(lagging).await;
    let wanted: Vec<String> = (0..60).map(|number| format!("n{number:02}")).collect();
    for name in &wanted {
        group.create(name).await;
    }
    // With an empty disk it would be a different member. This one only lags.
    group.start_member(lagging).await;
    let wanted: Vec<&str> = wanted.iter().map(String::as_str).collect();
    converge(&group, &wanted).await;
    assert!(
        group.nodes[&lagging].raft().metrics().borrow_watched().snapshot.is_some(),
        "it caught up by a snapshot"
    );

    // The installed state survives a crash.
    group.stop_member(lagging).await;
    let disk: LossyDisk = group.disks[&lagging].crash(3);
    group.disks.insert(lagging, disk);
    group.start_member(lagging).await;
    converge(&group, &wanted).await;
    for node in group.nodes.values() {
        node.shutdown().await;
    }
}

/// Counts a member's attempts to send a snapshot.
struct Counting(MemberTransport, Arc<AtomicUsize>);

#[async_trait]
impl Transport for Counting {
    async fn call(&self, to: &Peer, request: PeerRequest) -> Result<PeerResponse, TransportError> {
        if matches!(request, PeerRequest::Snapshot(_)) {
            self.1.fetch_add(1, Ordering::SeqCst);
        }
        self.0.call(to, request).await
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn snapshot_is_not_reread_for_unreachable_member() {
    let mut group =
        Group { network: InProcessNetwork::default(), disks: BTreeMap::new(), nodes: BTreeMap::new() };
    let sent = Arc::new(AtomicUsize::new(0));
    for id in 1..=3 {
        group.disks.insert(id, LossyDisk::new());
        let (parts, _) = parts(&group.disks[&id], Counting(group.network.member(id), sent.clone()), id);
        let node = MetadataNode::start(Group::config(id), parts).await.unwrap();
        group.network.serve(id, node.clone());
        group.nodes.insert(id, node);
    }
    for node in group.nodes.values() {
        node.wait_ready(Duration::from_secs(60)).await.unwrap();
    }
    let leader = group.leader(None).await;
    let stopped = *group.nodes.keys().find(|id| **id != leader).unwrap();
    group.stop_member(stopped).await;
    for number in 0..40 {
        group.create(&format!("n{number}")).await;
    }
    let deadline = Instant::now() + Duration::from_secs(30);
    while sent.load(Ordering::SeqCst) == 0 {
        assert!(Instant::now() < deadline, "what it lacks is not in the log any more");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    // Long enough for twenty attempts if each sent a snapshot. A new leader would start with one.
    tokio::time::sleep(Duration::from_secs(2)).await;
    let tries = sent.load(Ordering::SeqCst);
    assert!(tries <= 3, "{tries} snapshots were read for nobody");
    group.start_member(stopped).await;
    converge(&group, &["n39"]).await;
    for node in group.nodes.values() {
        node.shutdown().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn isolated_leader_acknowledges_nothing_and_others_continue() {
    let group = Group::start().await;
    let isolated = group.leader(None).await;
    group.create("before").await;
    group.network.set_isolated(isolated, true);
    let lost = tokio::spawn({
        let node = group.nodes[&isolated].clone();
        async move { create(&node, "lost").await }
    });
    let second = group.leader(Some(isolated)).await;
    assert_ne!(second, isolated);
    create(&group.nodes[&second], "after").await.unwrap();
    group.network.set_isolated(isolated, false);
    converge(&group, &["before", "after"]).await;
    assert!(
        matches!(lost.await.unwrap(), Err(ClientError::UnknownOutcome { .. })),
        "its outcome was not known"
    );
    for node in group.nodes.values() {
        node.shutdown().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leader_with_hanging_disk_steps_down_and_others_continue() {
    let group = Group::start().await;
    let stalled = group.leader(None).await;
    group.disks[&stalled].hold_syncs();
    let hanging = tokio::spawn({
        let node = group.nodes[&stalled].clone();
        async move { create(&node, "hanging").await }
    });
    let second = group.leader(Some(stalled)).await;
    create(&group.nodes[&second], "after").await.unwrap();
    group.disks[&stalled].release_syncs();
    converge(&group, &["after"]).await;
    // The others may have committed it without the stalled disk. It then exists everywhere, whether or not it
    // was acknowledged.
    let acknowledged = hanging.await.unwrap().is_ok();
    if acknowledged {
        converge(&group, &["hanging"]).await;
    }
    for node in group.nodes.values() {
        node.shutdown().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn acknowledged_commands_survive_power_loss_on_all_members() {
    let mut group = Group::start().await;
    let wanted: Vec<String> = (0..25).map(|number| format!("n{number:02}")).collect();
    for name in &wanted {
        group.create(name).await;
    }
    let wanted: Vec<&str> = wanted.iter().map(String::as_str).collect();
    for seed in 0..2 {
        for id in 1..=3 {
            let disk = group.disks[&id].crash(seed * 10 + id);
            group.stop_member(id).await;
            group.disks.insert(id, disk);
        }
        for id in 1..=3 {
            group.start_member(id).await;
        }
        converge(&group, &wanted).await;
    }
    group.create("after").await;
    converge(&group, &["after"]).await;
    for node in group.nodes.values() {
        node.shutdown().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rejoining_partitioned_member_does_not_depose_leader() {
    let group = Group::start().await;
    let leader = group.leader(None).await;
    let cut = *group.nodes.keys().find(|id| **id != leader).unwrap();
    let term = |id: u64| group.nodes[&id].raft().metrics().borrow_watched().current_term;
    let before = term(leader);
    group.network.set_isolated(cut, true);
    // Several election timeouts: without a pre-vote its term would have grown by now.
    tokio::time::sleep(Duration::from_millis(2_500)).await;
    group.network.set_isolated(cut, false);
    group.create("after").await;
    converge(&group, &["after"]).await;
    assert_eq!((term(cut), term(leader)), (before, before), "no election was held");
    for node in group.nodes.values() {
        node.shutdown().await;
    }
}

/// Only the leader checks the object store, but clients and watchers of a follower must learn of it too.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_members_report_why_leader_rejects_writes() {
    let group = Group::start().await;
    assert!(group.nodes.values().all(|node| node.rejection().is_none()));
    for node in group.nodes.values() {
        let begun = Instant::now();
        while node.not_ready().await.as_deref() != Some("this group has been superseded") {
            // Each leader detects it on its own.
            group
                .nodes
                .values()
                .filter(|node| node.is_leader())
                .for_each(|node| node.supersede("this group has been superseded"));
            assert!(begun.elapsed() < Duration::from_secs(30), "it says {:?}", node.not_ready().await);
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        let error = create(node, "late").await.unwrap_err();
        assert!(
            matches!(&error, ClientError::Unavailable { reason } if reason.contains("superseded")),
            "{error}"
        );
    }
    for node in group.nodes.values() {
        node.shutdown().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leader_with_wrong_store_steps_down_and_stops_campaigning() {
    let group = Group::start().await;
    let unfit = group.leader(None).await;
    group.nodes[&unfit].reject_proposals("this is another group's store");
    let second = group.leader(Some(unfit)).await;
    create(&group.nodes[&second], "after").await.unwrap();
    // It does not campaign when a departing leader asks it to.
    let candidacies = || group.nodes[&unfit].metrics().snapshot().candidacies;
    let before = candidacies();
    let third = *group.nodes.keys().find(|id| **id != unfit && **id != second).unwrap();
    group.network.set_isolated(third, true);
    group.nodes[&second].transfer_leadership().await;
    assert_eq!(candidacies(), before);
    group.network.set_isolated(third, false);
    group.nodes[&second].resume_after_transfer();
    group.create("on-and-on").await;
    assert_eq!(group.nodes[&unfit].not_ready().await.as_deref(), Some("this is another group's store"));

    // Without a better candidate, the leader stays and serves reads.
    group.nodes.values().for_each(|node| node.reject_proposals("this is another group's store"));
    let silences = || group.nodes.values().map(|node| node.metrics().snapshot().silences).sum::<u64>();
    let (leader, before) = (group.leader(None).await, silences());
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert!(group.nodes[&leader].read_index().await.is_ok());
    assert_eq!(silences(), before);
    for node in group.nodes.values() {
        node.shutdown().await;
    }
}

/// Uses one thread, so that all members pause together, as on a suspended host.
#[tokio::test]
async fn host_pause_causes_no_election() {
    let group = Group::start().await;
    group.create("before").await;
    let leader = group.leader(None).await;
    let term = |id: u64| group.nodes[&id].raft().metrics().borrow_watched().current_term;
    let before = term(leader);
    for _ in 0..2 {
        std::thread::sleep(Duration::from_millis(1_500));
        tokio::time::sleep(Duration::from_millis(2_000)).await;
    }
    group.create("after").await;
    assert_eq!(term(leader), before, "nobody was silent");
    assert_eq!(group.nodes[&leader].metrics().snapshot().silences, 0);
    for node in group.nodes.values() {
        node.shutdown().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn departing_leader_transfers_leadership() {
    let group = Group::start().await;
    group.create("before").await;
    let first = group.hand_over().await;
    let second = group.leader(None).await;
    assert_ne!(second, first);
    let error = create(&group.nodes[&first], "x").await.unwrap_err();
    assert!(matches!(error, ClientError::Unavailable { .. }), "{error}");
    group.nodes[&first].resume_after_transfer();
    group.create("after").await;
    converge(&group, &["before", "after"]).await;
    for node in group.nodes.values() {
        node.shutdown().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leader_counts_its_own_copy_only_once_it_is_durable() {
    let group = Group::start().await;
    let leader = group.leader(None).await;
    let held = [leader, *group.nodes.keys().find(|id| **id != leader).unwrap()];
    held.iter().for_each(|id| group.disks[id].hold_syncs());
    let node = group.nodes[&leader].clone();
    let pending = tokio::spawn(async move { create(&node, "pending").await });
    // One follower stores the entry quickly. The leader needs another 250 ms to notice that its disk hangs.
    tokio::time::sleep(Duration::from_millis(150)).await;
    assert!(!pending.is_finished(), "WA-1");
    let shown = group.nodes.values().filter(|node| names(node).contains(&"pending".to_owned())).count();
    assert_eq!(shown, 0, "an entry is applied only when it is durable on a quorum");
    held.iter().for_each(|id| group.disks[id].release_syncs());
    let _ = pending.await.unwrap();
    group.create("after").await;
    converge(&group, &["after"]).await;
    for node in group.nodes.values() {
        node.shutdown().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn departing_leader_replicates_proposals_to_successor_first() {
    let group = Group::start().await;
    let leader = group.leader(None).await;
    let others: Vec<u64> = group.nodes.keys().copied().filter(|id| *id != leader).collect();
    others.iter().for_each(|id| group.disks[id].hold_syncs());
    let (pending, leaving) = (group.nodes[&leader].clone(), group.nodes[&leader].clone());
    let pending = tokio::spawn(async move { create(&pending, "pending").await });
    // The entry is in flight, and its request times out and is retried every 100 ms.
    tokio::time::sleep(Duration::from_millis(20)).await;
    let stood = || others.iter().map(|id| group.nodes[id].metrics().snapshot().candidacies).sum::<u64>();
    let before = stood();
    let leaving = tokio::spawn(async move { leaving.transfer_leadership().await });
    tokio::time::sleep(Duration::from_millis(250)).await;
    assert_eq!(
        stood(),
        before,
        "nobody has the entry durably yet: it must still be sent, and nobody is asked to stand"
    );
    others.iter().for_each(|id| group.disks[id].release_syncs());
    assert!(leaving.await.unwrap(), "another leads");
    assert!(pending.await.unwrap().is_ok(), "what was taken in before is committed before the lead goes");
    group.nodes[&leader].resume_after_transfer();
    converge(&group, &["pending"]).await;
    for node in group.nodes.values() {
        node.shutdown().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leader_continues_after_aborted_transfer() {
    let group = Group::start().await;
    let leader = group.leader(None).await;
    let others: Vec<u64> = group.nodes.keys().copied().filter(|id| *id != leader).collect();
    others.iter().for_each(|id| group.disks[id].hold_syncs());
    let pending = group.nodes[&leader].clone();
    let pending = tokio::spawn(async move { create(&pending, "pending").await });
    tokio::time::sleep(Duration::from_millis(20)).await;
    // No successor has the whole log, and the caller cancels the transfer.
    assert!(
        tokio::time::timeout(Duration::from_millis(100), group.nodes[&leader].transfer_leadership())
            .await
            .is_err()
    );
    others.iter().for_each(|id| group.disks[id].release_syncs());
    let _ = pending.await.unwrap();
    // The leader accepts proposals again, without any restart.
    group.create("after").await;
    assert_eq!(group.nodes[&group.leader(None).await].not_ready().await, None);
    converge(&group, &["after"]).await;
    for node in group.nodes.values() {
        node.shutdown().await;
    }
}

/// A group on disks that can be slowed down. Snapshots are disabled, because their syncs would be slow too.
async fn slowable(change: fn(NodeConfig) -> NodeConfig) -> (Group, BTreeMap<u64, Arc<DelaySwitch>>) {
    let (network, mut nodes, mut switches) = (InProcessNetwork::default(), BTreeMap::new(), BTreeMap::new());
    for id in 1..=3 {
        let (mut parts, _) = parts(&LossyDisk::new(), network.member(id), id);
        let switch = Arc::new(DelaySwitch::default());
        parts.disk = Arc::new(DelayedDisk::new(parts.disk, switch.clone()));
        switches.insert(id, switch);
        let config = change(NodeConfig {
            snapshot_entries: 1_000_000,
            wal: WalConfig::default(),
            ..Group::config(id)
        });
        let node = MetadataNode::start(config, parts).await.unwrap();
        network.serve(id, node.clone());
        nodes.insert(id, node);
    }
    (Group { network, disks: BTreeMap::new(), nodes }, switches)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn slow_disk_leader_transfers_to_faster_member_if_any() {
    // Each sync counts as a stall, but is too short to trigger an election.
    const SYNC: SyncDelay = SyncDelay::For(Duration::from_millis(500));
    let (group, switches) =
        slowable(|config| NodeConfig { election_ms_min: 1_600, election_ms_max: 2_400, ..config }).await;
    let slow = group.leader(None).await;
    switches[&slow].set(SYNC);
    let deadline = Instant::now() + Duration::from_secs(60);
    let mut number = 0;
    while group.nodes[&slow].is_leader() {
        assert!(Instant::now() < deadline, "it leads on, silent and speaking by turns");
        number += 1;
        let _ =
            tokio::time::timeout(Duration::from_secs(1), create(&group.nodes[&slow], &format!("n{number}")))
                .await;
    }
    let second = group.leader(Some(slow)).await;
    group.create("with-a-good-disk").await;

    // If all disks are slow, changing leaders would not help.
    switches.values().for_each(|switch| switch.set(SYNC));
    let before = group.nodes[&second].status().await;
    assert_eq!(before.leader, Some(second));
    // The third stall triggers the search for a member with a better disk.
    for number in 0..6 {
        group.create(&format!("with-slow-disks-{number}")).await;
    }
    let after = group.nodes[&second].status().await;
    assert_eq!((after.leader, after.term), (before.leader, before.term), "the lead stays where it is");
    switches.values().for_each(|switch| switch.set(SyncDelay::For(Duration::ZERO)));
    for node in group.nodes.values() {
        node.shutdown().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn commits_advance_under_load_with_syncs_slower_than_heartbeat() {
    const SYNC: Duration = Duration::from_millis(150);
    for is_leader_slow in [true, false] {
        // Long timeouts, so that a busy machine does not cause an election.
        let (group, switches) = slowable(|config| NodeConfig {
            election_ms_min: 2_000,
            election_ms_max: 3_000,
            stall_ms_yield: 2_000,
            ..config
        })
        .await;
        let leader = group.leader(None).await;
        let set = |delay| {
            let slow = switches.iter().filter(|(id, _)| (**id == leader) == is_leader_slow);
            slow.for_each(|(_, switch)| switch.set(SyncDelay::For(delay)));
        };
        set(SYNC);
        let done = Arc::new(AtomicUsize::new(0));
        let mut proposals = Vec::new();
        let mut done_meanwhile = 0;
        // Propose continuously, but fewer entries than openraft sends in one request, so that the end of each
        // request keeps moving.
        for number in 0..200 {
            let (node, counter) = (group.nodes[&leader].clone(), done.clone());
            proposals.push(tokio::spawn(async move {
                let outcome = create(&node, &format!("n{number}")).await;
                counter.fetch_add(usize::from(outcome.is_ok()), Ordering::SeqCst);
            }));
            tokio::time::sleep(Duration::from_millis(10)).await;
            done_meanwhile = done.load(Ordering::SeqCst);
        }
        set(Duration::ZERO);
        for proposal in proposals {
            proposal.await.unwrap();
        }
        println!(
            "{done_meanwhile} of 200 were counted while others came; the leader's disk is slow: \
             {is_leader_slow}"
        );
        assert!(done_meanwhile > 20, "{done_meanwhile}; the leader's disk is slow: {is_leader_slow}");
        for node in group.nodes.values() {
            node.shutdown().await;
        }
    }
}
