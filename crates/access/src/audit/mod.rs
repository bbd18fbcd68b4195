//! The audit log: one JSON line for each call, in a chain that shows later changes.
//!
//! ```text
//! request --> record --> queue --sign--> file on the disk --each minute--> object store
//!                                                        \--each second--> audit tenant
//! ```
//!
//! | call | record |
//! |---|---|
//! | change, operation | `begin`, synced before the call runs, and `end` |
//! | read | `request`, queued; a full queue drops and counts it |
//! | push, scrape of `/metrics`, call that needs no role | part of a `summary` |
//! | denial | `request` for the first of its kind in a minute, and a `summary` for the others |
//!
//! No call waits for the object store.

mod address;
mod allowance;
mod capture;
mod chain;
mod directory;
mod journal;
mod observe;
mod record;
mod retention;
mod settings;
mod spool;
mod summary;
mod tenant;
mod upload;
mod verify;

use std::net::IpAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use axum::extract::Request;
use axum::middleware::Next;
use axum::response::Response;
use http::StatusCode;
use http::request::Parts;
use larch_api::Denial;
use larch_http::Network;
use larch_role::Host;
use larch_routes::login::LOG_IN;
use larch_routes::operations::METRICS;
use larch_routes::{Effect, Need, find};
use larch_runtime::{Scope, StartError, StopPhase, plain};
use larch_telemetry::Registry;
use larch_types::{ErrorKind, TenantId};
use tracing::{info, warn};

use self::address::client_address;
use self::capture::Capture;
use self::journal::{Journal, Rank};
use self::observe::{PendingRecord, PendingSummary, answer_denial};
pub(crate) use self::record::{Call, Note};
use self::record::{Caller, Record};
pub(crate) use self::settings::AuditSettings;
use self::spool::Spool;
use self::summary::Summaries;
use self::tenant::TenantFeed;
use self::upload::Uploader;
pub use self::verify::{AuditFinding, AuditReport, AuditVerifier, OpenChain, read_audit_day};
use crate::file::CurrentFile;
use crate::grant::AccessRole;
use crate::principal::Principal;

const SUMMARY_EVERY: Duration = Duration::from_mins(1);

/// Longest delay of a shutdown by the store, and again by the audit tenant. The next start uploads the rest.
const STOP_WAIT: Duration = Duration::from_secs(3);

pub(crate) struct Audit {
    host: Host,
    file: CurrentFile,
    settings: AuditSettings,
    trusted_proxies: Vec<Network>,
    feed: Option<Arc<TenantFeed>>,
    summaries: Arc<Summaries>,
    /// Set by `start`, before the first request.
    running: OnceLock<Running>,
}

struct Running {
    journal: Arc<Journal>,
    uploader: Arc<Uploader>,
}

impl Audit {
    pub(crate) fn declare(metrics: &Registry) {
        Journal::declare(metrics);
        TenantFeed::declare(metrics);
    }

    pub(crate) fn new(settings: &AuditSettings, host: &Host, file: &CurrentFile) -> Result<Self, StartError> {
        let invalid = |error| StartError::caused_by("read the block access", error);
        let tenant = settings.parsed_tenant().map_err(invalid)?;
        Ok(Self {
            host: host.clone(),
            file: Arc::clone(file),
            settings: settings.clone(),
            trusted_proxies: settings.parsed_proxies().map_err(invalid)?,
            feed: tenant.map(|tenant| Arc::new(TenantFeed::new(host, tenant))),
            summaries: Arc::new(Summaries::new(host.env.clock.now())),
            running: OnceLock::new(),
        })
    }

    pub(crate) fn tenant(&self) -> Option<&TenantId> {
        self.feed.as_deref().map(TenantFeed::tenant)
    }

    /// The address of the caller, behind trusted proxies.
    pub(crate) fn client_address(&self, head: &Parts) -> Option<IpAddr> {
        client_address(head, &self.trusted_proxies)
    }

    /// Fails only if no directory can be used. It does not wait for the store.
    pub(crate) async fn start(self: &Arc<Self>, scope: &Scope) -> Result<(), StartError> {
        let audit = Arc::clone(self);
        let Host { env, metrics, members, store, .. } = &self.host;
        let open = move || directory::open(&audit.settings, &audit.host, &audit.file.load().secrets);
        let opened = env.compute(open).await.map_err(|error| error.to_string()).and_then(|opened| opened);
        let directory =
            opened.map_err(|reason| StartError::new(format!("access.audit.directory: {reason}")))?;
        info!(directory = %directory.path.display(), "the audit log waits here for its upload to the store");

        let spool = Spool::new(env, &self.file, &members.own_process().name, directory.own);
        let journal =
            Arc::new(Journal::new(env, metrics, spool, self.settings.max_disk_size, self.feed.clone()));
        let uploader =
            Arc::new(Uploader::new(env, store.with_own_slots(), &self.file, &journal, directory.abandoned));
        journal.add(&Record::of_event("start", env.clock.now()), Rank::Admin);
        let running = self.running.get_or_init(|| Running { journal, uploader });

        spawn(scope, "write the audit log", Arc::clone(&running.journal).run());
        spawn(scope, "upload the audit log", Arc::clone(&running.uploader).run());
        if let Some(feed) = &self.feed {
            spawn(scope, "push the audit log", Arc::clone(feed).run());
        }
        let audit = Arc::clone(self);
        spawn(scope, "summarise calls", async move {
            loop {
                audit.host.env.sleep(SUMMARY_EVERY).await;
                audit.write_summaries();
            }
        });
        Ok(())
    }

    /// Makes this process delete records after their retention. Call it after `start`.
    pub(crate) fn start_retention(&self, scope: &Scope) {
        let Some(running) = self.running.get().filter(|_| !self.settings.retention.is_zero()) else { return };
        let journal = Arc::clone(&running.journal);
        let uploader = Arc::clone(&running.uploader);
        let work = retention::run(self.host.env.clone(), journal, uploader, self.settings.retention);
        spawn(scope, "sweep the audit log", work);
    }

    pub(crate) async fn stop(&self, phase: StopPhase) {
        let Some(Running { journal, uploader }) = self.running.get() else { return };
        match (phase, &self.feed) {
            // The last phase in which this process takes pushes.
            (StopPhase::Withdraw, Some(feed)) => {
                self.write_summaries();
                let push = async {
                    drop(
                        journal
                            .add_synced(&Record::of_event("stopping", self.host.env.clock.now()), Rank::Admin)
                            .await,
                    );
                    feed.push_waiting().await
                };
                drop(tokio::time::timeout(STOP_WAIT, Box::pin(push)).await);
            }
            // The listeners have closed, because this module stops last.
            (StopPhase::Close, _) => {
                self.write_summaries();
                let finish = async {
                    // Earlier records get their chance to be uploaded even if the last one cannot be written.
                    let written = journal.add_last().await;
                    uploader.upload_all().await.and(written)
                };
                let finished = tokio::time::timeout(STOP_WAIT, Box::pin(finish)).await;
                if let Err(error) =
                    finished.unwrap_or_else(|_| Err(format!("no answer within {STOP_WAIT:?}")))
                {
                    warn!(
                        error,
                        "the end of the audit log is not in the store; the next start on this disk uploads it"
                    );
                }
            }
            _ => {}
        }
    }

    /// Runs an allowed request and records it.
    pub(crate) async fn record(&self, call: &Call<'_>, request: Request, next: Next) -> Response {
        let (head, body) = request.into_parts();
        let caller = Caller::new(call, &head, self.client_address(&head));
        if is_summarised(call, &head) {
            let (pending, body) = PendingSummary::new(&self.summaries, caller, body);
            let response = next.run(Request::from_parts(head, body)).await;
            pending.finish(&response);
            return response;
        }

        let Some(Running { journal, .. }) = self.running.get() else { return refusal() };
        let rank = rank_of(call, &head);
        let allowed = if rank == Rank::Admin { Ok(()) } else { journal.allowances.check(&caller) };
        let allowance =
            journal.allowances.for_query(&caller, call.principal.is_some_and(Principal::is_admin));
        let (capture, body) = match allowed.and_then(|()| Capture::tee(call, &head, body, allowance)) {
            Ok(captured) => captured,
            Err(denial) => return self.refuse(call, &head, &denial),
        };
        let mut record = Record::of_request(&caller, &head, self.host.env.clock.now());
        if rank != Rank::Read {
            record.event = "begin";
            let mut begin = record.clone();
            capture.describe(&mut begin);
            if begin.truncated {
                let text = "the parameters are too long for the audit log; shorten them";
                return self.refuse(call, &head, &Denial::new(ErrorKind::Invalid, text));
            }
            record.event = "end";
            journal.allowances.charge_query(&mut begin);
            if let Err(reason) = journal.add_synced(&begin, rank).await {
                // `begin` may still reach the disk, and must not look like a call that ran.
                begin.event = "end";
                begin.caller.refuse(reason);
                journal.add(&begin, rank);
                return refusal();
            }
        }
        let pending = PendingRecord::new(journal, record, rank, capture);
        pending.finish(next.run(Request::from_parts(head, body)).await)
    }

    pub(crate) fn record_denial(&self, call: &Call<'_>, head: &Parts, denial: &Denial) {
        let Some(Running { journal, .. }) = self.running.get() else { return };
        let mut caller = Caller::new(call, head, self.client_address(head));
        caller.deny(head, denial);
        if self.summaries.add_denial(&caller) {
            let mut record = Record::of_request(&caller, head, self.host.env.clock.now());
            capture::describe_denied(call.effect, head, &mut record);
            journal.add(&record, Rank::Read);
        }
    }

    fn refuse(&self, call: &Call<'_>, head: &Parts, denial: &Denial) -> Response {
        self.record_denial(call, head, denial);
        answer_denial(denial)
    }

    fn write_summaries(&self) {
        let Some(Running { journal, .. }) = self.running.get() else { return };
        journal.allowances.renew();
        for record in self.summaries.take(self.host.env.clock.now()) {
            journal.add(&record, Rank::Read);
        }
    }
}

/// Pushes and scrapes are too many for a record each. All other calls that a write-only key can make are summarised too:
/// such a key may be public, and must not be able to fill the log.
fn is_summarised(call: &Call<'_>, head: &Parts) -> bool {
    match find(call.route, &head.method).map(|required| required.need) {
        Some(Need::Tenant(AccessRole::Write) | Need::WholeTenant(AccessRole::Write)) => true,
        // The record of a login has its id.
        Some(Need::Credential) if call.route == LOG_IN.path => {
            call.principal.is_some_and(Principal::only_writes)
        }
        Some(Need::Credential) => true,
        _ => call.route == METRICS.path,
    }
}

fn rank_of(call: &Call<'_>, head: &Parts) -> Rank {
    match call.effect {
        Effect::Read | Effect::Push => Rank::Read,
        Effect::Change | Effect::Operation => match find(call.route, &head.method) {
            Some(required) if required.need == Need::Cluster(AccessRole::Admin) => Rank::Admin,
            _ => Rank::Change,
        },
    }
}

fn refusal() -> Response {
    let text = "this call has not run, because the audit log cannot be written; the server's log says why\n";
    plain(StatusCode::SERVICE_UNAVAILABLE, text)
}

fn spawn(scope: &Scope, name: &'static str, work: impl Future<Output = ()> + Send + 'static) {
    let stop = scope.clone();
    let work = Box::pin(work);
    scope.spawn(name, async move {
        stop.until_cancelled(work).await;
    });
}

#[cfg(test)]
mod tests;
