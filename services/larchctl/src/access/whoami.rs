//! `larchctl whoami`: shows how the server sees the caller.

use clap::Args;
use larch_client::ClientError;
use larch_routes::keys::Caller;
use larch_types::ByteSize;

use super::describe_grant;
use crate::connect::ConnectArgs;
use crate::failure::Failure;
use crate::process::block_on;
use crate::report::{Report, ReportArgs};

/// Show the name and the grants of your key, token or certificate
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  larchctl whoami
  larchctl whoami --profile prod -o json")]
pub(crate) struct WhoamiArgs {
    #[command(flatten)]
    report: ReportArgs,
    #[command(flatten)]
    server: ConnectArgs,
}

impl WhoamiArgs {
    pub(crate) fn run(self) -> Result<(), Failure> {
        block_on(async {
            let answer = self.server.connect()?.whoami().await?;
            let json = serde_json::from_str(answer.text()).map_err(ClientError::from)?;
            Report { text: describe(answer.decode()?), json, is_good: true }.print(self.report)
        })
    }
}

fn describe(caller: Caller) -> String {
    let mut lines =
        vec![("name", caller.name), ("credential", format!("{} {}", caller.credential, caller.id))];
    lines.extend(caller.expires.map(|time| ("expires", time)));
    if let Some(groups) = caller.groups.filter(|groups| !groups.is_empty()) {
        lines.push(("groups", groups.join(", ")));
    }
    if caller.grants.is_empty() {
        lines.push(("grant", "none".to_owned()));
    }
    lines.extend(caller.grants.iter().map(|grant| ("grant", describe_grant(grant))));
    let size = |bytes| ByteSize::bytes(bytes).to_iec();
    lines.extend(caller.daily_scanned_bytes.map(|bytes| ("daily budget", size(bytes))));
    lines.extend(caller.scanned_bytes_today.map(|bytes| ("scanned today", size(bytes))));
    Vec::from_iter(lines.iter().map(|(label, value)| format!("{label:15}{value}"))).join("\n")
}
