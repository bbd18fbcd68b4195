//! The track of one path: passes the blocks of its tail to its flow, as far as its target allows.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use larch_types::Monotonic;
use tracing::{info, warn};

use super::flow::Flow;
use super::lane::{ClientLane, Moment};
use super::outlet::Outlet;
use super::targets::Access;
use crate::files::{MissingFile, SavePass, Tail, is_out_of_descriptors, is_unsafe_link, service_name};
use crate::intake::{Target, TargetKind};
use crate::ledger::{Block, Finished, Input, Page, Pairs, Place};

/// After this time without a change, a path without files is forgotten.
const IDLE: Duration = Duration::from_secs(300);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Mode {
    Reading,
    /// The target is gone. The files are read to their present end.
    Draining,
    /// The files are kept open, but have no labels yet.
    Held,
    /// Only the position is kept, in case the target returns.
    Dormant,
}

pub(super) struct FileTrack {
    pub(super) lane: Arc<ClientLane>,
    pub(super) flow: Flow,
    pub(super) tail: Tail,
    /// The labels of the lines, and those of the target from which they were made.
    labels: Option<Pairs>,
    target_labels: Option<Arc<Pairs>>,
    mode: Mode,
    polled: Option<Monotonic>,
    changed: Monotonic,
    /// When it last read a block. The track that has waited longest reads first.
    pub(super) served: u64,
    /// Lines that the metrics do not have yet.
    pub(super) unreported_lines: u64,
    pub(super) is_out_of_descriptors: bool,
    problem: Option<String>,
    has_cut_lines: bool,
    row: Option<Target>,
}

impl FileTrack {
    pub(super) fn new(
        lane: &Arc<ClientLane>,
        flow: Flow,
        tail: Tail,
        labels: Option<Pairs>,
        now: Monotonic,
    ) -> Self {
        Self {
            lane: Arc::clone(lane),
            flow,
            tail,
            labels,
            target_labels: None,
            mode: Mode::Dormant,
            polled: None,
            changed: now,
            served: 0,
            unreported_lines: 0,
            is_out_of_descriptors: false,
            problem: None,
            has_cut_lines: false,
            row: None,
        }
    }

    pub(super) fn set_access(&mut self, access: &Access) {
        self.mode = match access {
            Access::Read(labels) => {
                if self.target_labels.as_ref() != Some(labels) {
                    self.labels = Some(self.labels_of_lines(labels));
                    self.target_labels = Some(Arc::clone(labels));
                    self.tail.has_new_place = true;
                }
                Mode::Reading
            }
            // These labels have passed the rules before.
            Access::Held if self.labels.is_some() => Mode::Reading,
            Access::Held => Mode::Held,
            Access::Unknown if self.is_reading() => Mode::Draining,
            Access::Unknown => Mode::Dormant,
            Access::Dropped => {
                self.tail.has_new_place |= self.labels.is_some();
                self.labels = None;
                self.target_labels = None;
                Mode::Dormant
            }
        };
    }

    pub(super) fn is_reading(&self) -> bool {
        matches!(self.mode, Mode::Reading | Mode::Draining)
    }

    /// Whether it may be about to find its files under other names.
    pub(super) fn is_searching(&self) -> bool {
        self.mode != Mode::Dormant && self.tail.needs_search() && self.problem.is_none()
    }

    /// Whether it has read all that it can.
    pub(super) fn is_caught_up(&self) -> bool {
        let is_read = self.tail.is_caught_up() && !self.tail.needs_search();
        self.problem.is_some() || (self.flow.next_to_replay().is_none() && (is_read || !self.is_reading()))
    }

    /// Takes note of the files that a drain leaves unread.
    pub(super) fn give_up(&mut self) {
        self.tail.give_up_siblings(&self.lane.claims);
        if self.problem.is_some() && self.is_reading() {
            self.lane.metrics.unread_files.inc();
        }
    }

    /// See [`Tail::find_known`].
    pub(super) fn find_known(&mut self, moment: Moment) {
        if self.needs_files()
            && let Err(error) = self.tail.find_known(&self.lane.surroundings(moment))
        {
            self.fail(&error);
        }
    }

    /// Looks for changes. The longer a file is idle, the less often, up to `max_interval`.
    pub(super) fn poll(&mut self, moment: Moment, max_interval: Duration, outlet: &mut Outlet) {
        let interval = (moment.now.since(self.changed) / 4).min(max_interval);
        if self.polled.is_some_and(|polled| moment.now.since(polled) < interval) {
            return;
        }
        self.polled = Some(moment.now);
        // After a start, no target names the files of a deleted pod. Its labels have passed the rules before.
        let has_rest = self.mode == Mode::Dormant && self.labels.is_some() && self.tail.unread_bytes() > 0;
        if has_rest && matches!(self.lane.disk.stat(&self.tail.path), Ok(None)) {
            self.mode = Mode::Draining;
        }
        if self.mode == Mode::Dormant {
            return if self.needs_files() { self.find_known(moment) } else { self.tail.close() };
        }
        match self.tail.poll(&self.lane.surroundings(moment)) {
            Ok(has_changed) => {
                self.changed = if has_changed { moment.now } else { self.changed };
                if self.tail.is_binary() {
                    self.set_problem(
                        "binary",
                        "it is binary: exclude it, or set encoding or decompression".to_owned(),
                    );
                } else if !self.tail.needs_search() {
                    self.problem = None;
                }
            }
            Err(error) => self.fail(&error),
        }
        // An entry only times out if no more of it can be read.
        if self.is_reading() && self.tail.is_caught_up() && !self.tail.needs_search() {
            self.flow.flush(self.mode == Mode::Draining, moment.time, outlet);
            if self.mode == Mode::Draining {
                self.mode = Mode::Dormant;
            }
        }
    }

    /// Passes one block to the stages. Returns its size, or `None` if there is nothing to do.
    pub(super) fn step(
        &mut self,
        moment: Moment,
        ends_lines: bool,
        outlet: &mut Outlet,
        buffer: &mut Vec<u8>,
    ) -> Option<u64> {
        if let Some(bytes) = self.tail.survey() {
            return Some(bytes);
        }
        let result = match self.flow.next_to_replay() {
            Some(step) if self.flow.has_room(outlet) => {
                self.replay(step.block().cloned(), moment, outlet, buffer)
            }
            None if self.is_reading() => self.read(moment, ends_lines, outlet, buffer),
            _ => Ok(None),
        };
        result.inspect_err(|error| self.fail(error)).ok().flatten()
    }

    /// Closes files that are not needed, and reports the state. Returns false if the track has ended.
    pub(super) fn maintain(
        &mut self,
        moment: Moment,
        is_short_of_descriptors: bool,
        outlet: &mut Outlet,
    ) -> bool {
        self.tail.retire(moment.now, |file| self.flow.first_pending(file).is_some());
        let is_idle = moment.now.since(self.changed) >= IDLE;
        // Otherwise even an idle file stays open: a closed one could get its last lines and vanish between two polls.
        if is_short_of_descriptors && self.flow.next_to_replay().is_none() {
            self.tail.rest();
        }
        if is_idle && self.mode == Mode::Held {
            self.tail.release_pinned("no_labels");
        }
        self.report();
        let is_gone = match self.mode {
            Mode::Dormant => is_idle && matches!(self.lane.disk.stat(&self.tail.path), Ok(None)),
            _ => is_idle && self.tail.is_empty() && self.problem.is_none(),
        };
        if is_gone || (is_idle && self.mode == Mode::Dormant) {
            self.flow.flush(true, moment.time, outlet);
        }
        !(is_gone && self.flow.is_settled())
    }

    /// Saves the rest of its files, unless they must not be read.
    pub(super) fn save(&mut self, pass: &mut SavePass<'_>) {
        if self.labels.is_none() {
            return;
        }
        for error in self.tail.save(self.flow.id, |file| self.flow.first_pending(file), pass) {
            self.lane.metrics.file_errors.with(["not_saved"]).inc();
            let path = self.tail.path.display();
            warn!(%path, %error, "cannot save unsent lines, so they are lost if the agent ends and the file is deleted");
        }
    }

    /// The positions in Promtail's sense, before which all lines of a file are acknowledged.
    pub(super) fn positions(&self) -> impl Iterator<Item = (&Path, u64)> {
        let rotated = self.tail.matched_offsets().map(|(path, offset, file)| {
            (path, file.and_then(|file| self.flow.first_pending(file)).unwrap_or(offset))
        });
        rotated.chain(self.position().map(|position| (self.tail.path.as_path(), position)))
    }

    pub(super) fn has_changes(&self) -> bool {
        self.flow.has_changes() || self.tail.has_new_place || self.tail.has_new_finished
    }

    pub(super) fn take_page(&mut self, is_whole: bool) -> Page {
        let mut page = self.flow.take_page(is_whole);
        let is_whole = page.key.is_some();
        if std::mem::take(&mut self.tail.has_new_place) || is_whole {
            page.place = Some(Place { labels: self.labels.clone(), ..self.tail.place() });
        }
        if std::mem::take(&mut self.tail.has_new_finished) || is_whole {
            page.finished = Some(Finished { marks: self.tail.finished().to_vec() });
        }
        page
    }

    fn needs_files(&self) -> bool {
        self.mode != Mode::Dormant || !self.flow.is_settled()
    }

    /// The position in the file at the path.
    fn position(&self) -> Option<u64> {
        let live = self.tail.live()?;
        Some(match (self.lane.job.format.compression, self.flow.first_pending(live.id)) {
            (None, pending) => pending.unwrap_or(live.mark.offset),
            (Some(_), Some(_)) => 0,
            (Some(_), None) => live.lines,
        })
    }

    fn read(
        &mut self,
        moment: Moment,
        ends_lines: bool,
        outlet: &mut Outlet,
        buffer: &mut Vec<u8>,
    ) -> io::Result<Option<u64>> {
        let Self { lane, flow, tail, labels: Some(labels), .. } = self else { return Ok(None) };
        if tail.unread_bytes() == 0 || !flow.accepts_step(outlet, moment.time) {
            return Ok(None);
        }
        if let Some(bytes) = tail.approach(None)? {
            return Ok(Some(bytes));
        }
        let mut read = None;
        tail.read_next(&lane.surroundings(moment), ends_lines, buffer, |block, bytes, is_cut| {
            let (text, has_errors) = lane.job.format.decode(bytes, block.offset == 0);
            let lines =
                flow.add(Input::Block(Block { labels: labels.clone(), ..block }), &text, moment.time, outlet);
            read = Some((bytes.len() as u64, lines, has_errors, is_cut));
        })?;
        let Some((bytes, lines, has_errors, is_cut)) = read else { return Ok(None) };
        if self.lane.is_first() {
            self.unreported_lines += lines;
            if has_errors {
                self.lane.metrics.encoding_failures.with([&self.tail.path.to_string_lossy()]).inc();
            }
            if is_cut {
                self.report_cut_line();
            }
        }
        Ok(Some(bytes))
    }

    fn replay(
        &mut self,
        block: Option<Block>,
        moment: Moment,
        outlet: &mut Outlet,
        buffer: &mut Vec<u8>,
    ) -> io::Result<Option<u64>> {
        let Some(block) = block else { return Ok(Some(self.flow.apply_next(&[], outlet))) };
        if let Some(bytes) = self.tail.approach(Some(&block))? {
            return Ok(Some(bytes));
        }
        let Some(bytes) = self.tail.read_again(&self.lane.surroundings(moment), &block, buffer)? else {
            return Ok(None);
        };
        self.flow.apply_next(&self.lane.job.format.decode(bytes, block.offset == 0).0, outlet);
        Ok(Some(block.length))
    }

    /// The name of the file stays in the labels after a rotation.
    fn labels_of_lines(&self, target: &Pairs) -> Pairs {
        let mut labels = target.clone();
        let service = self.lane.job.names_services.then(|| ("service_name", service_name(&self.tail.path)));
        for (name, value) in
            [("filename", self.tail.path.to_string_lossy().into_owned())].into_iter().chain(service)
        {
            if target.iter().all(|(given, _)| given != name) {
                labels.texts.extend([name.to_owned(), value]);
            }
        }
        labels
    }

    fn fail(&mut self, error: &io::Error) {
        self.is_out_of_descriptors = is_out_of_descriptors(error);
        let (reason, cure) = match error.kind() {
            _ if self.is_out_of_descriptors => ("descriptors", ": raise the limit of open files"),
            _ if is_unsafe_link(error) => ("link", ""),
            io::ErrorKind::PermissionDenied => ("permission", ": run the agent in a group that may read it"),
            _ if self.lane.job.format.compression.is_some() => {
                ("damaged", ": it is tried again when it changes")
            }
            _ => ("io", ""),
        };
        self.set_problem(reason, format!("{error}{cure}"));
    }

    fn set_problem(&mut self, reason: &str, error: String) {
        if self.problem.as_ref() != Some(&error) && self.lane.is_first() {
            self.lane.metrics.file_errors.with([reason]).inc();
            warn!(job = %self.lane.job.name, path = %self.tail.path.display(), error, "cannot read a file");
        }
        self.problem = Some(error);
    }

    fn report_cut_line(&mut self) {
        self.lane.metrics.file_errors.with(["line_too_long"]).inc();
        if !std::mem::replace(&mut self.has_cut_lines, true) {
            let path = self.tail.path.display();
            let limit = self.lane.job.format.max_line_bytes;
            warn!(%path, limit, "a line is too long, and was cut: raise limits_config.max_line_size");
        }
    }

    fn report(&mut self) {
        let path = self.tail.path.to_string_lossy();
        for loss in self.tail.losses.drain(..) {
            self.lane.metrics.lost_bytes.with([loss.reason]).add(loss.bytes);
            warn!(%path, bytes = loss.bytes, reason = loss.reason, "lines were gone before they were sent");
        }
        for file in self.tail.missing.drain(..).filter(|_| self.lane.is_first() && self.labels.is_some()) {
            self.lane.metrics.missing_files.with([file.reason]).inc();
            let path = file.path.display();
            if file.reason == MissingFile::ENDED {
                info!(%path, reason = file.reason, problem = file.problem, "a file is gone");
            } else {
                warn!(%path, reason = file.reason, problem = file.problem, "lines of a file may not have been sent");
            }
        }
        let is_shown = self.mode != Mode::Dormant && (self.problem.is_some() || !self.tail.is_empty());
        if !is_shown || !self.lane.is_first() {
            self.row = None;
            return;
        }
        let position = self.position().unwrap_or(0);
        let is_reading = self.is_reading();
        let row =
            self.row.get_or_insert_with(|| self.lane.board.add(&self.lane.job.name, TargetKind::File, &path));
        row.update(|state| {
            state.is_ready = is_reading && self.problem.is_none();
            state.labels = self.labels.as_ref().map(Pairs::to_labels).unwrap_or_default();
            state.details.insert("position", position.to_string());
            state.details.insert("unread", self.tail.unread_bytes().to_string());
            state.error =
                self.problem.clone().or_else(|| (!is_reading).then(|| "waits for its labels".to_owned()));
        });
    }
}
