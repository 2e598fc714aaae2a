//! Mixed-version groups: which command version they use, which members they wait for, and which they reject.

use crate::support::{Group, create, names, parts, single_config};
use siltstone_core::{BatchId, Epoch, ErrorKind, ObjectId};
use siltstone_disk::LossyDisk;
use siltstone_format::command::{
    COMMAND_VERSION, COMMAND_VERSION_BASE, CommandBody, CommitBatch, CommitSeal, Reply,
};
use siltstone_format::manifest::{BatchRecord, CheckedRange, ObjectRecord, StorageVersion};
use siltstone_metadata_client::{ClientError, MetadataClient};
use siltstone_raft::{
    InProcessNetwork, MemberTransport, MembershipError, NoPeers, Peer, PeerRequest, PeerResponse, StartError,
    Transport, TransportError,
};
use siltstone_raft::{MetadataNode, NodeConfig};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// The last command version without settings.
const BEFORE: u16 = SETTINGS - 1;
const SETTINGS: u16 = 2;

fn put(key: &str) -> CommandBody {
    CommandBody::PutSetting { key: key.to_owned(), value: Some(b"1".to_vec()), expected: None }
}

/// Starts a group whose members support up to these versions.
async fn group(versions: [u16; 3]) -> Group {
    Group::start_with(|id| NodeConfig {
        command_version_max: versions[usize::try_from(id).unwrap() - 1],
        ..Group::config(id)
    })
    .await
}

/// Proposes to the current leader until the command is applied or rejected for its version.
async fn propose(group: &Group, body: &CommandBody) -> Result<Reply, String> {
    for _ in 0..200 {
        let leader = group.leader(None).await;
        match group.nodes[&leader].propose(body.clone()).await {
            Ok((_, reply)) => return Ok(reply),
            Err(ClientError::Unavailable { reason }) if reason.contains("requires command version") => {
                return Err(reason);
            }
            Err(_) => tokio::time::sleep(Duration::from_millis(20)).await,
        }
    }
    panic!("neither done nor refused");
}

/// Like [`propose`], but retries until the command is applied.
async fn propose_until_done(group: &Group, body: &CommandBody) -> Reply {
    let mut rejected = String::new();
    for _ in 0..100 {
        match propose(group, body).await {
            Ok(reply) => return reply,
            Err(reason) => rejected = reason,
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    panic!("still refused: {rejected}");
}

async fn converge(group: &Group, key: &str) {
    for node in group.nodes.values() {
        let mut manifests = node.watch();
        let seen = manifests.wait_for(|manifest| manifest.settings.contains_key(key));
        let seen = tokio::time::timeout(Duration::from_secs(30), seen).await;
        assert!(seen.is_ok(), "a member does not show {key}");
    }
}

async fn end(group: Group) {
    for node in group.nodes.values() {
        node.shutdown().await;
    }
}

fn set(reply: &Reply) -> bool {
    matches!(reply, Reply::Setting { .. })
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn newer_commands_wait_until_all_members_are_upgraded() {
    for older in 1..=3 {
        let mut versions = [COMMAND_VERSION; 3];
        versions[usize::try_from(older).unwrap() - 1] = BEFORE;
        let mut group = group(versions).await;
        group.create("before").await;
        let reason = propose(&group, &put("x")).await.unwrap_err();
        assert!(reason.contains(&format!("put_setting requires command version {SETTINGS}")), "{reason}");
        assert!(
            reason.contains(&format!("member {older} supports up to version {BEFORE}: upgrade it")),
            "{reason}"
        );
        assert!(group.nodes.values().all(|node| node.manifest().settings.is_empty()));
        assert_eq!(group.nodes[&group.leader(None).await].status().await.command_version, BEFORE);

        // While it is down, its version is unknown.
        group.stop_member(older).await;
        let reason = loop {
            // The previous reason is cached for a while.
            let reason = propose(&group, &put("x")).await.unwrap_err();
            if !reason.contains("upgrade it") {
                break reason;
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        };
        assert!(reason.contains(&format!("member {older} is unreachable")), "{reason}");
        group.create("meanwhile").await;

        // After the upgrade, it reads what the others wrote before and after.
        group.start_member(older).await;
        assert!(set(&propose_until_done(&group, &put("x")).await));
        converge(&group, "x").await;
        assert!(group.nodes.values().all(|node| names(node) == ["before", "meanwhile"]));
        assert!(group.nodes[&older].status().await.command_version >= COMMAND_VERSION_BASE);
        end(group).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn newer_commands_continue_without_member_of_known_version() {
    let mut group = group([COMMAND_VERSION; 3]).await;
    assert!(set(&propose_until_done(&group, &put("a")).await));
    let first = group.leader(None).await;
    group.stop_member(first).await;
    // The next leader knows the stopped member's version from its log.
    assert!(set(&propose_until_done(&group, &put("b")).await));
    converge(&group, "b").await;
    end(group).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_storage_version_is_raised_only_on_request_and_when_all_members_support_it() {
    let raise = CommandBody::RaiseVersion { version: StorageVersion::V2.command_version() };
    let mut group = group([COMMAND_VERSION, COMMAND_VERSION, COMMAND_VERSION_BASE]).await;
    assert!(set(&propose_until_done(&group, &put("x")).await));
    let reason = propose(&group, &raise).await.unwrap_err();
    assert!(
        reason.contains(&format!("member 3 supports up to version {COMMAND_VERSION_BASE}: upgrade it")),
        "{reason}"
    );

    group.stop_member(3).await;
    group.start_member(3).await;
    assert!(set(&propose_until_done(&group, &put("y")).await));
    converge(&group, "y").await;
    assert!(group.nodes.values().all(|node| node.manifest().storage_version() == StorageVersion::V1));

    assert_eq!(propose_until_done(&group, &raise).await, Reply::Done);
    assert!(set(&propose_until_done(&group, &put("z")).await));
    converge(&group, "z").await;
    assert!(group.nodes.values().all(|node| node.manifest().storage_version() == StorageVersion::V2));
    end(group).await;
}

/// Reaches all members until a leader has entries to replicate. Then member 3 is lost.
struct LosesThird {
    inner: MemberTransport,
    is_lost: Arc<AtomicBool>,
    from: u64,
}

#[async_trait::async_trait]
impl Transport for LosesThird {
    async fn call(&self, to: &Peer, request: PeerRequest) -> Result<PeerResponse, TransportError> {
        if matches!(request, PeerRequest::Append(_)) {
            self.is_lost.store(true, Ordering::SeqCst);
        }
        // Member 3 must not become the first leader, or the bootstrap would be lost with it.
        let stands = self.from == 3 && matches!(request, PeerRequest::PreVote(_) | PeerRequest::Vote(_));
        if stands || (self.is_lost.load(Ordering::SeqCst) && (to.id == 3 || self.from == 3)) {
            return Err(TransportError::Rejected { to: to.id, reason: "it is lost".to_owned() });
        }
        self.inner.call(to, request).await
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_group_uses_reported_versions_despite_early_member_loss() {
    for third in [COMMAND_VERSION, BEFORE] {
        let (network, is_lost) = (InProcessNetwork::default(), Arc::new(AtomicBool::new(false)));
        let mut group = Group { network, disks: BTreeMap::new(), nodes: BTreeMap::new() };
        for id in 1..=3 {
            let transport =
                LosesThird { inner: group.network.member(id), is_lost: is_lost.clone(), from: id };
            let command_version_max = if id == 3 { third } else { COMMAND_VERSION };
            let config = NodeConfig { command_version_max, ..Group::config(id) };
            let node = MetadataNode::start(config, parts(&LossyDisk::new(), transport, id).0).await.unwrap();
            group.network.serve(id, node.clone());
            group.nodes.insert(id, node);
        }
        if third == COMMAND_VERSION {
            assert!(set(&propose_until_done(&group, &put("x")).await));
        } else {
            let reason = propose(&group, &put("x")).await.unwrap_err();
            assert!(reason.contains("member 3 is unreachable"), "{reason}");
        }
        assert!(is_lost.load(Ordering::SeqCst));
        end(group).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn older_binary_fails_to_start_on_newer_commands() {
    for (entries, place) in [(2, "of the log"), (20, ".snapshot")] {
        let mut group = group([COMMAND_VERSION; 3]).await;
        for number in 0..entries {
            assert!(set(&propose_until_done(&group, &put(&format!("x{number}"))).await));
        }
        converge(&group, &format!("x{}", entries - 1)).await;
        let follower = *group.nodes.keys().find(|id| !group.nodes[id].is_leader()).unwrap();
        group.stop_member(follower).await;
        let older = NodeConfig { command_version_max: BEFORE, ..Group::config(follower) };
        let error = MetadataNode::start(
            older,
            parts(&group.disks[&follower], group.network.member(follower), follower).0,
        )
        .await
        .err()
        .unwrap();
        assert!(
            matches!(error, StartError::Newer { version: COMMAND_VERSION_BASE, version_max: BEFORE, .. }),
            "{error}"
        );
        assert!(
            error.to_string().contains(place) && error.to_string().contains("start the newer binary again"),
            "{error}"
        );
        assert_eq!(error.kind(), ErrorKind::Unsupported);
        // The newer binary resumes where it left off.
        group.start_member(follower).await;
        assert!(set(&propose_until_done(&group, &put("after")).await));
        converge(&group, "after").await;
        end(group).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn member_downgraded_while_offline_exits_without_applying() {
    let mut group = group([COMMAND_VERSION, COMMAND_VERSION, BEFORE]).await;
    group.create("before").await;
    while group.leader(None).await == 3 {
        let left = group.hand_over().await;
        group.nodes[&left].resume_after_transfer();
    }
    let follower = 3 - group.leader(None).await;
    // From now on it acknowledges nothing. It still reports its version, and the log gains entries that it
    // does not have.
    group.disks[&follower].hold_syncs();
    let kept = group.disks[&follower].crash_image(1);
    group.stop_member(3).await;
    group.start_member(3).await;
    assert!(set(&propose_until_done(&group, &put("x")).await));
    group.disks[&follower].power_off();
    group.stop_member(follower).await;

    let older = NodeConfig { command_version_max: BEFORE, ..Group::config(follower) };
    let (parts, fatal) = parts(&kept, group.network.member(follower), follower);
    let node = MetadataNode::start(older, parts).await.unwrap();
    group.network.serve(follower, node.clone());
    for _ in 0..1_000 {
        if fatal.load(Ordering::SeqCst) > 0 {
            break;
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    assert_eq!(fatal.load(Ordering::SeqCst), 1, "it ends");
    // It has its earlier state or less, because the commit index arrives in messages that it may have
    // rejected for their other content.
    assert!(node.manifest().settings.is_empty() && names(&node).iter().all(|name| name == "before"));
    assert!(set(&propose_until_done(&group, &put("y")).await), "the others go on");
    group.network.remove(follower);
    node.shutdown().await;
    end(group).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn outdated_member_cannot_join_and_outdated_learner_blocks_raise() {
    let mut group = group([COMMAND_VERSION, COMMAND_VERSION, BEFORE]).await;
    let learner = |id, version| NodeConfig {
        node_id: id,
        members: BTreeMap::new(),
        command_version_max: version,
        ..Group::config(1)
    };
    let mut disk = LossyDisk::new();
    let network = group.network.clone();
    let start = async |disk: &LossyDisk, id, version| {
        let node =
            MetadataNode::start(learner(id, version), parts(disk, network.member(id), id).0).await.unwrap();
        network.serve(id, node.clone());
        node
    };
    // An older member may join while the log has no newer commands.
    let older = start(&disk, 4, BEFORE).await;
    let leader = group.leader(None).await;
    group.nodes[&leader].add_learner(4, "member-4").await.unwrap();
    group.stop_member(3).await;
    group.start_member(3).await;
    let reason = loop {
        let reason = propose(&group, &put("x")).await.unwrap_err();
        if reason.contains("member 4") {
            break reason;
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    };
    assert!(
        reason.contains(&format!("member 4 supports up to version {BEFORE}: upgrade it"))
            && !reason.contains("member 3"),
        "{reason}"
    );
    let leader = group.leader(None).await;
    group.nodes[&leader].remove_member(4).await.unwrap();
    assert!(set(&propose_until_done(&group, &put("x")).await));

    // Now neither it nor another older member may join.
    older.shutdown().await;
    disk = LossyDisk::new();
    let older = start(&disk, 5, BEFORE).await;
    let leader = group.leader(None).await;
    let error = group.nodes[&leader].add_learner(5, "member-5").await.unwrap_err();
    assert!(
        matches!(
            error,
            MembershipError::OldProgram { id: 5, version: BEFORE, needed: COMMAND_VERSION_BASE, .. }
        ),
        "{error}"
    );
    assert!(error.to_string().contains("start it with a newer binary"), "{error}");
    older.shutdown().await;
    let newer = start(&LossyDisk::new(), 5, COMMAND_VERSION).await;
    group.nodes[&leader].add_learner(5, "member-5").await.unwrap();
    newer.shutdown().await;
    end(group).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lagging_older_member_gets_a_snapshot_that_it_reads() {
    let mut group = group([COMMAND_VERSION, COMMAND_VERSION, BEFORE]).await;
    group.create("first").await;
    group.stop_member(3).await;
    for number in 0..40 {
        group.create(&format!("n{number:02}")).await;
    }
    // It never builds a snapshot, so any that it has was sent to it.
    let older = NodeConfig { command_version_max: BEFORE, snapshot_entries: 1_000_000, ..Group::config(3) };
    let (parts, fatal) = parts(&group.disks[&3], group.network.member(3), 3);
    let node = MetadataNode::start(older, parts).await.unwrap();
    group.network.serve(3, node.clone());
    let mut manifests = node.watch();
    let seen = manifests.wait_for(|manifest| manifest.names.contains_key("n39"));
    assert!(tokio::time::timeout(Duration::from_secs(30), seen).await.is_ok());
    // The manifest changes before openraft updates its metrics.
    let wait = node.raft().wait(Some(Duration::from_secs(30)));
    wait.metrics(|metrics| metrics.snapshot.is_some(), "it caught up by a snapshot").await.unwrap();
    assert_eq!(fatal.load(Ordering::SeqCst), 0);
    group.nodes.insert(3, node);
    end(group).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn single_member_upgrades_immediately_and_reads_older_data() {
    let disk = LossyDisk::new();
    let older = MetadataNode::start(
        NodeConfig { command_version_max: BEFORE, ..single_config() },
        parts(&disk, NoPeers, 1).0,
    )
    .await
    .unwrap();
    create(&older, "before").await.unwrap();
    let error = older.propose(put("x")).await.unwrap_err();
    assert!(
        error.to_string().contains(&format!("member 1 supports up to version {BEFORE}: upgrade it")),
        "{error}"
    );
    // It cannot be made to raise the version beyond what it supports.
    let raise = CommandBody::RaiseVersion { version: COMMAND_VERSION };
    assert!(matches!(older.propose(raise).await, Err(ClientError::Unavailable { .. })));
    older.shutdown().await;
    let newer = MetadataNode::start(single_config(), parts(&disk, NoPeers, 1).0).await.unwrap();
    assert!(set(&newer.propose(put("x")).await.unwrap().1));
    assert_eq!(names(&newer), ["before"]);
    let end = newer.status().await.last_index;
    newer.shutdown().await;
    let again = MetadataNode::start(single_config(), parts(&disk, NoPeers, 1).0).await.unwrap();
    assert!(again.manifest().settings.contains_key("x"));
    assert!(
        again.status().await.last_index <= end.map(|end| end + 1),
        "the version is raised once: a start logs the new leader's blank entry alone"
    );
    again.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_sealed_batch_is_rejected_before_storage_version_2() {
    let group = group([COMMAND_VERSION; 3]).await;
    let (epoch, len_bytes, footer) = (Epoch(1), 1, CheckedRange::default());
    let batch = CommitBatch {
        epoch,
        batch: BatchRecord { id: BatchId(1), epoch, len_bytes, footer },
        slices: Vec::new(),
        close: Vec::new(),
    };
    let seal = CommitSeal {
        epoch,
        object: ObjectRecord { id: ObjectId(2), epoch, len_bytes, footer },
        parts: Vec::new(),
    };
    let reason = propose(&group, &CommandBody::CommitSealedBatch { batch, seal }).await.unwrap_err();
    assert!(reason.contains("commit_sealed_batch requires command version 4"), "{reason}");
    assert!(group.nodes.values().all(|node| node.manifest().storage_version() == StorageVersion::V1));
    end(group).await;
}
