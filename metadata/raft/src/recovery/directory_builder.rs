//! Makes a member's directory so that it is whole or counts as unfinished, wherever it breaks off.
//!
//! A file says that the directory is unfinished; it is written first and removed last, and no member starts while it is there. It holds the number of
//! the attempt. Whoever claims an object store for the new group does so under that number, so an attempt that broke off after its claim is known
//! when it is repeated, and simply goes on.
//!
//! ```text
//! unfinished ─► what the directory is to hold (`first_member`) ─► the claim ─► unfinished goes
//! ```
//! What is deliberately not here: the claim, and who else might use the directory (`siltstone_disk::lock_dir`).

use super::first_member::{DirectoryError, check_empty, failed};
use crate::error::StartError;
use crate::storage::{LOG_DIR, MEMBER_FILE, SNAPSHOT_DIR};
use siltstone_disk::{Disk, create_dir_durable};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Says that a directory is being made, or was not finished.
const UNFINISHED_FILE: &str = "unfinished";
const UNFINISHED_TEXT: &str = "a metadata member's directory that is being made; if nobody is making it, run the same command again\nattempt ";

/// A directory that is being made.
pub struct DirectoryBuilder {
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) dir: PathBuf,
    number: u64,
}

/// Looks at a directory that is to be made: empty or not there, or with what an earlier attempt left. Returns that one's number, where it noted one.
/// Changes nothing.
///
/// # Errors
/// [`DirectoryError::NotEmpty`] where it holds anything else.
pub fn earlier_attempt(disk: &dyn Disk, dir: &Path) -> Result<Option<u64>, DirectoryError> {
    match disk.stat(&dir.join(UNFINISHED_FILE)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => check_empty(disk, dir).map(|()| None),
        Err(error) => Err(failed("look into", dir)(error)),
        Ok(_) => {
            check_left(disk, dir)?;
            read(disk, dir).map_err(failed("read what is unfinished in", dir))
        }
    }
}

impl DirectoryBuilder {
    /// Begins to make a directory, or goes on with one that an earlier attempt left: under that one's number, or this one where there is none. Blocks
    /// on the disk.
    pub fn begin(disk: Arc<dyn Disk>, dir: &Path, number: u64) -> Result<Self, DirectoryError> {
        let number = earlier_attempt(disk.as_ref(), dir)?.unwrap_or(number);
        note(disk.as_ref(), dir, number).map_err(failed("begin the directory", dir))?;
        remove_left(disk.as_ref(), dir).map_err(failed("remove what an earlier attempt left in", dir))?;
        Ok(Self { disk, dir: dir.to_owned(), number })
    }

    /// Its number: that of the first attempt at this directory.
    #[must_use]
    pub const fn number(&self) -> u64 {
        self.number
    }

    /// Finishes the directory: a member starts on it from now on. Blocks on the disk.
    pub fn finish(self) -> Result<(), DirectoryError> {
        let finished = self.disk.remove_file(&self.dir.join(UNFINISHED_FILE)).and_then(|()| self.disk.sync_dir(&self.dir));
        finished.map_err(failed("finish the directory", &self.dir))
    }
}

/// That a directory was not left unfinished.
pub(crate) fn check_finished(disk: &dyn Disk, dir: &Path) -> Result<(), StartError> {
    match disk.stat(&dir.join(UNFINISHED_FILE)) {
        Ok(_) => Err(StartError::Unfinished { path: dir.to_owned() }),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(StartError::io("look into", dir, error)),
    }
}

/// That an unfinished directory holds nothing but what attempts write. A member that started on it once has left a mark of its own.
fn check_left(disk: &dyn Disk, dir: &Path) -> Result<(), DirectoryError> {
    let member_temporary = format!("{MEMBER_FILE}.tmp");
    let ours = ["LOCK", "lost+found", UNFINISHED_FILE, LOG_DIR, SNAPSHOT_DIR, MEMBER_FILE, &member_temporary];
    let entries = disk.list_dir(dir).map_err(failed("list", dir))?;
    match entries.into_iter().find(|entry| !ours.contains(&entry.name.as_str())) {
        Some(entry) => Err(DirectoryError::NotEmpty { path: dir.to_owned(), found: entry.name }),
        None => Ok(()),
    }
}

/// Writes the number, durably. What is under way is noted again: after an error nobody knows what the disk holds.
fn note(disk: &dyn Disk, dir: &Path, number: u64) -> io::Result<()> {
    create_dir_durable(disk, dir)?;
    let path = dir.join(UNFINISHED_FILE);
    let file = match disk.create_new(&path) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => disk.open(&path)?,
        created => created?,
    };
    let text = format!("{UNFINISHED_TEXT}{number:016x}\n");
    file.write_all_at(text.as_bytes(), 0)?;
    file.set_len(text.len() as u64)?;
    file.sync_data()?;
    disk.sync_dir(dir)
}

/// The number that was noted; `None` where the file was not written to its end, and so nothing was claimed under its number.
fn read(disk: &dyn Disk, dir: &Path) -> io::Result<Option<u64>> {
    let file = disk.open_read(&dir.join(UNFINISHED_FILE))?;
    let wanted = UNFINISHED_TEXT.len() + 17;
    if file.len()? != wanted as u64 {
        return Ok(None);
    }
    let text = String::from_utf8(file.read_exact_at(0, wanted)?).unwrap_or_default();
    let number = text.strip_prefix(UNFINISHED_TEXT).and_then(|rest| rest.strip_suffix('\n'));
    Ok(number.and_then(|number| u64::from_str_radix(number, 16).ok()))
}

fn remove_left(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
    for name in [LOG_DIR, SNAPSHOT_DIR] {
        let inner = dir.join(name);
        let files = match disk.list_dir(&inner) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            files => files?,
        };
        for file in files {
            disk.remove_file(&inner.join(file.name))?;
        }
        disk.sync_dir(&inner)?;
    }
    match disk.remove_file(&dir.join(MEMBER_FILE)) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}
