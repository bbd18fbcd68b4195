//! Compares the engine with the reference evaluator on random rows, spread over segments and with copies.

#![expect(clippy::expect_used, reason = "a test may panic")]

mod bounds;
mod columns;
mod fields;
mod layout;
mod logs;
mod metrics;
mod operators;
mod random_fields;
mod rows;
