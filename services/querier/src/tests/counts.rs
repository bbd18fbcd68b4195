//! Counts equal the number of rows, wherever the rows are stored.

use std::collections::{BTreeMap, BTreeSet};

use larch_proto::{AnswerPath, PieceTenant, Question, ResultPart, ResultSummary};
use larch_types::{ErrorKind, Span, StreamId, StreamShard, Timestamp};
use proptest::prelude::*;

use super::fakes::{FakeIngester, PieceReport, PushedRow};
use super::harness::{Harness, piece, selector};

/// Counting queries. `FILTER` can be replaced by a filter that keeps every line, which forces reading rows.
const QUERIES: [&str; 9] = [
    r#"sum by (app) (count_over_time({app=~".+"} FILTER [5m]))"#,
    r#"sum(rate({app=~".+"} FILTER [2m]))"#,
    r#"sum by (app) (bytes_over_time({app=~".+"} FILTER [3m] offset 1m))"#,
    r#"count_over_time({app="a"} FILTER [4m])"#,
    r#"sum by (detected_level) (count_over_time({app=~".+"} FILTER | drop __error__ [5m]))"#,
    r#"sum by (pod) (count_over_time({app=~".+"} FILTER [5m]))"#,
    r#"sum by (app) (count_over_time({app=~".+"} FILTER | detected_level="error" [5m]))"#,
    r#"sum(bytes_rate({app="a"} FILTER [2m])) / sum(bytes_rate({app=~".+"} FILTER [6m]))"#,
    r#"absent_over_time({app="a"} FILTER [1m])"#,
];

/// Tenants and labels. The first three streams can have bursts.
const STREAMS: [(&str, &str); 6] = [
    ("t", r#"{app="a"}"#),
    ("t", r#"{app="b", pod="p"}"#),
    ("u", r#"{app="a"}"#),
    ("t", r#"{app="a", pod="p"}"#),
    ("t", r#"{app="c", pod="q"}"#),
    ("u", r#"{app="b", pod="p"}"#),
];

const LINES: [(&str, Option<&str>); 3] = [("", None), ("fine", Some("info")), ("it failed", Some("error"))];

/// Volumes must ignore metadata with these names.
const METADATA: [Option<&str>; 4] = [None, Some("pod"), Some("app"), Some("__error__")];

/// Target labels, and whether to group by label names.
const GROUPINGS: [(&[&str], bool); 5] =
    [(&[], false), (&["pod"], false), (&["app", "pod"], false), (&[], true), (&["pod"], true)];

/// Sources 0 and 1 are ingesters, the others segments.
const SOURCES: usize = 5;

/// Source, stream, time in units of ten seconds, line and metadata.
type SingleRow = (usize, usize, i64, usize, usize);

/// Source, stream, first minute and number of minutes. A minute has 80 rows, which is enough for a histogram. They are the
/// same in every source.
type Burst = (usize, usize, i64, i64);

/// Bytes by labels and bucket.
type VolumeSums = BTreeMap<Vec<(String, String)>, BTreeMap<u32, f64>>;

/// The rows that a piece asks for.
#[derive(Debug, Clone, Copy)]
struct Extent {
    tenants: &'static [&'static str],
    /// In seconds. The end is excluded.
    start: i64,
    end: i64,
    shard: Option<StreamShard>,
}

struct Fixture {
    harness: Harness,
    extent: Extent,
    /// The rows of the extent, without copies.
    rows: Vec<PushedRow>,
    last_piece: u64,
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(12))]

    #[test]
    fn counts_are_of_rows(
        singles in prop::collection::vec(single_row(), 0..40),
        bursts in prop::collection::vec((0..SOURCES, 0_usize..3, 0_i64..14, 2_i64..9), 0..5),
        copied in any::<bool>(),
        extent in extent(),
        query in 0..QUERIES.len(),
        (start, length, unit) in (0_i64..60, 0_i64..120, prop_oneof![1 => Just(1_i64), 3 => Just(6)]),
        step in prop::sample::select(vec![0_i64, 5, 6, 30, 60]),
        (grouping, max_series) in (0..GROUPINGS.len(), 1_u64..4),
    ) {
        let steps = (start / unit * unit, (start + length) / unit * unit, step);
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(async {
            let mut sources = sources(&singles, &bursts);
            if copied {
                sources.extend([sources[0].clone(), sources[2].clone()]);
            }
            let mut fixture = Fixture::new(sources, extent).await;
            fixture.check_metric(QUERIES[query], steps).await;
            fixture.check_stats().await;
            for (step, max_series) in [(0, 100), (45, 100), (600, 100), (600, max_series)] {
                fixture.check_volume(GROUPINGS[grouping], step, max_series).await;
            }
            fixture.harness.stop().await;
        });
    }
}

/// Histograms count most rows. The others are in partial minutes, in sparse streams, or beside rows of another source.
#[tokio::test]
async fn histograms_and_uncounted_rows_add_up() {
    let bursts = [(2, 0, 0, 20), (3, 1, 0, 12), (0, 1, 10, 10)];
    let singles = [
        (4, 0, 20, 1, 0),
        // A copy of a row of the burst.
        (1, 0, 45, 0, 0),
        (2, 3, 10, 0, 1),
        (2, 3, 100, 2, 0),
        (4, 3, 100, 2, 0),
        (4, 4, 70, 1, 2),
        (4, 5, 70, 1, 0),
    ];
    for tenants in [&["t"][..], &["t", "u"]] {
        let extent = Extent { tenants, start: 5, end: 1200, shard: None };
        let mut fixture = Fixture::new(sources(&singles, &bursts), extent).await;
        let few = 1..fixture.rows.len() as u64 / 2;
        let summary = fixture.check_metric(QUERIES[0], (30, 120, 30)).await.unwrap();
        assert_eq!(summary.path, AnswerPath::Histograms, "{summary:?}");
        assert!(few.contains(&summary.statistics.rows), "{summary:?}");
        for grouping in GROUPINGS {
            let summary = fixture.check_volume(grouping, 600, 100).await.unwrap();
            assert!(few.contains(&summary.statistics.rows), "{summary:?}");
        }
        assert_eq!(fixture.check_volume(GROUPINGS[0], 600, 2).await, None);
        fixture.check_stats().await;
        fixture.harness.stop().await;
    }
}

impl Fixture {
    async fn new(sources: Vec<Vec<PushedRow>>, extent: Extent) -> Self {
        let ingester = |source: usize| FakeIngester {
            batch: 200,
            ..FakeIngester::new(source as u128 + 1, sources[source].clone())
        };
        let harness = Harness::new(vec![ingester(0), ingester(1)]);
        let mut id = 0;
        for source in &sources[2..] {
            for tenant in ["t", "u"] {
                let rows: Vec<PushedRow> =
                    source.iter().filter(|row| *row.tenant == *tenant).cloned().collect();
                if !rows.is_empty() {
                    id += 1;
                    harness.planner.announce(id, &rows).await;
                }
            }
        }
        harness.start();
        let mut rows = Vec::new();
        let mut seen = BTreeSet::new();
        for row in sources.iter().flatten() {
            if extent.has(row)
                && seen.insert((&row.tenant, &row.stream.text, row.timestamp, &row.line, &row.metadata))
            {
                rows.push(row.clone());
            }
        }
        Self { harness, extent, rows, last_piece: 0 }
    }

    async fn ask(&mut self, question: Question, max_series: u64) -> PieceReport {
        let Extent { tenants, start, end, shard } = self.extent;
        self.last_piece += 1;
        let mut asked = piece(self.last_piece, tenants, question);
        asked.start = Timestamp::from_secs(start);
        asked.end = Timestamp::from_secs(end);
        asked.shard = shard;
        asked.max_series = max_series;
        self.harness.ask(asked).await
    }

    /// Returns `None` if metadata named `__error__` fails the query.
    async fn check_metric(&mut self, query: &str, steps: (i64, i64, i64)) -> Option<ResultSummary> {
        let (counted, end) = self.ask(metric(&query.replace("FILTER", ""), steps), 100).await;
        let (read, read_end) =
            self.ask(metric(&query.replace("FILTER", r#"!= "in no line""#), steps), 100).await;
        // As text, because a division can give NaN, which differs from itself.
        assert_eq!(format!("{counted:?}"), format!("{read:?}"), "{query}");
        assert_eq!(end.is_ok(), read_end.is_ok(), "{query}");
        end.inspect_err(|error| assert!(error.text().contains("pipeline error"), "{error}")).ok()
    }

    async fn check_stats(&mut self) {
        let (parts, _) =
            shown(self.ask(Question::Stats { any_of: vec![selector(r#"{app=~".+"}"#)] }, 100).await);
        let [ResultPart::Stats(stats)] = parts.as_slice() else { panic!("{parts:?}") };
        let streams: BTreeSet<_> = self.rows.iter().map(|row| (&row.tenant, &row.stream.text)).collect();
        let bytes: usize = self.rows.iter().map(|row| row.line.len()).sum();
        let want = (streams.len() as u64, self.rows.len() as u64, bytes as u64);
        assert_eq!((stats.streams, stats.rows, stats.bytes), want);
    }

    /// Returns `None` if the volume has too many series.
    async fn check_volume(
        &mut self,
        grouping: (&[&str], bool),
        step: i64,
        max_series: u64,
    ) -> Option<ResultSummary> {
        let question = Question::Volume {
            any_of: vec![selector(r#"{app=~".+"}"#)],
            target_labels: grouping.0.iter().map(|name| (*name).to_owned()).collect(),
            by_label_names: grouping.1,
            step: Span::from_secs(step),
        };
        let (parts, end) = self.ask(question, max_series).await;
        let want = self.sum_volumes(grouping, step);
        if want.len() as u64 > max_series {
            let error = end.unwrap_err();
            assert!(
                error.kind() == ErrorKind::Invalid && error.text().contains("number of series"),
                "{error}"
            );
            return None;
        }
        let summary = end.unwrap();
        let mut found = VolumeSums::new();
        for part in parts {
            let ResultPart::Samples(series) = part else { panic!("{part:?}") };
            for one in series {
                let labels = one.labels.iter().map(|pair| (pair.name.to_string(), pair.value.to_string()));
                let sums = one.steps.into_iter().zip(one.values).collect();
                assert_eq!(found.insert(labels.collect(), sums), None);
            }
        }
        assert_eq!(found, want, "{grouping:?} by {step} s");
        Some(summary)
    }

    fn sum_volumes(&self, (targets, by_label_names): (&[&str], bool), step: i64) -> VolumeSums {
        let defaults: &[&str] = if by_label_names { &["app", "pod"] } else { &["app"] };
        let names = if targets.is_empty() { defaults } else { targets };
        let mut sums = VolumeSums::new();
        for row in
            self.rows.iter().filter(|row| targets.iter().all(|name| row.stream.labels.get(name).is_some()))
        {
            let pair = |name: &&str| Some(((*name).to_owned(), row.stream.labels.get(name)?.to_owned()));
            let pairs = names.iter().filter_map(pair);
            let series: Vec<Vec<(String, String)>> = match by_label_names {
                true => pairs.map(|(name, _)| vec![(name, String::new())]).collect(),
                false => vec![pairs.collect()],
            };
            let second = row.timestamp.nanos() / 1_000_000_000;
            let bucket = if step == 0 { 0 } else { second / step - self.extent.start / step };
            for labels in series {
                *sums.entry(labels).or_default().entry(bucket as u32).or_default() += row.line.len() as f64;
            }
        }
        sums
    }
}

impl Extent {
    fn has(&self, row: &PushedRow) -> bool {
        self.tenants.iter().any(|tenant| **tenant == *row.tenant)
            && (Timestamp::from_secs(self.start)..Timestamp::from_secs(self.end)).contains(&row.timestamp)
            && self.shard.is_none_or(|shard| shard.contains(StreamId::of(&row.stream.labels)))
    }
}

/// Few are in the streams of bursts, because they would turn most of a burst into a gap.
fn single_row() -> impl Strategy<Value = SingleRow> {
    let stream = prop_oneof![1 => 0_usize..3, 12 => 3..STREAMS.len()];
    let metadata = prop_oneof![15 => Just(0_usize), 1 => 1..METADATA.len()];
    (0..SOURCES, stream, 0_i64..120, 0..LINES.len(), metadata)
}

fn extent() -> impl Strategy<Value = Extent> {
    (any::<bool>(), 0_i64..80, 140_i64..260, 0_u32..6).prop_map(|(has_both, start, end, shard)| {
        let tenants: &'static [&'static str] = if has_both { &["t", "u"] } else { &["t"] };
        Extent {
            tenants,
            start: start * 5,
            end: end * 5,
            shard: StreamShard::new(shard % 2, 2).filter(|_| shard < 2),
        }
    })
}

fn sources(singles: &[SingleRow], bursts: &[Burst]) -> Vec<Vec<PushedRow>> {
    let templates = STREAMS.map(|(tenant, labels)| PushedRow::new(tenant, labels, 0, ""));
    let row = |stream: usize, millis: i64, line: usize, metadata: usize| PushedRow {
        timestamp: Timestamp::from_nanos(millis * 1_000_000),
        line: LINES[line].0.into(),
        level: LINES[line].1,
        metadata: METADATA[metadata].map(|name| (name.to_owned(), "pushed".to_owned())).into_iter().collect(),
        ..templates[stream].clone()
    };
    let mut sources = vec![Vec::new(); SOURCES];
    for &(source, stream, time, line, metadata) in singles {
        sources[source].push(row(stream, time * 10_000, line, metadata));
    }
    for &(source, stream, first, minutes) in bursts {
        for number in first * 80 + 1..=(first + minutes) * 80 {
            sources[source].push(row(stream, number * 750, number as usize % LINES.len(), 0));
        }
    }
    // An ingester has each row once.
    for rows in &mut sources {
        let mut seen = BTreeSet::new();
        rows.retain(|row: &PushedRow| {
            let PushedRow { tenant, stream, timestamp, line, metadata, .. } = row.clone();
            seen.insert((tenant, stream.text.clone(), timestamp, line, metadata))
        });
    }
    sources
}

fn shown((parts, end): PieceReport) -> (Vec<ResultPart>, u64) {
    (parts, end.expect("an answer").statistics.rows)
}

fn metric(query: &str, (start, end, step): (i64, i64, i64)) -> Question {
    let at = |tens: i64| Timestamp::from_secs(tens * 10);
    let end = if step == 0 { start } else { end };
    Question::Metric {
        query: query.to_owned(),
        start: at(start),
        end: at(end),
        step: Span::from_secs(step * 10),
    }
}

/// Counting 100 rows a minute reads none of them.
#[tokio::test]
async fn counts_take_the_place_of_rows() {
    let rows = |minutes: std::ops::Range<i64>| {
        let row = |n: i64| PushedRow::new("t", r#"{app="a"}"#, n * 30 / 50, &format!("line {n}"));
        (minutes.start * 100..minutes.end * 100).map(row).collect::<Vec<_>>()
    };
    let harness = Harness::new(vec![FakeIngester::new(1, Vec::new())]);
    harness.planner.announce(1, &rows(0..20)).await;
    harness.planner.announce(2, &rows(20..40)).await;
    harness.start();
    let query = r#"sum by (app) (count_over_time({app="a"}[5m]))"#;
    let (parts, rows) = shown(harness.ask(piece(1, &["t"], metric(query, (30, 210, 30)))).await);
    let [ResultPart::Samples(series)] = parts.as_slice() else { panic!("{parts:?}") };
    assert_eq!((series[0].values.as_slice(), rows), (&[500.0; 7][..], 0));
    // The windows end in the middle of a minute.
    let (_, rows) = shown(harness.ask(piece(2, &["t"], metric(query, (33, 33, 0)))).await);
    assert_eq!(rows, 100);
    // Rows that the policy hides are not counted.
    let mut hidden = piece(3, &["t"], metric(query, (30, 210, 30)));
    let policy = larch_proto::AccessPolicy::AnyOf(vec![selector(r#"{app="b"}"#)]);
    hidden.tenants = vec![PieceTenant { tenant: "t".parse().unwrap(), policy }];
    assert_eq!(shown(harness.ask(hidden).await).0, []);
    harness.stop().await;
}

/// Thousands of streams with one or two rows have no histograms. The index counts them, so no row is read.
#[tokio::test]
async fn many_streams_are_counted_by_the_index() {
    const PODS: i64 = 3000;
    let rows = |hour: i64| {
        let row = |n: i64| {
            let labels = format!(r#"{{app="{}", pod="{n}"}}"#, n % 3);
            PushedRow::new("t", &labels, hour * 3600 + 100 + n % 3000, &format!("line {n}"))
        };
        (0..PODS).map(row).collect::<Vec<_>>()
    };
    let bytes: usize = (0..PODS).map(|n| 3 * format!("line {n}").len()).sum();
    let harness = Harness::new(vec![FakeIngester::new(1, rows(2))]);
    harness.planner.announce(1, &rows(0)).await;
    harness.planner.announce(2, &rows(1)).await;
    harness.start();
    let mut id = 0;
    let mut ask = async |question: Question| {
        id += 1;
        let mut asked = piece(id, &["t"], question);
        asked.start = Timestamp::EPOCH;
        asked.end = Timestamp::from_secs(3 * 3600);
        shown(harness.ask(asked).await)
    };
    let any_of = vec![selector(r#"{app=~".+"}"#)];
    let (parts, read) = ask(Question::Stats { any_of: any_of.clone() }).await;
    let [ResultPart::Stats(stats)] = parts.as_slice() else { panic!("{parts:?}") };
    assert_eq!((stats.streams, stats.rows, stats.bytes), (3000, 9000, bytes as u64));
    assert_eq!(read, 0);
    let question = Question::Volume {
        any_of,
        target_labels: vec!["app".to_owned()],
        by_label_names: false,
        step: Span::ZERO,
    };
    let (parts, read) = ask(question).await;
    let [ResultPart::Samples(series)] = parts.as_slice() else { panic!("{parts:?}") };
    let sum: f64 = series.iter().flat_map(|one| &one.values).sum();
    assert_eq!((series.len(), sum as usize, read), (3, bytes, 0));
    harness.stop().await;
}
