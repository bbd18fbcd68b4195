//! `import loki`: copies the history of one tenant through Loki's query API, and verifies the copy.

mod copy;
mod deletes;
mod identity;
mod journal;
mod peer;
mod plan;
mod prediction;
mod tally;
mod target;

use std::cell::RefCell;
use std::path::PathBuf;

use clap::{ArgGroup, Args, Subcommand};
use larch_types::{Span, Timestamp};

use crate::connect::{ConnectArgs, SourceArgs};
use crate::failure::Failure;
use crate::process::{block_on, now};
use crate::terminal::{Progress, confirm, note, print};
use crate::times::{Range, RangeArgs};
use copy::Copier;
use deletes::Deletes;
use journal::Journal;
use peer::{Peer, Side};
use plan::Plan;
use target::TargetLimits;

/// Twelve retries take three minutes, which outlasts a restart of either server.
const RETRIES: u32 = 12;

const EXAMPLES: &str = "\
Examples:
  larchctl import loki --source http://loki:3100 --addr http://larch:3100 --since 30d
  larchctl import loki --source-profile loki --profile prod --from 2026-01-01 --to 2026-07-01 --yes
  larchctl import loki --source-profile loki --profile prod --since 7d --verify

Larch accepts imports if the tenant's limit import_rate_mb is above 0. After an interruption, run the same command again.";

#[derive(Debug, Subcommand)]
pub(crate) enum ImportCommand {
    /// Copies the lines of one tenant from Loki, and verifies them
    Loki(LokiArgs),
}

#[derive(Debug, Args)]
#[command(
    after_help = EXAMPLES,
    group(ArgGroup::new("start").required(true).args(["since", "from"])),
    mut_arg("since", |since| since.help("Length of the range, such as 30d")),
    mut_arg("addr", |addr| addr.help("Address of Larch [env: LARCH_ADDR] [default: http://localhost:3100]")),
    mut_arg("tenant", |tenant| tenant.help("Tenant in Larch [env: LARCH_TENANT]")),
)]
pub(crate) struct LokiArgs {
    /// Starts without asking
    #[arg(short, long)]
    yes: bool,
    /// Copies nothing, and compares all lines again. The next import copies those that are missing
    #[arg(long)]
    verify: bool,
    /// File that records the verified slices, so that an import can resume
    #[arg(long, value_name = "FILE", default_value = "larch-import.journal")]
    journal: PathBuf,
    #[command(flatten)]
    range: RangeArgs,
    #[command(flatten)]
    source: SourceArgs,
    #[command(flatten)]
    target: ConnectArgs,
}

impl ImportCommand {
    pub(crate) fn run(self) -> Result<(), Failure> {
        let Self::Loki(arguments) = self;
        block_on(arguments.import())
    }
}

impl LokiArgs {
    async fn import(self) -> Result<(), Failure> {
        let range = past_milliseconds(self.range.resolve()?)?;
        let [source, target] = self.source.resolve(&self.target, RETRIES)?;
        let source = Peer::new(Side::Loki, source)?;
        let target = Peer::new(Side::Larch, target)?;
        let limits = TargetLimits::read(&target).await?;
        limits.check_distinct(&source, &target).await?;
        if !self.verify {
            limits.check_enabled()?;
        }
        let retention = limits.retention()?;
        limits.check_range(range, &retention)?;

        let plan = Plan::make(&source, range).await?;
        // A wrong tenant looks the same, and must not pass for a verified copy.
        if plan.count_parts() == 0 {
            return Err(Failure::Command(format!(
                "{source} has no lines in this range: check the range, --source-tenant, and Loki's max_query_lookback"
            )));
        }
        let route = format!("from {source} to {target}");
        note(format_args!("{} {route}\n{plan}", if self.verify { "Compare" } else { "Copy" }));
        if !self.verify && !self.yes && !confirm("Start?")? {
            return Err(Failure::Command("nothing was copied".to_owned()));
        }
        let journal = RefCell::new(Journal::open(&self.journal, &route)?);
        let progress = Progress::new(plan.count_parts());
        let deletes = Deletes::read(&target, &progress, range).await?;
        let copier = Copier {
            source,
            target,
            retention,
            deletes,
            predictor: limits.predictor()?,
            only_compares: self.verify,
            journal,
            progress,
            tally: RefCell::default(),
        };
        let tally = copier.run(&plan).await?;
        let report = tally.report(self.verify);
        if tally.failed_slices > 0 { Err(Failure::Problems(report)) } else { print(&report) }
    }
}

/// Widens a range to whole milliseconds, which `count_over_time` needs. The future is cut off, because the journal
/// would record it as verified.
fn past_milliseconds(Range { start, end }: Range) -> Result<Range, Failure> {
    let end = end.min(now()).plus(Span::from_nanos(999_999));
    let [start, end] = [start, end].map(|time| Timestamp::from_millis(time.millis()));
    let range = Range { start, end };
    if range.is_empty() {
        Err(Failure::Usage("the range starts in the future".to_owned()))
    } else {
        Ok(range)
    }
}
