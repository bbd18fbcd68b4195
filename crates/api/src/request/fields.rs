//! Parameters of a request for fields and their top values.

use std::collections::BTreeSet;

use larch_types::Timestamp;

use super::query::number_or;
use super::values::timestamp;
use super::{Bounds, Form, ParamError};

/// As many as a side bar shows.
const DEFAULT_VALUES: i64 = 10;
/// Queriers send 200 values of a field that has too many. The margin is for values whose rank differs between pieces.
const MAX_VALUES: u32 = 100;
/// As many as a querier counts.
const MAX_FIELDS: u32 = 1000;

/// Parameters of `/larch/api/v1/fields`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FieldsRequest {
    pub query: String,
    pub bounds: Bounds,
    /// The time range to compare with.
    pub baseline: Option<Bounds>,
    /// Sorted, without duplicates. Empty means all fields.
    pub names: Vec<String>,
    /// Maximum number of values of each field.
    pub limit: u32,
    /// Maximum number of fields.
    pub field_limit: u32,
}

impl FieldsRequest {
    pub fn read(form: &Form, now: Timestamp) -> Result<Self, ParamError> {
        let bounds = Bounds::read(form, now)?.check()?;
        let names: BTreeSet<&str> = form.all("field").filter(|name| !name.is_empty()).collect();
        if names.len() > MAX_FIELDS as usize {
            return Err(ParamError::FieldNames(MAX_FIELDS));
        }
        Ok(Self {
            query: form.get("query").to_owned(),
            bounds,
            baseline: read_baseline(form)?,
            names: names.into_iter().map(str::to_owned).collect(),
            limit: read_limit(form, "limit", DEFAULT_VALUES, MAX_VALUES)?,
            field_limit: read_limit(form, "field_limit", MAX_FIELDS.into(), MAX_FIELDS)?,
        })
    }
}

fn read_baseline(form: &Form) -> Result<Option<Bounds>, ParamError> {
    let (start, end) = match (form.get("baseline_start"), form.get("baseline_end")) {
        ("", "") => return Ok(None),
        ("", _) | (_, "") => return Err(ParamError::Baseline),
        both => both,
    };
    let start = timestamp(start).map_err(|error| ParamError::Time("baseline_start", error))?;
    let end = timestamp(end).map_err(|error| ParamError::Time("baseline_end", error))?;
    if start < end { Ok(Some(Bounds { start, end })) } else { Err(ParamError::Baseline) }
}

fn read_limit(form: &Form, name: &'static str, default: i64, max: u32) -> Result<u32, ParamError> {
    let limit = number_or(form.get(name), default).ok().and_then(|limit| u32::try_from(limit).ok());
    limit.filter(|limit| (1..=max).contains(limit)).ok_or(ParamError::NotInRange(name, max))
}
