//! Pages return each row once, wherever its copies are when a page is read.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use larch_proto::{Direction, Page, PageQuestion, Question, ResultPart, RowPlace, TieOrder};
use larch_types::{PushStamp, StreamOrder, StreamShard};
use proptest::prelude::*;

use super::fakes::{FakeIngester, PushedRow};
use super::harness::{Harness, piece};

const STREAMS: [&str; 3] = [r#"{app="a"}"#, r#"{app="b"}"#, r#"{app="c", env="d"}"#];
const ALL: &str = r#"{app=~".+"}"#;
/// Two ingesters and two segments.
const SOURCES: usize = 4;

/// A row, and the stamp of its copy in each source.
type Copies = (PushedRow, [Option<u8>; SOURCES]);

/// The same rows in several states, such as before and after a merge. Each piece reads the next state.
struct States {
    harnesses: Vec<Harness>,
    pieces: AtomicU64,
}

impl States {
    /// The rows with all copies, only their first copies in an ingester, and only those in a segment.
    async fn new(rows: &[Copies]) -> Self {
        let of_source = |source: usize| -> Vec<PushedRow> {
            rows.iter().filter_map(|(row, stamps)| Some(stamped(row, stamps[source]?))).collect()
        };
        let spread =
            Harness::new(vec![FakeIngester::new(1, of_source(0)), FakeIngester::new(2, of_source(1))]);
        for source in (2..SOURCES).filter(|source| !of_source(*source).is_empty()) {
            spread.planner.announce(source as u128, &of_source(source)).await;
        }
        let fresh = Harness::new(vec![FakeIngester::new(1, first_copies(rows))]);
        let merged = Harness::new(vec![FakeIngester::new(1, Vec::new())]);
        merged.planner.announce(1, &first_copies(rows)).await;
        let harnesses = vec![spread, fresh, merged];
        harnesses.iter().for_each(Harness::start);
        Self { harnesses, pieces: AtomicU64::new(0) }
    }

    async fn page(&self, question: &PageQuestion, shard: Option<StreamShard>) -> Vec<(RowPlace, Bytes)> {
        let id = self.pieces.fetch_add(1, Ordering::Relaxed);
        let mut piece = piece(id, &["t"], Question::Page(question.clone()));
        piece.shard = shard;
        let (parts, end) = self.harnesses[id as usize % self.harnesses.len()].ask(piece).await;
        end.unwrap();
        let mut rows = Vec::new();
        for part in parts {
            let ResultPart::Entries(batch) = part else { panic!("{part:?}") };
            rows.extend(batch.places.into_iter().zip(batch.entries.into_iter().map(|entry| entry.line)));
        }
        assert!(rows.len() as u64 <= question.limit);
        rows
    }

    /// Reads pages until one is not full.
    async fn read(&self, mut question: PageQuestion, shard: Option<StreamShard>) -> Vec<(RowPlace, Bytes)> {
        let mut all = Vec::new();
        loop {
            let rows = self.page(&question, shard).await;
            all.extend_from_slice(&rows);
            assert!(all.len() < 1000, "pages repeat");
            if (rows.len() as u64) < question.limit {
                return all;
            }
            question.page.cursor = rows.last().map(|(place, _)| *place);
        }
    }

    async fn stop(self) {
        for harness in self.harnesses {
            harness.stop().await;
        }
    }
}

fn stamped(row: &PushedRow, stamp: u8) -> PushedRow {
    PushedRow { tie: TieOrder { stamp: PushStamp(stamp.into()), ..row.tie }, ..row.clone() }
}

/// In the order of a forward query.
fn first_copies(rows: &[Copies]) -> Vec<PushedRow> {
    let first = |(row, stamps): &Copies| stamped(row, *stamps.iter().flatten().min().unwrap());
    let mut rows: Vec<PushedRow> = rows.iter().map(first).collect();
    rows.sort_by_key(|row| (row.timestamp, StreamOrder::of(&row.stream.labels), row.tie));
    rows
}

fn question(query: &str, direction: Direction, limit: u64, cursor: Option<RowPlace>) -> PageQuestion {
    PageQuestion { query: query.to_owned(), direction, limit, page: Page { cursor, is_one_stream: false } }
}

async fn check(rows: Vec<Copies>, limit: u64, start: prop::sample::Index) {
    let states = States::new(&rows).await;
    let model = first_copies(&rows);
    let all = states.read(question(ALL, Direction::Forward, limit, None), None).await;
    assert!(all.iter().map(|(_, line)| line).eq(model.iter().map(|row| &row.line)), "{all:?}");

    let start = start.index(all.len());
    let cursor = Some(all[start].0);
    let earlier: Vec<usize> = (0..start).rev().collect();
    for (direction, beyond) in
        [(Direction::Backward, earlier), (Direction::Forward, (start + 1..all.len()).collect())]
    {
        let want = |keep: &dyn Fn(&PushedRow) -> bool| -> Vec<(RowPlace, Bytes)> {
            beyond.iter().filter(|index| keep(&model[**index])).map(|index| all[*index].clone()).collect()
        };
        let mut sharded = Vec::new();
        for shard in 0..2 {
            sharded.extend(
                states.read(question(ALL, direction, limit, cursor), StreamShard::new(shard, 2)).await,
            );
        }
        sharded.sort_by(|left, right| left.0.compare(&right.0, direction));
        assert_eq!(sharded, want(&|_| true), "{direction:?}");

        let alike = format!(r#"{ALL} |= "1" | line_format "x" | drop app, env"#);
        let mut filtered = want(&|row| row.line.contains(&b'1'));
        filtered.iter_mut().for_each(|(_, line)| *line = Bytes::from("x"));
        assert_eq!(
            states.read(question(&alike, direction, limit, cursor), None).await,
            filtered,
            "{direction:?}"
        );

        let page = Page { cursor, is_one_stream: true };
        let own = want(&|row| row.stream.text == model[start].stream.text);
        // Without the shard, other streams are read, as when two ids begin alike.
        for shard in [page.shard(), None] {
            let question = PageQuestion { page, ..question(ALL, direction, limit, None) };
            assert_eq!(states.read(question, shard).await, own, "{direction:?} {shard:?}");
        }
    }
    states.stop().await;
}

fn rows() -> impl Strategy<Value = Vec<Copies>> {
    let stamps = prop::array::uniform4(prop::option::of(0..8_u8));
    let stamps = stamps.prop_filter("a row has a copy", |stamps| stamps.iter().any(Option::is_some));
    let key = (0..STREAMS.len(), prop_oneof![0..2_i64, 0..20_i64], 0..100_u8);
    prop::collection::btree_map(key, stamps, 1..50).prop_map(|rows: BTreeMap<_, _>| {
        let mut all = Vec::new();
        for (index, ((stream, second, number), stamps)) in (0..).zip(rows) {
            let mut row =
                PushedRow::new("t", STREAMS[stream], second, &format!("{stream} {second} {number}"));
            row.tie.index = index;
            all.push((row, stamps));
        }
        all
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(8))]
    #[test]
    fn pages_have_each_row_once(rows in rows(), limit in 1..8_u64, start in any::<prop::sample::Index>()) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(check(rows, limit, start));
    }
}

#[tokio::test]
async fn rows_with_equal_stamps_and_indexes_have_different_places() {
    let row = |number: usize| {
        let stamps = std::array::from_fn(|source| (source == number % SOURCES).then_some(1));
        (PushedRow::new("t", STREAMS[0], 1, &number.to_string()), stamps)
    };
    let states = States::new(&(0..12).map(row).collect::<Vec<Copies>>()).await;
    let forward = states.read(question(ALL, Direction::Forward, 1, None), None).await;
    let mut backward = states.read(question(ALL, Direction::Backward, 5, None), None).await;
    backward.reverse();
    assert_eq!((forward.len(), &forward), (12, &backward));
    states.stop().await;
}

#[tokio::test]
async fn the_row_of_the_cursor_may_vanish_or_move() {
    let row =
        |line: &str, stamp: u8| (PushedRow::new("t", STREAMS[0], 1, line), [Some(stamp), None, None, None]);
    let states = States::new(&[row("a", 2), row("b", 4), row("c", 6)]).await;
    let all = states.page(&question(ALL, Direction::Forward, 9, None), None).await;
    states.stop().await;
    for rows in [vec![row("a", 2), row("c", 6)], vec![row("a", 2), row("b", 1), row("c", 6)]] {
        let states = States::new(&rows).await;
        for (direction, want) in [(Direction::Backward, &all[..1]), (Direction::Forward, &all[2..])] {
            assert_eq!(states.read(question(ALL, direction, 9, Some(all[1].0)), None).await, want);
        }
        states.stop().await;
    }
}
