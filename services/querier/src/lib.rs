//! Querier: runs pieces of queries over ingesters and stored segments, and serves live tails.
//!
//! A piece travels through these modules:
//!
//! 1. `worker` pulls it from a queue of the query-frontend and reports the answer.
//! 2. `answer` runs it: each kind of question has its own file.
//! 3. `rows` asks the ingesters and then the planner, and merges rows without duplicates.
//! 4. `scan` runs rows and chunks through the engine, also for volumes and statistics. If a query only counts, `scan`
//!    first asks `counts` for histograms, and reads only the rows that they leave out. `untied` remembers overlapping
//!    segments that have no time in common, and therefore no copies.
//!
//! The querier does not split queries and stores nothing. It never returns a partial answer: if a part cannot
//! be read, the piece fails.

mod answer;
mod counts;
mod cpu;
mod deps;
mod feed;
mod ingesters;
mod metrics;
mod priority;
mod role;
mod rows;
mod scan;
mod settings;
mod slots;
mod suspects;
mod tail;
mod task;
mod untied;
mod worker;

#[cfg(test)]
mod tests;

pub use role::role;
pub use settings::{EngineSettings, FrontendWorkerSettings, QuerierSettings};
