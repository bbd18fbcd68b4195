use larch_runtime::Env;
use larch_telemetry::Registry;
use larch_types::ErrorKind;

use super::*;
use crate::backing::Backing;
use crate::store::StoreOptions;

fn tenant() -> TenantId {
    "o'neill".parse().unwrap()
}

fn new(query: &str) -> NewDelete {
    let at = Timestamp::from_secs;
    NewDelete { query: query.to_owned(), start: at(1), end: at(5), created: at(6) }
}

fn id(number: u128) -> DeleteRequestId {
    DeleteRequestId::from_u128(number)
}

/// Two processes with the same store.
fn processes() -> (Store, [Deletes; 2]) {
    let env = Env::system();
    let store = Store::new(Backing::memory(), StoreOptions::default(), env.clone(), &Registry::default());
    let process = || Deletes::new(store.clone(), env.clone());
    let both = [process(), process()];
    (store, both)
}

async fn states(deletes: &Deletes, max_age: Duration) -> Vec<(u128, DeleteState)> {
    let requests = deletes.of(&tenant(), max_age).await.unwrap();
    requests.iter().map(|request| (request.id.as_u128(), request.state)).collect()
}

#[tokio::test]
async fn requests_pass_through_their_states() {
    let (_, [one, other]) = processes();
    assert_eq!(states(&other, Duration::ZERO).await, []);
    one.create(&tenant(), id(2), new("{a=\"b\"}")).await.unwrap();
    one.create(&tenant(), id(1), new("{a=\"c\"} |= \"ä\"")).await.unwrap();
    let both = [(1, DeleteState::Received), (2, DeleteState::Received)];
    assert_eq!(states(&one, DELETES_LEASE).await, both);
    assert_eq!(states(&other, DELETES_LEASE).await, [], "its lease is not over");
    assert_eq!(states(&other, Duration::from_nanos(1)).await, both, "the log names them");
    let found = other.of(&tenant(), DELETES_LEASE).await.unwrap();
    let NewDelete { query, start, end, created } = new("{a=\"c\"} |= \"ä\"");
    assert_eq!(
        found[0],
        DeleteRequest { id: id(1), query, start, end, created, state: DeleteState::Received }
    );
    assert!(one.start(&tenant(), id(2)).await.unwrap());
    other.cancel(&tenant(), id(1)).await.unwrap();
    assert!(!one.start(&tenant(), id(1)).await.unwrap(), "another process cancelled it");
    let changed = [(1, DeleteState::Cancelled), (2, DeleteState::Started)];
    assert_eq!(states(&one, Duration::ZERO).await, changed);
    assert_eq!(one.report(&tenant(), id(2)).await.unwrap(), None);
    let time = Timestamp::from_secs(9);
    let removed = RemovedRows { rows: 3, replaced: vec!["seg/wide/x".to_owned()], time };
    one.add_removed(&tenant(), id(2), SegmentId::from_u128(7), &removed).await.unwrap();
    assert_eq!(other.removed(&tenant(), id(2)).await.unwrap(), [removed]);
    assert_eq!(other.removed(&tenant(), id(1)).await.unwrap(), []);
    let report =
        DeleteReport { segments_rewritten: 1, rows_removed: 3, finished: time, checksum: "0a".to_owned() };
    one.finish(&tenant(), id(2), &report).await.unwrap();
    assert_eq!(other.report(&tenant(), id(2)).await.unwrap(), Some(report));
    assert_eq!(
        states(&other, Duration::ZERO).await,
        [(1, DeleteState::Cancelled), (2, DeleteState::Finished)]
    );
}

#[tokio::test]
async fn requests_that_others_know_are_loaded() {
    let (_, [one, other]) = processes();
    assert_eq!(states(&other, DELETES_LEASE).await, []);
    one.create(&tenant(), id(1), new("{a=\"b\"}")).await.unwrap();
    let found = other.with(&tenant(), &[id(1)]).await.unwrap();
    assert_eq!(found.len(), 1);
    let unknown = other.with(&tenant(), &[id(1), id(2)]).await.unwrap_err();
    assert_eq!(unknown.kind(), ErrorKind::NotFound);
}

#[tokio::test]
async fn documents_of_other_versions_are_refused() {
    let (store, [one, _]) = processes();
    let key = key(&tenant(), id(1), Part::Request).unwrap();
    assert_eq!(key.name(), "deletes/00000000000000000000000001/request");
    for (text, problem) in [
        (r#"{"version":2,"query":"{}","start_ns":1,"end_ns":2,"created_ns":3}"#, "it has version 2"),
        (r#"{"version":1,"query":"{}"}"#, "missing field"),
        ("", "EOF"),
    ] {
        store.put(&key, text.as_bytes().to_vec().into()).await.unwrap();
        let error = one.of(&tenant(), Duration::ZERO).await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Corrupt);
        assert!(error.to_string().contains(problem), "{error}");
    }
}

#[tokio::test]
async fn a_document_of_another_version_is_not_given_up() {
    let (store, [one, _]) = processes();
    let key = key(&tenant(), id(1), Part::Request).unwrap();
    let text = r#"{"version":2,"selector":"{}"}"#;
    store.put(&key, text.into()).await.unwrap();
    let read = one.of(&tenant(), Duration::ZERO).await.map(drop);
    for error in [read, one.give_up(&tenant(), DeleteDocument::Request(id(1))).await] {
        let error = error.unwrap_err().to_string();
        assert!(error.ends_with("reads only version 1: use the build of Larch that wrote it"), "{error}");
    }
    assert_eq!(store.get(&key, 100).await.unwrap(), text);
}

#[tokio::test]
async fn filters_are_compiled_once_and_within_their_memory() {
    let (_, [deletes, _]) = processes();
    // Each takes 10 MB, by estimate.
    let queries: Vec<String> =
        (0..8).map(|n| format!(r#"{{a="{n}"}}{}"#, " |~ `[ab]{9}c`".repeat(160))).collect();
    let wanted: Vec<_> = (0..).zip(&queries).map(|(number, query)| (id(number), query.as_str())).collect();
    let first = deletes.filters(&tenant(), &wanted).await.unwrap();
    let compiled = first.iter().take_while(|filter| filter.problem().is_none()).count();
    assert!((2..8).contains(&compiled), "{compiled}");
    assert!(first[compiled..].iter().all(|filter| filter.is_too_large()));
    assert!(first.iter().map(|filter| filter.bytes()).sum::<u64>() <= MAX_FILTER_BYTES);
    let again = deletes.filters(&tenant(), &wanted).await.unwrap();
    assert!(first.iter().zip(&again).all(|(first, again)| Arc::ptr_eq(first, again)));
    // Cancelling a request makes room for the next one.
    let fewer = deletes.filters(&tenant(), &wanted[1..]).await.unwrap();
    assert_eq!(fewer.iter().filter(|filter| filter.problem().is_none()).count(), compiled);
    assert!(Arc::ptr_eq(&first[1], &fewer[0]));
}
