//! Snapshot files and the pointer to the newest.
//!
//! A snapshot is written under a temporary name, synced and renamed, and its directory is synced. Then the
//! pointer is written to the log. Only then may Raft purge and older files be removed (WA-1). So the pointer
//! always refers to a complete file, and anything else is corruption.

use super::directory::{LOG_DIR, SNAPSHOT_DIR, read_file};
use super::encoding::{SnapshotPointer, decode_snapshot_file, encode_snapshot_file};
use crate::blocking::BlockingMode;
use crate::error::StartError;
use crate::types::{SnapshotBytes, SnapshotMeta};
use bytes::Bytes;
use siltstone_disk::{Disk, create_dir_durable};
use siltstone_machine::Machine;
use siltstone_wal::{Slot, Wal};
use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::sync::{Mutex, oneshot};

const SUFFIX: &str = ".snapshot";
const TEMPORARY_SUFFIX: &str = ".snapshot.tmp";

/// The member's snapshots. Clones share them.
#[derive(Clone)]
pub(crate) struct SnapshotStore {
    files: Arc<SnapshotFiles>,
    wal: Arc<Wal>,
    blocking: BlockingMode,
    /// The newest snapshot.
    current: Arc<parking_lot::Mutex<Option<(SnapshotMeta, PathBuf)>>>,
    /// Serializes writes, because a build and an install can overlap. Readers do not take it.
    writing: Arc<Mutex<()>>,
}

/// The snapshot directory. All methods perform blocking I/O.
struct SnapshotFiles {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    /// Makes this process's file names unique.
    counter: AtomicU64,
}

impl SnapshotStore {
    /// Opens the directory and loads the newest snapshot. Fails if its command version exceeds `version_max`.
    /// Performs blocking I/O.
    pub(crate) fn open(
        disk: Arc<dyn Disk>,
        dir: PathBuf,
        wal: Arc<Wal>,
        blocking: BlockingMode,
        version_max: u16,
    ) -> Result<(Self, Option<LoadedSnapshot>), StartError> {
        create_dir_durable(disk.as_ref(), &dir)
            .map_err(|error| StartError::io("create snapshot directory", &dir, error))?;
        let files = Arc::new(SnapshotFiles { disk, dir: dir.clone(), counter: AtomicU64::new(0) });
        let purged = wal.purged().map(|(purged, _)| purged);
        let newest = read_newest(files.disk.as_ref(), &dir, wal.get(Slot::Snapshot), purged, version_max)?;
        files.remove_others(newest.as_ref().map(|(file, _)| file.as_str()))?;
        let current = newest.as_ref().map(|(file, newest)| (newest.meta.clone(), dir.join(file)));
        let store = Self { files, wal, blocking, current: Arc::new(current.into()), writing: Arc::default() };
        Ok((store, newest.map(|(_, newest)| newest)))
    }

    /// Saves a snapshot durably, unless a newer one exists.
    pub(crate) async fn keep(&self, meta: &SnapshotMeta, content: SnapshotBytes) -> io::Result<()> {
        let _writing = self.writing.lock().await;
        if self.current.lock().as_ref().is_some_and(|(newest, _)| newest.last_log_id > meta.last_log_id) {
            return Ok(());
        }
        let (files, kept) = (self.files.clone(), meta.clone());
        let (path, pointer) = self.blocking.run(move || files.write(&kept, &content)).await??;
        let pointer = pointer.encode().map_err(io::Error::other)?;
        let (sender, durable) = oneshot::channel();
        // The receiver is only dropped when this member is shutting down.
        let done = Box::new(move |outcome| drop(sender.send(outcome)));
        self.wal.set(Slot::Snapshot, pointer, Some(done)).map_err(io::Error::other)?;
        durable.await.map_err(io::Error::other)?.map_err(io::Error::other)?;
        let replaced = self.current.lock().replace((meta.clone(), path));
        if let Some((_, replaced)) = replaced {
            let files = self.files.clone();
            self.blocking.run(move || files.disk.remove_file(&replaced)).await??;
        }
        Ok(())
    }

    /// Reads the newest snapshot.
    pub(crate) async fn read_current(&self) -> io::Result<Option<(SnapshotMeta, SnapshotBytes)>> {
        let newest = || self.current.lock().as_ref().map(|(_, path)| path.clone());
        let Some(mut path) = newest() else { return Ok(None) };
        let bytes = loop {
            let (files, reading) = (self.files.clone(), path.clone());
            let bytes = self.blocking.run(move || read_file(files.disk.as_ref(), &reading)).await?;
            match (bytes, newest()) {
                (Ok(bytes), _) => break bytes,
                // The file was replaced and removed before it could be opened.
                (Err(_), Some(newer)) if newer != path => path = newer,
                (Err(error), _) => return Err(error),
            }
        };
        decode_snapshot_file(&bytes)
            .map(Some)
            .map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
    }
}

/// A snapshot loaded from disk.
pub(crate) struct LoadedSnapshot {
    pub(crate) meta: SnapshotMeta,
    pub(crate) machine: Machine,
    /// The newest command version in the log that the snapshot covers.
    pub(crate) command_version: u16,
    /// The ids of removed members.
    pub(crate) removed: Arc<BTreeSet<u64>>,
}

/// Loads the snapshot that the log's pointer refers to, if any, and returns it with its file name. Fails if
/// its command version exceeds `version_max`. Read-only.
pub(crate) fn read_newest(
    disk: &dyn Disk,
    dir: &Path,
    pointer: Option<Bytes>,
    purged: Option<u64>,
    version_max: u16,
) -> Result<Option<(String, LoadedSnapshot)>, StartError> {
    let lost = |what| StartError::Lost { path: dir.to_owned(), what };
    let Some(pointer) = pointer else {
        return if purged.is_some() {
            Err(lost("the log was purged, but it has no snapshot pointer"))
        } else {
            Ok(None)
        };
    };
    let pointer =
        SnapshotPointer::decode(&pointer).map_err(StartError::record(&dir.with_file_name(LOG_DIR)))?;
    if purged.is_some_and(|purged| pointer.last_index.is_none_or(|last| last < purged)) {
        return Err(lost("the log was purged past its snapshot"));
    }
    let path = dir.join(&pointer.file);
    let bytes = read_file(disk, &path).map_err(|error| StartError::io("read snapshot file", &path, error))?;
    if bytes.len() as u64 != pointer.len {
        return Err(StartError::Lost {
            path,
            what: "the length of this snapshot differs from the one recorded in the log",
        });
    }
    let (meta, SnapshotBytes { machine, command_version, removed }) =
        decode_snapshot_file(&bytes).map_err(StartError::record(&path))?;
    if command_version > version_max {
        return Err(StartError::Newer {
            version: command_version,
            version_max,
            place: path.display().to_string(),
        });
    }
    let machine =
        Machine::restore(&machine).map_err(|source| StartError::Machine { path: path.clone(), source })?;
    Ok(Some((pointer.file, LoadedSnapshot { meta, machine, command_version, removed })))
}

/// Durably writes the first snapshot of a new directory, and returns the pointer to store in the log.
pub(crate) fn write_first(
    disk: Arc<dyn Disk>,
    dir: &Path,
    meta: &SnapshotMeta,
    content: &SnapshotBytes,
) -> io::Result<SnapshotPointer> {
    create_dir_durable(disk.as_ref(), dir)?;
    let files = SnapshotFiles { disk, dir: dir.to_owned(), counter: AtomicU64::new(0) };
    files.write(meta, content).map(|(_, pointer)| pointer)
}

impl SnapshotFiles {
    /// Durably writes a snapshot to a new file.
    fn write(&self, meta: &SnapshotMeta, content: &SnapshotBytes) -> io::Result<(PathBuf, SnapshotPointer)> {
        let bytes = encode_snapshot_file(meta, content).map_err(io::Error::other)?;
        let name = self.unused_name(meta)?;
        let (temporary, path) =
            (self.dir.join(format!("{name}{TEMPORARY_SUFFIX}")), self.dir.join(format!("{name}{SUFFIX}")));
        let file = self.disk.create_new(&temporary)?;
        file.write_all_at(&bytes, 0)?;
        file.sync_data()?;
        self.disk.rename_no_replace(&temporary, &path)?;
        self.disk.sync_dir(&self.dir)?;
        let last_index = meta.last_log_id.map(|log_id| log_id.index);
        Ok((path, SnapshotPointer { file: format!("{name}{SUFFIX}"), len: bytes.len() as u64, last_index }))
    }

    fn unused_name(&self, meta: &SnapshotMeta) -> io::Result<String> {
        let last =
            meta.last_log_id.map_or_else(|| "none".to_owned(), |log_id| format!("{:016x}", log_id.index));
        loop {
            let name = format!("{last}-{}", self.counter.fetch_add(1, Ordering::Relaxed));
            match self.disk.stat(&self.dir.join(format!("{name}{SUFFIX}"))) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(name),
                Err(error) => return Err(error),
                Ok(_) => {}
            }
        }
    }

    /// Removes unreferenced files: incomplete ones, and old ones left by a crash.
    fn remove_others(&self, keep: Option<&str>) -> Result<(), StartError> {
        let entries = self
            .disk
            .list_dir(&self.dir)
            .map_err(|error| StartError::io("list snapshot directory", &self.dir, error))?;
        for entry in entries {
            let is_ours = entry.name.ends_with(SUFFIX) || entry.name.ends_with(TEMPORARY_SUFFIX);
            if is_ours && Some(entry.name.as_str()) != keep {
                let path = self.dir.join(&entry.name);
                self.disk
                    .remove_file(&path)
                    .map_err(|error| StartError::io("remove old snapshot file", &path, error))?;
            }
        }
        Ok(())
    }
}

/// Returns whether a member's directory has snapshots.
pub(crate) fn has_snapshots(disk: &dyn Disk, dir: &Path) -> Result<bool, StartError> {
    let dir = dir.join(SNAPSHOT_DIR);
    match disk.list_dir(&dir) {
        Ok(entries) => Ok(entries.iter().any(|entry| entry.name.ends_with(SUFFIX))),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        Err(error) => Err(StartError::io("list snapshot directory", &dir, error)),
    }
}
