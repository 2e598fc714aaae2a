//! Resumable logs: a file that grew, was rotated or was compressed since the last import, or a stream with a
//! user-supplied id.
//!
//! The metadata group stores a [`ReadPosition`] for each file. A file is recognized by its path (ignoring
//! rotation suffixes), its first bytes, and the bytes before the position. Not handled here: requests to the
//! group, and files that are identified by their whole content.

mod content;
mod ledger;
mod rejections;

pub use ledger::{BatchEnd, BatchLedger};
pub use rejections::{RejectionCounts, StoredRejections, add_rejection_counts};

use crate::document::{DocumentLayout, DocumentReader};
use crate::error::ImportError;
use crate::input::{
    Compression, FirstReleaseReader, Format, HashProgress, Input, LogLocation, RawReader, SampledStream,
    SourceId, SourceIdentity, SourceMetadata, fault_to_error, hash_content, key_of, open_file,
};
use crate::lines::Lines;
use crate::options::ImportOptions;
use crate::reader::{LineReader, ReadItem};
use crate::source::{ImportSource, LineSourceParts};
use crate::splitter::Splitter;
use content::{ContentAt, LogOrigin, begin_of};
use siltstone_core::SharedSort;
use siltstone_format::manifest::{FileFingerprint, ReadPosition};
use std::cmp::Reverse;
use std::io::{self, Cursor, Read};
use std::path::Path;
use std::sync::Arc;

/// The number of leading bytes that distinguish a file from others with the same name.
pub(crate) const HEAD_BYTES: usize = 1 << 10;

/// How much of a file's start is parsed when resuming further in. The first line of a table holds its column
/// names.
const FIRST_BYTES: usize = 16 << 10;

/// An opened input of either kind.
pub enum AnySource {
    /// A log that can be resumed where an earlier import ended.
    Log(Box<LogSource>),
    /// A source that is read from its start, and identified by its whole content or only for this run.
    Whole(Box<ImportSource>),
}

impl AnySource {
    /// Opens an input. `progress` is called while hashing files that are identified by their whole content.
    ///
    /// # Errors
    /// Fails if the input cannot be opened or read, or has an unsupported format.
    pub fn open(
        input: Input,
        options: &ImportOptions,
        progress: &mut dyn FnMut(HashProgress),
    ) -> Result<Self, ImportError> {
        let is_for_once = matches!(
            input,
            Input::Stdin { id: SourceId::Run(_) } | Input::Stream { id: SourceId::Run(_), .. }
        );
        if is_for_once || options.vectors.is_some() || matches!(input, Input::Copy { .. }) {
            return ImportSource::open(input, options, progress).map(Box::new).map(Self::Whole);
        }
        let name = input.name();
        let mut facts = SourceMetadata { path: None, link: None, reference_ns: options.now_ns };
        let (file, follow, whole) = match input {
            Input::Stdin { id } => {
                return Self::of_stream(name, id, Box::new(io::stdin()), options, progress);
            }
            Input::Stream { id, stream, .. } => return Self::of_stream(name, id, stream, options, progress),
            Input::File(ref path) | Input::Copy { ref path, .. } => {
                (open_file(path, &name, options, &mut facts)?, None, input)
            }
            Input::Growing { path, follow } => {
                (open_file(&path, &name, options, &mut facts)?, Some(follow), Input::File(path))
            }
            Input::Member { ref member, .. } => (member.open(&name, &mut facts)?, None, input),
        };
        let twin =
            file.try_clone().map_err(|error| ImportError::Open { source_name: name.clone(), error })?;
        let SampledStream { compression, format, sample, .. } =
            SampledStream::new(RawReader::new(Box::new(twin), None), &name, options)?;
        if format == Format::Parquet {
            return ImportSource::open(whole, options, progress).map(Box::new).map(Self::Whole);
        }
        let (place, date) = LogLocation::of(facts.path.as_deref().unwrap_or(Path::new(&name)));
        let key = key_of(&place, options);
        let origin = LogOrigin::File { file, follow, compression };
        let mut log = LogSource {
            name,
            facts,
            options: options.clone(),
            key,
            id: None,
            is_member: false,
            date,
            compression,
            format,
            sample,
            origin,
        };
        // Equal text with timestamps is the same log. Without them it may be yesterday's and today's "done",
        // so the archive tells them apart.
        if let Input::Member { member, .. } = whole {
            log.is_member = true;
            if log.date.is_empty()
                && log.first_timestamp_ns().is_none()
                && DocumentLayout::of(&log.sample, options, &log.facts).is_none()
            {
                log.date.clone_from(&member.archive);
            }
        }
        Ok(Self::Log(Box::new(log)))
    }

    fn of_stream(
        name: String,
        id: SourceId,
        stream: Box<dyn Read + Send>,
        options: &ImportOptions,
        progress: &mut dyn FnMut(HashProgress),
    ) -> Result<Self, ImportError> {
        let begun = SampledStream::new(RawReader::new(stream, None), &name, options)?;
        if begun.format == Format::Parquet {
            let input = Input::Stream { name, id, stream: Box::new(begun.into_stream()) };
            return ImportSource::open(input, options, progress).map(Box::new).map(Self::Whole);
        }
        let (SourceId::Given(text) | SourceId::Run(text)) = &id;
        let key = key_of(&LogLocation::Id(text), options);
        let (compression, format, sample) = (begun.compression, begun.format, begun.sample.clone());
        let raw_bytes = begun.raw_bytes.clone();
        let origin = LogOrigin::Stream { stream: Some(Box::new(begun.into_stream())), offset: 0, raw_bytes };
        let (facts, options) =
            (SourceMetadata { path: None, link: None, reference_ns: options.now_ns }, options.clone());
        Ok(Self::Log(Box::new(LogSource {
            name,
            facts,
            options,
            key,
            id: Some(id),
            is_member: false,
            date: String::new(),
            compression,
            format,
            sample,
            origin,
        })))
    }
}

/// A log that may have been read before.
pub struct LogSource {
    name: String,
    facts: SourceMetadata,
    options: ImportOptions,
    key: String,
    /// The id, if this is a stream.
    id: Option<SourceId>,
    /// Whether it comes from an archive.
    is_member: bool,
    /// What distinguishes files with the same name and start: the digits of a rotation date, or the digest of
    /// an archive's name.
    date: String,
    compression: Compression,
    format: Format,
    /// The first bytes of the content.
    sample: Vec<u8>,
    origin: LogOrigin,
}

/// The result of trying to resume a log.
pub enum ResumeOutcome {
    /// Resumed from the known position with this index.
    Known(usize, Box<ImportSource>),
    /// None of the known positions belongs to this log.
    New(Box<LogSource>),
}

impl LogSource {
    /// Returns the key under which the metadata group stores the read position. Rotated and compressed files
    /// share the key of their log.
    #[must_use]
    pub fn key(&self) -> &str {
        &self.key
    }

    /// Returns a name for a new file under this key. Concurrent imports choose the same name.
    #[must_use]
    pub fn file_key(&self, taken: &[&str]) -> String {
        let name = blake3::hash(self.head()).to_hex()[..32].to_owned();
        let numbered = (2..=taken.len() + 2).map(|number| format!("{name}-{number}"));
        std::iter::once(name.clone())
            .chain(numbered)
            .find(|name| !taken.contains(&name.as_str()))
            .unwrap_or(name)
    }

    /// Returns whether the log is identified by a user-supplied id.
    #[must_use]
    pub const fn is_stream(&self) -> bool {
        self.id.is_some()
    }

    fn head(&self) -> &[u8] {
        &self.sample[..self.sample.len().min(HEAD_BYTES)]
    }

    /// Returns the first timestamp found in the first lines.
    #[must_use]
    pub fn first_timestamp_ns(&self) -> Option<i64> {
        self.timestamp_in(&self.sample)
    }

    fn timestamp_in(&self, start: &[u8]) -> Option<i64> {
        let mut reader =
            LineReader::new(self.format, &self.options, &self.facts).with_sample(&self.sample, &self.options);
        let steps = read_text(&mut reader, start);
        steps
            .iter()
            .find_map(|step| if let Some(Ok(made)) = &step.outcome { made.entry.timestamp_ns } else { None })
    }

    /// Resumes from the known position that belongs to this log, if there is one.
    ///
    /// # Errors
    /// Fails if the log cannot be read up to the position, or if a stream differs from the one previously
    /// imported with its id.
    pub fn read_on(
        mut self,
        known: &[(ReadPosition, StoredRejections)],
    ) -> Result<ResumeOutcome, ImportError> {
        let mut fitting: Vec<usize> =
            (0..known.len()).filter(|&index| fits(&known[index].0, &self.sample, &self.date)).collect();
        // Files with the same head are distinguished by the bytes before the position, so the furthest
        // matching position wins.
        fitting.shared_sort_by_key(|&index| {
            Reverse(known[index].1.read_to.map_or(known[index].0.offset, |(offset, _)| offset))
        });
        for &index in &fitting {
            let (position, rejections) = &known[index];
            if let Some((offset, tail)) = rejections.read_to
                && !self
                    .origin
                    .may_have(offset, tail)
                    .map_err(|error| fault_to_error(error, &self.name, 0))?
            {
                continue;
            }
            if let Some(content) = self.content_at(position)? {
                return Ok(ResumeOutcome::Known(index, Box::new(self.source(content, position))));
            }
        }
        if let Some(&index) = fitting.first()
            && self
                .is_earlier_snapshot(&known[index].0)
                .map_err(|error| fault_to_error(error, &self.name, 0))?
        {
            let nothing = ContentAt {
                stream: Box::new(io::empty()),
                before: Vec::new(),
                raw_bytes: Arc::default(),
                raw_bytes_total: Some(0),
            };
            let position = ReadPosition { open_bytes: 0, batch_ends: Vec::new(), ..known[index].0.clone() };
            return Ok(ResumeOutcome::Known(index, Box::new(self.source((nothing, None), &position))));
        }
        Ok(ResumeOutcome::New(Box::new(self)))
    }

    /// Returns whether this is an archive's older copy of a log that was already read further. It ends before
    /// the bytes that identify the position, so a timestamp in the matching head must rule out another log
    /// with the same banner.
    fn is_earlier_snapshot(&self, position: &ReadPosition) -> io::Result<bool> {
        let head = self.sample.get(..position.head.bytes as usize).unwrap_or_default();
        Ok(self.is_member
            && self.timestamp_in(head).is_some()
            && !self.origin.may_have(position.offset, FileFingerprint::default())?)
    }

    /// Reads the log from its start as a new log, to be sent under this producer.
    pub fn read_all(mut self, producer: String) -> Result<ImportSource, ImportError> {
        let position = ReadPosition { producer, ..ReadPosition::default() };
        let content = self
            .content_at(&position)?
            .ok_or_else(|| ImportError::Changed { source_name: self.name.clone() })?;
        Ok(self.source(content, &position))
    }

    /// Reads the log from its start as the first release did, identified by its whole content or its id. Used
    /// with servers that store no positions.
    pub fn read_whole(
        mut self,
        options: &ImportOptions,
        progress: &mut dyn FnMut(HashProgress),
    ) -> Result<ImportSource, ImportError> {
        if let LogOrigin::Stream { stream, .. } = &mut self.origin {
            let stream = stream.take().unwrap_or_else(|| Box::new(io::empty()));
            let id = self.id.unwrap_or_else(|| SourceId::Run(String::new()));
            let mut source =
                ImportSource::open(Input::Stream { name: self.name, id, stream }, options, progress)?;
            source.send_as_released();
            return Ok(source);
        }
        let producer = self.released_producer(progress)?;
        // Such a server may already have any of the batches.
        let position = self.released_position(producer, u64::MAX, 0)?;
        let content = self
            .content_at(&position)?
            .ok_or_else(|| ImportError::Changed { source_name: self.name.clone() })?;
        Ok(self.source(content, &position))
    }

    /// Returns the producer name that the first release, which stored no positions, used for this log. This
    /// hashes the whole file.
    pub fn released_producer(
        &mut self,
        progress: &mut dyn FnMut(HashProgress),
    ) -> Result<String, ImportError> {
        let identity = match (&self.id, &mut self.origin) {
            (Some(id), _) => SourceIdentity::Id(id.clone()),
            (None, LogOrigin::File { file, .. }) => SourceIdentity::Content(
                hash_content(file, progress).map_err(|error| fault_to_error(error, &self.name, 0))?,
            ),
            (None, LogOrigin::Stream { .. }) => SourceIdentity::Id(SourceId::Run(String::new())),
        };
        Ok(FirstReleaseReader::new(&self.options, &self.name, &self.sample).producer(&identity))
    }

    /// Reconstructs the first release's read position, from which the log can be resumed. `newest` is the
    /// highest sequence number that the server accepted from that producer; it accepted all up to `settled`.
    pub fn released_position(
        &mut self,
        producer: String,
        newest: u64,
        settled: u64,
    ) -> Result<ReadPosition, ImportError> {
        let count = |sequence: u64| usize::try_from(sequence).unwrap_or(usize::MAX);
        let released = FirstReleaseReader::new(&self.options, &self.name, &self.sample);
        let ends = self
            .origin
            .released_ends(&released, count(newest), count(settled))
            .map_err(|error| fault_to_error(error, &self.name, 0))?;
        let settled = count(settled).min(ends.len());
        let last = settled.checked_sub(1).map(|last| ends[last]);
        Ok(ReadPosition {
            producer,
            date: self.date.clone(),
            head: FileFingerprint::of(self.head()),
            sequence: settled as u64,
            offset: last.map_or(0, |end| end.offset),
            lines: last.map_or(0, |end| end.lines),
            open_bytes: last.map_or(0, |end| end.open_bytes),
            entries: last.map_or(0, |end| end.entries),
            batch_ends: ends[settled..].iter().map(|end| end.offset).collect(),
            ..ReadPosition::default()
        })
    }

    /// Returns the content after a position, or all of it for a document.
    fn content_at(
        &mut self,
        position: &ReadPosition,
    ) -> Result<Option<(ContentAt, Option<DocumentLayout>)>, ImportError> {
        let layout =
            DocumentLayout::of(&self.sample, &self.options, &self.facts).filter(|_| self.origin.has_start());
        let content =
            if layout.is_some() { self.origin.start_if_at(position) } else { self.origin.at(position) };
        Ok(content.map_err(|error| fault_to_error(error, &self.name, 0))?.map(|content| (content, layout)))
    }

    fn source(
        self,
        (content, layout): (ContentAt, Option<DocumentLayout>),
        position: &ReadPosition,
    ) -> ImportSource {
        let Self { name, facts, options, date, compression, format, sample, .. } = self;
        let ContentAt { stream, before, raw_bytes, raw_bytes_total } = content;
        let mut reader = LineReader::new(format, &options, &facts);
        let lines = if let Some(layout) = layout {
            Splitter::Document(Box::new(DocumentReader::new(stream, layout, position, &options, &facts)))
        } else {
            reader = reader.with_sample(&sample, &options);
            let begin = begin_of(position);
            // An unterminated line precedes the position and is read again.
            let (before, open) =
                before.split_at(before.len().saturating_sub((begin.offset - begin.stream_offset()) as usize));
            if before.len() as u64 == begin.stream_offset() {
                read_text(&mut reader, before);
            } else {
                read_text(&mut reader, &sample[..sample.len().min(FIRST_BYTES)]);
                read_text(
                    &mut reader,
                    &before[memchr::memchr(b'\n', before).map_or(before.len(), |at| at + 1)..],
                );
            }
            Splitter::Lines(Lines::from(Box::new(Cursor::new(open.to_vec()).chain(stream)), begin, before))
        };
        let mut head = sample;
        head.truncate(HEAD_BYTES);
        let position = ReadPosition { date, ..position.clone() };
        let parts = LineSourceParts {
            name,
            compression,
            format,
            raw_bytes,
            raw_bytes_total,
            lines,
            reader,
            head,
            position,
        };
        ImportSource::of_lines(parts).with_file_path(&options)
    }
}

/// Returns whether a position may belong to a log that starts with `sample`. A rotated file keeps the date in
/// its name.
fn fits(position: &ReadPosition, sample: &[u8], date: &str) -> bool {
    let FileFingerprint { bytes, .. } = position.head;
    let is_dated_alike = position.date.is_empty() || position.date == date;
    is_dated_alike
        && bytes > 0
        && sample.get(..bytes as usize).is_some_and(|head| FileFingerprint::of(head) == position.head)
}

/// Parses the complete lines of a text.
fn read_text(reader: &mut LineReader, text: &[u8]) -> Vec<ReadItem> {
    let mut steps = Vec::new();
    let mut lines = Lines::new(&text[..memchr::memrchr(b'\n', text).map_or(0, |at| at + 1)]);
    while let Ok(Some((line, place))) = lines.next() {
        reader.take(&line, place);
        steps.extend(reader.steps());
    }
    reader.finish();
    steps.extend(reader.steps());
    steps
}

#[cfg(test)]
#[path = "log_test.rs"]
mod tests;
