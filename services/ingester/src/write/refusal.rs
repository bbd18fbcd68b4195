//! Error texts for streams over a limit. They are Loki's texts, because clients and dashboards match them.

use std::fmt::Write;

use larch_proto::{AppendStream, Failure};
use larch_types::{ByteSize, ErrorKind, TenantId, Timestamp};

/// Size limit for the texts of one push. Each text repeats the labels of its stream, some for each row.
pub(super) const MAX_TEXT_BYTES: usize = 1 << 20;

/// For streams whose texts exceed [`MAX_TEXT_BYTES`].
pub(super) fn over_a_limit() -> Failure {
    Failure { kind: ErrorKind::TooMany, text: "stream limit exceeded".to_owned() }
}

/// For a new stream of a tenant that has reached its limit of active streams.
pub(super) fn too_many_streams(tenant: &TenantId, stream: &AppendStream) -> Failure {
    let text = format!(
        "maximum active stream limit exceeded when trying to create stream {}, reduce the number of active \
         streams (reduce labels or reduce label values), or contact your Loki administrator to see if the \
         limit can be increased, user: '{tenant}'",
        stream.labels
    );
    Failure { kind: ErrorKind::TooMany, text }
}

/// For a new stream of a tenant whose active streams have too much label text. Loki has no such limit.
pub(super) fn too_many_label_bytes(tenant: &TenantId, limit: u64) -> Failure {
    let text = format!(
        "maximum active stream limit exceeded: the labels of all active streams have reached {limit} bytes, \
         use shorter labels or contact your Loki administrator to see if the limit on streams can be \
         increased, user: '{tenant}'"
    );
    Failure { kind: ErrorKind::TooMany, text }
}

/// For a new stream of an import. Loki has no imports.
pub(super) fn too_many_imported_streams(tenant: &TenantId, limit: u32) -> Failure {
    let text = format!(
        "tenant {tenant} has imported too many streams in the last 30 minutes (limit: {limit}): wait, or raise \
         its limit import_max_streams"
    );
    Failure { kind: ErrorKind::TooMany, text }
}

/// For a stream over its rate limit. The text names up to `max_named` rows; 0 names all.
pub(super) fn too_fast(tenant: &TenantId, stream: &AppendStream, rate: u64, max_named: u32) -> Failure {
    let limit = ByteSize::bytes(rate);
    let labels = &stream.labels;
    let named = if max_named == 0 { usize::MAX } else { max_named as usize };
    let mut text = String::new();
    for entry in stream.entries.iter().take(named) {
        if text.len() >= MAX_TEXT_BYTES {
            break;
        }
        let time = go_time(entry.timestamp);
        let size = ByteSize::bytes(entry.line.len() as u64);
        write_text(
            &mut text,
            format_args!(
                "entry with timestamp {time} ignored, reason: 'Per stream rate limit exceeded (limit: \
                 {limit}/sec) while attempting to ingest for stream '{labels}' totaling {size}, consider \
                 splitting a stream via additional labels or contact your Loki administrator to see if the \
                 limit can be increased',\n"
            ),
        );
    }
    let count = stream.entries.len();
    write_text(
        &mut text,
        format_args!("user '{tenant}', total ignored: {count} out of {count} for stream: {labels}"),
    );
    Failure { kind: ErrorKind::TooMany, text }
}

/// Adds that waiting cannot help. The agent looks for these words at the end.
pub(super) fn above_burst(mut failure: Failure) -> Failure {
    failure.text += "; this is above the burst size, so send less at once";
    failure
}

/// Writing to a `String` never fails.
fn write_text(text: &mut String, arguments: std::fmt::Arguments<'_>) {
    let _always_ok = text.write_fmt(arguments);
}

/// Formats a time as Go does: `2026-10-01 00:00:22.494853 +0000 UTC`.
fn go_time(time: Timestamp) -> String {
    let text = time.to_string().replace('T', " ");
    format!("{} +0000 UTC", text.trim_end_matches('Z'))
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use larch_proto::AppendEntry;

    use super::*;

    fn stream(rows: u32) -> AppendStream {
        let entry = |index| AppendEntry {
            timestamp: Timestamp::from_nanos(1_790_812_822_494_853_000 + i64::from(index)),
            line: Bytes::from_static(b"0123456789"),
            metadata: Vec::new(),
            index,
            level: None,
        };
        let entries = (0..rows).map(entry).collect();
        AppendStream {
            labels: "{app=\"checkout\"}".to_owned(),
            entries,
            policy: String::new(),
            write_shards: 0,
        }
    }

    #[test]
    fn texts_are_those_of_loki() {
        let tenant: TenantId = "acme".parse().unwrap();
        assert_eq!(
            too_many_streams(&tenant, &stream(1)).text,
            "maximum active stream limit exceeded when trying to create stream {app=\"checkout\"}, reduce the \
             number of active streams (reduce labels or reduce label values), or contact your Loki \
             administrator to see if the limit can be increased, user: 'acme'"
        );
        let reason = "Per stream rate limit exceeded (limit: 3MB/sec) while attempting to ingest for stream \
                      '{app=\"checkout\"}' totaling 10B, consider splitting a stream via additional labels or \
                      contact your Loki administrator to see if the limit can be increased";
        assert_eq!(
            too_fast(&tenant, &stream(3), 3 << 20, 2).text,
            format!(
                "entry with timestamp 2026-10-01 00:00:22.494853 +0000 UTC ignored, reason: '{reason}',\n\
                 entry with timestamp 2026-10-01 00:00:22.494853001 +0000 UTC ignored, reason: '{reason}',\n\
                 user 'acme', total ignored: 3 out of 3 for stream: {{app=\"checkout\"}}"
            )
        );
        assert_eq!(too_fast(&tenant, &stream(3), 3 << 20, 0).text.matches("ignored, reason").count(), 3);
    }
}
