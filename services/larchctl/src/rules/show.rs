//! `rules list` and `rules get`.

use clap::Args;
use larch_rules::write_file;
use serde_json::Value;

use super::server::fetch_named;
use crate::connect::ConnectArgs;
use crate::failure::Failure;
use crate::terminal::{Cell, Out, OutputArgs, Table, note, print};

const NO_RULES: &str = "The server has no rules for this tenant.";

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  larchctl rules list
  larchctl rules list shop -o jsonl")]
pub(crate) struct ListArgs {
    /// Lists only this namespace
    namespace: Option<String>,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    server: ConnectArgs,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  larchctl rules get shop checkout
  larchctl rules get > all-rules.yaml     # `rules sync` reads this file")]
pub(crate) struct GetArgs {
    /// Prints only this namespace
    namespace: Option<String>,
    /// Prints only this group
    group: Option<String>,
    #[command(flatten)]
    server: ConnectArgs,
}

impl ListArgs {
    pub(super) async fn run(self) -> Result<(), Failure> {
        let namespaces = fetch_named(&self.server.connect()?, self.namespace.as_deref(), None).await?;
        if namespaces.is_empty() {
            note(NO_RULES);
        }
        let mut table = Table::new(&["namespace", "group", "interval", "alerts", "records"]);
        for (namespace, groups) in &namespaces {
            for group in groups {
                let interval = if group.interval.is_zero() {
                    Cell { text: "default".to_owned(), value: Value::Null }
                } else {
                    Cell::text(group.interval.to_prometheus())
                };
                let alerts = group.rules.iter().filter(|rule| rule.record.is_empty()).count();
                let [alerts, records] =
                    [alerts, group.rules.len() - alerts].map(|count| Cell::count(count as u64));
                table.add(vec![Cell::text(namespace), Cell::text(&group.name), interval, alerts, records]);
            }
        }
        table.write(&mut Out::new(self.output.color), self.output.format)
    }
}

impl GetArgs {
    pub(super) async fn run(self) -> Result<(), Failure> {
        let namespaces =
            fetch_named(&self.server.connect()?, self.namespace.as_deref(), self.group.as_deref()).await?;
        if namespaces.is_empty() {
            note(NO_RULES);
            return Ok(());
        }
        let documents =
            Vec::from_iter(namespaces.iter().map(|(namespace, groups)| write_file(namespace, groups)));
        print(documents.join("---\n").trim_end_matches('\n'))
    }
}
