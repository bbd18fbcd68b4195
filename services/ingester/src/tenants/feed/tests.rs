use std::time::Duration;

use larch_types::MatchOp;

use super::*;
use crate::selection::{compile_needles, compile_selection};
use crate::testing::{needle, push, selection};

const A: &str = "{app=\"a\"}";
const B: &str = "{app=\"b\"}";

fn at(seconds: u64) -> Monotonic {
    Monotonic::from_start(Duration::from_secs(seconds))
}

fn filter() -> Arc<TailFilter> {
    Arc::new(TailFilter {
        selection: compile_selection(&selection(&[("app", MatchOp::Equal, "a")], 0, 100)).unwrap(),
        needles: compile_needles(&[needle("x")]).unwrap(),
        max_examples: 2,
        is_costly: false,
    })
}

fn lines(reading: TailRead, filter: &TailFilter) -> (Vec<String>, u64) {
    let TailRead::Pushes { pushes, position } = reading else { panic!("{reading:?}") };
    let batch = filter.rows(&pushes);
    let text = |row: &Row| String::from_utf8(row.line.to_vec()).unwrap();
    (batch.rows.iter().map(text).collect(), position.0)
}

#[test]
fn a_tail_reads_later_pushes() {
    let feed = Feed::new(FeedCount::default());
    let filter = filter();
    feed.offer(&push(1, &[(A, 1, "x before")]), WalPosition(1), at(0));
    let (listener, start) = feed.listen(Arc::clone(&filter), None, WalPosition(3));
    assert_eq!(start, WalPosition(3));
    assert!(matches!(feed.read(listener, 99), TailRead::Nothing { position: WalPosition(3) }));
    feed.offer(&push(2, &[(A, 1, "x one"), (B, 1, "x other"), (A, 200, "x late")]), WalPosition(4), at(0));
    feed.offer(&push(3, &[(A, 2, "no"), (A, 2, "x two")]), WalPosition(7), at(0));
    assert_eq!(lines(feed.read(listener, 1), &filter), (vec!["x one".to_owned()], 4));
    assert_eq!(lines(feed.read(listener, 1), &filter), (vec!["x two".to_owned()], 7));
    assert!(matches!(feed.read(listener, 1), TailRead::Nothing { position: WalPosition(7) }));
}

#[test]
fn a_tail_that_reconnects_soon_misses_nothing() {
    let feed = Feed::new(FeedCount::default());
    let filter = filter();
    let (listener, _) = feed.listen(Arc::clone(&filter), None, WalPosition(0));
    feed.close(listener, at(0));
    feed.offer(&push(1, &[(A, 1, "x gap")]), WalPosition(1), at(1));
    let (listener, start) = feed.listen(Arc::clone(&filter), Some(WalPosition(0)), WalPosition(1));
    assert_eq!(start, WalPosition(0));
    assert_eq!(lines(feed.read(listener, 99), &filter).0, ["x gap"]);

    feed.close(listener, at(2));
    feed.offer(&push(2, &[(A, 1, "x kept")]), WalPosition(2), at(3));
    feed.forget_if_abandoned(at(31));
    assert_eq!(feed.buffer.lock().pushes.len(), 2);
    feed.forget_if_abandoned(at(32));
    assert_eq!(feed.buffer.lock().pushes.len(), 0);
    assert_eq!(feed.buffer.lock().bytes, 0);
    feed.offer(&push(3, &[(A, 1, "x unheard")]), WalPosition(3), at(33));
    let (_, start) = feed.listen(filter, Some(WalPosition(1)), WalPosition(3));
    assert_eq!(start, WalPosition(3), "the start tells the tail that pushes are gone");
}

#[test]
fn a_slow_tail_gets_the_number_of_dropped_rows() {
    let feed = Feed::new(FeedCount::default());
    let filter = filter();
    let (slow, _) = feed.listen(Arc::clone(&filter), None, WalPosition(0));
    let (other, _) = feed.listen(Arc::clone(&filter), None, WalPosition(0));
    let big = format!("x{}", "y".repeat(BUFFER_BYTES / 4));
    for position in 1..=6 {
        feed.offer(&push(position, &[(A, 1, &big), (B, 1, "x")]), WalPosition(position as u64), at(0));
        if position == 2 {
            assert_eq!(lines(feed.read(other, usize::MAX), &filter).1, 2);
        }
    }
    assert!(feed.buffer.lock().bytes <= BUFFER_BYTES);
    let TailRead::Dropped(TailEvent::Dropped { rows, examples, position }) = feed.read(slow, usize::MAX)
    else {
        panic!("no rows were dropped")
    };
    assert_eq!((rows, examples.len(), position), (3, 2, WalPosition(3)));
    assert_eq!(examples[0].labels, A);
    assert_eq!(lines(feed.read(slow, usize::MAX), &filter), (vec![big.clone(); 3], 6));
    let TailRead::Dropped(TailEvent::Dropped { rows, .. }) = feed.read(other, usize::MAX) else { panic!() };
    assert_eq!(rows, 1, "it had read two of the three dropped pushes");
}

#[test]
fn pushes_do_not_run_a_costly_filter() {
    let filter = TailFilter { is_costly: true, ..Arc::into_inner(filter()).unwrap() };
    let feed = Feed::new(FeedCount::default());
    let (slow, _) = feed.listen(Arc::new(filter), None, WalPosition(0));
    feed.offer(&push(1, &[(A, 1, &"x".repeat(BUFFER_BYTES))]), WalPosition(1), at(0));
    let TailRead::Dropped(TailEvent::Dropped { rows, examples, .. }) = feed.read(slow, 1) else {
        panic!("no gap")
    };
    assert_eq!((rows, examples.len()), (0, 0));
}

#[test]
fn tenants_with_tails_share_the_buffer_memory() {
    let feeds = FeedCount::default();
    let filter = filter();
    let line = format!("x{}", "y".repeat(BUFFER_BYTES / 8));
    let buffered = |feed: &Feed| {
        for position in 1..=9 {
            feed.offer(&push(position, &[(A, 1, &line)]), WalPosition(position as u64), at(0));
        }
        feed.buffer.lock().bytes
    };
    let first = Feed::new(feeds.clone());
    let (listener, _) = first.listen(Arc::clone(&filter), None, WalPosition(0));
    first.listen(Arc::clone(&filter), None, WalPosition(0));
    assert!(buffered(&first) > BUFFER_BYTES / 2);
    let others: Vec<Feed> = (0..31).map(|_| Feed::new(feeds.clone())).collect();
    for other in &others {
        other.listen(Arc::clone(&filter), None, WalPosition(0));
    }
    assert_eq!(feeds.share(), BUFFER_BYTES / 4);
    assert!(buffered(&first) <= BUFFER_BYTES / 4);
    drop(others);
    assert_eq!(feeds.share(), BUFFER_BYTES);
    first.close(listener, at(0));
    first.close(listener + 1, at(0));
    assert_eq!(feeds.0.load(Ordering::Relaxed), 1, "a tail may reconnect");
    first.forget_if_abandoned(at(31));
    assert_eq!(feeds.0.load(Ordering::Relaxed), 0);
}

#[test]
fn buffered_rows_do_not_keep_the_body_of_their_push() {
    let feed = Feed::new(FeedCount::default());
    let (listener, _) = feed.listen(filter(), None, WalPosition(0));
    let body = bytes::Bytes::from(b"x name value, and padding".to_vec());
    let text = |range: std::ops::Range<usize>| Text::from_utf8(body.slice(range)).unwrap();
    let mut request = Arc::unwrap_or_clone(push(1, &[(A, 1, "x")]));
    request.streams[0].entries[0].line = body.slice(..1);
    request.streams[0].entries[0].metadata = vec![Pair { name: text(2..6), value: text(7..12) }];
    feed.offer(&request, WalPosition(1), at(0));
    let TailRead::Pushes { pushes, .. } = feed.read(listener, 1) else { panic!("no push") };
    assert_eq!(*pushes[0], request);
    drop(request);
    assert!(body.is_unique());
}
