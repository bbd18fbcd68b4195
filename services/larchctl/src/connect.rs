//! Options of all commands that call a server: TLS, credentials and retries. They have the names of logcli's.

use std::collections::BTreeMap;
use std::path::PathBuf;

use larch_client::{BlockingClient, ClientCertificate, ClientOptions, Credentials, Retries, TlsOptions};
use larch_types::Secret;

use crate::Failure;

const CA_CERT: &str = "LOKI_CA_CERT_PATH";
const CERT: &str = "LOKI_CLIENT_CERT_PATH";
const KEY: &str = "LOKI_CLIENT_KEY_PATH";
const USERNAME: &str = "LOKI_USERNAME";
const PASSWORD: &str = "LOKI_PASSWORD";
const TOKEN: &str = "LOKI_BEARER_TOKEN";
const TOKEN_FILE: &str = "LOKI_BEARER_TOKEN_FILE";
const RETRIES: &str = "LOKI_CLIENT_RETRIES";

/// Each flag with the variable that it overrides. Secrets have none, because other users can read command lines.
const FLAGS: [(&str, &str); 6] = [
    ("--ca-cert", CA_CERT),
    ("--cert", CERT),
    ("--key", KEY),
    ("--username", USERNAME),
    ("--bearer-token-file", TOKEN_FILE),
    ("--retries", RETRIES),
];

pub(crate) fn connect(address: &str, options: &ClientOptions) -> Result<BlockingClient, Failure> {
    Ok(BlockingClient::new(address.parse()?, options)?)
}

/// Reads the options from flags and variables. Also returns the other arguments.
#[expect(clippy::disallowed_methods, reason = "these variables are not settings of a server")]
pub(crate) fn take_options<'a>(arguments: &[&'a str]) -> Result<(ClientOptions, Vec<&'a str>), Failure> {
    parse(arguments, |name| std::env::var(name).ok())
}

fn parse<'a>(
    arguments: &[&'a str],
    variable: impl Fn(&str) -> Option<String>,
) -> Result<(ClientOptions, Vec<&'a str>), Failure> {
    let mut flags = BTreeMap::new();
    let mut others = Vec::new();
    let mut rest = arguments.iter().copied();
    while let Some(argument) = rest.next() {
        let (flag, value) = argument.split_once('=').unzip();
        match FLAGS.iter().find(|(known, _)| *known == flag.unwrap_or(argument)) {
            Some((_, name)) => {
                flags.insert(*name, value.or_else(|| rest.next()).ok_or(Failure::Usage)?.to_owned());
            }
            None => others.push(argument),
        }
    }
    let value =
        |name: &str| flags.get(name).cloned().or_else(|| variable(name)).filter(|text| !text.is_empty());
    let max = value(RETRIES).map_or(Ok(0), |text| text.parse());
    let max = max.map_err(|error| Failure::Command(format!("--retries: {error}")))?;
    let options = ClientOptions {
        credentials: credentials(&value).map_err(Failure::Command)?,
        tls: tls(&value).map_err(Failure::Command)?,
        retries: Retries { max, ..Retries::default() },
        ..ClientOptions::default()
    };
    Ok((options, others))
}

fn credentials(value: &impl Fn(&str) -> Option<String>) -> Result<Option<Credentials>, String> {
    match (value(USERNAME), value(TOKEN), value(TOKEN_FILE)) {
        (None, None, None) => Ok(None),
        (Some(username), None, None) => Ok(Some(Credentials::Basic {
            username,
            password: Secret::new(value(PASSWORD).unwrap_or_default()),
        })),
        (None, Some(token), None) => Ok(Some(Credentials::Bearer(Secret::new(token)))),
        (None, None, Some(file)) => {
            let token = std::fs::read_to_string(&file).map_err(|error| format!("read {file}: {error}"))?;
            Ok(Some(Credentials::Bearer(Secret::new(token.trim()))))
        }
        _ => Err(format!(
            "set only one of --username ({USERNAME}), {TOKEN} and --bearer-token-file ({TOKEN_FILE})"
        )),
    }
}

fn tls(value: &impl Fn(&str) -> Option<String>) -> Result<TlsOptions, String> {
    let client_certificate = match (value(CERT), value(KEY)) {
        (Some(cert), Some(key)) => Some(ClientCertificate { cert_file: cert.into(), key_file: key.into() }),
        (None, None) => None,
        _ => return Err(format!("set both --cert ({CERT}) and --key ({KEY})")),
    };
    Ok(TlsOptions { ca_file: value(CA_CERT).map(PathBuf::from), client_certificate })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(arguments: &[&'static str], variables: &[(&str, &str)]) -> Result<ClientOptions, Failure> {
        let variable =
            |name: &str| variables.iter().find(|(known, _)| *known == name).map(|pair| pair.1.to_owned());
        let (options, others) = parse(&[&["host", "{a=\"b\"}"], arguments].concat(), variable)?;
        assert_eq!(others, ["host", "{a=\"b\"}"]);
        Ok(options)
    }

    #[test]
    fn flags_override_variables() {
        let variables = [(CA_CERT, "old"), (KEY, "key"), (USERNAME, "me"), (PASSWORD, "word"), (TOKEN, "")];
        let options = check(&["--ca-cert", "ca", "--cert=cert", "--retries", "3"], &variables).unwrap();
        let ClientCertificate { cert_file, key_file } = options.tls.client_certificate.unwrap();
        assert_eq!(
            [options.tls.ca_file.unwrap(), cert_file, key_file],
            ["ca", "cert", "key"].map(PathBuf::from)
        );
        let Some(Credentials::Basic { username, password }) = options.credentials else {
            panic!("not Basic")
        };
        assert_eq!((username.as_str(), password.reveal(), options.retries.max), ("me", "word", 3));
        assert_eq!(check(&[], &[]).unwrap().retries.max, 0);
    }

    #[test]
    fn a_token_comes_from_a_variable_or_a_file() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "token\n").unwrap();
        for variable in [(TOKEN, "token"), (TOKEN_FILE, file.path().to_str().unwrap())] {
            let credentials = check(&[], &[variable]).unwrap().credentials;
            assert!(matches!(credentials, Some(Credentials::Bearer(token)) if token.reveal() == "token"));
        }
    }

    #[test]
    fn refuses_incomplete_and_conflicting_options() {
        for arguments in [&["--key"][..], &["--key", "key"], &["--retries", "many"], &["--username", "me"]] {
            assert!(check(arguments, &[(TOKEN, "token")]).is_err(), "{arguments:?}");
        }
    }
}
