//! Helpers that build histories of segments, damage them, and read their lines.

use std::collections::BTreeSet;

use larch_proto::SegmentEntry;
use larch_segment::{Columns, Decoder};
use larch_store::{DeleteReport, DeleteState, Deletes, NewDelete, SegmentPlace, partitions_of};
use larch_types::{DeleteRequestId, TenantId};

use super::*;

const DELETE: DeleteRequestId = DeleteRequestId::from_u128(77);

impl Installation {
    /// The file of a separate segment of the first day.
    pub(crate) fn segment_file(&self, id: u128) -> PathBuf {
        self.folder.path().join("data").join(segment_key(id))
    }

    /// The add that announced a segment of the first day.
    pub(crate) fn add_file(&self, id: u128) -> PathBuf {
        self.folder.path().join(format!("data/t/cat/19700101/add-{}", FactId::from_u128(id)))
    }

    pub(crate) fn backup_path(&self) -> String {
        self.folder.path().join("backup").to_str().unwrap().to_owned()
    }

    pub(crate) fn back_up(&self) -> String {
        self.expect(&["backup", &self.backup_path()], 0, "copied");
        self.backup_path()
    }

    /// Runs a command, checks its exit code and a part of its output, and returns the output.
    #[track_caller]
    pub(crate) fn expect(&self, arguments: &[&str], code: i32, part: &str) -> String {
        let (found, text) = self.larchctl(arguments);
        assert!(found == code && text.contains(part), "{arguments:?} exits with {found}:\n{text}");
        text
    }

    /// The seconds of all rows in live segments, sorted. Delete requests hide nothing here.
    pub(crate) fn stored_seconds(&self) -> Vec<i64> {
        let mut seconds = Vec::new();
        let tenant = tenant();
        self.with(async |tool: Tool| {
            for partition in partitions_of(&tool.store, &tenant).await.unwrap() {
                for entry in tool.catalog.view(&tenant, partition, Duration::ZERO).await.unwrap().segments() {
                    let place = SegmentPlace::of(&tenant, entry);
                    let range = place.offset..place.offset + place.bytes;
                    seconds.extend(seconds_of(&tool.store.get_range(&place.key, range).await.unwrap()));
                }
            }
            Ok(())
        });
        seconds.sort_unstable();
        seconds
    }

    /// Segments 1 and 2, which is embedded, with ten rows each.
    pub(crate) fn with_two_segments() -> Self {
        let installation = Self::new();
        installation.with(async |tool: Tool| {
            add(&tool, segment(1, 0..10, &[], &[]), false).await?;
            add(&tool, segment(2, 10..20, &[], &[]), true).await
        });
        installation
    }

    /// Replaces live segments by another one, like the compactor.
    pub(crate) fn swap(&self, inputs: &[u128], output: Bytes) {
        self.with(async |tool: Tool| {
            put(&tool, &output).await;
            let size = output.len() as u64;
            let entry = entry_of(&Segment::open(&output, size).unwrap(), size).unwrap();
            let tenant = tenant();
            let partition = entry.partition;
            let view = tool.catalog.view(&tenant, partition, Duration::ZERO).await.unwrap();
            let input = |old: &SegmentEntry| Input {
                id: old.id,
                embedded_in: old.embedded.map(|place| FactId::from_u128(place.add_id)),
            };
            let inputs =
                view.segments().filter(|old| inputs.contains(&old.id.as_u128())).map(input).collect();
            let id = tool.catalog.new_fact_id();
            let last = tool.env.clock.monotonic().plus(Duration::from_secs(60));
            tool.catalog
                .swap(&tenant, partition, id, vec![entry], inputs, last)
                .await
                .map_err(|e| e.to_string())
        });
    }

    /// The document of a delete request whose name ends like this, in the folder `data` or `backup`.
    pub(crate) fn delete_file(&self, store: &str, name: &str) -> PathBuf {
        let files = self.files(&format!("/{store}/t/deletes/"));
        files.into_iter().find(|file| file.to_str().unwrap().ends_with(name)).unwrap()
    }

    /// Requests to delete the seconds 5 to 14.
    pub(crate) fn create_delete(&self, tenant: &str, id: u128) {
        self.with(async |tool: Tool| {
            let start = Timestamp::from_secs(5);
            let end = Timestamp::from_secs(15);
            let new = NewDelete { query: r#"{app="a"}"#.to_owned(), start, end, created: end };
            let deletes = Deletes::new(tool.store.clone(), tool.env.clone());
            deletes.create(&tenant.parse().unwrap(), DeleteRequestId::from_u128(id), new).await.unwrap();
            Ok(())
        });
    }

    /// The number of requests that a new process applies.
    pub(crate) fn deletes_in_force(&self, tenant: &str) -> usize {
        let mut count = 0;
        self.with(async |tool: Tool| {
            let deletes = Deletes::new(tool.store.clone(), tool.env.clone());
            let requests = deletes.of(&tenant.parse().unwrap(), Duration::ZERO).await.unwrap();
            count = requests.iter().filter(|request| request.state != DeleteState::Cancelled).count();
            Ok(())
        });
        count
    }

    /// The number of different entries in the log, from which running servers learn of requests.
    pub(crate) fn logged_deletes(&self, tenant: &str) -> usize {
        let files = self.files(&format!("/data/{tenant}/deletes/log/"));
        files.iter().map(|file| fs::read(file).unwrap()).collect::<BTreeSet<_>>().len()
    }

    /// Processes a request that deletes the seconds 5 to 14 of the two segments. Segment 3 has the other rows.
    pub(crate) fn delete_the_middle(&self) {
        self.create_delete("t", DELETE.as_u128());
        self.with(async |tool: Tool| {
            let deletes = Deletes::new(tool.store.clone(), tool.env.clone());
            let report = DeleteReport {
                segments_rewritten: 2,
                rows_removed: 10,
                finished: Timestamp::from_secs(15),
                checksum: String::new(),
            };
            deletes.finish(&tenant(), DELETE, &report).await.map_err(|error| error.to_string())
        });
        let provenance = Provenance { applied_deletes: vec![DELETE], ..fresh(3) };
        self.swap(&[1, 2], build(provenance, &[("a", (0..5).chain(15..20).collect())], 0));
        fs::remove_file(self.segment_file(1)).unwrap();
        fs::remove_file(self.add_file(2)).unwrap();
    }
}

pub(crate) fn tenant() -> TenantId {
    "t".parse().unwrap()
}

pub(crate) fn segment_key(id: u128) -> String {
    format!("t/seg/19700101/{}.seg", SegmentId::from_u128(id))
}

pub(crate) fn fresh(id: u128) -> Provenance {
    Provenance::fresh(SegmentId::from_u128(id), NodeId::from_u128(9))
}

/// A segment with the seconds of each app, and lines of at least this width.
pub(crate) fn build(provenance: Provenance, apps: &[(&str, Vec<i64>)], width: usize) -> Bytes {
    let mut builder = SegmentBuilder::new();
    for (app, seconds) in apps {
        let stream = builder.stream(&format!("{{app={app:?}}}").parse().unwrap()).unwrap();
        for second in seconds {
            let timestamp = Timestamp::from_secs(*second);
            let line = format!("line {second:<width$}");
            builder
                .push(stream, &Row { timestamp, line: line.as_bytes(), metadata: &[], level: None }, None)
                .unwrap();
        }
    }
    builder.finish(provenance, Effort::Fresh).unwrap().bytes.into()
}

pub(crate) fn flip_at(file: &Path, offset: impl Fn(usize) -> usize) {
    let mut bytes = fs::read(file).unwrap();
    let at = offset(bytes.len());
    bytes[at] ^= 1;
    fs::write(file, bytes).unwrap();
}

fn seconds_of(bytes: &Bytes) -> Vec<i64> {
    let segment = larch_segment::verify(bytes).unwrap();
    let mut seconds = Vec::new();
    for number in 0..segment.totals().chunks {
        let chunk = segment.chunk_of(bytes, number, Columns::ALL).unwrap();
        for (row, nanos) in chunk.times().unwrap().iter().enumerate() {
            let second = nanos / 1_000_000_000;
            let line = chunk.lines(&mut Decoder::new()).unwrap().get(row).trim_ascii_end();
            assert_eq!(line, format!("line {second}").as_bytes());
            seconds.push(second);
        }
    }
    seconds
}
