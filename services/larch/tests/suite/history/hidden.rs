//! A caller's regexes and parsers never run on a value that only hidden rows have. Their duration would reveal it.

use std::time::Duration;

use larch_logql::{EvaluationWatch, parse_selector};
use larch_proto::sql::{Condition, Source, SourceKind, TableColumn, TableQuestion};
use larch_proto::{
    AccessPolicy, AppendEntry, AppendRequest, AppendStream, Direction, FlushRequest, LabelsQuery, Pair,
    Piece, Question, ResultPart, Selector,
};
use larch_role::Host;
use larch_runtime::Scope;
use larch_store::NewDelete;
use larch_testkit::sim::{SimDir, World, run};
use larch_types::{ByteSize, PushStamp, Span, Timestamp};

use super::querying::{TestReaders, host};
use super::{BASE, context, tenant};

/// Each value of a visible row has the first word, and each value of a hidden row the second.
const VISIBLE: &str = "annabel";
const HIDDEN: &str = "zanzibar";

/// Enough for lines to get columns, and for their dictionaries to count as small.
const ROWS: u32 = 120;

/// Queries read this much from `BASE` on.
const RANGE: Span = Span::from_hours(1);

/// It matches all values with one of the words, so no needle rules a row out.
const REGEX: &str = ".*[a-z]{5}.*";

#[derive(Debug, Clone, Copy, PartialEq)]
enum Reason {
    Policy,
    /// A policy with a regex of the caller, from `X-Prom-Label-Policy`.
    NarrowedPolicy,
    Deleted,
    DeletedAfterTheRange,
    Expired,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Place {
    Fresh,
    Sealed,
    Stored,
}

/// The result of one question.
struct Outcome {
    /// Evaluations of visible values, and of hidden ones.
    visible: usize,
    hidden: usize,
    /// Its rows or samples.
    answer: String,
}

fn selector(text: &str) -> Vec<Selector> {
    vec![Selector { matchers: parse_selector(text).expect("a selector") }]
}

/// Half of the rows have the same skeleton whatever the word is.
fn stream(env: &str, pod: &str, word: &str, start: Timestamp) -> AppendStream {
    let mut entries = Vec::new();
    for index in 0..ROWS {
        let key = if index % 2 == 0 { "user" } else { word };
        let value = format!("{word}{}", index % 3);
        entries.push(AppendEntry {
            timestamp: start.plus(Span::from_secs(i64::from(index) + 1)),
            line: format!(r#"{{"msg":"reset link {value}","{key}":"{word}-{index}"}}"#).into(),
            metadata: vec![Pair { name: "trace".to_owned().into(), value: value.into() }],
            index,
            level: None,
        });
    }
    let labels = format!(r#"{{app="b", env="{env}", pod="{pod}"}}"#);
    AppendStream { labels, entries, policy: String::new(), write_shards: 0 }
}

fn table(kind: SourceKind, name: &str, extracts: bool) -> Question {
    let sources = vec![Source { kind: kind.into(), name: name.to_owned() }];
    let extract = extracts.then(|| REGEX.to_owned());
    let condition = Condition { regexes: vec![REGEX.to_owned()], ..Condition::default() };
    Question::Table(TableQuestion {
        columns: vec![TableColumn { sources, extract }],
        conditions: if extracts { Vec::new() } else { vec![condition] },
        outputs: vec![0],
        ..TableQuestion::default()
    })
}

fn questions() -> Vec<Question> {
    let by_pod = format!(r#"{{pod=~"{REGEX}"}}"#);
    let mut queries = vec![by_pod.clone(), r#"{pod=~"ann.*"}"#.to_owned()];
    for stages in [
        r#"|~ "REGEX""#,
        r#"| json | msg=~"REGEX""#,
        r#"| json | user=~"REGEX""#,
        r#"| json text="msg" | text=~"REGEX""#,
        r#"| json | msg!="other" | trace=~"REGEX""#,
        r#"| trace=~"REGEX""#,
        r#"| pod=~"REGEX""#,
        r#"| regexp "link (?P<word>[a-z]+)" | word!="""#,
        r#"| json | label_format copy="{{.msg}}" | copy=~"REGEX""#,
        r#"| drop trace=~"REGEX" | pod=~"REGEX""#,
    ] {
        queries.push(format!(r#"{{app="b"}} {}"#, stages.replace("REGEX", REGEX)));
    }
    let mut questions = Vec::new();
    for query in queries {
        let end = BASE.plus(RANGE);
        let count = format!("sum(count_over_time({query} [1h]))");
        questions.push(Question::Metric { query: count, start: end, end, step: RANGE });
        questions.push(Question::Fields { query: query.clone(), names: Vec::new() });
        questions.push(Question::Logs {
            query,
            direction: Direction::Forward,
            limit: 1000,
            interval: Span::ZERO,
        });
    }
    for extracts in [false, true] {
        questions.push(table(SourceKind::Field, "msg", extracts));
        questions.push(table(SourceKind::Metadata, "trace", extracts));
        questions.push(table(SourceKind::Label, "pod", extracts));
        questions.push(table(SourceKind::Line, "", extracts));
    }
    let any_of = || selector(&by_pod);
    questions.extend([
        Question::Labels { query: LabelsQuery::Series, any_of: any_of() },
        Question::Labels { query: LabelsQuery::Values("env".to_owned()), any_of: any_of() },
        Question::Volume {
            any_of: any_of(),
            target_labels: Vec::new(),
            by_label_names: false,
            step: Span::ZERO,
        },
        Question::Stats { any_of: any_of() },
        Question::Estimate { any_of: any_of(), needles: Vec::new() },
        Question::Patterns { any_of: any_of(), step: RANGE },
    ]);
    questions
}

/// Starts an ingester, and pushes the visible rows and, unless `reason` is `None`, the hidden ones.
async fn fill(world: &World, readers: &TestReaders, reason: Option<Reason>, place: Place) -> Scope {
    let host = Host {
        local: readers.host.local.clone(),
        members: readers.host.members.clone(),
        transport: readers.host.transport.clone(),
        here: "ingester:1".parse().expect("an address"),
        ..host(world)
    };
    let mut config = larch_ingester::Config::default();
    config.ingester.sealing.min_size =
        if place == Place::Sealed { ByteSize::bytes(1) } else { ByteSize::mib(8) };
    let scope = Scope::default();
    for module in &larch_ingester::with_config(config).build(&host).expect("an ingester").modules {
        module.start(&scope).await.expect("the ingester starts");
    }
    let is_late = reason == Some(Reason::DeletedAfterTheRange);
    let start = if is_late { BASE.plus(Span::from_hours(2)) } else { BASE };
    let mut streams = vec![stream("x", VISIBLE, VISIBLE, BASE)];
    streams.extend(reason.map(|_| stream("y", HIDDEN, HIDDEN, start)));
    if is_late || reason == Some(Reason::Deleted) {
        streams[0].entries.extend(stream("x", VISIBLE, HIDDEN, start).entries);
        let query = format!(r#"{{app="b"}} |= "{HIDDEN}""#);
        let new = NewDelete { query, start, end: Timestamp::MAX, created: world.env.clock.now() };
        let created = readers.host.deletes.create(&tenant(0), world.env.new_delete_request_id(), new).await;
        created.expect("a delete request");
    }
    let ingester = host.transport.ingester(&host.here);
    let push = AppendRequest { stamp: PushStamp(1), levels: Vec::new(), streams, is_import: false };
    ingester.append(context(&tenant(0)), push).await.expect("the rows are stored");
    if place == Place::Stored {
        let flush = FlushRequest { tenant: None, any_of: Vec::new(), wait_for_upload: true };
        ingester.flush(context(&tenant(0)).call, flush).await.expect("the rows are uploaded");
    }
    // Rows are sealed after a minute.
    world.env.sleep(Duration::from_secs(70)).await;
    if reason == Some(Reason::Expired) {
        world.clock.step(Span::from_hours(40));
    }
    scope
}

async fn ask_all(world: World, reason: Option<Reason>, place: Place) -> Vec<Outcome> {
    let readers = TestReaders::build(&world, &SimDir::new(1)).await;
    let scope = fill(&world, &readers, reason, place).await;
    let policy = match reason {
        Some(Reason::Policy) => AccessPolicy::AnyOf(selector(r#"{env="x"}"#)),
        Some(Reason::NarrowedPolicy) => AccessPolicy::AnyOf(selector(r#"{env=~"x.*", pod=~"[a-z]+"}"#)),
        _ => AccessPolicy::Unrestricted,
    };
    let mut outcomes = Vec::new();
    for question in questions() {
        let restrict = |piece: &mut Piece| {
            piece.tenants[0].policy = policy.clone();
            piece.start = BASE;
            piece.end = BASE.plus(RANGE).plus(Span::from_nanos(1));
        };
        let watch = EvaluationWatch::start();
        let mut parts = readers.ask_with(&tenant(0), question, restrict).await.expect("an answer");
        parts.retain(|part| matches!(part, ResultPart::Entries(_) | ResultPart::Samples(_)));
        let answer = format!("{parts:?}");
        outcomes.push(Outcome { visible: watch.count(VISIBLE), hidden: watch.count(HIDDEN), answer });
    }
    drop(scope.close(Duration::from_secs(1)).await);
    readers.stop().await;
    outcomes
}

#[track_caller]
fn check(place: Place) {
    use Reason::{Deleted, DeletedAfterTheRange, Expired, NarrowedPolicy, Policy};
    let mut problems = Vec::new();
    let (alone, _) = run(1, |world| ask_all(world, None, place));
    for reason in [Policy, NarrowedPolicy, Deleted, DeletedAfterTheRange, Expired] {
        let (outcomes, _) = run(1, |world| ask_all(world, Some(reason), place));
        for (index, question) in questions().iter().enumerate() {
            let Outcome { visible, hidden, answer } = &outcomes[index];
            assert_eq!(*answer, alone[index].answer, "{reason:?}: {question:?}");
            if *hidden > 0 || *visible == 0 {
                problems
                    .push(format!("{reason:?}: {hidden} hidden and {visible} visible values: {question:?}"));
            }
        }
    }
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

#[test]
fn fresh_rows() {
    check(Place::Fresh);
}

#[test]
fn sealed_rows() {
    check(Place::Sealed);
}

#[test]
fn stored_rows() {
    check(Place::Stored);
}
