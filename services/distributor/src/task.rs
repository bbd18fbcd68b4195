//! Decompresses, decodes and checks the push.

use std::sync::Arc;

use bytes::Bytes;
use larch_limits::{OperationalSettings, Retention};
use larch_runtime::{BufferPool, Clock};
use larch_types::{Monotonic, TenantId, Timestamp};
use xxhash_rust::xxh3::xxh3_64;

use crate::activity::Activity;
use crate::check::{CheckContext, CheckedPush, InvalidStream, check};
use crate::compiled_limits::CompiledLimits;
use crate::decode::{
    Allowance, DecodeError, Decoded, Mapping, RecordContext, ResourceLogs, read_frame, read_json,
    read_otlp_json, read_otlp_protobuf, read_protobuf, read_records, streams_of,
};
use crate::decompress::{DecompressError, SizeBound, deflate, gzip, lz4, snappy, zstd};
use crate::error::PushError;
use crate::head::{BodyFormat, Compression, Head};
use crate::inflight::HeldBytes;
use crate::ingest_rules::{HIDDEN, PushRules, stop_condition};
use crate::label_cache::LabelCache;
use crate::label_rules::{LabelFixes, LabelValues};
use crate::labels::{LabelError, StreamLabels};
use crate::metrics::{Metrics, PushStep};
use crate::pushed::{PushedEntry, PushedLabels, PushedStream};
use crate::service_name::{SERVICE_NAME, log_discovery};
use crate::usage::PushUsage;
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
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) metrics: Metrics,
    /// Reusable buffers for snappy.
    pub(crate) buffers: BufferPool,
    pub(crate) usage: PushUsage,
    pub(crate) activity: Arc<Activity>,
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
        let Decoded { streams, invalid, actions } = self.decode(body, bound)?;
        if streams.is_empty() && !self.head.reports_records() {
            self.metrics.without_streams(&self.tenant, PushStep::BeforeCheck);
            return Err(PushError::NoStreams);
        }
        let must_stop = stop_condition(&*self.clock, &self.held);
        let rules = self.compiled.ingest_rules()?;
        let mut rules = rules.map(|rules| PushRules::new(rules, &self.tenant, &self.held, &must_stop));
        let (streams, unreadable) = self.label(streams, rules.as_mut())?;
        self.metrics.parsed(&self.tenant, &self.head);
        if self.operational.log_hash_of_labels {
            self.labels_hash = Some(hash_labels(streams.iter().map(|(labels, _)| labels.text.as_str())));
        }
        let Self { tenant, head, compiled, now, metrics, usage, activity, .. } = &self;
        let policy = head.policy.as_deref().and_then(|name| compiled.named_policy(name));
        let retention = self.retention.as_ref();
        let granted = self.granted.as_deref();
        let against = CheckContext {
            tenant,
            compiled,
            head,
            granted,
            policy,
            retention,
            now: *now,
            metrics,
            usage,
            activity,
        };
        let mut checked = check(&against, streams, &unreadable, &invalid, rules.as_mut())?;
        drop(must_stop);
        checked.actions = actions;
        if checked.streams.is_empty() {
            metrics.without_streams(tenant, PushStep::AfterCheck);
        }
        Ok((self, checked))
    }

    fn decode(&self, mut body: Bytes, bound: SizeBound) -> Result<Decoded, PushError> {
        let held = &self.held;
        let mut is_compressed = true;
        if self.head.format == BodyFormat::OtlpFrame {
            (body, is_compressed) = read_frame(&body)?;
        }
        match self.head.compression {
            _ if !is_compressed => {}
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
        let mut logs = match self.head.format {
            BodyFormat::Json(dialect) => return Ok(read_json(&body, dialect, &allowance)?.into()),
            BodyFormat::Protobuf | BodyFormat::Message => return Ok(read_protobuf(&body, &allowance)?.into()),
            BodyFormat::Records(format) => {
                let allows_metadata = self.compiled.limits.allow_structured_metadata;
                let options = &self.head.records;
                let rules = self.compiled.ingest_rules()?;
                let context = RecordContext { options, now: self.now, allows_metadata, rules };
                return Ok(read_records(&body, format, context, &allowance)?);
            }
            BodyFormat::OtlpJson => read_otlp_json(&body, &allowance)?,
            BodyFormat::OtlpProtobuf | BodyFormat::OtlpFrame => read_otlp_protobuf(&body, &allowance)?,
        };
        // The log would get the attributes before the rules have seen them.
        let is_watched = self.operational.log_service_name_discovery && !self.compiled.limits.hides_values();
        let watched = is_watched.then_some(&self.tenant);
        let discover = &self.compiled.limits.discover_service_name;
        let mapping = Mapping { actions: &self.compiled.otlp, discover, now: self.now, watched };
        let records = logs.iter().map(ResourceLogs::record_count).sum();
        if self.head.reports_records() {
            logs.iter_mut().for_each(ResourceLogs::remove_nameless);
        }
        let mut decoded = Decoded::from(streams_of(logs, mapping, Allowance::for_copies(held))?);
        if self.head.reports_records() {
            decoded.report_invalid_attributes(records);
        }
        Ok(decoded)
    }

    /// Parses all labels. Invalid labels reject the whole push, except over gRPC, where they only reject
    /// their stream.
    fn label(
        &self,
        streams: Vec<PushedStream>,
        mut ingest_rules: Option<&mut PushRules<'_>>,
    ) -> Result<(Vec<LabelledStream>, Vec<InvalidStream>), PushError> {
        let limits = &self.compiled.limits;
        let rules = &limits.label_rules;
        let tenant = &self.tenant;
        let values = &*self.label_values;
        let now = self.monotonic;
        let fixes = rules.is_active().then_some(LabelFixes { tenant, rules, values, now });
        let backfill = self.head.backfill.as_deref();
        let mut labelled = Vec::with_capacity(streams.len());
        let mut unreadable = Vec::new();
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
                (Ok(mut labels), _) => {
                    if let Some(rules) = &mut ingest_rules {
                        labels = rules.relabel(labels)?;
                    }
                    self.count_copies(&labels, &entries, &copies)?;
                    self.note_discovery(&labels);
                    labelled.push((labels, entries));
                }
                (Err(LabelError::Syntax(_)), Some(_)) if limits.hides_values() => {
                    unreadable.push(InvalidStream {
                        text: HIDDEN.to_owned(),
                        error: "syntax error".to_owned(),
                        entries,
                    })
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
        let mut row_pairs = 0;
        let mut row_bytes = level.map_or(0, str::len);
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
