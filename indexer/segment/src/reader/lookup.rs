//! What a footer and a few pages show about a filter, before the tables of a segment are read.

use crate::dictionary::{Dictionary, PageKey};
use crate::error::SegmentError;
use crate::footer::{SegmentFooter, TABLE_BLOCKS};
use crate::ids::{self, FilterKey, is_id};
use crate::key;
use crate::needle::NeedlePart;
use crate::source::{Derived, SegmentKey, SegmentSource};
use crate::wire::{BlockKind, SegmentFile};
use bytes::Bytes;
use siltstone_core::ChunkId;
use siltstone_query::{Expr, Field, Predicate, Text};
use std::ops::Range;
use std::sync::Arc;

/// A segment whose footer was read, for one search.
#[derive(Clone, Debug)]
pub struct Segment {
    pub(crate) footer: Arc<SegmentFooter>,
    pub(crate) file: Arc<SegmentFile>,
}

/// A page that a search will read.
#[derive(Clone, Debug)]
pub struct PageRequest {
    /// Its key in the cache.
    pub key: SegmentKey,
    /// Its range in the segment.
    pub range: Range<u64>,
}

/// Returns an id that is in the body or an attribute of every match.
#[must_use]
pub fn required_id(expr: &Expr) -> Option<&str> {
    match expr {
        Expr::And(parts) => parts.iter().find_map(required_id),
        Expr::Text(Text::Term(term)) => Some(term.as_str()).filter(|term| is_id(term)),
        Expr::Text(Text::Phrase(words)) => words.iter().map(String::as_str).find(|word| is_id(word)),
        _ => None,
    }
}

impl SegmentFooter {
    fn request(&self, kind: BlockKind, page: usize) -> PageRequest {
        PageRequest {
            key: SegmentKey(Derived::Page(kind as u8, page as u32)),
            range: self.tables[kind as usize].page_range(page),
        }
    }

    /// Returns the page of the id filter that has a key, and the key's hash.
    fn id_page(&self, key: FilterKey<'_>) -> Option<(usize, u32)> {
        let pages = self.tables[BlockKind::Ids as usize].len();
        let hash = key.hash(self.summary.version);
        (pages > 0).then(|| (ids::page_of(hash, pages, self.summary.version), hash))
    }

    /// Adds the chunks that may have a key although the filter omits it.
    fn with_ordinals_of_time(&self, key: FilterKey<'_>, mut ordinals: Vec<u32>) -> Vec<u32> {
        if let FilterKey::Token(number) = key
            && self.is_masked()
            && let Some(seconds) = ids::epoch_seconds(number)
        {
            let chunks = (0..).zip(self.chunks());
            let of_time =
                chunks.filter(|(_, chunk)| ids::is_time_of(seconds, (chunk.first_ns, chunk.last_ns)));
            ordinals.extend(of_time.map(|(ordinal, _)| ordinal));
            ordinals.sort_unstable();
            ordinals.dedup();
        }
        ordinals
    }

    /// Whether a token is found in columns instead of the dictionary.
    pub(crate) fn is_in_columns(&self, token: &str) -> bool {
        if self.is_masked() { ids::is_number(token.as_bytes()) } else { self.is_paged() && is_id(token) }
    }

    /// Returns the page of the id filter that has a token, or `None` if there is no filter or it is empty.
    #[must_use]
    pub fn id_request(&self, token: &str) -> Option<PageRequest> {
        self.id_page(FilterKey::Token(token.as_bytes())).map(|(page, _)| self.request(BlockKind::Ids, page))
    }

    /// Returns the chunks that may have an id, given the bytes of its [page](Self::id_request).
    pub fn chunks_with_id(&self, token: &str, stored: &Bytes) -> Result<Vec<ChunkId>, SegmentError> {
        let Some((page, hash)) = self.id_page(FilterKey::Token(token.as_bytes())) else {
            return Ok(Vec::new());
        };
        let page = self.tables[BlockKind::Ids as usize].decode(BlockKind::Ids, page, stored)?;
        let ordinals = ids::look_up(&page, self.chunks.len(), self.summary.version, hash)?;
        Ok(self
            .with_ordinals_of_time(FilterKey::Token(token.as_bytes()), ordinals)
            .into_iter()
            .map(|ordinal| self.chunks()[ordinal as usize].id)
            .collect())
    }

    /// Returns the tables that every search reads unless its first pages rule out all matches.
    #[must_use]
    pub fn tables_request(&self) -> Option<PageRequest> {
        let [first, .., last] = TABLE_BLOCKS.map(|kind| self.tables[kind as usize].range());
        self.is_paged()
            .then_some(PageRequest { key: SegmentKey(Derived::Tables), range: first.start..last.end })
    }

    /// Returns the pages that map rows to their patterns.
    pub fn forward_requests(&self) -> impl Iterator<Item = PageRequest> {
        (0..self.tables[BlockKind::Forward as usize].len()).map(|page| self.request(BlockKind::Forward, page))
    }

    /// Appends the pages in which a search looks up the keys of a filter.
    pub fn first_requests(&self, expr: &Expr, requests: &mut Vec<PageRequest>) {
        let page_of = |key: &[u8]| {
            PageKey::page_of(&self.page_keys, key).map(|page| self.request(BlockKind::Dictionary, page))
        };
        let words = match expr {
            _ if !self.is_paged() => return,
            Expr::Text(Text::Term(word) | Text::Prefix(word)) => std::slice::from_ref(word),
            Expr::Text(Text::Phrase(words)) => words,
            Expr::Severity(first, _) => return requests.extend(page_of(&key::severity(first.number()))),
            Expr::Field(field @ Field::Attribute(_), Predicate::Equals(literal))
            | Expr::FieldOrWords(field, Predicate::Equals(literal))
                if literal.number.is_none() && literal.truth.is_none() =>
            {
                let mut key = key::field(field);
                key::push_str(&mut key, &literal.text);
                return requests.extend(page_of(&key));
            }
            Expr::Field(field, _) | Expr::FieldOrWords(field, _) => {
                return requests.extend(page_of(&key::field(field)));
            }
            _ => return expr.parts().iter().for_each(|part| self.first_requests(part, requests)),
        };
        for word in words {
            requests.extend(if self.is_in_columns(word) {
                self.id_request(word)
            } else {
                page_of(&key::text(word))
            });
            requests.extend(self.summary.may_have_prose.then(|| page_of(&key::prose(word))).flatten());
        }
    }
}

impl Segment {
    /// Prepares a segment for reading. Nothing is read yet.
    #[must_use]
    pub fn new(footer: Arc<SegmentFooter>, source: Arc<dyn SegmentSource>) -> Self {
        Self {
            file: Arc::new(SegmentFile::new(Arc::clone(&footer.tables), footer.whole.clone(), source)),
            footer,
        }
    }

    /// Returns the footer.
    #[must_use]
    pub fn footer(&self) -> &SegmentFooter {
        &self.footer
    }

    pub(crate) fn dictionary(&self) -> Dictionary {
        Dictionary::open(&self.file, &self.footer.page_keys)
    }

    /// Whether the tokens that are found in columns may contain a text.
    pub(crate) fn may_have_ids_with(&self, text: &str) -> bool {
        let is_time =
            || text.strip_suffix('z').is_some_and(|rest| rest.bytes().all(|byte| byte.is_ascii_digit()));
        match self.footer.is_masked() {
            true => ids::is_hexadecimal(text.as_bytes()) || is_time(),
            false => self.file.table(BlockKind::Ids).len() > 0 && ids::is_hexadecimal(text.as_bytes()),
        }
    }

    /// Returns the ordinals of the chunks that may have a token that is found in columns.
    pub(crate) fn ordinals_with_id(&self, token: &str) -> Result<Vec<u32>, SegmentError> {
        match ids::is_selective(token.as_bytes()) {
            true => self.ordinals_with(FilterKey::Token(token.as_bytes())),
            false => Ok((0..self.footer.chunks.len() as u32).collect()),
        }
    }

    /// Returns the ordinals of the chunks that may have a key.
    pub(crate) fn ordinals_with(&self, key: FilterKey<'_>) -> Result<Vec<u32>, SegmentError> {
        Ok(self.footer.with_ordinals_of_time(key, self.ordinals_in_filter(key)?))
    }

    fn ordinals_in_filter(&self, key: FilterKey<'_>) -> Result<Vec<u32>, SegmentError> {
        let Some((number, hash)) = self.footer.id_page(key) else { return Ok(Vec::new()) };
        let load = || {
            self.file
                .page(BlockKind::Ids, number)
                .map(|page| (page.len(), page))
                .map(|(bytes, page)| (page, bytes))
        };
        let page = self.file.cached(Derived::Page(BlockKind::Ids as u8, number as u32), load)?;
        ids::look_up(&page, self.footer.chunks.len(), self.footer.summary.version, hash)
    }

    /// Whether a prose attribute has a word.
    pub(crate) fn has_prose(&self, dictionary: &Dictionary, word: &str) -> Result<bool, SegmentError> {
        if !self.footer.summary.may_have_prose {
            return Ok(false);
        }
        let first = key::prose(word);
        Ok(dictionary.from(&first)?.next()?.is_some_and(|(key, _)| key.starts_with(&first)))
    }

    /// Returns `false` if a key that every match must have is missing.
    pub(crate) fn may_match(&self, expr: &Expr) -> Result<bool, SegmentError> {
        let has_key_from = |first: &[u8], accepts: &dyn Fn(&[u8]) -> bool| {
            Ok(self.dictionary().from(first)?.next()?.is_some_and(|(key, _)| accepts(key)))
        };
        let has_word = |word: &String| -> Result<bool, SegmentError> {
            let is_in_body = match self.footer.is_in_columns(word) {
                true => !self.ordinals_with_id(word)?.is_empty(),
                false => self.dictionary().get(&key::text(word))?.is_some(),
            };
            Ok(is_in_body || self.has_prose(&self.dictionary(), word)?)
        };
        let may_have_escapes = || -> Result<bool, SegmentError> {
            Ok(!self.footer.is_paged() || self.dictionary().get(key::CONTEXT_PATTERNS)?.is_some())
        };
        match expr {
            Expr::And(parts) => parts.iter().try_fold(true, |may, part| Ok(may && self.may_match(part)?)),
            Expr::Or(parts) => parts.iter().try_fold(false, |may, part| Ok(may || self.may_match(part)?)),
            Expr::Boost(part, _) => self.may_match(part),
            Expr::Text(text @ (Text::Term(_) | Text::Phrase(_)))
                if text.may_span_escapes() && may_have_escapes()? =>
            {
                Ok(true)
            }
            Expr::Text(Text::Term(word)) => has_word(word),
            Expr::Text(Text::Phrase(words)) => {
                words.iter().try_fold(true, |may, word| Ok(may && has_word(word)?))
            }
            Expr::Contains(needle) if self.footer.is_masked() => {
                let starts = NeedlePart::all_of(needle)
                    .into_iter()
                    .filter(|part| part.is_first && !self.may_have_ids_with(&part.text));
                let Some(part) = starts.max_by_key(|part| part.text.len()) else { return Ok(true) };
                [key::TEXT, key::RUN].into_iter().try_fold(false, |may, kind| {
                    let start = [&[kind], part.text.as_bytes()].concat();
                    Ok(may || has_key_from(&start, &|key| key.starts_with(&start))?)
                })
            }
            Expr::Severity(first, last) => {
                has_key_from(&key::severity(first.number()), &|key| key <= &key::severity(last.number())[..])
            }
            Expr::Field(
                tag @ (Field::Deployment | Field::Pod | Field::Container),
                Predicate::Equals(literal),
            ) => {
                let mut key = key::field(tag);
                key::push_str(&mut key, &literal.text);
                Ok(self.dictionary().get(&key)?.is_some())
            }
            _ => Ok(true),
        }
    }
}
