//! Evaluates queries over a few rows each.

mod examples;
mod limits;
mod progress;
mod rows;

mod splitting;
mod streams;
