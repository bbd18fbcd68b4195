use larch_proto::{AppendEntry, AppendStream, LabelSummary, Pair, Partition};
use larch_types::{NodeId, PushStamp, Timestamp};

use super::*;

fn a_push() -> (TenantId, AppendRequest) {
    let entry = AppendEntry {
        timestamp: Timestamp::from_nanos(-1),
        line: Bytes::from_static(b"\xff line"),
        metadata: vec![Pair { name: "a".into(), value: "b".into() }],
        index: 7,
        level: Some(0),
    };
    let stream = AppendStream {
        labels: "{app=\"x\"}".to_owned(),
        entries: vec![entry],
        policy: String::new(),
        write_shards: 0,
    };
    let request = AppendRequest {
        stamp: PushStamp(u128::MAX - 1),
        levels: vec!["info".to_owned()],
        streams: vec![stream],
        is_import: false,
    };
    ("acme".parse().unwrap(), request)
}

fn a_hand_over() -> HandOverRecord {
    let first = Timestamp::from_nanos(3);
    let last = Timestamp::from_nanos(5);
    let summary = LabelSummary { name: "app".to_owned(), values: vec!["x".to_owned()] };
    let entry = SegmentEntry {
        id: SegmentId::from_u128(12),
        partition: Partition::Day(first.day()),
        first,
        last,
        rows: 7,
        raw_bytes: 70,
        uploader: NodeId::from_u128(9),
        object_bytes: 500,
        footer_offset: 400,
        footer_bytes: 100,
        embedded: None,
        label_summaries: vec![summary],
        deletes_applied: Vec::new(),
        format_version: 2,
    };
    HandOverRecord { file: SegmentId::from_u128(11), entry }
}

fn hex(record: &[u8]) -> String {
    record.iter().map(|byte| format!("{byte:02x}")).collect()
}

#[test]
fn records_survive_a_round_trip() {
    let (tenant, request) = a_push();
    let back = decode(encode_push(&tenant, &request, &BufferPool::new(0))).unwrap();
    assert_eq!(back, Record { tenant: tenant.clone(), content: Content::Push(request, PushOrigin::Local) });
    for files in [vec![], vec![SegmentId::from_u128(7), SegmentId::from_u128(u128::MAX >> 1)]] {
        let flush = FlushRecord { upto: WalPosition(u64::MAX), files };
        let record = encode_flush(&tenant, &flush);
        assert!(is_about_files(&record));
        assert_eq!(decode(record).unwrap().content, Content::Flush(flush));
        let files = vec![SegmentId::from_u128(7), SegmentId::from_u128(8)];
        let record = encode_forget(&tenant, &files);
        assert!(is_about_files(&record));
        assert_eq!(decode(record).unwrap().content, Content::Forget(files));
    }
    let hand_over = a_hand_over();
    let record = encode_hand_over(&tenant, &hand_over);
    assert!(is_about_files(&record));
    assert_eq!(decode(record).unwrap().content, Content::HandOver(hand_over));
    let upload = UploadStartRecord { file: SegmentId::from_u128(1), segment: SegmentId::from_u128(2) };
    assert_eq!(decode(encode_upload_start(&tenant, upload)).unwrap().content, Content::UploadStart(upload));
}

/// A change that cannot read these bytes needs a new version of the log format.
#[test]
fn records_have_the_known_bytes() {
    let (tenant, request) = a_push();
    assert_eq!(hex(&encode_push(&tenant, &request, &BufferPool::new(0))), PUSH_BYTES);
    let flush = FlushRecord { upto: WalPosition(258), files: vec![SegmentId::from_u128(3)] };
    let want = "020461636d65020100000000000003000000000000000000000000000000";
    assert_eq!(hex(&encode_flush(&tenant, &flush)), want);
    let upload = UploadStartRecord { file: SegmentId::from_u128(3), segment: SegmentId::from_u128(4) };
    let want = "040461636d650300000000000000000000000000000004000000000000000000000000000000";
    assert_eq!(hex(&encode_upload_start(&tenant, upload)), want);
    let want = "050461636d6503000000000000000000000000000000";
    assert_eq!(hex(&encode_forget(&tenant, &[SegmentId::from_u128(3)])), want);
    assert_eq!(hex(&encode_hand_over(&tenant, &a_hand_over())), HAND_OVER_BYTES);
}

const HAND_OVER_BYTES: &str = "030461636d650b0000000000000000000000000000000a100000000000000000000000000000000c12020800190300000000000000210500000000000000280730463a100000000000000000000000000000000940f403489003506462080a036170701201787002";

const PUSH_BYTES: &str = "010461636d650a10fffffffffffffffffffffffffffffffe1a04696e666f222a0a097b6170703d2278227d221d09ffffffffffffffff1206ff206c696e651a060a016112016220072800";

#[test]
fn damaged_records_are_refused() {
    let (tenant, request) = a_push();
    assert!(matches!(decode(Bytes::new()), Err(RecordError::Short)));
    assert!(matches!(decode(Bytes::from_static(&[99, 0])), Err(RecordError::Kind(99))));
    assert!(matches!(decode(Bytes::from_static(&[1, 3, b'a'])), Err(RecordError::Short)));
    assert!(matches!(decode(Bytes::from_static(&[1, 0])), Err(RecordError::Tenant(_))));
    let record = encode_push(&tenant, &request, &BufferPool::new(0));
    for end in 0..record.len() {
        // A prefix may be a valid shorter message, but none may panic.
        drop(decode(record.slice(..end)));
    }
    let record =
        encode_flush(&tenant, &FlushRecord { upto: WalPosition(1), files: vec![SegmentId::from_u128(1)] });
    for end in 0..record.len() {
        let is_shorter_list = end == record.len() - size_of::<u128>();
        assert_eq!(decode(record.slice(..end)).is_ok(), is_shorter_list, "{end}");
    }
    let record = encode_hand_over(&tenant, &a_hand_over());
    for end in 0..record.len() {
        drop(decode(record.slice(..end)));
    }
    let upload = UploadStartRecord { file: SegmentId::from_u128(1), segment: SegmentId::from_u128(2) };
    let record = encode_upload_start(&tenant, upload);
    for end in 0..record.len() {
        assert!(decode(record.slice(..end)).is_err(), "{end}");
    }
}
