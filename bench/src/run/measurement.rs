//! The runs of one query on one server, and whether their answers were right.

use std::ops::RangeInclusive;

use prost::bytes::Bytes;

use super::check::{check, check_peer};
use super::dataset::Case;
use super::expected::quantile;
use super::query::Kind;
use super::target::{Answer, Target};

/// From best to worst.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Correctness {
    #[default]
    Right,
    /// The peer has answered, but its result cannot be compared.
    Unchecked,
    /// The peer has another total. It searches words where Larch searches substrings.
    Differs(String),
    /// The endpoint is turned off by default.
    NotAnswered,
    Wrong(String),
}

#[derive(Default)]
pub(super) struct Measurement {
    /// Name of the server.
    pub(super) system: &'static str,
    pub(super) millis: Vec<f64>,
    pub(super) cpu_millis: Vec<f64>,
    pub(super) peak_mib: f64,
    /// Requests to the object store in all runs.
    pub(super) requests: f64,
    pub(super) correctness: Correctness,
    pub(super) last_body: Bytes,
}

impl Measurement {
    pub(super) fn new(system: &'static str) -> Self {
        Self { system, ..Self::default() }
    }

    /// Checks an answer, and keeps the worst result. Only samples in `times` are compared.
    pub(super) fn judge(
        &mut self,
        target: Target,
        case: &Case,
        answer: &Answer,
        times: &RangeInclusive<u64>,
    ) {
        let Case { query, expected } = case;
        let correctness = match answer.success() {
            Err(_) if answer.status == 404 && query.kind == Kind::Patterns => Correctness::NotAnswered,
            Err(error) => Correctness::Wrong(error.to_string()),
            // The total of the peer says nothing about a part of the times.
            Ok(_) if target.is_peer && *times.start() > 0 => Correctness::Unchecked,
            Ok(body) if target.is_peer => match check_peer(query, expected, body) {
                Ok(true) => Correctness::Right,
                Ok(false) => Correctness::Unchecked,
                Err(error) => Correctness::Differs(error.to_string()),
            },
            Ok(body) => match check(query, expected, body, times) {
                Ok(()) => Correctness::Right,
                Err(error) => Correctness::Wrong(error.to_string()),
            },
        };
        self.correctness = self.correctness.clone().max(correctness);
        self.last_body = answer.body.clone();
    }

    /// The median in milliseconds. A failure has no time.
    pub(super) fn median(&self) -> Option<f64> {
        matches!(self.correctness, Correctness::Right | Correctness::Unchecked | Correctness::Differs(_))
            .then(|| quantile(self.millis.clone(), 0.5))
    }
}
