use larch_proto::sql::{Condition, TableColumn};

use super::line::find_field;
use super::*;

#[test]
fn finds_fields() {
    for (line, name, expected) in [
        (r#"{"user":{"id":7}}"#, "user.id", Some("7")),
        (r#"{"user":{"id":7}}"#, "user", Some(r#"{"id":7}"#)),
        (r#"{"user":{"id":7}}"#, "user_id", None),
        (r#"{"a":{"x":1},"a.b":"flat"}"#, "a.b", Some("flat")),
        (r#"{"a":null,"a":"","a":"late"}"#, "a", Some("")),
        (r#" {"\u0061":"caf\u00e9\n"}"#, "a", Some("café\n")),
        (r#"{"a":"\x"}"#, "a", Some(r"\x")),
        (r#"{"a":1,"b":"#, "a", Some("1")),
        (r#"{"a":"text"}"#, "a.b", None),
        (r#"GET /cart a= a="x \"y\"" a=z"#, "a", Some(r#"x "y""#)),
        ("a b c", "a", None),
    ] {
        assert_eq!(
            find_field(line.as_bytes(), name).map(|field| field.text).as_deref(),
            expected.map(str::as_bytes),
            "{name} in {line}"
        );
    }
}

#[test]
fn selections_keep_rows_that_have_a_value_elsewhere() {
    use SourceKind::{Field, Label, Level, Line, Metadata};
    let check = |kinds: &[SourceKind], condition: &Condition, expected: &str| {
        let sources =
            kinds.iter().map(|kind| Source { kind: (*kind).into(), name: "app".to_owned() }).collect();
        let columns = vec![TableColumn { sources, extract: None }];
        let conditions = vec![condition.clone()];
        let question = TableQuestion { columns, conditions, ..TableQuestion::default() };
        let selection = table_selection(&question, &parse_filter("").unwrap());
        assert_eq!(selection, parse_filter(expected).unwrap(), "{kinds:?}");
    };
    let equal = Condition { texts: vec!["a.b".to_owned()], ..Condition::default() };
    check(&[Label], &equal, r#"{app="a.b"} | app="a.b""#);
    check(&[Label, Metadata, Field], &equal, r#"{app=~`a\.b|`} | json | app="a.b""#);
    check(&[Label, Field, Level], &equal, r#"{app=~`a\.b|`}"#);
    check(&[Label], &Condition { passes_null: true, ..equal.clone() }, "");
    check(&[Label], &Condition { is_negated: true, ..equal }, "");
    let text = |text: &str| Condition { texts: vec![text.to_owned()], ..Condition::default() };
    check(&[Label, Field], &text("503"), r#"{app=~"503|"}"#);
    check(&[Label, Field], &text("2026-03-10"), "");
    let regex = Condition { regexes: vec!["pa+id".to_owned()], ..Condition::default() };
    check(&[Line], &regex, r#"{} |~ "pa+id""#);
    check(&[Field, Line], &regex, "");
}

#[test]
fn loose_rows_share_the_labels_of_their_stream() {
    use larch_types::{Labels, PushStamp, RowOrder, StreamId};
    let labels = ["a", "b"].map(|app| Labels::from_pairs([("app", app)]).unwrap());
    let loose = |number: u32| {
        let labels = &labels[number as usize % 2];
        let timestamp = Timestamp::from_nanos(number.into());
        let stream = StreamId::of(labels);
        let order = RowOrder { timestamp, stamp: PushStamp(0), index: 0 };
        let row = larch_logql::InputRow { stream, labels, order, line: b"", metadata: &[], level: None };
        LooseRow { stream: number % 2, row, is_contested: false, is_tied: false }
    };
    let rows: Vec<_> = (0..4).map(loose).collect();
    let source = Source { kind: SourceKind::AllLabels.into(), name: String::new() };
    let column = LooseValues::new(&rows).read(&source, &[0, 1, 2, 3]).unwrap();
    assert_eq!(
        (column.entries.as_str(), column.codes.as_slice()),
        (r#"{"app":"a"}{"app":"b"}"#, &[1, 2, 1, 2][..])
    );
}
