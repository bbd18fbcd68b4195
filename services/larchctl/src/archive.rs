//! The commands `backup` and `restore`: copy the store to an archive, and back.

use std::io::{IsTerminal, Write};
use std::path::Path;
use std::time::Duration;

use larch_client::{Client, ClientOptions};
use larch_launch::{Tool, with_existing_store, with_store};
use larch_store::{
    CopyDirection, CopyPart, CopyRoute, CopyTotals, DELETES_LEASE, DeleteDocument, DeleteState, Deletes,
    Finding, NewDelete, ObjectError, copy_marks, copy_tenant,
};
use larch_types::{DeleteRequestId, Span, TenantId, Timestamp};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::Failure;
use crate::connect::take_options;
use crate::pins::{INTERRUPTED, Pins};
use crate::report::{Report, as_lines, finding_as_json, is_outage, with_causes};
use crate::tenants::choose_tenants;

/// Lifetime of the pin of `backup`. The first copy of a large tenant can take days.
const PIN: Span = Span::from_days(7);

#[derive(Debug, Default)]
struct Options {
    is_json: bool,
    tenant: Option<TenantId>,
    /// Name of the tenant after a restore.
    new_name: Option<TenantId>,
    /// Servers to flush before the archive is written.
    flush: Vec<String>,
    /// How to reach those servers.
    client: ClientOptions,
    /// Delete requests to apply after a restore, as the API lists them.
    deletes: Option<String>,
    /// Whether a restore does without the delete requests that are damaged in the archive.
    accepts_loss: bool,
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
    failures: Vec<String>,
}

pub(crate) fn run(direction: CopyDirection, arguments: &[&str]) -> Result<String, Failure> {
    let (options, settings) = parse(direction, arguments)?;
    let command = |tool: Tool| async move {
        let [place] = tool.words.as_slice() else {
            return Err("name one directory or configuration file for the backup".to_owned());
        };
        let other = match direction {
            CopyDirection::Archive => open_target(&tool, place).await?,
            CopyDirection::Restore => open_archive(&tool, place).await?,
        };
        copy_all(direction, &tool, &other, &options).await
    };
    let copied = match direction {
        CopyDirection::Archive => with_existing_store(&settings, command),
        CopyDirection::Restore => with_store(&settings, command),
    };
    match copied.map_err(Failure::Command)? {
        Report { text, is_good: true } => Ok(text),
        Report { text, is_good: false } => Err(Failure::Problems(text)),
    }
}

/// Opens an existing archive. A mistyped directory must not look like an empty one.
pub(crate) async fn open_archive(tool: &Tool, place: &str) -> Result<Tool, String> {
    Path::new(place).metadata().map_err(|error| format!("open the backup {place}: {error}"))?;
    open_target(tool, place).await
}

async fn open_target(tool: &Tool, place: &str) -> Result<Tool, String> {
    let other = tool.open_other(place).await?;
    if other.location == tool.location {
        return Err(format!("{place} is the store of the installation itself"));
    }
    Ok(other)
}

fn parse(direction: CopyDirection, arguments: &[&str]) -> Result<(Options, Vec<String>), Failure> {
    // Only a flush calls a server, so only then must the variables for credentials be valid.
    let (client, arguments) = if arguments.contains(&"--flush") {
        take_options(arguments)?
    } else {
        (Default::default(), arguments.to_vec())
    };
    let mut options = Options { client, ..Options::default() };
    let mut settings = Vec::new();
    let tenant = |text: Option<&&str>| -> Result<Option<TenantId>, Failure> {
        let tenant = text.ok_or(Failure::Usage)?.parse();
        Ok(Some(tenant.map_err(|error| Failure::Command(format!("{error}")))?))
    };
    let mut rest = arguments.iter();
    while let Some(argument) = rest.next() {
        match (*argument, direction) {
            ("--json", _) => options.is_json = true,
            ("--tenant", _) => options.tenant = tenant(rest.next())?,
            ("--as", CopyDirection::Restore) => options.new_name = tenant(rest.next())?,
            ("--deletes", CopyDirection::Restore) => {
                options.deletes = Some((*rest.next().ok_or(Failure::Usage)?).to_owned());
            }
            ("--accept-loss", CopyDirection::Restore) => options.accepts_loss = true,
            ("--flush", CopyDirection::Archive) => {
                options.flush.push((*rest.next().ok_or(Failure::Usage)?).to_owned());
            }
            (other, _) => settings.push(other.to_owned()),
        }
    }
    if options.new_name.is_some() && options.tenant.is_none() {
        return Err(Failure::Command("--as needs --tenant".to_owned()));
    }
    Ok((options, settings))
}

async fn copy_all(
    direction: CopyDirection,
    tool: &Tool,
    other: &Tool,
    options: &Options,
) -> Result<Report, String> {
    let (from, to) = match direction {
        CopyDirection::Archive => (tool, other),
        CopyDirection::Restore => (other, tool),
    };
    // Before the listing, because all rows of a new tenant may be in memory.
    for address in &options.flush {
        flush(address, options).await.map_err(|failure| failure.to_string())?;
    }
    let tenants = choose_tenants(&from.catalog, options.tenant.as_ref()).await?;
    if options.deletes.is_some() && tenants.len() > 1 {
        return Err("the file of --deletes has the requests of one tenant: name it with --tenant".to_owned());
    }
    let mut transfer = Transfer {
        direction,
        from,
        to,
        totals: CopyTotals::default(),
        findings: Vec::new(),
        failures: Vec::new(),
    };
    match direction {
        CopyDirection::Archive => transfer.back_up(&tenants).await?,
        CopyDirection::Restore => transfer.restore(&tenants, options).await?,
    }
    let report = transfer.report(tenants.len(), options.is_json);
    if report.is_good && options.tenant.is_none() {
        copy_marks(&from.store, &to.store).await.map_err(|error| with_causes(&error))?;
    }
    Ok(report)
}

async fn flush(address: &str, options: &Options) -> Result<(), Failure> {
    let client = Client::new(address.parse()?, &options.client)?;
    match &options.tenant {
        Some(tenant) => client.with_tenant(tenant.as_str()).flush_tenant().await?,
        None => client.flush_all().await?,
    }
    Ok(())
}

impl Transfer<'_> {
    async fn back_up(&mut self, tenants: &[TenantId]) -> Result<(), String> {
        let mut pins = Pins::new(self.from)?;
        for tenant in tenants {
            let work = async {
                self.copy(tenant, tenant, CopyPart::Documents).await?;
                self.copy(tenant, tenant, CopyPart::Rows).await.map(drop)
            };
            match pins.hold(tenant, Some(PIN), Box::pin(work)).await {
                Ok(Some(())) => {}
                Ok(None) => return Err(INTERRUPTED.to_owned()),
                Err(error) => self.fail(tenant, &error)?,
            }
        }
        Ok(())
    }

    /// The rows of a tenant return only after all its delete requests are in force.
    async fn restore(&mut self, tenants: &[TenantId], options: &Options) -> Result<(), String> {
        let listed = options.deletes.as_deref().map(read_deletes).transpose()?.unwrap_or_default();
        let (mut ready, mut created) = (Vec::new(), 0);
        for tenant in tenants {
            let target = options.new_name.as_ref().unwrap_or(tenant);
            match self.restore_documents(tenant, target, &listed, options.accepts_loss).await {
                Ok(None) => self.failures.push(format!(
                    "{tenant}: no rows were restored, because its delete requests may be incomplete; \
                     use another backup, or add --accept-loss and name the requests with --deletes"
                )),
                Ok(Some(count)) => {
                    created += count;
                    ready.push((tenant, target));
                }
                Err(error) => self.fail(tenant, &error)?,
            }
        }
        if created + self.totals.copied_deletes > 0 {
            eprintln!("waiting {} s until running servers know the delete requests", DELETES_LEASE.as_secs());
            self.to.env.sleep(DELETES_LEASE).await;
        }
        for (tenant, target) in ready {
            if let Err(error) = self.copy(tenant, target, CopyPart::Rows).await {
                self.fail(tenant, &error)?;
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
        let (known, deletes) =
            (self.findings.len(), Deletes::new(self.to.store.clone(), self.to.env.clone()));
        let requests = self.copy(tenant, target, CopyPart::Documents).await?;
        for finding in self.findings.split_off(known) {
            let Some(document) = DeleteDocument::of_key(&finding.object).filter(|_| accepts_loss) else {
                self.findings.push(finding);
                continue;
            };
            deletes.give_up(target, document).await?;
            eprintln!("gave up {}, which is damaged in the backup", finding.object);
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
        let report = Box::pin(copy_tenant(route, &mut |totals| show_progress(tenant, totals))).await?;
        self.totals.copied += report.totals.copied;
        self.totals.copied_bytes += report.totals.copied_bytes;
        self.totals.copied_deletes += report.totals.copied_deletes;
        self.totals.present += report.totals.present;
        self.findings.extend(report.findings);
        Ok(report.requests)
    }

    /// Records the failure of one tenant. Fails if the others would fail too.
    fn fail(&mut self, tenant: &TenantId, error: &ObjectError) -> Result<(), String> {
        let text = format!("{tenant}: {}", with_causes(error));
        if is_outage(error) {
            return Err(format!("copy {text}; run the command again"));
        }
        self.failures.push(text);
        Ok(())
    }

    fn report(&self, tenants: usize, is_json: bool) -> Report {
        let CopyTotals { copied, copied_bytes, present, .. } = self.totals;
        let is_good = self.findings.is_empty() && self.failures.is_empty();
        if is_json {
            let findings: Vec<Value> = self.findings.iter().map(finding_as_json).collect();
            let sums = json!({
                "tenants": tenants, "copied": copied, "bytes": copied_bytes, "present": present,
                "findings": findings, "failures": self.failures,
            });
            return Report { text: format!("{sums:#}"), is_good };
        }
        let mut text = as_lines(&self.findings);
        text.extend(self.failures.iter().map(|failure| format!("failed   {failure}\n")));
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
        Report { text, is_good }
    }
}

/// Only on terminals, so that logs stay short.
fn show_progress(tenant: &TenantId, totals: CopyTotals) {
    let mut out = std::io::stderr();
    if out.is_terminal() {
        let CopyTotals { copied, copied_bytes, present, remaining, .. } = totals;
        let (done, mib) = (copied + present, copied_bytes >> 20);
        let line = format!("\r{tenant}: {done} of {} objects, {mib} MiB copied", done + remaining);
        // Progress is not important enough to fail.
        drop(out.write_all(line.as_bytes()).and_then(|()| out.flush()));
        if remaining == 0 {
            eprintln!();
        }
    }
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

fn read_deletes(file: &str) -> Result<Vec<NewDelete>, String> {
    let text = std::fs::read_to_string(file).map_err(|error| format!("read {file}: {error}"))?;
    let listed: Vec<ListedDelete> =
        serde_json::from_str(&text).map_err(|error| format!("read {file}: {error}"))?;
    let parse = |time: &str| time.parse::<Timestamp>().map_err(|error| format!("{file}: {time}: {error}"));
    let mut requests = Vec::new();
    for ListedDelete { query, start_time, end_time, created_at, exact_range } in listed {
        let (start, last) = match exact_range {
            Some([start, last]) => (parse(&start)?, parse(&last)?),
            None => (Timestamp::from_secs(start_time), Timestamp::from_secs(end_time)),
        };
        larch_logql::parse_log(&query).map_err(|error| format!("{file}: {query}: {error}"))?;
        let (end, created) = (last.plus(Span::from_nanos(1)), Timestamp::from_secs(created_at));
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
                let (query, created) = (request.query.clone(), request.created);
                found.push(NewDelete { query, start: request.start, end: request.end, created });
            }
        }
        Ok(found)
    };
    if tenant != target {
        wanted.extend(in_force(tenant).await?);
    }
    let (mut known, mut created) = (in_force(target).await?, 0);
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
