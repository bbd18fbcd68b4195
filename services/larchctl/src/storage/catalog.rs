//! `catalog show` lists the segments that queries read, and `catalog rebuild` adds those that the catalog has lost.

use std::fmt::Write;

use clap::{Args, Subcommand};
use larch_launch::Tool;
use larch_store::{CatalogError, CatalogSets, Finding, RebuildTotals, partitions_of, rebuild_tenant};
use larch_types::{Span, TenantId};
use serde_json::{Value, json};

use super::access::{TenantArgs, store_help, with_causes};
use super::findings::{REPAIR_ADVICE, as_json, as_lines};
use super::pins::{Pins, report_interruption};
use crate::failure::Failure;
use crate::report::{Report, ReportArgs};

/// Lifetime of the pin of a rebuild, which reads one tenant.
const REBUILD_PIN: Span = Span::from_days(1);

const SHOW_EXAMPLES: &str = "  larchctl catalog show -config.file=larch.yaml --tenant team";

const REBUILD_EXAMPLES: &str = "  larchctl catalog rebuild -config.file=larch.yaml --dry-run
  larchctl catalog rebuild -config.file=larch.yaml --tenant team";

/// Show or rebuild the catalog of segments
#[derive(Debug, Subcommand)]
pub(crate) enum CatalogCommand {
    /// List the segments of each day, and exit with 1 if a day is unreadable
    #[command(after_help = store_help(SHOW_EXAMPLES))]
    Show(CatalogArgs),
    /// Restore the segments that are missing from the catalog
    ///
    /// It never gives up lines. It also verifies all segments, and exits with 1 if something needs `larchctl repair`.
    #[command(after_help = store_help(REBUILD_EXAMPLES))]
    Rebuild {
        /// Only show what would change
        #[arg(long)]
        dry_run: bool,
        #[command(flatten)]
        arguments: CatalogArgs,
    },
}

#[derive(Debug, Args)]
pub(crate) struct CatalogArgs {
    #[command(flatten)]
    tenants: TenantArgs,
    #[command(flatten)]
    report: ReportArgs,
}

impl CatalogCommand {
    pub(super) async fn run(self, tool: &Tool) -> Result<(), Failure> {
        let (Self::Show(arguments) | Self::Rebuild { arguments, .. }) = &self;
        let tenants = arguments.tenants.choose(tool).await?;
        let report = match self {
            Self::Show(_) => show(tool, &tenants).await?,
            Self::Rebuild { dry_run, .. } => rebuild(tool, &tenants, !dry_run).await?,
        };
        report.print(arguments.report)
    }
}

async fn show(tool: &Tool, tenants: &[TenantId]) -> Result<Report, Failure> {
    let mut text = String::new();
    let mut all = Vec::new();
    let mut is_good = true;
    for tenant in tenants {
        for partition in partitions_of(&tool.store, tenant).await? {
            let view = match tool.catalog.view(tenant, partition, std::time::Duration::ZERO).await {
                Ok(view) => view,
                // Continue with the other days.
                Err(error @ (CatalogError::Corrupt { .. } | CatalogError::TooMany { .. })) => {
                    is_good = false;
                    all.push(show_unreadable(
                        tenant,
                        &partition.to_string(),
                        &with_causes(&error),
                        &mut text,
                    ));
                    continue;
                }
                Err(error) => return Err(error.into()),
            };
            all.push(show_partition(tenant, &partition.to_string(), view.sets(), view.unfolded, &mut text));
        }
    }
    Ok(Report { text, json: all.into(), is_good })
}

fn show_unreadable(tenant: &TenantId, partition: &str, why: &str, text: &mut String) -> Value {
    // Writing to a string does not fail.
    writeln!(text, "{tenant} {partition}: unreadable: {why}").unwrap_or_default();
    json!({ "tenant": tenant.as_str(), "partition": partition, "unreadable": why, "segments": [] })
}

fn show_partition(
    tenant: &TenantId,
    partition: &str,
    sets: &CatalogSets,
    unfolded: usize,
    text: &mut String,
) -> Value {
    let mut rows = 0;
    let mut bytes = 0;
    let mut segments = Vec::new();
    for entry in sets.live() {
        rows += entry.rows;
        bytes += entry.object_bytes;
        segments.push(json!({
            "segment": entry.id.to_string(),
            "uploader": entry.uploader.to_string(),
            "first_time": entry.first.to_string(),
            "last_time": entry.last.to_string(),
            "rows": entry.rows,
            "raw_bytes": entry.raw_bytes,
            "bytes": entry.object_bytes,
            "carried": entry.embedded.is_some(),
        }));
    }
    let removed: usize = sets.removals().values().map(|removal| removal.inputs.len()).sum();
    let line = format!(
        "{tenant} {partition}: {} live segments of {rows} rows in {bytes} bytes, {removed} removed, {unfolded} facts without \
         a snapshot",
        segments.len()
    );
    // Writing to a string does not fail.
    writeln!(text, "{line}").unwrap_or_default();
    for entry in sets.live() {
        let place = if entry.embedded.is_some() { ", embedded in the catalog" } else { "" };
        writeln!(
            text,
            "  {} {} to {} {} rows {} bytes{place}",
            entry.id, entry.first, entry.last, entry.rows, entry.object_bytes
        )
        .unwrap_or_default();
    }
    json!({
        "tenant": tenant.as_str(),
        "partition": partition,
        "removed": removed,
        "facts_without_a_snapshot": unfolded,
        "segments": segments,
    })
}

async fn rebuild(tool: &Tool, tenants: &[TenantId], writes: bool) -> Result<Report, Failure> {
    let mut pins = Pins::new(tool)?;
    let mut findings = Vec::new();
    let mut sum = RebuildTotals::default();
    for tenant in tenants {
        let mut report = |finding: Finding| findings.push(finding);
        let work = rebuild_tenant(&tool.store, &tool.catalog, &tool.env, tenant, writes, &mut report);
        let rebuilt = pins.hold(tenant, writes.then_some(REBUILD_PIN), Box::pin(work)).await;
        let rebuilt = rebuilt?.ok_or_else(report_interruption)?;
        sum.added += rebuilt.added;
        sum.replaced += rebuilt.replaced;
        sum.rows += rebuilt.rows;
        sum.set_aside += rebuilt.set_aside;
    }
    let is_good = !findings.iter().any(|finding| finding.problem.is_damage());
    let RebuildTotals { added, replaced, rows, set_aside } = sum;
    let would = if writes { "were" } else { "would be" };
    let mut text = as_lines(&findings);
    text += &format!("{added} segments with {rows} rows {would} restored and replace {replaced} others");
    if set_aside > 0 {
        text += &format!("; {set_aside} damaged catalog objects {would} set aside");
    }
    if !is_good && writes {
        text += REPAIR_ADVICE;
    }
    let json = json!({
        "added": added, "replaced": replaced, "rows": rows, "set_aside": set_aside, "findings": as_json(&findings),
    });
    Ok(Report { text, json, is_good })
}
