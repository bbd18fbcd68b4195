//! The page `/compactor/status`: what the compactor does, and its last failures.

use std::collections::VecDeque;
use std::fmt::Write;
use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::response::Response;
use http::StatusCode;
use larch_proto::{MergeFailure, MergeRound, Merges, Partition};
use larch_role::OverviewPart;
use larch_routes::operations::COMPACTOR_STATUS;
use larch_runtime::{Handlers, plain};
use larch_telemetry::Gauge;
use larch_types::{NodeId, TenantId, Timestamp};
use parking_lot::Mutex;

/// Failures that the page shows.
const MAX_FAILURES: usize = 20;

/// Tenants that the page names.
const MAX_TENANTS: usize = 50;

/// State of the compaction job, for operators. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct Status(Arc<Mutex<Activity>>);

#[derive(Default)]
struct Activity {
    node: Option<NodeId>,
    /// Start of the current round, and the tenants that still have work.
    round: Option<(Timestamp, Vec<TenantId>)>,
    last_round: Option<LastRound>,
    failures: VecDeque<Failure>,
}

#[derive(Clone, Copy)]
pub(crate) struct LastRound {
    pub(crate) started: Timestamp,
    pub(crate) finished: Timestamp,
    pub(crate) tenants: u64,
    pub(crate) failures: u64,
}

struct Failure {
    time: Timestamp,
    place: String,
    problem: String,
}

impl Status {
    pub(crate) fn start_round(&self, node: NodeId, started: Timestamp, tenants: Vec<TenantId>) {
        let mut state = self.0.lock();
        state.node = Some(node);
        state.round = Some((started, tenants));
    }

    pub(crate) fn finish_tenant(&self, tenant: &TenantId) {
        if let Some((_, waiting)) = &mut self.0.lock().round {
            waiting.retain(|waiting| waiting != tenant);
        }
    }

    pub(crate) fn finish_round(&self, round: LastRound) {
        let mut state = self.0.lock();
        state.round = None;
        state.last_round = Some(round);
    }

    /// `day` is `None` if the whole tenant failed.
    pub(crate) fn add_failure(
        &self,
        time: Timestamp,
        tenant: &TenantId,
        day: Option<Partition>,
        problem: &dyn std::error::Error,
    ) {
        let mut state = self.0.lock();
        if state.failures.len() == MAX_FAILURES {
            state.failures.pop_front();
        }
        let place = day.map_or_else(|| tenant.to_string(), |day| format!("{tenant} {day}"));
        state.failures.push_back(Failure { time, place, problem: problem.to_string() });
    }

    /// `running` counts the merges in progress.
    pub(crate) fn overview(self, running: Gauge) -> OverviewPart {
        Box::new(move |_, response| {
            let state = self.0.lock();
            let round = |round: LastRound| MergeRound {
                started_ns: round.started.nanos(),
                finished_ns: round.finished.nanos(),
                tenants: round.tenants,
                failures: round.failures,
            };
            let failure = |failure: &Failure| MergeFailure {
                time_ns: failure.time.nanos(),
                place: failure.place.clone(),
                error: failure.problem.clone(),
            };
            response.merges = Some(Merges {
                running: u64::try_from(running.get()).unwrap_or(0),
                waiting_tenants: state.round.as_ref().map_or(0, |(_, waiting)| waiting.len() as u64),
                last_round: state.last_round.map(round),
                failures: state.failures.iter().rev().map(failure).collect(),
            });
        })
    }

    fn text(&self) -> String {
        let state = self.0.lock();
        let mut text = String::new();
        // Writing to a string does not fail.
        let mut line = |line: String| writeln!(text, "{line}").unwrap_or_default();
        if let Some(node) = state.node {
            line(format!("compactor {node}"));
        }
        match &state.round {
            None => line("no round is running".to_owned()),
            Some((started, waiting)) => {
                line(format!("round since {started}, {} tenants have work left", waiting.len()));
                waiting.iter().take(MAX_TENANTS).for_each(|tenant| line(format!("  {tenant}")));
            }
        }
        if let Some(LastRound { started, finished, tenants, failures }) = state.last_round {
            line(format!("last round from {started} to {finished}: {tenants} tenants, {failures} failures"));
        }
        for Failure { time, place, problem } in state.failures.iter().rev() {
            line(format!("{time} {place}: {problem}"));
        }
        text
    }
}

pub(crate) fn routes(status: Status) -> Router {
    Handlers::new(status).add(&COMPACTOR_STATUS, show).into_router()
}

async fn show(State(status): State<Status>) -> Response {
    plain(StatusCode::OK, status.text())
}

#[cfg(test)]
mod tests {
    use larch_types::ErrorKind;

    use super::*;

    #[test]
    fn the_page_shows_work_and_failures() {
        let status = Status::default();
        assert_eq!(status.text(), "no round is running\n");
        let time = Timestamp::from_secs;
        let tenants = ["a", "b"].map(|id| id.parse::<TenantId>().unwrap());
        status.start_round(NodeId::from_u128(1), time(0), tenants.to_vec());
        status.finish_tenant(&tenants[0]);
        let day = Partition::Day(time(0).day());
        let problem = larch_rpc::CallError::new(ErrorKind::Corrupt, "it is damaged");
        for second in 0..30 {
            status.add_failure(time(second), &tenants[1], Some(day).filter(|_| second % 2 == 0), &problem);
        }
        let text = status.text();
        assert!(text.starts_with(
            "compactor 00000000000000000000000001\nround since 1970-01-01T00:00:00Z, 1 tenants"
        ));
        assert!(
            text.contains("\n  b\n1970-01-01T00:00:29Z b: ") && text.contains("T00:00:28Z b 19700101: "),
            "{text}"
        );
        assert_eq!(text.lines().count(), 3 + MAX_FAILURES);
        let round = LastRound { started: time(0), finished: time(60), tenants: 2, failures: 1 };
        status.finish_round(round);
        let last = "last round from 1970-01-01T00:00:00Z to 1970-01-01T00:01:00Z: 2 tenants, 1 failures";
        assert!(status.text().contains(last));
    }
}
