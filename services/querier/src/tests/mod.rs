//! Tests of the role through its interfaces: a fake queue sends pieces, fake ingesters and a fake planner
//! have the rows.

mod cache_key;
mod cancellation;
mod copies;
mod counts;
mod fakes;
mod harness;
mod needed_labels;
mod needles;
mod pages;
mod patterns;
mod planner;
mod questions;
mod recorded;
mod refusals;
mod segments;
mod tail;
mod ties;

pub(crate) use ties::any_chunk;
