//! Reads the disks of an ingester, without its own replay code.

use std::collections::{BTreeMap, BTreeSet};

use bytes::{Buf, Bytes};
use larch_proto::{Attempt, Settlement, unpack_rows, wire};
use larch_segment::{Columns, Decoder, verify};
use larch_testkit::sim::SimDir;
use larch_types::SegmentId;
use larch_wal::{Dir, FileName, read_copy};
use prost::Message;

use super::client::{TENANTS, number_of};

/// Kinds of log records.
const FLUSH: u8 = 2;
const HAND_OVER: u8 = 3;
const UPLOAD_START: u8 = 4;
const ATTEMPT: u8 = 6;
const SETTLEMENT: u8 = 7;

/// Tenants and numbers of rows.
pub(crate) type Rows = BTreeSet<(usize, u64)>;

/// Remembers the rows of records and segments, because the same ones are read after every change.
#[derive(Default)]
pub(crate) struct RowReader(BTreeMap<Bytes, Vec<u64>>);

struct Record {
    position: u64,
    kind: u8,
    tenant: usize,
    body: Bytes,
}

impl RowReader {
    /// The rows that an ingester would have after a power cut now.
    pub(crate) fn main_disk(&mut self, disk: &SimDir) -> Rows {
        let disk = disk.synced();
        let mut pushes = Vec::<Record>::new();
        let mut files = [Vec::new(), Vec::new()];
        let mut handed_over = BTreeSet::new();
        for mut record in records(&disk, ".wal") {
            match record.kind {
                ATTEMPT => pushes.push(record),
                FLUSH => {
                    let upto = record.body.get_u64_le();
                    pushes.retain(|push| push.tenant != record.tenant || push.position > upto);
                    files[record.tenant] = record.body.chunks(16).map(|mut id| id.get_u128_le()).collect();
                }
                HAND_OVER => drop(handed_over.insert(record.body.get_u128_le())),
                UPLOAD_START => assert!(
                    !handed_over.contains(&record.body.get_u128_le()),
                    "an announced file is uploaded again"
                ),
                _ => {}
            }
        }
        let mut rows = Rows::new();
        for push in pushes.into_iter().chain(records(&disk, ".rows")) {
            rows.extend(self.attempt(push.tenant, &decode_attempt(push.body)));
        }
        for name in names(&disk, ".seg") {
            let is_it = |id: &u128| {
                !handed_over.contains(id) && name.as_str().starts_with(&SegmentId::from_u128(*id).to_string())
            };
            if let Some(tenant) = files.iter().position(|ids| ids.iter().any(is_it)) {
                let file = disk.open(&name).expect("a listed file");
                let mut bytes = vec![0; file.size().expect("a size") as usize];
                file.read_at(0, &mut bytes).expect("a readable file");
                rows.extend(self.segment(tenant, bytes.into()));
            }
        }
        rows
    }

    /// The same for the copies that it keeps for others.
    pub(crate) fn backup_disk(&mut self, disk: &SimDir) -> Rows {
        let mut copies = Vec::new();
        for record in records(&disk.synced(), ".wal") {
            if record.kind == SETTLEMENT {
                let message = wire::ingest::Settlement::decode(record.body).expect("a message");
                let settled = Settlement::try_from(message).expect("a settlement").attempts;
                copies.retain(|(tenant, copy): &(usize, Attempt)| {
                    *tenant != record.tenant || !settled.contains(copy.id)
                });
            } else {
                copies.push((record.tenant, decode_attempt(record.body)));
            }
        }
        copies.iter().flat_map(|(tenant, copy)| self.attempt(*tenant, copy)).collect()
    }

    /// Panics if the segment does not verify.
    pub(crate) fn segment(&mut self, tenant: usize, object: Bytes) -> Rows {
        self.cached(tenant, object, |object| {
            let segment = verify(object).expect("an intact segment");
            let mut rows = Vec::new();
            for number in 0..segment.totals().chunks {
                let chunk = segment.chunk_of(object, number, Columns::ALL).expect("a chunk");
                rows.extend(chunk.lines(&mut Decoder::new()).expect("lines").iter().map(number_of));
            }
            rows
        })
    }

    fn attempt(&mut self, tenant: usize, attempt: &Attempt) -> Rows {
        self.cached(tenant, attempt.rows.clone(), |packed| {
            let streams = unpack_rows(packed).expect("rows").streams;
            streams.iter().flat_map(|stream| &stream.entries).map(|entry| number_of(&entry.line)).collect()
        })
    }

    fn cached(&mut self, tenant: usize, bytes: Bytes, read: impl FnOnce(&Bytes) -> Vec<u64>) -> Rows {
        self.0.entry(bytes).or_insert_with_key(read).iter().map(|row| (tenant, *row)).collect()
    }
}

pub(crate) fn names(disk: &SimDir, suffix: &str) -> Vec<FileName> {
    disk.list().expect("a list").into_iter().filter(|name| name.as_str().ends_with(suffix)).collect()
}

fn records(disk: &SimDir, suffix: &str) -> Vec<Record> {
    let mut records = Vec::new();
    for name in names(disk, suffix) {
        // A file with rows that were set aside starts with the id of the node.
        let mut is_header = suffix == ".rows";
        let read = read_copy(disk, &name, |position, mut body| {
            if std::mem::take(&mut is_header) {
                return;
            }
            let kind = body.get_u8();
            let len = body.get_u8();
            let name = body.split_to(len.into());
            let tenant = TENANTS.iter().position(|tenant| name == tenant).expect("a known tenant");
            records.push(Record { position: position.0, kind, tenant, body });
        });
        read.expect("a readable file");
    }
    records
}

fn decode_attempt(body: Bytes) -> Attempt {
    wire::ingest::Attempt::decode(body).expect("a message").try_into().expect("an attempt")
}
