//! Tests of the built agent.

#![expect(clippy::unwrap_used, reason = "tests report failures by panicking")]

mod acceptance;
mod events;
mod links;
mod messages;
mod positions;
mod receivers;
mod recipes;
mod surroundings;
