//! The patterns of one tenant, by stream and level.

use std::collections::HashMap;

use larch_types::{Labels, StreamId, TenantId, Timestamp};

use super::line_queue::Row;
use super::metrics::{DropReason, Metrics};
use super::samples::Intervals;
use super::tokens::{Format, SkipReason, tokenize};
use super::tree::{Outcome, Tree, TreeLimits};

/// Levels of a stream that have patterns. Clients may send any text as a level.
const MAX_LEVELS: usize = 16;

/// Rough memory of a stream besides its labels and trees.
const STREAM_BYTES: usize = 256;

#[derive(Debug, Default)]
pub(super) struct TenantPatterns {
    streams: HashMap<StreamId, Stream>,
    /// Memory of all streams.
    bytes: usize,
}

/// Parameters that are the same for all lines of a batch.
#[derive(Debug, Clone, Copy)]
pub(super) struct MiningContext<'a> {
    pub(super) tenant: &'a TenantId,
    /// For JSON lines: the first of these fields that exists is mined.
    pub(super) fields: &'a [String],
    /// Rows before `oldest` and after `newest` are skipped.
    pub(super) oldest: Timestamp,
    pub(super) newest: Timestamp,
    pub(super) tree_limits: TreeLimits,
    pub(super) metrics: &'a Metrics,
}

#[derive(Debug)]
pub(super) struct Stream {
    /// Canonical text of the labels.
    pub(super) text: String,
    pub(super) labels: Labels,
    pub(super) levels: Vec<Level>,
}

#[derive(Debug)]
pub(super) struct Level {
    pub(super) name: Box<str>,
    format: Format,
    pub(super) tree: Tree,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct PatternSize {
    pub(super) bytes: usize,
    pub(super) patterns: usize,
}

/// Size of a stream before and after a change.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct SizeChange {
    pub(super) before: PatternSize,
    pub(super) after: PatternSize,
}

impl TenantPatterns {
    /// Mines rows of one stream.
    pub(super) fn add(
        &mut self,
        labels: &str,
        rows: &[(&Row, &str)],
        mining: MiningContext<'_>,
    ) -> SizeChange {
        let id = StreamId::of_canonical(labels);
        let is_known = self.streams.contains_key(&id);
        if !is_known && !mining.tree_limits.has_room {
            mining.metrics.count_dropped(mining.tenant, DropReason::Full, rows.len() as u64);
            return SizeChange::default();
        }
        // Never fails: the labels were parsed before the push was logged.
        let Ok(parsed) = labels.parse::<Labels>() else { return SizeChange::default() };
        let stream = self.streams.entry(id).or_insert_with(|| Stream {
            text: labels.to_owned(),
            labels: parsed,
            levels: Vec::new(),
        });
        let before = if is_known { stream.size() } else { PatternSize::default() };
        for (row, level) in rows {
            stream.add(row, level, mining);
        }
        let after = stream.size();
        self.resize(before, after)
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    fn resize(&mut self, before: PatternSize, after: PatternSize) -> SizeChange {
        self.bytes = (self.bytes + after.bytes).saturating_sub(before.bytes);
        SizeChange { before, after }
    }

    pub(super) fn ids(&self) -> Vec<StreamId> {
        self.streams.keys().copied().collect()
    }

    pub(super) fn stream(&self, id: StreamId) -> Option<&Stream> {
        self.streams.get(&id)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.streams.is_empty()
    }

    /// Removes counts before `time` from one stream, and the stream if it has no counts left.
    pub(super) fn forget_before(
        &mut self,
        id: StreamId,
        time: Timestamp,
        intervals: Intervals,
    ) -> SizeChange {
        let Some(stream) = self.streams.get_mut(&id) else { return SizeChange::default() };
        let before = stream.size();
        for level in &mut stream.levels {
            level.tree.forget_before(time, intervals);
        }
        stream.levels.retain(|level| level.tree.len() > 0);
        if stream.levels.is_empty() {
            self.streams.remove(&id);
            return self.resize(before, PatternSize::default());
        }
        let after = stream.size();
        self.resize(before, after)
    }
}

impl Stream {
    fn size(&self) -> PatternSize {
        let trees = || self.levels.iter().map(|level| &level.tree);
        let names: usize = self.levels.iter().map(|level| level.name.len()).sum();
        PatternSize {
            bytes: STREAM_BYTES + names + 2 * self.text.len() + trees().map(Tree::bytes).sum::<usize>(),
            patterns: trees().map(Tree::len).sum(),
        }
    }

    fn add(&mut self, row: &Row, level: &str, mining: MiningContext<'_>) {
        let MiningContext { tenant, metrics, .. } = mining;
        let drop = |why| metrics.count_dropped(tenant, why, 1);
        if row.time < mining.oldest || row.time > mining.newest {
            return drop(DropReason::Time);
        }
        let Ok(line) = std::str::from_utf8(&row.line) else { return drop(DropReason::NotText) };
        let Some(level) = self.level(level, line) else { return drop(DropReason::TooManyLevels) };
        let tokens = match tokenize(line, level.format, mining.fields) {
            Ok(tokens) => tokens,
            Err(SkipReason::TooFewTokens) => return drop(DropReason::TooFewTokens),
            Err(SkipReason::TooManyTokens) => return drop(DropReason::TooManyTokens),
            Err(SkipReason::NoField) => return drop(DropReason::NoField),
        };
        match level.tree.add(&tokens, row.time, mining.tree_limits) {
            Outcome::Known => {}
            Outcome::New { evicted } => metrics.count_new(tenant, level.format, evicted),
            Outcome::Paused => drop(DropReason::Paused),
            Outcome::Full => drop(DropReason::Full),
        }
    }

    /// Finds or creates the level. Its first line determines the format of all its lines.
    fn level(&mut self, name: &str, line: &str) -> Option<&mut Level> {
        let at = match self.levels.iter().position(|level| *level.name == *name) {
            Some(at) => at,
            None if self.levels.len() >= MAX_LEVELS => return None,
            None => {
                let format = Format::of(line);
                self.levels.push(Level { name: name.into(), format, tree: Tree::default() });
                self.levels.len() - 1
            }
        };
        self.levels.get_mut(at)
    }
}
