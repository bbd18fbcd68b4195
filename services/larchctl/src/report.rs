//! The result of an operator's command, as text or JSON.

use clap::{Args, ValueEnum};
use serde_json::Value;

use crate::failure::Failure;
use crate::terminal::print;

#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct ReportArgs {
    /// Format of the result
    #[arg(short, long, value_enum, value_name = "FORMAT", default_value = "text")]
    output: ReportFormat,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum ReportFormat {
    /// For people
    Text,
    /// One JSON document
    Json,
    /// One JSON object per line
    Jsonl,
}

pub(crate) struct Report {
    pub(crate) text: String,
    pub(crate) json: Value,
    /// False makes the exit code 1.
    pub(crate) is_good: bool,
}

impl Report {
    pub(crate) fn print(self, ReportArgs { output }: ReportArgs) -> Result<(), Failure> {
        let text = match (output, self.json) {
            (ReportFormat::Text, _) => self.text.trim_end().to_owned(),
            (ReportFormat::Json, json) => format!("{json:#}"),
            (ReportFormat::Jsonl, Value::Array(items)) => {
                Vec::from_iter(items.iter().map(Value::to_string)).join("\n")
            }
            (ReportFormat::Jsonl, json) => json.to_string(),
        };
        let printed = if text.is_empty() { Ok(()) } else { print(&text) };
        match printed {
            // `verify | head` must not hide damage.
            Ok(()) | Err(Failure::BrokenPipe) if !self.is_good => Err(Failure::Problems(String::new())),
            other => other,
        }
    }
}
