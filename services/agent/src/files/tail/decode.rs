//! The decoders of a tail's compressed files. They take much time and memory, so tails take turns with them.

use std::io;

use super::Tail;
use crate::files::content::{Content, STEP_BYTES};
use crate::files::disk::Stat;
use crate::files::mark::TAIL_BYTES;
use crate::ledger::Block;

impl Tail {
    /// Continues a survey for which the search waits. Returns the number of decoded bytes.
    pub(crate) fn survey(&mut self) -> Option<u64> {
        self.surveys.step().then_some(STEP_BYTES)
    }

    /// Whether this file may be one that the waiting search will find again. A new file can reuse an inode.
    pub(crate) fn seeks(&self, stat: Stat) -> bool {
        self.surveys.running().is_some()
            && self.files.iter().any(|file| {
                file.content.is_none()
                    && file.state.mark.inode == stat.identity.inode
                    && file.state.created == stat.created
            })
    }

    /// Decodes a part of the way to the block, or to the unread lines. Returns the number of bytes, unless it is there.
    pub(crate) fn approach(&mut self, block: Option<&Block>) -> io::Result<Option<u64>> {
        let mut files = self.files.iter_mut();
        let next =
            files.find(|file| block.map_or(file.unread_bytes() > 0, |block| block.file == file.state.id));
        let Some(file) = next else { return Ok(None) };
        let unread = file.state.mark.offset.saturating_sub(TAIL_BYTES as u64);
        let Some(content) = &mut file.content else { return Ok(None) };
        Ok(content.approach(block.map_or(unread, |block| block.offset))?.then_some(STEP_BYTES))
    }

    pub(crate) fn has_large_decoder(&self) -> bool {
        self.surveys.running().is_some_and(Content::has_large_decoder)
            || self.files.iter().any(|file| file.content.as_ref().is_some_and(Content::has_large_decoder))
    }

    pub(crate) fn needs_large_decoder(&self, is_replaying: bool) -> bool {
        let mut pending = self.files.iter().filter(|file| is_replaying || file.unread_bytes() > 0);
        self.surveys.running().is_some_and(Content::needs_large_decoder)
            || pending.any(|file| file.content.as_ref().is_some_and(Content::needs_large_decoder))
    }

    pub(crate) fn free_decoders(&mut self) {
        self.files.iter_mut().filter_map(|file| file.content.as_mut()).for_each(Content::rest);
    }
}
