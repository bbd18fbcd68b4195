use std::collections::BTreeMap;
use std::num::NonZeroU32;
use std::time::Duration;

use futures_util::StreamExt;
use larch_engine::{DeletedRows, HiddenRows};
use larch_limits::{LimitsSettings, Retention};
use larch_proto::{
    CountedLabels, Direction, LabelsQuery, ReadBatch, ReadRequest, RowBatch, Selection, WalPosition,
};
use larch_segment::{Provenance, RowParts};
use larch_types::{
    DeleteRequestId, Labels, MatchOp, Monotonic, NodeId, SegmentId, Span, StreamOrder, StreamShard, Timestamp,
};
use proptest::prelude::*;

use super::{chunks, estimate, histogram, labels, rows};
use crate::record::PushOrigin;
use crate::selection::source::Source;
use crate::selection::{VisibleSelection, compile_selection};
use crate::tenants::Tenant;
use crate::tenants::feed::FeedCount;
use crate::tenants::rows::RowLocation;
use crate::testing::{Line, needle, push, selection};

const APPS: [&str; 3] = ["{app=\"a\", env=\"x\"}", "{app=\"b\"}", "{app=\"c\", env=\"y\"}"];

/// One row of a result: stream, time, line.
type Row = (String, i64, String);

fn tenant(pushes: &[Vec<Line<'_>>]) -> Tenant {
    sealed_tenant(pushes, &[])
}

/// Seals the rows after each of the pushes with these numbers.
fn sealed_tenant(pushes: &[Vec<Line<'_>>], seals: &[usize]) -> Tenant {
    let tenant = Tenant::new("acme".parse().unwrap(), FeedCount::default());
    for (number, lines) in pushes.iter().enumerate() {
        let position = WalPosition(number as u64 + 1);
        tenant
            .apply(
                &push(number as u128, lines),
                &PushOrigin::Local,
                position,
                Monotonic::from_start(Duration::ZERO),
            )
            .unwrap();
        if seals.contains(&number) {
            let inputs = RowParts(Vec::from_iter(tenant.rows.begin_seal().unwrap().0.pop()));
            let provenance = Provenance::fresh(SegmentId::from_u128(number as u128), NodeId::from_u128(1));
            tenant.rows.finish_seal(&inputs, inputs.seal(provenance).unwrap());
        }
    }
    tenant
}

fn sources(tenant: &Tenant) -> Vec<Source> {
    let in_memory = |location| match location {
        RowLocation::Memory(source) => source,
        RowLocation::File(_) => panic!("these tests do not flush"),
    };
    tenant.rows.view().locations.into_iter().map(in_memory).collect()
}

/// Reading rows in memory never waits, so the runtime needs no timer.
fn wait<T>(future: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread().build().unwrap().block_on(future)
}

fn rows_of(batch: &RowBatch) -> impl Iterator<Item = Row> {
    batch.rows.iter().map(|row| {
        let stream = batch.streams[row.stream as usize].clone();
        let level = row.level.map(|level| batch.levels[level as usize].as_str());
        let line = String::from_utf8(row.line.to_vec()).unwrap();
        assert_eq!(level, Some(if line.contains("error") { "error" } else { "info" }));
        assert_eq!(row.metadata[0].value.as_str(), line.len().to_string());
        (stream, row.timestamp.nanos(), line)
    })
}

fn read(tenant: &Tenant, query: rows::RowsQuery) -> Vec<Row> {
    wait(async {
        let mut found = Vec::new();
        let mut batches = rows::read(sources(tenant), query).await.unwrap();
        while let Some(batch) = batches.next().await {
            found.extend(rows_of(&batch.unwrap()));
        }
        found
    })
}

/// The expected rows: distinct, and sorted by time, stream order and push.
fn expected(pushes: &[Vec<Line<'_>>], start: i64, end: i64, text: &str, direction: Direction) -> Vec<Row> {
    let mut kept: Vec<(i64, StreamOrder, usize, Row)> = Vec::new();
    for (number, line) in pushes.iter().flatten().enumerate() {
        let (stream, time, line) = *line;
        let row = (stream.to_owned(), time, line.to_owned());
        let wanted = start <= time && time < end && line.contains(text);
        if wanted && !kept.iter().any(|(_, _, _, known)| *known == row) {
            kept.push((time, StreamOrder::of(&stream.parse::<Labels>().unwrap()), number, row));
        }
    }
    kept.sort_by(|a, b| {
        let forward = (a.0, a.1, a.2).cmp(&(b.0, b.1, b.2));
        let backward = b.0.cmp(&a.0).then(a.1.cmp(&b.1)).then(b.2.cmp(&a.2));
        if direction == Direction::Forward { forward } else { backward }
    });
    kept.into_iter().map(|(_, _, _, row)| row).collect()
}

fn lines() -> impl Strategy<Value = Vec<Vec<Line<'static>>>> {
    let texts = prop::sample::select(vec!["one", "two error", "three", "", "error"]);
    let line = (prop::sample::select(APPS.to_vec()), -3_i64..6, texts);
    prop::collection::vec(prop::collection::vec(line, 1..8), 1..12)
}

fn visible(selection: &Selection) -> VisibleSelection {
    VisibleSelection::new(compile_selection(selection).unwrap(), HiddenRows::default())
}

/// Rows before `expiry` have expired, and rows of one stream that contain `error` are deleted.
fn hidden(expiry: i64) -> HiddenRows {
    let limits = LimitsSettings { retention_period: Span::from_nanos(100), ..Default::default() };
    let range = (Timestamp::from_nanos(0), Timestamp::from_nanos(4));
    let delete = DeletedRows::new(DeleteRequestId::from_u128(1), r#"{app="b"} |= "error""#, range).unwrap();
    HiddenRows::new(Some(Retention::new(&limits).unwrap()), Timestamp::from_nanos(expiry + 100), vec![delete])
}

fn is_deleted((stream, time, line): &Row) -> bool {
    stream == APPS[1] && (0..4).contains(time) && line.contains("error")
}

/// All ways to read rows agree about hidden ones.
#[test]
fn hidden_rows_are_not_counted() {
    let pushes =
        vec![vec![(APPS[0], 2, "old"), (APPS[0], 5, "new"), (APPS[1], 3, "error"), (APPS[2], 1, "old")]];
    let tenant = tenant(&pushes);
    let selection = || VisibleSelection::new(compile_selection(&selection(&[], 0, 10)).unwrap(), hidden(3));
    let found = wait(estimate::read(sources(&tenant), &selection(), &[])).unwrap();
    assert_eq!((found.streams, found.rows), (1, 1));
    let found = wait(async {
        let batches = labels::read(sources(&tenant), &selection(), &LabelsQuery::Series).await.unwrap();
        batches.map(|batch| batch.unwrap().texts).concat().await
    });
    assert_eq!(found, [APPS[0]]);
}

proptest! {
    #[test]
    fn rows_are_sorted_and_distinct(
        pushes in lines(),
        start in -4_i64..6,
        length in 0_i64..8,
        limit in 0_u64..10,
        seals in prop::collection::vec(0_usize..12, 0..4),
        text in prop::sample::select(vec!["", "error", "o", "absent"]),
        forward in any::<bool>(),
        (has_hidden, expiry) in (any::<bool>(), -3_i64..6),
    ) {
        let direction = if forward { Direction::Forward } else { Direction::Backward };
        let tenant = sealed_tenant(&pushes, &seals);
        let selected = compile_selection(&selection(&[], start, start + length)).unwrap();
        let hidden = if has_hidden { hidden(expiry) } else { HiddenRows::default() };
        let selection = VisibleSelection::new(selected, hidden);
        let query = rows::RowsQuery {
            selection,
            needles: if text.is_empty() { vec![] } else { vec![needle(text)] },
            direction,
            limit,
        };
        let mut want = expected(&pushes, start, start + length, text, direction);
        want.retain(|row| !has_hidden || row.1 >= expiry && !is_deleted(row));
        // All rows with the time of the last one are returned.
        if limit > 0 && want.len() > limit as usize {
            let last = want[limit as usize - 1].1;
            let end = want.iter().skip(limit as usize).take_while(|row| row.1 == last).count();
            want.truncate(limit as usize + end);
        }
        prop_assert_eq!(read(&tenant, query), want);
    }
}

#[test]
fn sealed_rows_are_sent_as_chunks_if_the_caller_can_use_them() {
    let pushes = [vec![(APPS[0], 2, "old")], vec![(APPS[0], 5, "new")], vec![(APPS[0], 6, "plain")]];
    let tenant = sealed_tenant(&pushes, &[0, 1]);
    // Returns the size of each message with chunks, and the number of sources that are left for rows.
    let send = |max_chunk_bytes, text, hidden| {
        let request = ReadRequest {
            selection: selection(&[], 0, 10),
            needles: vec![needle(text)],
            direction: Direction::Forward,
            limit: 0,
            deletes_known: Vec::new(),
            max_chunk_bytes,
        };
        let mut sources = sources(&tenant);
        let selection = VisibleSelection::new(compile_selection(&request.selection).unwrap(), hidden);
        let size = |batch| match batch {
            Ok(ReadBatch::Chunks(batch)) => batch.pages.concat().len() as u64,
            other => panic!("{other:?}"),
        };
        let batches = wait(chunks::take(&tenant.id, &mut sources, &request, &selection)).unwrap();
        (wait(batches.map(size).collect::<Vec<u64>>()), sources.len())
    };
    let (sizes, left) = send(u64::MAX, "", HiddenRows::default());
    assert_eq!((sizes.len(), left), (2, 1));
    assert_eq!(send(sizes[0] + 1, "", HiddenRows::default()), (vec![sizes[0]], 2), "too many bytes");
    assert_eq!(send(u64::MAX, "", hidden(3)), (vec![sizes[1]], 2), "expired rows");
    assert_eq!(send(u64::MAX, "absent", HiddenRows::default()), (vec![], 1), "the filter");
}

/// Several chunks and several batches, with times that go up and down.
#[test]
fn many_chunks_are_merged() {
    let texts: Vec<String> = (0..60_000).map(|number| format!("{number} {}", "x".repeat(40))).collect();
    let line =
        |(number, text): (usize, &'static str)| (APPS[number % 3], (number as i64 * 7919) % 60_000, text);
    let texts: &'static [String] = texts.leak();
    let lines: Vec<Line<'_>> = texts.iter().map(String::as_str).enumerate().map(line).collect();
    let pushes: Vec<Vec<Line<'_>>> = lines.chunks(1000).map(<[_]>::to_vec).collect();
    let tenant = tenant(&pushes);
    assert!(sources(&tenant)[0].chunks().len() > 2);
    for direction in [Direction::Forward, Direction::Backward] {
        for limit in [0, 5, 5000] {
            let selection = visible(&selection(&[], 0, 60_000));
            let found = read(&tenant, rows::RowsQuery { selection, needles: Vec::new(), direction, limit });
            let times: Vec<i64> = found.iter().map(|row| row.1).collect();
            let want = if limit == 0 { 60_000 } else { limit as i64 };
            let want: Vec<i64> = match direction {
                Direction::Forward => (0..want).collect(),
                Direction::Backward => (60_000 - want..60_000).rev().collect(),
            };
            assert!(times == want, "{direction:?} {limit}");
        }
    }
}

#[test]
fn matchers_policy_and_shard_select_streams() {
    let pushes = vec![vec![(APPS[0], 1, "0"), (APPS[1], 1, "1"), (APPS[2], 1, "2")]];
    let tenant = tenant(&pushes);
    let selected = |change: &dyn Fn(&mut larch_proto::Selection), matchers: &[(&str, MatchOp, &str)]| {
        let mut selection = selection(matchers, 0, 9);
        change(&mut selection);
        let query = rows::RowsQuery {
            selection: visible(&selection),
            needles: Vec::new(),
            direction: Direction::Forward,
            limit: 0,
        };
        let mut lines: Vec<String> = read(&tenant, query).into_iter().map(|row| row.2).collect();
        lines.sort();
        let compiled = compile_selection(&selection).unwrap();
        let one_by_one = APPS.iter().enumerate().filter(|(_, text)| {
            compiled.has_stream(&text.parse().unwrap(), larch_types::StreamId::of_canonical(text))
        });
        assert_eq!(lines, one_by_one.map(|(number, _)| number.to_string()).collect::<Vec<_>>());
        lines.concat()
    };
    let same = |_: &mut larch_proto::Selection| {};
    assert_eq!(selected(&same, &[]), "012");
    assert_eq!(selected(&same, &[("app", MatchOp::Equal, "b")]), "1");
    assert_eq!(selected(&same, &[("env", MatchOp::Equal, "")]), "1");
    assert_eq!(selected(&same, &[("env", MatchOp::NotEqual, "x"), ("app", MatchOp::Regex, "b|c")]), "12");
    assert_eq!(selected(&same, &[("env", MatchOp::NotRegex, ".*")]), "");
    let policy = |selection: &mut larch_proto::Selection| {
        let allowed = crate::testing::selection(&[("env", MatchOp::NotEqual, "")], 0, 0).any_of;
        selection.policy = larch_proto::AccessPolicy::AnyOf(allowed);
    };
    assert_eq!(selected(&policy, &[]), "02");
    let nothing = |selection: &mut larch_proto::Selection| {
        selection.policy = larch_proto::AccessPolicy::AnyOf(Vec::new());
    };
    assert_eq!(selected(&nothing, &[]), "");
    let mut parts = String::new();
    for index in 0..4 {
        let shard =
            move |selection: &mut larch_proto::Selection| selection.shard = StreamShard::new(index, 4);
        parts.push_str(&selected(&shard, &[]));
    }
    let mut parts: Vec<char> = parts.chars().collect();
    parts.sort_unstable();
    assert_eq!(parts, ['0', '1', '2'], "every stream is in one shard");
}

#[test]
fn labels_need_rows_in_the_time_range() {
    let tenant =
        tenant(&[vec![(APPS[0], 10, "x"), (APPS[1], 20, "x")], vec![(APPS[2], 30, "x"), (APPS[0], 30, "y")]]);
    let read = |query: LabelsQuery, start, end| {
        let selection = visible(&selection(&[], start, end));
        wait(async {
            let mut texts = Vec::new();
            let mut parts = labels::read(sources(&tenant), &selection, &query).await.unwrap();
            while let Some(part) = parts.next().await {
                texts.extend(part.unwrap().texts);
            }
            texts
        })
    };
    assert_eq!(read(LabelsQuery::Names, 0, 99), ["app", "env"]);
    assert_eq!(read(LabelsQuery::Names, 11, 30), ["app"]);
    assert_eq!(read(LabelsQuery::Values("app".to_owned()), 0, 99), ["a", "b", "c"]);
    assert_eq!(read(LabelsQuery::Values("app".to_owned()), 10, 20), ["a"]);
    assert_eq!(read(LabelsQuery::Values("nosuch".to_owned()), 0, 99), [""; 0]);
    assert_eq!(read(LabelsQuery::Series, 20, 99), [APPS[0], APPS[1], APPS[2]]);
    assert_eq!(read(LabelsQuery::Series, 31, 99), [""; 0]);
}

proptest! {
    #[test]
    fn histograms_count_whole_cells(pushes in lines(), start in -3_i64..4, minutes in 0_i64..5, width in 1_u32..3) {
        // One unit of time is half a minute, so many rows lie on the edges of cells.
        const HALF: i64 = 30_000_000_000;
        let spread = |line: &Line<'static>| (line.0, line.1 * HALF, line.2);
        let pushes: Vec<Vec<Line<'_>>> = pushes.iter().map(|push| push.iter().map(spread).collect()).collect();
        let tenant = tenant(&pushes);
        let from = start * 2 * HALF + 1;
        let to = (start + minutes) * 2 * HALF + 1;
        let width_ns = i64::from(width) * 2 * HALF;
        let query = histogram::HistogramQuery {
            selection: visible(&selection(&[], from, to)),
            minutes_per_cell: NonZeroU32::new(width).unwrap(),
            labels: CountedLabels::Only(["detected_level".to_owned()].into()),
        };
        let node = NodeId::from_u128(5);
        let mut got = BTreeMap::new();
        wait(async {
            let mut parts = histogram::read(sources(&tenant), &query, node).await.unwrap();
            while let Some(part) = parts.next().await {
                let part = part.unwrap();
                for cell in &part.cells {
                    let stream = part.streams[cell.stream as usize].clone();
                    assert!(cell.end.nanos() - width_ns < cell.first.nanos() && cell.first <= cell.last && cell.last <= cell.end);
                    let by_level: u64 = cell.levels.iter().map(|level| level.rows).sum();
                    assert_eq!(by_level, cell.rows);
                    let twice = got.insert((stream, cell.end.nanos()), (cell.rows, cell.bytes));
                    assert_eq!(twice, None);
                }
            }
        });
        let mut want = BTreeMap::new();
        for (stream, time, line) in expected(&pushes, from, to, "", Direction::Forward) {
            let end = (time - 1).div_euclid(width_ns) * width_ns + width_ns;
            if from <= end - width_ns + 1 && end < to {
                let cell: &mut (u64, u64) = want.entry((stream, end)).or_default();
                *cell = (cell.0 + 1, cell.1 + line.len() as u64);
            }
        }
        prop_assert_eq!(got, want);
    }

    #[test]
    fn estimates_count_rows(pushes in lines(), start in -4_i64..6, length in 0_i64..8) {
        let tenant = tenant(&pushes);
        let selection = visible(&selection(&[], start, start + length));
        let estimate = wait(estimate::read(sources(&tenant), &selection, &[])).unwrap();
        let want = expected(&pushes, start, start + length, "", Direction::Forward);
        let streams: std::collections::BTreeSet<&String> = want.iter().map(|row| &row.0).collect();
        prop_assert_eq!((estimate.rows, estimate.streams), (want.len() as u64, streams.len() as u64));
    }
}
