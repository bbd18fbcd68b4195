//! One file of a tail, and the offset up to which it is read.

use std::ffi::OsStr;
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::sync::Arc;

use larch_types::Monotonic;

use super::claims::Claim;
use super::content::Content;
use super::disk::Stat;
use super::format::Format;
use super::mark::{self, TAIL_BYTES};
use super::saved::{Rest, SAVED};
use crate::ledger::{Block, FileState, Pairs};

/// One file's share of a turn. It fits into the processor's cache, and makes the system calls negligible.
const BLOCK_BYTES: usize = 64 << 10;

pub(super) struct TrackedFile {
    pub(super) state: FileState,
    /// `None` if it is closed, or no longer has the marked content.
    pub(super) content: Option<Content>,
    pub(super) claim: Option<Claim>,
    pub(super) stat: Stat,
    /// Whether it has the path of its tail.
    pub(super) is_live: bool,
    pub(super) is_binary: bool,
    /// When it last grew, or lost the path.
    pub(super) changed: Monotonic,
    /// The rest has no line end. Cleared when the file changes.
    pub(super) awaits_newline: bool,
    /// A copy of its unsent bytes.
    pub(super) rest: Option<Arc<Rest>>,
    pub(super) has_failed_save: bool,
}

pub(super) enum Outcome<'a> {
    Block(Block, &'a [u8]),
    Nothing,
    /// The file has another content now.
    Replaced,
}

impl TrackedFile {
    pub(super) fn closed(state: FileState, now: Monotonic) -> Self {
        Self {
            state,
            content: None,
            claim: None,
            stat: Stat::default(),
            is_live: false,
            is_binary: false,
            changed: now,
            awaits_newline: false,
            rest: None,
            has_failed_save: false,
        }
    }

    pub(super) fn path(&self) -> &Path {
        Path::new(OsStr::from_bytes(&self.state.path))
    }

    pub(super) fn unread_bytes(&self) -> u64 {
        if self.is_binary { 0 } else { self.state.size.saturating_sub(self.state.mark.offset) }
    }

    /// Disk space that is only in use because it is open.
    pub(super) fn pinned_bytes(&self) -> u64 {
        match &self.rest {
            _ if !self.stat.is_deleted => 0,
            Some(rest) if self.stat.identity == SAVED => self.stat.size.saturating_sub(rest.gap),
            None if self.stat.identity == SAVED => 0,
            _ => self.stat.size,
        }
    }

    /// Takes note of a new size. Closes the file and returns false if its content was replaced.
    pub(super) fn observe(&mut self, stat: Stat, format: &Format, now: Monotonic) -> io::Result<bool> {
        let Some(content) = &mut self.content else { return Ok(false) };
        let size = content.size(stat)?;
        let head = mark::read_head(content)?;
        if size < self.state.size || !mark::matches(&self.state.mark, &head, content)? {
            self.content = None;
            return Ok(false);
        }
        content.rest();
        // An empty file only gets its head in a search, which also finds the copies of what it had meanwhile.
        if self.state.mark.head.length > 0 {
            self.set_head(&head, format);
            self.state.size = size;
        }
        if stat.size != self.stat.size {
            self.changed = now;
            self.awaits_newline = false;
        }
        self.stat = stat;
        self.state.mark.modified = stat.modified;
        self.state.is_deleted = stat.is_deleted;
        Ok(true)
    }

    pub(super) fn set_head(&mut self, head: &[u8], format: &Format) {
        if head.len() != self.state.mark.head.length as usize {
            mark::set_head(&mut self.state.mark, head);
            self.is_binary = format.is_binary(head);
        }
    }

    /// Reads whole lines, and moves the offset behind them. With `is_complete`, the last line needs no end.
    pub(super) fn read_next<'a>(
        &mut self,
        format: &Format,
        is_complete: bool,
        buffer: &'a mut Vec<u8>,
    ) -> io::Result<Outcome<'a>> {
        let unread = self.unread_bytes();
        let offset = self.state.mark.offset;
        let Some(content) = self.content.as_mut().filter(|_| unread > 0) else { return Ok(Outcome::Nothing) };
        if self.awaits_newline && !is_complete {
            return Ok(Outcome::Nothing);
        }
        // One read covers the marked bytes and the new ones, so that no truncation comes between them.
        let before = offset.min(TAIL_BYTES as u64) as usize;
        let mut read = 0;
        let mut length = 0;
        for limit in [BLOCK_BYTES, format.max_line_bytes] {
            let wanted = before + unread.min(limit as u64) as usize;
            let bytes = sized(buffer, wanted);
            if content.read_at(offset - before as u64, bytes)? < wanted
                || mark::tail_hash(&bytes[..before]) != self.state.mark.tail_hash
            {
                return Ok(Outcome::Replaced);
            }
            read = wanted - before;
            length = Some(format.hole(&bytes[before..]))
                .filter(|hole| *hole > 0)
                .unwrap_or_else(|| format.whole_lines(&bytes[before..]));
            if length > 0 || read as u64 == unread {
                break;
            }
        }
        if !content.is_compressed() && !mark::starts_with(&mark::read_head(content)?, self.state.mark.head) {
            return Ok(Outcome::Replaced);
        }
        let is_too_long = length == 0 && read == format.max_line_bytes;
        if length == 0 && !is_too_long && !is_complete {
            self.awaits_newline = true;
            return Ok(Outcome::Nothing);
        }
        let length = if length == 0 { read } else { length };
        let block = self.advance(&buffer[..before + length], length, is_too_long);
        Ok(Outcome::Block(block, &buffer[before..before + length]))
    }

    /// Reads a block of the ledger again. The copy of a truncated file may have only a part of it.
    pub(super) fn read_again<'a>(
        &mut self,
        block: &Block,
        format: &Format,
        buffer: &'a mut Vec<u8>,
    ) -> io::Result<Option<&'a [u8]>> {
        let Some(content) = &mut self.content else { return Ok(None) };
        let bytes = sized(buffer, block.length as usize);
        let read = content.read_at(block.offset, bytes)?;
        if !content.is_compressed() && !mark::still_matches(&self.state.mark, content)? {
            self.content = None;
            return Ok(None);
        }
        if block.offset + block.length >= self.state.size {
            content.rest();
        }
        let length = if read == bytes.len() { read } else { format.whole_lines(&bytes[..read]) };
        Ok(Some(&bytes[..length]))
    }

    /// `bytes` end with the block.
    fn advance(&mut self, bytes: &[u8], length: usize, is_too_long: bool) -> Block {
        let state = &mut self.state;
        let block = Block {
            file: state.id,
            offset: state.mark.offset,
            length: length as u64,
            starts_inside_line: state.is_inside_line,
            labels: Pairs::default(),
        };
        state.mark.offset += block.length;
        state.mark.tail_hash = mark::tail_hash(bytes);
        state.is_inside_line = is_too_long;
        if let Some(content) = self.content.as_mut().filter(|content| content.is_compressed()) {
            state.lines += memchr::memchr_iter(b'\n', &bytes[bytes.len() - length..]).count() as u64;
            if state.mark.offset == state.size {
                content.rest();
            }
        }
        block
    }
}

fn sized(buffer: &mut Vec<u8>, length: usize) -> &mut [u8] {
    if buffer.len() < length {
        buffer.resize(length, 0);
    }
    &mut buffer[..length]
}
