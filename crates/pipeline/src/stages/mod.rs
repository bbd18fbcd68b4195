//! The stages that look at one line at a time.

mod extract;
mod filter;
mod json;
mod labels;
mod metrics;
mod rewrite;
mod timestamp;

pub(crate) use extract::{Logfmt, Regex};
pub(crate) use filter::{DropLines, Limit, Match, Sampling};
pub(crate) use json::Json;
pub(crate) use labels::{AllowLabels, DropLabels, SetLabels, SetMetadata, StaticLabels, TenantStage};
pub(crate) use metrics::Metrics;
pub(crate) use rewrite::{Decolorize, Output, Pack, Replace, Template};
pub(crate) use timestamp::ParseTime;
