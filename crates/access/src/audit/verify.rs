//! Reads the audit log in the store, and finds the places where it is not as the processes wrote it.

use std::collections::BTreeMap;

use bytes::Bytes;
use futures_util::{Stream, StreamExt, TryStreamExt, stream};
use larch_store::{
    AUDIT_CHECKPOINTS, Failure, Folder, Key, MAX_ACCESS_OBJECT_BYTES, ObjectError, Store, StoreError, list,
};
use larch_types::{Day, Span, Timestamp};
use serde::{Deserialize, Serialize};

use super::chain::{ChainId, Checkpoint, FOLDER, FileId, Keys, Link, lines};
use crate::file::{AccessFile, AccessFileError};
use crate::secrets::Secrets;

/// Most files have a few kilobytes.
const PARALLEL_READS: usize = 16;

/// The clock of the store may be behind those of the processes.
const CLOCK_MARGIN: Span = Span::from_mins(15);

const UNSIGNED: &str = "changed or inserted, or signed with a secret that the access file lacks";

/// The result of a verification. The log is intact if there are no findings.
#[derive(Debug, Default, Serialize)]
pub struct AuditReport {
    pub records: u64,
    pub chains: u64,
    /// Records that processes could not write, by their own count.
    pub dropped: u64,
    /// The first day that retention has kept.
    pub kept_from: Option<String>,
    /// Chains without a last record. Their process runs, or has crashed.
    pub open_chains: Vec<OpenChain>,
    pub findings: Vec<AuditFinding>,
}

#[derive(Debug, Serialize)]
pub struct OpenChain {
    pub chain: String,
    pub process: String,
    /// The time of the last record in the store.
    pub time: String,
}

#[derive(Debug, Serialize)]
pub struct AuditFinding {
    /// `changed`, `inserted`, `reordered`, `missing` or `cut`.
    pub problem: &'static str,
    pub object: String,
    /// Counted from 1.
    pub line: Option<usize>,
    pub what: String,
    /// The day of a missing file. Retention may explain it.
    #[serde(skip)]
    day: Option<Day>,
    /// The one record that is missing here. It may turn up later.
    #[serde(skip)]
    record: Option<(ChainId, u64)>,
}

/// Verifies the log with the secrets of an access file. Processes may go on writing meanwhile.
pub struct AuditVerifier {
    keys: Keys,
    chains: BTreeMap<ChainId, Progress>,
    kept_from: Option<Day>,
    report: AuditReport,
}

/// How far a chain has been read.
#[derive(Default)]
struct Progress {
    /// The valid record with the highest number.
    last: Option<Link>,
    file: Option<FileId>,
    /// Lines since `last` without a valid signature. Each may have been a record, and is reported already.
    unsigned: u64,
}

impl AuditVerifier {
    pub fn new(access_file: &str) -> Result<Self, AccessFileError> {
        Ok(Self::with_secrets(&AccessFile::read(access_file)?.secrets))
    }

    pub(super) fn with_secrets(secrets: &Secrets) -> Self {
        Self {
            keys: Keys::new(secrets),
            chains: BTreeMap::new(),
            kept_from: None,
            report: AuditReport::default(),
        }
    }

    /// Reads the whole log. An error says nothing about its state.
    pub async fn verify(mut self, store: &Store) -> Result<AuditReport, ObjectError> {
        // Before the files, because a checkpoint is written after its file.
        let mut checkpoints = BTreeMap::new();
        for object in list(store, &Folder::access(&[FOLDER, AUDIT_CHECKPOINTS])).await? {
            if let Ok(chain) = object.name.parse::<ChainId>() {
                checkpoints.extend(read(store, &Checkpoint::key(chain)).await?.map(|bytes| (chain, bytes)));
            }
        }
        for day in store.folders(&Folder::access(&[FOLDER])).await? {
            if day != AUDIT_CHECKPOINTS {
                self.check_day(store, &day).await?;
            }
        }
        for (chain, bytes) in &checkpoints {
            self.check_end(*chain, bytes);
        }
        for (chain, Progress { last, file, .. }) in std::mem::take(&mut self.chains) {
            // A chain may have begun since the checkpoints were listed.
            let key = Checkpoint::key(chain);
            if !checkpoints.contains_key(&chain) && store.find(&key).await?.is_none() {
                let what = "the checkpoint is missing, so the end of its chain may be cut off";
                self.add("missing", &key, None, what.to_owned()).day = file.map(|file| file.day);
            }
            self.report.chains += 1;
            if let Some(Link { chain, process, time, .. }) = last.filter(|last| last.event != "stop") {
                self.report.open_chains.push(OpenChain { chain, process, time });
            }
        }
        let kept_from = self.kept_from;
        self.report
            .findings
            .retain(|finding| finding.day.zip(kept_from).is_none_or(|(day, kept_from)| day >= kept_from));
        Ok(AuditReport { kept_from: kept_from.map(|day| day.to_string()), ..self.report })
    }

    async fn check_day(&mut self, store: &Store, day: &str) -> Result<(), ObjectError> {
        let folder = Folder::access(&[FOLDER, day]);
        let mut files = Vec::new();
        for object in list(store, &folder).await? {
            match format!("{day}/{}", object.name).parse::<FileId>() {
                Ok(file) => files.push(file),
                Err(()) => {
                    self.add(
                        "inserted",
                        &format!("{folder}{}", object.name),
                        None,
                        "no process writes this name".to_owned(),
                    );
                }
            }
        }
        files.sort();
        let mut contents = read_files(store, files);
        while let Some((file, bytes)) = contents.try_next().await? {
            if let Some(bytes) = bytes {
                self.check_file(file, &bytes);
            }
        }
        Ok(())
    }

    fn check_file(&mut self, file: FileId, bytes: &[u8]) {
        let mut progress = self.chains.remove(&file.chain).unwrap_or_default();
        // The first of the unsigned lines right before this one. They share a finding.
        let mut run = None;
        let chain = file.chain.to_string();
        for (line, text) in (1..).zip(lines(bytes)) {
            let Some(link) = self.keys.open::<Link>(text) else {
                progress.unsigned += 1;
                match (run, self.report.findings.last_mut()) {
                    (Some(first), Some(finding)) => {
                        finding.what = format!("the lines {first} to {line} are {UNSIGNED}")
                    }
                    _ => {
                        self.add("changed", &file.key(), Some(line), format!("the line is {UNSIGNED}"));
                        run = Some(line);
                    }
                }
                continue;
            };
            run = None;
            if link.chain == chain {
                self.check_link(&mut progress, file, line, link);
            } else {
                self.add(
                    "inserted",
                    &file.key(),
                    Some(line),
                    format!("the record belongs to the chain {}", link.chain),
                );
            }
        }
        progress.file = Some(file);
        self.chains.insert(file.chain, progress);
    }

    fn check_link(&mut self, progress: &mut Progress, file: FileId, line: usize, link: Link) {
        let key = file.key();
        let seq = link.seq;
        let last = progress.last.as_ref().map_or(0, |last| last.seq);
        if seq <= last {
            let findings = &mut self.report.findings;
            let gap = findings.iter().rposition(|finding| finding.record == Some((file.chain, seq)));
            let (problem, what) = match gap.map(|gap| findings.remove(gap)) {
                Some(_) => ("reordered", format!("record {seq} comes after record {last}")),
                None => {
                    ("inserted", format!("record {seq} is repeated or moved: it comes after record {last}"))
                }
            };
            self.add(problem, &key, Some(line), what);
            return;
        }
        let gap = seq - last - 1;
        let after = link.after.as_deref().and_then(|name| name.parse::<FileId>().ok());
        if let Some(after) = after.filter(|after| Some(*after) != progress.file) {
            let what = format!(
                "the file is missing: {} follows it, and the last record before is {last}",
                key.name()
            );
            self.add("missing", &after.key(), None, what).day = Some(after.day);
        } else if gap > progress.unsigned {
            let what = format!("{} before this line", missing(last + 1, seq - 1));
            self.add("missing", &key, Some(line), what).record = (gap == 1).then_some((file.chain, last + 1));
        } else if gap == 0 && progress.last.as_ref().is_some_and(|last| last.mac != link.prev) {
            self.add("changed", &key, Some(line), "the record was written after another one".to_owned());
        }
        self.report.records += 1;
        if matches!(link.event.as_str(), "dropped" | "stop") {
            self.report.dropped += link.count.unwrap_or(0);
        }
        self.kept_from = self.kept_from.max(link.keeps_from.as_deref().and_then(|day| day.parse().ok()));
        progress.last = Some(link);
        progress.unsigned = 0;
    }

    fn check_end(&mut self, chain: ChainId, bytes: &[u8]) {
        let checkpoint = self.keys.open::<Checkpoint>(bytes);
        let checkpoint =
            checkpoint.and_then(|read| Some((read.checkpoint.parse::<FileId>().ok()?, read.last)));
        let Some((file, last)) = checkpoint.filter(|(file, _)| file.chain == chain) else {
            self.add("changed", &Checkpoint::key(chain), None, format!("the checkpoint is {UNSIGNED}"));
            return;
        };
        let progress = self.chains.get(&chain);
        let found = progress
            .map_or(0, |progress| progress.last.as_ref().map_or(0, |last| last.seq) + progress.unsigned);
        if found < last {
            let what = format!("{} at the end of the chain", missing(found + 1, last));
            self.add("cut", &file.key(), None, what).day = Some(file.day);
        }
    }

    fn add(
        &mut self,
        problem: &'static str,
        object: &dyn ToString,
        line: Option<usize>,
        what: String,
    ) -> &mut AuditFinding {
        let findings = &mut self.report.findings;
        let object = object.to_string();
        findings.push(AuditFinding { problem, object, line, what, day: None, record: None });
        let last = findings.len() - 1;
        &mut findings[last]
    }
}

/// The records in the files of one day whose time is in the range, sorted by time. Signatures are not checked. The
/// record of a long request can be in the files of the next day.
pub async fn read_audit_day(
    store: &Store,
    day: Day,
    range: std::ops::Range<Timestamp>,
) -> Result<Vec<String>, ObjectError> {
    #[derive(Deserialize)]
    struct Timed {
        time: String,
    }

    let mut files = Vec::new();
    for object in list(store, &Folder::access(&[FOLDER, &day.to_string()])).await? {
        if object.info.modified.plus(CLOCK_MARGIN) >= range.start {
            files.extend(format!("{day}/{}", object.name).parse::<FileId>().ok());
        }
    }
    let mut contents = read_files(store, files);
    let mut records = Vec::new();
    while let Some((_, bytes)) = contents.try_next().await? {
        for line in lines(&bytes.unwrap_or_default()) {
            let time = serde_json::from_slice::<Timed>(line)
                .ok()
                .and_then(|record| record.time.parse::<Timestamp>().ok());
            if let Some(time) = time.filter(|time| range.contains(time)) {
                records.push((time, String::from_utf8_lossy(line).into_owned()));
            }
        }
    }
    records.sort_by_key(|(time, _)| *time);
    Ok(records.into_iter().map(|(_, line)| line).collect())
}

fn missing(first: u64, last: u64) -> String {
    if first == last {
        format!("record {first} is missing")
    } else {
        format!("the records {first} to {last} are missing")
    }
}

fn read_files(
    store: &Store,
    files: Vec<FileId>,
) -> impl Stream<Item = Result<(FileId, Option<Bytes>), StoreError>> + Unpin {
    let read_one = move |file: FileId| async move { Ok((file, read(store, &file.key()).await?)) };
    stream::iter(files).map(read_one).buffered(PARALLEL_READS)
}

/// `None` if the object has been deleted since the listing. One that is too large reads as a line without a signature.
async fn read(store: &Store, key: &Key) -> Result<Option<Bytes>, StoreError> {
    match store.get(key, MAX_ACCESS_OBJECT_BYTES).await {
        Err(error) if error.is_missing() => Ok(None),
        Err(error) if matches!(error.failure(), Failure::TooLarge) => Ok(Some(Bytes::from_static(b"\n"))),
        bytes => bytes.map(Some),
    }
}
