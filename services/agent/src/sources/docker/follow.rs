//! Reads the logs of one container until it has stopped.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http_body::Frame;
use http_body_util::BodyExt;
use larch_http::Body;
use larch_pipeline::Stream;
use larch_telemetry::Spec;
use larch_types::Timestamp;
use tokio::time::{Instant, timeout, timeout_at};
use tracing::warn;

use super::api::{Api, ApiError};
use super::assemble::{Assembler, Cursor, Line};
use super::container::Inspection;
use super::pieces::{InvalidLogs, Splitter};
use crate::intake::{Entry, Feed, Job, Stopped, Target};
use crate::sources::lines::{BATCH_BYTES, OVERHEAD_BYTES, errors, report};

/// Lines wait this long for others to share their sync.
const LINGER: Duration = Duration::from_millis(50);
/// The first and the longest pause after a failure.
const MIN_PAUSE: Duration = Duration::from_millis(250);
const MAX_PAUSE: Duration = Duration::from_secs(15);
/// A stuck request looks like a quiet container, so both are asked again. Not more often, because the daemon searches
/// the whole log for the start.
const MAX_SILENCE: Duration = Duration::from_mins(10);
/// The response for a container that does not run ends at once.
pub(super) const END_TIME: Duration = Duration::from_secs(1);

const ENTRIES: Spec<0> = Spec {
    name: "promtail_docker_target_entries_total",
    help: "Lines read through Docker's API.",
    labels: [],
};
const INVALID: Spec<0> = Spec {
    name: "promtail_docker_target_parsing_errors_total",
    help: "Lines from Docker's API without a valid time.",
    labels: [],
};

#[derive(Debug, thiserror::Error)]
enum ReadError {
    #[error(transparent)]
    Api(#[from] ApiError),
    #[error(transparent)]
    Logs(#[from] InvalidLogs),
    #[error(transparent)]
    Stopped(#[from] Stopped),
    #[error("the daemon sends nothing")]
    Silent,
}

pub(super) struct Follower {
    pub(super) job: Job,
    pub(super) api: Arc<Api>,
    pub(super) id: String,
    pub(super) feed: Feed,
    pub(super) target: Arc<Target>,
    /// For stdout and stderr. `None` if a rule drops the stream.
    pub(super) streams: [Option<Arc<Stream>>; 2],
    /// A container without a cursor that ended before this time is history, and is not read.
    pub(super) first_start: Timestamp,
    /// Whether it probably has lines that no earlier follower has read.
    pub(super) is_expected: bool,
}

/// A response with the lines of a container.
pub(super) struct OpenLog {
    /// The bytes that were taken from the body. Empty if the container was followed, but silent so far.
    pub(super) first: Bytes,
    pub(super) body: Body,
    pub(super) has_terminal: bool,
}

pub(super) fn logs_path(id: &str, follows: bool, since: i64) -> String {
    format!("/containers/{id}/logs?stdout=1&stderr=1&timestamps=1&follow={}&since={since}", u8::from(follows))
}

pub(super) fn report_removed(job: &Job, container: &str) {
    errors(job, "docker", "vanished").inc();
    warn!(
        job = &*job.name,
        container,
        "a container was removed before its log was read, so lines may be lost: run it without --rm"
    );
}

impl Follower {
    /// Returns when all lines of a stopped or removed container are stored. `log` has them from their start.
    pub(super) async fn run(&self, log: Option<OpenLog>) -> Result<(), Stopped> {
        let saved = self.feed.cursor().await?;
        let mut assembler = Assembler::new(Cursor::parse(saved.as_deref().unwrap_or_default()));
        self.target.update(|state| state.details.extend(saved.clone().map(|cursor| ("position", cursor))));
        let mut started_at = None;
        let mut pause = MIN_PAUSE;
        let mut log = log.filter(|_| saved.is_none());
        // Whether the last response has reached its end.
        let mut is_read = !self.is_expected;
        loop {
            let before = assembler.cursor();
            let asked = Instant::now();
            let was_silent = log.as_ref().is_some_and(|log| log.first.is_empty());
            let outcome = match log.take() {
                Some(log) => self.read_log(log, true, &mut assembler).await,
                None => self.read_run(saved.is_some(), &mut started_at, &mut assembler).await,
            };
            if assembler.cursor() != before {
                pause = MIN_PAUSE;
            }
            match outcome {
                // Docker may end the response for a very short run before its first line.
                Ok(true) => {
                    is_read =
                        was_silent || asked.elapsed() >= END_TIME || assembler.cursor() != Cursor::parse("");
                }
                Ok(false) => break,
                Err(ReadError::Api(ApiError::NotFound | ApiError::Removed)) => {
                    if !is_read {
                        report_removed(&self.job, &self.id);
                    }
                    break;
                }
                Err(ReadError::Stopped(stopped)) => return Err(stopped),
                Err(ReadError::Silent) => continue,
                Err(error) => {
                    is_read = false;
                    errors(&self.job, "docker", "read").inc();
                    report(&self.target, Some(error.to_string()));
                }
            }
            self.job.env.sleep(pause).await;
            pause = MAX_PAUSE.min(pause * 2);
        }
        self.store(assembler.finish(), &assembler).await?;
        report(&self.target, None);
        self.target.update(|state| _ = state.details.insert("running", false.to_string()));
        Ok(())
    }

    /// Reads one response, and returns whether the container was running. If so, another response must follow,
    /// because one that follows a container can end before its last lines.
    async fn read_run(
        &self,
        has_cursor: bool,
        started_at: &mut Option<String>,
        assembler: &mut Assembler,
    ) -> Result<bool, ReadError> {
        let Inspection { state: run, config, .. } =
            self.api.get(&format!("/containers/{}/json", self.id)).await?;
        if !has_cursor && run.has_ended_before(self.first_start) {
            return Ok(false);
        }
        if started_at.replace(run.started_at.clone()).is_some_and(|earlier| earlier != run.started_at) {
            self.store(assembler.finish(), assembler).await?;
        }
        let path = logs_path(&self.id, run.running, assembler.cursor().since);
        report(&self.target, None);
        let body = timeout(MAX_SILENCE, self.api.open(&path)).await.or(Err(ReadError::Silent))??;
        // Only now is it certain that an unfinished line comes again.
        *assembler = Assembler::new(assembler.cursor());
        self.read_log(OpenLog { first: Bytes::new(), body, has_terminal: config.tty }, run.running, assembler)
            .await
    }

    /// Stores the lines of a response, and returns `is_running`.
    async fn read_log(
        &self,
        log: OpenLog,
        is_running: bool,
        assembler: &mut Assembler,
    ) -> Result<bool, ReadError> {
        report(&self.target, None);
        self.target.update(|state| _ = state.details.insert("running", is_running.to_string()));
        let mut lines = Vec::new();
        let outcome = self.read_response(log, assembler, &mut lines).await;
        self.store(lines, assembler).await?;
        outcome.map(|()| is_running)
    }

    /// Leaves the lines that it has not stored in `lines`.
    async fn read_response(
        &self,
        OpenLog { first, mut body, has_terminal }: OpenLog,
        assembler: &mut Assembler,
        lines: &mut Vec<Line>,
    ) -> Result<(), ReadError> {
        let mut pieces = Vec::new();
        let mut bytes = 0;
        let mut deadline = None;
        let mut splitter = Splitter::new(has_terminal);
        let mut first = Some(first).filter(|first| !first.is_empty());
        loop {
            let frame = match deadline {
                _ if first.is_some() => Some(first.take().map(|first| Ok(Frame::data(first)))),
                Some(deadline) if bytes < BATCH_BYTES => timeout_at(deadline, body.frame()).await.ok(),
                Some(_) => None,
                None => Some(timeout(MAX_SILENCE, body.frame()).await.or(Err(ReadError::Silent))?),
            };
            let chunk = match frame {
                Some(Some(frame)) => {
                    frame.map_err(|error| self.api.broken(&error))?.into_data().unwrap_or_default()
                }
                Some(None) => break,
                None => {
                    self.store(std::mem::take(lines), assembler).await?;
                    bytes = 0;
                    deadline = None;
                    continue;
                }
            };
            let outcome = splitter.push(&chunk, &mut pieces);
            for line in pieces.drain(..).filter_map(|piece| assembler.push(piece)) {
                bytes += line.text.len() + OVERHEAD_BYTES;
                lines.push(line);
                deadline.get_or_insert_with(|| Instant::now() + LINGER);
            }
            outcome?;
        }
        lines.extend(splitter.finish().and_then(|piece| assembler.push(piece)));
        Ok(())
    }

    async fn store(&self, lines: Vec<Line>, assembler: &Assembler) -> Result<(), Stopped> {
        if lines.is_empty() {
            return Ok(());
        }
        let count = |wanted: fn(&Line) -> bool| lines.iter().filter(|line| wanted(line)).count() as u64;
        self.job.registry.counter(ENTRIES).with([]).add(lines.len() as u64);
        self.job.registry.counter(INVALID).with([]).add(count(|line| line.time.is_none()));
        errors(&self.job, "docker", "line_too_long").add(count(|line| line.is_cut));
        let mut entries = Vec::new();
        for line in lines {
            if let Some(stream) = self.streams[line.stream].clone() {
                entries.push(Entry {
                    stream,
                    timestamp: line.time,
                    line: line.text,
                    metadata: Vec::new(),
                    shared_metadata: None,
                });
            }
        }
        let cursor = assembler.cursor().to_string();
        self.feed.store(entries, Some(cursor.clone())).await?;
        self.target.update(|state| _ = state.details.insert("position", cursor));
        Ok(())
    }
}
