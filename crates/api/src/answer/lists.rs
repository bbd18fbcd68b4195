//! Responses with labels, series, statistics, volumes and patterns.

use larch_logql::LabelSet;
use larch_proto::{Estimate, PatternSeries};
use larch_routes::answer::Success;
use larch_routes::explore::{PATTERNS, Pattern, Patterns};
use larch_routes::labels::{INDEX_STATS, IndexStats};
use larch_types::{Labels, Timestamp};

use super::Statistics;
use super::body::{Envelope, JsonBody};
use super::declared::write_value;
use super::label_text::object;
use super::numbers::seconds;
use super::statistics::{Fractions, statistics};
use super::strings::{Escaping, json_string};

/// One series of a volume response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Volume {
    pub labels: LabelSet,
    /// In order of time.
    pub bytes: Vec<(Timestamp, u64)>,
}

/// Names of labels, or values of a label. An empty list is omitted, as in Loki.
pub fn name_list(names: Vec<String>) -> JsonBody {
    text_list(b"{\"status\":\"success\"", b",\"data\":[", names)
}

/// The same list in the format of `/api/prom`.
pub fn legacy_list(names: Vec<String>) -> JsonBody {
    text_list(b"{", b"\"values\":[", names)
}

fn text_list(begin: &[u8], key: &[u8], texts: Vec<String>) -> JsonBody {
    if texts.is_empty() {
        return JsonBody::whole([begin, b"}\n"].concat());
    }
    let envelope = Envelope { begin: [begin, key].concat(), end: b"]}\n".to_vec() };
    JsonBody::list(envelope, texts, |out, text| json_string(out, &text))
}

/// The answer of `series`, in the given order.
pub fn series(sets: Vec<Labels>) -> JsonBody {
    let begin = b"{\"status\":\"success\",\"data\":[".to_vec();
    JsonBody::list(Envelope { begin, end: b"]}\n".to_vec() }, sets, |out, labels| {
        object(out, labels.iter().map(|label| (&*label.name, &*label.value)), Escaping::Html);
    })
}

/// The answer of `index/stats`.
pub fn index_statistics(stats: &Estimate) -> JsonBody {
    JsonBody::of(&INDEX_STATS, &index_stats(stats))
}

fn index_stats(&Estimate { streams, chunks, bytes, rows }: &Estimate) -> IndexStats {
    IndexStats { streams, chunks, bytes, rows }
}

/// The answer of `index/shards`: always a single shard with all streams.
pub fn shards(stats: &Estimate) -> Vec<u8> {
    let mut out = b"{\"shards\":[{\"bounds\":{\"min\":0,\"max\":18446744073709551615},\"stats\":".to_vec();
    write_value(&mut out, &index_stats(stats));
    out.extend_from_slice(b"}],\"statistics\":");
    statistics(&mut out, &Statistics::default(), Fractions::Shortest);
    out.extend_from_slice(b",\"chunkGroups\":null}\n");
    out
}

/// The answer of `index/volume` and `index/volume_range`, in the given order. It is a matrix if a series has
/// several values, and a vector otherwise.
pub fn volumes(series: &[Volume]) -> Vec<u8> {
    let is_matrix = series.iter().any(|one| one.bytes.len() > 1);
    let (kind, key) = if is_matrix { ("matrix", "values") } else { ("vector", "value") };
    let mut out = b"{\"status\":\"success\",\"data\":{\"resultType\":\"".to_vec();
    out.extend_from_slice(format!("{kind}\",\"result\":[").as_bytes());
    for (index, one) in series.iter().enumerate() {
        out.extend_from_slice(if index == 0 { b"{\"metric\":" } else { b",{\"metric\":" });
        object(&mut out, one.labels.iter().map(|label| (&*label.name, &*label.value)), Escaping::Html);
        out.extend_from_slice(format!(",\"{key}\":{}", if is_matrix { "[" } else { "" }).as_bytes());
        for (index, (time, bytes)) in one.bytes.iter().enumerate() {
            out.extend_from_slice(if index == 0 { b"[" } else { b",[" });
            seconds(&mut out, *time);
            out.extend_from_slice(format!(",\"{bytes}\"]").as_bytes());
        }
        out.extend_from_slice(if is_matrix { b"]}" } else { b"}" });
    }
    out.extend_from_slice(b"],\"stats\":");
    statistics(&mut out, &Statistics::default(), Fractions::Shortest);
    out.extend_from_slice(b"}}");
    out
}

/// The answer of `patterns`, in the given order.
pub fn patterns(found: Vec<PatternSeries>) -> JsonBody {
    let sample = |(start, rows): (Timestamp, u64)| (start.nanos().div_euclid(1_000_000_000), rows);
    let mut all = Vec::with_capacity(found.len());
    for PatternSeries { text, level, counts } in found {
        all.push(Pattern { text, level, samples: counts.into_iter().map(sample).collect() });
    }
    JsonBody::of(&PATTERNS, &Patterns { status: Success::Success, data: Some(all) })
}
