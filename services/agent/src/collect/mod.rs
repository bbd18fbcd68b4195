//! The collector: reads files and feeds, runs the stages, and keeps the ledger. docs/design/exactly-once.md explains it.
//!
//! A *track* is the lines of one path or feed, for one job and one client. Its *flow* turns *steps* into rows.

mod collector;
mod feed_tracks;
mod file_track;
mod file_tracks;
mod flow;
mod lane;
mod neighbours;
mod omissions;
mod outlet;
mod positions;
mod run;
mod targets;
mod ties;

pub(crate) use collector::{Collector, Intervals, Phase, Setup};
pub(crate) use flow::Inspector;
pub(crate) use lane::JobSetup;
pub(crate) use outlet::LimitSettings;
pub(crate) use positions::PositionSettings;
pub(crate) use run::{Control, run};
