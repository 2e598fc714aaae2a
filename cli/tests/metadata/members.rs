//! Tests membership with real processes: replacing a lost member, leaving gracefully, and rejected changes.

use crate::support::group::{Group, cli};
use crate::support::{Process, Signal, eventually, siltstone};
use std::time::{Duration, Instant};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lost_member_is_replaced_by_an_empty_one() {
    let mut group = Group::start(&[1, 2, 3], &["--snapshot-entries", "50"]).await;
    for number in 0..200 {
        group.put_at_leader(&format!("k{number}"), b"v").await;
    }
    let leader = group.leader(None).await;
    let lost = *group.members.keys().find(|id| **id != leader).unwrap();
    group.kill(lost);
    std::fs::remove_dir_all(group.data(lost)).unwrap();

    group.place(4).await;
    group.spawn(4, &["--join"]);
    let address = format!("127.0.0.1:{}", group.proxies[&4].port);
    let (done, text) = group.cli(&["members", "add", "--id", "4", "--address", &address]);
    assert!(done && text.contains("no"), "it learns first: {text}");
    let stay: Vec<String> = [1, 2, 3, 4].iter().filter(|id| **id != lost).map(u64::to_string).collect();
    group.vote(&stay.join(" ")).await;
    let (done, text) = group.cli(&["members", "remove", "--id", &lost.to_string()]);
    assert!(done, "{text}");
    group.members.remove(&lost);

    // The new member counts towards the quorum: the group survives losing another member.
    let gone =
        *stay.iter().map(|id| id.parse().unwrap()).collect::<Vec<u64>>().iter().find(|id| **id != 4).unwrap();
    group.kill(gone);
    let index = group.put_at_leader("after", b"v").await;
    group.applied(4, index).await;
    let (_, text) = group.cli(&["status"]);
    assert!(text.contains("away") && text.contains("leader"), "{text}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stopped_leader_transfers_leadership_and_stays_member() {
    let mut group = Group::start(&[1, 2, 3], &[]).await;
    let first = group.leader(None).await;
    let begun = Instant::now();
    group.signal(first, Signal::TERM);
    assert_eq!(group.ended(first), Some(0));
    let second = group.leader(Some(first)).await;
    println!("another led {} ms after SIGTERM to the leader", begun.elapsed().as_millis());
    assert_eq!(
        group.status(second).await.unwrap().members.iter().filter(|member| member.is_voter).count(),
        3,
        "stopping changes no membership"
    );
    group.spawn(first, &[]);
    let index = group.put_at_leader("after", b"v").await;
    group.applied(first, index).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unsafe_membership_changes_are_rejected_with_reason() {
    let mut group = Group::start(&[1, 2, 3], &[]).await;
    let assert_rejected = |args: &[&str], wanted: &str| {
        let (done, text) = group.cli(args);
        assert!(!done && text.contains(wanted), "{args:?}: {text}");
    };
    assert_rejected(&["members", "add", "--id", "2", "--address", "127.0.0.1:1"], "never reused");
    assert_rejected(&["members", "vote", "1", "2", "9"], "there is no member 9");
    assert_rejected(&["members", "remove", "--id", "2"], "it is a voter");
    assert_rejected(
        &["members", "add", "--id", "9", "--address", "127.0.0.1:1"],
        "it does not respond there",
    );

    // Another member's directory, and one that is in use.
    group.kill(3);
    let serve = |id: &str, data: &str| {
        let data = group.dir.path().join(data);
        cli(
            &[
                "serve",
                "--id",
                id,
                "--members",
                &format!("{id}=127.0.0.1:1"),
                "--listen",
                "127.0.0.1:0",
                "--data",
            ],
            &[data.to_str().unwrap()],
        )
    };
    let (done, text) = serve("7", "member-3");
    assert!(!done && text.contains("the directory belongs to member 3"), "{text}");
    let (done, text) = serve("1", "member-1");
    assert!(!done && text.contains("stop the other process"), "{text}");
    let (done, text) = cli(&["status"], &["--group", "127.0.0.1:1"]);
    assert!(!done && text.contains("failed to reach the metadata group at 127.0.0.1:1"), "{text}");
    group.spawn(3, &[]);
    group.put_at_leader("after", b"v").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn member_with_emptied_directory_does_not_participate() {
    let mut group = Group::start(&[1, 2, 3], &[]).await;
    group.put_at_leader("before", b"v").await;
    let leader = group.leader(None).await;
    let emptied = *group.members.keys().find(|id| **id != leader).unwrap();
    group.kill(emptied);
    std::fs::remove_dir_all(group.data(emptied)).unwrap();

    // Started with the original --members, it exits, and does so again on the next start.
    for _ in 0..2 {
        // It may exit before it prints its address.
        group.try_spawn(emptied, &[]);
        assert_eq!(group.ended(emptied), Some(3));
        assert!(group.log(emptied).contains("was emptied or replaced"), "{}", group.log(emptied));
    }
    // Started with --join under its old ID, it is excluded: its vote could make the group lose acknowledged
    // writes (WA-1).
    group.spawn(emptied, &["--join"]);
    let other = *group.members.keys().find(|id| **id != leader && **id != emptied).unwrap();
    group.kill(other);
    let rejected =
        tokio::time::timeout(Duration::from_secs(2), async { group.put(leader, "after", b"v").await }).await;
    assert!(
        !matches!(rejected, Ok(Ok(_))),
        "nothing is acknowledged by one member of three and an impostor: {rejected:?}"
    );
    group.spawn(other, &[]);
    group.put_at_leader("after", b"v").await;
    assert!(group.log(emptied).contains("the group expects another directory"), "{}", group.log(emptied));
    assert!(!group.log(emptied).contains('\x1b'), "a log file has no colours");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn moving_a_member_restores_the_quorum() {
    let mut group = Group::start(&[1, 2], &[]).await;
    let leader = group.leader(None).await;
    let moved = 3 - leader;
    group.kill(moved);
    eventually("the leader loses its quorum", async || group.log(leader).contains("cannot reach a quorum"))
        .await;
    group.place(moved).await;
    group.spawn(moved, &[]);
    let address = format!("127.0.0.1:{}", group.proxies[&moved].port);
    let (done, text) = group.cli(&["members", "move", "--id", &moved.to_string(), "--address", &address]);
    assert!(done, "{text}");
    group.put_at_leader("after", b"v").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn moved_member_is_announced_and_its_copy_exits() {
    let mut group = Group::start(&[1, 2, 3], &[]).await;
    group.put_at_leader("before", b"v").await;
    let leader = group.leader(None).await;
    let moved = *group.members.keys().find(|id| **id != leader).unwrap();
    group.kill(moved);
    let old = group.dir.path().join("old");
    copy_dir(&group.data(moved), &old);

    group.place(moved).await;
    let address = format!("127.0.0.1:{}", group.proxies[&moved].port);
    let (done, text) = group.cli(&["members", "move", "--id", &moved.to_string(), "--address", &address]);
    assert!(!done && text.contains("it does not respond there"), "{text}");
    group.spawn(moved, &[]);
    let (done, text) = group.cli(&["members", "move", "--id", &moved.to_string(), "--address", &address]);
    assert!(done && text.contains(&address), "{text}");
    let index = group.put_at_leader("after", b"v").await;
    group.applied(moved, index).await;

    let term = group.status(leader).await.unwrap().term;
    // Start the old directory elsewhere. It still has the member's previous address.
    let text = run_to_its_end(moved, &old, Duration::from_secs(3));
    assert!(text.starts_with("None") || text.contains("another process is running as this member"), "{text}");
    assert_eq!(group.status(leader).await.unwrap().term, term, "it disturbed nobody");
    // A copy of the current directory has the member's new address.
    group.kill(moved);
    let copy = group.dir.path().join("copy");
    copy_dir(&group.data(moved), &copy);
    group.spawn(moved, &[]);
    let index = group.put_at_leader("again", b"v").await;
    group.applied(moved, index).await;
    let text = run_to_its_end(moved, &copy, Duration::from_secs(30));
    assert!(text.contains("another process is running as this member") && text.contains(&address), "{text}");
    assert_eq!(group.status(leader).await.unwrap().term, term, "it disturbed nobody");
}

/// Runs a member on another directory and port until it exits or `limit` passes. Returns its output.
fn run_to_its_end(id: u64, data: &std::path::Path, limit: Duration) -> String {
    let mut serve = siltstone(&["metadata", "serve", "--listen", "127.0.0.1:0", "--join"]);
    serve.args(["--id", &id.to_string(), "--data"]).arg(data);
    let mut process = Process::spawn(serve.stderr(std::process::Stdio::piped()));
    let status = process.wait_for(limit);
    // If it is still running, no member contacts it or votes for it.
    process.signal(Signal::KILL);
    format!("{status:?}: {}", String::from_utf8_lossy(&process.output().stderr))
}

fn copy_dir(from: &std::path::Path, to: &std::path::Path) {
    std::fs::create_dir_all(to).unwrap();
    for entry in std::fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let target = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            copy_dir(&entry.path(), &target);
        } else {
            std::fs::copy(entry.path(), target).unwrap();
        }
    }
}

#[test]
fn invalid_tls_file_exits_with_its_name() {
    let dir = tempfile::TempDir::new().unwrap();
    let garbage = dir.path().join("garbage.pem");
    std::fs::write(&garbage, "no certificate").unwrap();
    let (garbage, missing) = (garbage.to_str().unwrap(), dir.path().join("missing.pem"));
    let missing = missing.to_str().unwrap();
    let data = dir.path().join("data");
    for (authority, named) in [(garbage, garbage), (missing, missing)] {
        let tls = ["--tls-ca", authority, "--tls-cert", garbage, "--tls-key", garbage];
        let serve = [
            "serve",
            "--id",
            "1",
            "--members",
            "1=127.0.0.1:1",
            "--listen",
            "127.0.0.1:0",
            "--data",
            data.to_str().unwrap(),
        ];
        for line in [&serve[..], &["status", "--group", "127.0.0.1:1"]] {
            let (done, text) = cli(line, &tls);
            println!("{text}");
            assert!(!done && text.starts_with("error: ") && text.contains(named), "{text}");
        }
    }
}
