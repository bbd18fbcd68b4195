use bytes::Bytes;
use larch_proto::ResultEntry;

use super::*;

fn streams(texts: &[&str]) -> Vec<Labels> {
    texts.iter().map(|text| text.parse().unwrap()).collect()
}

#[test]
fn omits_labels_with_only_numbers_or_ids() {
    let streams = streams(&[
        r#"{__tenant_id__="x", app="a", flag="0", id="f81d4fae-7dec-11d0-a765-00a0c91e6bf6", level="1", pod="1"}"#,
        r#"{__tenant_id__="x", app="b", flag="1", id="12", level="2", mixed="1", pod="2"}"#,
        r#"{__tenant_id__="x", app="c", mixed="y"}"#,
    ]);
    let shown = |has_tenant_label| -> Vec<(String, u64)> {
        let labels = detect_labels(&streams, has_tenant_label);
        labels.into_iter().map(|label| (label.label, label.cardinality)).collect()
    };
    let pairs = [("flag", 2), ("mixed", 2), ("pod", 2), ("app", 3)].map(|(name, n)| (name.to_owned(), n));
    assert_eq!(shown(true), pairs);
    assert_eq!(shown(false)[0], ("__tenant_id__".to_owned(), 1));
    assert!(detect_labels(&[], false).is_empty());
}

fn pairs(labels: &[(&str, &str)]) -> Vec<Pair> {
    labels.iter().map(|(name, value)| Pair { name: (*name).into(), value: (*value).into() }).collect()
}

/// Metadata, labels from the query's parsers, and the line.
type RowText<'a> = (&'a [(&'a str, &'a str)], &'a [(&'a str, &'a str)], &'a str);

fn fields_of(rows: &[RowText<'_>], query: FieldQuery) -> FieldDetector {
    let mut batch = EntryBatch::default();
    for (place, (metadata, parsed, line)) in rows.iter().enumerate() {
        batch.labels.push(ResultLabels {
            stream: pairs(&[("app", "shop")]),
            metadata: pairs(metadata),
            parsed: pairs(parsed),
        });
        batch.entries.push(ResultEntry {
            stream: 0,
            labels: place as u32,
            timestamp: Timestamp::EPOCH,
            line: Bytes::copy_from_slice(line.as_bytes()),
        });
    }
    let mut fields = FieldDetector::new(query);
    fields.add(&batch, &QueryBudget::new(larch_types::ByteSize::mib(1)), &StopFlag::default()).unwrap();
    fields
}

/// Each field as one line.
fn shown(fields: FieldDetector) -> Vec<String> {
    let line = |field: DetectedField| {
        let path = field.json_path.join("/");
        format!(
            "{} {} {} {} {path}",
            field.name,
            field.kind,
            field.cardinality,
            field.parsers.unwrap_or_default().join("+")
        )
    };
    fields.into_fields().into_iter().map(line).collect()
}

#[test]
fn fields_of_metadata_json_and_logfmt() {
    let rows: [RowText<'_>; 5] = [
        (
            &[("detected_level", "info")],
            &[],
            r#"{"user": {"id": 7, "X-Name": "a"}, "app": "x", "size": "3 KiB"}"#,
        ),
        (&[("detected_level", "warn")], &[], r#"{"user": {"id": 8}, "took": "1.5s"}"#),
        (&[], &[], "user_id=9 took=2s ok=true"),
        (&[], &[], "no fields here"),
        (&[], &[("found", "1.5"), ("__error__", "JSONParserErr")], "neither here"),
    ];
    assert_eq!(
        shown(fields_of(&rows, FieldQuery::Fields(1000))),
        [
            "app_extracted string 1 json app",
            "detected_level string 2  ",
            "found float 1  ",
            "ok boolean 1 logfmt ",
            "size bytes 1 json size",
            "took duration 2 json+logfmt took",
            "user_X_Name string 1 json user/X-Name",
            "user_id int 3 json+logfmt user/id",
        ]
    );
    let values = |name: &str| fields_of(&rows, FieldQuery::Values(name.to_owned())).into_values();
    assert_eq!(values("user_id"), ["7", "8", "9"]);
    assert_eq!(values("size"), ["3.1kB"]);
    assert_eq!(values("detected_level"), ["info", "warn"]);
    assert!(values("none").is_empty() && values("__error__").is_empty());
    assert_eq!(fields_of(&rows, FieldQuery::Fields(2)).into_fields().len(), 2);
}
