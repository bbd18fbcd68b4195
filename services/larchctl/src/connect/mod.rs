//! Finds the server, the tenant and the credentials.
//!
//! Flags win. The rest comes from the profile that the user names, or else from `LARCH_*` and then logcli's variables. The
//! profile `default` counts only if none of these has an address. Credentials that no flag names reach only their own server.

mod profiles;
mod source;

use std::ffi::OsString;
use std::path::PathBuf;

use clap::{Args, FromArgMatches};
use larch_client::{Client, ClientCertificate, ClientOptions, Credentials, Endpoint, Retries, TlsOptions};
use larch_routes::operations::BUILD_INFO;
use larch_types::{Secret, Span};
use serde::Deserialize;
pub(crate) use source::SourceArgs;

use crate::failure::Failure;
use crate::process::variable;
use crate::times::parse_duration;

const DEFAULT_ADDRESS: &str = "http://localhost:3100";

/// Names of variables, in the order of the fields of [`Settings`].
const LARCH_VARIABLES: [&str; 12] = [
    "LARCH_ADDR",
    "LARCH_TENANT",
    "LARCH_USERNAME",
    "LARCH_PASSWORD",
    "LARCH_PASSWORD_FILE",
    "LARCH_TOKEN",
    "LARCH_TOKEN_FILE",
    "LARCH_CA_CERT",
    "LARCH_CERT",
    "LARCH_KEY",
    "LARCH_TLS_SKIP_VERIFY",
    "LARCH_RETRIES",
];
const LOGCLI_VARIABLES: [&str; 12] = [
    "LOKI_ADDR",
    "LOKI_ORG_ID",
    "LOKI_USERNAME",
    "LOKI_PASSWORD",
    "LOKI_PASSWORD_FILE",
    "LOKI_BEARER_TOKEN",
    "LOKI_BEARER_TOKEN_FILE",
    "LOKI_CA_CERT_PATH",
    "LOKI_CLIENT_CERT_PATH",
    "LOKI_CLIENT_KEY_PATH",
    "LOKI_TLS_SKIP_VERIFY",
    "LOKI_CLIENT_RETRIES",
];

/// Secrets have no flag, because other users can read command lines.
#[derive(Debug, Clone, Default, Args)]
#[command(next_help_heading = "Server")]
pub(crate) struct ConnectArgs {
    /// Address of the server [env: LARCH_ADDR, LOKI_ADDR] [default: http://localhost:3100]
    #[arg(long, alias = "address", value_name = "URL")]
    pub(crate) addr: Option<String>,
    /// Tenant, sent as X-Scope-OrgID [env: LARCH_TENANT, LOKI_ORG_ID]
    #[arg(long, alias = "org-id", value_name = "ID")]
    pub(crate) tenant: Option<String>,
    /// Section of ~/.config/larch/profiles.toml that replaces the variables [env: LARCH_PROFILE]
    #[arg(long, value_name = "NAME")]
    pub(crate) profile: Option<String>,
    /// User for basic authentication. The password comes from LARCH_PASSWORD or --password-file [env: LARCH_USERNAME]
    #[arg(long, value_name = "NAME", hide_short_help = true)]
    username: Option<String>,
    /// File with the password [env: LARCH_PASSWORD_FILE]
    #[arg(long, value_name = "FILE", hide_short_help = true)]
    password_file: Option<PathBuf>,
    /// File with a bearer token. LARCH_TOKEN can hold the token itself [env: LARCH_TOKEN_FILE]
    #[arg(long, alias = "bearer-token-file", value_name = "FILE", hide_short_help = true)]
    token_file: Option<PathBuf>,
    /// Trusts only this certificate authority [env: LARCH_CA_CERT]
    #[arg(long, value_name = "FILE", hide_short_help = true)]
    ca_cert: Option<PathBuf>,
    /// Client certificate [env: LARCH_CERT]
    #[arg(long, value_name = "FILE", hide_short_help = true)]
    cert: Option<PathBuf>,
    /// Key of the client certificate [env: LARCH_KEY]
    #[arg(long, value_name = "FILE", hide_short_help = true)]
    key: Option<PathBuf>,
    /// Accepts any certificate of the server [env: LARCH_TLS_SKIP_VERIFY]
    #[arg(long, hide_short_help = true)]
    tls_skip_verify: bool,
    /// Retries of a request that finds the server away or busy. By default, only commands that run long retry [env: LARCH_RETRIES]
    #[arg(long, value_name = "N", hide_short_help = true)]
    retries: Option<u32>,
    /// Limit for one request with its retries [default: 10m]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration, hide_short_help = true)]
    pub(crate) request_timeout: Option<Span>,
}

/// The settings of one source: the flags, a set of variables, or a profile.
#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, expecting = "a section such as [prod]")]
struct Settings {
    addr: Option<String>,
    tenant: Option<String>,
    username: Option<String>,
    password: Option<String>,
    password_file: Option<PathBuf>,
    token: Option<String>,
    token_file: Option<PathBuf>,
    ca_cert: Option<PathBuf>,
    cert: Option<PathBuf>,
    key: Option<PathBuf>,
    tls_skip_verify: Option<bool>,
    retries: Option<u32>,
}

/// All that a client needs.
pub(crate) struct Server {
    pub(crate) endpoint: Endpoint,
    pub(crate) options: ClientOptions,
}

impl ConnectArgs {
    /// A client for a command that somebody waits for. It fails at once, unless the user asks for retries.
    pub(crate) fn connect(&self) -> Result<Client, Failure> {
        self.resolve(0)?.connect()
    }

    /// A client for a long command. It outlasts a restart of the server: ten retries take 1.5 to 3 minutes.
    pub(crate) fn connect_patiently(&self) -> Result<Client, Failure> {
        self.resolve(10)?.connect()
    }

    /// Like [`Self::connect_patiently`], but a wrong address fails at once, unless the user asks for retries.
    pub(crate) async fn connect_if_reachable(&self) -> Result<Client, Failure> {
        let mut probe = http::Request::default();
        *probe.uri_mut() = http::Uri::from_static(BUILD_INFO.path);
        self.connect()?.send(probe).await?;
        self.connect_patiently()
    }

    /// Picks these flags out of an unfinished command line.
    pub(crate) fn find_in(words: impl IntoIterator<Item = OsString>) -> Option<Self> {
        let command = Self::augment_args(clap::Command::new("larchctl").no_binary_name(true));
        let mut words = words.into_iter().filter_map(|word| word.into_string().ok());
        let mut own = Vec::new();
        while let Some(word) = words.next() {
            let name = word.strip_prefix("--").and_then(|flag| flag.split('=').next()).unwrap_or_default();
            let is_named = |flag: &&clap::Arg| {
                flag.get_long() == Some(name) || flag.get_all_aliases().is_some_and(|all| all.contains(&name))
            };
            let Some(flag) = command.get_arguments().find(is_named) else { continue };
            let value =
                if flag.get_action().takes_values() && !word.contains('=') { words.next() } else { None };
            own.push(word);
            own.extend(value);
        }
        Self::from_arg_matches(&command.try_get_matches_from(own).ok()?).ok()
    }

    pub(crate) fn resolve(&self, default_retries: u32) -> Result<Server, Failure> {
        self.resolve_with(default_retries, &variable)
    }

    fn resolve_with(
        &self,
        default_retries: u32,
        variable: &dyn Fn(&str) -> Option<String>,
    ) -> Result<Server, Failure> {
        let mut sources = vec![self.settings()];
        if let Some(name) = &self.profile {
            sources.push(profiles::read_named(name, variable)?);
        } else if let Some(name) = variable("LARCH_PROFILE") {
            let mut profile = profiles::read_named(&name, variable)?;
            if are_different(&self.addr, &profile.addr) {
                profile.forget_credentials();
            }
            sources.push(profile);
        } else {
            sources.extend(read_environment(&self.addr, variable)?);
        }
        let mut server = combine(&sources, default_retries)?;
        if let Some(timeout) = self.request_timeout {
            server.options.timeout = timeout.to_std();
        }
        Ok(server)
    }

    fn settings(&self) -> Settings {
        let Self { addr, tenant, username, password_file, token_file, ca_cert, cert, key, retries, .. } =
            self.clone();
        let tls_skip_verify = self.tls_skip_verify.then_some(true);
        let password = None;
        let token = None;
        Settings {
            addr,
            tenant,
            username,
            password,
            password_file,
            token,
            token_file,
            ca_cert,
            cert,
            key,
            tls_skip_verify,
            retries,
        }
    }
}

impl Settings {
    fn forget_credentials(&mut self) {
        self.username = None;
        self.password = None;
        self.token = None;
        self.password_file = None;
        self.token_file = None;
        self.cert = None;
        self.key = None;
    }
}

impl Server {
    pub(crate) fn connect(self) -> Result<Client, Failure> {
        Ok(Client::new(self.endpoint, &self.options)?)
    }
}

/// The sources that follow the flags if no profile is named. `flag` is the value of `--addr`.
fn read_environment(
    flag: &Option<String>,
    variable: &dyn Fn(&str) -> Option<String>,
) -> Result<Vec<Settings>, Failure> {
    let mut larch = read_variables(LARCH_VARIABLES, variable)?;
    let mut logcli = read_variables(LOGCLI_VARIABLES, variable)?;
    // The sets then describe different servers, as during a move.
    if are_different(&larch.addr, &logcli.addr) {
        let unused = if are_same(flag, &logcli.addr) { &mut larch } else { &mut logcli };
        *unused = Settings::default();
    }
    let Some(address) = flag.clone().or(larch.addr.clone()).or(logcli.addr.clone()) else {
        let default = profiles::read_default(variable)?;
        if default.as_ref().is_some_and(|profile| profile.addr.is_some()) {
            logcli.forget_credentials();
        }
        return Ok([larch, logcli].into_iter().chain(default).collect());
    };
    let address = Some(address);
    let others = [logcli.addr.clone(), larch.addr.clone()];
    for (set, other) in [&mut larch, &mut logcli].into_iter().zip(others) {
        if are_different(&set.addr, &address) || (set.addr.is_none() && are_same(&other, &address)) {
            set.forget_credentials();
        }
    }
    Ok(vec![larch, logcli])
}

/// Whether both addresses are set, and name one server.
fn are_same(one: &Option<String>, other: &Option<String>) -> bool {
    let parse = |address: &Option<String>| address.as_ref()?.parse::<Endpoint>().ok();
    parse(one).zip(parse(other)).is_some_and(|(one, other)| one.is_same_server(&other))
}

/// Whether both addresses are set, and name two servers.
fn are_different(one: &Option<String>, other: &Option<String>) -> bool {
    one.is_some() && other.is_some() && !are_same(one, other)
}

fn read_variables(names: [&str; 12], variable: &dyn Fn(&str) -> Option<String>) -> Result<Settings, Failure> {
    let [.., skip_name, retries_name] = names;
    let [
        addr,
        tenant,
        username,
        password,
        password_file,
        token,
        token_file,
        ca_cert,
        cert,
        key,
        skip,
        retries,
    ] = names.map(variable);
    let [password_file, token_file, ca_cert, cert, key] =
        [password_file, token_file, ca_cert, cert, key].map(|path| path.map(PathBuf::from));
    let tls_skip_verify = match skip.map(|text| text.to_lowercase()).as_deref() {
        None => None,
        Some("true" | "1") => Some(true),
        Some("false" | "0") => Some(false),
        Some(_) => return Err(Failure::Usage(format!("{skip_name} must be true or false"))),
    };
    let retries = retries.map(|text| text.parse()).transpose();
    let retries = retries.map_err(|_| Failure::Usage(format!("{retries_name} must be a number")))?;
    Ok(Settings {
        addr,
        tenant,
        username,
        password,
        password_file,
        token,
        token_file,
        ca_cert,
        cert,
        key,
        tls_skip_verify,
        retries,
    })
}

/// Takes each setting from the first source that has it.
fn combine(sources: &[Settings], default_retries: u32) -> Result<Server, Failure> {
    let mut address = first(sources, |source| &source.addr).unwrap_or_else(|| DEFAULT_ADDRESS.to_owned());
    if first(sources, |source| &source.tls_skip_verify) == Some(true)
        && let Some(rest) = address.strip_prefix("https://")
    {
        address = format!("https+insecure://{rest}");
    }
    let client_certificate =
        match (first(sources, |source| &source.cert), first(sources, |source| &source.key)) {
            (Some(cert_file), Some(key_file)) => Some(ClientCertificate { cert_file, key_file }),
            (None, None) => None,
            _ => return Err(Failure::Usage("a client certificate needs both --cert and --key".to_owned())),
        };
    let max = first(sources, |source| &source.retries).unwrap_or(default_retries);
    let options = ClientOptions {
        tenant: first(sources, |source| &source.tenant),
        credentials: credentials(sources)?,
        tls: TlsOptions { ca_file: first(sources, |source| &source.ca_cert), client_certificate },
        retries: Retries { max, ..Retries::default() },
        ..ClientOptions::default()
    };
    Ok(Server { endpoint: address.parse()?, options })
}

fn first<T: Clone>(sources: &[Settings], field: fn(&Settings) -> &Option<T>) -> Option<T> {
    sources.iter().find_map(|source| field(source).clone())
}

/// The first source with a user or a token decides which of them is sent.
fn credentials(sources: &[Settings]) -> Result<Option<Credentials>, Failure> {
    for source in sources {
        match (&source.username, secret(&source.token, &source.token_file)?) {
            (Some(_), Some(_)) => {
                return Err(Failure::Usage("set a username or a token, not both".to_owned()));
            }
            (None, Some(token)) => return Ok(Some(Credentials::Bearer(token))),
            (Some(username), None) => {
                let mut passwords =
                    sources.iter().map(|source| secret(&source.password, &source.password_file));
                let password = passwords.find_map(Result::transpose).transpose()?;
                let password = password.unwrap_or_else(|| Secret::new(""));
                return Ok(Some(Credentials::Basic { username: username.clone(), password }));
            }
            (None, None) => {}
        }
    }
    Ok(None)
}

fn secret(value: &Option<String>, file: &Option<PathBuf>) -> Result<Option<Secret>, Failure> {
    match (value, file) {
        (Some(_), Some(file)) => Err(Failure::input(file, "set the secret itself or this file, not both")),
        (Some(value), None) => Ok(Some(Secret::new(value.as_str()))),
        (None, Some(file)) => {
            let text = std::fs::read_to_string(file).map_err(|error| Failure::input(file, error))?;
            Ok(Some(Secret::new(text.trim_end_matches(['\r', '\n']))))
        }
        (None, None) => Ok(None),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PROFILES: &str = "[default]\naddr = 'home:1'\ntoken = 'home-token'\n\
                            [prod]\naddr = 'https://prod'\ntenant = 'shop'\nusername = 'me'\npassword_file = 'word'\n";

    /// Returns address, tenant and credentials, or the error.
    fn check(flags: &str, variables: &str) -> String {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("profiles.toml");
        std::fs::write(&file, PROFILES).unwrap();
        std::fs::write(folder.path().join("word"), "from-file\n").unwrap();
        let variables = format!("{variables} LARCH_PROFILES_FILE={}", file.display());
        let variable = |name: &str| {
            variables
                .split(' ')
                .find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='))
                .map(str::to_owned)
        };
        let arguments = ConnectArgs::find_in(flags.split(' ').map(OsString::from)).unwrap();
        let Server { endpoint, options } = match arguments.resolve_with(0, &variable) {
            Ok(server) => server,
            Err(failure) => return failure.to_string().replace(file.to_str().unwrap(), "FILE"),
        };
        let credentials = match options.credentials {
            Some(Credentials::Basic { username, password }) => format!("{username}:{}", password.reveal()),
            Some(Credentials::Bearer(token)) => token.reveal().to_owned(),
            None => "-".to_owned(),
        };
        format!("{endpoint} {} {credentials}", options.tenant.as_deref().unwrap_or("-"))
    }

    #[test]
    fn credentials_reach_only_their_server() {
        for (flags, variables, want) in [
            ("", "", "home:1 - home-token"),
            ("--addr other:1", "", "other:1 - -"),
            ("", "LOKI_ADDR=loki:1 LOKI_ORG_ID=a LOKI_USERNAME=u LOKI_PASSWORD=p", "loki:1 a u:p"),
            ("", "LOKI_ADDR=loki:1 LOKI_BEARER_TOKEN=t LARCH_ADDR=larch:1", "larch:1 - -"),
            ("", "LOKI_BEARER_TOKEN=t LOKI_ORG_ID=a LARCH_ADDR=larch:1", "larch:1 a -"),
            ("", "LOKI_ADDR=loki:1 LARCH_TOKEN=t", "loki:1 - -"),
            ("", "LOKI_ADDR=loki:1 LOKI_USERNAME=u LARCH_PASSWORD=p", "loki:1 - u:"),
            ("", "LOKI_ADDR=loki:1 LOKI_BEARER_TOKEN=t LARCH_ADDR=http://loki:1/", "http://loki:1/ - t"),
            ("", "LOKI_BEARER_TOKEN=t", "home:1 - home-token"),
            ("", "LARCH_ADDR=larch:1 LOKI_CLIENT_KEY_PATH=key", "larch:1 - -"),
            ("--addr other:1", "LOKI_ADDR=loki:1 LOKI_BEARER_TOKEN=t", "other:1 - -"),
            ("--addr other:1", "LARCH_ADDR=larch:1 LARCH_TENANT=a LARCH_TOKEN=t", "other:1 a -"),
            ("--addr other:1", "LARCH_TOKEN=t", "other:1 - t"),
            ("--addr other:1", "LOKI_BEARER_TOKEN=t", "other:1 - t"),
            ("--addr other:1", "LARCH_PROFILE=prod", "other:1 shop -"),
            ("--addr other:1 --profile prod", "", "other:1 shop me:from-file"),
            (
                "--addr loki:1",
                "LARCH_ADDR=larch:1 LARCH_TOKEN=t LOKI_ADDR=loki:1 LOKI_BEARER_TOKEN=u",
                "loki:1 - u",
            ),
            ("--org-id b --username v", "LOKI_ORG_ID=a LARCH_TOKEN=t LARCH_PASSWORD=p", "home:1 b v:p"),
            ("--profile prod", "LARCH_ADDR=larch:1 LARCH_TOKEN=t", "https://prod shop me:from-file"),
            ("--tls-skip-verify", "LARCH_PROFILE=prod", "https+insecure://prod shop me:from-file"),
            ("--profile test", "", "FILE: there is no profile `test`, only: default, prod"),
            ("--key key", "", "a client certificate needs both --cert and --key"),
            ("", "LARCH_USERNAME=u LARCH_TOKEN=t", "set a username or a token, not both"),
            ("", "LOKI_CLIENT_RETRIES=many", "LOKI_CLIENT_RETRIES must be a number"),
        ] {
            assert_eq!(check(flags, variables), want, "{flags} {variables}");
        }
    }
}
