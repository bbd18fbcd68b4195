//! Parts that all sources share: label names, streams, the bound of a line, and reports of problems.

use std::collections::HashMap;
use std::sync::Arc;

use larch_pipeline::Stream;
use larch_telemetry::{Counter, Spec};
use larch_types::{InvalidSetting, Labels, ensure};
use tracing::warn;

use crate::intake::{Entry, Job, LabelMap, Target};

/// The server's default `max_line_size`. Longer lines are cut.
pub(super) const MAX_LINE_BYTES: usize = 256 << 10;

/// Lines are stored in batches of this size, so that a sync costs little beside the writing.
pub(super) const BATCH_BYTES: usize = 256 << 10;

/// Memory of an entry or a pair of texts besides its bytes, rounded up.
pub(super) const OVERHEAD_BYTES: usize = 128;

/// A host has some hundred units or programs.
const MAX_CACHED_STREAMS: usize = 1024;

const ERRORS: Spec<2> = Spec {
    name: "larch_agent_source_errors_total",
    help: "Problems of sources other than files.",
    labels: ["source", "reason"],
};

/// Lets entries with equal labels share their stream.
#[derive(Default)]
pub(super) struct Streams(HashMap<Labels, Arc<Stream>>);

impl Streams {
    pub(super) fn get(&mut self, labels: Labels) -> Arc<Stream> {
        if self.0.len() >= MAX_CACHED_STREAMS {
            self.0.clear();
        }
        Arc::clone(self.0.entry(labels).or_insert_with_key(|labels| Stream::new(labels.clone())))
    }
}

pub(super) fn errors(job: &Job, source: &str, reason: &str) -> Counter {
    job.registry.counter(ERRORS).with([source, reason])
}

/// Shows the present problem of a target, or that it works. A problem is logged only when it changes.
pub(super) fn report(target: &Target, problem: Option<String>) {
    target.update(|state| {
        if let Some(problem) = &problem
            && state.error.as_ref() != Some(problem)
        {
            warn!(job = &*state.job, name = state.name, "{problem}");
        }
        state.is_ready = problem.is_none();
        state.error = problem;
    });
}

/// Memory of an entry, without its shared labels and metadata.
pub(super) fn weight(entry: &Entry) -> usize {
    let metadata = entry.metadata.iter().map(|(name, value)| OVERHEAD_BYTES + name.len() + value.len());
    OVERHEAD_BYTES + entry.line.len() + metadata.sum::<usize>()
}

/// Converts `app.kubernetes.io/name` to `app_kubernetes_io_name`.
pub(super) fn label_name(text: &str) -> String {
    text.chars().map(|c| if c.is_ascii_alphanumeric() { c } else { '_' }).collect()
}

pub(super) fn is_label_name(text: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'_';
    text.starts_with(|c: char| !c.is_ascii_digit()) && text.bytes().all(is_allowed)
}

pub(super) fn check_labels(labels: &LabelMap) -> Result<(), InvalidSetting> {
    for name in labels.keys() {
        let reason = "is not a label name: use letters, digits and _, and start with a letter";
        ensure(is_label_name(name), &format!("labels.{name}"), reason)?;
    }
    Ok(())
}

/// Sets a label, unless its value is empty.
pub(super) fn set(labels: &mut LabelMap, name: impl Into<String>, value: &str) {
    if !value.is_empty() {
        labels.insert(name.into(), value.to_owned());
    }
}

/// Replaces invalid UTF-8, and cuts the text to [`MAX_LINE_BYTES`].
pub(super) fn to_line(bytes: &[u8]) -> String {
    let text = String::from_utf8_lossy(bytes);
    text[..text.floor_char_boundary(MAX_LINE_BYTES)].to_owned()
}

/// Removes `\n` or `\r\n` from the end.
pub(super) fn without_newline(line: &[u8]) -> &[u8] {
    let line = line.strip_suffix(b"\n").unwrap_or(line);
    line.strip_suffix(b"\r").unwrap_or(line)
}
