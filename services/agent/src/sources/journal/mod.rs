//! Follows systemd's journal by reading its files, so that the agent needs neither libsystemd nor `journalctl`.

mod file;
mod reader;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use larch_telemetry::{Counter, Family, Spec};
use larch_types::{InvalidSetting, Span, Timestamp, ensure};
use serde::{Deserialize, Serialize};

use self::file::Fields;
pub use self::file::fuzz_journal;
use self::reader::Cursor;
use super::lines::{Streams, check_labels, label_name, report, set, to_line};
use crate::intake::{Entry, Job, LabelMap, Stopped, TargetKind};

const DEFAULT_FOLDERS: [&str; 2] = ["/var/log/journal", "/run/log/journal"];

/// journald writes through shared memory, so file events are not reliable. A poll reads the header of each file.
const POLL: Duration = Duration::from_millis(500);

/// Promtail's names of `PRIORITY`, by their number.
const PRIORITIES: [&str; 8] = ["emerg", "alert", "crit", "error", "warning", "notice", "info", "debug"];

const LINES: Spec<0> =
    Spec { name: "promtail_journal_target_lines_total", help: "Lines read from the journal.", labels: [] };
const ERRORS: Spec<1> = Spec {
    name: "promtail_journal_target_parsing_errors_total",
    help: "Entries of the journal that are damaged, or have no message or no labels.",
    labels: ["error"],
};

/// The `journal` block of a job.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct JournalSettings {
    /// By default, both folders of journald.
    path: String,
    /// Entries that are older than this at the start are skipped.
    max_age: Span,
    /// Sends all fields as a JSON object instead of `MESSAGE`.
    json: bool,
    labels: LabelMap,
    /// Such as `_TRANSPORT=kernel PRIORITY=3 PRIORITY=4`. Each field must have one of its values.
    matches: String,
}

impl Default for JournalSettings {
    fn default() -> Self {
        let (path, labels, matches) = Default::default();
        Self { path, max_age: Span::from_hours(7), json: false, labels, matches }
    }
}

impl JournalSettings {
    pub(super) fn check(&self) -> Result<(), InvalidSetting> {
        ensure(self.max_age > Span::ZERO, "max_age", "must be above 0")?;
        let is_valid = self.matches.split_whitespace().all(|term| term.find('=').is_some_and(|at| at > 0));
        ensure(
            is_valid,
            "matches",
            "must be terms such as _SYSTEMD_UNIT=ssh.service, with spaces between them",
        )?;
        check_labels(&self.labels)
    }
}

/// Turns entries of the journal into lines.
struct Follower {
    settings: JournalSettings,
    job: Job,
    folders: Vec<PathBuf>,
    matches: BTreeMap<String, Vec<String>>,
    streams: Streams,
    cursor: Cursor,
    oldest: Timestamp,
    lines: Counter,
    errors: Family<Counter, 1>,
}

pub(super) fn start(settings: &JournalSettings, job: &Job) {
    let mut matches = BTreeMap::<String, Vec<String>>::new();
    for (field, value) in settings.matches.split_whitespace().filter_map(|term| term.split_once('=')) {
        matches.entry(field.to_owned()).or_default().push(value.to_owned());
    }
    let folders = if settings.path.is_empty() { &DEFAULT_FOLDERS[..] } else { &[settings.path.as_str()] };
    let follower = Follower {
        settings: settings.clone(),
        job: job.clone(),
        folders: folders.iter().map(PathBuf::from).collect(),
        matches,
        streams: Streams::default(),
        cursor: Cursor::default(),
        oldest: job.env.clock.now().minus(settings.max_age),
        lines: job.registry.counter(LINES).with([]),
        errors: job.registry.counter(ERRORS),
    };
    job.spawn("journal", follow(follower));
}

async fn follow(mut follower: Follower) -> Result<(), Stopped> {
    let job = follower.job.clone();
    let names: Vec<_> = follower.folders.iter().map(|folder| folder.to_string_lossy()).collect();
    let target = job.target(TargetKind::Journal, &names.join(", "));
    let feed = job.feed(&job.name);
    target.update(|state| state.discovered = follower.settings.labels.clone());
    follower.cursor = Cursor::parse(&feed.cursor().await?.unwrap_or_default());
    loop {
        let before = follower.cursor.clone();
        let work = job.env.compute(move || (follower.read(), follower));
        let ((entries, problem), back) = work.await.or(Err(Stopped))?;
        follower = back;
        let cursor = follower.cursor.to_string();
        report(&target, problem);
        target.update(|state| _ = state.details.insert("position", cursor.clone()));
        if follower.cursor == before {
            job.env.sleep(POLL).await;
        } else {
            feed.store(entries, Some(cursor)).await?;
        }
    }
}

impl Follower {
    /// Returns the next lines, and the present problem.
    fn read(&mut self) -> (Vec<Entry>, Option<String>) {
        // The clock may have stepped back by more than `max_age`.
        self.oldest = self.oldest.min(self.job.env.clock.now().minus(self.settings.max_age));
        let oldest_micros = u64::try_from(self.oldest.nanos() / 1000).unwrap_or(0);
        let batch = reader::read(&self.folders, &mut self.cursor, oldest_micros);
        let entries: Vec<Entry> =
            batch.entries.iter().filter_map(|(micros, fields)| self.entry(*micros, fields)).collect();
        self.lines.add(entries.len() as u64);
        (entries, batch.problem)
    }

    fn entry(&mut self, micros: u64, fields: &Fields) -> Option<Entry> {
        if fields.is_damaged {
            self.errors.with(["damaged"]).inc();
        }
        let has = |name: &str, wanted: &str| {
            fields.pairs.iter().any(|(own, value)| own == name && value == wanted.as_bytes())
        };
        if !self.matches.iter().all(|(name, values)| values.iter().any(|value| has(name, value))) {
            return None;
        }
        let mut texts: BTreeMap<&str, String> =
            fields.pairs.iter().map(|(name, value)| (name.as_str(), to_line(value))).collect();
        let labels = self.job.relabel(self.labels(&texts))?;
        let line =
            if self.settings.json { serde_json::to_string(&texts).ok() } else { texts.remove("MESSAGE") };
        let Some(line) = line else {
            self.errors.with(["no_message"]).inc();
            return None;
        };
        if labels.is_empty() {
            self.errors.with(["empty_labels"]).inc();
            return None;
        }
        let timestamp = i64::try_from(micros.saturating_mul(1000)).ok().map(Timestamp::from_nanos);
        Some(Entry {
            stream: self.streams.get(labels),
            timestamp,
            line,
            metadata: Vec::new(),
            shared_metadata: None,
        })
    }

    fn labels(&self, fields: &BTreeMap<&str, String>) -> LabelMap {
        let mut labels = self.settings.labels.clone();
        for (name, value) in fields {
            set(&mut labels, format!("__journal_{}", label_name(name).to_ascii_lowercase()), value);
        }
        if let Some(priority) = fields.get("PRIORITY") {
            let keyword = priority.parse::<usize>().ok().and_then(|number| PRIORITIES.get(number));
            set(&mut labels, "__journal_priority_keyword", keyword.copied().unwrap_or(priority));
        }
        labels
    }
}
