//! The response with fields and their top values.

use super::Statistics;
use super::body::{Envelope, JsonBody};
use super::statistics::{Fractions, statistics};
use super::strings::{json_string, string_array};

/// Numbers of the baseline are `None` if the request has none.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TopFields {
    pub rows: u64,
    pub baseline_rows: Option<u64>,
    /// Whether queriers left out fields, so that the others may lack rows.
    pub is_incomplete: bool,
    pub fields: Vec<TopField>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TopField {
    pub name: String,
    /// Type name such as `int` or `string`.
    pub kind: &'static str,
    pub sources: Vec<String>,
    /// Empty unless the field is in JSON lines.
    pub json_path: Vec<String>,
    pub rows: u64,
    pub baseline_rows: Option<u64>,
    /// Number of values. `None` if there were too many to count.
    pub cardinality: Option<u64>,
    /// The most rows that the count of any value lacks.
    pub max_error: u64,
    pub baseline_max_error: Option<u64>,
    pub values: Vec<TopValue>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TopValue {
    pub value: String,
    pub rows: u64,
    pub baseline_rows: Option<u64>,
}

/// The answer of `/larch/api/v1/fields`, in the given order.
pub fn top_fields(top: TopFields, stats: &Statistics, warnings: &[String]) -> JsonBody {
    let mut begin = b"{\"status\":\"success\",".to_vec();
    if !warnings.is_empty() {
        begin.extend_from_slice(b"\"warnings\":");
        string_array(&mut begin, warnings);
        begin.push(b',');
    }
    begin.extend_from_slice(format!("\"data\":{{\"incomplete\":{}", top.is_incomplete).as_bytes());
    members(&mut begin, &[("rows", Some(top.rows)), ("baselineRows", top.baseline_rows)]);
    begin.extend_from_slice(b",\"fields\":[");
    let mut end = b"],\"stats\":".to_vec();
    statistics(&mut end, stats, Fractions::Shortest);
    end.extend_from_slice(b"}}\n");
    JsonBody::list(Envelope { begin, end }, top.fields, |out, one| field(out, &one))
}

fn field(out: &mut Vec<u8>, field: &TopField) {
    out.extend_from_slice(b"{\"name\":");
    json_string(out, &field.name);
    out.extend_from_slice(format!(",\"type\":\"{}\",\"sources\":", field.kind).as_bytes());
    string_array(out, &field.sources);
    if !field.json_path.is_empty() {
        out.extend_from_slice(b",\"jsonPath\":");
        string_array(out, &field.json_path);
    }
    members(out, &[("rows", Some(field.rows)), ("cardinality", field.cardinality)]);
    members(out, &[("maxError", Some(field.max_error))]);
    members(out, &[("baselineRows", field.baseline_rows), ("baselineMaxError", field.baseline_max_error)]);
    out.extend_from_slice(b",\"values\":[");
    for (index, one) in field.values.iter().enumerate() {
        out.extend_from_slice(if index == 0 { b"{\"value\":" } else { b",{\"value\":" });
        json_string(out, &one.value);
        members(out, &[("rows", Some(one.rows)), ("baselineRows", one.baseline_rows)]);
        out.push(b'}');
    }
    out.extend_from_slice(b"]}");
}

/// Appends the numbers that are present to an object that already has a member.
fn members(out: &mut Vec<u8>, numbers: &[(&str, Option<u64>)]) {
    for (name, number) in numbers {
        if let Some(number) = number {
            out.extend_from_slice(format!(",\"{name}\":{number}").as_bytes());
        }
    }
}
