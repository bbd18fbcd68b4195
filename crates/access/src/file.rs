//! The access file: its format, its checks, and its first version.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;

use arc_swap::ArcSwap;
use larch_config::{IgnoredKeys, Node, Origin, Problem, parse_yaml, read_over};
use larch_runtime::Random;
use larch_types::{Secret, Section, TenantId, quoted};
use serde::{Deserialize, Serialize};

use crate::grant::{EMPTY_SELECTORS, Grant, GrantText, Holder, InvalidGrants, compile_grants, exact_tenant};
use crate::key::{CredentialId, InvalidKeyRecord, KEY_PREFIX, KeyRecord, KnownKey, random_hex};
use crate::password::Password;
use crate::principal::Person;
use crate::secrets::Secrets;

/// Anybody with a cookie can try guesses at will.
const MIN_SECRET_BYTES: usize = 32;

/// The version of the file that is in use.
pub(crate) type CurrentFile = Arc<ArcSwap<AccessFile>>;

/// A validated access file.
pub(crate) struct AccessFile {
    pub(crate) secrets: Secrets,
    /// Empty for a public client.
    pub(crate) oidc_client_secret: Secret,
    pub(crate) keys: BTreeMap<CredentialId, Arc<KnownKey>>,
    pub(crate) users: BTreeMap<String, User>,
    pub(crate) certificates: GrantsByName,
    pub(crate) groups: GrantsByName,
    subjects: GrantsByName,
    everyone: Vec<Grant>,
    pub(crate) denied: BTreeSet<String>,
}

type GrantsByName = BTreeMap<String, Arc<[Grant]>>;

pub(crate) struct User {
    pub(crate) password: Arc<Password>,
    pub(crate) grants: Arc<[Grant]>,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct FileText {
    secret: Secret,
    previous_secrets: Vec<Secret>,
    oidc_client_secret: Secret,
    keys: Vec<KeyRecord>,
    users: Vec<UserText>,
    certificates: Vec<HolderText>,
    groups: Vec<HolderText>,
    subjects: Vec<HolderText>,
    /// Grants of everybody with a valid token.
    everyone: Vec<GrantText>,
    denied: Vec<String>,
}

impl Section for FileText {}

#[derive(Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct UserText {
    name: String,
    password_hash: Secret,
    grants: Vec<GrantText>,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct HolderText {
    name: String,
    grants: Vec<GrantText>,
}

/// The reason why an access file is refused. It never quotes a secret.
#[derive(Debug, thiserror::Error)]
pub enum AccessFileError {
    #[error("read {path}: {error}")]
    Read { path: String, error: io::Error },
    /// Invalid YAML, an unknown key, or a value of another type.
    #[error("{0}")]
    Syntax(Problem),
    #[error("{0}: {EMPTY_SELECTORS}")]
    EmptySelectors(Origin),
    #[error("{path}: {error}")]
    Entry { path: String, error: Box<InvalidAccessEntry> },
}

/// A mistake in an access file that is well-formed.
#[derive(Debug, thiserror::Error)]
pub enum InvalidAccessEntry {
    #[error(
        "secret and previous_secrets need {MIN_SECRET_BYTES} random characters or more, as from `openssl rand -hex 32`"
    )]
    ShortSecret,
    #[error("secret: variables are not replaced in the access file; write the secret itself")]
    VariableInSecret,
    /// `number` counts from 1.
    #[error("keys: entry {number}: {error}")]
    Key { number: usize, error: InvalidKeyRecord },
    #[error("keys: the id {id} appears twice")]
    RepeatedKey { id: String },
    #[error("denied: name a key by its id, which is the part between the underscores")]
    WholeKeyDenied,
    #[error("users: {}: a user needs a name of its own, without a colon", quoted(name))]
    UserName { name: String },
    #[error("users: {}: password_hash is no Argon2 hash; `larchctl access hash` prints one", quoted(name))]
    PasswordHash { name: String },
    #[error("{list}: {}: each entry needs a name of its own", quoted(name))]
    HolderName { list: &'static str, name: String },
    #[error("{list}: {}: {error}", quoted(name))]
    Grants { list: &'static str, name: String, error: InvalidGrants },
    #[error("everyone: {0}")]
    Everyone(InvalidGrants),
}

impl AccessFile {
    pub(crate) fn read(path: &str) -> Result<Self, AccessFileError> {
        let text = std::fs::read_to_string(path)
            .map_err(|error| AccessFileError::Read { path: path.to_owned(), error })?;
        Self::parse(path, &text)
    }

    /// A misspelt key is an error: without its `selectors`, a grant would cover all streams.
    pub(crate) fn parse(path: &str, text: &str) -> Result<Self, AccessFileError> {
        let describe = |mut problem: Problem| {
            problem.path = problem.path.trim_start_matches('.').to_owned();
            AccessFileError::Syntax(problem)
        };
        let empty = parse_yaml(path, "").map_err(describe)?;
        let node = parse_yaml(path, text).map_err(describe)?;
        let (text, unknown) = read_over(&empty, &node, &IgnoredKeys::default(), "").map_err(describe)?;
        if let Some(problem) = unknown.into_iter().next() {
            return Err(describe(problem));
        }
        if let Some(empty) = find_empty_selectors(&node) {
            return Err(AccessFileError::EmptySelectors(empty.origin().clone()));
        }
        Self::compile(text)
            .map_err(|error| AccessFileError::Entry { path: path.to_owned(), error: Box::new(error) })
    }

    fn compile(text: FileText) -> Result<Self, InvalidAccessEntry> {
        if [&text.secret]
            .into_iter()
            .chain(&text.previous_secrets)
            .any(|secret| secret.reveal().len() < MIN_SECRET_BYTES)
        {
            return Err(InvalidAccessEntry::ShortSecret);
        }
        if text.secret.reveal().contains("${") {
            return Err(InvalidAccessEntry::VariableInSecret);
        }
        let mut keys = BTreeMap::new();
        for (index, record) in text.keys.into_iter().enumerate() {
            let key =
                record.compile().map_err(|error| InvalidAccessEntry::Key { number: index + 1, error })?;
            if let Some(twin) = keys.insert(key.id, Arc::new(key)) {
                return Err(InvalidAccessEntry::RepeatedKey { id: twin.id.to_string() });
            }
        }
        let is_key = |entry: &String| entry.starts_with(KEY_PREFIX) && entry.len() >= KEY_PREFIX.len() + 16;
        if text.denied.iter().any(is_key) {
            return Err(InvalidAccessEntry::WholeKeyDenied);
        }
        let has_everyone = !text.everyone.is_empty();
        let everyone = has_everyone.then(|| compile_grants(&text.everyone, Holder::Person)).transpose();
        Ok(Self {
            secrets: Secrets { current: text.secret, previous: text.previous_secrets },
            oidc_client_secret: text.oidc_client_secret,
            keys,
            users: compile_users(text.users)?,
            certificates: compile_holders("certificates", text.certificates, Holder::Other)?,
            groups: compile_holders("groups", text.groups, Holder::Person)?,
            subjects: compile_holders("subjects", text.subjects, Holder::Person)?,
            everyone: everyone.map_err(InvalidAccessEntry::Everyone)?.unwrap_or_default(),
            denied: text.denied.into_iter().collect(),
        })
    }

    /// Whether the file has grants that only a token can use.
    pub(crate) fn has_people(&self) -> bool {
        !(self.groups.is_empty() && self.subjects.is_empty() && self.everyone.is_empty())
    }

    /// Names of groups must be equal, not just similar. The claim cannot name the `reserved` tenant.
    pub(crate) fn grants_of(&self, person: &Person, reserved: Option<&TenantId>) -> Arc<[Grant]> {
        let claimed = person.tenants.iter().filter_map(|name| exact_tenant(name).ok());
        let claimed: Vec<TenantId> = claimed.filter(|tenant| Some(tenant) != reserved).collect();
        let of_groups = person.groups.iter().filter_map(|group| self.groups.get(group));
        let named = of_groups.chain(self.subjects.get(&person.subject)).flat_map(|grants| grants.iter());
        self.everyone.iter().chain(named).map(|grant| grant.with_claim(&claimed)).collect()
    }
}

fn find_empty_selectors(node: &Node) -> Option<&Node> {
    let is_empty =
        |list: &&Node| list.elements().is_empty() && list.text().is_none_or(|text| text.trim().is_empty());
    let mut children = node.entries().map(|(_, child)| child).chain(node.elements());
    node.child("selectors").filter(is_empty).or_else(|| children.find_map(find_empty_selectors))
}

fn compile_users(texts: Vec<UserText>) -> Result<BTreeMap<String, User>, InvalidAccessEntry> {
    let mut users = BTreeMap::new();
    for UserText { name, password_hash, grants } in texts {
        if name.is_empty() || name.contains(':') || users.contains_key(&name) {
            return Err(InvalidAccessEntry::UserName { name });
        }
        let Some(password) = Password::new(password_hash.reveal()) else {
            return Err(InvalidAccessEntry::PasswordHash { name });
        };
        let grants = compile_grants(&grants, Holder::Other).map_err(|error| InvalidAccessEntry::Grants {
            list: "users",
            name: name.clone(),
            error,
        })?;
        users.insert(name, User { password: Arc::new(password), grants: grants.into() });
    }
    Ok(users)
}

fn compile_holders(
    list: &'static str,
    texts: Vec<HolderText>,
    holder: Holder,
) -> Result<GrantsByName, InvalidAccessEntry> {
    let mut holders = BTreeMap::new();
    for HolderText { name, grants } in texts {
        if name.is_empty() || holders.contains_key(&name) {
            return Err(InvalidAccessEntry::HolderName { list, name });
        }
        let grants = compile_grants(&grants, holder).map_err(|error| InvalidAccessEntry::Grants {
            list,
            name: name.clone(),
            error,
        })?;
        holders.insert(name, grants.into());
    }
    Ok(holders)
}

/// A new access file, and the key of its admin.
pub struct FirstFile {
    pub text: String,
    pub admin_key: Secret,
}

pub fn first_file(random: &Random) -> FirstFile {
    let (key, KeyRecord { id, sha256, .. }) = KeyRecord::draw(random);
    let text = format!(
        r#"# Who may do what in Larch. All processes need this file, and reload it when it changes.

# Protects logins, forwarded requests and the audit log. Keep it secret.
secret: "{secret}"

# These keys work even while the object store is down. Create others with `larchctl key create`.
keys:
  - id: "{id}"
    name: admin
    sha256: "{sha256}"
    grants:
      - tenants: ["*"]
        roles: [read, write, rules, delete, monitor, admin]

# With access.oidc.issuer, people get the grants of their groups:
#
# groups:
#   - name: developers
#     grants:
#       - tenants: [shop]
#         roles: [read]
#         selectors: ['{{env="dev"}}']
"#,
        secret = random_hex(random)
    );
    FirstFile { text, admin_key: Secret::new(key) }
}

/// Fails if a server would refuse this text. `path` appears in the error.
pub fn check_access_file(path: &str, text: &str) -> Result<(), AccessFileError> {
    AccessFile::parse(path, text).map(drop)
}

/// Fuzz target for the access file.
pub fn fuzz_access_file(bytes: &[u8]) {
    drop(AccessFile::parse("access.yaml", &String::from_utf8_lossy(bytes)));
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with(more: &str) -> Result<AccessFile, AccessFileError> {
        AccessFile::parse("access.yaml", &(first_file(&Random::from_seed(1)).text + more))
    }

    #[test]
    fn the_first_file_knows_its_key_and_its_example_is_valid() {
        let FirstFile { text, admin_key } = first_file(&Random::from_seed(1));
        assert!(!text.contains(admin_key.reveal()));
        let (rest, example) = text.split_once("#\n").unwrap();
        let file = AccessFile::parse("access.yaml", &format!("{rest}{}", example.replace("# ", ""))).unwrap();
        let key = &file.keys[&CredentialId::of_key(admin_key.reveal()).unwrap()];
        assert!(key.matches(admin_key.reveal()) && !key.matches("larch_"));
        assert!(file.groups.contains_key("developers"));
    }

    #[test]
    fn mistakes_are_errors() {
        for (more, reason) in [
            (
                "groups: [{name: a, grants: [{tenants: [a], roles: [read], selector: ['{a=\"b\"}']}]}]",
                "unknown key",
            ),
            ("groups: [{name: a, grants: [{tenants: [a], roles: [reed]}]}]", "reed"),
            ("groups: [{grants: [{tenants: [a], roles: [read]}]}]", "name of its own"),
            ("everyone: [{tenants: [a], roles: [read], selectors: []}]", "selectors is empty"),
            ("everyone:\n- tenants: [a]\n  roles: [read]\n  selectors:\n", "selectors is empty"),
            ("denied: [larch_0123456789abcdef]", "by its id"),
            ("certificates: [{name: a}]", "no grants"),
            (
                "users: [{name: a, password_hash: hunter2, grants: [{roles: [admin]}]}]",
                "larchctl access hash",
            ),
            ("previous_secrets: [hunter2]", "32 random characters"),
        ] {
            let error = with(more).err().expect(more).to_string();
            assert!(error.starts_with("access.yaml") && error.contains(reason), "{error}");
            assert!(!error.contains("hunter2"), "{error}");
        }
        assert!(
            AccessFile::parse("access.yaml", "").is_err(),
            "a truncated file must not replace a good one"
        );
    }

    #[test]
    fn a_selector_keeps_its_commas() {
        let file =
            with("everyone: [{tenants: [a], roles: [read], selectors: ['{a=\"b\", c=\"d\"}']}]").unwrap();
        assert_eq!(file.everyone[0].text.selectors, [r#"{a="b", c="d"}"#]);
    }

    #[test]
    fn survives_mutations() {
        let text = first_file(&Random::from_seed(1)).text;
        larch_testkit::fuzz::mutations(&[text.as_bytes()], fuzz_access_file);
    }
}
