//! Decides whether the configured store may replace the previous one, and uploads a local store.

use std::sync::Arc;
use std::time::Duration;

use larch_runtime::Env;
use larch_store::{
    Catalog, CopyDirection, CopyTotals, Finding, Mark, Store, copy_audit_log, copy_keys, copy_marks,
    has_access_objects, upload_tenant,
};
use larch_telemetry::{Registry, Throttle};
use larch_types::{FactId, TenantId};
use larch_usage::copy_usage;
use tracing::{info, warn};

const LOG_PROGRESS_EVERY: Duration = Duration::from_secs(10);

/// Opens the store in a directory. `None` if Larch has never used that directory.
pub(super) type OpenLocal = Arc<dyn Fn(&str) -> Result<Option<Store>, String> + Send + Sync>;

/// The store that the settings name. Errors of its functions are the text to show.
#[derive(Clone)]
pub(super) struct Target {
    pub(super) env: Env,
    pub(super) location: String,
    /// The client of the roles.
    pub(super) held: Store,
    /// A client that works during the hold.
    pub(super) store: Store,
    /// `storage_config.abandoned_store`.
    pub(super) abandoned: String,
    pub(super) config_file: Option<String>,
    pub(super) open_local: OpenLocal,
}

/// The store that this disk has used before.
pub(super) struct Previous {
    pub(super) location: String,
    /// `None` if the disk has no record, but a store in the default directory.
    pub(super) mark: Option<FactId>,
}

pub(super) enum StoreDecision {
    /// The change hides nothing that is wanted.
    Accept,
    Upload(Store),
    Refuse(String),
}

/// Whether the location of a store is a local directory.
pub(crate) fn is_directory(location: &str) -> bool {
    location.starts_with('/')
}

impl Target {
    /// Changes nothing.
    pub(super) async fn judge(&self, previous: &Previous) -> Result<StoreDecision, String> {
        if self.abandoned == previous.location {
            warn!(previous = previous.location, "the data of the previous store is left behind");
            return Ok(StoreDecision::Accept);
        }
        let local =
            if is_directory(&previous.location) { (self.open_local)(&previous.location)? } else { None };
        if let Some(local) = &local
            && self.tenants(local).await?.is_empty()
        {
            if !has_access_objects(local).await.map_err(|error| error.to_string())? {
                return Ok(StoreDecision::Accept);
            }
            // Keys and the audit log follow to any store, and are no reason to refuse a start.
            if previous.mark.is_some() {
                return Ok(StoreDecision::Upload(local.clone()));
            }
        }
        let Some(mark) = previous.mark else {
            let Some(local) = local else { return Ok(StoreDecision::Accept) };
            return self.judge_leftover(local, &previous.location).await;
        };
        // Even if the bucket has the mark: it may be an old backup of the directory, or the upload of another process that
        // shared the directory with this one.
        if let Some(local) = local
            && !is_directory(&self.location)
            && (!has(&local, Mark::Uploaded).await? || has(&self.store, Mark::Data(mark)).await?)
        {
            return Ok(StoreDecision::Upload(local));
        }
        if has(&self.store, Mark::Data(mark)).await? {
            info!(
                previous = previous.location,
                store = self.location,
                "the store has the previous one's data"
            );
            return Ok(StoreDecision::Accept);
        }
        Ok(StoreDecision::Refuse(self.refusal(previous)))
    }

    /// Without a record, the directory may have been out of use for long. It must not overwrite a store that is in use.
    async fn judge_leftover(&self, local: Store, directory: &str) -> Result<StoreDecision, String> {
        if has(&local, Mark::Uploaded).await? {
            return Ok(StoreDecision::Accept);
        }
        if !is_directory(&self.location)
            && (has(&local, Mark::UploadBegun).await? || self.tenants(&self.store).await?.is_empty())
        {
            return Ok(StoreDecision::Upload(local));
        }
        let command = self.restore_command(directory);
        warn!("the local store {directory} is not used: if its data is wanted, add it with {command}");
        Ok(StoreDecision::Accept)
    }

    /// Copies the keys, all tenants, the usage and the audit log of `local`, which is in `directory`. Can be interrupted and repeated.
    pub(super) async fn upload(&self, local: &Store, directory: &str) -> Result<(), String> {
        let task = format!("uploading the local store {directory} to {}", self.location);
        // Keeps the last failure visible while the bucket is away.
        self.store.probe().await.map_err(|error| format!("{task} has failed: {error}"))?;
        Mark::UploadBegun.put(local).await.map_err(|error| format!("{task} has failed: {error}"))?;
        self.held.hold(task.clone());
        info!("{task}; queries fail until that is done");
        // First, because other processes with this store do not wait for the upload.
        let mut totals = CopyTotals::default();
        Box::pin(copy_keys(local, &self.store, &mut totals))
            .await
            .map_err(|error| format!("{task} has failed: {error}"))?;
        let tenants = self.tenants(local).await?;
        let throttle = Throttle::new(1, LOG_PROGRESS_EVERY);
        for (index, tenant) in tenants.iter().enumerate() {
            let mut tell = |CopyTotals { copied, present, remaining, .. }: CopyTotals| {
                let done = copied + present;
                let number = index + 1;
                let count = tenants.len();
                let text =
                    format!("{task}: tenant {number} of {count}, object {done} of {}", done + remaining);
                if throttle.admit(self.env.clock.monotonic()).is_some() {
                    info!("{text}");
                }
                self.held.hold(text);
            };
            let copied = Box::pin(upload_tenant(&self.env, (local, &self.store), tenant, &mut tell)).await;
            let damaged = copied.map_err(|error| format!("{task} has failed: {error}"))?;
            // Without a fact, queries would lack rows silently. Without a delete request, they would show deleted ones.
            if let Some(Finding { object, .. }) = damaged.first() {
                return Err(format!(
                    "{task} waits, because {object} is damaged: run `larchctl repair \
                     -common.storage.filesystem.chunks_directory={directory}`"
                ));
            }
        }
        let usage = Box::pin(copy_usage(&self.env, (local, &self.store), &mut totals)).await;
        for Finding { object, .. } in usage.map_err(|error| format!("{task} has failed: {error}"))? {
            warn!(object, "an object with usage is damaged, so it is not uploaded");
        }
        let audit_log = copy_audit_log((local, &self.store), CopyDirection::Restore, &mut totals);
        Box::pin(audit_log).await.map_err(|error| format!("{task} has failed: {error}"))?;
        copy_marks(local, &self.store).await.map_err(|error| format!("{task} has failed: {error}"))?;
        Mark::Uploaded.put(local).await.map_err(|error| format!("{task} has failed: {error}"))?;
        info!(
            directory,
            tenants = tenants.len(),
            "the local store is uploaded, and its directory may be deleted"
        );
        Ok(())
    }

    async fn tenants(&self, store: &Store) -> Result<Vec<TenantId>, String> {
        let catalog = Catalog::new(store.clone(), self.env.clone(), &Registry::default());
        catalog.tenants().await.map_err(|error| error.to_string())
    }

    fn refusal(&self, previous: &Previous) -> String {
        let old = &previous.location;
        let new = &self.location;
        let (source, hint) = match is_directory(old) {
            true => (old.as_str(), ""),
            false => ("OLD.yaml", ", where OLD.yaml is the previous configuration"),
        };
        let command = self.restore_command(source);
        format!(
            "the store has changed from {old} to {new}, which lacks its data. Undo the change, or stop all processes \
             and move the data with {command}{hint}. If the data is moved or not \
             wanted, set storage_config.abandoned_store to {old}"
        )
    }

    fn restore_command(&self, source: &str) -> String {
        match &self.config_file {
            Some(file) => format!("`larchctl restore -config.file={file} {source}`"),
            None => format!("`larchctl restore FLAGS {source}` with the flags of this process"),
        }
    }
}

async fn has(store: &Store, mark: Mark) -> Result<bool, String> {
    mark.is_in(store).await.map_err(|error| error.to_string())
}
