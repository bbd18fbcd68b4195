//! `rules diff`, `rules sync` and `rules delete`.

use std::path::PathBuf;

use clap::Args;
use larch_client::Client;
use larch_rules::RuleNamespaces;

use super::changes::{Change, apply, compare, show};
use super::files::read_rules;
use super::server::{fetch, fetch_named};
use crate::connect::ConnectArgs;
use crate::consent::ConsentArgs;
use crate::failure::Failure;
use crate::terminal::{ColorArgs, Out, counted, note};

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  larchctl rules diff rules/
  larchctl rules diff --prune rules/     # also shows groups that the files no longer have")]
pub(crate) struct DiffArgs {
    #[command(flatten)]
    files: FileArgs,
    #[command(flatten)]
    color: ColorArgs,
    #[command(flatten)]
    server: ConnectArgs,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  larchctl rules sync shop.yaml
  larchctl rules sync --prune --yes rules/")]
pub(crate) struct SyncArgs {
    #[command(flatten)]
    files: FileArgs,
    #[command(flatten)]
    consent: ConsentArgs,
    #[command(flatten)]
    color: ColorArgs,
    #[command(flatten)]
    server: ConnectArgs,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  larchctl rules delete shop checkout
  larchctl rules delete shop --yes")]
pub(crate) struct RemoveArgs {
    /// Namespace, as `rules list` shows it
    namespace: String,
    /// Removes only this group, and not the whole namespace
    group: Option<String>,
    #[command(flatten)]
    consent: ConsentArgs,
    #[command(flatten)]
    color: ColorArgs,
    #[command(flatten)]
    server: ConnectArgs,
}

#[derive(Debug, Args)]
struct FileArgs {
    /// Rule files, or folders with *.yaml and *.yml files at any depth. A file without `namespace:` gets its name without
    /// the extension
    #[arg(required = true, value_name = "PATH")]
    paths: Vec<PathBuf>,
    /// Includes the removal of groups that the files lack, but only in the namespaces of the files
    #[arg(long)]
    prune: bool,
    /// Extends --prune to all namespaces of the tenant, also to those that were made in Grafana
    #[arg(long, requires = "prune")]
    all_namespaces: bool,
}

impl DiffArgs {
    pub(super) async fn run(self) -> Result<(), Failure> {
        let changes = self.files.plan(&self.files.read()?, &self.server.connect()?).await?;
        if changes.is_empty() {
            return Ok(());
        }
        show(&changes, Out::new(self.color))?;
        Err(Failure::Problems(String::new()))
    }
}

impl SyncArgs {
    pub(super) async fn run(self) -> Result<(), Failure> {
        let wanted = self.files.read()?;
        let client = self.server.connect()?;
        let changes = self.files.plan(&wanted, &client).await?;
        if changes.is_empty() {
            note("The server already has these rules.");
            return Ok(());
        }
        show(&changes, Out::new(self.color))?;
        if !self.consent.allows(&format!("Apply this to {}?", client.endpoint()))? {
            return Ok(());
        }
        apply(&changes, &client).await?;
        for change in compare(&fetch(&client).await?, &wanted).iter().filter(|change| change.after.is_some())
        {
            note(format_args!(
                "Warning: {} still differs, as `rules diff` shows. Loki drops keep_firing_for, query_offset, \
                 source_tenants and the labels of a group.",
                change.path()
            ));
        }
        Ok(())
    }
}

impl RemoveArgs {
    pub(super) async fn run(self) -> Result<(), Failure> {
        let client = self.server.connect()?;
        let groups = fetch_named(&client, Some(&self.namespace), self.group.as_deref()).await?;
        let changes = compare(&groups, &RuleNamespaces::new());
        show(&changes, Out::new(self.color))?;
        let question =
            format!("Remove {} from {}?", counted(changes.len() as u64, "group"), client.endpoint());
        if self.consent.allows(&question)? { apply(&changes, &client).await } else { Ok(()) }
    }
}

impl FileArgs {
    fn read(&self) -> Result<RuleNamespaces, Failure> {
        let wanted = read_rules(&self.paths)?;
        if self.all_namespaces && wanted.values().all(Vec::is_empty) {
            let text = "the files have no groups, so --all-namespaces would remove all rules: use `rules delete` for that";
            return Err(Failure::Usage(text.to_owned()));
        }
        Ok(wanted)
    }

    async fn plan(&self, wanted: &RuleNamespaces, client: &Client) -> Result<Vec<Change>, Failure> {
        let mut stored = fetch(client).await?;
        stored.retain(|namespace, _| self.all_namespaces || wanted.contains_key(namespace));
        let mut changes = compare(&stored, wanted);
        if !self.prune {
            for kept in changes.extract_if(.., |change| change.after.is_none()) {
                note(format_args!("{} is only on the server. --prune removes it.", kept.path()));
            }
        }
        Ok(changes)
    }
}
