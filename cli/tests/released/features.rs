//! The stored features of storage version 2: updates, deletes, named indexes, write limits, bulk imports and
//! namespace owners.
//!
//! The expected values are written out here, so neither an incomplete recording nor `SILTSTONE_BLESS` can
//! hide a loss. Later recordings must store the same data; put new features into other namespaces.

use super::binary::Binary;
use super::calls;
use super::checks::settle;
use super::commands::{line, non_empty_lines};
use super::data::ARCHIVE_ROWS;
use super::fixtures::{has_storage_version_3, read_text, unpack};
use super::group::Group;
use super::http::Exchange;
use crate::support::Process;
use serde_json::{Value, json};
use siltstone_format::container::{self, SectionKind};
use siltstone_format::manifest::{NamespaceOwner, OWNER_KEY_PREFIX, owner_key};
use siltstone_metadata_client::admin::GroupAdmin;
use siltstone_proto::v1::ingest_client::IngestClient;
use siltstone_proto::v1::{self, Attribute, LogEntry, WriteRequest, value::Kind};
use std::collections::BTreeSet;
use std::path::Path;

/// Server flags with which a delete stays unpurged for decades, unless a test settles the server. With the
/// default, an archive would start to report missed deadlines an hour after it was recorded.
pub const DISTANT_PURGE: [&str; 2] = ["--purge-deadline", "876000h"];

/// The logs of the previous owner of the namespace `recreated`.
const PREVIOUS_LOGS: &str = "recreated.before-20260201-000000";

/// The command lines that [`store_purged`] runs on sealed entries.
const PURGED: &str = "
    index create prose --prefix tickets/desk --stop-words english --stemming english --wait
    index create fields -n tickets --text title:stemming=english --tag region --numeric amount --wait
    index create everywhere --prefix tickets/ --prefix payments/ --text body:stop-words=order --wait
    index create nearest -n archive --vector vector:metric=l2:layout=graph --wait
    index create obsolete -n tickets
    index drop obsolete
    delete -n tickets number:2 --yes
    delete namespace removed --yes
";

/// The command lines of [`store_unpurged`]. Only the last limit is low enough to reject a write.
const UNPURGED: &str = "
    delete -n tickets 'number:(4 OR 13)' --yes
    delete -n archive row:7 --yes
    import shards corrections.ndjson -n archive --replace
    write-limit set node --entries-per-s 1000000
    write-limit set index --index prose -n tickets --entries-per-s 200000
    write-limit set namespace -n tickets --bytes-per-s 50MiB --policy reject
    write-limit set shard -n tickets --entries-per-s 300000 --owner namespace
    write-limit set storage -n archive --bytes 1KiB
";

/// The tickets that remain, as number and revision.
const TICKETS: [(i64, i64); 12] =
    [(0, 1), (1, 2), (3, 2), (5, 1), (6, 1), (7, 1), (8, 1), (9, 1), (10, 1), (11, 1), (12, 2), (14, 1)];

/// An entry with an id.
pub fn ticket(number: i64, revision: i64) -> LogEntry {
    let attribute =
        |name: &str, kind| Attribute { name: name.to_owned(), value: Some(v1::Value { kind: Some(kind) }) };
    let (region, title, text) = if number % 2 == 0 {
        ("eu", "Missing refunds", "the bank declines refunds")
    } else {
        ("us", "Late parcels", "a parcel is waiting at the depot")
    };
    LogEntry {
        id: format!("ticket-{number}"),
        namespace: "tickets".to_owned(),
        deployment: if number < 10 { "desk" } else { "mail" }.to_owned(),
        timestamp_ns: Some((1_767_744_000 + number * 60) * 1_000_000_000),
        severity_number: 9,
        body: format!("{text} took={}ms client=10.0.{number}.1", number * 150).into_bytes().into(),
        attributes: vec![
            attribute("number", Kind::IntValue(number)),
            attribute("revision", Kind::IntValue(revision)),
            attribute("amount", Kind::IntValue(number * 10 + revision)),
            attribute("region", Kind::StringValue(region.to_owned())),
            attribute("title", Kind::StringValue(title.to_owned())),
        ],
        ..LogEntry::default()
    }
}

pub async fn write(server: &Process, entries: impl IntoIterator<Item = LogEntry>) {
    let request = WriteRequest { entries: Vec::from_iter(entries), flush: true, ..WriteRequest::default() };
    let mut ingest = IngestClient::new(calls::connect(server.address("grpc=")).await);
    assert_eq!(ingest.write(request).await.unwrap().into_inner().refused, 0);
}

pub fn run(binary: &Binary, dir: &Path, server: &Process, command: &str) -> String {
    let args = line(command).command;
    binary.ok(dir, server.address("grpc="), &args.iter().map(String::as_str).collect::<Vec<_>>())
}

/// Runs a command and parses its lines of JSON.
pub fn query(binary: &Binary, dir: &Path, server: &Process, command: &str) -> Vec<Value> {
    let printed = run(binary, dir, server, &format!("{command} -o json"));
    printed.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

/// The values of some keys in each object, as a sorted array of arrays.
pub fn project<'a>(objects: impl IntoIterator<Item = &'a Value>, keys: &[&str]) -> Value {
    let row = |object: &Value| keys.iter().map(|key| object[key].clone()).collect::<Value>();
    let mut rows: Vec<Value> = objects.into_iter().map(row).collect();
    rows.sort_by_key(Value::to_string);
    rows.into()
}

/// Stores a bulk import, named indexes, and an update and deletes whose rows are purged.
pub async fn store_purged(binary: &Binary, dir: &Path, server: &Process) {
    write(server, (0..12).map(|number| ticket(number, 1))).await;
    write(server, [LogEntry { namespace: "removed".to_owned(), ..ticket(0, 1) }]).await;
    run(binary, dir, server, "import shards archive.ndjson -n archive");
    settle(server).await;
    write(server, [ticket(1, 2)]).await;
    for command in non_empty_lines(PURGED) {
        run(binary, dir, server, command);
    }
    settle(server).await;
}

/// Stores write limits, and updates and deletes of sealed and unsealed rows that are only marked as deleted.
/// The server must not be settled afterwards.
pub async fn store_unpurged(binary: &Binary, dir: &Path, server: &Process) {
    write(server, (12..15).map(|number| ticket(number, 1))).await;
    write(server, [ticket(3, 2), ticket(12, 2)]).await;
    for command in non_empty_lines(UNPURGED) {
        run(binary, dir, server, command);
    }
}

/// Asserts that the deletes of [`store_unpurged`] are still pending.
pub fn assert_unpurged(binary: &Binary, dir: &Path, server: &Process) {
    let deletes = query(binary, dir, server, "delete status");
    let is_pending = |delete: &&Value| delete["state"] == "waiting" && delete["whole_namespace"] == false;
    assert_eq!(deletes.iter().filter(is_pending).count(), 2, "{deletes:#?}");
}

/// Pushes an entry to `recreated` that is older than the namespace's current owner.
fn push_entry_of_previous_owner(server: &Process, text: &str) {
    let stream = json!({"stream": {"namespace": "recreated"}, "values": [["1767744000000000000", text]]});
    let mut push = Exchange {
        head: "POST /loki/api/v1/push HTTP/1.1\ncontent-type: application/json".to_owned(),
        body: json!({"streams": [stream]}).to_string(),
        ..Exchange::default()
    };
    push.replay(server.address("http="));
    assert_eq!(push.answer["status"], 204);
}

/// Does what the operator does when a Kubernetes namespace is recreated. This needs a metadata group.
pub async fn store_owner(group: &Group<'_>, server: &Process) {
    push_entry_of_previous_owner(server, "on time");
    let admin = GroupAdmin::new(group.addresses().split(',').map(str::to_owned).collect(), None);
    assert!(admin.rename_namespace("recreated", PREVIOUS_LOGS, i64::MAX).await.unwrap());
    let owner = NamespaceOwner {
        uid: "7c9e6679-7425-40de-944b-e07fc1f90ae7".to_owned(),
        created_at_ms: 1_769_904_000_000,
        previous_logs: Some(PREVIOUS_LOGS.to_owned()),
        inherits: false,
    };
    admin.put_setting(&owner_key("recreated"), Some(owner.encode())).await.unwrap();
    admin.put_setting(OWNER_KEY_PREFIX, Some(vec![1])).await.unwrap();
}

/// Asserts that the stored owner still diverts a late entry to the previous owner's logs. This adds an entry.
pub fn assert_owner(binary: &Binary, dir: &Path, server: &Process) {
    push_entry_of_previous_owner(server, "late");
    let rows = query(binary, dir, server, "search -n 'recreated*' *");
    assert_eq!(project(&rows, &["namespace"]), json!([[PREVIOUS_LOGS], [PREVIOUS_LOGS]]));
}

/// Asserts that a server has everything that [`store_purged`] and [`store_unpurged`] stored.
pub fn assert_stored(binary: &Binary, dir: &Path, server: &Process) {
    let query = |command: &str| query(binary, dir, server, command);
    let attributes =
        |command: &str, names: &[&str]| project(query(command).iter().map(|row| &row["attributes"]), names);

    let tickets = TICKETS.map(|(number, revision)| json!({"number": number, "revision": revision}));
    let names = ["number", "revision"];
    assert_eq!(attributes("search -n tickets,removed *", &names), project(&tickets, &names));
    assert_eq!(
        attributes("search -n archive 'row:[6 TO 9]'", &["row", "revision"]),
        json!([[6, 1], [8, 2], [9, 1]])
    );
    assert_eq!(
        project(&query("delete status"), &["namespace", "count", "whole_namespace"]),
        json!([["archive", 1, false], ["removed", 1, true], ["tickets", 1, false], ["tickets", 2, false]])
    );

    assert_eq!(
        project(query("index list")[0]["indexes"].as_array().unwrap(), &["name", "namespace"]),
        json!([["everywhere", null], ["fields", "tickets"], ["nearest", "archive"], ["prose", "tickets"]])
    );
    // This needs the index's stop words, stemming and prefix.
    assert_eq!(
        attributes("search -n tickets --index prose 'a refund was declined'", &["number"]),
        json!([[0], [6], [8]])
    );

    let limit = ["level", "namespace", "index", "owner", "policy", "entries_per_s", "bytes_per_s"];
    let limits = query("write-limit list");
    assert_eq!(
        project(limits[0]["limits"].as_array().unwrap(), &[&limit[..], &["storage_bytes"]].concat()),
        json!([
            ["index", "tickets", "prose", "cluster", "retry", 200_000, null, null],
            ["namespace", "tickets", null, "cluster", "reject", null, 50 << 20, null],
            ["node", null, null, "cluster", "retry", 1_000_000, null, null],
            ["shard", "tickets", null, "namespace", "retry", 300_000, null, null],
            ["storage", "archive", null, "cluster", null, null, null, 1024],
        ])
    );

    let status = query("status");
    let namespaces = status[0]["namespaces"].as_array().unwrap();
    let archive = namespaces.iter().find(|namespace| namespace["name"] == "archive").unwrap();
    assert!(archive["vectors_indexed"].as_u64().unwrap() >= ARCHIVE_ROWS as u64 - 2, "{archive}");
}

/// The first bytes of a record or section in each format version that storage version 2 added.
const HEADERS: [(&str, &[u8]); 7] = [
    ("segment 3", b"SLTSEGMT\x03\0\0\0"),
    ("pattern vectors 2", b"SLpv\x02\0"),
    ("vector index 2", b"SLTVECTR\x02\0\0\0"),
    ("command 4", b"SLcm\x04\0"),
    ("snapshot 4", b"SLsr\x04\0"),
    ("write limit 1", b"SLwl\x01\0"),
    ("namespace owner 1", b"SLno\x01\0"),
];

/// The same for storage version 3, which replaces the first three.
const HEADERS_3: [(&str, &[u8]); 7] = [
    ("segment 4", b"SLTSEGMT\x04\0\0\0"),
    ("pattern vectors 3", b"SLpv\x03\0"),
    ("vector index 3", b"SLTVECTR\x03\0\0\0"),
    ("command 5", b"SLcm\x05\0"),
    ("alert rule 1", b"SLar\x01\0"),
    ("ingest rules 1", b"SLir\x01\0"),
    ("archived log 1", b"SLal\x01\0"),
];

/// The commands of version 4 that `metadata dump` names.
const COMMANDS: [&str; 8] = [
    "commit_sealed_batch",
    "commit_delete",
    "commit_updates",
    "commit_purge",
    "advance_deletes",
    "put_index",
    "commit_coverage",
    "rename_namespace",
];

/// Adds the format versions that the files below a path contain.
fn find_formats(path: &Path, found: &mut BTreeSet<String>) {
    if path.is_dir() {
        return std::fs::read_dir(path)
            .unwrap()
            .for_each(|entry| find_formats(&entry.unwrap().path(), found));
    }
    let bytes = std::fs::read(path).unwrap();
    for at in (0..bytes.len()).filter(|at| bytes[*at] == b'S') {
        let headers = HEADERS.iter().chain(&HEADERS_3).filter(|(_, header)| bytes[at..].starts_with(header));
        found.extend(headers.map(|(name, _)| (*name).to_owned()));
    }
    // A pack has no header. It ends with the length of its footer, which starts with the version.
    let Ok((_, footer)) = container::verify(&bytes) else { return };
    for section in footer.sections.iter().filter(|section| section.kind == SectionKind::Pack) {
        let pack = &bytes[section.range.offset as usize..][..section.range.len as usize];
        let footer_bytes = u32::from_le_bytes(*pack.last_chunk().unwrap()) as usize;
        found.insert(format!("pack {}", pack[pack.len() - footer_bytes]));
    }
}

/// Asserts that the archives of a release contain the formats and commands of its storage version.
pub fn assert_formats(release: &Path) {
    let (headers, pack) = match has_storage_version_3(release) {
        true => ([&HEADERS[3..], &HEADERS_3].concat(), "pack 4"),
        false => (HEADERS.to_vec(), "pack 3"),
    };
    for name in ["data", "group-of-1", "group-of-3"] {
        let (dir, mut found) = (unpack(release, name), BTreeSet::new());
        find_formats(dir.path(), &mut found);
        for format in headers.iter().map(|(format, _)| *format).chain([pack]) {
            let needs_group = ["namespace owner 1", "archived log 1"].contains(&format);
            // The raise is the only command of version 5, and a snapshot may replace it.
            let is_optional =
                (needs_group && name == "data") || (format == "command 5" && name != "group-of-1");
            assert!(found.contains(format) || is_optional, "{name} has no {format}");
        }
        if name == "group-of-1" {
            // A restart applies only the commands after the last snapshot.
            let dump = read_text(&dir.path().join("dump-1.txt"));
            let (_, replayed) = dump.rsplit_once(".snapshot of ").unwrap();
            for command in COMMANDS {
                assert!(replayed.contains(command), "{name} has no {command} after its snapshot");
            }
        }
    }
}
