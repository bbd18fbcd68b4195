//! `agent-key`: keeps a key for the agents in a Kubernetes Secret. The Helm chart runs it as a Job.
//!
//! A template cannot draw the key itself: `helm template` and Argo CD would render another one each time.

use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use clap::Args;
use larch_client::Client;
use larch_routes::AccessRole;
use larch_routes::keys::{GrantText, ListedKey, NewKey};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::describe_grant;
use super::keys::{creation_failure, id_of};
use crate::connect::ConnectArgs;
use crate::failure::Failure;
use crate::kubernetes;
use crate::process::block_on;
use crate::terminal::{note, print};

const ENTRY: &str = "agent-key";
const KEY_NAME: &str = "agent";

/// The Job starts together with the servers' rollout. After this time it fails, and Kubernetes repeats it.
const PATIENCE: Duration = Duration::from_mins(10);
const PAUSE: Duration = Duration::from_secs(2);

/// Put a key that may only write into a Kubernetes Secret, unless it has one
///
/// It needs the role admin, and runs in a pod whose service account may get and patch the Secret.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  larchctl agent-key larch larch-agent-key kubernetes")]
pub(crate) struct AgentKeyArgs {
    /// Namespace of the Secret
    namespace: String,
    /// Name of the Secret
    secret: String,
    /// Tenant to which the key may write
    #[arg(value_name = "TENANT")]
    granted_tenant: String,
    /// If the agents have had a key for another tenant, stay with that tenant
    #[arg(long)]
    keep_tenant: bool,
    /// The agents' key from before the Secret had one; the file may be missing
    #[arg(long, value_name = "FILE", requires = "keep_tenant")]
    earlier_key: Option<PathBuf>,
    #[command(flatten)]
    server: ConnectArgs,
}

impl AgentKeyArgs {
    pub(crate) fn run(self) -> Result<(), Failure> {
        block_on(self.provide())
    }

    async fn provide(self) -> Result<(), Failure> {
        let client = self.server.connect()?;
        let keys = await_keys(&client).await?;
        let path = format!("/api/v1/namespaces/{}/secrets/{}", self.namespace, self.secret);
        let in_secret = |failure: Failure| failure.reword(|why| format!("the Secret {}: {why}", self.secret));
        let secret = kubernetes::get(&path).await.map_err(in_secret)?;
        let old = secret_entry(&secret).and_then(|text| find_key(&text, &keys));
        let grant = GrantText {
            tenants: vec![self.choose_tenant(old, &keys)?.to_owned()],
            roles: vec![AccessRole::Write],
            selectors: Vec::new(),
        };
        let description = describe_grant(&grant);
        let new =
            NewKey { name: KEY_NAME.to_owned(), grants: vec![grant.clone().into()], ..NewKey::default() };
        let old = old.filter(|old| !old.revoked);
        if let Some(old) = old.filter(|old| old.grants == [grant]) {
            return print(&format!("The agents keep the key {}: {description}.", old.id));
        }
        let created = client.create_key(&new).await.map_err(creation_failure)?;
        let change = json!({"data": {ENTRY: STANDARD.encode(created.key.reveal())}});
        if let Err(failure) = kubernetes::patch(&path, &change).await {
            client.revoke_key(&created.id).await?;
            return Err(in_secret(failure));
        }
        // Somebody may have put a key of other clients there.
        if let Some(old) = old.filter(|old| old.name == KEY_NAME && old.source == "store") {
            client.revoke_key(&old.id).await?;
        }
        print(&format!("The agents get the key {}: {description}.", created.id))
    }

    /// Agents without a tenant of their own write to that of their key, so a new key must not change it.
    fn choose_tenant<'a>(
        &'a self,
        old: Option<&'a ListedKey>,
        keys: &'a [ListedKey],
    ) -> Result<&'a str, Failure> {
        if !self.keep_tenant {
            return Ok(&self.granted_tenant);
        }
        let earlier = match &self.earlier_key {
            Some(file) => read_if_present(file)?.and_then(|text| find_key(&text, keys)),
            None => None,
        };
        Ok(old.or(earlier).and_then(only_tenant).unwrap_or(&self.granted_tenant))
    }
}

/// Lists the keys as soon as a server with access control answers.
async fn await_keys(client: &Client) -> Result<Vec<ListedKey>, Failure> {
    let deadline = Instant::now() + PATIENCE;
    let mut last_reason = String::new();
    loop {
        let failure = match client.keys().await {
            Ok(keys) => return Ok(keys),
            Err(error) => Failure::from(error),
        };
        if Instant::now() >= deadline {
            return Err(failure);
        }
        if failure.to_string() != last_reason {
            last_reason = failure.to_string();
            note(format_args!("Waiting for the servers: {last_reason}"));
        }
        sleep(PAUSE).await;
    }
}

fn secret_entry(secret: &Value) -> Option<String> {
    String::from_utf8(STANDARD.decode(secret["data"][ENTRY].as_str()?).ok()?).ok()
}

fn read_if_present(file: &Path) -> Result<Option<String>, Failure> {
    match fs::read_to_string(file) {
        Ok(text) => Ok(Some(text)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(Failure::input(file, error)),
    }
}

/// Also finds a key that is revoked.
fn find_key<'k>(text: &str, keys: &'k [ListedKey]) -> Option<&'k ListedKey> {
    let id = id_of(text.trim())?;
    keys.iter().find(|key| key.id == id)
}

/// `None` if the key has several tenants, or none.
fn only_tenant(key: &ListedKey) -> Option<&str> {
    let mut tenants = key.grants.iter().flat_map(|grant| &grant.tenants);
    let first = tenants.next()?;
    (first != "*" && tenants.all(|tenant| tenant == first)).then_some(first.as_str())
}
