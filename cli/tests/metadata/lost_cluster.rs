//! Loses every process and volume, and restores from the store alone (AR-1).

use crate::support::group::{Group, cli};
use crate::support::{SILTSTONE, Server, cli_with, eventually, retry, siltstone};
use siltstone_cost::budget::BUDGET_KEY;
use siltstone_disk::RealDisk;
use siltstone_format::command::CommandBody;
use siltstone_metadata_publish::load_backup;
use siltstone_proto::metadata::v1 as pb;
use siltstone_store::paths::{PathKind, kind_prefix};
use siltstone_store::{DirectoryStore, ObjectStore, list_all};
use siltstone_testkit_system::process;
use std::sync::Arc;

fn indexer(group: &Group, store: &str) -> Server {
    let mut command = siltstone(&["indexer", "--listen", "127.0.0.1:0", "--store", store]);
    command.args(["--group", &group.addresses(), "--data"]).arg(group.dir.path().join("indexer"));
    Server::spawn(&mut command)
}

fn write(server: &Server, lines: &str) {
    let output = cli_with(&["import", "-n", "shop", "-"], Some(server.grpc), Some(lines.as_bytes()));
    assert!(output.status.success(), "{output:?}");
}

fn lines(server: &Server) -> Vec<String> {
    let mut lines =
        Vec::from_iter(server.ok(&["search", "-n", "shop", "-o", "raw", "*"]).lines().map(String::from));
    lines.sort();
    lines
}

async fn propose(group: &Group, body: CommandBody) -> Result<(), tonic::Status> {
    let mut client = group.client(group.leader(None).await).await.unwrap();
    client.propose(pb::ProposeRequest { command: body.encode().unwrap().into() }).await.map(drop)
}

async fn lose_and_restore(lost: (Group, Server), store: &str) -> (Group, Server) {
    drop(lost);
    let mut group = Group::new(&["--store", store]);
    let (address, data) = (format!("127.0.0.1:{}", group.reserve(1)), group.data(1).display().to_string());
    let (done, text) = cli(
        &["restore", "--store", store, "--id", "1", "--address", &address, "--data", &data],
        &["--newest", "--yes"],
    );
    assert!(done, "{text}");
    group.spawn(1, &["--heartbeat-ms", "100"]);
    group.leader(None).await;
    let server = indexer(&group, store);
    (group, server)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn writes_and_deletes_after_the_newest_root_are_restored() {
    let objects = tempfile::tempdir().unwrap();
    let place = objects.path().to_str().unwrap();
    let store = DirectoryStore::open(Arc::new(RealDisk), objects.path()).await.unwrap();
    let group = Group::start(&[1, 2, 3], &["--store", place]).await;
    let server = indexer(&group, place);
    eventually("the first root is published", async || load_backup(&store, None).await.is_ok()).await;
    write(&server, "first\nsecret\n");
    let index = group.put_at_leader("mark", b"v").await;
    let is_archived = async || load_backup(&store, None).await.unwrap().version.0 >= index;
    eventually("the write is archived", is_archived).await;

    let (group, server) = lose_and_restore((group, server), place).await;
    assert_eq!(lines(&server), ["first", "secret"]);
    write(&server, "second\n");
    server.ok(&["delete", "-n", "shop", "secret", "--yes"]);
    let (_group, server) = lose_and_restore((group, server), place).await;
    assert_eq!(lines(&server), ["first", "second"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_delete_that_is_not_archived_is_not_acknowledged() {
    // The store cannot be opened.
    let file = tempfile::NamedTempFile::new().unwrap();
    let group = Group::start(&[1], &["--store", file.path().to_str().unwrap()]).await;
    group.put_at_leader("mark", b"v").await;
    propose(&group, CommandBody::CreateNamespace { name: "shop".to_owned() }).await.unwrap();
    let error = propose(&group, CommandBody::DropNamespace { name: "shop".to_owned() }).await.unwrap_err();
    assert!(error.message().contains("a restore could undo it"), "{error}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn recovering_a_lagging_member_undoes_no_delete() {
    let objects = tempfile::tempdir().unwrap();
    let place = objects.path().to_str().unwrap();
    let mut group = Group::start(&[1, 2, 3], &["--store", place]).await;
    let create = CommandBody::CreateNamespace { name: "shop".to_owned() };
    retry(async || propose(&group, create.clone()).await).await;
    let survivor = group.leader(None).await % 3 + 1;
    group.applied(survivor, group.put_at_leader("mark", b"v").await).await;
    group.kill(survivor);
    let delete = CommandBody::DropNamespace { name: "shop".to_owned() };
    retry(async || propose(&group, delete.clone()).await).await;
    group.kill_all();
    let [old, new] = [survivor, 9].map(|id| group.data(id).display().to_string());
    let recover = ["recover", "--data", &old, "--into", &new, "--store", place, "--yes"];
    let (done, text) = cli(&recover, &["--id", "9", "--address", "127.0.0.1:1"]);
    let (held, used) = text.split_once("newer state instead").unwrap_or_else(|| panic!("{text}"));
    assert!(done && held.contains(" 1 namespaces") && !used.contains(" 1 namespaces"), "{text}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backup_is_not_restored_over_later_deletes_or_spending() {
    let objects = tempfile::tempdir().unwrap();
    let place = objects.path().to_str().unwrap();
    let group = Group::start(&[1], &["--store", place]).await;
    let server = indexer(&group, place);
    write(&server, "first\nsecret\n");
    assert!(cli(&["backup", "--name", "monday"], &["--group", &group.addresses()]).0);
    group.put_at_leader(BUDGET_KEY, b"spent").await;
    server.ok(&["delete", "-n", "shop", "secret", "--yes"]);
    drop(server);
    let data = objects.path().join("restored").display().to_string();
    drop(group);

    let restore = |more: &[&str]| {
        let member = ["--id", "1", "--address", "127.0.0.1:1", "--data", &data];
        cli(&[&["restore", "--store", place, "--backup", "monday"][..], &member].concat(), more)
    };
    let (done, text) = restore(&["--yes"]);
    assert!(!done && text.contains("1 entries of shop") && text.contains("--undo-deletes"), "{text}");

    let store = DirectoryStore::open(Arc::new(RealDisk), objects.path()).await.unwrap();
    let incarnation = load_backup(&store, None).await.unwrap().incarnation;
    let last = list_all(&store, &kind_prefix(PathKind::Log, incarnation)).await.unwrap().pop().unwrap().key;
    let intact = store.get(&last).await.unwrap();
    store.put(&last, "damaged".into()).await.unwrap();
    let (done, text) = restore(&["--yes"]);
    assert!(!done && text.contains("later deletes are unknown"), "{text}");
    store.put(&last, intact).await.unwrap();

    let (done, text) = restore(&["--yes", "--undo-deletes"]);
    assert!(done && text.contains("WILL BE UNDONE"), "{text}");
    let restored = siltstone_raft::read_surviving_member(&RealDisk, data.as_ref()).unwrap();
    assert_eq!(restored.machine.manifest().settings[BUDGET_KEY].value, b"spent");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_group_with_data_does_not_move_to_an_empty_store() {
    let [objects, empty] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let [place, other] = [&objects, &empty].map(|dir| dir.path().to_str().unwrap());
    let group = Group::start(&[1], &["--store", place]).await;
    write(&indexer(&group, place), "first\n");

    let data = group.dir.path().join("moved").display().to_string();
    let flags = ["--store", other, "--group", &group.addresses(), "--data", &data];
    // An indexer that accepts the store would run forever.
    let mut command = process::command("timeout");
    let output =
        command.args(["120", SILTSTONE, "indexer", "--listen", "127.0.0.1:0"]).args(flags).output().unwrap();
    let error = String::from_utf8_lossy(&output.stderr);
    assert!(!output.status.success() && error.contains("has none of this group's data"), "{error}");
    assert_eq!(lines(&indexer(&group, place)), ["first"]);
}
