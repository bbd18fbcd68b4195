//! All tracks of feeds. Their lines are spooled in the ledger, together with the cursor of their source.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use larch_types::{Monotonic, Span, Timestamp};
use tokio::sync::oneshot;

use super::flow::Flow;
use super::lane::{ClientLane, Moment};
use super::outlet::Outlet;
use crate::intake::{Entry, FeedKey, FeedRequest};
use crate::ledger::{Imports, Input, Page, Pairs, Place, Spool, SpooledLine};

/// After a start, sources get this long to deliver the rest of an entry before it times out.
const RECONNECT: Duration = Duration::from_secs(5);

/// An unused feed is forgotten after this time. One with a cursor is kept longer, because its source may return.
const UNUSED: Span = Span::from_mins(5);
const UNUSED_WITH_CURSOR: Span = Span::from_days(7);

/// Bounds the spooled lines of each client, which are also in memory. Most of them are acknowledged long before.
const MAX_SPOOL_BYTES: u64 = 64 << 20;

pub(super) struct FeedTracks {
    /// By feed and client.
    pub(super) tracks: BTreeMap<(FeedKey, usize), FeedTrack>,
    /// Each belongs to a task that waits for its answer, so the sources bound their number.
    waiting: VecDeque<(FeedKey, FeedRequest)>,
    /// Answers that are due after the next commit.
    pub(super) stored: Vec<oneshot::Sender<()>>,
    started: Monotonic,
}

pub(super) struct FeedTrack {
    pub(super) flow: Flow,
    place: Place,
    has_new_place: bool,
    /// Whether it got lines since the start.
    is_connected: bool,
    is_forgotten: bool,
}

impl FeedTracks {
    pub(super) fn new(started: Monotonic) -> Self {
        Self { tracks: BTreeMap::new(), waiting: VecDeque::new(), stored: Vec::new(), started }
    }

    pub(super) fn restore(&mut self, lane: &ClientLane, mut page: Page) {
        let place = page.place.take().unwrap_or_default();
        let flow = lane.restore_flow(page);
        let key = FeedKey {
            job: Arc::clone(&lane.job.name),
            name: String::from_utf8_lossy(&flow.key.name).into_owned(),
        };
        self.tracks.insert(
            (key, lane.client),
            FeedTrack { flow, place, has_new_place: false, is_connected: false, is_forgotten: false },
        );
    }

    pub(super) fn enqueue(&mut self, key: FeedKey, request: FeedRequest) {
        self.waiting.push_back((key, request));
    }

    pub(super) fn is_caught_up(&self) -> bool {
        self.waiting.is_empty() && self.tracks.values().all(|track| track.flow.next_to_replay().is_none())
    }

    /// Replays, and serves the requests for which all clients have room. Those of one feed keep their order.
    pub(super) fn serve(
        &mut self,
        lanes: &[Arc<ClientLane>],
        next_id: &mut u64,
        imports: &Imports,
        moment: Moment,
        outlets: &mut [Outlet],
    ) {
        let mut spooled = vec![0; outlets.len()];
        for ((_, client), track) in &mut self.tracks {
            while track.flow.next_to_replay().is_some() && track.flow.has_room(&outlets[*client]) {
                track.flow.apply_next(&[], &mut outlets[*client]);
            }
            spooled[*client] += track.flow.pending_bytes();
        }
        let is_spool_full = spooled.iter().any(|bytes| *bytes >= MAX_SPOOL_BYTES);
        let mut blocked = BTreeSet::new();
        for (key, request) in std::mem::take(&mut self.waiting) {
            let lanes = lanes.iter().filter(|lane| lane.job.name == key.job);
            let has_room = |lane: &Arc<ClientLane>| match self.tracks.get(&(key.clone(), lane.client)) {
                Some(track) => track.flow.accepts_step(&outlets[lane.client], moment.time),
                None => outlets[lane.client].has_room_for(0),
            };
            let must_wait = match &request {
                FeedRequest::Store { answer, .. } if answer.is_closed() => continue,
                FeedRequest::Store { .. } => is_spool_full || !lanes.clone().all(has_room),
                FeedRequest::Cursor(_) | FeedRequest::Forget => false,
            };
            if must_wait || blocked.contains(&key) {
                blocked.insert(key.clone());
                self.waiting.push_back((key, request));
                continue;
            }
            match request {
                // The source may have stopped.
                FeedRequest::Cursor(answer) => drop(answer.send(self.cursor(&key, imports, moment.time))),
                FeedRequest::Forget => self.tracks_of(&key).for_each(|track| track.is_forgotten = true),
                FeedRequest::Store { entries, cursor, may_repeat, answer } => {
                    let inputs =
                        std::iter::repeat_n(Spool { may_repeat, ..spool(entries) }, lanes.clone().count());
                    for (lane, input) in lanes.zip(inputs) {
                        self.track(lane, &key, next_id).store(
                            input,
                            cursor.clone(),
                            moment.time,
                            &mut outlets[lane.client],
                        );
                    }
                    self.stored.push(answer);
                }
            }
        }
        let has_reconnected = moment.now.since(self.started) >= RECONNECT;
        for ((key, client), track) in &mut self.tracks {
            if !blocked.contains(key) && (has_reconnected || track.is_connected || track.is_forgotten) {
                track.flow.flush(track.is_forgotten, moment.time, &mut outlets[*client]);
            }
        }
    }

    /// Ends the unused tracks, and returns their ids.
    pub(super) fn maintain(&mut self, moment: Moment) -> Vec<u64> {
        let is_started = moment.now.since(self.started) >= UNUSED.to_std();
        let ended = self.tracks.extract_if(.., |_, track| {
            let limit = if track.place.cursor.is_some() { UNUSED_WITH_CURSOR } else { UNUSED };
            track.is_forgotten |=
                is_started && moment.time.since(Timestamp::from_nanos(track.place.used)) >= limit;
            track.is_forgotten && !track.flow.holds_lines() && track.flow.is_settled()
        });
        ended.map(|(_, track)| track.flow.id).collect()
    }

    fn cursor(&mut self, key: &FeedKey, imports: &Imports, time: Timestamp) -> Option<String> {
        let mut cursor = None;
        for track in self.tracks_of(key) {
            track.mark_used(time);
            cursor = cursor.or(track.place.cursor.clone());
        }
        cursor.or_else(|| imports.cursors.get(&key.name).cloned())
    }

    fn tracks_of(&mut self, key: &FeedKey) -> impl Iterator<Item = &mut FeedTrack> {
        self.tracks.range_mut((key.clone(), 0)..=(key.clone(), usize::MAX)).map(|(_, track)| track)
    }

    fn track(&mut self, lane: &ClientLane, key: &FeedKey, next_id: &mut u64) -> &mut FeedTrack {
        self.tracks.entry((key.clone(), lane.client)).or_insert_with(|| {
            let flow = lane.new_flow(*next_id, true, key.name.as_bytes());
            *next_id += 1;
            FeedTrack {
                flow,
                place: Place::default(),
                has_new_place: true,
                is_connected: false,
                is_forgotten: false,
            }
        })
    }
}

impl FeedTrack {
    pub(super) fn cursor(&self) -> Option<&str> {
        self.place.cursor.as_deref()
    }

    pub(super) fn has_changes(&self) -> bool {
        self.flow.has_changes() || self.has_new_place
    }

    pub(super) fn take_page(&mut self, is_whole: bool) -> Page {
        self.has_new_place = false;
        Page { place: Some(self.place.clone()), ..self.flow.take_page(is_whole) }
    }

    fn store(&mut self, spool: Spool, cursor: Option<String>, time: Timestamp, outlet: &mut Outlet) {
        self.mark_used(time);
        self.place.cursor = cursor.or(self.place.cursor.take());
        if !spool.lines.is_empty() {
            self.is_connected = true;
            self.flow.add(Input::Spool(spool), &[], time, outlet);
        }
    }

    fn mark_used(&mut self, time: Timestamp) {
        self.place.used = time.nanos();
        self.has_new_place = true;
        self.is_forgotten = false;
    }
}

fn spool(entries: Vec<Entry>) -> Spool {
    let mut spool = Spool::default();
    let mut indexes = BTreeMap::new();
    let mut last_shared = None;
    for Entry { stream, timestamp, line, metadata, shared_metadata } in entries {
        let index = *indexes.entry(stream.id()).or_insert_with(|| {
            spool.streams.push(Pairs::of_labels(stream.labels()));
            spool.streams.len() as u32 - 1
        });
        let metadata = Pairs { texts: metadata.into_iter().flat_map(<[String; 2]>::from).collect() };
        let shared_metadata = shared_metadata.map(|pairs| {
            if !last_shared.as_ref().is_some_and(|last| Arc::ptr_eq(last, &pairs)) {
                let texts = pairs.iter().cloned().flat_map(<[String; 2]>::from).collect();
                spool.shared_metadata.push(Pairs { texts });
                last_shared = Some(pairs);
            }
            spool.shared_metadata.len() as u32 - 1
        });
        spool.lines.push(SpooledLine {
            stream: index,
            timestamp: timestamp.map(Timestamp::nanos),
            text: line,
            metadata,
            shared_metadata,
        });
    }
    spool
}
