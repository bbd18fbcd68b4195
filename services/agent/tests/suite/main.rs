//! Tests of the built agent.

#![expect(clippy::unwrap_used, reason = "tests report failures by panicking")]

mod acceptance;
mod links;
mod messages;
mod otlp;
mod positions;
mod recipes;
mod surroundings;
