//! How the GCS and Azure stores handle responses, against mock servers. `cargo xtask soak cloud-stores` runs
//! the conformance suite on emulators.

use crate::mock::{self, OBJECT_HEADERS, error_response, success};
use bytes::Bytes;
use siltstone_core::ErrorKind;
use siltstone_store::{CloudStore, ObjectKey, ObjectStore, ObjectStoreConfig, StoreFault, list_all};
use std::net::TcpListener;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

const GCS: &str = "gs://logs?";
const AZURE: &str = "az://logs?account=tests&";

fn store_at(place: &str, endpoint: &str, timeout: Duration) -> CloudStore {
    let auth = tempfile::tempdir().unwrap();
    std::fs::write(auth.path().join("GOOGLE_BEARER_TOKEN"), "test-token\n").unwrap();
    std::fs::write(auth.path().join("AZURE_STORAGE_ACCOUNT_KEY"), "dGVzdHM=\n").unwrap();
    let url = format!("{place}endpoint={endpoint}&auth_dir={}", auth.path().display());
    let Ok(ObjectStoreConfig::Cloud { mut bucket, .. }) = url.parse() else { panic!("{url} is a bucket") };
    (bucket.timeouts.transfer_max, bucket.timeouts.response_timeout) = (timeout, timeout);
    CloudStore::new(&bucket).unwrap()
}

fn store(place: &str, handler: impl Fn(&str) -> String + Send + 'static) -> CloudStore {
    store_at(place, &mock::server(handler), Duration::from_secs(60))
}

fn key(text: &str) -> ObjectKey {
    ObjectKey::parse(text).unwrap()
}

#[tokio::test]
async fn each_rejection_has_its_kind_and_is_not_retried_by_the_library() {
    const CASES: [(&str, &str, ErrorKind); 13] = [
        ("401 Unauthorized", "AuthenticationRequired", ErrorKind::PermissionDenied),
        ("403 Forbidden", "AuthorizationPermissionMismatch", ErrorKind::PermissionDenied),
        ("404 Not Found", "NoSuchBucket", ErrorKind::InvalidInput),
        ("404 Not Found", "ContainerNotFound", ErrorKind::InvalidInput),
        ("408 Request Timeout", "", ErrorKind::Unavailable),
        ("409 Conflict", "BlobArchived", ErrorKind::Exhausted),
        ("409 Conflict", "BlobImmutableDueToPolicy", ErrorKind::Internal),
        ("429 Too Many Requests", "", ErrorKind::Throttled),
        ("500 Internal Server Error", "OperationTimedOut", ErrorKind::Unavailable),
        ("501 Not Implemented", "", ErrorKind::Internal),
        ("502 Bad Gateway", "", ErrorKind::Unavailable),
        ("503 Service Unavailable", "ServerBusy", ErrorKind::Throttled),
        ("302 Found", "", ErrorKind::Internal),
    ];
    for place in [GCS, AZURE] {
        let (case, requests) = (Arc::new(AtomicUsize::new(0)), Arc::new(AtomicUsize::new(0)));
        let (current, counted) = (case.clone(), requests.clone());
        let store = store(place, move |_| {
            counted.fetch_add(1, Ordering::SeqCst);
            let (status, code, _) = CASES[current.load(Ordering::SeqCst)];
            error_response(status, "Retry-After: 7\r\nLocation: /elsewhere\r\n", code)
        });
        for (position, (status, _, kind)) in CASES.into_iter().enumerate() {
            case.store(position, Ordering::SeqCst);
            let errors = [
                store.check("").await.unwrap_err(),
                store.put(&key("a"), Bytes::from_static(b"x")).await.unwrap_err(),
                store.put_if_absent(&key("a"), Bytes::new()).await.unwrap_err(),
                store.get(&key("a")).await.unwrap_err(),
                store.get_range(&key("a"), 0..1).await.unwrap_err(),
                store.list("a/", None).await.unwrap_err(),
                store.delete(&key("a")).await.unwrap_err(),
            ];
            assert_eq!(requests.swap(0, Ordering::SeqCst), errors.len(), "{place} {status}");
            for error in errors {
                assert_eq!(error.kind(), kind, "{place} {status}: {error}");
                assert_eq!(
                    error.retry_after(),
                    (kind == ErrorKind::Throttled).then_some(Duration::from_secs(7))
                );
                assert!(error.to_string().contains("said so"), "{error}");
            }
        }
    }
}

#[tokio::test]
async fn only_a_conditional_put_sends_its_condition() {
    let gcs = (GCS, "x-goog-if-generation-match: 0", "412 Precondition Failed", "PreconditionFailed");
    for (place, condition, status, code) in
        [gcs, (AZURE, "if-none-match: *", "409 Conflict", "BlobAlreadyExists")]
    {
        let store = store(place, move |request| {
            if request.contains(condition) { error_response(status, "", code) } else { success("") }
        });
        assert_eq!(store.put(&key("a"), Bytes::from_static(b"x")).await, Ok(()));
        assert_eq!(
            store.put_if_absent(&key("a"), Bytes::from_static(b"x")).await.unwrap_err().fault,
            StoreFault::AlreadyExists
        );
    }
}

#[tokio::test]
async fn a_failed_precondition_without_an_object_is_not_taken_for_one() {
    let store = store(GCS, |_| error_response("412 Precondition Failed", "", "PreconditionFailed"));
    assert_eq!(
        store.put_if_absent(&key("a"), Bytes::new()).await.unwrap_err().kind(),
        ErrorKind::Unavailable
    );
}

#[tokio::test]
async fn a_missing_object_is_not_found_and_can_be_deleted() {
    for place in [GCS, AZURE] {
        let store = store(place, |_| error_response("404 Not Found", "", "BlobNotFound"));
        assert!(
            store.get(&key("a")).await.unwrap_err().is_not_found()
                && store.head(&key("a")).await.unwrap_err().is_not_found()
        );
        assert_eq!(store.delete(&key("a")).await, Ok(()));
    }
}

#[tokio::test]
async fn an_incomplete_response_is_never_returned_as_the_object() {
    let store = store(GCS, |request| match request.contains("range: bytes=") {
        true => format!(
            "HTTP/1.1 206 Partial Content\r\n{OBJECT_HEADERS}Content-Range: bytes 0-9/10\r\nContent-Length: \
             4\r\n\r\nfour"
        ),
        false => {
            format!("HTTP/1.1 200 OK\r\n{OBJECT_HEADERS}Content-Length: 9000000000000000\r\n\r\nonly this")
        }
    });
    assert_eq!(store.get(&key("a")).await.unwrap_err().kind(), ErrorKind::Unavailable);
    assert_eq!(store.list("", None).await.unwrap_err().kind(), ErrorKind::Unavailable);
    assert_eq!(
        store.get_range(&key("a"), 0..10).await.unwrap_err().fault,
        StoreFault::ShortRead { want: 10, got: 4 }
    );
    assert_eq!(
        store.get_range(&key("a"), 0..11).await.unwrap_err().fault,
        StoreFault::RangeBeyondEnd { range: 0..11, size: 10 }
    );
}

#[tokio::test]
async fn a_list_continues_after_pages_without_valid_keys() {
    let store = store(GCS, |request| {
        let (name, token) =
            match (request.contains("start-after=a%2f1"), request.contains("continuation-token=second")) {
                (true, _) => ("a/2", ""),
                (false, true) => ("a/1", "<NextContinuationToken>third</NextContinuationToken>"),
                (false, false) => ("a/", "<NextContinuationToken>second</NextContinuationToken>"),
            };
        let object = format!(
            "<Contents><Key>{name}</Key><Size>3</Size><LastModified>2026-03-02T04:00:00Z</LastModified></\
             Contents>"
        );
        success(&format!("<ListBucketResult>{object}{token}</ListBucketResult>"))
    });
    let keys: Vec<_> = list_all(&store, "a/").await.unwrap().into_iter().map(|object| object.key).collect();
    assert_eq!(keys, [key("a/1"), key("a/2")]);
}

#[tokio::test]
async fn a_silent_server_times_out_and_a_closed_port_is_unreachable() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let endpoint = format!("http://{}", listener.local_addr().unwrap());
    let store = store_at(AZURE, &endpoint, Duration::from_millis(100));
    assert_eq!(
        store.put(&key("a"), Bytes::new()).await.unwrap_err().kind(),
        ErrorKind::Unknown,
        "the outcome of the write is unknown"
    );
    assert_eq!(store.get(&key("a")).await.unwrap_err().kind(), ErrorKind::Unavailable);
    drop(listener);
    let error = store_at(GCS, &endpoint, Duration::from_secs(60)).get(&key("a")).await.unwrap_err();
    assert!(
        matches!(&error.fault, StoreFault::Unreachable { place, .. } if place.contains(&endpoint)),
        "{error}"
    );
}
