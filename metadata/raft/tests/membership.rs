//! Member ids are never reused, and copied directories are detected.

use crate::support::{Group, create, parts};
use openraft::ChangeMembers;
use openraft::rt::WatchReceiver;
use siltstone_format::command::COMMAND_VERSION_BASE;
use siltstone_metadata_client::{ClientError, MetadataClient};
use siltstone_raft::MembershipError;
use siltstone_raft::{MetadataNode, NodeConfig};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Sends the request to the current leader, retrying on leadership errors.
async fn add(group: &Group, id: u64, address: &str) -> Result<(), MembershipError> {
    for _ in 0..100 {
        let leader = group.leader(None).await;
        match group.nodes[&leader].add_learner(id, address).await {
            Err(MembershipError::NotLeader { .. } | MembershipError::NoQuorum | MembershipError::Busy) => {
                sleep(Duration::from_millis(20)).await
            }
            outcome => return outcome,
        }
    }
    panic!("nobody leads for long");
}

/// Waits until a member has applied what was committed so far.
async fn caught_up(group: &Group, id: u64) {
    let leader = group.leader(None).await;
    let index = group.nodes[&leader].read_index().await.unwrap();
    let mut manifests = group.nodes[&id].watch();
    tokio::time::timeout(Duration::from_secs(30), manifests.wait_for(|manifest| manifest.version >= index))
        .await
        .unwrap()
        .unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn removed_member_id_is_never_reused() {
    let mut group = Group::start().await;
    // Snapshots cannot store removed ids until the command version has been raised.
    let raised = async {
        while group.nodes[&group.leader(None).await].status().await.command_version < COMMAND_VERSION_BASE {
            sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(30), raised).await.unwrap();
    let (parts, _) = parts(&siltstone_disk::LossyDisk::new(), group.network.member(4), 4);
    let fourth = MetadataNode::start(NodeConfig { members: BTreeMap::new(), ..Group::config(4) }, parts)
        .await
        .unwrap();
    group.network.serve(4, fourth.clone());
    add(&group, 4, "member-4").await.unwrap();
    assert_eq!(add(&group, 4, "member-4").await, Ok(()), "repeated, it changes nothing");

    // One member only learns of the removal from a snapshot.
    let leader = group.leader(None).await;
    let lagging = *group.nodes.keys().find(|id| **id != leader).unwrap();
    group.stop_member(lagging).await;
    group.nodes[&leader].remove_member(4).await.unwrap();
    for number in 0..40 {
        group.create(&format!("n{number}")).await;
    }
    group.start_member(lagging).await;
    caught_up(&group, lagging).await;
    assert!(group.nodes[&lagging].status().await.snapshot_index.is_some(), "it caught up by a snapshot");

    let assert_rejected = |outcome: Result<(), MembershipError>| {
        let error = outcome.unwrap_err();
        assert!(matches!(error, MembershipError::Removed { id: 4, .. }), "{error}");
        assert!(error.to_string().contains("never reused"), "{error}");
    };
    assert_rejected(add(&group, 4, "elsewhere").await);
    let leader = group.leader(None).await;
    for outcome in [
        group.nodes[&leader].remove_member(4).await,
        group.nodes[&leader].change_voters(&BTreeSet::from([1, 2, 4])).await,
    ] {
        let error = outcome.unwrap_err();
        assert!(
            error.to_string().contains("member 4 was removed") && !error.to_string().contains("add it"),
            "{error}"
        );
    }
    for id in 1..=3 {
        caught_up(&group, id).await;
        assert_eq!(group.nodes[&id].status().await.removed, [4], "member {id}");
    }
    // The same holds under another leader, and after a power loss on all members.
    let leader = group.hand_over().await;
    group.nodes[&leader].resume_after_transfer();
    assert_rejected(add(&group, 4, "member-4").await);
    for id in 1..=3 {
        let disk = group.disks[&id].crash(id);
        group.stop_member(id).await;
        group.disks.insert(id, disk);
    }
    for id in 1..=3 {
        group.start_member(id).await;
    }
    assert_rejected(add(&group, 4, "member-4").await);
    fourth.shutdown().await;
    for node in group.nodes.values() {
        node.shutdown().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn copied_member_directory_gets_no_vote_and_exits() {
    let mut group = Group::start().await;
    group.create("before").await;
    let leader = group.leader(None).await;
    let copied = *group.nodes.keys().find(|id| **id != leader).unwrap();
    let third = *group.nodes.keys().find(|id| **id != leader && **id != copied).unwrap();
    let term = |group: &Group| group.nodes[&third].raft().metrics().borrow_watched().current_term;
    let before = term(&group);

    // The network routes to the member, not the copy. The copy can only send.
    let disk = group.disks[&copied].crash_image(5);
    let (first_parts, fatal) = parts(&disk, group.network.member(copied), 99);
    let copy = MetadataNode::start(Group::config(copied), first_parts).await.unwrap();
    let deadline = Instant::now() + Duration::from_secs(30);
    while fatal.load(Ordering::SeqCst) == 0 {
        assert!(Instant::now() < deadline, "the copy is not told");
        sleep(Duration::from_millis(20)).await;
    }
    copy.shutdown().await;
    assert_eq!(term(&group), before, "it disturbed nobody");

    // With the member down, the copy could form a quorum that lacks acknowledged entries. Its identity cannot
    // be verified.
    group.stop_member(copied).await;
    let (second_parts, fatal) = parts(&disk, group.network.member(copied), 98);
    let copy = MetadataNode::start(Group::config(copied), second_parts).await.unwrap();
    group.stop_member(leader).await;
    sleep(Duration::from_millis(2_500)).await;
    assert_eq!(copy.metrics().snapshot().candidacies, 0, "LD-1");
    assert_eq!((term(&group), fatal.load(Ordering::SeqCst)), (before, 0), "nothing proves that it is a copy");
    group.start_member(copied).await;
    group.create("after").await;
    copy.shutdown().await;
    for node in group.nodes.values() {
        node.shutdown().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leader_cannot_be_removed_and_removed_member_never_leads() {
    let group = Group::start().await;
    let leader = group.leader(None).await;
    let node = &group.nodes[&leader];
    let others: BTreeSet<u64> = group.nodes.keys().copied().filter(|id| *id != leader).collect();
    node.change_voters(&others).await.unwrap();
    let error = node.remove_member(leader).await.unwrap_err();
    assert!(matches!(error, MembershipError::Leads { .. }), "{error}");
    // Remove it through openraft directly, bypassing our checks.
    let removed = ChangeMembers::RemoveNodes(BTreeSet::from([leader]));
    node.raft().change_membership(removed, false).await.unwrap();
    group.leader(Some(leader)).await;
    assert_eq!(
        node.raft().metrics().borrow_watched().current_leader,
        Some(leader),
        "its vote stays, for ever"
    );
    assert!(!node.is_leader());
    let renewed = node.renew(&[]).await.unwrap_err();
    assert!(
        matches!(renewed, ClientError::Unavailable { .. }),
        "a holder would think that it lives: {renewed}"
    );
    let proposed = create(node, "lost").await.unwrap_err();
    assert!(
        matches!(proposed, ClientError::Unavailable { .. }),
        "it is certain that nothing changed: {proposed}"
    );
    for node in group.nodes.values() {
        node.shutdown().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn interrupted_voter_change_is_completed() {
    let group = Group::start().await;
    let leader = group.leader(None).await;
    let others: Vec<u64> = group.nodes.keys().copied().filter(|id| *id != leader).collect();
    let raft = group.nodes[&leader].raft();
    let is_halfway = |metrics: &openraft::RaftMetrics<siltstone_raft::RaftTypes>| {
        metrics.membership_config.membership().get_joint_config().len() > 1
    };
    // The joint configuration stays in flight until the caller has gone.
    others.iter().for_each(|id| group.disks[id].hold_syncs());
    // A change by only one voter would skip the joint configuration.
    let wanted = BTreeSet::from([leader]);
    tokio::select! {
        changed = raft.change_membership(wanted.clone(), true) => panic!("{changed:?}"),
        () = sleep(Duration::from_secs(30)) => panic!("no joint configuration was proposed"),
        _ = async { raft.metrics().wait_until(is_halfway).await.map(|_| ()) } => {}
    }
    others.iter().for_each(|id| group.disks[id].release_syncs());
    let finished = async {
        loop {
            let leader = group.leader(None).await;
            let membership =
                group.nodes[&leader].raft().metrics().borrow_watched().membership_config.membership().clone();
            if membership.get_joint_config() == std::slice::from_ref(&wanted) {
                return;
            }
            sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(30), finished)
        .await
        .expect("two sets of voters decide for ever");
    for node in group.nodes.values() {
        node.shutdown().await;
    }
}

/// Transfers leadership until this member has it.
async fn lead_by(group: &Group, wanted: u64) {
    loop {
        let leader = group.leader(None).await;
        if leader == wanted {
            return;
        }
        let third = *group.nodes.keys().find(|id| **id != leader && **id != wanted).unwrap();
        group.network.set_isolated(third, true);
        let left = group.hand_over().await;
        group.nodes[&left].resume_after_transfer();
        group.network.set_isolated(third, false);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn change_without_raft_outcome_does_not_block_others() {
    let group = Group::start().await;
    let leader = group.leader(None).await;
    let others: Vec<u64> = group.nodes.keys().copied().filter(|id| *id != leader).collect();
    let membership_at =
        |id: u64| *group.nodes[&id].raft().metrics().borrow_watched().membership_config.log_id();
    let voters: BTreeSet<u64> = group.nodes.keys().copied().collect();
    // The others have the change in their logs, and the leader is partitioned before they can acknowledge it.
    others.iter().for_each(|id| group.disks[id].hold_syncs());
    let (node, before) = (group.nodes[&leader].clone(), membership_at(leader));
    let same = voters.clone();
    let changing = tokio::spawn(async move { node.change_voters(&same).await });
    let deadline = Instant::now() + Duration::from_secs(30);
    while membership_at(leader) == before
        || others.iter().any(|id| membership_at(*id) != membership_at(leader))
    {
        assert!(Instant::now() < deadline, "the change does not reach the others");
        sleep(Duration::from_millis(5)).await;
    }
    group.network.set_isolated(leader, true);
    others.iter().for_each(|id| group.disks[id].release_syncs());
    // The change returns to the old leader inside a snapshot.
    let second = group.leader(Some(leader)).await;
    for number in 0..40 {
        // Use whichever of the others is the leader by then.
        while create(&group.nodes[&group.leader(Some(leader)).await], &format!("n{number}")).await.is_err() {}
    }
    let changed_at = membership_at(leader).map(|log_id| log_id.index);
    while group.nodes[&second].status().await.purged_index < changed_at {
        assert!(Instant::now() < deadline, "the change stays in the log");
        sleep(Duration::from_millis(5)).await;
    }
    group.network.set_isolated(leader, false);
    caught_up(&group, leader).await;
    let result = changing.await.unwrap();
    assert!(matches!(result, Err(MembershipError::Unknowable { .. })), "{result:?}");
    lead_by(&group, leader).await;
    assert_eq!(group.nodes[&leader].change_voters(&voters).await, Ok(()));
    for node in group.nodes.values() {
        node.shutdown().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn added_member_must_not_have_another_identity() {
    let mut group = Group::start().await;
    let leader = group.leader(None).await;
    let emptied = *group.nodes.keys().find(|id| **id != leader).unwrap();
    group.stop_member(emptied).await;
    // An empty directory draws a different id each time.
    let (first_parts, _) = parts(&siltstone_disk::LossyDisk::new(), group.network.member(emptied), 97);
    let newcomer =
        MetadataNode::start(NodeConfig { members: BTreeMap::new(), ..Group::config(emptied) }, first_parts)
            .await
            .unwrap();
    group.network.serve(emptied, newcomer.clone());
    let error = add(&group, emptied, &format!("member-{emptied}")).await.unwrap_err();
    assert!(matches!(error, MembershipError::Emptied { .. }), "it is a member, and this is not it: {error}");

    // A single-member group, at an address mistaken for that of an empty member.
    let (mut parts, _) = parts(&siltstone_disk::LossyDisk::new(), group.network.member(4), 4);
    parts.incarnation = siltstone_core::Incarnation(0xdef);
    let single =
        NodeConfig { node_id: 4, members: BTreeMap::from([(4, String::new())]), ..NodeConfig::single() };
    let other = MetadataNode::start(single, parts).await.unwrap();
    group.network.serve(4, other.clone());
    let error = add(&group, 4, "member-4").await.unwrap_err();
    assert!(
        matches!(error, MembershipError::OtherGroup { .. }) && error.to_string().contains("incarnation def"),
        "{error}"
    );
    other.shutdown().await;
    newcomer.shutdown().await;
    for node in group.nodes.values() {
        node.shutdown().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn removed_member_detects_removal_and_exits() {
    let group = Group::start().await;
    let assert_notified = async |is_cut_off: bool, id: u64| {
        let (parts, fatal) = parts(&siltstone_disk::LossyDisk::new(), group.network.member(id), id);
        let node = MetadataNode::start(NodeConfig { members: BTreeMap::new(), ..Group::config(id) }, parts)
            .await
            .unwrap();
        group.network.serve(id, node.clone());
        add(&group, id, &format!("member-{id}")).await.unwrap();
        // It must know its group's incarnation to trust the group's response.
        node.watch()
            .wait_for(|manifest| manifest.incarnation != siltstone_core::Incarnation(0))
            .await
            .unwrap();
        // If it is partitioned, the entry that removes it does not reach it.
        group.network.set_isolated(id, is_cut_off);
        let leader = group.leader(None).await;
        group.nodes[&leader].remove_member(id).await.unwrap();
        group.network.set_isolated(id, false);
        let deadline = Instant::now() + Duration::from_secs(60);
        while fatal.load(Ordering::SeqCst) == 0 {
            assert!(Instant::now() < deadline, "it waits for a leader for ever; cut off: {is_cut_off}");
            sleep(Duration::from_millis(50)).await;
        }
        node.shutdown().await;
    };
    assert_notified(true, 4).await;
    assert_notified(false, 5).await;
    for node in group.nodes.values() {
        node.shutdown().await;
    }
}
