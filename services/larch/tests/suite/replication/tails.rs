//! Live tails get every acknowledged row, or are told that they may have missed some.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures_util::StreamExt;
use hyper::server::conn::http1;
use hyper_util::rt::TokioIo;
use hyper_util::service::TowerToHyperService;
use larch_runtime::Scope;
use larch_testkit::http::with_query;
use parking_lot::Mutex;
use serde_json::Value;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;

use super::client::{TENANTS, number_of, post};
use super::cluster::Cluster;
use super::schedules::{B, C, MINUTE, P, READER, THREE, schedule};

/// A tail of the first tenant. It is closed when dropped.
pub(crate) struct Tail {
    received: Arc<Mutex<Frames>>,
    /// Rows from before the tail, or from pushes that ran when it began.
    first_row: u64,
    scope: Scope,
}

#[derive(Debug, Clone, Default)]
struct Frames {
    rows: BTreeSet<u64>,
    dropped: usize,
    is_closed: bool,
}

impl Tail {
    pub(crate) async fn open(cluster: &Cluster) -> Self {
        let (client, server) = tokio::io::duplex(1 << 20);
        let scope = Scope::default();
        let service = TowerToHyperService::new(cluster.gateway(READER).clone());
        scope.spawn("tail server", async move {
            drop(http1::Builder::new().serve_connection(TokioIo::new(server), service).with_upgrades().await);
        });
        let url = with_query("ws://gateway/loki/api/v1/tail", [("query", r#"{app!=""}"#)]);
        let mut request = url.into_client_request().expect("a request");
        request.headers_mut().insert("x-scope-orgid", TENANTS[0].parse().expect("a header"));
        let (mut socket, _) = tokio_tungstenite::client_async(request, client).await.expect("a tail");
        let received = Arc::new(Mutex::new(Frames::default()));
        let inner = scope.clone();
        let shared = Arc::clone(&received);
        scope.spawn("tail client", async move {
            while let Some(Some(Ok(message))) = inner.until_cancelled(socket.next()).await {
                if let Message::Text(text) = message {
                    shared.lock().add(&serde_json::from_str(&text).expect("a frame"));
                }
            }
            shared.lock().is_closed = true;
        });
        cluster.sleep(5).await;
        Self { received, first_row: cluster.client.next_row(0), scope }
    }

    /// Panics if the tail lacks a row and was not told. Returns whether it was told.
    pub(crate) fn check(&self, cluster: &Cluster) -> bool {
        let received = self.received.lock().clone();
        let mut missing: Vec<u64> = cluster.client.durable_rows(0).iter().map(|(_, row)| *row).collect();
        missing.retain(|row| *row >= self.first_row && !received.rows.contains(row));
        let is_told = received.dropped > 0 || received.is_closed;
        assert!(is_told || missing.is_empty(), "the tail silently lacks the rows {missing:?}");
        is_told
    }
}

impl Drop for Tail {
    fn drop(&mut self) {
        self.scope.cancel();
    }
}

impl Frames {
    fn add(&mut self, frame: &Value) {
        let list = |value: &Value| value.as_array().cloned().unwrap_or_default();
        for value in list(&frame["streams"]).iter().flat_map(|stream| list(&stream["values"])) {
            self.rows.insert(number_of(value[1].as_str().expect("a line").as_bytes()));
        }
        self.dropped += list(&frame["dropped_entries"]).len();
    }
}

impl Cluster {
    /// Starts P, and pushes to it before the querier of the tail can reach it.
    async fn return_unseen(&mut self) {
        self.disconnect_gateway(READER, &[P]);
        self.boot(P).await;
        self.wait_until_ready().await;
        self.write().await;
        self.world.net.heal_all();
        self.sleep(15).await;
    }
}

#[test]
fn a_tail_gets_the_first_rows_after_a_restart() {
    for is_crash in [true, false] {
        schedule(THREE, async |cluster| {
            let tail = Tail::open(cluster).await;
            cluster.write().await;
            cluster.sleep(10).await;
            if is_crash {
                cluster.kill(P).await
            } else {
                cluster.stop(P).await
            }
            cluster.return_unseen().await;
            assert!(!tail.check(cluster));
        });
    }
}

#[test]
fn a_tail_gets_the_first_rows_of_a_new_ingester() {
    schedule(THREE, async |cluster| {
        let tail = Tail::open(cluster).await;
        cluster.write().await;
        post(&cluster.ingesters[P], "/ingester/shutdown").await;
        cluster.sleep(5).await;
        cluster.stop(P).await;
        cluster.return_unseen().await;
        assert!(!tail.check(cluster));
    });
}

#[test]
fn a_tail_gets_the_last_rows_before_a_crash() {
    schedule(THREE, async |cluster| {
        let tail = Tail::open(cluster).await;
        cluster.disconnect_gateway(READER, &[P]);
        cluster.sleep(10).await;
        cluster.write().await;
        cluster.kill(P).await;
        cluster.return_unseen().await;
        assert!(!tail.check(cluster));
    });
}

#[test]
fn a_tail_is_told_about_an_ingester_that_returns_without_its_rows() {
    schedule(THREE, async |cluster| {
        let tail = Tail::open(cluster).await;
        let snapshot = cluster.ingesters[P].snapshot();
        cluster.disconnect_gateway(READER, &[P]);
        cluster.sleep(6).await;
        cluster.write().await;
        cluster.sleep(6).await;
        cluster.kill(P).await;
        cluster.ingesters[P].restore(&cluster.world, &snapshot);
        cluster.world.net.heal_all();
        cluster.boot(P).await;
        cluster.sleep(MINUTE).await;
        assert!(tail.check(cluster));
    });
}

#[test]
fn a_tail_gets_a_row_at_the_position_of_a_lost_one() {
    // The tail knows the lost positions from its live rows or from its backlog. It reconnects before or after their reuse.
    for (is_backlog, is_unseen) in [(false, true), (true, false), (true, true), (false, false)] {
        schedule(THREE, async |cluster| {
            cluster.write().await;
            cluster.sleep(10).await;
            // Positions jump at a restart. Both starts from this snapshot jump to the same one.
            cluster.kill(P).await;
            let snapshot = cluster.ingesters[P].snapshot();
            cluster.boot(P).await;
            cluster.wait_until_ready().await;
            let node = cluster.ingesters[P].node();
            let early_tail = if is_backlog { None } else { Some(Tail::open(cluster).await) };
            // No other ingester sees these writes, so P keeps its id.
            cluster.disconnect(P, &[B, C]);
            for _ in 0..5 {
                cluster.write().await;
            }
            let tail = match early_tail {
                Some(tail) => tail,
                None => Tail::open(cluster).await,
            };
            cluster.sleep(1).await;
            cluster.kill(P).await;
            cluster.ingesters[P].restore(&cluster.world, &snapshot);
            cluster.world.net.heal_all();
            // The bucket would be a witness too.
            cluster.world.store.refuse(1000);
            if is_unseen {
                cluster.disconnect_gateway(READER, &[P]);
            }
            cluster.boot(P).await;
            cluster.sleep(15).await;
            assert!(cluster.ingesters[P].is_ready());
            cluster.write().await;
            cluster.world.net.heal_all();
            cluster.sleep(15).await;
            assert_eq!(cluster.ingesters[P].node(), node);
            assert!(!tail.check(cluster));
        });
    }
}

#[test]
fn a_tail_is_told_about_an_ingester_that_does_not_return() {
    schedule(THREE, async |cluster| {
        let tail = Tail::open(cluster).await;
        cluster.disconnect_gateway(READER, &[P]);
        cluster.sleep(20).await;
        cluster.write().await;
        cluster.kill(P).await;
        cluster.sleep(MINUTE).await;
        assert!(tail.check(cluster));
    });
}
