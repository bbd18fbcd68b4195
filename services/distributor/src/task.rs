//! Decompresses, decodes and checks the push.

use std::sync::Arc;

use bytes::Bytes;
use larch_limits::{OperationalSettings, Retention};
use larch_runtime::BufferPool;
use larch_types::{Monotonic, TenantId, Timestamp};
use xxhash_rust::xxh3::xxh3_64;

use crate::check::{CheckContext, CheckedPush, InvalidStream, check};
use crate::compiled_limits::CompiledLimits;
use crate::decode::{
    Allowance, DecodeError, Mapping, read_json, read_otlp_json, read_otlp_protobuf, read_protobuf, streams_of,
};
use crate::decompress::{DecompressError, SizeBound, deflate, gzip, lz4, snappy, zstd};
use crate::error::PushError;
use crate::head::{BodyFormat, Compression, Head};
use crate::inflight::HeldBytes;
use crate::label_cache::LabelCache;
use crate::label_rules::{LabelFixes, LabelValues};
use crate::labels::{LabelError, StreamLabels};
use crate::metrics::{Metrics, PushStep};
use crate::pushed::{PushedEntry, PushedLabels, PushedStream};
use crate::service_name::{SERVICE_NAME, log_discovery};
use crate::usage::UsageTracker;
use crate::write_policy::WritePolicy;

type LabelledStream = (Arc<StreamLabels>, Vec<PushedEntry>);

/// State of a push.
pub(crate) struct PushTask {
    pub(crate) tenant: TenantId,
    pub(crate) head: Head,
    /// `None` if the writer may push all streams.
    pub(crate) granted: Option<Arc<WritePolicy>>,
    pub(crate) compiled: Arc<CompiledLimits>,
    /// Set for an import of a tenant whose rows expire.
    pub(crate) retention: Option<Retention>,
    /// Memory accounted to the push until its response is complete.
    pub(crate) held: HeldBytes,
    /// Time of arrival.
    pub(crate) now: Timestamp,
    pub(crate) monotonic: Monotonic,
    pub(crate) metrics: Metrics,
    /// Reusable buffers for snappy.
    pub(crate) buffers: BufferPool,
    pub(crate) usage: Arc<UsageTracker>,
    pub(crate) label_values: Arc<LabelValues>,
    pub(crate) label_cache: Arc<LabelCache>,
    pub(crate) operational: Arc<OperationalSettings>,
    /// Address of the client, if it is logged.
    pub(crate) address: String,
    /// Hash of all labels, if it is logged.
    pub(crate) labels_hash: Option<String>,
}

impl PushTask {
    /// Decompresses, decodes and checks the push.
    pub(crate) fn run(mut self, body: Bytes, bound: SizeBound) -> Result<(Self, CheckedPush), PushError> {
        let streams = self.decode(body, bound)?;
        if streams.is_empty() {
            self.metrics.without_streams(&self.tenant, PushStep::BeforeCheck);
            return Err(PushError::NoStreams);
        }
        let (streams, unreadable) = self.label(streams)?;
        self.metrics.parsed(&self.tenant, &self.head);
        if self.operational.log_hash_of_labels {
            self.labels_hash = Some(hash_labels(streams.iter().map(|(labels, _)| labels.text.as_str())));
        }
        let Self { tenant, head, compiled, now, metrics, usage, .. } = &self;
        let policy = head.policy.as_deref().and_then(|name| compiled.named_policy(name));
        let (retention, granted) = (self.retention.as_ref(), self.granted.as_deref());
        let against =
            CheckContext { tenant, compiled, head, granted, policy, retention, now: *now, metrics, usage };
        let checked = check(&against, streams, &unreadable)?;
        if checked.streams.is_empty() {
            metrics.without_streams(tenant, PushStep::AfterCheck);
        }
        Ok((self, checked))
    }

    fn decode(&self, mut body: Bytes, bound: SizeBound) -> Result<Vec<PushedStream>, PushError> {
        let held = &self.held;
        match self.head.compression {
            Compression::None => {}
            Compression::Gzip => body = gzip(&body, bound, held)?,
            Compression::Deflate => body = deflate(&body, bound, held)?,
            Compression::Zstd => body = zstd(&body, bound, held)?,
            Compression::Lz4 => body = lz4(&body, bound, held)?,
        }
        if self.head.format == BodyFormat::Protobuf {
            let is_json = body.trim_ascii_start().starts_with(b"{");
            body = match snappy(&body, bound, held, &self.buffers) {
                Err(DecompressError::Snappy) if is_json && self.head.has_default_type => {
                    return Err(PushError::JsonWithoutType);
                }
                outcome => outcome?,
            };
        }
        self.metrics.expanded(&self.tenant, self.head.protocol, body.len() as u64);
        let allowance = Allowance::for_body(body.len(), held);
        let logs = match self.head.format {
            BodyFormat::Json(dialect) => return Ok(read_json(&body, dialect, &allowance)?),
            BodyFormat::Protobuf | BodyFormat::Message => return Ok(read_protobuf(&body, &allowance)?),
            BodyFormat::OtlpJson => read_otlp_json(&body, &allowance)?,
            BodyFormat::OtlpProtobuf => read_otlp_protobuf(&body, &allowance)?,
        };
        let watched = self.operational.log_service_name_discovery.then_some(&self.tenant);
        let discover = &self.compiled.limits.discover_service_name;
        let mapping = Mapping { actions: &self.compiled.otlp, discover, now: self.now, watched };
        Ok(streams_of(logs, mapping, Allowance::for_copies(held))?)
    }

    /// Parses all labels. Invalid labels reject the whole push, except over gRPC, where they only reject
    /// their stream.
    fn label(
        &self,
        streams: Vec<PushedStream>,
    ) -> Result<(Vec<LabelledStream>, Vec<InvalidStream>), PushError> {
        let limits = &self.compiled.limits;
        let rules = &limits.label_rules;
        let (tenant, values, now) = (&self.tenant, &*self.label_values, self.monotonic);
        let fixes = rules.is_active().then_some(LabelFixes { tenant, rules, values, now });
        let backfill = self.head.backfill.as_deref();
        let (mut labelled, mut unreadable) = (Vec::with_capacity(streams.len()), Vec::new());
        let copies = Allowance::for_copies(&self.held);
        for PushedStream { labels, entries } in streams {
            let text = match (&labels, self.head.format) {
                (PushedLabels::Text(text), BodyFormat::Message) => Some(text.clone()),
                _ => None,
            };
            let parsed = match labels {
                other if self.head.is_import() => StreamLabels::new(other, &[], None, None).map(Arc::new),
                // Label rules count the values that they see, so they must see each push.
                PushedLabels::Text(pushed) if fixes.is_none() && backfill.is_none() => {
                    self.label_cache.get_or_parse(tenant, limits, pushed)
                }
                other => {
                    StreamLabels::new(other, &limits.discover_service_name, backfill, fixes).map(Arc::new)
                }
            };
            match (parsed, text) {
                (Ok(labels), _) => {
                    self.count_copies(&labels, &entries, &copies)?;
                    self.note_discovery(&labels);
                    labelled.push((labels, entries));
                }
                (Err(LabelError::Syntax(error)), Some(text)) => unreadable.push(InvalidStream {
                    text: String::from_utf8_lossy(&text).into_owned(),
                    error: error.reason(),
                    entries,
                }),
                (Err(error), _) => return Err(error.into()),
            }
        }
        Ok((labelled, unreadable))
    }

    /// Counts the labels and metadata of a stream as its rows will have them. The size of the body does not limit them,
    /// because rows get the attributes of their resource and some labels of their stream.
    fn count_copies(
        &self,
        labels: &StreamLabels,
        entries: &[PushedEntry],
        copies: &Allowance<'_>,
    ) -> Result<(), DecodeError> {
        let StreamLabels { labels, text, denied, .. } = labels;
        let level = self.compiled.levels.as_ref().and_then(|levels| levels.of_stream(labels));
        let (mut row_pairs, mut row_bytes) = (0, level.map_or(0, str::len));
        let mut add = |name: &str, value: &str| {
            row_pairs += 1;
            row_bytes += name.len() + value.len();
        };
        denied.moved.iter().for_each(|(name, value)| add(name, value));
        if let Some(fields) = &self.compiled.fields {
            fields.find(labels, |_| None, b"", |name, value| add(name, &value));
        }
        let metadata: u64 = entries.iter().map(PushedEntry::metadata_bytes).sum();
        // Moved labels are kept also for a stream without rows.
        let rows = entries.len().max(1);
        // Labels are kept as pairs and as text.
        copies.take_copies(
            labels.len() + rows * row_pairs,
            2 * text.len() + rows * row_bytes + metadata as usize,
        )
    }

    fn note_discovery(&self, labels: &StreamLabels) {
        if labels.is_discovered && self.operational.log_service_name_discovery {
            let service = labels.labels.get(SERVICE_NAME).unwrap_or_default();
            let candidates = &self.compiled.limits.discover_service_name;
            log_discovery(&self.tenant, &labels.labels, candidates, service);
        }
    }
}

/// Hashes the labels of all streams regardless of their order. The same hash suggests the same client.
fn hash_labels<'l>(streams: impl Iterator<Item = &'l str>) -> String {
    let sum = streams.fold(0_u64, |sum, labels| sum.wrapping_add(xxh3_64(labels.as_bytes())));
    format!("{sum:016x}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hashes_ignore_the_order() {
        let hash = |streams: &[&str]| hash_labels(streams.iter().copied());
        assert_eq!(hash(&["{a=\"1\"}", "{b=\"2\"}"]), hash(&["{b=\"2\"}", "{a=\"1\"}"]));
        assert_ne!(hash(&["{a=\"1\"}", "{b=\"2\"}"]), hash(&["{a=\"1\"}"]));
        assert_ne!(hash(&["{a=\"1\"}"]), hash(&["{b=\"2\"}"]));
        assert_eq!(hash(&[]), "0000000000000000");
    }
}
