//! `audit`: verifies and prints the audit log in the store.

use clap::{Args, Subcommand};
use larch_access::{AuditFinding, AuditReport, AuditVerifier, OpenChain, read_audit_day};
use larch_launch::Tool;
use larch_store::{Folder, ObjectError};
use larch_types::Day;
use serde_json::json;

use super::access::store_help;
use crate::failure::Failure;
use crate::report::{Report, ReportArgs};
use crate::terminal::{ColorArgs, Out, note};
use crate::times::RangeArgs;

const VERIFY_EXAMPLES: &str = "  larchctl audit verify -config.file=larch.yaml
  larchctl audit verify -access.file=access.yaml -o json";

const SHOW_EXAMPLES: &str = r#"  larchctl audit show -config.file=larch.yaml
  larchctl audit show -config.file=larch.yaml --since 7d | jq 'select(.decision == "denied")'"#;

const NO_RECORDS: &str = "the store has no audit log: check the configuration. A process with access.file uploads its \
                          first record within seconds";

/// Verify and print the audit log
#[derive(Debug, Subcommand)]
pub(crate) enum AuditCommand {
    Verify(VerifyArgs),
    Show(ShowArgs),
}

/// Find changed, inserted, reordered and missing records of all processes
///
/// It needs the access file, changes nothing, and exits with 1 if it finds any, or no records at all.
#[derive(Debug, Args)]
#[command(after_help = store_help(VERIFY_EXAMPLES))]
pub(crate) struct VerifyArgs {
    #[command(flatten)]
    report: ReportArgs,
}

/// Print the records of all processes as JSON lines, oldest first
///
/// It does not verify them. A record takes up to a minute to reach the store, and a summary two.
#[derive(Debug, Args)]
#[command(after_help = store_help(SHOW_EXAMPLES))]
pub(crate) struct ShowArgs {
    #[command(flatten)]
    color: ColorArgs,
    #[command(flatten)]
    range: RangeArgs,
}

impl AuditCommand {
    pub(super) async fn run(self, tool: &Tool) -> Result<(), Failure> {
        match self {
            Self::Verify(command) => Box::pin(command.run(tool)).await,
            Self::Show(command) => Box::pin(command.run(tool)).await,
        }
    }
}

impl VerifyArgs {
    async fn run(self, tool: &Tool) -> Result<(), Failure> {
        if tool.access_file.is_empty() {
            let text = "the secret in the access file verifies the records: add -access.file=FILE";
            return Err(Failure::Usage(text.to_owned()));
        }
        let report = AuditVerifier::new(&tool.access_file)
            .map_err(|error| Failure::Usage(error.to_string()))?
            .verify(&tool.store)
            .await?;
        // A log that was deleted completely must not look intact.
        if report.records == 0 && report.findings.is_empty() {
            return Err(Failure::Command(NO_RECORDS.to_owned()));
        }
        Report { text: describe(&report), json: json!(report), is_good: report.findings.is_empty() }
            .print(self.report)
    }
}

impl ShowArgs {
    async fn run(self, tool: &Tool) -> Result<(), Failure> {
        let range = self.range.resolve()?;
        let mut out = Out::new(self.color);
        let days = tool.store.folders(&Folder::access(&["audit"])).await.map_err(ObjectError::from)?;
        if days.is_empty() {
            note(NO_RECORDS);
        }
        // A request is recorded when it ends, which may be on the next day.
        let wanted = range.start.day()..=range.end.day().next();
        for day in days.iter().filter_map(|name| name.parse::<Day>().ok()).filter(|day| wanted.contains(day))
        {
            for line in read_audit_day(&tool.store, day, range.start..range.end).await? {
                out.exact_line(&line)?;
            }
            out.flush()?;
        }
        Ok(())
    }
}

fn describe(report: &AuditReport) -> String {
    let AuditReport { records, chains, dropped, kept_from, open_chains, findings } = report;
    let mut lines = Vec::new();
    for OpenChain { chain, process, time } in open_chains {
        lines.push(format!(
            "{:9} chain {chain}: {process} runs or has crashed; its last record is of {time}",
            "open"
        ));
    }
    for AuditFinding { problem, object, line, what, .. } in findings {
        let line = line.map(|line| format!(":{line}")).unwrap_or_default();
        lines.push(format!("{problem:9} {object}{line}: {what}"));
    }
    if let Some(day) = kept_from {
        lines.push(format!("Retention has deleted the records before the day {day}."));
    }
    if *dropped > 0 {
        lines.push(format!("Processes have dropped {dropped} records that they could not write."));
    }
    lines.push(format!("{records} records in {chains} chains are intact; {} problems", findings.len()));
    lines.join("\n")
}
