//! Queries the filter in two steps. The directory, which is always in memory, decides which pages of the map
//! a needle needs; those pages then tell which chunks can contain it.

use std::ops::Range;

use bytes::Bytes;
use xxhash_rust::xxh3::xxh3_64;

use crate::error::{Corrupt, Section};
use crate::filter::builder::{
    DecodedChunk, DecodedFilter, HAS_DECODED, HAS_FOLD_VARIANTS, HAS_LOCAL_PARTS, HAS_TRIPLES, UNSAMPLED,
};
use crate::filter::map::{self, Shape};
use crate::filter::needle::{MAX_TRIPLE_LOOKUPS, Occurrence, WordLookup, split_needle};
use crate::filter::words::{Hasher, MASKS, Triple, WordTable};
use crate::set::OrdinalSet;
use crate::wire::Cursor;

/// Maximum number of pieces that are looked up. The rarest come first, and others would rule out few chunks
/// more.
const MAX_LOOKUPS: usize = 3;

/// Filter of a segment: its directory, without the pages of the map.
#[derive(Debug, Clone)]
pub struct Filter {
    pub(super) chunks: Vec<ChunkFilter>,
    pub(super) entries: usize,
    pub(super) shape: Shape,
    pub(super) pages: Vec<PageEntry>,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct ChunkFilter {
    pub(super) table: WordTable,
    pub(super) flags: u8,
    is_sampled: bool,
    has_fold_variants: bool,
    has_triples: bool,
    has_decoded: bool,
    has_local_parts: bool,
}

#[derive(Debug, Clone)]
pub(super) struct PageEntry {
    pub(super) range: Range<u64>,
    pub(super) checksum: u64,
}

/// Filter query that waits for pages of the map.
#[derive(Debug, Clone)]
pub struct Probe {
    possible: OrdinalSet,
    lookups: Vec<Lookup>,
    shape: Shape,
    pages: Vec<(usize, PageEntry)>,
}

#[derive(Debug, Clone)]
struct Lookup {
    /// Chunks that contain the piece only as a whole word.
    whole: OrdinalSet,
    /// Chunks that may also contain it as part of a sampled long word.
    sampled: OrdinalSet,
    hash: u64,
    samples: Vec<u64>,
}

impl Filter {
    /// Decodes the directory. The pages of the map take `len` bytes from offset `start` of the object on.
    pub(crate) fn new(directory: &[u8], start: u64, len: u64) -> Result<Self, Corrupt> {
        let mut cursor = Cursor::new(directory, Section::Filter);
        let count = cursor.at_most(map::MAX_CHUNKS)?;
        let mut chunks = Vec::new();
        for _ in 0..count {
            chunks.push(ChunkFilter::read(&mut cursor)?);
        }
        // An entry has at least eight bits.
        let entries = cursor.at_most(usize::try_from(len).unwrap_or(usize::MAX))?;
        let hash_bits = cursor.take(count)?;
        if hash_bits.iter().any(|bits| *bits > map::most_hash_bits(entries)) {
            return Err(cursor.corrupt("a chunk has too many hash bits"));
        }
        let shape = Shape::new(entries, hash_bits);
        let mut pages = Vec::new();
        let mut at = start;
        for _ in 0..shape.pages() {
            let end = at.checked_add(cursor.varint()?).filter(|end| *end <= start.saturating_add(len));
            let end = end.ok_or(cursor.corrupt("page extends past its section"))?;
            pages.push(PageEntry { range: at..end, checksum: cursor.u64_le()? });
            at = end;
        }
        cursor.finish()?;
        if at != start + len {
            return Err(cursor.corrupt("pages do not fill their section"));
        }
        Ok(Self { chunks, entries, shape, pages })
    }

    /// Number of entries in the map.
    pub const fn entries(&self) -> usize {
        self.entries
    }

    /// Whether a chunk has enough hash bits to be copied into a map with so many entries. The day index cuts all hashes of a
    /// segment to the fewest bits of its chunks.
    ///
    /// One bit may be missing, so that 64 segments of one size can be copied. At most one lookup in 32 then matches by mistake.
    pub fn has_bits_for(&self, chunk: u32, entries: usize) -> bool {
        self.shape.hash_bits(chunk) + 1 >= u32::from(map::least_hash_bits(entries))
    }

    /// Decodes the whole map. Returns `None` if it has a damaged page.
    pub(crate) fn decode(&self, object: &[u8]) -> Option<DecodedFilter> {
        let mut decoded = DecodedFilter { chunks: Vec::with_capacity(self.chunks.len()), common: Vec::new() };
        for (number, chunk) in (0..).zip(&self.chunks) {
            let hash_bits = self.shape.hash_bits(number) as u8;
            let hashes = Vec::new();
            decoded.chunks.push(DecodedChunk { table: chunk.table, flags: chunk.flags, hash_bits, hashes });
        }
        for (number, page) in self.pages.iter().enumerate() {
            let bytes = object.get(page.range.start as usize..page.range.end as usize);
            let bytes = bytes.filter(|bytes| xxh3_64(bytes) == page.checksum)?;
            let keep = |hash: u64, chunk: u32| match decoded.chunks.get_mut(chunk as usize) {
                Some(chunk) => chunk.hashes.push(hash),
                None => decoded.common.push(hash),
            };
            map::decode_page(bytes, number, &self.shape, keep).ok()?;
        }
        Some(decoded)
    }

    /// Number of chunks that the filter covers.
    pub(crate) fn chunks(&self) -> usize {
        self.chunks.len()
    }

    /// Finds chunks that can have a line containing `needle`.
    pub fn substring(&self, needle: &[u8]) -> Probe {
        self.lines_with(needle, Occurrence::Substring)
    }

    /// Like [`Filter::substring`], ignoring case. Returns `None` if the needle is not ASCII. It costs nothing
    /// extra, as hashes ignore case anyway.
    pub fn substring_without_case(&self, needle: &[u8]) -> Option<Probe> {
        needle.is_ascii().then(|| self.lines_with(needle, Occurrence::SubstringWithoutCase))
    }

    /// Finds chunks that can have a JSON or logfmt field with this value, after decoding. The value must not contain a
    /// backslash or U+FFFD.
    pub fn field(&self, value: &[u8]) -> Probe {
        self.lines_with(value, Occurrence::Field)
    }

    /// Like [`Filter::field`], for a part of the value.
    pub fn field_part(&self, text: &[u8]) -> Probe {
        self.lines_with(text, Occurrence::FieldPart)
    }

    fn lines_with(&self, needle: &[u8], occurrence: Occurrence) -> Probe {
        let split = split_needle(needle, occurrence, &Hasher::SHARED);
        let has_case = occurrence != Occurrence::SubstringWithoutCase;
        let is_decoded = matches!(occurrence, Occurrence::Field | Occurrence::FieldPart);
        let is_covered = |filter: &ChunkFilter| !is_decoded || filter.has_decoded;
        let chunks = self.chunks.len() as u32;
        let mut possible = OrdinalSet::all(chunks);
        let mut lookups = Vec::new();
        for hash in split.uuids.into_iter().chain(split.cores) {
            lookups.push((usize::MAX, Lookup::of_whole(hash, self.chunks_where(is_covered))));
        }
        for hash in split.local_parts {
            let with_local_parts = self.chunks_where(|filter| {
                is_covered(filter) && filter.has_local_parts && (has_case || !filter.has_fold_variants)
            });
            lookups.push((usize::MAX, Lookup::of_whole(hash, with_local_parts)));
        }
        let mut triples: Vec<(Triple, OrdinalSet)> = Vec::new();
        for piece in &split.pieces {
            let mut lookup = Lookup::of_whole(piece.hash(), OrdinalSet::none(chunks));
            let mut by_triples = OrdinalSet::none(chunks);
            for (chunk, filter) in self.chunks.iter().enumerate() {
                if !is_covered(filter) || (!has_case && piece.has_fold_variants() && filter.has_fold_variants)
                {
                    continue;
                }
                match piece.lookup(&filter.table, filter.is_sampled) {
                    WordLookup::Impossible => possible.remove(chunk as u32),
                    WordLookup::Whole => lookup.whole.insert(chunk as u32),
                    WordLookup::WholeOrSampled => lookup.sampled.insert(chunk as u32),
                    WordLookup::Possible if filter.has_triples => by_triples.insert(chunk as u32),
                    WordLookup::Possible => {}
                }
            }
            if !lookup.sampled.is_empty() {
                lookup.samples = piece.samples().to_vec();
            }
            lookups.push((piece.rarity(), lookup));
            if by_triples.intersects(&possible) {
                triples.extend(piece.triples().iter().map(|triple| (*triple, by_triples.clone())));
            }
        }
        lookups.retain(|(_, lookup)| lookup.decides_any(&possible));
        lookups.sort_by_key(|(rarity, _)| std::cmp::Reverse(*rarity));
        lookups.truncate(MAX_LOOKUPS);
        let mut lookups: Vec<Lookup> = lookups.into_iter().map(|(_, lookup)| lookup).collect();
        triples.retain(|(_, chunks)| chunks.intersects(&possible));
        triples.sort_by_key(|(triple, _)| std::cmp::Reverse(triple.rarity()));
        for (triple, chunks) in triples.into_iter().take(MAX_TRIPLE_LOOKUPS) {
            lookups.push(Lookup::of_whole(Hasher::SHARED.triple(triple), chunks));
        }
        self.probe(possible, lookups)
    }

    /// Finds the chunks in `among` that can have a row with this metadata.
    pub fn metadata(&self, name: &str, value: &str, among: OrdinalSet) -> Probe {
        self.probe(among.clone(), vec![Lookup::of_whole(Hasher::SHARED.metadata(name, value), among)])
    }

    fn chunks_where(&self, holds: impl Fn(&ChunkFilter) -> bool) -> OrdinalSet {
        let mut set = OrdinalSet::none(self.chunks.len() as u32);
        for (chunk, filter) in self.chunks.iter().enumerate() {
            if holds(filter) {
                set.insert(chunk as u32);
            }
        }
        set
    }

    fn probe(&self, possible: OrdinalSet, lookups: Vec<Lookup>) -> Probe {
        let mut numbers = Vec::new();
        for lookup in &lookups {
            numbers.push(map::page_of(lookup.hash, &self.shape));
            numbers.extend(lookup.samples.iter().map(|hash| map::page_of(*hash, &self.shape)));
        }
        numbers.sort_unstable();
        numbers.dedup();
        let pages = numbers.into_iter().map(|number| (number, self.pages[number].clone())).collect();
        Probe { possible, lookups, shape: self.shape.clone(), pages }
    }

    /// Byte range and checksum of every page.
    pub(crate) fn page_checks(&self) -> impl Iterator<Item = (Range<u64>, u64)> {
        self.pages.iter().map(|page| (page.range.clone(), page.checksum))
    }
}

impl ChunkFilter {
    pub(super) fn read(cursor: &mut Cursor<'_>) -> Result<Self, Corrupt> {
        let table = WordTable { longest: cursor.array()?, longest_short: cursor.array::<MASKS>()? };
        let flags = cursor.u8()?;
        Ok(Self {
            table,
            flags,
            is_sampled: flags & UNSAMPLED == 0,
            has_fold_variants: flags & HAS_FOLD_VARIANTS != 0,
            has_triples: flags & HAS_TRIPLES != 0,
            has_decoded: flags & HAS_DECODED != 0,
            has_local_parts: flags & HAS_LOCAL_PARTS != 0,
        })
    }
}

impl Lookup {
    fn of_whole(hash: u64, whole: OrdinalSet) -> Self {
        let sampled = OrdinalSet::none(whole.count());
        Self { whole, sampled, hash, samples: Vec::new() }
    }

    fn decides_any(&self, possible: &OrdinalSet) -> bool {
        possible.intersects(&self.whole) || possible.intersects(&self.sampled)
    }
}

impl Probe {
    /// Chunks that the directory alone does not rule out.
    pub fn possible(&self) -> &OrdinalSet {
        &self.possible
    }

    /// Byte ranges of the object that [`Probe::chunks`] needs.
    pub fn ranges(&self) -> impl Iterator<Item = Range<u64>> {
        self.pages.iter().map(|(_, page)| page.range.clone())
    }

    /// Chunks that can contain the needle. `pages` are the bytes of [`Probe::ranges`], in the same order.
    pub fn chunks(&self, pages: &[Bytes]) -> Result<OrdinalSet, Corrupt> {
        let corrupt = |what| Corrupt::new(Section::FilterPages, what);
        if pages.len() != self.pages.len() {
            return Err(corrupt("a page was not fetched"));
        }
        for ((_, entry), bytes) in self.pages.iter().zip(pages) {
            if xxh3_64(bytes) != entry.checksum {
                return Err(corrupt("the checksum does not match"));
            }
        }
        self.chunks_of_unchecked(pages)
    }

    /// Like [`Probe::chunks`], without verifying checksums. There must be one page for each range.
    pub(crate) fn chunks_of_unchecked(&self, pages: &[Bytes]) -> Result<OrdinalSet, Corrupt> {
        let mut found = self.possible.clone();
        for lookup in &self.lookups {
            if !lookup.decides_any(&found) {
                continue;
            }
            let mut undecided = lookup.whole.clone();
            undecided.add(&lookup.sampled);
            undecided.invert();
            let mut hits = self.find(lookup.hash, pages)?;
            if let Some((first, others)) = lookup.samples.split_first() {
                let mut in_all = self.find(*first, pages)?;
                for sample in others {
                    in_all.keep(&self.find(*sample, pages)?);
                }
                in_all.keep(&lookup.sampled);
                hits.add(&in_all);
            }
            hits.add(&undecided);
            found.keep(&hits);
        }
        Ok(found)
    }

    fn find(&self, hash: u64, pages: &[Bytes]) -> Result<OrdinalSet, Corrupt> {
        let mut set = OrdinalSet::none(self.possible.count());
        let number = map::page_of(hash, &self.shape);
        let place = self.pages.binary_search_by_key(&number, |(number, _)| *number);
        if let Some(page) = place.ok().and_then(|place| pages.get(place)) {
            map::find(page, hash, &self.shape, &mut set)?;
        }
        Ok(set)
    }
}
