//! Stores the pushes of a receiver: decodes one at a time, labels its streams, and waits for the sync.

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use bytes::Bytes;
use http::HeaderMap;
use larch_decode::decompress::{DecompressError, SizeBound, deflate, gzip, lz4, zstd};
use larch_decode::pushed::{PushedEntry, PushedLabels, PushedStream};
use larch_decode::{Allowance, DecodeError, Unmetered, parse_labels};
use larch_pipeline::Stream;
use larch_types::{TenantId, quoted};
use tokio::sync::Semaphore;

use super::lines::{OVERHEAD_BYTES, is_label_name, weight};
use super::listener::{Bodies, MAX_BODY_BYTES, Refusal};
use crate::intake::{Entry, Feed, Job, LabelMap, TENANT_LABEL};

/// Below the timeout of Promtail, Alloy and OpenTelemetry's exporters, which is 10 s, so that they see the reason.
const STORE_TIMEOUT: Duration = Duration::from_secs(8);

/// Streams, labels, lines and pairs of metadata in one push. Each takes about 100 bytes besides its text. A batch of the
/// OpenTelemetry Collector has 8,192 records, which leaves 30 pairs for each.
const MAX_ELEMENTS: u32 = 1 << 18;

/// A stream takes about 2 KB on its way to a client, so it counts as this many elements.
const ELEMENTS_PER_STREAM: u32 = 16;

/// The texts of all labels, lines and metadata, which must fit into one record of the ledger. OTLP repeats the attributes of a
/// resource for each record, and U+FFFD has three bytes.
const MAX_TEXT_BYTES: usize = 3 * MAX_BODY_BYTES;

pub(super) const SIZE_BOUND: SizeBound = SizeBound { max: MAX_BODY_BYTES as u64 };

pub(super) struct Receiver {
    job: Job,
    feed: Feed,
    /// These replace pushed labels of the same name.
    labels: LabelMap,
    uses_incoming_timestamp: bool,
    bodies: Bodies,
    /// Even a tiny body can expand to the largest size, so only one is decoded at a time.
    decoder: Arc<Semaphore>,
}

impl Receiver {
    pub(super) fn new(job: &Job, feed: &str, labels: LabelMap, uses_incoming_timestamp: bool) -> Arc<Self> {
        Arc::new(Self {
            job: job.clone(),
            feed: job.feed(feed),
            labels,
            uses_incoming_timestamp,
            bodies: Bodies::default(),
            decoder: Arc::new(Semaphore::new(1)),
        })
    }

    /// Returns after the lines are on disk.
    pub(super) async fn receive(
        self: Arc<Self>,
        headers: &HeaderMap,
        body: Body,
        decode: impl FnOnce(Bytes) -> Result<Vec<PushedStream>, Refusal> + Send + 'static,
    ) -> Result<(), Refusal> {
        let tenant = Some(header(headers, "X-Scope-OrgID")).filter(|tenant| !tenant.is_empty());
        let tenant = tenant.map(|tenant| tenant.parse::<TenantId>()).transpose();
        let tenant = tenant.map_err(|error| Refusal::Invalid(format!("X-Scope-OrgID: {error}")))?;
        let (body, held) = self.bodies.read(body).await?;
        let store = async {
            let turn = Arc::clone(&self.decoder).acquire_owned().await.or(Err(Refusal::Busy))?;
            let receiver = Arc::clone(&self);
            // The work keeps its turn even if the client hangs up.
            let work = move || {
                let _turn = turn;
                let (entries, bytes) = receiver.entries(decode(body)?, tenant.as_ref())?;
                drop(held);
                Ok::<_, Refusal>((entries, receiver.bodies.reserve(bytes)?))
            };
            let (entries, _room) = self.job.env.compute(work).await.or(Err(Refusal::Busy))??;
            // In one record, so that a retry cannot repeat a part of the push.
            self.feed.store(entries, None).await.or(Err(Refusal::Busy))
        };
        tokio::time::timeout(STORE_TIMEOUT, store).await.or(Err(Refusal::Busy))?
    }

    /// Also returns their memory.
    fn entries(
        &self,
        streams: Vec<PushedStream>,
        tenant: Option<&TenantId>,
    ) -> Result<(Vec<Entry>, usize), Refusal> {
        let elements = allowance();
        let mut entries = Vec::new();
        let mut label_bytes = 0;
        let mut room = MAX_TEXT_BYTES;
        for pushed in streams {
            let mut labels = label_map(pushed.labels)?;
            let bytes: usize = labels.iter().map(|(name, value)| name.len() + value.len()).sum();
            elements.take(ELEMENTS_PER_STREAM + labels.len() as u32)?;
            room = room.checked_sub(bytes).ok_or(Refusal::TooLarge)?;
            label_bytes += bytes + labels.len() * OVERHEAD_BYTES;
            labels.remove(TENANT_LABEL);
            labels.extend(tenant.map(|tenant| (TENANT_LABEL.to_owned(), tenant.as_str().to_owned())));
            labels.extend(self.labels.clone());
            let Some(stream) = self.job.relabel(labels).map(Stream::new) else { continue };
            for entry in pushed.entries {
                let entry = self.entry(&entry, &stream);
                let pairs = entry.metadata.iter().map(|(name, value)| name.len() + value.len());
                room = room.checked_sub(entry.line.len() + pairs.sum::<usize>()).ok_or(Refusal::TooLarge)?;
                entries.push(entry);
            }
        }
        let bytes = label_bytes + entries.iter().map(weight).sum::<usize>();
        Ok((entries, bytes))
    }

    /// Bytes that are not UTF-8 become U+FFFD.
    fn entry(&self, pushed: &PushedEntry, stream: &Arc<Stream>) -> Entry {
        let text = |bytes: &Bytes| String::from_utf8_lossy(bytes).into_owned();
        Entry {
            stream: Arc::clone(stream),
            timestamp: pushed.time.timestamp().filter(|_| self.uses_incoming_timestamp),
            line: text(&pushed.line),
            metadata: pushed.metadata.iter().map(|pair| (text(&pair.name), text(&pair.value))).collect(),
        }
    }
}

pub(super) fn allowance() -> Allowance<'static> {
    Allowance::of(MAX_ELEMENTS)
}

pub(super) fn header<'a>(headers: &'a HeaderMap, name: &str) -> Cow<'a, str> {
    String::from_utf8_lossy(headers.get(name).map_or(&[], |value| value.as_bytes()))
}

pub(super) fn is_json(headers: &HeaderMap) -> bool {
    header(headers, "content-type").to_ascii_lowercase().starts_with("application/json")
}

/// `encoding` is the value of `Content-Encoding`. Clients name snappy, although it belongs to the format of Loki's pushes.
pub(super) fn decompress(body: Bytes, encoding: &str) -> Result<Bytes, Refusal> {
    let unpack = match encoding.to_ascii_lowercase().as_str() {
        "" | "identity" | "snappy" => return Ok(body),
        "gzip" => gzip,
        "deflate" => deflate,
        "zstd" => zstd,
        "lz4" => lz4,
        _ => return Err(Refusal::Unsupported("this compression is not supported: use gzip".to_owned())),
    };
    Ok(unpack(&body, SIZE_BOUND, &Unmetered)?)
}

fn label_map(labels: PushedLabels) -> Result<LabelMap, Refusal> {
    const SHOWN_BYTES: usize = 100;
    let pairs = match labels {
        PushedLabels::Text(text) => {
            parse_labels(&text).map_err(|error| Refusal::Invalid(error.to_string()))?
        }
        PushedLabels::Pairs(pairs) => pairs,
    };
    if let Some((name, _)) = pairs.iter().find(|(name, _)| !is_label_name(name)) {
        let name = quoted(&name[..name.floor_char_boundary(SHOWN_BYTES)]);
        return Err(Refusal::Invalid(format!("{name} is not a label name: use letters, digits and _")));
    }
    Ok(pairs.into_iter().collect())
}

impl From<DecodeError> for Refusal {
    fn from(error: DecodeError) -> Self {
        match error {
            DecodeError::Invalid(text) => Self::Invalid(text),
            DecodeError::TooMany { .. } | DecodeError::TooLong | DecodeError::TooManyCopies => Self::TooLarge,
            DecodeError::InflightLimitReached => Self::Busy,
        }
    }
}

impl From<DecompressError> for Refusal {
    fn from(error: DecompressError) -> Self {
        match error {
            DecompressError::Snappy => {
                Self::Invalid(format!("{error}: for JSON, set Content-Type: application/json"))
            }
            DecompressError::Stream(text) => Self::Invalid(text.to_owned()),
            DecompressError::TooLarge { .. } => Self::TooLarge,
            DecompressError::InflightLimitReached => Self::Busy,
        }
    }
}
