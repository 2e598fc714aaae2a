//! Inspects the objects that readers suspect, reports their damage, and passes them on to the other indexers,
//! one of which rebuilds what can be rebuilt.
//!
//! Not handled here: rebuilding (`siltstone-jobs`, `merge`) and deleting lost entries (`siltstone-search`).

use crate::Runtime;
use crate::cluster::{Cluster, PeerMethod};
use crate::peer_handler::serve_with;
use crate::read::ObjectDamage;
use bytes::Bytes;
use futures::future::join_all;
use siltstone_format::manifest::Manifest;
use siltstone_store::ObjectKey;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::{Instant, sleep_until, timeout};

/// A damaged object is inspected again, because it may have been restored. This must be shorter than the time
/// for which a problem is listed.
const DAMAGED_INTERVAL: Duration = Duration::from_secs(120);

/// An intact object is not inspected again for this long, even if reads of it keep failing.
const INTACT_INTERVAL: Duration = Duration::from_secs(30);

const PEER_TIMEOUT: Duration = Duration::from_secs(5);

/// The number of namespaces that a problem names.
const NAMES_MAX: usize = 5;

struct Inspection {
    damage: ObjectDamage,
    valid_until: Instant,
}

/// Returns the monitor of a process, which runs until it is dropped.
pub fn monitor(runtime: &Runtime) -> impl Future<Output = ()> + use<> {
    let readers = runtime.readers.clone();
    let metadata = runtime.metadata.clone();
    let memory = runtime.memory.clone();
    let cluster = runtime.cluster.clone();
    let problems = runtime.problems.clone();
    serve_with(&cluster, PeerMethod::SuspectObject, readers.damaged(), |damaged, key| async move {
        damaged.suspect(&String::from_utf8_lossy(&key));
        Ok(Bytes::new())
    });
    async move {
        let mut known = BTreeMap::<ObjectKey, Inspection>::new();
        loop {
            let now = Instant::now();
            known.retain(|_, last| last.valid_until > now || last.damage.cause.is_some());
            let mut due = readers.damaged().take_suspects();
            due.extend(known.keys().cloned());
            due.retain(|key| known.get(key).is_none_or(|last| last.valid_until <= now));
            for key in due {
                let manifest = metadata.manifest();
                let damage = match readers.inspect(&*metadata, &memory, &manifest, &key).await {
                    Ok(damage) => damage,
                    Err(error) => {
                        tracing::warn!(%key, %error, "failed to inspect an object");
                        known.remove(&key).map(|last| last.damage).unwrap_or_default()
                    }
                };
                let problem = describe(&manifest, &key, &damage);
                let interval = if problem.is_some() { DAMAGED_INTERVAL } else { INTACT_INTERVAL };
                known.insert(key.clone(), Inspection { damage, valid_until: Instant::now() + interval });
                readers.damaged().confirm(known.values().map(|last| &last.damage));
                if let Some(problem) = problem {
                    problems.note(&problem);
                    notify_peers(&cluster, &key).await;
                }
            }
            let next = known.values().map(|last| last.valid_until).min();
            tokio::select! {
                () = readers.damaged().suspected() => {}
                () = sleep_until(next.unwrap_or(now)), if next.is_some() => {}
            }
        }
    }
}

/// A peer that misses this is notified after the next inspection.
async fn notify_peers(cluster: &Cluster, key: &ObjectKey) {
    let mut peers = cluster.roster();
    peers.retain(|(member, _)| !cluster.is_me(member));
    let mut calls = Vec::new();
    for (peer, _) in &peers {
        calls.push(cluster.call(peer, PeerMethod::SuspectObject, key.to_string().into()));
    }
    let _ = timeout(PEER_TIMEOUT, join_all(calls)).await;
}

fn describe(manifest: &Manifest, key: &ObjectKey, damage: &ObjectDamage) -> Option<String> {
    let cause = damage.cause.as_ref()?;
    let lost = damage.namespaces.iter().filter(|(_, own)| own.has_lost_rows());
    let mut losses = Vec::from_iter(
        lost.filter_map(|(id, own)| Some(format!("{} in {}", own.entries, manifest.namespace(*id)?.name))),
    );
    if losses.is_empty() {
        return Some(format!("object {key} is damaged, and is being replaced without loss: {cause}"));
    }
    if losses.len() > NAMES_MAX {
        let others = losses.split_off(NAMES_MAX).len();
        losses.push(format!("and others in {others} more namespaces"));
    }
    Some(format!(
        "object {key} is damaged, and entries cannot be read ({}): {cause}; restore the object from a copy, \
         or give them up with `siltstone delete damaged {key}`",
        losses.join(", ")
    ))
}
