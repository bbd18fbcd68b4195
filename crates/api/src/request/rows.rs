//! Parameters of the endpoints with cursors.

use larch_proto::{Direction, RowPlace};
use larch_routes::rows::NEIGHBOURS;
use larch_types::Timestamp;

use super::query::{direction, limit};
use super::{Bounds, Form, ParamError};
use crate::cursor::parse_cursor;

/// Parameters of `/larch/api/v1/rows`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RowsRequest {
    pub query: String,
    pub bounds: Bounds,
    pub limit: u32,
    pub direction: Direction,
    pub cursor: Option<RowPlace>,
}

/// Parameters of `/larch/api/v1/context`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ContextRequest {
    pub query: String,
    pub cursor: RowPlace,
    pub before: u32,
    pub after: u32,
    /// Whether only rows of the cursor's stream are neighbours.
    pub is_one_stream: bool,
}

impl RowsRequest {
    pub fn read(form: &Form, now: Timestamp) -> Result<Self, ParamError> {
        Ok(Self {
            query: form.get("query").to_owned(),
            bounds: Bounds::read(form, now)?.check()?,
            limit: limit(form.get("limit"))?,
            direction: direction(form.get("direction"))?,
            cursor: read_cursor(form)?,
        })
    }
}

impl ContextRequest {
    pub fn read(form: &Form) -> Result<Self, ParamError> {
        Ok(Self {
            query: form.get("query").to_owned(),
            cursor: read_cursor(form)?.ok_or(ParamError::NoCursor)?,
            before: form.count("before", NEIGHBOURS)?,
            after: form.count("after", NEIGHBOURS)?,
            is_one_stream: match form.get("streams") {
                "" | "own" => true,
                "all" => false,
                _ => return Err(ParamError::Streams),
            },
        })
    }
}

fn read_cursor(form: &Form) -> Result<Option<RowPlace>, ParamError> {
    match form.get("cursor") {
        "" => Ok(None),
        text => parse_cursor(text).map(Some).ok_or(ParamError::Cursor),
    }
}
