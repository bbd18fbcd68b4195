//! A day index saves requests and never changes a plan.

use larch_proto::LabelNeedle;
use larch_store::{DayIndexChange, update_day_index};
use larch_telemetry::Format;

use super::*;

/// Row 5 of segment 7 has this id.
const ID: &str = "request00070005";

/// A planner with empty caches.
fn start(backing: &Backing, registry: &Registry) -> Fixture {
    let env = Env::system();
    let store = Store::new(backing.clone(), StoreOptions::default(), env.clone(), registry);
    let catalog = Catalog::new(store.clone(), env.clone(), registry);
    let segments = Segments::new(catalog.clone(), &ChunkStoreSettings::default(), registry);
    let deletes = Deletes::new(store.clone(), env.clone());
    let planner = GatewayPlanner::new(env, segments, limits(), deletes, Metrics::new(registry));
    Fixture { store, catalog, planner }
}

fn requests(registry: &Registry) -> u64 {
    let text = registry.encode(Format::Prometheus);
    let lines = text.lines().filter(|line| line.starts_with("loki_objstore_bucket_operations_total"));
    lines.map(|line| line.rsplit(' ').next().unwrap().parse::<u64>().unwrap()).sum()
}

/// Twenty segments. Segment 9 has [`ID`] as a stream label.
async fn twenty_segments(fixture: &Fixture) -> Vec<SegmentEntry> {
    let mut live = Vec::new();
    for number in 1..=20_u128 {
        let labels =
            if number == 9 { format!(r#"{{app="a", id="{ID}"}}"#) } else { r#"{app="a"}"#.to_owned() };
        let texts: Vec<String> = (0..50).map(|row| format!("id=request{number:04}{row:04} ok")).collect();
        let lines: Vec<Line<'_>> =
            (0_i64..).zip(&texts).map(|(second, text)| (labels.as_str(), second, text.as_str())).collect();
        let entry = fixture.put(number, day(0), &lines).await;
        live.push(fixture.add(entry, None).await);
    }
    live
}

async fn update(fixture: &Fixture, live: &[SegmentEntry]) -> DayIndexChange {
    let segments =
        Segments::new(fixture.catalog.clone(), &ChunkStoreSettings::default(), &Registry::default());
    update_day_index(&segments, &tenant(), day(0), live).await.unwrap()
}

/// The plan of a cold planner, and its requests besides those for the catalog.
async fn plan_cold(backing: &Backing, needle: &NeedleGroup) -> (Vec<PlannedSegment>, u64) {
    let registry = Registry::default();
    let fixture = start(backing, &registry);
    let scope = scope(r#"{app="a"}"#, 0, 100);
    fixture.plan_of(scope.clone(), &[], PlanTarget::Segments).await.unwrap();
    let before = requests(&registry);
    let request = PlanRequest {
        scope,
        needles: vec![needle.clone()],
        of: PlanTarget::AllRows,
        labels: CountedLabels::All,
    };
    let answer = fixture.planner.plan(context(), request).await.unwrap();
    let plan: Vec<PlannedSegment> = answer.body.try_collect().await.unwrap();
    (plan, requests(&registry) - before)
}

fn ids(plan: &[PlannedSegment]) -> Vec<u128> {
    plan.iter().map(|segment| segment.entry.id.as_u128()).collect()
}

fn line_needle() -> NeedleGroup {
    NeedleGroup::Line(vec![Needle { text: Bytes::from_static(ID.as_bytes()), ignore_case: false }])
}

#[tokio::test]
async fn a_needle_opens_only_the_segments_that_have_it() {
    let label = |may_be_field| {
        let name = "id".to_owned();
        let value = ID.to_owned();
        NeedleGroup::Labels(vec![LabelNeedle {
            name,
            value,
            may_be_capture: false,
            may_be_field,
            is_part: false,
        }])
    };
    for (needle, want) in [(line_needle(), vec![7_u128]), (label(true), vec![7, 9]), (label(false), vec![9])]
    {
        let backing = Backing::memory();
        let fixture = start(&backing, &Registry::default());
        let live = twenty_segments(&fixture).await;
        let (plain, without) = plan_cold(&backing, &needle).await;
        assert_eq!(update(&fixture, &live).await, DayIndexChange::Built);
        let (plan, with) = plan_cold(&backing, &needle).await;
        assert_eq!((ids(&plan), &plan), (want, &plain), "{needle:?}");
        assert!(with * 3 < without, "{needle:?}: {with} requests instead of {without}");
    }
}

#[tokio::test]
async fn a_stale_index_keeps_new_segments() {
    let backing = Backing::memory();
    let fixture = start(&backing, &Registry::default());
    let mut live = twenty_segments(&fixture).await;
    update(&fixture, &live).await;
    let merged = fixture.put(21, day(0), &[(r#"{app="a"}"#, 10, ID)]).await;
    let inputs = vec![Input { id: live[6].id, embedded_in: None }];
    let name = fixture.catalog.new_fact_id();
    let last = in_an_hour(&Env::system());
    fixture.catalog.swap(&tenant(), day(0), name, vec![merged.clone()], inputs, last).await.unwrap();
    let (plan, requests) = plan_cold(&backing, &line_needle()).await;
    assert_eq!(ids(&plan), [21]);
    assert!(requests < 20, "{requests}");

    live.push(merged);
    assert_eq!(update(&fixture, &live).await, DayIndexChange::Nothing, "one more segment");
    live.remove(6);
    assert_eq!(update(&fixture, &live).await, DayIndexChange::Built, "a listed segment is removed");
    let listed = fixture.store.list(&Folder::day_index(&tenant(), day(0)), None, 10).await.unwrap();
    assert_eq!(listed.objects.len(), 2, "the old part is deleted");
}

#[tokio::test]
async fn a_damaged_index_is_ignored() {
    type Damage = fn(Vec<u8>) -> Option<Vec<u8>>;
    let damages: [Damage; 3] = [
        |_| None,
        |bytes| Some(bytes[..bytes.len() / 2].to_vec()),
        |mut bytes| {
            // In the head, this is the version.
            bytes[8] ^= 3;
            Some(bytes)
        },
    ];
    let backing = Backing::memory();
    let fixture = start(&backing, &Registry::default());
    update(&fixture, &twenty_segments(&fixture).await).await;
    let head = Key::day_index_head(&tenant(), day(0));
    let index = larch_segment::DayIndex::open(&fixture.store.get(&head, 1 << 20).await.unwrap()).unwrap();
    for key in [head, Key::day_index_part(&tenant(), day(0), index.id(), 0)] {
        let intact = fixture.store.get(&key, 1 << 20).await.unwrap();
        for (number, damage) in damages.iter().enumerate() {
            match damage(intact.to_vec()) {
                Some(bytes) => fixture.store.put(&key, bytes.into()).await.unwrap(),
                None => fixture.store.delete(&key).await.unwrap(),
            }
            let (plan, requests) = plan_cold(&backing, &line_needle()).await;
            assert_eq!(ids(&plan), [7], "{key}, damage {number}");
            assert!(requests >= 20, "{key}, damage {number}: {requests}");
        }
        fixture.store.put(&key, intact).await.unwrap();
    }
}

#[tokio::test]
async fn a_truncated_part_or_a_deleted_head_is_rebuilt() {
    let fixture = start(&Backing::memory(), &Registry::default());
    let live = twenty_segments(&fixture).await;
    update(&fixture, &live).await;
    let head = Key::day_index_head(&tenant(), day(0));
    let index = larch_segment::DayIndex::open(&fixture.store.get(&head, 1 << 20).await.unwrap()).unwrap();
    let part = Key::day_index_part(&tenant(), day(0), index.id(), 0);
    let intact = fixture.store.get(&part, 1 << 20).await.unwrap();
    fixture.store.put(&part, intact.slice(..intact.len() - 1)).await.unwrap();
    assert_eq!(update(&fixture, &live).await, DayIndexChange::Built);
    assert_eq!(update(&fixture, &live).await, DayIndexChange::Nothing);
    fixture.store.delete(&head).await.unwrap();
    assert_eq!(update(&fixture, &live).await, DayIndexChange::Built);
}
