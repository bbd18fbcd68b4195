//! Records of the ledger, as protobuf messages. To change a tag or its meaning, raise the version of the log format.

use std::collections::BTreeMap;

use larch_types::Labels;
use prost::{Message, Oneof};

#[derive(Clone, PartialEq, Message)]
pub(crate) struct Record {
    /// A new path also gets the files that were rotated from it since this time.
    #[prost(int64, tag = "1")]
    pub(crate) since: i64,
    #[prost(message, repeated, tag = "2")]
    pub(crate) pages: Vec<Page>,
    /// Tracks that have ended.
    #[prost(uint64, repeated, tag = "3")]
    pub(crate) removed: Vec<u64>,
    #[prost(message, optional, tag = "4")]
    pub(crate) imports: Option<Imports>,
}

/// The state of one track. In a record, it has only the parts that changed.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Page {
    #[prost(uint64, tag = "1")]
    pub(crate) id: u64,
    /// A page with a key is complete, and replaces the earlier one.
    #[prost(message, optional, tag = "2")]
    pub(crate) key: Option<TrackKey>,
    #[prost(message, optional, tag = "3")]
    pub(crate) place: Option<Place>,
    #[prost(message, optional, tag = "4")]
    pub(crate) finished: Option<Finished>,
    #[prost(message, optional, tag = "5")]
    pub(crate) checkpoint: Option<Checkpoint>,
    /// The steps after the checkpoint.
    #[prost(message, repeated, tag = "6")]
    pub(crate) steps: Vec<Step>,
}

/// Names a track: the lines of one path or feed, for one job and one client.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct TrackKey {
    #[prost(string, tag = "1")]
    pub(crate) job: String,
    #[prost(string, tag = "2")]
    pub(crate) client: String,
    #[prost(bool, tag = "3")]
    pub(crate) is_feed: bool,
    /// The path, or the name of the feed.
    #[prost(bytes = "vec", tag = "4")]
    pub(crate) name: Vec<u8>,
}

/// Where reading continues after the last step.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Place {
    /// Oldest first.
    #[prost(message, repeated, tag = "1")]
    pub(crate) files: Vec<FileState>,
    /// The path without symbolic links. Rotated files lie beside it.
    #[prost(bytes = "vec", tag = "2")]
    pub(crate) real_path: Vec<u8>,
    /// The latest modification time that was seen. An unknown rotated file is only read if it is not older.
    #[prost(int64, tag = "3")]
    pub(crate) modified: i64,
    #[prost(uint64, tag = "4")]
    pub(crate) next_file: u64,
    /// The target's labels. `None` if the files must not be read.
    #[prost(message, optional, tag = "5")]
    pub(crate) labels: Option<Pairs>,
    #[prost(string, optional, tag = "6")]
    pub(crate) cursor: Option<String>,
    /// When the source of a feed last used it.
    #[prost(int64, tag = "7")]
    pub(crate) used: i64,
    /// The links of other users that led to the real path.
    #[prost(message, repeated, tag = "8")]
    pub(crate) links: Vec<Link>,
    /// Unusual names to which the path was seen to rotate, such as `app.#.log`.
    #[prost(string, repeated, tag = "9")]
    pub(crate) schemes: Vec<String>,
    /// When the files were last seen in this state.
    #[prost(int64, tag = "10")]
    pub(crate) seen: i64,
    /// The owner of the last file at the path.
    #[prost(uint32, tag = "11")]
    pub(crate) owner: u32,
}

/// A link that neither root nor the agent's user made.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Link {
    #[prost(uint32, tag = "1")]
    pub(crate) owner: u32,
    #[prost(bytes = "vec", tag = "2")]
    pub(crate) directory: Vec<u8>,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct FileState {
    /// Unique in the track.
    #[prost(uint64, tag = "1")]
    pub(crate) id: u64,
    #[prost(message, required, tag = "2")]
    pub(crate) mark: Mark,
    /// Where it was seen last.
    #[prost(bytes = "vec", tag = "3")]
    pub(crate) path: Vec<u8>,
    /// The offset lies in the rest of a line that was too long.
    #[prost(bool, tag = "4")]
    pub(crate) is_inside_line: bool,
    /// Lines before the offset. Promtail's positions count them for compressed files.
    #[prost(uint64, tag = "5")]
    pub(crate) lines: u64,
    /// Size of the content, after decompression.
    #[prost(uint64, tag = "6")]
    pub(crate) size: u64,
    /// It was deleted while it was open, so nothing after its size was missed.
    #[prost(bool, tag = "7")]
    pub(crate) is_deleted: bool,
    /// Tells an empty file from a later one with its inode. 0 if the file system has no such time.
    #[prost(int64, tag = "8")]
    pub(crate) created: i64,
    /// Whether it had the path of its track, and was not rotated yet.
    #[prost(bool, tag = "9")]
    pub(crate) was_live: bool,
    #[prost(uint32, tag = "10")]
    pub(crate) owner: u32,
}

/// Identifies a file and an offset in it.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(crate) struct Mark {
    #[prost(uint64, tag = "1")]
    pub(crate) inode: u64,
    #[prost(message, required, tag = "2")]
    pub(crate) head: Prefix,
    /// Recognises a copy that is shorter than the head.
    #[prost(message, required, tag = "3")]
    pub(crate) first_line: Prefix,
    #[prost(uint64, tag = "4")]
    pub(crate) offset: u64,
    /// Hash of the bytes just before the offset.
    #[prost(fixed64, tag = "5")]
    pub(crate) tail_hash: u64,
    /// Modification time of the file.
    #[prost(int64, tag = "6")]
    pub(crate) modified: i64,
}

/// Hash of the first bytes of a file.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(crate) struct Prefix {
    #[prost(uint32, tag = "1")]
    pub(crate) length: u32,
    #[prost(fixed64, tag = "2")]
    pub(crate) hash: u64,
}

/// Files that were read to their end, oldest first.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Finished {
    #[prost(message, repeated, tag = "1")]
    pub(crate) marks: Vec<Mark>,
}

/// The state of a track after some steps, all of whose rows are acknowledged.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Checkpoint {
    #[prost(uint64, tag = "1")]
    pub(crate) next_step: u64,
    /// State of the stages, with the lines that they hold back.
    #[prost(bytes = "vec", tag = "2")]
    pub(crate) stages: Vec<u8>,
    /// Start and end of each range of recently used timestamps.
    #[prost(sfixed64, repeated, tag = "3")]
    pub(crate) ties: Vec<i64>,
    /// The first time that no line without a timestamp has got.
    #[prost(int64, tag = "4")]
    pub(crate) free_time: i64,
}

/// One input of the stages. The same steps from the same checkpoint produce the same rows.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Step {
    #[prost(uint64, tag = "1")]
    pub(crate) number: u64,
    /// The base time of lines without timestamps, and "now" for the stages.
    #[prost(int64, tag = "2")]
    pub(crate) time: i64,
    #[prost(oneof = "Input", tags = "3, 4, 5")]
    pub(crate) input: Option<Input>,
}

#[derive(Clone, PartialEq, Oneof)]
pub(crate) enum Input {
    #[prost(message, tag = "3")]
    Block(Block),
    #[prost(message, tag = "4")]
    Spool(Spool),
    #[prost(message, tag = "5")]
    Flush(Flush),
}

/// A range of a file.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Block {
    #[prost(uint64, tag = "1")]
    pub(crate) file: u64,
    #[prost(uint64, tag = "2")]
    pub(crate) offset: u64,
    #[prost(uint64, tag = "3")]
    pub(crate) length: u64,
    #[prost(bool, tag = "4")]
    pub(crate) starts_inside_line: bool,
    #[prost(message, required, tag = "5")]
    pub(crate) labels: Pairs,
}

/// Lines that cannot be read again from their source.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Spool {
    #[prost(message, repeated, tag = "1")]
    pub(crate) streams: Vec<Pairs>,
    #[prost(message, repeated, tag = "2")]
    pub(crate) lines: Vec<SpooledLine>,
    /// Whether the lines may be repeats, so that equal timestamps must stay equal.
    #[prost(bool, tag = "3")]
    pub(crate) may_repeat: bool,
    #[prost(message, repeated, tag = "4")]
    pub(crate) shared_metadata: Vec<Pairs>,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct SpooledLine {
    /// Index in [`Spool::streams`].
    #[prost(uint32, tag = "1")]
    pub(crate) stream: u32,
    #[prost(sfixed64, optional, tag = "2")]
    pub(crate) timestamp: Option<i64>,
    #[prost(string, tag = "3")]
    pub(crate) text: String,
    #[prost(message, required, tag = "4")]
    pub(crate) metadata: Pairs,
    /// Index in [`Spool::shared_metadata`] of the pairs that follow.
    #[prost(uint32, optional, tag = "5")]
    pub(crate) shared_metadata: Option<u32>,
}

/// The stages release the entries that have timed out.
#[derive(Clone, Copy, PartialEq, Message)]
pub(crate) struct Flush {
    /// The source has ended, so they release all.
    #[prost(bool, tag = "1")]
    pub(crate) is_final: bool,
}

/// Names and values in turn.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Pairs {
    #[prost(string, repeated, tag = "1")]
    pub(crate) texts: Vec<String>,
}

/// Entries of a positions file, for tracks that do not exist yet.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Imports {
    /// When they were imported.
    #[prost(int64, tag = "1")]
    pub(crate) time: i64,
    /// By path. The offset of a compressed file counts lines.
    #[prost(btree_map = "string, message", tag = "2")]
    pub(crate) files: BTreeMap<String, Mark>,
    #[prost(btree_map = "string, string", tag = "3")]
    pub(crate) cursors: BTreeMap<String, String>,
}

impl Page {
    /// Applies a later page of the same track.
    pub(super) fn merge(&mut self, later: Self) {
        if later.key.is_some() {
            *self = later;
            return;
        }
        self.place = later.place.or(self.place.take());
        self.finished = later.finished.or(self.finished.take());
        self.steps.extend(later.steps);
        if let Some(checkpoint) = later.checkpoint {
            self.steps.retain(|step| step.number >= checkpoint.next_step);
            self.checkpoint = Some(checkpoint);
        }
    }
}

impl Step {
    pub(crate) fn block(&self) -> Option<&Block> {
        match &self.input {
            Some(Input::Block(block)) => Some(block),
            _ => None,
        }
    }

    /// Size of the lines.
    pub(crate) fn bytes(&self) -> u64 {
        match &self.input {
            Some(Input::Block(block)) => block.length,
            Some(Input::Spool(spool)) => spool.encoded_len() as u64,
            Some(Input::Flush(_)) | None => 0,
        }
    }
}

impl Pairs {
    pub(crate) fn of_labels(labels: &Labels) -> Self {
        Self {
            texts: labels
                .iter()
                .flat_map(|label| [label.name.to_string(), label.value.to_string()])
                .collect(),
        }
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.texts.chunks_exact(2).map(|pair| (pair[0].as_str(), pair[1].as_str()))
    }

    pub(crate) fn to_labels(&self) -> Labels {
        // They were valid when they were written, and records have checksums.
        Labels::from_pairs(self.iter()).unwrap_or_default()
    }
}
