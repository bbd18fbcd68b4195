//! Pins tenants while a command reads them, and the commands `pins list` and `pins remove`.

use std::pin::pin;

use futures_util::future::{Either, LocalBoxFuture, select};
use larch_launch::Tool;
use larch_runtime::Signals;
use larch_store::{ObjectError, list_pins, pin_expiry, unpin};
use larch_types::{Span, TenantId};
use serde_json::{Value, json};

use crate::report::{Report, with_causes};

pub(crate) const INTERRUPTED: &str = "interrupted; run the command again to continue";

/// Holds one pin at a time. From its creation on, SIGINT and SIGTERM no longer end the process, but the pinned work.
pub(crate) struct Pins<'a> {
    tool: &'a Tool,
    signals: Signals,
}

impl<'a> Pins<'a> {
    pub(crate) fn new(tool: &'a Tool) -> Result<Self, String> {
        Ok(Self { tool, signals: Signals::catch().map_err(|error| format!("catch signals: {error}"))? })
    }

    /// Keeps the sweeper away from a tenant during the work. Returns `None` after a signal. The pin is removed in every
    /// case; its lifetime matters only if the process is killed. Without a lifetime, nothing is written.
    pub(crate) async fn hold<T>(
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
        let (pin, why) = (path(tenant, &name), problem.as_deref().unwrap_or("interrupted"));
        eprintln!("larchctl: cannot remove a pin: {why}; run `larchctl pins remove {pin}`");
        result.filter(|_| problem.is_some()).transpose()
    }

    async fn until_signal<T>(&mut self, work: impl Future<Output = T>) -> Option<T> {
        match select(pin!(self.signals.next()), pin!(work)).await {
            Either::Left(_) => None,
            Either::Right((value, _)) => Some(value),
        }
    }
}

pub(crate) async fn list(tool: &Tool, tenants: &[TenantId], is_json: bool) -> Result<Report, ObjectError> {
    let (mut lines, mut all) = (Vec::new(), Vec::new());
    for tenant in tenants {
        for (name, info) in list_pins(&tool.store, tenant).await? {
            let Some(expiry) = pin_expiry(&name, &info) else { continue };
            let (pin, written, expires) =
                (path(tenant, &name), info.modified.to_string(), expiry.to_string());
            lines.push(format!("{pin}  written {written}, expires {expires}"));
            all.push(
                json!({ "pin": pin, "tenant": tenant.as_str(), "written": written, "expires": expires }),
            );
        }
    }
    lines.push(format!("{} pins", all.len()));
    let text = if is_json { format!("{:#}", Value::from(all)) } else { lines.join("\n") };
    Ok(Report { text, is_good: true })
}

/// Removes the pins that the words of the command line name.
pub(crate) async fn remove(tool: &Tool) -> Result<Report, String> {
    if tool.words.is_empty() {
        return Err("name the pins to remove, as `larchctl pins list` shows them".to_owned());
    }
    for word in &tool.words {
        let unknown = || format!("{word} is not a pin; `larchctl pins list` shows all pins");
        let (tenant, name) = word.split_once("/pins/").ok_or_else(unknown)?;
        let tenant = TenantId::from_key(tenant).ok_or_else(unknown)?;
        let listed = list_pins(&tool.store, &tenant).await.map_err(|error| with_causes(&error))?;
        if !listed.iter().any(|(listed, _)| listed == name) {
            return Err(unknown());
        }
        unpin(&tool.store, &tenant, name).await.map_err(|error| with_causes(&error))?;
    }
    Ok(Report { text: format!("removed {} pins", tool.words.len()), is_good: true })
}

fn path(tenant: &TenantId, name: &str) -> String {
    format!("{}/pins/{name}", tenant.key())
}
