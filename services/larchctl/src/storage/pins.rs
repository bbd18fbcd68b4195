//! Pins tenants while a command reads them, and the commands `pins list` and `pins remove`.

use std::pin::pin;

use clap::Subcommand;
use futures_util::future::{Either, LocalBoxFuture, select};
use larch_launch::Tool;
use larch_runtime::Signals;
use larch_store::{ObjectError, list_pins, pin_expiry, unpin};
use larch_types::{Span, TenantId};
use serde_json::json;

use super::access::{TenantArgs, store_help, with_causes};
use crate::failure::Failure;
use crate::report::{Report, ReportArgs};
use crate::terminal::{note, print};

const LIST_EXAMPLES: &str = "  larchctl pins list -config.file=larch.yaml";

const REMOVE_EXAMPLES: &str =
    "  larchctl pins remove -config.file=larch.yaml team/pins/1783526400-01KWEZ4N00A3F8R2T6V9X1Y5ZB";

/// List or remove the pins that hold back the deletion of objects
///
/// A pin keeps the compactor from deleting objects of a tenant while `backup`, `repair` or `catalog rebuild` runs.
#[derive(Debug, Subcommand)]
pub(crate) enum PinsCommand {
    /// List the pins, and when they expire
    #[command(after_help = store_help(LIST_EXAMPLES))]
    List {
        #[command(flatten)]
        tenants: TenantArgs,
        #[command(flatten)]
        report: ReportArgs,
    },
    /// Remove pins that killed commands have left
    #[command(after_help = store_help(REMOVE_EXAMPLES))]
    Remove {
        /// A pin as `pins list` shows it
        #[arg(value_name = "PIN", required = true)]
        pins: Vec<String>,
    },
}

impl PinsCommand {
    pub(super) async fn run(self, tool: &Tool) -> Result<(), Failure> {
        match self {
            Self::List { tenants, report } => list(tool, &tenants.choose(tool).await?).await?.print(report),
            Self::Remove { pins } => remove(tool, &pins).await,
        }
    }
}

/// Holds one pin at a time. From its creation on, SIGINT and SIGTERM no longer end the process, but the pinned work.
pub(super) struct Pins<'a> {
    tool: &'a Tool,
    signals: Signals,
}

impl<'a> Pins<'a> {
    pub(super) fn new(tool: &'a Tool) -> Result<Self, Failure> {
        let signals =
            Signals::catch().map_err(|error| Failure::Command(format!("catch signals: {error}")))?;
        Ok(Self { tool, signals })
    }

    /// Keeps the sweeper away from a tenant during the work. Returns `None` after a signal. The pin is removed in every
    /// case; its lifetime matters only if the process is killed. Without a lifetime, nothing is written.
    pub(super) async fn hold<T>(
        &mut self,
        tenant: &TenantId,
        lifetime: Option<Span>,
        work: LocalBoxFuture<'_, Result<T, ObjectError>>,
    ) -> Result<Option<T>, ObjectError> {
        let Some(lifetime) = lifetime else { return self.until_signal(work).await.transpose() };
        let Tool { store, env, .. } = self.tool;
        // Signals wait for this request, because a cancelled one could still arrive after the removal.
        let name = larch_store::pin(store, tenant, env.clock.now().plus(lifetime), env.new_fact_id()).await?;
        let result = self.until_signal(work).await;
        let problem = match self.until_signal(unpin(store, tenant, &name)).await {
            Some(Ok(())) => return result.transpose(),
            Some(Err(error)) => Some(with_causes(&error)),
            None => None,
        };
        let pin = path(tenant, &name);
        let why = problem.as_deref().unwrap_or("interrupted");
        note(format_args!("larchctl: cannot remove a pin: {why}; run `larchctl pins remove {pin}`"));
        result.filter(|_| problem.is_some()).transpose()
    }

    async fn until_signal<T>(&mut self, work: impl Future<Output = T>) -> Option<T> {
        match select(pin!(self.signals.next()), pin!(work)).await {
            Either::Left(_) => None,
            Either::Right((value, _)) => Some(value),
        }
    }
}

/// Tells the user how to go on after a signal has ended pinned work.
pub(super) fn report_interruption() -> Failure {
    note("larchctl: interrupted; run the command again to continue");
    Failure::Interrupted
}

async fn list(tool: &Tool, tenants: &[TenantId]) -> Result<Report, ObjectError> {
    let mut lines = Vec::new();
    let mut all = Vec::new();
    for tenant in tenants {
        for (name, info) in list_pins(&tool.store, tenant).await? {
            let Some(expiry) = pin_expiry(&name, &info) else { continue };
            let pin = path(tenant, &name);
            let written = info.modified.to_string();
            let expires = expiry.to_string();
            lines.push(format!("{pin}  written {written}, expires {expires}"));
            all.push(
                json!({ "pin": pin, "tenant": tenant.as_str(), "written": written, "expires": expires }),
            );
        }
    }
    lines.push(format!("{} pins", all.len()));
    Ok(Report { text: lines.join("\n"), json: all.into(), is_good: true })
}

async fn remove(tool: &Tool, pins: &[String]) -> Result<(), Failure> {
    for pin in pins {
        let unknown = || Failure::Usage(format!("{pin} is not a pin; `larchctl pins list` shows all pins"));
        let (tenant, name) = pin.split_once("/pins/").ok_or_else(unknown)?;
        let tenant = TenantId::from_key(tenant).ok_or_else(unknown)?;
        let listed = list_pins(&tool.store, &tenant).await?;
        if !listed.iter().any(|(listed, _)| listed == name) {
            return Err(unknown());
        }
        unpin(&tool.store, &tenant, name).await?;
    }
    print(&format!("removed {} pins", pins.len()))
}

fn path(tenant: &TenantId, name: &str) -> String {
    format!("{}/pins/{name}", tenant.key())
}
