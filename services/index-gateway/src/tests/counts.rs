//! Histograms and plans for queries that count rows.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU32;

use larch_proto::{HistogramBatch, PlanHistogramRequest};
use larch_types::{Labels, StreamId};

use super::*;

#[tokio::test]
async fn histograms_are_refused_if_most_streams_are_sparse() {
    let pods: Vec<String> = (0..300).map(|pod| format!(r#"{{app="a", pod="{pod}"}}"#)).collect();
    let texts: Vec<String> = (0..1024).map(|number| format!("line {number}")).collect();
    for (sparse_streams, dense_rows, is_refused) in
        [(256, 0, false), (257, 0, true), (3, 1024, false), (260, 1024, false), (261, 1024, true)]
    {
        let mut lines: Vec<Line<'_>> =
            pods[..sparse_streams].iter().map(|pod| (pod.as_str(), 5, "line")).collect();
        lines.extend(texts[..dense_rows].iter().map(|text| (r#"{app="a"}"#, 7, text.as_str())));
        let fixture = Fixture::new();
        let announced = vec![fixture.put(1, day(0), &lines).await];
        let request = PlanHistogramRequest {
            scope: PlanScope { announced, ..scope(r#"{app="a"}"#, 0, 121) },
            minutes_per_cell: NonZeroU32::MIN,
            labels: CountedLabels::Only(BTreeSet::new()),
        };
        let counted = match fixture.planner.histogram(context(), request).await {
            Ok(answer) => {
                let batches: Vec<HistogramBatch> = answer.body.try_collect().await.unwrap();
                Ok(batches.iter().flat_map(|batch| &batch.cells).map(|cell| cell.rows).sum::<u64>())
            }
            Err(error) => Err(error.kind()),
        };
        let want = if is_refused { Err(ErrorKind::Unprocessable) } else { Ok(lines.len() as u64) };
        assert_eq!(counted, want, "{sparse_streams} sparse streams, {dense_rows} dense rows");
    }
}

#[tokio::test]
async fn plans_have_only_the_asked_labels_unless_rows_are_deleted() {
    let all = [r#"{app="a", pod="1"}"#, r#"{app="a", pod="2"}"#, r#"{app="b", pod="1"}"#];
    let fixture = Fixture::with(limits().with_retention(true));
    let entry = fixture.put(1, day(0), &all.map(|labels| (labels, 5, "line"))).await;
    let ids = all.map(|labels| StreamId::of(&labels.parse::<Labels>().unwrap()));
    let check = async |name: &str, deletes_known: Vec<DeleteRequestId>, want: [&str; 3]| {
        let request = PlanRequest {
            scope: PlanScope {
                announced: vec![entry.clone()],
                deletes_known,
                ..scope(r#"{app=~".+"}"#, 0, 50)
            },
            needles: Vec::new(),
            of: PlanTarget::AllRows,
            labels: CountedLabels::Only(BTreeSet::from([name.to_owned()])),
        };
        let answer = fixture.planner.plan(context(), request).await.unwrap();
        let plan: Vec<PlannedSegment> = answer.body.try_collect().await.unwrap();
        let texts = &plan[0].streams;
        let streams = plan[0].chunks.iter().flat_map(|chunk| &chunk.streams);
        let found: BTreeMap<u128, &str> =
            streams.map(|one| (one.id.as_u128(), texts[one.stream as usize].as_str())).collect();
        assert_eq!(found, ids.map(StreamId::as_u128).into_iter().zip(want).collect::<BTreeMap<_, _>>());
        assert_eq!(texts.len(), BTreeSet::from(want).len(), "streams share equal texts");
    };
    check("app", Vec::new(), [r#"{app="a"}"#, r#"{app="a"}"#, r#"{app="b"}"#]).await;
    check("pod", Vec::new(), [r#"{pod="1"}"#, r#"{pod="2"}"#, r#"{pod="1"}"#]).await;
    check("absent", Vec::new(), ["{}"; 3]).await;
    let id = DeleteRequestId::from_u128(9);
    let start = Timestamp::EPOCH;
    let end = Timestamp::from_secs(10);
    let new = NewDelete { query: r#"{pod="1"} |= "line""#.to_owned(), start, end, created: end };
    Deletes::new(fixture.store.clone(), Env::system()).create(&tenant(), id, new).await.unwrap();
    check("app", vec![id], all).await;
}

/// Selecting and planning wait in the same queue. If either is left waiting without being polled, it blocks the other.
#[tokio::test]
async fn large_plans_with_a_costly_selector_finish() {
    let pods: Vec<String> = (0..1100).map(|pod| format!(r#"{{app="a", pod="{pod}"}}"#)).collect();
    let lines: Vec<Line<'_>> = pods.iter().map(|pod| (pod.as_str(), 5, "line")).collect();
    let fixture = Fixture::new();
    let mut announced = Vec::new();
    for id in 1..=40 {
        announced.push(fixture.put(id, day(0), &lines).await);
    }
    let scope = PlanScope { announced, ..scope(r#"{pod=~"\\d+x?"}"#, 0, 60) };
    assert!(larch_store::is_costly(&scope.selection, &[]));
    let plans = (0..8).map(|_| fixture.ids(scope.clone()));
    let plans = tokio::time::timeout(Duration::from_secs(60), futures_util::future::join_all(plans)).await;
    for mut ids in plans.expect("the plans wait for each other") {
        ids.sort_unstable();
        ids.dedup();
        assert_eq!(ids, (1..=40).collect::<Vec<u128>>());
    }
}
