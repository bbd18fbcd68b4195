//! The command `retention plan`: tells for each day when its rows expire, and why expired ones are still there.

use std::fmt::Write;
use std::time::Duration;

use clap::Subcommand;
use larch_launch::Tool;
use larch_store::{DayView, PartitionListing, list_partition, partitions_of};
use larch_types::{Span, TenantId, Timestamp};
use serde_json::{Value, json};

use super::access::{choose_tenants, store_help};
use crate::failure::Failure;
use crate::report::{Report, ReportArgs};

const EXAMPLES: &str = "  larchctl retention plan -config.file=larch.yaml
  larchctl retention plan -config.file=larch.yaml --tenant team";

/// Show when stored lines expire
#[derive(Debug, Subcommand)]
pub(crate) enum RetentionCommand {
    /// Show for each day when its lines expire, and why expired ones are still there
    #[command(after_help = store_help(EXAMPLES))]
    Plan {
        /// Only this tenant. Can be repeated [default: all]
        #[arg(long, value_name = "ID")]
        tenant: Vec<TenantId>,
        #[command(flatten)]
        report: ReportArgs,
    },
}

/// Rows of one day.
#[derive(Debug, Default)]
struct DayPlan {
    segments: u64,
    rows: u64,
    bytes: u64,
    /// Segments that the next compaction removes, because all of their rows have expired.
    expired: u64,
    /// The next time at which all rows of a segment, or of some of its streams, have expired.
    next: Option<Timestamp>,
    /// Objects that are not in the catalog any more and wait for their deletion.
    waiting: u64,
    waiting_bytes: u64,
}

impl RetentionCommand {
    pub(super) async fn run(self, tool: &Tool) -> Result<(), Failure> {
        let Self::Plan { tenant, report } = self;
        plan(tool, &choose_tenants(tool, &tenant).await?).await?.print(report)
    }
}

async fn plan(tool: &Tool, tenants: &[TenantId]) -> Result<Report, Failure> {
    let mut text = String::new();
    let mut all = Vec::new();
    let now = tool.env.clock.now();
    for tenant in tenants {
        let periods = periods(tool, tenant).map_err(Failure::Usage)?;
        // Writing to a string does not fail.
        writeln!(text, "{tenant}: {}", describe_periods(tool, &periods)).unwrap_or_default();
        let mut days = Vec::new();
        for partition in partitions_of(&tool.store, tenant).await? {
            let found = list_partition(&tool.store, tenant, partition).await?;
            let view = tool.catalog.view(tenant, partition, Duration::ZERO).await?;
            let day = plan_day(&found, &view, &periods, now);
            let name = partition.to_string();
            writeln!(text, "  {name}: {}", describe(&day, now)).unwrap_or_default();
            days.push(as_json(&name, &day));
        }
        let periods: Vec<String> = periods.iter().map(|period| period.to_prometheus()).collect();
        all.push(json!({ "tenant": tenant.as_str(), "periods": periods, "days": days }));
    }
    Ok(Report { text, json: all.into(), is_good: true })
}

/// The retention periods of a tenant, shortest first. Empty if nothing expires; zero stands for streams that are kept
/// forever.
fn periods(tool: &Tool, tenant: &TenantId) -> Result<Vec<Span>, String> {
    let retention = tool.limits.retention(tenant).map_err(|error| format!("{tenant}: {error}"))?;
    let mut periods: Vec<Span> = retention.iter().flat_map(|retention| retention.periods()).collect();
    periods.sort_unstable();
    periods.dedup();
    Ok(periods)
}

fn describe_periods(tool: &Tool, periods: &[Span]) -> String {
    if !tool.limits.is_retention_enabled() {
        return "nothing expires, because compactor.retention_enabled is not true".to_owned();
    }
    let name = |period: &Span| match period.is_zero() {
        true => "forever".to_owned(),
        false => period.to_prometheus(),
    };
    match periods {
        [] => "kept forever".to_owned(),
        periods => format!("kept for {}", periods.iter().map(name).collect::<Vec<_>>().join(" or ")),
    }
}

fn plan_day(found: &PartitionListing, view: &DayView, periods: &[Span], now: Timestamp) -> DayPlan {
    let mut day = DayPlan::default();
    let finite = || periods.iter().filter(|period| !period.is_zero());
    for entry in view.segments() {
        day.segments += 1;
        day.rows += entry.rows;
        day.bytes += entry.object_bytes;
        // All rows have expired if even the longest period has passed.
        let all = finite().max().filter(|_| finite().count() == periods.len());
        day.expired += u64::from(all.is_some_and(|longest| entry.last.plus(*longest) < now));
        let next = finite().map(|period| entry.last.plus(*period)).filter(|expiry| *expiry >= now).min();
        day.next = [day.next, next].into_iter().flatten().min();
    }
    for (id, info) in &found.segments {
        if view.sets().live_entry(*id).is_none() {
            day.waiting += 1;
            day.waiting_bytes += info.size;
        }
    }
    day
}

fn describe(day: &DayPlan, now: Timestamp) -> String {
    let DayPlan { segments, rows, bytes, expired, next, waiting, waiting_bytes } = day;
    let mut text = format!("{segments} segments, {rows} rows, {bytes} bytes");
    // Writing to a string does not fail.
    if *expired > 0 {
        write!(text, "; {expired} segments have expired, and the next compaction removes them")
            .unwrap_or_default();
    }
    if let Some(next) = next {
        let hours = next.since(now).nanos() / 3_600_000_000_000;
        write!(text, "; more expires at {next}, in {hours} h").unwrap_or_default();
    }
    if *waiting > 0 {
        let objects = format!("{waiting} replaced or unannounced objects with {waiting_bytes} bytes");
        write!(text, "; {objects} are deleted when they are one to two days old").unwrap_or_default();
    }
    text
}

fn as_json(name: &str, day: &DayPlan) -> Value {
    json!({
        "partition": name,
        "segments": day.segments,
        "rows": day.rows,
        "bytes": day.bytes,
        "expired_segments": day.expired,
        "next_expiry": day.next.map(|next| next.to_string()),
        "waiting_objects": day.waiting,
        "waiting_bytes": day.waiting_bytes,
    })
}
