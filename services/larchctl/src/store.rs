//! Commands that work on the object store: `catalog show`, `catalog rebuild`, `verify`, `repair`, `pins` and
//! `retention plan`.
//!
//! They read the same configuration as a server and can run while servers use the store.

use std::fmt::Write;

use larch_launch::{Tool, with_existing_store};
use larch_store::{
    CatalogError, CatalogSets, CheckTotals, Finding, ObjectError, RebuildTotals, check_tenant, partitions_of,
    rebuild_tenant,
};
use larch_types::{Span, TenantId};
use serde_json::{Value, json};

use crate::Failure;
use crate::pins::{self, INTERRUPTED, Pins};
use crate::repair::{self, RepairOptions};
use crate::report::{Report, as_lines, finding_as_json, with_causes};
use crate::tenants::choose_tenants;

/// Lifetime of the pin of a rebuild, which reads one tenant.
const REBUILD_PIN: Span = Span::from_days(1);

const REPAIR_ADVICE: &str = "\nRun `larchctl repair` for the damaged objects.";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Command {
    Show,
    Rebuild,
    Verify,
    Repair,
    ListPins,
    RemovePins,
    Retention,
}

/// Options of the command; all other arguments are settings.
struct Options {
    is_json: bool,
    /// False with `--dry-run`.
    writes: bool,
    /// None means all tenants.
    tenant: Option<TenantId>,
    repair: RepairOptions,
}

pub(crate) fn run(command: Command, arguments: &[&str]) -> Result<String, Failure> {
    let (options, settings) = parse(command, arguments)?;
    let result = with_existing_store(&settings, |tool| async move {
        if let Some(word) = tool.words.first()
            && !matches!(command, Command::Repair | Command::RemovePins | Command::Retention)
        {
            return Err(format!("unexpected argument: {word}"));
        }
        let mut tenants = choose_tenants(&tool.catalog, options.tenant.as_ref()).await?;
        if command == Command::Retention && !tool.words.is_empty() {
            tenants.retain(|_| options.tenant.is_some());
            for word in &tool.words {
                let named: TenantId = word.parse().map_err(|error| format!("{error}"))?;
                tenants.extend(choose_tenants(&tool.catalog, Some(&named)).await?);
            }
        }
        let failed = |error: ObjectError| with_causes(&error);
        match command {
            Command::Show => show(&tool, &tenants, options.is_json).await.map_err(failed),
            Command::Verify => verify(&tool, &tenants, options.is_json).await.map_err(failed),
            Command::Rebuild => rebuild(&tool, &tenants, &options).await,
            Command::Repair => repair::run(&tool, &tenants, &options.repair, options.is_json).await,
            Command::ListPins => pins::list(&tool, &tenants, options.is_json).await.map_err(failed),
            Command::RemovePins => pins::remove(&tool).await,
            Command::Retention => crate::retention::plan(&tool, &tenants, options.is_json).await,
        }
    });
    match result.map_err(Failure::Command)? {
        Report { text, is_good: true } => Ok(text),
        Report { text, is_good: false } => Err(Failure::Problems(text)),
    }
}

fn parse(command: Command, arguments: &[&str]) -> Result<(Options, Vec<String>), Failure> {
    let mut options =
        Options { is_json: false, writes: true, tenant: None, repair: RepairOptions::default() };
    let mut settings = Vec::new();
    let mut rest = arguments.iter();
    while let Some(argument) = rest.next() {
        match *argument {
            "--json" => options.is_json = true,
            "--dry-run" if command == Command::Rebuild => options.writes = false,
            "--accept-loss" if command == Command::Repair => options.repair.accepts_loss = true,
            "--backup" if command == Command::Repair => {
                options.repair.archives.push((*rest.next().ok_or(Failure::Usage)?).to_owned());
            }
            "--tenant" => {
                let tenant = rest.next().ok_or(Failure::Usage)?;
                let tenant = tenant.parse().map_err(|error| Failure::Command(format!("{error}")))?;
                options.tenant = Some(tenant);
            }
            other => settings.push(other.to_owned()),
        }
    }
    Ok((options, settings))
}

async fn show(tool: &Tool, tenants: &[TenantId], is_json: bool) -> Result<Report, ObjectError> {
    let (mut text, mut all, mut is_good) = (String::new(), Vec::new(), true);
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
    text.truncate(text.trim_end().len());
    let text = if is_json { format!("{:#}", Value::from(all)) } else { text };
    Ok(Report { text, is_good })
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
    let (mut rows, mut bytes, mut segments) = (0, 0, Vec::new());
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

async fn verify(tool: &Tool, tenants: &[TenantId], is_json: bool) -> Result<Report, ObjectError> {
    let (mut findings, mut sum) = (Vec::new(), CheckTotals::default());
    for tenant in tenants {
        let mut report = |finding: Finding| findings.push(finding);
        let checked = check_tenant(&tool.store, &tool.catalog, tenant, &mut report).await?;
        sum.facts += checked.facts;
        sum.segments += checked.segments;
        sum.rows += checked.rows;
        sum.bytes += checked.bytes;
    }
    let damaged = findings.iter().filter(|finding| finding.problem.is_damage()).count();
    let text = if is_json {
        let findings: Vec<Value> = findings.iter().map(finding_as_json).collect();
        format!(
            "{:#}",
            json!({
                "facts": sum.facts, "segments": sum.segments, "rows": sum.rows, "bytes": sum.bytes,
                "findings": findings,
            })
        )
    } else {
        let mut text = as_lines(&findings);
        text += &format!(
            "{} segments of {} rows in {} bytes and {} facts are good; {damaged} objects are damaged, {} are orphans",
            sum.segments,
            sum.rows,
            sum.bytes,
            sum.facts,
            findings.len() - damaged
        );
        if damaged > 0 {
            text += REPAIR_ADVICE;
        }
        text
    };
    Ok(Report { text, is_good: damaged == 0 })
}

async fn rebuild(tool: &Tool, tenants: &[TenantId], options: &Options) -> Result<Report, String> {
    let mut pins = Pins::new(tool)?;
    let mut findings = Vec::new();
    let mut sum = RebuildTotals::default();
    for tenant in tenants {
        let mut report = |finding: Finding| findings.push(finding);
        let work = rebuild_tenant(&tool.store, &tool.catalog, &tool.env, tenant, options.writes, &mut report);
        let rebuilt = pins.hold(tenant, options.writes.then_some(REBUILD_PIN), Box::pin(work)).await;
        let rebuilt = rebuilt.map_err(|error| with_causes(&error))?.ok_or(INTERRUPTED)?;
        sum.added += rebuilt.added;
        sum.replaced += rebuilt.replaced;
        sum.rows += rebuilt.rows;
        sum.set_aside += rebuilt.set_aside;
    }
    let is_good = !findings.iter().any(|finding| finding.problem.is_damage());
    let text = if options.is_json {
        let findings: Vec<Value> = findings.iter().map(finding_as_json).collect();
        let RebuildTotals { added, replaced, rows, set_aside } = sum;
        let sums = json!({
            "added": added, "replaced": replaced, "rows": rows, "set_aside": set_aside, "findings": findings,
        });
        format!("{sums:#}")
    } else {
        let would = if options.writes { "were" } else { "would be" };
        let mut text = as_lines(&findings);
        text += &format!(
            "{} segments with {} rows {would} restored and replace {} others",
            sum.added, sum.rows, sum.replaced
        );
        if sum.set_aside > 0 {
            text += &format!("; {} damaged catalog objects {would} set aside", sum.set_aside);
        }
        if !is_good && options.writes {
            text += REPAIR_ADVICE;
        }
        text
    };
    Ok(Report { text, is_good })
}
