//! Finds the two servers of an import. logcli's variables describe only the source, and `LARCH_*` only the target.

use clap::Args;

use super::{
    ConnectArgs, LOGCLI_VARIABLES, Server, Settings, are_different, combine, profiles, read_variables,
};
use crate::failure::Failure;
use crate::process::variable;

#[derive(Debug, Args)]
#[command(next_help_heading = "Source")]
pub(crate) struct SourceArgs {
    /// Address of Loki. Its credentials come from logcli's variables, such as LOKI_USERNAME and LOKI_PASSWORD [env: LOKI_ADDR]
    #[arg(long, value_name = "URL")]
    source: Option<String>,
    /// Tenant in Loki [env: LOKI_ORG_ID]
    #[arg(long, value_name = "ID")]
    source_tenant: Option<String>,
    /// Section of ~/.config/larch/profiles.toml that replaces logcli's variables
    #[arg(long, value_name = "NAME")]
    source_profile: Option<String>,
}

impl SourceArgs {
    /// Returns the source and the target.
    pub(crate) fn resolve(&self, target: &ConnectArgs, default_retries: u32) -> Result<[Server; 2], Failure> {
        self.resolve_with(target, default_retries, &variable)
    }

    fn resolve_with(
        &self,
        target: &ConnectArgs,
        default_retries: u32,
        variable: &dyn Fn(&str) -> Option<String>,
    ) -> Result<[Server; 2], Failure> {
        let addr = self.source.clone();
        let tenant = self.source_tenant.clone();
        let mut sources = vec![Settings { addr, tenant, retries: target.retries, ..Settings::default() }];
        if let Some(name) = &self.source_profile {
            sources.push(profiles::read_named(name, variable)?);
        } else {
            let logcli = read_variables(LOGCLI_VARIABLES, variable)?;
            sources.extend((!are_different(&self.source, &logcli.addr)).then_some(logcli));
        }
        if sources.iter().all(|source| source.addr.is_none()) {
            return Err(Failure::Usage("name the Loki to copy from: set --source or LOKI_ADDR".to_owned()));
        }
        let mut source = combine(&sources, default_retries)?;
        let without_logcli = |name: &str| variable(name).filter(|_| !LOGCLI_VARIABLES.contains(&name));
        let target = target.resolve_with(default_retries, &without_logcli)?;
        source.options.timeout = target.options.timeout;
        Ok([source, target])
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;
    use larch_client::Credentials;

    use super::*;

    #[derive(Parser)]
    struct Flags {
        #[command(flatten)]
        source: SourceArgs,
        #[command(flatten)]
        target: ConnectArgs,
    }

    fn describe(Server { endpoint, options }: Server) -> String {
        let token = match &options.credentials {
            Some(Credentials::Bearer(token)) => token.reveal(),
            _ => "-",
        };
        format!("{endpoint} {} {token}", options.tenant.as_deref().unwrap_or("-"))
    }

    #[test]
    fn each_server_gets_only_its_own_credentials() {
        const LOKI: &str = "LOKI_ADDR=loki:1 LOKI_ORG_ID=old LOKI_BEARER_TOKEN=for-loki";
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("profiles.toml");
        std::fs::write(
            &file,
            "[default]\naddr='home:1'\ntoken='for-home'\n[old]\naddr='old:1'\ntoken='for-old'",
        )
        .unwrap();
        for (flags, variables, want) in [
            ("", LOKI, "loki:1 old for-loki > home:1 - for-home"),
            ("--addr larch:1", LOKI, "loki:1 old for-loki > larch:1 - -"),
            ("--source other:1 --addr larch:1", LOKI, "other:1 - - > larch:1 - -"),
            (
                "--source-profile old --source-tenant a --tenant b",
                LOKI,
                "old:1 a for-old > home:1 b for-home",
            ),
            (
                "--source loki:1",
                "LARCH_ADDR=larch:1 LARCH_TENANT=new LARCH_TOKEN=t",
                "loki:1 - - > larch:1 new t",
            ),
            ("--source loki:1", "LARCH_PROFILE=old", "loki:1 - - > old:1 - for-old"),
            ("", "LARCH_ADDR=larch:1", "name the Loki to copy from: set --source or LOKI_ADDR"),
        ] {
            let variables = format!("{variables} LARCH_PROFILES_FILE={}", file.display());
            let variable = |name: &str| {
                variables
                    .split(' ')
                    .find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='))
                    .map(str::to_owned)
            };
            let Flags { source, target } = Flags::parse_from(format!("test {flags}").split_whitespace());
            let found = match source.resolve_with(&target, 0, &variable) {
                Ok(servers) => servers.map(describe).join(" > "),
                Err(failure) => failure.to_string(),
            };
            assert_eq!(found, want, "{flags} {variables}");
        }
    }
}
