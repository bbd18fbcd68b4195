//! Stores the pushes of a receiver: decodes one at a time, labels its streams, and waits for the sync.

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use bytes::Bytes;
use http::HeaderMap;
use larch_decode::decompress::{DecompressError, SizeBound, deflate, gzip, lz4, zstd};
use larch_decode::pushed::{PushedLabels, PushedPair};
use larch_decode::{Allowance, DecodeError, EntryGroup, GroupedStream, MAX_LABELS, Unmetered, parse_labels};
use larch_pipeline::Stream;
use larch_types::{TenantId, quoted};
use tokio::sync::Semaphore;

use super::lines::{OVERHEAD_BYTES, is_label_name};
use super::listener::{Bodies, MAX_BODY_BYTES, Refusal};
use crate::intake::{Entry, Feed, Job, LabelMap, TENANT_LABEL};

/// Below the timeout of Promtail, Alloy and OpenTelemetry's exporters, which is 10 s, so that they see the reason.
const STORE_TIMEOUT: Duration = Duration::from_secs(8);

/// Streams, labels, lines and pairs of metadata in one push. Each takes about 200 bytes besides its text. A batch of the
/// OpenTelemetry Collector has 8,192 records, which leaves 46 pairs for each, besides those that they share.
const MAX_ELEMENTS: u32 = 8192 * 48;

/// A line takes about 400 bytes on its way to a client, and a stream about 2 KB.
const ELEMENTS_PER_LINE: usize = 2;
const ELEMENTS_PER_STREAM: usize = 16;

/// The texts of all labels, lines and metadata, which must fit into one record of the ledger. U+FFFD has three bytes.
const MAX_TEXT_BYTES: usize = 3 * MAX_BODY_BYTES;

/// The rows as they wait for a client, each with a copy of the shared metadata. This allows 6 KiB for each of 8,192 records.
const MAX_ROW_BYTES: usize = 48 << 20;

/// The encoding of a pair in a row, besides its texts.
const PAIR_BYTES: usize = 8;

/// One stream above [`MAX_LABELS`] makes the server refuse a whole push, with the lines of all other sources. The other half
/// is for the labels that the agent adds.
const MAX_PUSHED_LABELS: usize = MAX_LABELS / 2;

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

/// The bounds of one push, and its memory so far.
struct Budget {
    elements: Allowance<'static>,
    text_bytes: usize,
    row_bytes: usize,
    memory: usize,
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

    /// Returns after the lines are on disk. `decode` also returns a value for the caller.
    pub(super) async fn receive<T: Send + 'static>(
        self: Arc<Self>,
        headers: &HeaderMap,
        body: Body,
        decode: impl FnOnce(Bytes) -> Result<(Vec<GroupedStream>, T), Refusal> + Send + 'static,
    ) -> Result<T, Refusal> {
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
                let (streams, outcome) = decode(body)?;
                let mut budget = Budget::new();
                let entries = receiver.entries(streams, tenant.as_ref(), &mut budget)?;
                drop(held);
                Ok::<_, Refusal>((entries, outcome, receiver.bodies.reserve(budget.memory)?))
            };
            let (entries, outcome, _room) = self.job.env.compute(work).await.or(Err(Refusal::Busy))??;
            // In one record, so that a retry cannot repeat a part of the push.
            self.feed.store(entries, None).await.or(Err(Refusal::Busy))?;
            Ok(outcome)
        };
        tokio::time::timeout(STORE_TIMEOUT, store).await.or(Err(Refusal::Busy))?
    }

    fn entries(
        &self,
        streams: Vec<GroupedStream>,
        tenant: Option<&TenantId>,
        budget: &mut Budget,
    ) -> Result<Vec<Entry>, Refusal> {
        let mut entries = Vec::new();
        for pushed in streams {
            let mut labels = label_map(pushed.labels)?;
            let bytes = labels.iter().map(|(name, value)| name.len() + value.len()).sum();
            budget.hold(ELEMENTS_PER_STREAM + labels.len(), bytes)?;
            labels.remove(TENANT_LABEL);
            labels.extend(tenant.map(|tenant| (TENANT_LABEL.to_owned(), tenant.as_str().to_owned())));
            labels.extend(self.labels.clone());
            let Some(stream) = self.job.relabel(labels).map(Stream::new) else { continue };
            for group in pushed.groups {
                self.add_group(group, &stream, budget, &mut entries)?;
            }
        }
        Ok(entries)
    }

    fn add_group(
        &self,
        group: EntryGroup,
        stream: &Arc<Stream>,
        budget: &mut Budget,
        entries: &mut Vec<Entry>,
    ) -> Result<(), Refusal> {
        let shared = read_metadata(&group.shared_metadata)?;
        let shared_bytes = pair_bytes(&shared);
        budget.hold(shared.len(), shared_bytes)?;
        let shared = (!shared.is_empty()).then(|| Arc::<[_]>::from(shared));
        for pushed in group.entries {
            let line = text(&pushed.line);
            let metadata = read_metadata(&pushed.metadata)?;
            let bytes = line.len() + pair_bytes(&metadata);
            budget.hold(ELEMENTS_PER_LINE + metadata.len(), bytes)?;
            budget.add_row(bytes + shared_bytes)?;
            entries.push(Entry {
                stream: Arc::clone(stream),
                timestamp: pushed.time.timestamp().filter(|_| self.uses_incoming_timestamp),
                line,
                metadata,
                shared_metadata: shared.clone(),
            });
        }
        Ok(())
    }
}

impl Budget {
    fn new() -> Self {
        Self { elements: allowance(), text_bytes: MAX_TEXT_BYTES, row_bytes: MAX_ROW_BYTES, memory: 0 }
    }

    /// Counts parts that stay in memory and in the ledger until they are sent.
    fn hold(&mut self, elements: usize, bytes: usize) -> Result<(), Refusal> {
        self.elements.take_copies(elements, 0)?;
        self.text_bytes = self.text_bytes.checked_sub(bytes).ok_or(Refusal::TooLarge)?;
        self.memory += elements * OVERHEAD_BYTES + bytes;
        Ok(())
    }

    fn add_row(&mut self, bytes: usize) -> Result<(), Refusal> {
        self.row_bytes = self.row_bytes.checked_sub(bytes).ok_or(Refusal::TooLarge)?;
        Ok(())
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
    let pairs = match labels {
        PushedLabels::Text(text) => {
            parse_labels(&text).map_err(|error| Refusal::Invalid(error.to_string()))?
        }
        PushedLabels::Pairs(pairs) => pairs,
    };
    if pairs.len() > MAX_PUSHED_LABELS {
        let text =
            format!("a stream has more than {MAX_PUSHED_LABELS} labels: send them as structured metadata");
        return Err(Refusal::Invalid(text));
    }
    if let Some((name, _)) = pairs.iter().find(|(name, _)| !is_label_name(name)) {
        return Err(Refusal::Invalid(format!(
            "{} is not a label name: use letters, digits and _",
            shown(name)
        )));
    }
    Ok(pairs.into_iter().collect())
}

/// A name that the server cannot normalize would make it refuse a whole push, with the lines of all other sources.
fn read_metadata(pushed: &[PushedPair]) -> Result<Vec<(String, String)>, Refusal> {
    if let Some(pair) = pushed.iter().find(|pair| !pair.name.iter().any(u8::is_ascii_alphanumeric)) {
        let name = shown(&text(&pair.name));
        return Err(Refusal::Invalid(format!(
            "{name} is not a name for metadata: it needs a letter or digit"
        )));
    }
    Ok(pushed.iter().map(|pair| (text(&pair.name), text(&pair.value))).collect())
}

fn pair_bytes(pairs: &[(String, String)]) -> usize {
    pairs.iter().map(|(name, value)| PAIR_BYTES + name.len() + value.len()).sum()
}

/// Bytes that are not UTF-8 become U+FFFD.
fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// The start of a name, for an error.
fn shown(name: &str) -> String {
    const SHOWN_BYTES: usize = 100;
    quoted(&name[..name.floor_char_boundary(SHOWN_BYTES)])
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
