//! Finds the queries that have scanned most.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use larch_api::Form;
use larch_role::{QueryCost, QueryName, TenantUsage};
use larch_routes::usage::{COSTLIEST, CostlyQueries, CostlyQuery};
use larch_types::{Day, quoted};

use super::error::ReportError;
use super::read::Report;

/// As many as a day keeps of all tenants. Beyond it, the cheaper half is forgotten.
const MAX_CANDIDATES: usize = 10_000;

pub(crate) struct CostliestQueries {
    limit: usize,
    /// By tenant and name.
    candidates: BTreeMap<(String, QueryName), QueryCost>,
}

impl Report for CostliestQueries {
    type Body = CostlyQueries;

    fn new(form: &Form) -> Result<Self, ReportError> {
        let limit = form.count("limit", COSTLIEST).map_err(|_| {
            ReportError::Parameter(format!(
                "limit must be from 1 to {}, not {}",
                COSTLIEST.max,
                quoted(form.get("limit"))
            ))
        })? as usize;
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

    fn finish(mut self) -> CostlyQueries {
        let mut queries = Vec::new();
        for ((tenant, name), cost) in self.take_costliest(self.limit) {
            let query = name.text;
            let key = name.key;
            let seconds = cost.millis as f64 / 1000.0;
            queries.push(CostlyQuery {
                tenant,
                query,
                key,
                runs: cost.runs,
                scanned_bytes: cost.bytes,
                seconds,
            });
        }
        CostlyQueries { queries }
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
