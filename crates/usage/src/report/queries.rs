//! Finds the queries that have scanned most.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use larch_api::Form;
use larch_role::{QueryCost, QueryName, TenantUsage};
use larch_types::{Day, quoted};
use serde::Serialize;

use super::error::ReportError;
use super::read::Report;

const DEFAULT_LIMIT: usize = 20;
/// As many as a day keeps of one tenant.
const MAX_LIMIT: usize = 100;
/// As many as a day keeps of all tenants. Beyond it, the cheaper half is forgotten.
const MAX_CANDIDATES: usize = 10_000;

pub(crate) struct CostliestQueries {
    limit: usize,
    /// By tenant and name.
    candidates: BTreeMap<(String, QueryName), QueryCost>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Row {
    tenant: String,
    query: String,
    key: String,
    runs: u64,
    scanned_bytes: u64,
    seconds: f64,
}

#[derive(Serialize)]
struct Body {
    queries: Vec<Row>,
}

impl Report for CostliestQueries {
    fn new(form: &Form) -> Result<Self, ReportError> {
        let limit = match form.get("limit") {
            "" => DEFAULT_LIMIT,
            text => text.parse().ok().filter(|limit| (1..=MAX_LIMIT).contains(limit)).ok_or_else(|| {
                ReportError::Parameter(format!("limit must be from 1 to {MAX_LIMIT}, not {}", quoted(text)))
            })?,
        };
        Ok(Self { limit, candidates: BTreeMap::new() })
    }

    fn add(&mut self, _: Day, tenant: &str, usage: &TenantUsage) -> Result<(), ReportError> {
        for (name, cost) in &usage.queries {
            self.candidates.entry((tenant.to_owned(), name.clone())).or_default().add(*cost);
        }
        if self.candidates.len() > MAX_CANDIDATES {
            self.candidates = self.take_costliest(MAX_CANDIDATES / 2).into_iter().collect();
        }
        Ok(())
    }

    fn finish(mut self) -> impl Serialize {
        let mut queries = Vec::new();
        for ((tenant, name), cost) in self.take_costliest(self.limit) {
            let query = name.text;
            let key = name.key;
            let seconds = cost.millis as f64 / 1000.0;
            queries.push(Row { tenant, query, key, runs: cost.runs, scanned_bytes: cost.bytes, seconds });
        }
        Body { queries }
    }
}

impl CostliestQueries {
    /// Removes all candidates, and returns the first `count`.
    fn take_costliest(&mut self, count: usize) -> Vec<((String, QueryName), QueryCost)> {
        let mut all = Vec::from_iter(std::mem::take(&mut self.candidates));
        all.sort_by_key(|(_, cost)| Reverse(cost.bytes));
        all.truncate(count);
        all
    }
}
