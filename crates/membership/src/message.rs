//! The messages of `chitchat`, read within bounds. Its own decoder has none, and hides the parts of a message.
//!
//! ```text
//! message   magic u16 · version u8 · kind u8, then by kind: digest label | digest delta | delta | nothing
//! digest    count u16, then for each process: id · heartbeat u64 · two versions u64
//! delta     blocks of 1 (zstd) or 2 (plain) · length u16 · bytes, then 0. Together the blocks hold operations:
//!             0 · id · two versions u64                  starts the update of a process
//!             1 · key · value · version u64 · status u8  sets or deletes a pair
//!             2 · version u64                            ends an update without pairs
//! ```
//!
//! Numbers are little-endian, and texts start with their length as u16.

use std::borrow::Cow;

use chitchat::{ChitchatId, ChitchatMessage, Deserializable, NodeState, Serializable};

/// The largest datagram of UDP over IPv4, less room for the encryption.
pub(crate) const MAX_MESSAGE_BYTES: usize = 65_507 - 128;

/// A digest cannot be split over datagrams. This leaves room for the largest update of one process.
pub(crate) const MAX_DIGEST_BYTES: usize = 60_000;

/// All pairs of one process, counted by [`pair_bytes`]. A process with all roles takes about 1,500.
pub(crate) const MAX_STATE_BYTES: usize = 4096;

/// Names of processes are ids of 26 bytes.
const MAX_NAME_BYTES: usize = 64;

/// The label must fit beside the largest digest, and `chitchat` logs foreign ones.
const MAX_LABEL_BYTES: usize = 1024;

/// An entry of a digest takes at least 41 bytes, and a delta only tells of the processes in its sender's digest.
const MAX_UPDATES: usize = MAX_DIGEST_BYTES / 41;

/// The largest delta of a process that keeps the other bounds, about 6 MB. An update starts with less than 128 bytes.
const MAX_DELTA_BYTES: usize = MAX_UPDATES * (128 + MAX_STATE_BYTES);

pub(crate) const SYN: u8 = 0;
pub(crate) const SYN_ACK: u8 = 1;
pub(crate) const ACK: u8 = 2;

/// Why a message, or a part of it, was refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Rejection {
    #[error("it is no gossip message")]
    Malformed,
    #[error("it unpacks to more than {MAX_UPDATES} processes or {MAX_DELTA_BYTES} bytes")]
    LargeDelta,
    #[error("it names a process with more than {MAX_NAME_BYTES} bytes")]
    LongName,
    #[error("its memberlist.cluster_label is longer than {MAX_LABEL_BYTES} bytes: shorten it")]
    LongLabel,
    #[error("a process publishes more than {MAX_STATE_BYTES} bytes: shorten its name, zone and address")]
    LargeState,
    #[error(
        "the list of processes is full ({MAX_DIGEST_BYTES} bytes), so new ones are ignored until others have been \
         gone for 30 minutes: restart processes more slowly, and look for one that restarts all the time"
    )]
    TooManyProcesses,
}

/// A message within all bounds that do not depend on earlier messages.
pub(crate) struct Message<'a> {
    head: [u8; 4],
    pub(crate) digest: Vec<DigestEntry<'a>>,
    label: &'a [u8],
    pub(crate) delta: Vec<Update<'a>>,
}

pub(crate) struct DigestEntry<'a> {
    pub(crate) id: ChitchatId,
    pub(crate) heartbeat: u64,
    encoded: Cow<'a, [u8]>,
}

impl DigestEntry<'_> {
    /// The entry of a peer that knows exactly this state.
    pub(crate) fn of(id: &ChitchatId, state: &NodeState) -> Self {
        let heartbeat = u64::from(state.heartbeat());
        let mut encoded = id.serialize_to_vec();
        for number in [heartbeat, state.last_gc_version(), state.max_version()] {
            number.serialize(&mut encoded);
        }
        Self { id: id.clone(), heartbeat, encoded: encoded.into() }
    }
}

/// The changes of one process.
pub(crate) struct Update<'a> {
    pub(crate) id: ChitchatId,
    /// Keys and values.
    pub(crate) pairs: Vec<(&'a [u8], &'a [u8])>,
    encoded: &'a [u8],
}

impl<'a> Message<'a> {
    /// Decompresses the delta into `unpacked`.
    pub(crate) fn parse(mut bytes: &'a [u8], unpacked: &'a mut Vec<u8>) -> Result<Self, Rejection> {
        let rest = &mut bytes;
        let mut message = Self { head: read(rest)?, digest: Vec::new(), label: &[], delta: Vec::new() };
        let kind = message.head[3];
        if kind == SYN || kind == SYN_ACK {
            for _ in 0..read::<u16>(rest)? {
                let start = *rest;
                let id = read_id(rest)?;
                let heartbeat = read(rest)?;
                read::<[u8; 16]>(rest)?;
                message.digest.push(DigestEntry { id, heartbeat, encoded: consumed(start, rest).into() });
            }
        }
        if kind == SYN {
            message.label = read_text(rest)?;
            if message.label.len() > MAX_LABEL_BYTES {
                return Err(Rejection::LongLabel);
            }
        }
        if kind == SYN_ACK || kind == ACK {
            unpack(rest, unpacked)?;
            let mut operations = unpacked.as_slice();
            while !operations.is_empty() {
                if message.delta.len() == MAX_UPDATES {
                    return Err(Rejection::LargeDelta);
                }
                message.delta.push(read_update(&mut operations)?);
            }
        }
        Ok(message)
    }

    /// Encodes the message without compression.
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut out = self.head.to_vec();
        let kind = self.head[3];
        if kind == SYN || kind == SYN_ACK {
            // A datagram and the own state hold a few thousand entries.
            (self.digest.len() as u16).serialize(&mut out);
            self.digest.iter().for_each(|entry| out.extend_from_slice(&entry.encoded));
        }
        if kind == SYN {
            write_text(&mut out, self.label);
        }
        if kind == SYN_ACK || kind == ACK {
            for update in &self.delta {
                out.push(2);
                write_text(&mut out, update.encoded);
            }
            out.push(0);
        }
        out
    }
}

/// Encodes a message of this process. `chitchat` fills a datagram without regard to its own header and the encryption.
/// Then only the first updates are sent, and the others follow in the next rounds.
pub(crate) fn serialize(message: &ChitchatMessage) -> Vec<u8> {
    let bytes = message.serialize_to_vec();
    if bytes.len() <= MAX_MESSAGE_BYTES {
        return bytes;
    }
    let mut unpacked = Vec::new();
    let Ok(mut message) = Message::parse(&bytes, &mut unpacked) else { return bytes };
    loop {
        message.delta.truncate(message.delta.len() / 2);
        let shorter = message.encode();
        if shorter.len() <= MAX_MESSAGE_BYTES || message.delta.is_empty() {
            return shorter;
        }
    }
}

/// Size of the entry of a process in a digest.
pub(crate) fn entry_bytes(id: &ChitchatId) -> usize {
    id.serialized_len() + 24
}

/// Estimated memory of a pair. Its constant part also limits the number of keys.
pub(crate) fn pair_bytes(key: &[u8], value: &[u8]) -> usize {
    64 + key.len() + value.len()
}

fn unpack(rest: &mut &[u8], out: &mut Vec<u8>) -> Result<(), Rejection> {
    let mut zstd = zstd::bulk::Decompressor::new().map_err(|_| Rejection::Malformed)?;
    let mut block = Vec::with_capacity(usize::from(u16::MAX));
    loop {
        let plain = match read::<u8>(rest)? {
            0 => return Ok(()),
            1 => {
                let packed = read_text(rest)?;
                let length =
                    zstd.decompress_to_buffer(packed, &mut block).map_err(|_| Rejection::Malformed)?;
                &block[..length]
            }
            2 => read_text(rest)?,
            _ => return Err(Rejection::Malformed),
        };
        if out.len() + plain.len() > MAX_DELTA_BYTES {
            return Err(Rejection::LargeDelta);
        }
        out.extend(plain);
    }
}

fn read_update<'a>(rest: &mut &'a [u8]) -> Result<Update<'a>, Rejection> {
    let start = *rest;
    if read::<u8>(rest)? != 0 {
        return Err(Rejection::Malformed);
    }
    let id = read_id(rest)?;
    read::<[u8; 16]>(rest)?;
    let mut pairs = Vec::new();
    let mut size = 0;
    while let Some(pair) = rest.strip_prefix(&[1]) {
        *rest = pair;
        let key = read_text(rest)?;
        let value = read_text(rest)?;
        read::<[u8; 9]>(rest)?;
        // `chitchat` panics if the first character of a key has several bytes.
        if !key.is_ascii() {
            return Err(Rejection::Malformed);
        }
        size += pair_bytes(key, value);
        if size > MAX_STATE_BYTES {
            return Err(Rejection::LargeState);
        }
        pairs.push((key, value));
    }
    // After pairs, a version that is lower than theirs makes `chitchat` panic.
    if pairs.is_empty() && rest.starts_with(&[2]) {
        read::<[u8; 9]>(rest)?;
    }
    Ok(Update { id, pairs, encoded: consumed(start, rest) })
}

fn read_id(rest: &mut &[u8]) -> Result<ChitchatId, Rejection> {
    let id: ChitchatId = read(rest)?;
    if id.node_id.len() > MAX_NAME_BYTES { Err(Rejection::LongName) } else { Ok(id) }
}

fn read<T: Deserializable>(rest: &mut &[u8]) -> Result<T, Rejection> {
    T::deserialize(rest).map_err(|_| Rejection::Malformed)
}

fn read_text<'a>(rest: &mut &'a [u8]) -> Result<&'a [u8], Rejection> {
    let length = read::<u16>(rest)?;
    rest.split_off(..usize::from(length)).ok_or(Rejection::Malformed)
}

/// The text must be shorter than 64 KiB.
pub(crate) fn write_text(out: &mut Vec<u8>, text: &[u8]) {
    (text.len() as u16).serialize(out);
    out.extend(text);
}

fn consumed<'a>(start: &'a [u8], rest: &[u8]) -> &'a [u8] {
    &start[..start.len() - rest.len()]
}
