//! `larchctl key`: creates, lists and revokes keys.

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, Subcommand};
use http::StatusCode;
use larch_client::ClientError;
use larch_routes::AccessRole;
use larch_routes::keys::{GrantText, ListedKey, NewGrant, NewKey};
use larch_types::{ByteSize, Timestamp};
use serde_json::{Value, json};

use super::{describe_grant, print_key};
use crate::connect::ConnectArgs;
use crate::failure::Failure;
use crate::process::{block_on, now};
use crate::terminal::{Cell, Format, Out, OutputArgs, Table, note};
use crate::times::{format_time, format_utc, parse_duration, parse_time};

const COLUMNS: [&str; 9] =
    ["id", "name", "state", "expires", "grants", "daily_scanned_bytes", "source", "creator", "created"];
/// The others would not fit on a terminal.
const TEXT_COLUMNS: usize = 5;

/// Create, list and revoke keys. This needs the role admin
#[derive(Debug, Subcommand)]
pub(crate) enum KeyCommand {
    /// Create a key, and print it. The server cannot show it again
    Create(Box<CreateArgs>),
    /// List the keys with their grants
    List(ListArgs),
    /// Revoke a key for good. All processes refuse it within 30 s
    Revoke(RevokeArgs),
}

// Here, `--tenant` belongs to the grant. The tenant of the connection, which may come from a variable, must not get into it.
#[derive(Debug, Args)]
#[command(
    mut_arg("tenant", |tenant| tenant.long("org-id").alias(None).hide(true)),
    after_help = r#"Examples:
  larchctl key create --tenant shop --role write --name promtail
  larchctl key create --tenant shop --role read,write --selector '{env="dev"}'
  larchctl key create --tenant shop --role read --expires 30d --daily-scanned-bytes 10GB
  larchctl key create --role monitor --name prometheus"#
)]
pub(crate) struct CreateArgs {
    /// Tenant that the key may use, or '*' for all. Repeat it for several. Variables and profiles do not set it
    #[arg(long = "tenant", value_name = "ID")]
    tenants: Vec<String>,
    /// Roles, separated by commas. monitor and admin cover the whole cluster
    #[arg(long = "role", value_name = "ROLE", value_delimiter = ',', value_parser = role_parser(), required = true)]
    roles: Vec<AccessRole>,
    /// Limits the key to these streams. Repeat it to allow further streams
    #[arg(long = "selector", value_name = "SELECTOR")]
    selectors: Vec<String>,
    /// Name in lists and in the audit log
    #[arg(long)]
    name: Option<String>,
    /// Lifetime such as 30d, or a time such as 2027-01-31 [default: never]
    #[arg(long, value_name = "WHEN", value_parser = parse_expiry)]
    expires: Option<Timestamp>,
    /// Bytes that its queries may scan per day in UTC, such as 10GB [default: no limit]
    #[arg(long, value_name = "SIZE")]
    daily_scanned_bytes: Option<ByteSize>,
    #[command(flatten)]
    server: ConnectArgs,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  larchctl key list
  larchctl key list -o json    # also budgets, creators and times of creation")]
pub(crate) struct ListArgs {
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    server: ConnectArgs,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  larchctl key revoke 3f9c0a5d71e24b68")]
pub(crate) struct RevokeArgs {
    /// Id of the key, as `key list` shows it. Of a whole key, only the id is sent
    id: String,
    #[command(flatten)]
    server: ConnectArgs,
}

impl KeyCommand {
    pub(crate) fn run(self) -> Result<(), Failure> {
        match self {
            Self::Create(arguments) => block_on(arguments.run()),
            Self::List(arguments) => block_on(arguments.run()),
            Self::Revoke(arguments) => block_on(arguments.run()),
        }
    }
}

impl CreateArgs {
    async fn run(self) -> Result<(), Failure> {
        let grant = GrantText { tenants: self.tenants, roles: self.roles, selectors: self.selectors };
        check_grant(&grant).map_err(Failure::Usage)?;
        let description = describe_grant(&grant);
        let new = NewKey {
            name: self.name.unwrap_or_default(),
            grants: vec![grant.into()],
            expires: self.expires.map(format_utc),
            daily_scanned_bytes: self.daily_scanned_bytes,
        };
        let created = self.server.connect()?.create_key(&new).await.map_err(creation_failure)?;
        note(format_args!("Created the key {}: {description}. It is shown only once.", created.id));
        print_key(&created.key)
    }
}

fn role_parser() -> impl TypedValueParser<Value = AccessRole> {
    let find =
        |name: String| AccessRole::ALL.into_iter().find(|role| role.name() == name).ok_or("unknown role");
    PossibleValuesParser::new(AccessRole::ALL.map(AccessRole::name)).try_map(find)
}

/// The server checks this too, but cannot name the flags.
fn check_grant(grant: &GrantText) -> Result<(), String> {
    let is_limited = grant.tenants.iter().any(|tenant| tenant != "*") || !grant.selectors.is_empty();
    for role in &grant.roles {
        let is_for_cluster = role.is_for_cluster();
        if is_for_cluster && is_limited {
            return Err(format!(
                "the role {role} covers the whole cluster, so --tenant and --selector cannot limit it: give it a key of \
                 its own"
            ));
        }
        if !is_for_cluster && grant.tenants.is_empty() {
            return Err(format!(
                "the role {role} needs --tenant, with '*' for all; LARCH_TENANT and profiles do not count here"
            ));
        }
    }
    Ok(())
}

pub(super) fn creation_failure(error: ClientError) -> Failure {
    let may_exist = match &error {
        ClientError::Status { status, .. } => status.is_server_error(),
        ClientError::Broken { .. } | ClientError::Timeout { .. } => true,
        _ => false,
    };
    let advice =
        if may_exist { "\nThe key may exist anyway: see `larchctl key list`, and revoke it." } else { "" };
    Failure::from(error).reword(|text| format!("{text}{advice}"))
}

fn parse_expiry(text: &str) -> Result<Timestamp, String> {
    let time = parse_duration(text).map(|lifetime| now().plus(lifetime)).or_else(|_| parse_time(text));
    time.map_err(|_| "write a lifetime such as 12h or 30d, or a time such as 2027-01-31".to_owned())
}

impl ListArgs {
    async fn run(self) -> Result<(), Failure> {
        let mut keys = self.server.connect()?.keys().await?;
        keys.sort_by_key(|key| key.created.as_deref().and_then(|time| time.parse::<Timestamp>().ok()));
        let columns = if self.output.format == Format::Text { TEXT_COLUMNS } else { COLUMNS.len() };
        let mut table = Table::new(&COLUMNS[..columns]);
        for key in keys {
            table.add(cells(key).into_iter().take(columns).collect());
        }
        table.write(&mut Out::new(self.output.color), self.output.format)
    }
}

fn cells(key: ListedKey) -> [Cell; COLUMNS.len()] {
    let expiry = key.expires.as_deref().and_then(|time| time.parse::<Timestamp>().ok());
    let state = match expiry {
        _ if key.revoked => "revoked",
        Some(time) if time <= now() => "expired",
        _ => "valid",
    };
    let grants = Vec::from_iter(key.grants.iter().map(describe_grant)).join("; ");
    let for_programs = |value: Value| Cell { text: String::new(), value };
    [
        Cell::text(key.id),
        Cell::text(key.name),
        Cell::text(state),
        Cell { text: expiry.map_or_else(|| "never".to_owned(), format_time), value: key.expires.into() },
        Cell { text: grants, value: json!(Vec::from_iter(key.grants.into_iter().map(NewGrant::from))) },
        for_programs(key.daily_scanned_bytes.into()),
        for_programs(key.source.into()),
        for_programs(key.creator.into()),
        for_programs(key.created.into()),
    ]
}

impl RevokeArgs {
    async fn run(self) -> Result<(), Failure> {
        // The text may be a damaged key, so it is neither quoted nor sent.
        let id = id_of(&self.id).ok_or_else(|| {
            Failure::Usage("an id has 16 hexadecimal digits; `larchctl key list` shows them".to_owned())
        })?;
        match self.server.connect()?.revoke_key(id).await {
            Err(ClientError::Status { status: StatusCode::NOT_FOUND | StatusCode::CONFLICT, text }) => {
                return Err(Failure::Command(text));
            }
            revoked => revoked?,
        }
        note(format_args!("Revoked the key {id}. All processes refuse it within 30 s."));
        Ok(())
    }
}

/// Accepts `ID` and `larch_ID_SECRET`.
pub(super) fn id_of(text: &str) -> Option<&str> {
    let id = text.strip_prefix("larch_").map_or(Some(text), |rest| rest.split('_').next())?;
    (id.len() == 16 && id.bytes().all(|byte| byte.is_ascii_hexdigit())).then_some(id)
}
