//! Replication in the simulator: ingesters in three zones, and gateways that each run a distributor, a query-frontend, a
//! querier and a planner. Clients use the HTTP API.
//!
//! `schedules` has one test for each known way to lose a row; `older_disks`, `restored_bucket`, `silence`, `stops` and
//! `tails` have more of them. `histories` looks for unknown ones, while the `inspector` watches the disks and the store.

mod bucket;
mod budgets;
mod client;
mod cluster;
mod disks;
mod histories;
mod inspector;
mod machine;
mod older_disks;
mod restored_bucket;
mod schedules;
mod secret;
mod silence;
mod silent_store;
mod stops;
mod tails;
