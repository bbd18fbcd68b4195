//! The commands `backup` and `restore`: copy the store to an archive, and back.

use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Arg, Args};
use larch_client::ClientError;
use larch_launch::Tool;
use larch_store::{
    CopyDirection, CopyPart, CopyRoute, CopyTotals, DELETES_LEASE, DeleteDocument, DeleteState, Deletes,
    Finding, NewDelete, ObjectError, copy_audit_log, copy_keys, copy_marks, copy_tenant,
};
use larch_types::{DeleteRequestId, Span, TenantId, Timestamp};
use larch_usage::copy_usage;
use serde::Deserialize;
use serde_json::json;

use super::access::{TenantArgs, choose_tenants, is_outage, open_archive, open_target, store_help};
use super::findings::{as_json, as_lines};
use super::pins::{Pins, report_interruption};
use crate::connect::ConnectArgs;
use crate::failure::Failure;
use crate::report::{Report, ReportArgs};
use crate::terminal::{Progress, note};

/// Lifetime of the pin of `backup`. The first copy of a large tenant can take days.
const PIN: Span = Span::from_days(7);

const BACKUP_EXAMPLES: &str = "  larchctl backup -config.file=larch.yaml --flush localhost:3100 /backup
  larchctl backup -config.file=larch.yaml --tenant team other-store.yaml";

const RESTORE_EXAMPLES: &str = "  larchctl restore -config.file=larch.yaml /backup
  larchctl restore -config.file=larch.yaml --tenant team --as team-copy /backup";

/// Copy the store to a directory or another store
///
/// It copies only new objects, so you can interrupt and repeat it. It leaves out damaged objects, and then exits with 1.
/// Without --tenant, it also copies keys, revocations, usage and the audit log.
#[derive(Debug, Args)]
#[command(after_help = store_help(BACKUP_EXAMPLES), mut_arg("addr", refuse_address), mut_arg("tenant", describe_tenant))]
pub(crate) struct BackupArgs {
    /// A directory, or the configuration file of another store
    target: String,
    /// First make this server upload the lines in its memory. In a cluster, repeat it for each ingester
    #[arg(long, value_name = "URL")]
    flush: Vec<String>,
    #[command(flatten)]
    report: ReportArgs,
    #[command(flatten)]
    connect: ConnectArgs,
}

/// Copy missing and corrupt objects back from a backup
///
/// Deleted lines stay deleted, and revoked keys revoked. It exits with 1 if objects of the backup are damaged.
#[derive(Debug, Args)]
#[command(after_help = store_help(RESTORE_EXAMPLES))]
pub(crate) struct RestoreArgs {
    /// The backup: a directory, or the configuration file of another store
    target: String,
    #[command(flatten)]
    tenants: TenantArgs,
    /// Restore the tenant under this name
    #[arg(long = "as", value_name = "ID", requires = "tenant")]
    new_name: Option<TenantId>,
    /// Delete requests that the backup lacks, as GET /loki/api/v1/delete lists them
    #[arg(long, value_name = "FILE")]
    deletes: Option<PathBuf>,
    /// Give up the delete requests that are damaged in the backup. Their lines may show again
    #[arg(long)]
    accept_loss: bool,
    #[command(flatten)]
    report: ReportArgs,
}

/// A running copy to or from an archive.
struct Transfer<'a> {
    direction: CopyDirection,
    from: &'a Tool,
    to: &'a Tool,
    totals: CopyTotals,
    /// Damaged objects of the source.
    findings: Vec<Finding>,
    /// Tenants that are not copied completely, each with its reason.
    failures: Vec<Failure>,
}

impl BackupArgs {
    pub(super) async fn run(self, tool: &Tool) -> Result<(), Failure> {
        // Only the flag counts. A variable or a profile for queries must not narrow a backup unnoticed.
        let tenant = self.connect.tenant.as_deref().map(str::parse::<TenantId>).transpose();
        let tenant = tenant.map_err(|error| Failure::Usage(format!("--tenant: {error}")))?;
        let archive = open_target(tool, &self.target).await?;
        // Before the listing, because all rows of a new tenant may be in memory.
        for address in &self.flush {
            let mut connect = self.connect.clone();
            connect.addr = Some(address.clone());
            let client = connect.connect()?;
            let flushed =
                if tenant.is_some() { client.flush_tenant().await } else { client.flush_all().await };
            flushed.map_err(|error| match error {
                // The usual advice names --addr.
                ClientError::Connect { .. } => Failure::Server(format!("--flush {error}")),
                other => other.into(),
            })?;
        }
        let tenants = choose_tenants(tool, tenant.as_slice()).await?;
        let mut transfer = Transfer::new(CopyDirection::Archive, tool, &archive);
        transfer.back_up(&tenants).await?;
        if tenant.is_none() {
            transfer.copy_shared().await?;
        }
        transfer.finish(tenants.len(), tenant.is_none(), self.report).await
    }
}

/// `backup` calls several servers or none, so `--flush` replaces `--addr`.
fn refuse_address(flag: Arg) -> Arg {
    flag.hide(true).value_parser(|_: &str| Err::<String, _>("name the servers with --flush"))
}

fn describe_tenant(flag: Arg) -> Arg {
    flag.help("Only this tenant [default: all]").help_heading(None)
}

impl RestoreArgs {
    pub(super) async fn run(self, tool: &Tool) -> Result<(), Failure> {
        let archive = open_archive(tool, &self.target).await?;
        let tenants = self.tenants.choose(&archive).await?;
        if self.deletes.is_some() && tenants.len() > 1 {
            return Err(Failure::Usage(
                "the file of --deletes has the requests of one tenant: name it with --tenant".to_owned(),
            ));
        }
        let mut transfer = Transfer::new(CopyDirection::Restore, &archive, tool);
        // First, so that collectors can push while the rows return.
        if self.tenants.tenant.is_none() {
            transfer.copy_shared().await?;
        }
        transfer.restore(&tenants, &self).await?;
        transfer.finish(tenants.len(), self.tenants.tenant.is_none(), self.report).await
    }
}

impl<'a> Transfer<'a> {
    fn new(direction: CopyDirection, from: &'a Tool, to: &'a Tool) -> Self {
        Self {
            direction,
            from,
            to,
            totals: CopyTotals::default(),
            findings: Vec::new(),
            failures: Vec::new(),
        }
    }

    async fn back_up(&mut self, tenants: &[TenantId]) -> Result<(), Failure> {
        let mut pins = Pins::new(self.from)?;
        for tenant in tenants {
            let work = async {
                self.copy(tenant, tenant, CopyPart::Documents).await?;
                self.copy(tenant, tenant, CopyPart::Rows).await.map(drop)
            };
            match pins.hold(tenant, Some(PIN), Box::pin(work)).await {
                Ok(Some(())) => {}
                Ok(None) => return Err(report_interruption()),
                Err(error) => self.fail(tenant, error)?,
            }
        }
        Ok(())
    }

    /// The rows of a tenant return only after all its delete requests are in force.
    async fn restore(&mut self, tenants: &[TenantId], options: &RestoreArgs) -> Result<(), Failure> {
        let listed = options.deletes.as_deref().map(read_deletes).transpose()?.unwrap_or_default();
        let mut ready = Vec::new();
        let mut created = 0;
        for tenant in tenants {
            let target = options.new_name.as_ref().unwrap_or(tenant);
            match self.restore_documents(tenant, target, &listed, options.accept_loss).await {
                Ok(None) => self.failures.push(Failure::Command(format!(
                    "{tenant}: no rows were restored, because its delete requests may be incomplete; \
                     use another backup, or add --accept-loss and name the requests with --deletes"
                ))),
                Ok(Some(count)) => {
                    created += count;
                    ready.push((tenant, target));
                }
                Err(error) => self.fail(tenant, error)?,
            }
        }
        if created + self.totals.copied_deletes > 0 {
            let seconds = DELETES_LEASE.as_secs();
            note(format_args!("waiting {seconds} s until running servers know the delete requests"));
            self.to.env.sleep(DELETES_LEASE).await;
        }
        for (tenant, target) in ready {
            if let Err(error) = self.copy(tenant, target, CopyPart::Rows).await {
                self.fail(tenant, error)?;
            }
        }
        Ok(())
    }

    /// Returns the number of new entries in the log of delete requests. `None` if a document of the archive is damaged.
    async fn restore_documents(
        &mut self,
        tenant: &TenantId,
        target: &TenantId,
        listed: &[NewDelete],
        accepts_loss: bool,
    ) -> Result<Option<u64>, ObjectError> {
        let known = self.findings.len();
        let deletes = Deletes::new(self.to.store.clone(), self.to.env.clone());
        let requests = self.copy(tenant, target, CopyPart::Documents).await?;
        for finding in self.findings.split_off(known) {
            let Some(document) = DeleteDocument::of_key(&finding.object).filter(|_| accepts_loss) else {
                self.findings.push(finding);
                continue;
            };
            deletes.give_up(target, document).await?;
            note(format_args!("gave up {}, which is damaged in the backup", finding.object));
        }
        if self.findings.len() > known {
            return Ok(None);
        }
        let logged = deletes.complete_log(target, &requests).await?;
        Ok(Some(logged + create_deletes(self.to, tenant, target, listed.to_vec()).await?))
    }

    /// Returns the delete requests among the objects.
    async fn copy(
        &mut self,
        tenant: &TenantId,
        target: &TenantId,
        part: CopyPart,
    ) -> Result<Vec<DeleteRequestId>, ObjectError> {
        let route = CopyRoute {
            from: (&self.from.store, &self.from.catalog, tenant),
            to: (&self.to.store, &self.to.catalog, target),
            direction: self.direction,
            part,
        };
        let progress = Progress::new(100);
        let report =
            Box::pin(copy_tenant(route, &mut |totals| show_progress(&progress, tenant, totals))).await?;
        self.totals.copied += report.totals.copied;
        self.totals.copied_bytes += report.totals.copied_bytes;
        self.totals.copied_deletes += report.totals.copied_deletes;
        self.totals.present += report.totals.present;
        self.findings.extend(report.findings);
        Ok(report.requests)
    }

    /// Copies the objects of no tenant: keys, revocations, usage and the audit log.
    async fn copy_shared(&mut self) -> Result<(), Failure> {
        let from = &self.from.store;
        let to = &self.to.store;
        if let Err(error) = Box::pin(copy_keys(from, to, &mut self.totals)).await {
            self.fail("keys", error)?;
        }
        match Box::pin(copy_usage(&self.from.env, (from, to), &mut self.totals)).await {
            Ok(damaged) => self.findings.extend(damaged),
            Err(error) => self.fail("usage", error)?,
        }
        let copied = Box::pin(copy_audit_log((from, to), self.direction, &mut self.totals)).await;
        copied.or_else(|error| self.fail("audit log", error))
    }

    /// Records the failure of one tenant or other part. Fails if the others would fail too.
    fn fail(&mut self, part: impl Display, error: ObjectError) -> Result<(), Failure> {
        let stops = is_outage(&error);
        let failure = Failure::from(error).reword(|why| format!("{part}: {why}"));
        if stops {
            return Err(failure.reword(|why| format!("copy {why}; run the command again")));
        }
        self.failures.push(failure);
        Ok(())
    }

    /// Prints the report. A complete copy of all tenants also gets the marks of the store.
    async fn finish(mut self, tenants: usize, has_all: bool, format: ReportArgs) -> Result<(), Failure> {
        let report = self.report(tenants);
        if report.is_good && has_all {
            copy_marks(&self.from.store, &self.to.store).await?;
        }
        let printed = report.print(format);
        self.failures.pop().map_or(printed, Err)
    }

    fn report(&self, tenants: usize) -> Report {
        let CopyTotals { copied, copied_bytes, present, .. } = self.totals;
        let failures = Vec::from_iter(self.failures.iter().map(Failure::to_string));
        let json = json!({
            "tenants": tenants, "copied": copied, "bytes": copied_bytes, "present": present,
            "findings": as_json(&self.findings), "failures": failures,
        });
        let mut text = as_lines(&self.findings);
        text.extend(failures.iter().map(|failure| format!("failed   {failure}\n")));
        text += &format!(
            "{tenants} tenants: copied {copied} objects with {copied_bytes} bytes; {present} were there already"
        );
        if !self.findings.is_empty() {
            text += match self.direction {
                CopyDirection::Archive => {
                    "\nThe backup lacks the damaged objects. Run `larchctl repair`, then back up again."
                }
                CopyDirection::Restore => {
                    "\nThese objects of the backup are damaged. Run `larchctl repair --backup TARGET`."
                }
            };
        }
        Report { text, json, is_good: self.findings.is_empty() && failures.is_empty() }
    }
}

fn show_progress(progress: &Progress, tenant: &TenantId, totals: CopyTotals) {
    let CopyTotals { copied, copied_bytes, present, remaining, .. } = totals;
    let done = copied + present;
    let all = copied + present + remaining;
    let mib = copied_bytes >> 20;
    progress.set(done * 100 / all.max(1), format!("{tenant}: {done} of {all} objects, {mib} MiB copied"));
}

/// A request as the API lists it. Times are unix seconds.
#[derive(Debug, Deserialize)]
struct ListedDelete {
    query: String,
    start_time: i64,
    end_time: i64,
    created_at: i64,
    /// Missing in lists from Loki.
    exact_range: Option<[String; 2]>,
}

fn read_deletes(file: &Path) -> Result<Vec<NewDelete>, Failure> {
    let text = std::fs::read_to_string(file).map_err(|error| Failure::input(file, error))?;
    let listed: Vec<ListedDelete> =
        serde_json::from_str(&text).map_err(|error| Failure::input(file, error))?;
    let parse = |time: &str| {
        time.parse::<Timestamp>().map_err(|error| Failure::input(file, format!("{time}: {error}")))
    };
    let mut requests = Vec::new();
    for ListedDelete { query, start_time, end_time, created_at, exact_range } in listed {
        let (start, last) = match exact_range {
            Some([start, last]) => (parse(&start)?, parse(&last)?),
            None => (Timestamp::from_secs(start_time), Timestamp::from_secs(end_time)),
        };
        larch_logql::parse_log(&query).map_err(|error| Failure::input(file, format!("{query}: {error}")))?;
        let end = last.plus(Span::from_nanos(1));
        let created = Timestamp::from_secs(created_at);
        requests.push(NewDelete { query, start, end, created });
    }
    Ok(requests)
}

/// Gives `target` the wanted requests, and those that `tenant` got after the archive was written. Returns the number of new ones.
async fn create_deletes(
    to: &Tool,
    tenant: &TenantId,
    target: &TenantId,
    mut wanted: Vec<NewDelete>,
) -> Result<u64, ObjectError> {
    let deletes = Deletes::new(to.store.clone(), to.env.clone());
    let in_force = async |tenant: &TenantId| -> Result<Vec<NewDelete>, ObjectError> {
        let mut found = Vec::new();
        for request in deletes.of(tenant, Duration::ZERO).await?.iter() {
            if request.state != DeleteState::Cancelled {
                let query = request.query.clone();
                let created = request.created;
                found.push(NewDelete { query, start: request.start, end: request.end, created });
            }
        }
        Ok(found)
    };
    if tenant != target {
        wanted.extend(in_force(tenant).await?);
    }
    let mut known = in_force(target).await?;
    let mut created = 0;
    for new in wanted {
        if !known
            .iter()
            .any(|other| other.query == new.query && (other.start, other.end) == (new.start, new.end))
        {
            deletes.create(target, to.env.new_delete_request_id(), new.clone()).await?;
            known.push(new);
            created += 1;
        }
    }
    Ok(created)
}
