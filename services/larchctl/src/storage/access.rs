//! Chooses the tenants and archives that a command works on, and gives errors of the store their exit code.

use std::error::Error;
use std::path::Path;

use clap::Args;
use larch_launch::Tool;
use larch_store::{CatalogError, ObjectError, StoreError};
use larch_types::TenantId;

use crate::failure::Failure;

/// Texts of the refusals that concern credentials or permissions. A missing bucket is a refusal too, but no denial.
const DENIALS: [&str; 3] = ["the store answers 401", "the store answers 403", "Permission denied"];

// `LARCH_TENANT` does not count, because a variable for queries must not narrow a check or a backup unnoticed.
#[derive(Debug, Args)]
pub(crate) struct TenantArgs {
    /// Only this tenant [default: all]
    #[arg(long, value_name = "ID")]
    pub(super) tenant: Option<TenantId>,
}

impl TenantArgs {
    pub(super) async fn choose(&self, tool: &Tool) -> Result<Vec<TenantId>, Failure> {
        choose_tenants(tool, self.tenant.as_slice()).await
    }
}

/// The end of the help of a command that opens the store.
pub(super) fn store_help(examples: &str) -> String {
    format!(
        "The command finds the store as a server does. Add the server's own flags, such as -config.file=FILE or \
         -common.path-prefix=DIR, or set its LARCH__* variables.\n\nExamples:\n{examples}"
    )
}

/// The named tenants, or else all. An unknown name is an error, because a typo must not look like a success.
pub(super) async fn choose_tenants(tool: &Tool, named: &[TenantId]) -> Result<Vec<TenantId>, Failure> {
    let all = tool.catalog.tenants().await?;
    if let Some(tenant) = named.iter().find(|tenant| !all.contains(tenant)) {
        return Err(Failure::Usage(format!(
            "tenant {tenant} has no objects there: check its name and the configuration"
        )));
    }
    Ok(all.into_iter().filter(|tenant| named.is_empty() || named.contains(tenant)).collect())
}

/// Opens an existing archive. A mistyped directory must not look like an empty one.
pub(super) async fn open_archive(tool: &Tool, place: &str) -> Result<Tool, Failure> {
    Path::new(place)
        .metadata()
        .map_err(|error| Failure::Usage(format!("open the backup {place}: {error}")))?;
    open_target(tool, place).await
}

pub(super) async fn open_target(tool: &Tool, place: &str) -> Result<Tool, Failure> {
    let other = tool.open_other(place).await?;
    if other.location == tool.location {
        return Err(Failure::Usage(format!("{place} is the store of the installation itself")));
    }
    Ok(other)
}

/// Whether the store does not answer. After any other error, a command continues with the next tenant.
pub(super) fn is_outage(error: &ObjectError) -> bool {
    failed_request(error).is_some_and(|request| request.failure().is_transient())
}

/// Formats an error with those causes that it does not name itself.
pub(super) fn with_causes(error: &dyn Error) -> String {
    let mut text = error.to_string();
    let mut next = error.source();
    while let Some(source) = next {
        let cause = source.to_string();
        if !text.contains(&cause) {
            text = format!("{text}: {cause}");
        }
        next = source.source();
    }
    text
}

fn failed_request(error: &ObjectError) -> Option<&StoreError> {
    match error {
        ObjectError::Store(error) | ObjectError::Catalog(CatalogError::Store(error)) => Some(error),
        _ => None,
    }
}

impl From<ObjectError> for Failure {
    fn from(error: ObjectError) -> Self {
        let text = with_causes(&error);
        match failed_request(&error).map(StoreError::failure) {
            Some(larch_store::Failure::Refused) if DENIALS.iter().any(|denial| text.contains(denial)) => {
                Self::Denied(text)
            }
            // These are damage.
            None | Some(larch_store::Failure::Missing | larch_store::Failure::Short) => Self::Command(text),
            Some(_) => Self::Server(text),
        }
    }
}

impl From<CatalogError> for Failure {
    fn from(error: CatalogError) -> Self {
        ObjectError::from(error).into()
    }
}
