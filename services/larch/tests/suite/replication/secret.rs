//! Plants a secret in lines and labels, deletes it by another text, and searches for it everywhere.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::{Body, to_bytes};
use bytes::{Buf, Bytes};
use http::Request;
use larch_proto::{Attempt, unpack_rows, wire};
use larch_runtime::Scope;
use larch_segment::{Columns, Decoder, verify};
use larch_store::{Fact, FactBody};
use larch_testkit::http::with_query;
use larch_testkit::sim::{SimDir, Trace, World, run_into};
use larch_types::SegmentId;
use larch_wal::{Dir, FileName, read_copy};
use prost::Message;
use serde_json::json;
use tower::ServiceExt;

use super::cluster::Cluster;
use super::disks::names;
use super::machine::{Machine, Options};
use super::schedules::PrintOnPanic;

const SECRET: &str = "topsecret";
const ALL: &str = r#"{app="shop"}"#;
const COUNT: &str = r#"count_over_time({app="shop"}[2h])"#;

/// Paths below `/loki/api/v1/`, with a query for which the answer shows the secret.
const ENDPOINTS: [(&str, &str); 12] = [
    ("query_range", ALL),
    ("query_range", COUNT),
    ("query", COUNT),
    ("labels", ALL),
    ("label/user/values", ALL),
    ("series", ALL),
    ("index/volume", r#"{user=~".+"}"#),
    ("index/volume_range", r#"{user=~".+"}"#),
    ("patterns", ALL),
    ("detected_labels", ALL),
    ("detected_fields", ALL),
    ("detected_field/card/values", ALL),
];

const MINUTE: u64 = 60;
const HOUR: u64 = 3600;
const DAY: u64 = 24 * HOUR;

struct Hunt {
    cluster: Cluster,
    compactor: Machine,
    /// The disk cache of each gateway.
    caches: [(SimDir, Scope); 2],
    /// Unix seconds. All rows lie in the hour after it.
    start: i64,
    pushes: u64,
    /// Segments in which the secret was ever found. Caches have their compressed pages under these ids.
    tainted: BTreeSet<SegmentId>,
}

fn hunt(steps: impl AsyncFn(&mut Hunt)) {
    let trace = PrintOnPanic(Trace::default());
    run_into(&trace.0, 0, async |world: World| {
        let options = Options { piece_bytes: 1 << 20, ..Options::default() };
        let cluster = Cluster::start(world, &["a", "b", "c"], options).await;
        let mut compactor = Machine::new(&cluster.world, "compactor", "", |_| vec![larch_compactor::role()]);
        compactor.start(&cluster.world, options).await;
        let caches = [0, 1].map(|seed| (SimDir::new(seed), Scope::default()));
        let start = cluster.world.env.clock.now().millis() / 1000 - 60;
        let mut hunt = Hunt { cluster, compactor, caches, start, pushes: 0, tainted: BTreeSet::new() };
        hunt.start(&[], &[0, 1]).await;
        steps(&mut hunt).await;
        hunt.stop_all().await;
        hunt.compactor.kill().await;
    });
}

#[test]
fn a_processed_request_leaves_no_trace() {
    hunt(async |hunt| {
        // The secret is in merged and fresh segments, in files of set-aside rows, and in memory.
        for _ in 0..10 {
            hunt.push().await;
            hunt.cluster.flush().await;
            hunt.cluster.sleep(10).await;
        }
        hunt.cluster.sleep(HOUR + 20 * MINUTE).await;
        hunt.push().await;
        hunt.cluster.flush().await;
        hunt.cluster.sleep(10).await;
        hunt.push().await;
        hunt.cluster.ingesters[0].disks[0].refuse_names(Some(".seg-new"));
        super::client::post(&hunt.cluster.ingesters[0], "/flush").await;
        hunt.cluster.sleep(2 * MINUTE).await;
        assert_eq!(hunt.revealing_endpoints().await.len(), 2 * ENDPOINTS.len());
        let places = hunt.places(&[0, 1, 2], &[0, 1]);
        for kind in ["/add-", "/swap-", "/seg/", "main", "backup", ".seg", ".rows", ".slab"] {
            assert!(places.iter().any(|place| place.contains(kind)), "the search misses {kind}: {places:#?}");
        }

        hunt.delete().await;
        assert_eq!(hunt.revealing_endpoints().await, [""; 0], "after the 204");

        hunt.stop_all().await;
        hunt.cluster.sleep(12 * DAY).await;
        assert!(!hunt.is_processed().await, "the ingesters still have rows on their disks");
        hunt.cluster.ingesters[0].disks[0].refuse_names(None);
        hunt.wait(&[0, 1, 2], &[0, 1], async |hunt| hunt.is_processed().await).await;
        assert_eq!(hunt.places(&[0, 1, 2], &[0, 1]), [""; 0]);
        assert_eq!(hunt.revealing_endpoints().await, [""; 0]);
    });
}

#[test]
fn machines_that_were_away_drop_the_secret_when_they_return() {
    hunt(async |hunt| {
        hunt.push().await;
        hunt.cluster.flush().await;
        hunt.cluster.sleep(10).await;
        hunt.push().await;
        hunt.cluster.sleep(10).await;
        assert_eq!(hunt.revealing_endpoints().await.len(), 2 * ENDPOINTS.len());
        hunt.cluster.kill(0).await;
        hunt.stop_gateway(1).await;
        hunt.cluster.sleep(2 * MINUTE).await;
        hunt.start(&[], &[]).await;
        hunt.delete().await;
        hunt.cluster.sleep(15 * MINUTE).await;
        let reports = hunt.cluster.world.store.contents();
        assert!(reports.iter().any(|(path, _)| path.contains("/gone-")), "the others have taken over");
        let places = hunt.places(&[], &[]);
        assert!(places.iter().all(|place| !place.contains(".nodes")), "{places:#?}");

        hunt.wait(&[1, 2], &[0], async |hunt| hunt.is_processed().await).await;
        assert_eq!(hunt.places(&[1, 2], &[0]), [""; 0]);
        assert_ne!(hunt.places(&[0], &[]), [""; 0]);
        assert_ne!(hunt.places(&[], &[1]), [""; 0]);

        hunt.start(&[0], &[1]).await;
        assert_eq!(hunt.revealing_endpoints().await, [""; 0]);
        hunt.wait(&[0, 1, 2], &[0, 1], async |hunt| hunt.places(&[0, 1, 2], &[0, 1]).is_empty()).await;
        assert_eq!(hunt.revealing_endpoints().await, [""; 0]);
    });
}

impl Hunt {
    /// Pushes streams for every primary: some have only secret lines, the others have one.
    async fn push(&mut self) {
        let time = format!("{}000000000", self.start + self.pushes as i64 + 1);
        let secret = format!("level=info msg=paid card={SECRET} {SECRET}field=yes tag=unwanted");
        let mut streams = Vec::new();
        for pod in 0..12 {
            let pod = pod.to_string();
            let labels = json!({"app": "shop", "pod": pod, "user": SECRET, format!("{SECRET}name"): "yes"});
            streams.push(json!({"stream": labels, "values": [[time, secret]]}));
            let values = json!([[time, secret], [time, "level=info msg=hello card=none"]]);
            streams.push(json!({"stream": {"app": "shop", "pod": pod, "user": "ann"}, "values": values}));
        }
        self.pushes += 1;
        let request = Request::post("/loki/api/v1/push").header("content-type", "application/json");
        let answer = send(self.cluster.gateway(0), request, json!({"streams": streams}).to_string()).await;
        assert_eq!(answer.0, 204, "{}", answer.1);
    }

    async fn delete(&self) {
        let start = self.start.to_string();
        let query = [("query", r#"{app="shop"} |= "unwanted""#), ("start", &start)];
        let request = Request::post(with_query("/loki/api/v1/delete", query));
        let answer = send(&self.compactor.process().http, request, String::new()).await;
        assert_eq!(answer.0, 204, "{}", answer.1);
    }

    async fn is_processed(&self) -> bool {
        let request = Request::get("/loki/api/v1/delete");
        send(&self.compactor.process().http, request, String::new()).await.1.contains(r#""processed""#)
    }

    /// Runs these machines for twelve hours and then for half an hour a day, because idle days are slow to simulate.
    async fn wait(
        &mut self,
        ingesters: &[usize],
        gateways: &[usize],
        is_done: impl AsyncFn(&mut Self) -> bool,
    ) {
        for day in 0..14 {
            self.start(ingesters, gateways).await;
            for _ in 0..if day == 0 { 72 } else { 3 } {
                self.cluster.sleep(10 * MINUTE).await;
                self.introduce();
                if is_done(self).await {
                    return;
                }
            }
            self.stop_all().await;
            self.cluster.sleep(DAY).await;
        }
        panic!("still waiting; the secret is in {:#?}", self.places(ingesters, gateways));
    }

    async fn start(&mut self, ingesters: &[usize], gateways: &[usize]) {
        for number in ingesters {
            self.cluster.boot(*number).await;
        }
        for number in gateways {
            self.stop_gateway(*number).await;
            self.cluster.restart_gateway(*number).await;
            let (dir, scope) = &self.caches[*number];
            let segments = &self.cluster.gateways[*number].process().host.segments;
            segments.open_disk_cache(Arc::new(dir.clone()), scope).await.expect("a disk cache");
        }
        self.cluster.wait_until_ready().await;
        self.introduce();
    }

    /// Shows the compactor all running machines.
    fn introduce(&self) {
        let machines = self.cluster.ingesters.iter().chain(&self.cluster.gateways);
        let members =
            machines.flat_map(|machine| &machine.process).flat_map(|process| process.host.members.own());
        self.compactor.process().host.members.set_others(members.collect());
    }

    async fn stop_gateway(&mut self, number: usize) {
        let scope = std::mem::take(&mut self.caches[number].1);
        scope.close(Duration::from_secs(10)).await.expect("the cache closes");
        self.cluster.gateways[number].kill().await;
    }

    async fn stop_all(&mut self) {
        for number in 0..self.caches.len() {
            self.stop_gateway(number).await;
        }
        self.cluster.end().await;
        self.introduce();
    }

    /// The answers of both gateways that show the secret. Panics if another line is missing.
    async fn revealing_endpoints(&self) -> Vec<String> {
        let start = self.start.to_string();
        let end = (self.start + 3600).to_string();
        let mut revealing = Vec::new();
        for gateway in 0..self.caches.len() {
            for (path, query) in ENDPOINTS {
                let name = if path == "series" { "match[]" } else { "query" };
                let range = [("start", &*start), ("end", &*end), ("time", &*end), ("step", "60")];
                let parameters = range.into_iter().chain([(name, query), ("limit", "1000")]);
                let request = Request::get(with_query(&format!("/loki/api/v1/{path}"), parameters));
                let (status, text) = send(self.cluster.gateway(gateway), request, String::new()).await;
                assert_eq!(status, 200, "{path}: {text}");
                match (path, query) {
                    ("query_range", ALL) => {
                        assert_eq!(text.matches("hello").count() as u64, 12 * self.pushes)
                    }
                    ("series", _) => assert_eq!(text.matches("ann").count(), 12),
                    _ => {}
                }
                if text.contains(SECRET) {
                    revealing.push(format!("gateway {gateway}: {path} {query}"));
                }
            }
        }
        revealing
    }

    /// The objects, and the files of these machines, that have the secret.
    fn places(&mut self, ingesters: &[usize], gateways: &[usize]) -> Vec<String> {
        let mut places = Vec::new();
        for (path, bytes) in self.cluster.world.store.contents() {
            if self.is_in_object(path.rsplit('/').next().expect("a name"), &bytes) {
                places.push(path);
            }
        }
        for number in ingesters {
            for (disk, kind) in self.cluster.ingesters[*number].disks.clone().iter().zip(["main", "backup"]) {
                for name in names(disk, "") {
                    let is_log = name.as_str().ends_with(".wal") || name.as_str().ends_with(".rows");
                    if (is_log && is_in_log(disk, &name))
                        || self.is_in_object(name.as_str(), &read(disk, &name))
                    {
                        places.push(format!("ingester {number}, {kind}: {name}"));
                    }
                }
            }
        }
        for number in gateways {
            let disk = &self.caches[*number].0;
            for name in names(disk, "") {
                let bytes = read(disk, &name);
                let mut ids = self.tainted.iter().map(|id| id.as_u128().to_le_bytes());
                if contains(&bytes, SECRET.as_bytes()) || ids.any(|id| contains(&bytes, &id)) {
                    places.push(format!("gateway {number}: {name}"));
                }
            }
        }
        places
    }

    fn is_in_object(&mut self, name: &str, bytes: &Bytes) -> bool {
        let mut is_found = contains(bytes, SECRET.as_bytes());
        if name.ends_with(".seg") {
            is_found |= self.is_in_segment(bytes);
        } else if let Ok(name) = name.parse()
            && let FactBody::Add { entries, .. } = Fact::decode(name, bytes).expect("a fact").body
        {
            for entry in entries {
                let Some(place) = entry.embedded else { continue };
                is_found |= self.is_in_segment(
                    &bytes.slice(place.offset as usize..).slice(..entry.object_bytes as usize),
                );
            }
        }
        is_found
    }

    fn is_in_segment(&mut self, object: &Bytes) -> bool {
        let segment = verify(object).expect("an intact segment");
        let mut is_found = false;
        for stream in 0..segment.index().streams() {
            is_found |= segment.index().labels(stream).expect("labels").canonical().contains(SECRET);
        }
        for number in 0..segment.totals().chunks {
            let chunk = segment.chunk_of(object, number, Columns::ALL).expect("a chunk");
            let lines = chunk.lines(&mut Decoder::new()).expect("lines");
            is_found |= lines.iter().any(|line| contains(line, SECRET.as_bytes()));
        }
        if is_found {
            self.tainted.insert(segment.provenance().id);
        }
        is_found
    }
}

/// Searches the compressed pushes. Other records are plain.
fn is_in_log(disk: &SimDir, name: &FileName) -> bool {
    const ATTEMPT: u8 = 6;
    let mut is_found = false;
    let mut is_header = name.as_str().ends_with(".rows");
    let read = read_copy(disk, name, |_, mut record| {
        if !std::mem::take(&mut is_header) && record.get_u8() == ATTEMPT {
            let tenant = record.get_u8();
            record.advance(tenant.into());
            let message = wire::ingest::Attempt::decode(record).expect("a message");
            let attempt = Attempt::try_from(message).expect("an attempt");
            is_found |= format!("{:?}", unpack_rows(&attempt.rows).expect("rows")).contains(SECRET);
        }
    });
    read.expect("a readable file");
    is_found
}

fn read(disk: &SimDir, name: &FileName) -> Bytes {
    let file = disk.open(name).expect("a listed file");
    let mut bytes = vec![0; file.size().expect("a size") as usize];
    file.read_at(0, &mut bytes).expect("a readable file");
    bytes.into()
}

fn contains(bytes: &[u8], needle: &[u8]) -> bool {
    bytes.windows(needle.len()).any(|window| window == needle)
}

async fn send(router: &Router, request: http::request::Builder, body: String) -> (u16, String) {
    let request = request.header("x-scope-orgid", "acme").body(Body::from(body)).expect("a request");
    let response = router.clone().oneshot(request).await.expect("a response");
    let status = response.status().as_u16();
    let body = to_bytes(response.into_body(), usize::MAX).await.expect("a body");
    (status, String::from_utf8_lossy(&body).into_owned())
}
