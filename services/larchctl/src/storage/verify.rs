//! `verify`: reads all stored data and lists the damaged objects.

use clap::Args;
use larch_launch::Tool;
use larch_store::{CheckTotals, Finding, check_tenant};
use larch_usage::check_usage;
use serde_json::json;

use super::access::{TenantArgs, store_help};
use super::findings::{REPAIR_ADVICE, as_json, as_lines};
use crate::failure::Failure;
use crate::report::{Report, ReportArgs};

const EXAMPLES: &str = "  larchctl verify -config.file=larch.yaml
  larchctl verify -config.file=larch.yaml --tenant team -o json";

/// Read all stored data, and list damaged objects
///
/// It changes nothing, and exits with 1 if an object is corrupt or missing.
#[derive(Debug, Args)]
#[command(after_help = store_help(EXAMPLES))]
pub(crate) struct VerifyArgs {
    #[command(flatten)]
    tenants: TenantArgs,
    #[command(flatten)]
    report: ReportArgs,
}

impl VerifyArgs {
    pub(super) async fn run(self, tool: &Tool) -> Result<(), Failure> {
        let mut findings = Vec::new();
        let mut sum = CheckTotals::default();
        for tenant in &self.tenants.choose(tool).await? {
            let mut report = |finding: Finding| findings.push(finding);
            let checked = check_tenant(&tool.store, &tool.catalog, tenant, &mut report).await?;
            sum.facts += checked.facts;
            sum.segments += checked.segments;
            sum.rows += checked.rows;
            sum.bytes += checked.bytes;
        }
        let needs_repair = findings.iter().any(|finding| finding.problem.is_damage());
        if self.tenants.tenant.is_none() {
            findings.extend(check_usage(&tool.env, &tool.store).await?);
        }
        let CheckTotals { facts, segments, rows, bytes, .. } = sum;
        let damaged = findings.iter().filter(|finding| finding.problem.is_damage()).count();
        let mut text = as_lines(&findings);
        text += &format!(
            "{segments} segments of {rows} rows in {bytes} bytes and {facts} facts are good; {damaged} objects are \
             damaged, {} are orphans",
            findings.len() - damaged
        );
        if needs_repair {
            text += REPAIR_ADVICE;
        }
        let json = json!({
            "facts": facts, "segments": segments, "rows": rows, "bytes": bytes, "findings": as_json(&findings),
        });
        Report { text, json, is_good: damaged == 0 }.print(self.report)
    }
}
