//! Streams that go on while they are read: standard input, and a file that is written. They tell the reader when nothing comes, so that it gives what
//! it has.

use super::patience::Stop;
use siltstone_import::Pause;
use std::fs::{File, Metadata};
use std::io::{self, Read, Seek};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, sync_channel};
use std::time::{Duration, Instant};

/// How often it is looked whether something came.
const LOOK: Duration = Duration::from_millis(50);

/// After so long without anything the reader gives what is complete; and also while lines come without a pause.
const SHORT: Duration = Duration::from_millis(150);

/// After so long the last entry gets no more lines.
const LONG: Duration = Duration::from_millis(450);

/// Whoever still writes to a file that rotation renamed has so long to go over to the new one.
const RENAMED: Duration = Duration::from_secs(5);

/// How long a stream may go on once the import is to stop: what is in the pipe was written.
const LAST_WORDS: Duration = Duration::from_secs(1);

/// So many bytes before the place of reading tell whether a file is still the one that was read.
const RECENT_BYTES: usize = 1 << 10;

/// Knows when to tell a pause.
struct Pauses {
    /// When something came last.
    came_at: Instant,
    told_at: Instant,
    /// What the reader has not been told yet: that it may give what it has, and that the last entry is whole.
    has_new: bool,
    has_last: bool,
}

impl Pauses {
    fn new() -> Self {
        let now = Instant::now();
        Self { came_at: now, told_at: now, has_new: false, has_last: false }
    }

    fn came(&mut self) {
        (self.has_new, self.has_last, self.came_at) = (true, true, Instant::now());
    }

    /// Whether it is time for a pause although more may be there.
    fn due(&mut self) -> Option<Pause> {
        (self.has_new && self.told_at.elapsed() >= SHORT).then(|| self.short())
    }

    fn short(&mut self) -> Pause {
        (self.has_new, self.told_at) = (false, Instant::now());
        Pause::Short
    }

    /// Which pause it is now that nothing came.
    fn quiet(&mut self) -> Option<Pause> {
        let quiet = self.came_at.elapsed();
        if self.has_new && quiet >= SHORT {
            return Some(self.short());
        }
        if self.has_last && quiet >= LONG {
            (self.has_new, self.has_last) = (false, false);
            return Some(Pause::Long);
        }
        None
    }
}

/// Standard input. A thread waits for it, so that the reader need not.
pub(super) struct Piped {
    chunks: Receiver<io::Result<Vec<u8>>>,
    chunk: Vec<u8>,
    at: usize,
    pauses: Pauses,
    stop: Stop,
    stopped_at: Option<Instant>,
}

impl Piped {
    pub(super) fn stdin(stop: Stop) -> Self {
        const CHUNK_BYTES: usize = 128 << 10;
        let (sender, chunks) = sync_channel(4);
        // Not one of the runtime's threads: those are waited for at the end, and this one may wait for ever.
        std::thread::spawn(move || {
            let mut stdin = io::stdin().lock();
            loop {
                let mut chunk = vec![0; CHUNK_BYTES];
                let read = match stdin.read(&mut chunk) {
                    Ok(0) => return,
                    Ok(read) => Ok(read),
                    Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                    Err(error) => Err(error),
                };
                chunk.truncate(*read.as_ref().unwrap_or(&0));
                if sender.send(read.map(|_| chunk)).is_err() {
                    return;
                }
            }
        });
        Self { chunks, chunk: Vec::new(), at: 0, pauses: Pauses::new(), stop, stopped_at: None }
    }

    fn is_over(&mut self) -> bool {
        self.stop.is_set() && self.stopped_at.get_or_insert_with(Instant::now).elapsed() >= LAST_WORDS
    }
}

impl Read for Piped {
    fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
        while self.at == self.chunk.len() {
            match self.chunks.recv_timeout(LOOK) {
                Ok(chunk) => (self.chunk, self.at) = (chunk?, 0),
                Err(RecvTimeoutError::Disconnected) => return Ok(0),
                Err(RecvTimeoutError::Timeout) if self.stop.is_set() && self.pauses.came_at.elapsed() >= SHORT => {
                    self.stop.leave();
                    return Ok(0);
                }
                Err(RecvTimeoutError::Timeout) => {
                    if let Some(pause) = self.pauses.quiet() {
                        return Err(pause.into());
                    }
                }
            }
        }
        if self.is_over() {
            self.stop.leave();
            return Ok(0);
        }
        if let Some(pause) = self.pauses.due() {
            return Err(pause.into());
        }
        let len = to.len().min(self.chunk.len() - self.at);
        to[..len].copy_from_slice(&self.chunk[self.at..self.at + len]);
        self.at += len;
        self.pauses.came();
        Ok(len)
    }
}

/// A file that is still written, until another one has its name.
pub(super) struct Tail {
    file: File,
    path: PathBuf,
    /// Its device and number.
    id: (u64, u64),
    /// Where it is read on, and what stood before that.
    offset: u64,
    recent: Vec<u8>,
    /// It was cut and begins anew, as `copytruncate` of logrotate does it.
    is_truncated: bool,
    looked_at: Instant,
    /// Set once another file has the name: whoever follows the path goes on there, while this one is read to its end.
    is_replaced: Arc<AtomicBool>,
    pauses: Pauses,
    stop: Stop,
}

impl Tail {
    pub(super) fn new(mut file: File, path: PathBuf, is_replaced: Arc<AtomicBool>, stop: Stop) -> Self {
        let id = file.metadata().map_or((0, 0), |metadata| id_of(&metadata));
        let offset = file.stream_position().unwrap_or(0);
        let mut recent = vec![0; offset.min(RECENT_BYTES as u64) as usize];
        let from = offset - recent.len() as u64;
        // What fails here fails at the first read too, which tells it.
        let _ = file.read_exact_at(&mut recent, from);
        Self { file, path, id, offset, recent, is_truncated: false, looked_at: Instant::now(), is_replaced, pauses: Pauses::new(), stop }
    }

    /// Reads what is new. `None` once the file was cut: its length does not tell that, since it may have been filled again.
    fn read_on(&mut self, to: &mut [u8]) -> io::Result<Option<usize>> {
        let read = self.file.read_at(to, self.offset)?;
        // After the read, so that no byte of the new content passes for the old one's.
        let before = &mut [0; RECENT_BYTES][..self.recent.len()];
        self.is_truncated |= match self.file.read_exact_at(before, self.offset - self.recent.len() as u64) {
            Ok(()) => *before != *self.recent,
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => true,
            Err(error) => return Err(error),
        };
        if self.is_truncated {
            self.is_replaced.store(true, Ordering::Relaxed);
            return Ok(None);
        }
        self.offset += read as u64;
        self.recent.extend_from_slice(&to[read.saturating_sub(RECENT_BYTES)..read]);
        self.recent.drain(..self.recent.len().saturating_sub(RECENT_BYTES));
        Ok(Some(read))
    }

    /// Whether nothing more will come.
    fn is_at_end(&self) -> bool {
        let is_replaced = std::fs::metadata(&self.path).map_or(true, |metadata| id_of(&metadata) != self.id);
        self.is_replaced.store(is_replaced, Ordering::Relaxed);
        is_replaced && self.pauses.came_at.elapsed() >= RENAMED
    }
}

fn id_of(metadata: &Metadata) -> (u64, u64) {
    (metadata.dev(), metadata.ino())
}

impl Read for Tail {
    fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
        loop {
            if self.stop.is_set() {
                return Err(Pause::Last.into());
            }
            if let Some(pause) = self.pauses.due() {
                return Err(pause.into());
            }
            let Some(read) = self.read_on(to)? else { return Ok(0) };
            if read > 0 {
                self.pauses.came();
                return Ok(read);
            }
            if self.looked_at.elapsed() >= SHORT {
                self.looked_at = Instant::now();
                if self.is_at_end() {
                    return Ok(0);
                }
            }
            if let Some(pause) = self.pauses.quiet() {
                return Err(pause.into());
            }
            // The reader has a thread of its own, and nothing tells it that a file has grown.
            std::thread::park_timeout(LOOK);
        }
    }
}
