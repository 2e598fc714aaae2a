//! Manifests that reference another namespace's data or rows that do not exist. Reads fail with a corruption
//! error that names the object, and the process keeps running.

use siltstone_core::ErrorKind;
use siltstone_format::manifest::{Manifest, NamespaceManifest, SmallMap};
use siltstone_metadata_client::MetadataClient;
use siltstone_query::Expr;
use siltstone_runtime::read::LiveRows;
use siltstone_search::query::{Order, search};
use siltstone_search::view::{ViewConfig, Views};
use siltstone_testkit_system::{TestCluster, TestIndexer, line};
use std::sync::Arc;

/// Starts an indexer with two namespaces whose rows are in a batch.
async fn start(cluster: &TestCluster) -> TestIndexer {
    let indexer = cluster.start().await;
    indexer.write(["shop", "bank"].map(line)).await;
    indexer
}

/// The errors for the shop under a damaged manifest, with warm and with cold caches.
async fn errors_after(
    cluster: &TestCluster,
    indexer: &TestIndexer,
    damage: impl Fn(&mut NamespaceManifest, &NamespaceManifest),
) -> [String; 2] {
    let sound = cluster.group.manifest();
    let [shop, bank] = ["shop", "bank"].map(|name| sound.namespace_by_name(name).unwrap().clone());
    let mut damaged = NamespaceManifest::clone(&shop);
    damage(&mut damaged, &bank);
    let mut manifest = sound.clone();
    manifest.namespaces.insert_mut(shop.id, Arc::new(damaged));
    let live = Arc::new(LiveRows::new(1 << 20));
    let cold = Views::new(ViewConfig::default(), cluster.group.clone(), cluster.store.clone(), live);
    // Load the bank's valid data into memory.
    let view = indexer.views().open_at(&sound, &["shop".to_owned(), "bank".to_owned()]);
    let warm = move || search(&view.namespaces, &Expr::All.into(), Order::Newest, 2).map(drop);
    tokio::task::spawn_blocking(warm).await.unwrap().unwrap();
    [error_of(indexer.views(), &manifest).await, error_of(&cold, &manifest).await]
}

async fn error_of(views: &Views, manifest: &Manifest) -> String {
    let read = async {
        let view = views.open_at(manifest, &["shop".to_owned()]);
        // Segments are opened when they are searched.
        tokio::task::spawn_blocking(move || search(&view.namespaces, &Expr::All.into(), Order::Newest, 1))
            .await
            .unwrap()
    };
    let Err(error) = read.await else { panic!("a damaged view is searched") };
    assert_eq!(error.kind(), ErrorKind::Corrupt, "{error}");
    error.to_string()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rows_of_another_namespace_are_reported_as_corruption() {
    let cluster = TestCluster::default();
    let indexer = start(&cluster).await;
    for text in errors_after(&cluster, &indexer, |shop, bank| shop.chunks = bank.chunks.clone()).await {
        assert!(
            text.starts_with("NS-1: failed to read a slice of batch ") && text.contains(" of v1/"),
            "{text}"
        );
    }
    indexer.compact().await;
    for text in errors_after(&cluster, &indexer, |shop, bank| shop.segments = bank.segments.clone()).await {
        assert!(text.starts_with("NS-1: failed to read segment "), "{text}");
    }
    let only_packs = |shop: &mut NamespaceManifest, bank: &NamespaceManifest| {
        shop.packs = bank.packs.clone();
        shop.segments = SmallMap::default();
    };
    for text in errors_after(&cluster, &indexer, only_packs).await {
        assert!(text.starts_with("NS-1: failed to read pack "), "{text}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn slice_inconsistent_with_its_record_is_corruption() {
    let cluster = TestCluster::default();
    let indexer = start(&cluster).await;
    for (first_offset, rows) in [(0, 2), (2_048, 1), (u16::MAX, 1)] {
        let damage = |shop: &mut NamespaceManifest, _: &NamespaceManifest| {
            let (&id, chunk) = shop.chunks.iter().next().unwrap();
            let mut chunk = chunk.as_ref().clone();
            chunk.slices = chunk
                .slices
                .iter()
                .map(|slice| siltstone_format::manifest::SliceRef { first_offset, rows, ..*slice })
                .collect();
            shop.chunks.insert_mut(id, Arc::new(chunk));
        };
        for text in errors_after(&cluster, &indexer, damage).await {
            assert!(text.starts_with("RA-1: failed to read a slice of batch "), "{text}");
        }
    }
}
