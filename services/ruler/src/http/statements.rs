//! Finds mistakes in the SQL of a new group. Only the engine can parse it, so each statement runs once.

use std::time::Duration;

use larch_rules::{InvalidRows, Rule, RuleBudget, RuleGroup, RuleKind};
use larch_types::{ErrorKind, TenantId, Timestamp};
use tracing::warn;

use super::answers::Refusal;
use crate::query::QueryOrigin;
use crate::ruler::Ruler;
use crate::table::{TableError, read_table};

/// The `now()` of these runs is the start of the year 2000, so that they find no lines to read.
const TIME: Timestamp = Timestamp::from_secs(946_684_800);

/// For all statements of a group, as much as for its other checks.
const MAX_TIME: Duration = Duration::from_secs(10);

/// Accepts statements that cannot be run now, because rules must be editable during an outage. Their evaluations show
/// any mistake.
pub(super) async fn check_statements(
    ruler: &Ruler,
    tenant: &TenantId,
    group: &RuleGroup,
) -> Result<(), Refusal> {
    let checks = async {
        for rule in group.rules.iter().filter(|rule| !rule.sql.is_empty()) {
            match find_mistake(ruler, tenant, group, rule).await {
                Ok(None) => {}
                Ok(Some(mistake)) => return Ok(Some((rule.name(), mistake))),
                Err(error) => return Err(error),
            }
        }
        Ok(None)
    };
    let checked = tokio::time::timeout(MAX_TIME, checks).await;
    match checked.unwrap_or_else(|_| Err(format!("they take longer than {MAX_TIME:?}"))) {
        Ok(None) => Ok(()),
        Ok(Some((name, mistake))) => Err(Refusal::invalid(format!(
            "cannot run the sql of '{name}' in group '{}': {mistake}",
            group.name
        ))),
        Err(error) => {
            warn!(
                tenant = tenant.as_str(),
                group = group.name,
                error,
                "cannot check the statements of rules"
            );
            Ok(())
        }
    }
}

/// Fails if it is unknown whether the statement has a mistake.
async fn find_mistake(
    ruler: &Ruler,
    tenant: &TenantId,
    group: &RuleGroup,
    rule: &Rule,
) -> Result<Option<String>, String> {
    let kind = RuleKind::of(rule);
    let origin = QueryOrigin { tenant, sources: &group.source_tenants, rule: rule.name(), kind };
    let _turn = ruler.query_slots.turn(tenant).await;
    let json = match ruler.queries.sql(origin, &rule.sql, TIME).await {
        Ok(json) => json,
        Err(error) if error.kind() == ErrorKind::Invalid => return Ok(Some(error.to_string())),
        Err(error) => return Err(error.to_string()),
    };
    let memory = ruler.requests.memory.of(tenant);
    let read = ruler.requests.workers.run(tenant, move |is_stopped| {
        read_table(&json, kind, &mut RuleBudget::new(memory, is_stopped)).map(drop)
    });
    match read.await.map_err(|error| error.to_string())? {
        Ok(()) => Ok(None),
        Err(error @ (TableError::Json(_) | TableError::Rows(InvalidRows::OverBudget(_)))) => {
            Err(error.to_string())
        }
        Err(mistake) => Ok(Some(mistake.to_string())),
    }
}
